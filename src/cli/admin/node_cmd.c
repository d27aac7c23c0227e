/* `quorate node`: who belongs to the cluster. */
#include "cli/admin/tolerance.h"
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"

static const char *const headers[] = {"NODE", "STATE",   "REDIS",  "PEER",  "ADMIN",
                                      "RACK", ">GROUPS", ">LEADS", "HEARD", "DISK"};

/* Alive, or since when not; nothing where the asked node does not know. */
static void add_heard(struct table *t, const struct json *j, u32 n)
{
    if (!json_get(j, n, "alive"))
        table_cell(t, "-");
    else if (json_get_true(j, n, "alive"))
        table_cell(t, "alive%s", json_get_true(j, n, "busy") ? ", busy" : "");
    else
        table_cell(t, "silent for %s", units_ms(json_get_u64(j, n, "silent-ms")).at);
}

static void add_disk(struct table *t, const struct json *j, u32 n)
{
    u64 used = json_get_u64(j, n, "disk-used"), all = json_get_u64(j, n, "disk-bytes");

    if (all)
        table_cell(t, "%s of %s", units_bytes(used).at, units_bytes(all).at);
    else if (used)
        table_cell(t, "%s", units_bytes(used).at);
    else
        table_cell(t, "-");
}

void nodes_print(const struct json *j, u32 nodes, const char *indent)
{
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        str rack = json_get_str(j, n, "rack");
        table_cell(&t, "%lu", json_get_u64(j, n, "id"));
        table_str(&t, json_get_str(j, n, "state"));
        table_str(&t, json_get_str(j, n, "redis"));
        table_str(&t, json_get_str(j, n, "peer"));
        table_str(&t, json_get_str(j, n, "admin"));
        table_str(&t, rack.len ? rack : STR("-"));
        table_cell(&t, "%lu", json_get_u64(j, n, "replicas"));
        table_cell(&t, "%lu", json_get_u64(j, n, "leaders"));
        add_heard(&t, j, n);
        add_disk(&t, j, n);
    }
    table_print(&t, indent, stdout);
}

static int node_list(struct verb_call *call)
{
    if (!call_get(call, "/v1/nodes")) return call_status(call);
    nodes_print(&call->answer, json_get(&call->answer, 0, "nodes"), "");
    return 0;
}

static int command(struct verb_call *call, const char *what, const char *done)
{
    char id[128], path[200];

    if (!url_put(id, sizeof id, call->words[0])) return 2;
    snprintf(path, sizeof path, "/v1/nodes/%s/%s", id, what);
    return call_command(call, path, "", "node %s %s\n", call->words[0], done);
}

static int node_drain(struct verb_call *call)
{
    return command(
        call, "drain",
        "is draining: its groups move to other nodes; quorate rebalance status shows the progress");
}

static int node_undrain(struct verb_call *call)
{
    return command(call, "undrain", "takes groups again");
}

/* False: there is no such node, or nobody says; the command itself will tell. */
static bool ask_itself(const struct verb_call *call, struct json *local, bool *answers, struct http_answer *a)
{
    struct json j = {0};
    bool is_there = false;
    i64 id;

    if (!str_to_i64(str_of(call->words[0]), &id)) return false;
    if (!survey_get(&call->place, "/v1/nodes", &j, NULL, 0)) return false;
    u32 nodes = json_get(&j, 0, "nodes");
    for (u32 n = json_each(&j, nodes, 0); n; n = json_each(&j, nodes, n)) {
        if (json_get_u64(&j, n, "id") != (u64)id) continue;
        is_there = true;
        *answers = survey_get_of_node(&call->place, &j, n, "/v1/local", local, a);
    }
    json_done(&j);
    return is_there;
}

static bool has_sloppy_keyspace(const struct verb_call *call)
{
    struct json j = {0};
    bool has = false;

    if (!survey_get(&call->place, "/v1/keyspaces", &j, NULL, 0)) return false;
    u32 all = json_get(&j, 0, "keyspaces");
    for (u32 k = json_each(&j, all, 0); k; k = json_each(&j, all, k))
        has |= str_equal(json_get_str(&j, k, "sloppy"), STR("on"));
    json_done(&j);
    return has;
}

/* What a node keeps for others is in no map, so the core cannot refuse for it: the node is asked. */
static bool keeps_nothing(const struct verb_call *call)
{
    const char *id = call->words[0];
    struct json local = {0};
    struct http_answer a = {0};
    bool answers = false;

    if (!ask_itself(call, &local, &answers, &a)) return true;
    bool keeps = answers ? json_get(&local, 0, "standins-bytes") != 0 : has_sloppy_keyspace(call);
    json_done(&local);
    if (keeps && answers)
        call_fail(call, "UNSAFE",
                  "node %s may hold the only copy of hinted writes for unreachable nodes (sloppy=on): keep it running until they return, "
                  "or discard the writes with --force",
                  id);
    else if (keeps && a.refused)
        call_fail(call, "REFUSED", "node %s may hold hinted writes for other nodes (sloppy=on), and cannot be asked: %s", id, a.problem);
    else if (keeps)
        call_fail(call, "UNSAFE",
                  "node %s does not answer, and may hold hinted writes for other nodes (sloppy=on): start it, or use --force if it is "
                  "permanently lost",
                  id);
    return !keeps;
}

static int node_remove(struct verb_call *call)
{
    if (!call->force && !keeps_nothing(call)) return 1;
    return command(call, "remove", "is removed from the cluster");
}

static const struct verb verbs[] = {
    {"list", "", "list nodes, their replica counts and last contact", 0, 0, 0, node_list, NULL},
    {"ok-to-stop", "ID...", "exit 0 if every keyspace, topic and bucket keeps serving without these nodes, else 1", 1, VERB_WORDS_MAX,
     VERB_TELLS, tolerance_ok_to_stop, &tolerance_flags},
    {"ok-to-wipe", "ID...", "the same, and no acknowledged data is only on the disks of these nodes", 1, VERB_WORDS_MAX, VERB_TELLS,
     tolerance_ok_to_wipe, &tolerance_flags},
    {"drain", "ID", "move all replicas off a node, so that it can be removed", 1, 1, VERB_POSTS,
     node_drain, NULL},
    {"undrain", "ID", "let a drained node hold replicas again", 1, 1, VERB_POSTS, node_undrain, NULL},
    {"remove", "ID", "remove a node permanently; use --force if the node and its disk are lost", 1, 1,
     VERB_POSTS, node_remove, &flags_force},
};

const struct noun node_noun = {
    "node", "Manage the nodes of the cluster. To add a node, run quorate start --join HOST:PORT.", verbs, ARRAY_LEN(verbs),
    "  quorate node list\n"
    "  quorate node ok-to-stop 2 --wait\n"
    "  quorate node drain 3 --dry-run\n"
    "  quorate node drain 3 && quorate rebalance status\n"
    "  quorate node remove 3\n"};
