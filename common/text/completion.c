/* See completion.h. */
#include "common/text/completion.h"

#include <stdbool.h>
#include <string.h>

enum { ASCII_DELETE = 0x7F };

/* "text|json", but not "HOST:PORT" or "[HANDLE|-]". */
static bool is_choice(const char *text)
{
    return strchr(text, '|') != NULL && text[strspn(text, "abcdefghijklmnopqrstuvwxyz-|")] == '\0';
}

static bool is_path(const char *argument)
{
    return strcmp(argument, "FILE") == 0 || strcmp(argument, "PATH") == 0;
}

static bool has_letter(const struct argp_option *option)
{
    return option->key > ' ' && option->key < ASCII_DELETE;
}

const struct argp_option completion_argp_options[] = {
    {"help", '?', NULL, 0, "Give this help list", 0},
    {"usage", 0, NULL, 0, "Give a short usage message", 0},
    {"version", 'V', NULL, 0, "Print program version", 0},
    {0}};

typedef void option_printer(FILE *out, const struct argp_option *option);

static void each_option(FILE *out, const struct argp_option *options, option_printer *print)
{
    for (; options != NULL && (options->name != NULL || options->doc != NULL || options->key != 0); options++) {
        if (options->name != NULL && (options->flags & (OPTION_HIDDEN | OPTION_ALIAS)) == 0) {
            print(out, options);
        }
    }
}

static bool has_option(const struct argp_option *options, const char *name)
{
    for (; options != NULL && (options->name != NULL || options->doc != NULL || options->key != 0); options++) {
        if (options->name != NULL && strcmp(options->name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Those of the parser and of its children, which have no children themselves. */
static void print_options(FILE *out, const struct argp *argp, option_printer *print)
{
    each_option(out, argp->options, print);
    for (const struct argp_child *child = argp->children; child != NULL && child->argp != NULL; child++) {
        each_option(out, child->argp->options, print);
    }
    if (!has_option(argp->options, "help")) {
        each_option(out, completion_argp_options, print);
    }
}

/* ---- bash ---- */

static void bash_values(FILE *out, const char *argument)
{
    if (argument != NULL) {
        (void)fprintf(out, "=%s", is_path(argument) ? "@" : is_choice(argument) ? argument : "");
    }
}

static void bash_option(FILE *out, const struct argp_option *option)
{
    (void)fprintf(out, " --%s", option->name);
    bash_values(out, option->arg);
    if (has_letter(option)) {
        (void)fprintf(out, " -%c", option->key);
        bash_values(out, option->arg);
    }
}

/* `words`: of what the next word is one. `options`: --NAME, or --NAME=VALUES if it takes a value; @ stands for a path. */
static void bash_table(FILE *out, const struct completion_command *commands, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)fprintf(out, "    '%s')\n        words='", commands[i].name);
        for (size_t k = 1; i == 0 && k < count; k++) {
            (void)fprintf(out, "%s%s", k == 1 ? "" : "|", commands[k].name);
        }
        (void)fprintf(out, "%s'\n        options='", i > 0 && is_choice(commands[i].words) ? commands[i].words : "");
        print_options(out, commands[i].argp, bash_option);
        (void)fputs(" '\n        ;;\n", out);
    }
}

/* PROGRAM stands for its name. */
static const char bash_script[] =
    "# Offer the words of $1, separated by |, that begin with $current.\n"
    "_PROGRAM_offer()\n"
    "{\n"
    "    mapfile -t COMPREPLY < <(compgen -W \"${1//|/ }\" -- \"$current\")\n"
    "}\n"
    "\n"
    "# The command after --, which begins at word $1.\n"
    "_PROGRAM_command()\n"
    "{\n"
    "    if declare -F _command_offset >/dev/null; then\n"
    "        _command_offset \"$1\"\n"
    "    elif ((COMP_CWORD == $1)); then\n"
    "        mapfile -t COMPREPLY < <(compgen -c -- \"$current\")\n"
    "    else\n"
    "        compopt -o default\n"
    "    fi\n"
    "}\n"
    "\n"
    "_PROGRAM()\n"
    "{\n"
    "    local current=${COMP_WORDS[COMP_CWORD]} command='' option='' words options word i\n"
    "    COMPREPLY=()\n"
    "    _PROGRAM_table ''\n"
    "    # Bash makes three words of --output=json, and of HOST:PORT.\n"
    "    for ((i = 1; i < COMP_CWORD; i++)); do\n"
    "        word=${COMP_WORDS[i]}\n"
    "        if [[ $word == = ]]; then\n"
    "            continue\n"
    "        elif [[ $word == :* ]]; then\n"
    "            ((++i < COMP_CWORD)) || return 0\n"
    "        elif [[ $option ]]; then\n"
    "            option=''\n"
    "        elif [[ $word == -- ]]; then\n"
    "            _PROGRAM_command $((i + 1))\n"
    "            return\n"
    "        elif [[ $word == -?* ]]; then\n"
    "            [[ $options != *\" $word=\"* ]] || option=$word\n"
    "        elif [[ ! $command && $words ]]; then\n"
    "            command=$word\n"
    "            _PROGRAM_table \"$command\"\n"
    "        else\n"
    "            words=''\n"
    "        fi\n"
    "    done\n"
    "    [[ $current != = ]] || current=''\n"
    "    if [[ $option ]]; then\n"
    "        option=${options#*\" $option=\"}\n"
    "        option=${option%% *}\n"
    "        if [[ $option == @ ]]; then\n"
    "            compopt -o default\n"
    "        else\n"
    "            _PROGRAM_offer \"$option\"\n"
    "        fi\n"
    "    elif [[ $current == -* ]]; then\n"
    "        words=''\n"
    "        for word in $options; do\n"
    "            [[ $word != --* ]] || words+=\"|${word%%=*}\"\n"
    "        done\n"
    "        _PROGRAM_offer \"$words\"\n"
    "    else\n"
    "        _PROGRAM_offer \"$words\"\n"
    "    fi\n"
    "}\n"
    "complete -F _PROGRAM PROGRAM\n";

static void put_script(FILE *out, const char *script, const char *program)
{
    static const char mark[] = "PROGRAM";
    for (const char *next = strstr(script, mark); next != NULL; next = strstr(script, mark)) {
        (void)fprintf(out, "%.*s%s", (int)(next - script), script, program);
        script = next + strlen(mark);
    }
    (void)fputs(script, out);
}

void completion_print_bash(FILE *out, const char *program, const struct completion_command *commands, size_t count)
{
    (void)fprintf(out,
                  "# Completion for bash, printed by %s --print=bash\n\n"
                  "# Set what the function below offers after the subcommand $1.\n"
                  "# shellcheck disable=SC2034\n"
                  "_%s_table()\n{\n    case $1 in\n",
                  program, program);
    bash_table(out, commands, count);
    (void)fputs("    *)\n        words=''\n        options=''\n        ;;\n    esac\n}\n\n", out);
    put_script(out, bash_script, program);
}

/* ---- zsh ---- */

/* Inside '…' and of what _arguments takes apart. */
static void zsh_text(FILE *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            (void)fputs("'\\''", out);
        } else {
            (void)fprintf(out, strchr(":[]\\", *text) != NULL ? "\\%c" : "%c", *text);
        }
    }
}

