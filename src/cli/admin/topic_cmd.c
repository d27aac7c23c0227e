/* `quorate topic`: Kafka topics. */
#include "base/escape.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"
#include "model/core/topics.h"

#define PATH_BYTES 300

/* False: no topic can have the name, and that is said. */
static bool path_of(struct verb_call *call, const char *before, const char *after,
                    char out[PATH_BYTES])
{
    if (!core_topic_name_is_valid(str_of(call->words[0]))) {
        call_fail(call, "INVALID",
                  "a topic's name is 1 to %d letters, digits, '.', '_' and '-', and neither \".\" "
                  "nor \"..\"",
                  CORE_NAME_BYTES_MAX);
        return false;
    }
    (void)snprintf(out, PATH_BYTES, "%s%s%s", before, call->words[0], after);
    return true;
}

static int topic_create(struct verb_call *call)
{
    char name[PATH_BYTES];

    if (!path_of(call, "name=", "", name)) return 1;
    return call_command(call, "/v1/topics", name, "topic %s is created\n", call->words[0]);
}

static int topic_alter(struct verb_call *call)
{
    char path[PATH_BYTES];

    if (!path_of(call, "/v1/topics/", "", path)) return 1;
    return call_command(call, path, "", "topic %s is changed\n", call->words[0]);
}

static int topic_delete(struct verb_call *call)
{
    char path[PATH_BYTES], question[2 * PATH_BYTES];

    if (!path_of(call, "/v1/topics/", "/drop", path)) return 1;
    (void)snprintf(question, sizeof question, "Delete topic %s with all its records?",
                   call->words[0]);
    if (!call->dry_run && !call_confirm(call, question)) return 1;
    return call_command(call, path, "", "topic %s is deleted\n", call->words[0]);
}

/* ---- cells ---- */

static void number_cell(struct table *t, const struct json *j, u32 object, const char *name)
{
    table_str(t, json_get(j, object, name) ? json_get_str(j, object, name) : STR("?"));
}

static void bytes_cell(struct table *t, const struct json *j, u32 object)
{
    table_cell(t, "%s",
               json_get(j, object, "bytes") ? units_bytes(json_get_u64(j, object, "bytes")).at
                                            : "?");
}

/* In the largest unit that gives a whole number. */
static void put_duration(i64 ms, struct buf *out)
{
    static const struct {
        i64 ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    u32 i = 0;

    while (ms % units[i].ms) i++;
    buf_printf(out, "%ld%s", ms / units[i].ms, units[i].name);
}

/* As in "7d", "compact, 12h, 1.0 GiB" or "unlimited". */
static void put_retention(const struct json *j, u32 settings, struct buf *out)
{
    str policy = json_get_str(j, settings, "cleanup.policy");
    bool deletes = policy.len && !str_equal(policy, STR("compact"));
    i64 ms, bytes;

    if (str_begins(policy, STR("compact"))) buf_append_text(out, "compact");
    if (deletes && str_to_i64(json_get_str(j, settings, "retention.ms"), &ms) && ms >= 0) {
        if (out->len) buf_append_text(out, ", ");
        put_duration(ms, out);
    }
    if (deletes && str_to_i64(json_get_str(j, settings, "retention.bytes"), &bytes) && bytes >= 0)
        buf_printf(out, "%s%s", out->len ? ", " : "", units_bytes((u64)bytes).at);
    if (!out->len) buf_append_text(out, "unlimited");
}

/* ---- list ---- */

static int topic_list(struct verb_call *call)
{
    static const char *const headers[] = {"NAME",      ">PARTITIONS", ">LED",
                                          ">REPLICAS", ">SIZE",       "RETENTION"};
    const struct json *j = &call->answer;
    struct table t;

    if (!call_get(call, "/v1/topics")) return call_status(call);
    table_init(&t, headers, ARRAY_LEN(headers));
    u32 all = json_get(j, 0, "topics");
    for (u32 topic = json_each(j, all, 0); topic; topic = json_each(j, all, topic)) {
        struct buf retention = {0};
        put_retention(j, json_get(j, topic, "effective"), &retention);
        table_str(&t, json_get_str(j, topic, "name"));
        number_cell(&t, j, topic, "partitions");
        number_cell(&t, j, topic, "led");
        number_cell(&t, j, topic, "replicas");
        bytes_cell(&t, j, topic);
        table_str(&t, buf_str(&retention));
        buf_done(&retention);
    }
    table_print(&t, "", stdout);
    return 0;
}

/* ---- describe ---- */

static void holder_cell(struct table *t, const struct json *j, u32 partition)
{
    str holder = json_get_str(j, partition, "held-by");
    str group = json_get_str(j, partition, "slowest-group");
    struct buf text = {0};

    buf_append_str(&text, holder.len ? holder : STR("? (no leader answers)"));
    if (str_equal(holder, STR("group")) && group.len) buf_printf(&text, " %.*s", STR_ARG(group));
    table_str(t, buf_str(&text));
    buf_done(&text);
}

static void print_summary(const struct json *j, u32 topic)
{
    static const char *const fields[] = {"name",        "topic-id",  "partitions", "replicas",
                                         "datacentres", "residency", "retain-for"};
    u32 settings = json_get(j, topic, "settings");
    struct buf retention = {0};

    for (u32 i = 0; i < ARRAY_LEN(fields); i++)
        if (json_get(j, topic, fields[i]))
            printf("%-11s %.*s\n", fields[i], STR_ARG(json_get_str(j, topic, fields[i])));
    put_retention(j, json_get(j, topic, "effective"), &retention);
    printf("%-11s %.*s\n", "retention", STR_ARG(buf_str(&retention)));
    buf_done(&retention);
    for (u32 s = json_each(j, settings, 0); s; s = json_each(j, settings, s))
        printf("%-11s %.*s=%.*s\n", "setting", STR_ARG(json_name(j, s)), STR_ARG(json_str(j, s)));
}

static void nodes_cell(struct table *t, const struct json *j, u32 partition)
{
    u32 nodes = json_get(j, partition, "nodes");
    struct buf text = {0};

    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n))
        buf_printf(&text, "%s%lu", text.len ? "," : "", json_u64(j, n));
    if (json_get_true(j, partition, "assigned")) buf_append_text(&text, " (assigned)");
    table_str(t, buf_str(&text));
    buf_done(&text);
}

