/* Certificate files: which names count, which files are rejected, and what fork() leaves. */
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "net/node_uri.h"
#include "net/tls_internal.h"
#include "tests/features/tls/made_certificates.h"

static void assert_names(struct made made, const char *names)
{
    made.file = "admin";
    make(made);
    struct tls_credentials *credentials = made_load("ca", "admin", false);
    assert_string_equal(tls_credentials_names(credentials), names);
    tls_credentials_unref(credentials);
}

static void no_name_can_pass_for_another(void **state)
{
    char long_name[TLS_NAMES_BYTES + 8] = "dns:";
    (void)state;
    memset(long_name + 4, 'a', TLS_NAMES_BYTES);
    assert_names((struct made){.names = {"dns:Web.Example", "eml:a@example", "uri:x:Y"}},
                 "dns:web.example uri:x:Y");
    assert_names((struct made){.names = {NULL}}, ""); /* not the CN */
    assert_names((struct made){.names = {"dns:a dns:admin", "dns:admin|a", "dns:a\n", "dns:b"}}, "dns:b");
    assert_names((struct made){.names = {long_name, "dns:b"}}, "dns:b");
}

static void a_node_uri_matches_as_a_whole(void **state)
{
    static const char *const others[] = {
        "", "uri:lockstep://7/node/12", "uri:lockstep://7/node/1/a", "uri:lockstep://77/node/1",
        "dns:lockstep://7/node/1", "uri:x:uri:lockstep://7/node/1", "uri:lockstep://7 /node/1",
        "uri:lockstep://7/node/", "uri:lockstep://7/node/+1", "uri:lockstep://0/node/0",
        "uri:lockstep://7/node/18446744073709551617", "uri:lockstep://7/node/2 uri:lockstep://8/node/1",
    };
    (void)state;
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        assert_false(node_uri_is_among(others[i], 7, 1));
    }
    assert_true(node_uri_is_among("dns:a uri:lockstep://7/node/1 dns:b", 7, 1));
    assert_true(node_uri_is_among("uri:lockstep://example/node/3", 0, 0));
    assert_false(node_uri_is_among("dns:web uri:lockstep:///node/3", 0, 0));
}

static void assert_rejected(const char *ca, const char *file, const char *message)
{
    assert_null(made_load(ca, file, true));
    assert_has(made_message, message);
}

static void a_file_that_cannot_work_is_named(void **state)
{
    (void)state;
    assert_rejected("none", "node", "none.crt cannot be read: No such file");
    assert_int_equal(mkfifo("fifo.crt", 0600), 0);
    assert_rejected("fifo", "node", "fifo.crt is not a regular file");
    assert_rejected("ca", "web", "web.crt has the wrong key usage");
    make((struct made){.file = "a", .issuer = "ca", .usage = "serverAuth"});
    assert_rejected("ca", "a", "a.crt has the wrong key usage");
    make((struct made){.file = "a", .issuer = "ca", .days = -1});
    assert_rejected("ca", "a", "a.crt has expired: /CN=a (serial 1234, valid until 2");
    make((struct made){.file = "a", .issuer = "ca", .encrypted = true});
    assert_rejected("ca", "a", "a.key is encrypted");
    make((struct made){.file = "old", .is_ca = true, .days = -1});
    make((struct made){.file = "a", .issuer = "old"});
    assert_rejected("ca", "a", "a.crt is not from a trusted CA");
    assert_rejected("old", "a", "a.crt is from a CA that has expired");
    assert_int_equal(rename("old.key", "a.key"), 0);
    assert_rejected("ca", "a", "a.key is not the key of a.crt");
    assert_int_equal(truncate("a.crt", 200), 0);
    assert_rejected("ca", "a", "a.crt has a damaged");
    assert_int_equal(truncate("a.crt", 0), 0);
    assert_rejected("ca", "a", "a.crt has no certificate");
    assert_int_equal(truncate("a.crt", 200), 0);
    assert_rejected("ca", "a", "a.crt is binary");
    assert_int_equal(truncate("a.crt", TLS_FILE_BYTES_MAX + 1), 0);
    assert_rejected("ca", "a", "a.crt is larger than 1 MiB");
}

static void a_chain_ends_with_its_earliest_ca(void **state)
{
    char text[2048];
    (void)state;
    make((struct made){.file = "middle", .issuer = "ca", .is_ca = true, .days = 3});
    make((struct made){.file = "leaf", .issuer = "middle", .days = 9});
    assert_rejected("ca", "leaf", "is not from a trusted CA");
    FILE *from = fopen("middle.crt", "re");
    FILE *to = fopen("leaf.crt", "ae");
    (void)fwrite(text, 1, fread(text, 1, sizeof text, from), to);
    assert_int_equal(fclose(from) + fclose(to), 0);
    for (unsigned i = 0; i < 2; i++) {
        struct tls_credentials *credentials = made_load(i == 0 ? "ca" : "middle", "leaf", true);
        assert_non_null(credentials);
        struct tls_expiry expiry = tls_credentials_expiry(credentials);
        assert_int_equal((expiry.certificate - expiry.ca) / 86400, 6);
        tls_credentials_unref(credentials);
    }
}

static sem_t entered, forked;
static atomic_bool inside;

static void *use_openssl(void *unused)
{
    (void)tls_load();
    tls_enter();
    inside = true;
    (void)sem_post(&entered);
    (void)poll(NULL, 0, 100); /* a fork() that does not wait falls into this time */
    inside = false;
    tls_leave();
    (void)sem_wait(&forked);
    return unused;
}

/* tls_library G1 */
static void fork_waits_for_openssl_and_the_child_can_use_it(void **state)
{
    pthread_t thread;
    int status = -1;
    (void)state;
    assert_int_equal(sem_init(&entered, 0, 0) + sem_init(&forked, 0, 0), 0);
    assert_int_equal(pthread_create(&thread, NULL, use_openssl, NULL), 0);
    (void)sem_wait(&entered);
    pid_t child = fork();
    if (child == 0) {
        (void)alarm(30);
        _exit(inside || made_load("ca", "node", true) == NULL);
    }
    (void)sem_post(&forked);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_name_can_pass_for_another),
        cmocka_unit_test(a_node_uri_matches_as_a_whole),
        cmocka_unit_test(a_file_that_cannot_work_is_named),
        cmocka_unit_test(a_chain_ends_with_its_earliest_ca),
        cmocka_unit_test(fork_waits_for_openssl_and_the_child_can_use_it),
    };
    return cmocka_run_group_tests(tests, made_begin, made_end);
}