/* "(text json)" for a choice; _files for a path. */
static void zsh_action(FILE *out, const char *argument)
{
    if (is_path(argument)) {
        (void)fputs("_files", out);
    } else if (is_choice(argument)) {
        (void)fputc('(', out);
        for (; *argument != '\0'; argument++) {
            (void)fputc(*argument == '|' ? ' ' : *argument, out);
        }
        (void)fputc(')', out);
    } else {
        (void)fputc(' ', out);
    }
}

static void zsh_name(FILE *out, const struct argp_option *option, const char *name, const char *separator)
{
    (void)fprintf(out, " \\\n            '%s%s[", name, option->arg != NULL ? separator : "");
    zsh_text(out, option->doc);
    (void)fputc(']', out);
    if (option->arg != NULL) {
        (void)fputc(':', out);
        zsh_text(out, option->arg);
        (void)fputc(':', out);
        zsh_action(out, option->arg);
    }
    (void)fputc('\'', out);
}

static void zsh_option(FILE *out, const struct argp_option *option)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "--%s", option->name);
    zsh_name(out, option, name, "=");
    if (has_letter(option)) {
        (void)snprintf(name, sizeof(name), "-%c", option->key);
        zsh_name(out, option, name, "+");
    }
}

static void zsh_subcommands(FILE *out, const struct completion_command *commands, size_t count)
{
    (void)fputs(" \\\n            '1:subcommand:((", out);
    for (size_t i = 1; i < count; i++) {
        (void)fprintf(out, "%s%s\\:\"", i == 1 ? "" : " ", commands[i].name);
        zsh_text(out, commands[i].help);
        (void)fputc('"', out);
    }
    (void)fputs("))' '*::argument:->rest'\n"
                "    code=$?\n"
                "    [[ $state == rest ]] || return $code\n"
                "    case $line[1] in\n",
                out);
    for (size_t i = 1; i < count; i++) {
        (void)fprintf(out, "    %s)\n        _arguments -s", commands[i].name);
        print_options(out, commands[i].argp, zsh_option);
        if (is_choice(commands[i].words)) {
            (void)fputs(" \\\n            '1: :", out);
            zsh_action(out, commands[i].words);
            (void)fputc('\'', out);
        }
        (void)fputs(" \\\n            '*: :( )'\n        ;;\n", out);
    }
    (void)fputs("    esac", out);
}

/* All in one function: zsh takes back what _arguments did to the words when the function ends that called it. */
void completion_print_zsh(FILE *out, const char *program, const struct completion_command *commands, size_t count)
{
    (void)fprintf(out,
                  "#compdef %s\n# Completion for zsh, printed by %s --print=zsh\n\n"
                  "_%s()\n{\n"
                  "    local context state state_descr line code\n"
                  "    typeset -A opt_args\n"
                  "    integer end=${words[(i)--]}\n"
                  "    if ((end < CURRENT)); then # the command after --\n"
                  "        words=(\"${(@)words[end+1,-1]}\")\n"
                  "        ((CURRENT -= end))\n"
                  "        _normal\n"
                  "        return\n"
                  "    fi\n"
                  "    _arguments -C -s",
                  program, program, program);
    print_options(out, commands[0].argp, zsh_option);
    if (count > 1) {
        zsh_subcommands(out, commands, count);
    }
    (void)fprintf(out, "\n}\n\n_%s \"$@\"\n", program);
}
