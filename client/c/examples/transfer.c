/* Move money between two accounts. Each account is a file with a number, and has its own lock.
 *
 *     cc transfer.c $(pkg-config --cflags --libs lockstep) -o transfer
 *     echo 100 > ann; echo 100 > bob
 *     LOCKSTEP_ENDPOINTS=127.0.0.1:7400 ./transfer ann bob 30
 *
 * One acquire takes both locks, so a transfer in the other direction cannot deadlock with this one.
 * A real bank writes both balances in one transaction, with a guard for each fence (guards.md). */
#include <lockstep.h>
#include <stdio.h>
#include <stdlib.h>

enum { CENTS_MAX = 1000 * 1000 * 1000, WAIT_MS = 60 * 1000, WRITE_MS = 1000 };

static bool parse_cents(const char *text, long *ret_cents)
{
    char *end = NULL;
    *ret_cents = strtol(text, &end, 10);
    return end != text && (*end == '\0' || *end == '\n') && *ret_cents >= 0 && *ret_cents <= CENTS_MAX;
}

static bool read_balance(const char *account, long *ret_cents)
{
    char line[32];
    FILE *file = fopen(account, "r");
    if (file == NULL) {
        return false;
    }
    bool is_read = fgets(line, sizeof line, file) != NULL && parse_cents(line, ret_cents);
    return fclose(file) == 0 && is_read;
}

static bool write_balance(const char *account, long cents)
{
    FILE *file = fopen(account, "w");
    if (file == NULL) {
        return false;
    }
    bool is_written = fprintf(file, "%ld\n", cents) > 0;
    return fclose(file) == 0 && is_written;
}

/* @return NULL, or what went wrong. */
static const char *move(const struct lockstep_lock *lock, long cents)
{
    const char *from = lockstep_lock_key_at(lock, 0);
    const char *to = lockstep_lock_key_at(lock, 1);
    long from_cents = 0;
    long to_cents = 0;
    if (!read_balance(from, &from_cents) || !read_balance(to, &to_cents)) {
        return "an account is not a file with a number";
    }
    if (from_cents < cents || to_cents > CENTS_MAX - cents) {
        return "the balances do not allow this amount";
    }
    if (lockstep_lock_remaining_ms(lock) < WRITE_MS) {
        return "the lock may end before the money is moved";
    }
    if (!write_balance(from, from_cents - cents) || !write_balance(to, to_cents + cents)) {
        return "cannot write a balance";
    }
    printf("moved %ld under the fences %llu and %llu\n", cents,
           (unsigned long long)lockstep_lock_fence_at(lock, 0),
           (unsigned long long)lockstep_lock_fence_at(lock, 1));
    return NULL;
}

int main(int argc, char **argv)
{
    long cents = 0;
    if (argc != 4 || !parse_cents(argv[3], &cents)) {
        (void)fprintf(stderr, "usage: %s FROM TO CENTS\n", argv[0]);
        return EXIT_FAILURE;
    }
    const char *also[] = {argv[2]};
    struct lockstep_acquire_options options;
    lockstep_acquire_options_init(&options);
    options.wait_ms = WAIT_MS;
    options.also = also;
    options.also_count = 1;

    struct lockstep_client *client = NULL;
    struct lockstep_lock *lock = NULL;
    int result = lockstep_client_create(NULL, &client);
    if (result == LOCKSTEP_OK) {
        result = lockstep_acquire_with(client, argv[1], &options, NULL, &lock);
    }
    const char *problem = result == LOCKSTEP_OK ? move(lock, cents) : lockstep_error_message();
    if (problem == NULL && lockstep_lock_release(lock) != LOCKSTEP_OK) {
        problem = lockstep_error_message();
    }
    if (problem != NULL) {
        (void)fprintf(stderr, "transfer: %s\n", problem);
    }
    lockstep_lock_free(lock);
    lockstep_client_free(client);
    return problem == NULL ? EXIT_SUCCESS : EXIT_FAILURE;
}
