/* Makes OpenSSL safe in a program that knows nothing of our threads.
 *
 *  G1  fork() waits until none of our threads is within OpenSSL. Otherwise the child could inherit
 *      one of OpenSSL's locks from a thread that does not exist there.
 *  G2  A use of OpenSSL begins and ends with an empty error queue. Otherwise the error of one
 *      connection would end another. */
#include <pthread.h>

#include "protocol/assert.h"
#include "protocol/stream/tls_internal.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_rwlock_t gate = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static bool watches_forks;

static void before_fork(void)
{
    (void)pthread_rwlock_wrlock(&gate);
}

static void in_parent(void)
{
    (void)pthread_rwlock_unlock(&gate);
}

/* The thread has a new id here, so it cannot unlock. */
static void in_child(void)
{
    gate = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
    watches_forks = true;
}

/* Runs again in a child if fork() has interrupted it. */
static void start(void)
{
    if (!watches_forks) {
        int error = pthread_atfork(before_fork, in_parent, in_child);
        LOCKSTEP_ASSERT(error == 0);
    }
    (void)pthread_rwlock_rdlock(&gate);
    /* exit() must not free OpenSSL under a running thread. A failure shows in SSL_CTX_new(). */
    (void)OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
    (void)pthread_rwlock_unlock(&gate);
}

/* G2. Looking is much cheaper than clearing. */
static void clear_errors(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}

void tls_enter(void)
{
    (void)pthread_once(&once, start);
    (void)pthread_rwlock_rdlock(&gate); /* G1 */
    clear_errors();
}

void tls_leave(void)
{
    clear_errors();
    (void)pthread_rwlock_unlock(&gate);
}

const char *tls_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    return reason != NULL ? reason : "unknown error of OpenSSL";
}