static void print_partitions(const struct json *j, u32 all)
{
    static const char *const headers[] = {">PARTITION", ">GROUP", ">LEADER", "NODES",
                                          ">START",     ">END",   ">SIZE",   "START HELD BY"};
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 p = json_each(j, all, 0); p; p = json_each(j, all, p)) {
        number_cell(&t, j, p, "partition");
        number_cell(&t, j, p, "group");
        table_str(&t,
                  json_get_u64(j, p, "leader-node") ? json_get_str(j, p, "leader-node") : STR("-"));
        nodes_cell(&t, j, p);
        number_cell(&t, j, p, "start");
        number_cell(&t, j, p, "end");
        bytes_cell(&t, j, p);
        holder_cell(&t, j, p);
    }
    printf("\n");
    table_print(&t, "", stdout);
}

/* The id of a group or a transaction is any text that a client chose, so one with odd bytes is quoted. */
static void id_cell(struct table *t, str id)
{
    struct buf quoted = {0};
    bool is_plain = id.len > 0;

    for (size_t i = 0; i < id.len; i++) is_plain &= id.at[i] > ' ' && id.at[i] < 0x7f;
    if (!is_plain) escape_quote(&quoted, id, SIZE_MAX);
    table_str(t, is_plain ? id : buf_str(&quoted));
    buf_done(&quoted);
}

static void print_consumers(const struct json *j, u32 all)
{
    static const char *const headers[] = {"CONSUMER GROUP", "STATE", ">MEMBERS", ">LAG",
                                          "MOST BEHIND"};
    struct table t;

    if (!json_count(j, all)) return;
    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 g = json_each(j, all, 0); g; g = json_each(j, all, g)) {
        u32 offsets = json_get(j, g, "offsets");
        u64 most = 0, partition = 0;
        for (u32 o = json_each(j, offsets, 0); o; o = json_each(j, offsets, o)) {
            if (json_get_u64(j, o, "lag") <= most) continue;
            most = json_get_u64(j, o, "lag");
            partition = json_get_u64(j, o, "partition");
        }
        id_cell(&t, json_get_str(j, g, "group"));
        table_str(&t, json_get_str(j, g, "state"));
        number_cell(&t, j, g, "members");
        number_cell(&t, j, g, "lag");
        if (most)
            table_cell(&t, "partition %lu, by %lu", partition, most);
        else
            table_cell(&t, "-");
    }
    printf("\n");
    table_print(&t, "", stdout);
}

static void print_transactions(const struct json *j, u32 all)
{
    static const char *const headers[] = {"OPEN TRANSACTION", "STATE", ">AGE", ">TIMEOUT",
                                          ">PARTITION COUNT"};
    struct table t;

    if (!json_count(j, all)) return;
    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 open = json_each(j, all, 0); open; open = json_each(j, all, open)) {
        struct buf timeout = {0};
        put_duration((i64)json_get_u64(j, open, "timeout-ms"), &timeout);
        id_cell(&t, json_get_str(j, open, "id"));
        table_str(&t, json_get_str(j, open, "state"));
        table_cell(&t, "%lus", json_get_u64(j, open, "age-ms") / 1000);
        table_str(&t, buf_str(&timeout));
        table_cell(&t, "%u", json_count(j, json_get(j, open, "partitions")));
        buf_done(&timeout);
    }
    printf("\n");
    table_print(&t, "", stdout);
}

