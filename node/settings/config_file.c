/* The settings of a file. common/text/ini.h reads the lines; this file knows which settings there are, where each belongs,
 * and that only a list of nodes goes on in indented lines. */
#include "node/settings/config.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/assert.h"
#include "common/text/ini.h"

enum { VALUE_BYTES_MAX = 8192 };

#define NO_LINE "this is not a setting; allowed: [section], key = value, # comment"

struct file_reader {
    struct config *config;
    struct config_errors *errors;
    struct ini ini;
    const char *path;
    bool binary;                       /* a line had a zero byte, and an error says so */
    unsigned begun[CONFIG_KEYS_COUNT]; /* the line where a key was given first; 0: not yet */
    char section[64];                  /* "": none yet */
    unsigned unknown_line;             /* where an unknown section began that has no setting yet; 0: there is none */
    bool skipping;                     /* the setting above was rejected, and its indented lines with it */
    enum config_key last;              /* whose value an indented line continues; CONFIG_KEYS_COUNT: none */
    char value[VALUE_BYTES_MAX];       /* of `last`, joined */
};

static const char *const sections[] = {
#define X(name, help) name,
    CONFIG_SECTIONS(X)
#undef X
};

static bool section_known(const char *section)
{
    for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
        if (strcasecmp(sections[i], section) == 0) {
            return true;
        }
    }
    return false;
}

static void file_error(struct file_reader *reader, unsigned line, const char *what)
{
    reader->config->guessing = true;
    config_error(reader->errors, "%s:%u: %s", reader->path, line, what);
}

/* An unknown section is told with the first setting under it, which says where that belongs; without one, at its end. */
static void section_finish(struct file_reader *reader)
{
    char what[160];
    if (reader->unknown_line != 0) {
        (void)snprintf(what, sizeof(what), "there is no section [%s]; see lockstepd --print sample",
                       reader->section);
        file_error(reader, reader->unknown_line, what);
    }
    reader->unknown_line = 0;
}

static void section_begin(struct file_reader *reader, const char *name)
{
    section_finish(reader);
    (void)snprintf(reader->section, sizeof(reader->section), "%s", name);
    reader->skipping = false;
    if (!section_known(reader->section)) {
        reader->unknown_line = reader->ini.line;
    }
}

static void unknown_setting(struct file_reader *reader, const char *name)
{
    enum config_key closest = config_key_closest(name);
    if (closest == CONFIG_KEYS_COUNT) {
        config_error(reader->errors, "%s:%u: there is no setting \"%.64s\"; see lockstepd --help", reader->path,
                     reader->ini.line, name);
    } else {
        config_error(reader->errors, "%s:%u: there is no setting \"%.64s\"; did you mean %s?", reader->path,
                     reader->ini.line, name, config_key_name(closest));
    }
}

/* @return whether `name` belongs to the current section; if not, an error says so. */
static bool placed(struct file_reader *reader, const char *name, enum config_key key)
{
    const char *section = reader->section;
    unsigned line = reader->ini.line;
    if (key == CONFIG_KEYS_COUNT) {
        unknown_setting(reader, name);
    } else if (section[0] == '\0') {
        config_error(reader->errors, "%s:%u: %s is outside of any section; it belongs under [%s]", reader->path, line,
                     name, config_key_section(key));
    } else if (!section_known(section)) {
        config_error(reader->errors, "%s:%u: there is no section [%s]; %s belongs under [%s]", reader->path, line,
                     section, name, config_key_section(key));
        reader->unknown_line = 0;
    } else if (strcasecmp(section, config_key_section(key)) != 0) {
        config_error(reader->errors, "%s:%u: %s is under [%s]; it belongs under [%s]", reader->path, line, name,
                     section, config_key_section(key));
    } else {
        return true;
    }
    reader->config->guessing = true;
    return false;
}

/* The value of `last` is complete: no line continues it. */
static void value_finish(struct file_reader *reader)
{
    char what[CONFIG_TEXT_BYTES_MAX + 128];
    if (reader->last == CONFIG_KEYS_COUNT) {
        return;
    }
    unsigned line = reader->begun[reader->last];
    (void)snprintf(what, sizeof(what), "%s:%u: %s", reader->path, line, config_key_name(reader->last));
    (void)config_set(reader->config, reader->last, reader->value, (struct config_origin){CONFIG_FILE, line},
                     what, reader->errors);
    reader->last = CONFIG_KEYS_COUNT;
}

