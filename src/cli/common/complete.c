/* Completion for all shells (share/completions): one list, of the tables that the program reads its command line by, and names that a
 * node tells. */
#include "cli/common/complete.h"

#include "cli/client/profile.h"
#include "cli/common/commands.h"
#include "cli/common/settings.h"
#include "cli/common/ask.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"

#include <stdio.h>
#include <string.h>

/* ---- names of things in the cluster ---- */

static const struct {
    const char *noun, *args, *path, *list, *name,
        *tells; /* a verb of `noun` (NULL: any) whose args begin so */
} things[] = {
    {NULL, "KEYSPACE", "/v1/keyspaces", "keyspaces", "name", "partitions"},
    {NULL, "[KEYSPACE]", "/v1/keyspaces", "keyspaces", "name", "partitions"},
    {"ks", "NAME", "/v1/keyspaces", "keyspaces", "name", "partitions"},
    {"topic", "NAME", "/v1/topics", "topics", "name", "partitions"},
    {"node", "ID", "/v1/nodes", "nodes", "id", "redis"},
    {"group", "ID", "/v1/groups", "groups", "id", "keyspace"},
};

static void put_value(const struct json *j, u32 item, const char *name, char out[128])
{
    str text = json_get_str(j, item, name);

    if (text.len)
        snprintf(out, 128, "%.*s", STR_ARG(text));
    else
        snprintf(out, 128, "%lu", json_get_u64(j, item, name));
}

static void print_things(const struct noun *noun, const char *args, const struct http_place *place,
                         bool explained)
{
    struct json j = {0};
    char problem[256];

    for (size_t i = 0; i < ARRAY_LEN(things); i++) {
        if (things[i].noun && strcmp(things[i].noun, noun->name) != 0) continue;
        if (strncmp(args, things[i].args, strlen(things[i].args)) != 0) continue;
        if (!survey_get(place, things[i].path, &j, problem, sizeof problem))
            return; /* no cluster, no names */
        u32 list = json_get(&j, 0, things[i].list);
        for (u32 item = json_each(&j, list, 0); item; item = json_each(&j, list, item)) {
            char name[128], tells[128];
            put_value(&j, item, things[i].name, name);
            put_value(&j, item, things[i].tells, tells);
            complete_offer(name, tells, explained);
        }
        json_done(&j);
        return;
    }
}

/* ---- the command line ---- */

/* NULL: the noun alone. */
static const struct verb *find_verb(const struct noun *noun, const char *name)
{
    for (u32 v = 0; v < noun->verb_count; v++) {
        const char *its = noun->verbs[v].name;
        if (its && name ? strcmp(its, name) == 0 : its == name) return &noun->verbs[v];
    }
    return NULL;
}

static void complete_noun(const struct noun *noun, int count, char **words, bool explained)
{
    struct http_place place = {0};
    const struct verb *verb = NULL;
    int plain = 0; /* words that are no flags, beside the verb */

    for (int i = 0; i + 1 < count; i++) {
        if (strcmp(words[i], "--node") == 0 && i + 2 < count) {
            place_parse(words[++i], &place);
            continue;
        }
        const struct verb *named = plain || verb ? NULL : find_verb(noun, words[i]);
        if (named)
            verb = named;
        else
            plain += words[i][0] != '-';
    }
    bool is_flag = words[count - 1][0] == '-';
    if (is_flag || (!verb && !plain)) noun_print_candidates(noun, explained);
    if (!verb) verb = find_verb(noun, NULL);
    if (is_flag || plain || !verb || (verb->name && strcmp(verb->name, "create") == 0)) return;
    if (!place.port) place = profile_node();
    profile_check_target(&place);
    print_things(noun, verb->args, &place, explained);
}

static void print_choices(const struct setting *row, bool explained)
{
    for (const char *at = row->kind == KIND_SWITCH ? "on|off" : row->value; *at;) {
        size_t len = strcspn(at, "|");
        char choice[32];
        snprintf(choice, sizeof choice, "%.*s", (int)len, at);
        complete_offer(choice, "", explained);
        at += len + (at[len] == '|');
    }
}

static void complete_settings(enum setting_use command, int count, char **words, bool explained)
{
    const char *before = count > 1 ? words[count - 2] : "";
    enum setting_id id;

    if (strncmp(before, "--", 2) == 0 && settings_find(command, str_of(before + 2), &id)) {
        if (settings_table[id].kind == KIND_CHOICE || settings_table[id].kind == KIND_SWITCH)
            print_choices(&settings_table[id], explained);
        if (settings_table[id].kind != KIND_SWITCH) return;
    }
    for (u32 i = 0; i < SETTING_COUNT; i++) {
        char flag[64];
        if (!(settings_table[i].uses & command) || settings_table[i].uses & HIDDEN) continue;
        snprintf(flag, sizeof flag, "--%s", settings_table[i].name);
        complete_offer(flag, settings_table[i].help, explained);
    }
}

int complete(int count, char **words, bool explained)
{
    if (count < 2) {
        for (const struct command *c = commands_table; c->name; c++)
            complete_offer(c->name, c->summary, explained);
        return 0;
    }
    if (strcmp(words[0], "start") == 0)
        complete_settings(FOR_START, count - 1, words + 1, explained);
    else if (strcmp(words[0], "demo") == 0)
        complete_settings(FOR_DEMO, count - 1, words + 1, explained);
    else if (strcmp(words[0], "import") == 0)
        import_print_names();
    else if (strcmp(words[0], "help") == 0)
        return complete(1, words, explained);
    for (const struct command *c = commands_table; c->name; c++)
        if (c->noun && strcmp(c->name, words[0]) == 0)
            complete_noun(c->noun, count - 1, words + 1, explained);
    return 0;
}