static void print_queues(const struct json *j, u32 all)
{
    static const char *const headers[] = {"SHARE GROUP", ">DEPTH", ">LOCKED", ">DELAYED", ">DEAD"};
    struct table t;

    if (!json_count(j, all)) return;
    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 queue = json_each(j, all, 0); queue; queue = json_each(j, all, queue)) {
        id_cell(&t, json_get_str(j, queue, "group"));
        number_cell(&t, j, queue, "depth");
        number_cell(&t, j, queue, "locked");
        number_cell(&t, j, queue, "delayed");
        number_cell(&t, j, queue, "dead");
    }
    printf("\n");
    table_print(&t, "", stdout);
}

static int topic_describe(struct verb_call *call)
{
    const struct json *j = &call->answer;
    char path[PATH_BYTES];

    if (!path_of(call, "/v1/topics/", "", path)) return 1;
    if (!call_get(call, path)) return call_status(call);
    print_summary(j, json_get(j, 0, "topic"));
    print_partitions(j, json_get(j, 0, "partitions"));
    print_consumers(j, json_get(j, 0, "consumers"));
    if (json_get(j, 0, "queues")) print_queues(j, json_get(j, 0, "queues"));
    if (json_get(j, 0, "transactions")) print_transactions(j, json_get(j, 0, "transactions"));
    if (!json_get_true(j, 0, "consumers-complete"))
        printf(
            "\nconsumer groups may be missing: a partition of the coordinator does not answer\n");
    return 0;
}

/* ---- defaults ---- */

static int topic_defaults(struct verb_call *call)
{
    static const char *const headers[] = {"SETTING", "VALUE", "SOURCE"};
    const struct json *j = &call->answer;
    struct table t;

    if (call->row_count)
        return call_command(call, "/v1/kafka/settings", "", "the defaults are changed\n");
    if (!call_get(call, "/v1/kafka/settings")) return call_status(call);
    table_init(&t, headers, ARRAY_LEN(headers));
    u32 all = json_get(j, 0, "effective");
    for (u32 s = json_each(j, all, 0); s; s = json_each(j, all, s)) {
        char name[PATH_BYTES];
        (void)snprintf(name, sizeof name, "%.*s", STR_ARG(json_name(j, s)));
        table_cell(&t, "%s", name);
        table_str(&t, json_str(j, s));
        table_cell(&t, "%s", json_get(j, json_get(j, 0, "settings"), name) ? "set" : "default");
    }
    table_print(&t, "", stdout);
    return 0;
}

static const struct verb verbs[] = {
    {"create", "NAME [name=value...]",
     "create a topic; settings: partitions=N, replicas=N, retention=TIME, durability=memory, "
     "datacentres=LIST, residency=stored or strict, retain-for=GROUPS, and "
     "Kafka's topic settings, "
     "such as retention.bytes=10gb or cleanup.policy=compact",
     1, 1, VERB_ROWS | VERB_DOTS | VERB_POSTS, topic_create, &flags_risk},
    {"list", "", "list all topics", 0, 0, 0, topic_list, NULL},
    {"describe", "NAME",
     "show a topic's settings, the offsets and sizes of its partitions, the lag of its "
     "consumer groups, the queues of its share groups, and its open transactions",
     1, 1, 0, topic_describe, NULL},
    {"alter", "NAME name=value...",
     "change settings or replicas, or add partitions with partitions=TOTAL; the value default "
     "resets a setting",
     1, 1, VERB_ROWS | VERB_DOTS | VERB_POSTS, topic_alter, &flags_risk},
    {"delete", "NAME",
     "delete a topic and all its records; asks for confirmation only on a terminal", 1, 1,
     VERB_POSTS, topic_delete, &flags_yes},
    {"defaults", "[name=value...]",
     "show or change Kafka's broker settings, which hold for the whole cluster and give topics "
     "their defaults",
     0, 0, VERB_ROWS | VERB_DOTS | VERB_POSTS, topic_defaults, NULL},
};

const struct noun topic_noun = {
    "topic",
    "Manage topics. A topic is a log of records for Kafka clients, divided into numbered "
    "partitions.\n"
    "Each partition is a group of its own. Topics and keyspaces have separate names.",
    verbs, ARRAY_LEN(verbs),
    "  quorate topic create events partitions=6 retention=7d\n"
    "  quorate topic create profiles cleanup.policy=compact\n"
    "  quorate topic describe events\n"
    "  quorate topic alter events partitions=12 retention.bytes=10gb\n"
    "  quorate topic defaults auto.create.topics.enable=false\n"};
