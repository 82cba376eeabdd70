/* The exit codes of `lockstep`, one row each; --help and the docs show the same table. Numbers are never reused. They
 * differ from those that commands and shells use (1, 2, 126, 127, 128 + signal). */
#ifndef LOCKSTEP_CLI_EXITS_H
#define LOCKSTEP_CLI_EXITS_H

/*    name          code  what happened */
#define CLI_EXITS(X)                                                                                  \
    X(OK,           0,    "done")                                                                     \
    X(USAGE,        64,   "invalid command line")                                                     \
    X(DENIED,       116,  "the client's identity may not do this")                                    \
    X(NOT_FOUND,    117,  "no such lock, session or node")                                            \
    X(UNKNOWN,      118,  "no answer in time: the request may or may not have taken effect")          \
    X(FAILED,       119,  "rejected or failed for another reason, which the message names")           \
    X(HELD,         120,  "not acquired: another client holds the lock, or the wait timed out")       \
    X(LOST,         121,  "lock: the lock was lost while the command ran; the command was stopped")   \
    X(UNREACHABLE,  122,  "could not reach a leader in time; nothing was done")                       \
    X(NOT_HELD,     123,  "the handle or fence does not hold the lock, or the session has ended")     \
    X(CANNOT_RUN,   126,  "lock: cannot execute the command")                                         \
    X(NO_COMMAND,   127,  "lock: command not found")

enum cli_exit {
#define X(name, code, text) CLI_EXIT_##name = code,
    CLI_EXITS(X)
#undef X
};

#endif
