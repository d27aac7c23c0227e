/* `quorate settings`, `quorate rebalance`, `quorate version raise`: the cluster as a whole. */
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"

/* ---- settings ---- */

static void print_setting(str name, str value)
{
    char text[32];
    u64 number = 0;

    printf("%-16.*s %.*s", STR_ARG(name), STR_ARG(value));
    snprintf(text, sizeof text, "%.*s", STR_ARG(value));
    for (size_t i = 0; i < value.len && value.at[i] >= '0' && value.at[i] <= '9'; i++)
        number = number * 10 + (u64)(value.at[i] - '0');
    if (str_equal(name, STR("replace-after")))
        printf(" s (%s)", units_ms(number * 1000).at);
    else if (memmem(name.at, name.len, "bytes", 5))
        printf(" (%s)", units_bytes(number).at);
    putchar('\n');
}

static int settings_run(struct verb_call *call)
{
    const struct json *j = &call->answer;

    if (call->row_count)
        return call_command(call, "/v1/settings", "", "the settings are changed\n");
    if (!call_get(call, "/v1/settings")) return call_status(call);
    u32 all = json_get(j, 0, "settings");
    for (u32 i = all + 1; i < j->items[all].after; i = j->items[i + 1].after)
        print_setting(json_str(j, i), json_str(j, i + 1));
    return 0;
}

static const struct verb settings_verbs[] = {
    {NULL, "[name=value...]", "", 0, 0, VERB_ROWS | VERB_POSTS, settings_run, NULL},
};

const struct noun settings_noun = {"settings",
                                   "Show or change cluster-wide settings.",
                                   settings_verbs, ARRAY_LEN(settings_verbs),
                                   "  quorate settings\n"
                                   "  quorate settings replace-after=10m moves-per-node=4\n"};

/* ---- rebalancing ---- */

static int rebalance_pause(struct verb_call *call)
{
    return call_command(call, "/v1/settings", "paused=yes",
                        "rebalancing is paused; running moves will finish\n");
}

static int rebalance_resume(struct verb_call *call)
{
    return call_command(call, "/v1/settings", "paused=no", "rebalancing is resumed\n");
}

static int rebalance_status(struct verb_call *call)
{
    if (!call_get(call, "/v1/plan")) return call_status(call);
    print_plan(call);
    return 0;
}

static const struct verb rebalance_verbs[] = {
    {"status", "", "show running, planned and blocked moves, with remedies", 0, 0,
     0, rebalance_status, NULL},
    {"pause", "", "start no new moves", 0, 0, VERB_POSTS, rebalance_pause, NULL},
    {"resume", "", "resume rebalancing", 0, 0, VERB_POSTS, rebalance_resume, NULL},
};

const struct noun rebalance_noun = {
    "rebalance",
    "Control rebalancing. The cluster spreads replicas and leaders over the nodes and replaces lost replicas automatically.",
    rebalance_verbs, ARRAY_LEN(rebalance_verbs),
    "  quorate rebalance status\n"
    "  quorate rebalance pause\n"};

/* ---- the cluster's level ---- */

static int version_raise(struct verb_call *call)
{
    return call_command(
        call, "/v1/version", "",
        "the cluster now uses the highest format level that all nodes support");
}

static int version_show(struct verb_call *call)
{
    const struct json *j = &call->answer;

    if (!call_get(call, "/v1/version")) return call_status(call);
    printf("the cluster works at level %lu\n", json_get_u64(j, 0, "version"));
    if (!call_get(call, "/v1/nodes")) return call_status(call);
    u32 nodes = json_get(j, 0, "nodes");
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n))
        printf("  node %lu knows levels %lu to %lu\n", json_get_u64(j, n, "id"),
               json_get_u64(j, n, "version-min"), json_get_u64(j, n, "version-max"));
    return 0;
}

static const struct verb version_verbs[] = {
    {"show", "", "show the cluster's format level and the levels that each node supports", 0, 0, 0, version_show, NULL},
    {"raise", "[to=LEVEL]", "raise the format level to the highest that all nodes support; this cannot be undone", 0, 0,
     VERB_ROWS | VERB_POSTS, version_raise, NULL},
};

const struct noun version_noun = {"version",
                                  "Without a verb, print the version of this program. The cluster's format level enables new storage and "
                                  "wire formats.\n"
                                  "Raise the level after upgrading all nodes.",
                                  version_verbs, ARRAY_LEN(version_verbs),
                                  "  quorate version\n"
                                  "  quorate version show\n"
                                  "  quorate version raise --dry-run\n"};
