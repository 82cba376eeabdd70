/* Runs a command, and all that it starts, without io_uring. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/features/ring/deny_filter.h"

int main(int argc, char **argv)
{
    if (argc < 3 || (strcmp(argv[1], "error") != 0 && strcmp(argv[1], "kill") != 0)) {
        (void)fputs("usage: deny_io_uring error|kill COMMAND [ARGUMENT]...\n", stderr);
        return 2;
    }
    if (!deny_io_uring(strcmp(argv[1], "kill") == 0)) {
        perror("seccomp");
        return 1;
    }
    (void)execvp(argv[2], argv + 2);
    perror(argv[2]);
    return 127;
}
