/* `quorate group`: the partitions of keyspaces, each replicated by a group of its own. */
#include "cli/common/commands.h"
#include "cli/admin/recover.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"

static const char *const headers[] = {"GROUP",    "KEYSPACE", "SPAN",  "LEADER",
                                      "ON NODES", ">SIZE",    ">LOAD", "UNDER WAY"};

/* Bytes of a key as text: what is not plain as \xNN. */
static void put_key(struct buf *out, str key)
{
    for (size_t i = 0; i < key.len; i++) {
        if (key.at[i] > ' ' && key.at[i] < 127)
            buf_append_u8(out, key.at[i]);
        else
            buf_printf(out, "\\x%02x", key.at[i]);
    }
}

static void add_span(struct table *t, const struct json *j, u32 g)
{
    struct buf text = {0};

    if (json_get(j, g, "from")) {
        str to = json_get_str(j, g, "to");
        put_key(&text, json_get_str(j, g, "from"));
        buf_append_text(&text, "..");
        if (to.len) put_key(&text, to);
    } else {
        buf_printf(&text, "%lu-%lu", json_get_u64(j, g, "slot-first"),
                   json_get_u64(j, g, "slot-last"));
    }
    table_str(t, buf_str(&text));
    buf_done(&text);
}

/* Each replica has a log of its own there: what the answer says of a leader, and of who has caught up with it, means nothing. */
static bool is_led_by_none(const struct json *j, u32 g)
{
    return str_equal(json_get_str(j, g, "leader"), STR("none"));
}

void group_put_leader(struct table *t, const struct json *j, u32 g, const char *unknown)
{
    u64 leader = json_get_u64(j, g, "leader-node");

    if (is_led_by_none(j, g))
        table_cell(t, "-");
    else if (leader)
        table_cell(t, "node %lu", leader);
    else
        table_cell(t, "%s", unknown);
}

/* 1,2,3: learners in brackets, observers in parentheses, who lags with a '~'. */
static void add_members(struct table *t, const struct json *j, u32 g)
{
    u32 members = json_get(j, g, "members");
    struct buf text = {0};

    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m)) {
        bool learner = str_equal(json_get_str(j, m, "role"), STR("learner"));
        bool observer = str_equal(json_get_str(j, m, "role"), STR("observer"));
        bool lags = json_get(j, m, "caught-up") && !json_get_true(j, m, "caught-up") &&
                    !is_led_by_none(j, g);
        buf_printf(&text, "%s%s%lu%s%s", text.len ? " " : "", learner ? "[" : observer ? "(" : "",
                   json_get_u64(j, m, "node"), lags ? "~" : "", learner ? "]" : observer ? ")" : "");
    }
    table_str(t, buf_str(&text));
    buf_done(&text);
}

static void add_operation(struct table *t, const struct json *j, u32 g)
{
    u32 op = json_get(j, g, "operation");
    u64 from = json_get_u64(j, op, "from-node"), to = json_get_u64(j, op, "to-node");
    str kind = json_get_str(j, op, "kind"), step = json_get_str(j, op, "step");

    if (!kind.len)
        table_cell(t, "-");
    else if (from && to)
        table_cell(t, "%.*s %lu to %lu, %.*s", STR_ARG(kind), from, to, STR_ARG(step));
    else if (to)
        table_cell(t, "%.*s to %lu, %.*s", STR_ARG(kind), to, STR_ARG(step));
    else if (from)
        table_cell(t, "%.*s from %lu, %.*s", STR_ARG(kind), from, STR_ARG(step));
    else
        table_cell(t, "%.*s, %.*s", STR_ARG(kind), STR_ARG(step));
}

void groups_print(const struct json *j, u32 groups, const char *indent)
{
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        table_cell(&t, "%lu", json_get_u64(j, g, "id"));
        table_str(&t, json_get_str(j, g, "keyspace"));
        add_span(&t, j, g);
        group_put_leader(&t, j, g, "none known");
        add_members(&t, j, g);
        if (json_get(j, g, "bytes"))
            table_cell(&t, "%s", units_bytes(json_get_u64(j, g, "bytes")).at);
        else
            table_cell(&t, "-");
        if (json_get(j, g, "load"))
            table_cell(&t, "%s/s", units_count(json_get_u64(j, g, "load")).at);
        else
            table_cell(&t, "-");
        add_operation(&t, j, g);
    }
    table_print(&t, indent, stdout);
}