static void value_add(struct file_reader *reader, char *more)
{
    if (reader->last != CONFIG_KEY_data_dir) { /* a directory's name may have a no-break space */
        ini_value_blanks(more);
    }
    size_t used = strlen(reader->value);
    if (strlen(more) + 1 >= VALUE_BYTES_MAX - used) {
        config_error(reader->errors, "%s:%u: the value is longer than %d bytes", reader->path, reader->ini.line,
                     VALUE_BYTES_MAX - 1);
        reader->config->refused[reader->last] = true;
        reader->last = CONFIG_KEYS_COUNT;
        reader->skipping = true;
        return;
    }
    /* With a blank, so that an entry behind a comma that is missing does not look like a part of the one before. */
    (void)snprintf(reader->value + used, VALUE_BYTES_MAX - used, "%s%s", used > 0 ? " " : "", more);
}

static void read_setting(struct file_reader *reader, const char *name, char *value)
{
    enum config_key key = config_key_find(name);
    value_finish(reader);
    reader->skipping = true;
    if (!placed(reader, name, key)) {
        return;
    }
    if (reader->begun[key] != 0) {
        config_error(reader->errors, "%s:%u: %s is already set in line %u", reader->path, reader->ini.line, name,
                     reader->begun[key]);
        return;
    }
    reader->skipping = false;
    reader->begun[key] = reader->ini.line;
    reader->last = key;
    reader->value[0] = '\0';
    value_add(reader, value);
}

/* Whether an indented line is a setting of its own: people indent those, too. Entries of a list begin with "id=". */
static bool is_setting(const char *line)
{
    char name[64];
    size_t size = strcspn(line, "=");
    if (line[size] == '\0' || size >= sizeof(name)) {
        return false;
    }
    memcpy(name, line, size);
    name[size] = '\0';
    ini_value_blanks(name);
    return config_key_find(name) != CONFIG_KEYS_COUNT;
}

static void read_line(struct file_reader *reader, char *line)
{
    char *name = NULL;
    char *value = NULL;
    bool continues = reader->ini.indented && !is_setting(line);
    if (reader->ini.binary) {
        if (!reader->binary) {
            file_error(reader, reader->ini.line,
                       "the line has a zero byte; save the file as UTF-8");
        }
        reader->binary = true;
    } else if (continues && reader->last == CONFIG_KEY_peers) {
        value_add(reader, line);
    } else if (continues && reader->skipping) {
        return;
    } else if (ini_section(line, &name)) {
        value_finish(reader);
        section_begin(reader, name);
    } else if (continues && reader->last != CONFIG_KEYS_COUNT && strchr(line, '=') == NULL) {
        config_error(reader->errors, "%s:%u: an indented line continues the value before it, and %s has only one line",
                     reader->path, reader->ini.line, config_key_name(reader->last));
        reader->config->guessing = true; /* it may be a setting */
    } else if (ini_split(line, &name, &value)) {
        read_setting(reader, name, value);
    } else {
        file_error(reader, reader->ini.line, NO_LINE);
    }
}

void config_read_file(struct config *config, const char *path, struct config_errors *errors)
{
    struct file_reader reader = {.config = config, .errors = errors, .path = path, .last = CONFIG_KEYS_COUNT};
    char why[INI_WHY_BYTES_MAX];
    if (path[0] == '\0' || strlen(path) > CONFIG_TEXT_BYTES_MAX) { /* a flag's was looked at when it was read */
        config_error(errors, "LOCKSTEPD_CONFIG: the path is empty or longer than %d bytes", CONFIG_TEXT_BYTES_MAX);
        config->guessing = true;
        return;
    }
    (void)snprintf(config->file.text, sizeof(config->file.text), "%s", path);
    if (!ini_read(&reader.ini, path, why)) {
        config_error(errors, "%s: %s", path, why);
        config->guessing = true;
        return;
    }
    for (char *line = ini_next(&reader.ini); line != NULL; line = ini_next(&reader.ini)) {
        read_line(&reader, line);
    }
    value_finish(&reader);
    section_finish(&reader);
    ini_done(&reader.ini);
}
