/* Where programs and the command line find their endpoints: every source, in order, in a home directory of the test's own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/c/core/endpoints.h"
#include "client/c/include/lockstep.h"

enum { PATH_BYTES = 512 };

static char home[] = "/tmp/lockstep-endpoints-XXXXXX";
static char folders[3][PATH_BYTES]; /* each is removed after those behind it */
static char user_file[PATH_BYTES];
static char system_file[PATH_BYTES];
static char local_file[PATH_BYTES];
static struct endpoints found;

static int create_home(void **state)
{
    (void)state;
    const struct passwd *user = getpwuid(geteuid());
    if (user == NULL || mkdtemp(home) == NULL) {
        return -1;
    }
    (void)snprintf(folders[0], PATH_BYTES, "%s/.config", home);
    (void)snprintf(folders[1], PATH_BYTES, "%s/.config/lockstep", home);
    (void)snprintf(folders[2], PATH_BYTES, "%s/lockstep-cluster-%.64s", home, user->pw_name);
    (void)snprintf(user_file, PATH_BYTES, "%s/.config/lockstep/client.conf", home);
    (void)snprintf(system_file, PATH_BYTES, "%s/client.conf", home);
    (void)snprintf(local_file, PATH_BYTES, "%s/lockstep-cluster-%.64s/endpoints", home, user->pw_name);
    (void)setenv("HOME", home, 1);
    (void)setenv("TMPDIR", home, 1);
    (void)unsetenv("XDG_CONFIG_HOME");
    return mkdir(folders[0], 0700) + mkdir(folders[1], 0700) + mkdir(folders[2], 0700);
}

static int remove_files(void **state)
{
    (void)state;
    free(found.text);
    found.text = NULL;
    (void)unlink(user_file); /* not every test has all three */
    (void)unlink(system_file);
    (void)unlink(local_file);
    (void)unsetenv("LOCKSTEP_IDENTITY");
    (void)unsetenv("LOCKSTEP_ENDPOINTS");
    return 0;
}

static int remove_home(void **state)
{
    (void)state;
    return rmdir(folders[2]) + rmdir(folders[1]) + rmdir(folders[0]) + rmdir(home);
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void assert_found(const char *text, const char *origin)
{
    free(found.text);
    endpoints_find(system_file, &found);
    if (found.text == NULL) {
        fail_msg("%s", found.problem);
    }
    assert_string_equal(found.text, text);
    assert_non_null(strstr(found.origin, origin));
    assert_int_equal(found.local_cluster, strcmp(origin, local_file) == 0);
}

static void the_first_source_that_has_endpoints_wins(void **state)
{
    (void)state;
    assert_found("127.0.0.1:7400", "the default");
    write_file(local_file, "local:1\n");
    assert_found("local:1", local_file);
    write_file(system_file, "endpoints = system:1\n");
    assert_found("system:1", system_file);
    write_file(user_file, "# none yet\n");
    assert_found("system:1", system_file);
    write_file(user_file, "endpoints = user:1\n");
    assert_found("user:1", user_file);
    (void)setenv("LOCKSTEP_ENDPOINTS", "variable:1", 1);
    assert_found("variable:1", "LOCKSTEP_ENDPOINTS");
    (void)setenv("LOCKSTEP_ENDPOINTS", "", 1);
    assert_found("user:1", user_file);
}

static void a_file_is_written_like_that_of_a_node(void **state)
{
    (void)state;
    write_file(system_file, "\xEF\xBB\xBF# ours\r\nEndpoints: \"a:1,b:2\" # two\r\n");
    assert_found("a:1,b:2", system_file);
    write_file(system_file, "endpoints =\n  a:1, ; first\n  b:2\n");
    assert_found("a:1,b:2", system_file);
}

static void a_mistake_in_a_file_is_told_and_not_passed_over(void **state)
{
    static const char *const cases[][2] = {
        {"endpoint = a:1\n", ":1: unknown setting; allowed are endpoints = HOST:PORT,… and identity = DIRECTORY"},
        {"\na:1\n", ":2: unknown setting"},
        {"nothing\n", ":1: this is not a setting"},
        {"endpoints = a:1\nendpoints = b:1\n", ":2: endpoints is set twice"},
    };
    (void)state;
    write_file(local_file, "local:1\n");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        write_file(system_file, cases[i][0]);
        endpoints_find(system_file, &found);
        assert_null(found.text);
        assert_memory_equal(found.problem, system_file, strlen(system_file));
        if (strncmp(found.problem + strlen(system_file), cases[i][1], strlen(cases[i][1])) != 0) {
            fail_msg("%s", found.problem);
        }
    }
    (void)unlink(system_file);
    assert_int_equal(mkdir(system_file, 0700), 0);
    endpoints_find(system_file, &found);
    assert_int_equal(rmdir(system_file), 0);
    assert_non_null(strstr(found.problem, "the file cannot be read: Is a directory"));
}

