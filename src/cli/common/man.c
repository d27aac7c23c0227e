/* Manual pages: one for the program with its settings, one for each command, of the same tables and texts as --help. */
#include "cli/common/man.h"

#include "cli/common/commands.h"
#include "cli/common/settings.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void put_char(FILE *to, char c, bool begins_line)
{
    if (begins_line && (c == '.' || c == '\'')) fputs("\\&", to);
    if (c == '-')
        fputs("\\-", to);
    else if (c == '\\')
        fputs("\\e", to);
    else
        fputc(c, to);
}

static void put_text(FILE *to, const char *text)
{
    for (const char *at = text; *at; at++) put_char(to, *at, at == text || at[-1] == '\n');
}

static void put_head(FILE *to, const char *name, const char *summary)
{
    fputs(".TH \"", to);
    put_text(to, name);
    fprintf(to, "\" 1 \"\" \"quorate %s\" \"User Commands\"\n.SH NAME\n", QUORATE_VERSION);
    put_text(to, name);
    fputs(" \\- ", to);
    put_text(to, summary);
    fputc('\n', to);
}

/* ---- the program ---- */

static void put_settings(FILE *to)
{
    const char *group = "";

    fputs(".SH SETTINGS\n"
          "These settings apply to \\fBstart\\fR and \\fBdemo\\fR. Each setting can be a flag "
          "(\\fB\\-\\-redis\\-port 7000\\fR), an environment variable "
          "(\\fBQUORATE_REDIS_PORT=7000\\fR) or a line of a YAML file (\\fBredis\\-port: "
          "7000\\fR). A flag overrides the environment, and the environment overrides the file.\n",
          to);
    for (u32 i = 0; i < SETTING_COUNT; i++) {
        const struct setting *row = &settings_table[i];
        if (row->uses & HIDDEN) continue;
        if (strcmp(group, row->group) != 0) fprintf(to, ".SS \"%s\"\n", group = row->group);
        fputs(".TP\n\\fB\\-\\-", to);
        put_text(to, row->name);
        fputs("\\fR ", to);
        put_text(to, row->value);
        fputc('\n', to);
        put_text(to, row->help);
        if (row->fallback) {
            fputs(" (default: ", to);
            put_text(to, row->fallback);
            fputc(')', to);
        }
        fputc('\n', to);
    }
}

static void put_program(FILE *to)
{
    put_head(to, "quorate", "a " QUORATE_SUMMARY);
    fputs(".SH SYNOPSIS\n"
          "\\fBquorate\\fR \\fICOMMAND\\fR [\\fIFLAGS\\fR]\n"
          ".SH DESCRIPTION\n"
          "Quorate is a " QUORATE_SUMMARY ". By default, a write "
          "is acknowledged when a majority of replicas have it on disk, and reads are "
          "linearizable. Any node serves any key.\n"
          ".PP\n"
          "Paths that begin with docs/ are pages of the manual. Packages install the manual under "
          "share/doc/quorate.\n"
          ".SH COMMANDS\n"
          "Each command has its own page, \\fBquorate\\-\\fICOMMAND\\fR(1). \\fB\\-\\-help\\fR "
          "prints the same text.\n",
          to);
    for (const struct command *c = commands_table; c->name; c++) {
        if (c == commands_table || c->task != c[-1].task) fprintf(to, ".SS %s\n", c->task);
        fputs(".TP\n\\fB", to);
        put_text(to, c->name);
        fputs("\\fR\n", to);
        put_text(to, c->summary);
        fputc('\n', to);
    }
    put_settings(to);
    fputs(".SH SIGNALS\n"
          "SIGTERM and SIGINT stop a node cleanly. They stop the demo and all its nodes within ten "
          "seconds, even if SIGINT was inherited as ignored.\n"
          ".SH EXIT STATUS\n"
          "0: success. 1: failure, such as a node that had to stop, a consistency violation or a "
          "damaged log. 2: invalid command line.\n",
          to);
}

/* ---- a command ---- */

/* What its --help prints. */
static void put_help(const struct command *c, FILE *to)
{
    char name[64], flag[] = "--help", *argv[] = {name, flag, NULL};
    FILE *help = tmpfile();
    int out = dup(STDOUT_FILENO);
    bool begins = true;

    fflush(stdout);
    if (!help || out < 0 || dup2(fileno(help), STDOUT_FILENO) < 0) return;
    snprintf(name, sizeof name, "%s", c->name);
    command_run(c, 2, argv);
    fflush(stdout);
    dup2(out, STDOUT_FILENO);
    close(out);
    rewind(help);
    for (int ch; (ch = fgetc(help)) != EOF; begins = ch == '\n') put_char(to, (char)ch, begins);
    fclose(help);
}

static void put_command(const struct command *c, FILE *to)
{
    char name[80];

    snprintf(name, sizeof name, "quorate-%s", c->name);
    put_head(to, name, c->summary);
    fputs(".SH DESCRIPTION\n.nf\n", to);
    put_help(c, to);
    fputs(".fi\n.SH SEE ALSO\n\\fBquorate\\fR(1)\n", to);
}

static bool write_page(const char *directory, const struct command *c)
{
    char path[1024];

    snprintf(path, sizeof path, "%s/quorate%s%s.1", directory, c ? "-" : "", c ? c->name : "");
    FILE *to = fopen(path, "we");
    if (to && c)
        put_command(c, to);
    else if (to)
        put_program(to);
    if (to && fclose(to) == 0) return true;
    fprintf(stderr, "quorate help: cannot write %s: %m\n", path);
    return false;
}

int man_write(const char *directory)
{
    bool ok = write_page(directory, NULL);

    for (const struct command *c = commands_table; ok && c->name; c++)
        ok = write_page(directory, c);
    return ok ? 0 : 1;
}
