/* Loads OpenSSL, and makes it safe in a program that knows nothing of our threads.
 *
 *  G1  fork() waits until none of our threads is within OpenSSL. Otherwise the child could inherit
 *      one of OpenSSL's locks from a thread that does not exist there.
 *  G2  The error queue is empty before a call whose errors are read, and a failure leaves nothing
 *      in it. Otherwise the error of one connection, or of the program, would end another. */
#include "net/openssl/tls_library.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"

#define LIBRARY_NAME "libssl.so." OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)

struct openssl_functions openssl;

static atomic_bool is_loaded;
static pthread_mutex_t loading = PTHREAD_MUTEX_INITIALIZER; /* taken within `gate` */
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
static void watch_forks(void)
{
    if (!watches_forks) {
        int error = pthread_atfork(before_fork, in_parent, in_child);
        LOCKSTEP_ASSERT(error == 0);
    }
}

/* libssl brings libcrypto along. Neither is ever unloaded. */
static bool load(void)
{
#define ROW(name) {#name, offsetof(struct openssl_functions, name)},
    static const struct {
        const char *name;
        size_t offset;
    } rows[] = {OPENSSL_FUNCTIONS(ROW)};
    void *library = dlopen(LIBRARY_NAME, RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        void *function = library == NULL ? NULL : dlsym(library, rows[i].name);
        if (function == NULL) {
            return false;
        }
        memcpy((char *)&openssl + rows[i].offset, (const void *)&function, sizeof function);
    }
    /* exit() must not free OpenSSL under a running thread. A failure shows in SSL_CTX_new(). */
    (void)openssl.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
    return true;
}

/* A failure is not remembered: the process may have lacked a descriptor. */
const char *tls_load(void)
{
    static _Thread_local char why[300];
    (void)pthread_once(&once, watch_forks);
    (void)pthread_rwlock_rdlock(&gate); /* G1 */
    (void)pthread_mutex_lock(&loading);
    bool loaded = is_loaded || load();
    is_loaded = loaded;
    (void)pthread_mutex_unlock(&loading);
    (void)pthread_rwlock_unlock(&gate);
    if (!loaded) {
        (void)snprintf(why, sizeof why, "cannot load OpenSSL (%.220s): install " LIBRARY_NAME, dlerror());
    }
    return loaded ? NULL : why;
}

void tls_block_forks(void)
{
    LOCKSTEP_ASSERT(is_loaded);
    (void)pthread_rwlock_rdlock(&gate); /* G1 */
}

void tls_allow_forks(void)
{
    (void)pthread_rwlock_unlock(&gate);
}

/* G2. Looking is much cheaper than clearing. */
void tls_clear_errors(void)
{
    if (openssl.ERR_peek_error() != 0) {
        openssl.ERR_clear_error();
    }
}

void tls_enter(void)
{
    tls_block_forks();
    tls_clear_errors();
}

void tls_leave(void)
{
    tls_clear_errors();
    tls_allow_forks();
}

const char *tls_reason(void)
{
    const char *reason = openssl.ERR_reason_error_string(openssl.ERR_peek_error());
    return reason != NULL ? reason : "unknown error of OpenSSL";
}
