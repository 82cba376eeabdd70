/* See process.h. A counter and not the process id: that costs a system call each time, and may be the same in another
 * namespace. */
#include "client/c/io/process.h"

#include <pthread.h>

static pthread_once_t once = PTHREAD_ONCE_INIT;
static bool watched;
static unsigned forks; /* only changed while a process has one thread */

static void count_fork(void)
{
    forks++;
}

static void watch(void)
{
    watched = pthread_atfork(NULL, NULL, count_fork) == 0;
}

bool process_watch(void)
{
    (void)pthread_once(&once, watch);
    return watched;
}

unsigned process_forks(void)
{
    return forks;
}
