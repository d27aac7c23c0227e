/* `quorate config`: the settings of a file before a node starts with it, and those of a node that runs. */
#include "cli/common/commands.h"
#include "cli/start/config_files.h"
#include "cli/start/node_settings.h"
#include "cli/common/settings.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"
#include "cli/start/service.h"
#include "wire/json/json.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { COMMENT_COLUMNS = 110 };

/* What the node tells of itself later, as it knows no command line. */
void settings_put_json(const struct settings *s, enum setting_use command, struct buf *out)
{
    char from[128];

    buf_append_u8(out, '[');
    for (u32 i = 0, shown = 0; i < SETTING_COUNT; i++) {
        const struct setting *row = &settings_table[i];
        const char *text = settings_text(s, (enum setting_id)i);
        bool first = true;

        if (!(row->uses & command) || row->uses & HIDDEN) continue;
        settings_spell(s, (enum setting_id)i, from, sizeof from);
        buf_append_text(out, shown++ ? ",{" : "{");
        json_put_text(out, &first, "name", str_of(row->name));
        if (text) json_put_text(out, &first, "value", str_of(text));
        json_put_text(out, &first, "from",
                      str_of(settings_is_set(s, (enum setting_id)i) ? from : "default"));
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

/* A directory of another owner stays unreadable until systemd hands it over, so root checks it. */
static bool become_service(const struct settings *s, bool *is_dir_provided, char *problem,
                           size_t size)
{
    bool is_provided = !strcmp(node_dir(s), SERVICE_DIR) && service_provides_dir();

    *is_dir_provided = is_provided && access(SERVICE_DIR "/identity", F_OK);
    if (is_provided != *is_dir_provided || service_take_user()) return true;
    snprintf(problem, size, "cannot become the user " SERVICE_USER ": %m");
    return false;
}

/* A file for another machine is checked too, so only an installed node must suit this machine. */
static bool check_settings(const struct settings *s, bool is_service, char *problem, size_t size)
{
    struct node_config config;
    bool is_dir_provided = false;

    if ((is_service && !service_can_use_paths(s, problem, size)) ||
        (is_service && !become_service(s, &is_dir_provided, problem, size)) ||
        !node_config_from(s, &config, problem, size) ||
        !trusted_proxies_from(s, &(struct ip_networks){0}, problem, size) ||
        !config_files_check(s, is_dir_provided, problem, size))
        return false;
    if (s->doubt[0]) {
        snprintf(problem, size, "%s", s->doubt);
        return false;
    }
    if (config_machine_check(s, &config, is_dir_provided, problem, size)) return true;
    if (is_service || access(node_dir(s), F_OK) == 0) return false;
    fprintf(stderr, "quorate config check: warning: the node cannot start on this machine: %s\n",
            problem);
    return true;
}

/* As `quorate start --config FILE` would read it: with this user and environment, or with the service's. */
static int check_run(struct verb_call *call)
{
    const char *path = strcmp(call->words[0], "-") ? call->words[0] : "/dev/stdin";
    char *argv[] = {(char[]){"start"}, (char[]){"--config"}, (char *)(uintptr_t)path};
    bool is_service = service_reads(path);
    struct settings s;
    char problem[1024];

    if (is_service) service_take_environment();
    bool good = settings_read(&s, FOR_START, ARRAY_LEN(argv), argv, problem, sizeof problem) ==
                    SETTINGS_READ &&
                check_settings(&s, is_service, problem, sizeof problem);
    if (good && is_service && access(path, R_OK)) {
        snprintf(problem, sizeof problem, "%s cannot be read: %m", path);
        good = false;
    }
    settings_print_misspelt(environ, stderr);
    settings_done(&s);
    if (!good)
        return call_fail(call, "INVALID", "%s%s", problem,
                         is_service ? " (checked as the service, whose user is " SERVICE_USER ")"
                                    : "");
    if (call->json)
        printf("{\"good\":true}\n");
    else
        printf("%s is valid: quorate start --config %s\n", path, path);
    return 0;
}

static int show_run(struct verb_call *call)
{
    static const char *const headers[] = {"SETTING", "VALUE", "FROM"};
    const struct json *j = &call->answer;
    struct table t;

    if (!call_get_here(call, "/v1/config")) return call_status(call);
    table_init(&t, headers, ARRAY_LEN(headers));
    u32 settings = json_get(j, 0, "settings");
    for (u32 i = json_each(j, settings, 0); i; i = json_each(j, settings, i)) {
        table_str(&t, json_get_str(j, i, "name"));
        table_str(&t, json_get(j, i, "value") ? json_get_str(j, i, "value") : STR("-"));
        table_str(&t, json_get_str(j, i, "from"));
    }
    printf("node %lu was started with\n\n", json_get_u64(j, 0, "node"));
    table_print(&t, "", stdout);
    return 0;
}

static void print_comment(const char *text)
{
    while (*text) {
        size_t len = strlen(text);
        if (len > COMMENT_COLUMNS)
            for (len = COMMENT_COLUMNS; len && text[len] != ' ';) len--;
        printf("# %.*s\n", (int)len, text);
        text += len;
        while (*text == ' ') text++;
    }
}

/* Every setting with its explanation and default, switched off: a file to begin with. */
static int example_run(struct verb_call *call)
{
    const char *group = "";

    (void)call;
    printf("# Settings of quorate start. Remove the # from a line to use it. Validate with quorate "
           "config check FILE.\n");
    for (u32 i = 0; i < SETTING_COUNT; i++) {
        const struct setting *row = &settings_table[i];

        if (!(row->uses & FOR_START) || row->uses & HIDDEN || i == SET_CONFIG) continue;
        if (strcmp(group, row->group) != 0) printf("\n# ---- %s ----\n", group = row->group);
        printf("\n");
        print_comment(row->help);
        printf("#%s: %s\n", row->name, row->fallback ? row->fallback : row->value);
    }
    return 0;
}

static const struct verb verbs[] = {
    {"check", "FILE",
     "check that a node can start from a configuration file; changes nothing, and asks no node", 1,
     1, VERB_MINUS | VERB_OFFLINE, check_run, NULL},
    {"show", "", "show the settings of a running node and the source of each value", 0, 0, 0,
     show_run, NULL},
    {"example", "", "print an example file that explains every setting", 0, 0, VERB_OFFLINE,
     example_run, NULL},
};

const struct noun config_noun = {"config", "Check or show the settings of one node.", verbs,
                                 ARRAY_LEN(verbs),
                                 "  quorate config example > quorate.yaml\n"
                                 "  quorate config check quorate.yaml\n"
                                 "  quorate config show --node 10.0.0.2:8379\n"};
