/* See forks.h. A counter and not the process id: that costs a system call each time, and may be the
 * same in another namespace. */
#include "common/forks.h"

#include <pthread.h>

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_rwlock_t gate = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static bool watched;
static unsigned forks; /* only changed while a process has one thread */

void forks_block(void)
{
    (void)pthread_rwlock_rdlock(&gate);
}

void forks_allow(void)
{
    (void)pthread_rwlock_unlock(&gate);
}

void forks_lock(void)
{
    (void)pthread_mutex_lock(&mutex);
}

void forks_unlock(void)
{
    (void)pthread_mutex_unlock(&mutex);
}

/* F1 */
static void before_fork(void)
{
    (void)pthread_rwlock_wrlock(&gate);
    forks_lock();
}

static void in_parent(void)
{
    forks_unlock();
    forks_allow();
}

static void in_child(void)
{
    forks++;
    watched = true;
    forks_unlock();
    /* The thread has a new id here, so it cannot unlock the gate. */
    gate = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

/* Runs again in a child if fork() has interrupted it. */
static void watch(void)
{
    watched = watched || pthread_atfork(before_fork, in_parent, in_child) == 0;
}

bool forks_watch(void)
{
    (void)pthread_once(&once, watch);
    return watched;
}

unsigned forks_count(void)
{
    return forks;
}