static void the_home_of_another_user_is_skipped(void **state)
{
    int status = -1;
    (void)state;
    write_file(user_file, "endpoints = user:1\n");
    write_file(system_file, "endpoints = system:1\n");
    assert_int_equal(chmod(home, 0711) + chmod(system_file, 0644) + chmod(folders[0], 0), 0);
    pid_t child = fork();
    if (child == 0) { /* root may read everything, so it becomes somebody else */
        bool changed = geteuid() != 0 || setuid(65534) == 0;
        endpoints_find(system_file, &found);
        _exit(changed && found.text != NULL && strcmp(found.text, "system:1") == 0 ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(chmod(folders[0], 0700) + chmod(home, 0700), 0);
    assert_int_equal(status, 0);
}

static void a_program_does_not_take_a_cluster_that_nobody_chose(void **state)
{
    (void)state;
    write_file(local_file, "local:1\n");
    endpoints_configured(system_file, &found);
    assert_null(found.text);
    assert_string_equal(found.problem, "");
    write_file(system_file, "endpoints = system:1\n");
    endpoints_configured(system_file, &found);
    assert_string_equal(found.text, "system:1");
}

static void a_client_without_endpoints_uses_the_configured_ones(void **state)
{
    struct lockstep_options options;
    struct lockstep_client *client = NULL;
    (void)state;
    lockstep_options_init(&options);
    write_file(user_file, "endpoints = user:1\n");
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_OK);
    lockstep_client_free(client);
    assert_int_equal(lockstep_client_create(NULL, &client), LOCKSTEP_OK);
    lockstep_client_free(client);
    write_file(user_file, "endpoints = user:0\n");
    assert_int_equal(lockstep_client_create(NULL, &client), LOCKSTEP_INVALID);
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_INVALID);
    assert_non_null(strstr(lockstep_error_message(), "\"user:0\" has port 0; the endpoints come from /tmp/"));
    write_file(user_file, "endpoint = user:1\n");
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_INVALID);
    assert_non_null(strstr(lockstep_error_message(), "client.conf:1: "));
    (void)setenv("LOCKSTEP_ENDPOINTS", "variable:1", 1);
    assert_int_equal(lockstep_client_create(&options, &client), LOCKSTEP_OK);
    lockstep_client_free(client);
}

static void assert_identity(const char *named, const char *base, const char *rest)
{
    char path[2 * PATH_BYTES];
    free(found.text);
    endpoints_identity(named, system_file, false, &found);
    (void)snprintf(path, sizeof path, "%s%s", base, rest);
    assert_non_null(found.text);
    assert_string_equal(found.text, path);
}

static void the_identity_is_found_apart_from_the_endpoints(void **state)
{
    (void)state;
    assert_identity(NULL, "", "");
    write_file(system_file, "endpoints = a:1,\n  identity:2\n  identity = /system\n");
    assert_found("a:1,identity:2", system_file);
    write_file(user_file, "endpoint = wrong:1\n");
    assert_identity(NULL, "", "/system");
    write_file(user_file, "identity = ~/mine\n");
    assert_identity(NULL, home, "/mine");
    write_file(user_file, "identity = mine\n");
    assert_identity(NULL, folders[1], "/mine");
    (void)setenv("LOCKSTEP_IDENTITY", "/variable", 1);
    assert_identity(NULL, "", "/variable");
    assert_identity("/named", "", "/named");
    assert_identity("", "", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_first_source_that_has_endpoints_wins, remove_files),
        cmocka_unit_test_teardown(a_file_is_written_like_that_of_a_node, remove_files),
        cmocka_unit_test_teardown(a_program_does_not_take_a_cluster_that_nobody_chose, remove_files),
        cmocka_unit_test_teardown(a_client_without_endpoints_uses_the_configured_ones, remove_files),
        cmocka_unit_test_teardown(a_mistake_in_a_file_is_told_and_not_passed_over, remove_files),
        cmocka_unit_test_teardown(the_identity_is_found_apart_from_the_endpoints, remove_files),
        cmocka_unit_test_teardown(the_home_of_another_user_is_skipped, remove_files),
    };
    return cmocka_run_group_tests(tests, create_home, remove_home);
}
