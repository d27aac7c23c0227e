#include "server/survey/etcd.h"

/* The first or next item of an array that may be absent. */
static u32 next_item(const struct json *j, u32 array, u32 previous)
{
    return array ? json_each(j, array, previous) : 0;
}

static bool add_node(const struct json *local, str keyspace, struct survey_etcd *out)
{
    u32 all = json_get(local, 0, "etcd");

    for (u32 k = next_item(local, all, 0); k; k = next_item(local, all, k)) {
        if (!str_equal(json_get_str(local, k, "keyspace"), keyspace)) continue;
        out->watchers += json_get_u64(local, k, "watchers");
        if (!json_get(local, k, "revision")) return true;
        u64 revision = json_get_u64(local, k, "revision");
        /* Compaction and leases change without a new revision, so the leader wins a tie. */
        bool wins_tie = !out->has_replica || json_get_true(local, k, "leads");
        if (revision < out->revision || (revision == out->revision && !wins_tie)) return true;
        out->has_replica = true;
        out->revision = revision;
        out->compacted = json_get_u64(local, k, "compacted");
        out->keys = json_get_u64(local, k, "keys");
        out->leases = json_get_u64(local, k, "leases");
        out->alarms = json_get_u64(local, k, "alarms");
        return true;
    }
    return false;
}

static void add_endpoints(const struct json *nodes, u32 node, str keyspace, struct buf *out)
{
    u32 all = json_get(nodes, node, "listeners");

    for (u32 l = next_item(nodes, all, 0); l; l = next_item(nodes, all, l))
        if (str_equal(json_get_str(nodes, l, "protocol"), STR("etcd")) &&
            str_equal(json_get_str(nodes, l, "keyspace"), keyspace))
            buf_printf(out, "%s%.*s", out->len ? "," : "",
                       STR_ARG(json_get_str(nodes, l, "address")));
}

bool survey_etcd(const struct survey *s, str keyspace, struct survey_etcd *out)
{
    bool is_known = false;

    *out = (struct survey_etcd){0};
    for (u32 i = 0; i < s->count; i++)
        if (s->each[i].answers) is_known |= add_node(&s->each[i].local, keyspace, out);
    u32 nodes = is_known ? json_get(&s->nodes, 0, "nodes") : 0;
    for (u32 n = next_item(&s->nodes, nodes, 0); n; n = next_item(&s->nodes, nodes, n))
        add_endpoints(&s->nodes, n, keyspace, &out->endpoints);
    return is_known;
}

bool survey_etcd_has_alarms(const struct survey *s, str keyspace)
{
    struct survey_etcd etcd = {0};

    for (u32 i = 0; i < s->count; i++)
        if (s->each[i].answers) add_node(&s->each[i].local, keyspace, &etcd);
    return etcd.alarms;
}
