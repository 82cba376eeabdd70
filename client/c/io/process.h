/* Tells a child process of fork() from the process that made an object. The child has copies of the parent's clients
 * without their threads, and shares their sockets: it must neither wait for the former nor talk on the latter. */
#ifndef LOCKSTEP_CLIENT_C_IO_PROCESS_H
#define LOCKSTEP_CLIENT_C_IO_PROCESS_H

#include <stdbool.h>

/* From now on forks are counted. @return false if there is no memory for that. Any thread, any number of times. */
bool process_watch(void);
/* How many forks lie between this process and the first one that called process_watch(). An object whose number at its
 * creation was another is inherited. */
unsigned process_forks(void);

#endif
