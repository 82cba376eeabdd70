/* See endpoints.h. */
#include "client/c/core/endpoints.h"

#include <errno.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/text/ini.h"

enum { PATH_BYTES = 4096, ENDPOINTS_BYTES_MAX = 8192 };

static void take(struct endpoints *ret, const char *text, const char *format, ...) __attribute__((format(printf, 3, 4)));
static void take(struct endpoints *ret, const char *text, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(ret->origin, sizeof ret->origin, format, arguments);
    va_end(arguments);
    ret->text = strdup(text);
    if (ret->text == NULL) {
        (void)snprintf(ret->problem, sizeof ret->problem, "no memory for the endpoints");
    }
}

/* ---- client.conf ---- */

enum setting { SETTING_ENDPOINTS, SETTING_IDENTITY, SETTING_NONE };
static const char *const setting_names[] = {"endpoints", "identity"};

static enum setting setting_of(const char *name)
{
    enum setting setting = SETTING_ENDPOINTS;
    while (setting < SETTING_NONE && strcasecmp(name, setting_names[setting]) != 0) {
        setting++;
    }
    return setting;
}

/* "host:port" looks like a setting, so an indented line is one only with "=". */
static bool continues_endpoints(const struct ini *ini, enum setting last, const char *line)
{
    return last == SETTING_ENDPOINTS && ini->indented && strchr(line, '=') == NULL;
}

/* Read one setting from a file's lines. @return false with `ret->problem`. */
static bool read_settings(struct ini *ini, const char *path, enum setting wanted, char value[ENDPOINTS_BYTES_MAX],
                          struct endpoints *ret)
{
    bool given = false;
    enum setting setting = SETTING_NONE;
    for (char *line = ini_next(ini); line != NULL; line = ini_next(ini)) {
        char *name = NULL;
        char *more = line;
        if (!continues_endpoints(ini, setting, line)) {
            setting = ini_split(line, &name, &more) ? setting_of(name) : SETTING_NONE;
            bool twice = setting == wanted && given;
            if (twice || (setting == SETTING_NONE && wanted == SETTING_ENDPOINTS)) {
                (void)snprintf(ret->problem, sizeof ret->problem,
                               "%s:%u: %s%s; allowed are endpoints = HOST:PORT,… and identity = DIRECTORY", path, ini->line,
                               twice ? setting_names[wanted] : "",
                               twice ? " is set twice" : name == NULL ? "this is not a setting" : "unknown setting");
                return false;
            }
        }
        if (setting != wanted) {
            continue;
        }
        given = true;
        ini_value_blanks(more);
        size_t used = strlen(value);
        if (strlen(more) >= ENDPOINTS_BYTES_MAX - used) {
            (void)snprintf(ret->problem, sizeof ret->problem, "%s:%u: %s is longer than %d bytes", path, ini->line,
                           setting_names[wanted], ENDPOINTS_BYTES_MAX - 1);
            return false;
        }
        (void)snprintf(value + used, ENDPOINTS_BYTES_MAX - used, "%s", more);
    }
    return true;
}

/* @return true if the search is over: the file has the setting, or an error. Missing and empty files are skipped. */
static bool take_file(const char *path, enum setting wanted, struct endpoints *ret)
{
    struct ini ini;
    char why[INI_WHY_BYTES_MAX];
    char value[ENDPOINTS_BYTES_MAX] = "";
    if (access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR)) {
        return false;
    }
    if (!ini_read(&ini, path, why)) {
        if (wanted == SETTING_IDENTITY) {
            return false; /* programs that name their endpoints have never needed this file */
        }
        (void)snprintf(ret->problem, sizeof ret->problem, "%s: %s", path, why);
        return true;
    }
    bool right = read_settings(&ini, path, wanted, value, ret);
    const char *text = ini_value_unquote(value);
    ini_done(&ini);
    if (right && text[0] != '\0') {
        take(ret, text, "%s", path);
    }
    return !right || text[0] != '\0';
}

static bool take_users_file(enum setting wanted, struct endpoints *ret)
{
    char path[PATH_BYTES];
    const char *config = getenv("XDG_CONFIG_HOME");
    const char *home = getenv("HOME");
    if (config != NULL && config[0] == '/') {
        (void)snprintf(path, sizeof path, "%s/lockstep/client.conf", config);
    } else if (home != NULL && home[0] == '/') {
        (void)snprintf(path, sizeof path, "%s/.config/lockstep/client.conf", home);
    } else {
        return false;
    }
    /* runuser and setpriv leave HOME at another user's directory: then this user has no file. */
    return (access(path, F_OK) == 0 || errno != EACCES) && take_file(path, wanted, ret);
}

