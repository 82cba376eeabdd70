/* See client_identity.h. */
#include "client/c/io/client_identity.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>

#include "client/c/core/result.h"
#include "common/forks.h"
#include "common/text/ini.h"

enum { FILE_PATH_BYTES = PATH_MAX + 16 };

struct contents {
    struct tls_credentials *credentials;
    bool is_somebody; /* it has a certificate or a password */
    char password[CLIENT_PASSWORD_BYTES_MAX + 1];
};

struct client_identity {
    LIST_ENTRY(client_identity) entry;
    unsigned references;
    unsigned forks; /* a parent's identity stays with its clients, which a child never frees (driver D4) */
    struct contents contents;
    char directory[];
};

/* forks_lock() guards the list and all identities. Nobody reads a file or calls OpenSSL under it. */
static LIST_HEAD(, client_identity) identities;

/* ---- the files ---- */

/* @return whether it exists. Another error counts as yes, so that reading reports it. */
static bool find_file(const char *directory, const char *name, char ret_path[FILE_PATH_BYTES])
{
    struct stat status;
    (void)snprintf(ret_path, FILE_PATH_BYTES, "%s/%s", directory, name);
    return lstat(ret_path, &status) == 0 || errno != ENOENT;
}

static bool is_password(const char *line)
{
    size_t size = 0;
    while (line[size] > ' ' && line[size] <= '~') {
        size++;
    }
    return line[size] == '\0' && size > 0 && size <= CLIENT_PASSWORD_BYTES_MAX;
}

static bool read_password(const char *path, struct contents *contents, char *ret_message)
{
    struct ini ini;
    struct stat status;
    char why[INI_WHY_BYTES_MAX] = "it is not a regular file";
    if ((stat(path, &status) == 0 && !S_ISREG(status.st_mode)) || !ini_read(&ini, path, why)) {
        (void)snprintf(ret_message, TLS_MESSAGE_BYTES, "%.250s: %s", path, why);
        return false;
    }
    const char *line = ini_next(&ini);
    bool ok = line != NULL && is_password(line) && ini_next(&ini) == NULL;
    if (ok) {
        memcpy(contents->password, line, strlen(line) + 1);
    } else {
        (void)snprintf(ret_message, TLS_MESSAGE_BYTES,
                       "%.250s must have one line with only the password: 1 to %d printable ASCII "
                       "characters without spaces", path, CLIENT_PASSWORD_BYTES_MAX);
    }
    explicit_bzero(ini.text, (size_t)(ini.end - ini.text));
    ini_done(&ini);
    return ok;
}

static bool read_contents(const char *directory, struct tls_credentials *previous,
                          struct contents *contents, char *ret_message)
{
    char ca[FILE_PATH_BYTES];
    char certificate[FILE_PATH_BYTES];
    char key[FILE_PATH_BYTES];
    char password[FILE_PATH_BYTES];
    (void)find_file(directory, "ca.crt", ca);
    bool has_pair = find_file(directory, "client.crt", certificate);
    has_pair |= find_file(directory, "client.key", key);
    bool has_password = find_file(directory, "password", password);
    const struct tls_files files = {.ca = ca, .certificate = has_pair ? certificate : NULL, .key = key};
    contents->is_somebody = has_pair || has_password;
    contents->credentials = tls_credentials_load(&files, previous, ret_message);
    return contents->credentials != NULL &&
           (!has_password || read_password(password, contents, ret_message));
}

static void contents_done(struct contents *contents)
{
    tls_credentials_unref(contents->credentials);
    explicit_bzero(contents, sizeof *contents);
}

/* A running client that was somebody stays so while its files are missing. */
static bool refresh(struct client_identity *identity, bool is_running, char *ret_message)
{
    struct contents fresh = {0};
    forks_lock();
    struct tls_credentials *previous = tls_credentials_ref(identity->contents.credentials);
    forks_unlock();
    bool ok = read_contents(identity->directory, previous, &fresh, ret_message);
    tls_credentials_unref(previous);
    forks_lock();
    if (ok && (!is_running || fresh.is_somebody || !identity->contents.is_somebody)) {
        previous = identity->contents.credentials;
        identity->contents = fresh;
        fresh.credentials = previous;
    }
    forks_unlock();
    contents_done(&fresh);
    return ok;
}

/* ---- sharing ---- */

static struct client_identity *find_or_add(const char *directory, bool *ret_was_read)
{
    size_t size = strlen(directory) + 1;
    forks_lock();
    struct client_identity *identity = LIST_FIRST(&identities);
    while (identity != NULL && (identity->forks != forks_count() || strcmp(identity->directory, directory) != 0)) {
        identity = LIST_NEXT(identity, entry);
    }
    if (identity == NULL && (identity = calloc(1, sizeof *identity + size)) != NULL) {
        identity->forks = forks_count();
        memcpy(identity->directory, directory, size);
        LIST_INSERT_HEAD(&identities, identity, entry);
    }
    if (identity != NULL) {
        identity->references++;
        *ret_was_read = identity->contents.credentials != NULL;
    }
    forks_unlock();
    return identity;
}

int client_identity_open(const char *directory, bool may_be_stale,
                         struct client_identity **ret_identity)
{
    char message[TLS_MESSAGE_BYTES];
    bool was_read = false;
    if (strstr(directory, "-----BEGIN") != NULL) { /* other messages would show the key */
        return result_set(LOCKSTEP_INVALID, "identity: this is PEM text; name a directory instead");
    }
    struct client_identity *identity = forks_watch() ? find_or_add(directory, &was_read) : NULL;
    if (identity == NULL) {
        return result_set(LOCKSTEP_NO_MEMORY, "no memory for the identity");
    }
    if (!(may_be_stale && was_read) && !refresh(identity, false, message)) {
        client_identity_close(identity);
        return result_set(LOCKSTEP_INVALID, "identity: %s; an identity is a directory with ca.crt, "
                          "and with client.crt and client.key, or password", message);
    }
    *ret_identity = identity;
    return LOCKSTEP_OK;
}

void client_identity_close(struct client_identity *identity)
{
    if (identity == NULL) {
        return;
    }
    forks_lock();
    bool is_last = --identity->references == 0;
    if (is_last) {
        LIST_REMOVE(identity, entry);
    }
    forks_unlock();
    if (is_last) {
        contents_done(&identity->contents);
        free(identity);
    }
}

struct tls_credentials *client_identity_current(struct client_identity *identity,
                                                char ret_password[CLIENT_PASSWORD_BYTES_MAX + 1])
{
    char message[TLS_MESSAGE_BYTES];
    (void)refresh(identity, true, message);
    forks_lock();
    struct tls_credentials *credentials = tls_credentials_ref(identity->contents.credentials);
    memcpy(ret_password, identity->contents.password, sizeof identity->contents.password);
    forks_unlock();
    return credentials;
}
