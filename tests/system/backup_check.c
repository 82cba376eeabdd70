/* What the story of backups needs of a program:
 *
 *   backup_check fill ENDPOINTS N   give the locks fill/0 .. fill/N-1 values that cannot be compressed
 *   backup_check holds FILE KEY     succeeds if FILE is a whole snapshot in which KEY is held. Prints the value of KEY */
#include <inttypes.h>
#include <lockstep.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/little_endian.h"
#include "protocol/decode.h"
#include "raft_fsm/fsm.h"

/* node/storage/snapshots_format.c */
enum { HEADER_BYTES = 64, CONFIGURATION_SIZE_AT = 48, CHUNK_HEADER_BYTES = 8 };

static _Noreturn void die(const char *why)
{
    (void)fprintf(stderr, "backup_check: %s\n", why);
    exit(1);
}

/* ---- fill ---- */

static void set_value(struct lockstep_client *client, unsigned number)
{
    uint8_t value[LOCKSTEP_VALUE_BYTES_MAX];
    char key[32];
    struct lockstep_acquire_options options;
    struct lockstep_lock *lock = NULL;
    lockstep_acquire_options_init(&options);
    for (size_t at = 0; at < sizeof value; at += 256) {
        if (getrandom(value + at, 256, 0) != 256) {
            die("getrandom");
        }
    }
    options.value = value;
    options.value_bytes = sizeof value;
    (void)snprintf(key, sizeof key, "fill/%u", number);
    if (lockstep_acquire_with(client, key, &options, NULL, &lock) != LOCKSTEP_OK) {
        die(lockstep_error_message());
    }
    lockstep_lock_free(lock); /* released in the background; the value stays */
}

static int fill(const char *endpoints, unsigned count)
{
    struct lockstep_options options;
    struct lockstep_client *client = NULL;
    lockstep_options_init(&options);
    options.endpoints = endpoints;
    if (lockstep_client_create(&options, &client) != LOCKSTEP_OK) {
        die(lockstep_error_message());
    }
    for (unsigned i = 0; i < count; i++) {
        set_value(client, i);
    }
    lockstep_client_free(client);
    return 0;
}

/* ---- holds ---- */

static size_t read_file(const char *path, uint8_t **ret_bytes)
{
    FILE *file = fopen(path, "rb");
    if (file == NULL || fseek(file, 0, SEEK_END) != 0) {
        die("the file cannot be opened");
    }
    long size = ftell(file);
    uint8_t *bytes = malloc((size_t)size + 1);
    rewind(file);
    if (bytes == NULL || fread(bytes, 1, (size_t)size, file) != (size_t)size) {
        die("the file cannot be read");
    }
    (void)fclose(file);
    *ret_bytes = bytes;
    return (size_t)size;
}

/* The state machine checks the digest of the state. */
static struct fsm *restore(const uint8_t *bytes, size_t size)
{
    struct proto_error error = {.detail = "the file ends early"};
    struct fsm_restore *state = fsm_restore_begin();
    size_t at = size < HEADER_BYTES ? size : HEADER_BYTES + get_u32(bytes + CONFIGURATION_SIZE_AT);
    uint32_t chunk = 0;
    while (at + CHUNK_HEADER_BYTES <= size && (chunk = get_u32(bytes + at)) > 0) {
        at += CHUNK_HEADER_BYTES;
        if (chunk > size - at || !fsm_restore_feed(state, bytes + at, chunk, &error)) {
            die(error.detail);
        }
        at += chunk;
    }
    struct fsm *fsm = fsm_restore_finish(state, &error);
    if (fsm == NULL) {
        die(error.detail);
    }
    return fsm;
}

static int holds(const char *path, const char *key)
{
    static struct proto_rows rows;
    uint8_t *bytes = NULL;
    size_t size = read_file(path, &bytes);
    struct fsm *fsm = restore(bytes, size);
    struct proto_request request = {.kind = PROTO_LOCK_GET,
                                    .body.lock_get.key = {(const uint8_t *)key, (uint32_t)strlen(key)}};
    struct proto_reply reply = {.id = 0};
    (void)fsm_query(fsm, fsm_time(fsm), &request, &rows, &reply);
    bool held = reply.status == PROTO_STATUS_OK && reply.body.lock.holders_count > 0;
    if (held) {
        (void)printf("%.*s\n", (int)reply.body.lock.value.size, (const char *)reply.body.lock.value.data);
    }
    fsm_free(fsm);
    free(bytes);
    return held ? 0 : 1;
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "fill") == 0) {
        return fill(argv[2], (unsigned)strtoul(argv[3], NULL, 10));
    }
    if (argc == 4 && strcmp(argv[1], "holds") == 0) {
        return holds(argv[2], argv[3]);
    }
    die("usage: backup_check fill ENDPOINTS N, or backup_check holds FILE KEY");
}