/* ---- deploy/local-cluster ---- */

static bool take_local_cluster(enum setting wanted, struct endpoints *ret)
{
    char path[PATH_BYTES];
    char text[ENDPOINTS_BYTES_MAX];
    struct stat status;
    const char *directory = getenv("TMPDIR");
    const struct passwd *user = getpwuid(geteuid());
    if (directory == NULL || directory[0] == '\0') {
        directory = "/tmp";
    }
    if (user == NULL || (size_t)snprintf(path, sizeof path, "%s/lockstep-cluster-%s/%s", directory,
                                         user->pw_name, setting_names[wanted]) >= sizeof path) {
        return false;
    }
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    /* Anybody can create files in a temporary directory, so trust only the user's own. */
    bool own = fstat(fileno(file), &status) == 0 && status.st_uid == geteuid();
    bool read = own && fgets(text, sizeof text, file) != NULL;
    (void)fclose(file); /* it was only read */
    if (!read || text[strspn(text, " \r\n")] == '\0') {
        return false;
    }
    text[strcspn(text, "\r\n")] = '\0';
    take(ret, text, "deploy/local-cluster (%s)", path);
    ret->local_cluster = true;
    return true;
}

void endpoints_configured(const char *system_file, struct endpoints *ret)
{
    const char *variable = getenv("LOCKSTEP_ENDPOINTS");
    memset(ret, 0, sizeof *ret);
    if (variable != NULL && variable[0] != '\0') {
        take(ret, variable, "LOCKSTEP_ENDPOINTS");
    } else if (!take_users_file(SETTING_ENDPOINTS, ret)) {
        (void)take_file(system_file, SETTING_ENDPOINTS, ret); /* ret tells whether it has any */
    }
}

void endpoints_find(const char *system_file, struct endpoints *ret)
{
    endpoints_configured(system_file, ret);
    if (ret->text == NULL && ret->problem[0] == '\0' && !take_local_cluster(SETTING_ENDPOINTS, ret)) {
        take(ret, "127.0.0.1:7400", "the default, because --endpoints, LOCKSTEP_ENDPOINTS and %s have none", system_file);
    }
}

/* ---- the identity ---- */

/* A program may change its directory before it reconnects. Links stay unresolved, because rotation may replace them.
 * @param file  that has named the path; NULL: it is relative to the working directory. */
static void make_absolute(struct endpoints *ret, const char *file)
{
    char base[PATH_BYTES];
    char *relative = ret->text;
    const char *rest = relative;
    const char *home = getenv("HOME");
    bool known = true;
    if (strncmp(relative, "~/", 2) == 0 && home != NULL) {
        (void)snprintf(base, sizeof base, "%s", home);
        rest += 2;
    } else if (file != NULL && file[0] == '/') {
        (void)snprintf(base, sizeof base, "%.*s", (int)(strrchr(file, '/') - file), file);
    } else {
        known = getcwd(base, sizeof base) != NULL;
    }
    if (!known || asprintf(&ret->text, "%s/%s", base, rest) < 0) {
        (void)snprintf(ret->problem, sizeof ret->problem, "identity: cannot find %.200s: %s", relative, strerror(errno));
        ret->text = NULL;
    }
    free(relative);
}

void endpoints_identity(const char *named, const char *system_file, bool local_cluster, struct endpoints *ret)
{
    const char *variable = getenv("LOCKSTEP_IDENTITY");
    const char *file = NULL;
    memset(ret, 0, sizeof *ret);
    if (named != NULL) {
        take(ret, named, "the option");
    } else if (variable != NULL && variable[0] != '\0') {
        take(ret, variable, "LOCKSTEP_IDENTITY");
    } else if (take_users_file(SETTING_IDENTITY, ret) || take_file(system_file, SETTING_IDENTITY, ret)) {
        file = ret->origin;
    } else if (!local_cluster || !take_local_cluster(SETTING_IDENTITY, ret)) {
        take(ret, "", "the default");
    }
    if (ret->text != NULL && ret->text[0] != '\0' && ret->text[0] != '/') {
        make_absolute(ret, file);
    }
}
