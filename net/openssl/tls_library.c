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
#include "common/forks.h"

#define LIBRARY_NAME "libssl.so." OPENSSL_MSTR(OPENSSL_SHLIB_VERSION)

struct openssl_functions openssl;

static atomic_bool is_loaded;
static pthread_mutex_t loading = PTHREAD_MUTEX_INITIALIZER; /* taken within forks_block() */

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
    if (!forks_watch()) {
        return "cannot load OpenSSL: no memory";
    }
    forks_block(); /* G1 */
    (void)pthread_mutex_lock(&loading);
    bool loaded = is_loaded || load();
    is_loaded = loaded;
    (void)pthread_mutex_unlock(&loading);
    forks_allow();
    if (!loaded) {
        (void)snprintf(why, sizeof why, "cannot load OpenSSL (%.220s): install " LIBRARY_NAME, dlerror());
    }
    return loaded ? NULL : why;
}

void tls_block_forks(void)
{
    LOCKSTEP_ASSERT(is_loaded);
    forks_block(); /* G1 */
}

void tls_allow_forks(void)
{
    forks_allow();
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