static int group_list(struct verb_call *call)
{
    char name[256] = "", path[320];

    if (call->word_count && !url_put(name, sizeof name, call->words[0])) return 2;
    snprintf(path, sizeof path, "/v1/groups%s%s", name[0] ? "?keyspace=" : "", name);
    if (!call_get(call, path)) return call_status(call);
    groups_print(&call->answer, json_get(&call->answer, 0, "groups"), "");
    return 0;
}

static int group_show(struct verb_call *call)
{
    char id[128], path[200];

    if (!url_put(id, sizeof id, call->words[0])) return 2;
    snprintf(path, sizeof path, "/v1/groups?id=%s", id);
    if (!call_get(call, path)) return call_status(call);
    const struct json *j = &call->answer;
    u32 groups = json_get(j, 0, "groups"), g = json_each(j, groups, 0);
    if (!g) return call_fail(call, "NOTFOUND", "there is no group %s; quorate group list shows them", call->words[0]);
    groups_print(j, groups, "");
    bool is_led = !is_led_by_none(j, g);
    printf("\nepoch %lu", json_get_u64(j, g, "epoch"));
    if (is_led) printf(", term %lu", json_get_u64(j, g, "leader-term"));
    if (json_get_u64(j, g, "pinned-node"))
        printf(", pinned to node %lu", json_get_u64(j, g, "pinned-node"));
    printf(is_led ? "\n" : ", without a leader\n");
    u32 members = json_get(j, g, "members");
    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m))
        printf("  replica %lu on node %lu: %.*s%s\n", json_get_u64(j, m, "replica"),
               json_get_u64(j, m, "node"), STR_ARG(json_get_str(j, m, "role")),
               !is_led || !json_get(j, m, "caught-up") ? ""
               : json_get_true(j, m, "caught-up") ? ", caught up"
                                                  : ", behind");
    return 0;
}

static int command(struct verb_call *call, const char *what, const char *done)
{
    char id[128], path[200];

    if (!url_put(id, sizeof id, call->words[0])) return 2;
    snprintf(path, sizeof path, "/v1/groups/%s/%s", id, what);
    return call_command(call, path, "", "group %s: %s; quorate group show %s\n", call->words[0],
                        done, call->words[0]);
}

static int group_move(struct verb_call *call)
{
    return command(call, "move", "the move has begun");
}
static int group_split(struct verb_call *call)
{
    return command(call, "split", "the split has begun");
}
static int group_merge(struct verb_call *call)
{
    return command(call, "merge", "the merge with its right neighbour has begun");
}
static int group_transfer(struct verb_call *call)
{
    return command(call, "transfer", "the leadership transfer has begun");
}

static const struct verb verbs[] = {
    {"list", "[KEYSPACE]",
     "list groups: key span, leader, nodes ([learner], ~lagging) and running operation", 0, 1, 0,
     group_list, NULL},
    {"show", "ID", "show one group and its replicas", 1, 1, 0, group_show, NULL},
    {"move", "ID to=NODE from=NODE", "move a replica to another node; without from=, add a replica",
     1, 1, VERB_ROWS | VERB_POSTS, group_move, NULL},
    {"split", "ID [at=SLOT|KEY] [node=N]", "split a group at a slot or key (default for slots: the middle); node=N pins the upper half",
     1, 1, VERB_ROWS | VERB_POSTS, group_split, NULL},
    {"merge", "ID", "merge a group with its right neighbour, on the same nodes", 1, 1, VERB_POSTS, group_merge, NULL},
    {"transfer", "ID to=NODE", "transfer leadership to a replica that has caught up", 1, 1,
     VERB_ROWS | VERB_POSTS, group_transfer, NULL},
    {"recover", "ID", "resume after a majority lost rows, or crashed with durability=memory", 1, 1,
     VERB_POSTS, group_recover, &group_recover_flags},
};

const struct noun group_noun = {
    "group", "Manage groups. A group is one partition of a keyspace (a range of slots or keys) and its replicas on several nodes.", verbs,
    ARRAY_LEN(verbs),
    "  quorate group list orders\n"
    "  quorate group move 17 from=1 to=4 --dry-run\n"
    "  quorate group split 17 at=4096\n"
    "  quorate group transfer 17 to=2\n"
    "  quorate group recover 17 --accept-loss\n"};
