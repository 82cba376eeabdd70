/* The one set of fork handlers. A child of fork() has copies of the parent's clients without their
 * threads, and shares their sockets: it must neither wait for the former nor talk on the latter.
 *
 *  F1  fork() waits until no thread is between forks_block() and forks_allow(), and none holds the
 *      mutex. So a child inherits no lock from a thread that does not exist there.
 *  F2  forks_block() does not nest, and is not called under the mutex: a waiting fork() goes first. */
#ifndef LOCKSTEP_COMMON_FORKS_H
#define LOCKSTEP_COMMON_FORKS_H

#include <stdbool.h>

/* Before all else here. Any thread, any number of times. @return false if there is no memory. */
bool forks_watch(void);
/* How many forks lie between this process and the first one that called forks_watch(). An object
 * that was created under another number is inherited. */
unsigned forks_count(void);

/* Around code with locks of its own. Many threads can be there at once. */
void forks_block(void);
void forks_allow(void);

/* The mutex for what all clients of a process share. Hold it briefly. */
void forks_lock(void);
void forks_unlock(void);

#endif
