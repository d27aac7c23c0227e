/* Warnings about nodes: silence, clocks, load and the network. `l` is a node's /v1/local. */
#include "server/survey/warnings_internal.h"

#include "base/units.h"
#include "wire/remedy/remedy.h"

enum { BUSY_SHOWN = 900 }; /* thousandths of a processor */

static void warn_of_silence(const struct json *j, u32 n, const struct json *l, struct warnings *w)
{
    u64 id = json_get_u64(j, n, "id");
    bool is_silent = json_get(j, n, "alive") && !json_get_true(j, n, "alive");
    str refused = json_get_str(j, n, "refused");

    if (refused.len)
        warnings_add(w, WARNING_TROUBLE, REMEDY_NODE_REFUSED, id, json_get_u64(j, 0, "self"),
                     STR_ARG(refused));
    else if (is_silent && str_equal(json_get_str(j, n, "state"), STR("joining")))
        warnings_add(w, WARNING_NOTE, REMEDY_NODE_JOINING, id, id);
    else if (is_silent)
        warnings_add(w, WARNING_TROUBLE, REMEDY_NODE_SILENT, id,
                     units_ms(json_get_u64(j, n, "silent-ms")).at);
    else if (!l)
        warnings_add(w, WARNING_TROUBLE, "node %lu does not answer at %.*s", id,
                     STR_ARG(json_get_str(j, n, "admin")));
}

static void warn_of_clocks(const struct json *l, u64 id, struct warnings *w)
{
    u64 ahead = json_get_u64(l, 0, "clock-ahead-ms"),
        behind = json_get_u64(l, 0, "clock-behind-ms");
    u64 still = json_get_u64(l, 0, "clock-stood-still-ms"),
        outrun_by = json_get_u64(l, 0, "clock-outrun-by");

    if (json_get_true(l, 0, "clock-slow"))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CLOCK_SLOW, id);
    else if (outrun_by)
        warnings_add(w, WARNING_TROUBLE, REMEDY_CLOCK_FAST, outrun_by, id);
    else if (still)
        warnings_add(
            w, WARNING_NOTE,
            "the monotonic clock of node %lu stood still for %s within the last hour, as in a "
            "paused virtual machine: lease reads may have been stale; level=quorum does not "
            "depend on clocks",
            id, units_ms(still).at);
    if (json_get_true(l, 0, "clock-unsafe"))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CLOCK_UNSAFE, id,
                     json_get(l, 0, "clock-error-us")
                         ? units_ms(json_get_u64(l, 0, "clock-error-us") / 1000 + 1).at
                         : "an unknown amount");
    if (json_get_true(l, 0, "clock-wrong"))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CLOCK_WRONG, id, units_ms(ahead + behind).at,
                     ahead ? "ahead" : "behind");
    else if (json_get_true(l, 0, "clock-disputed"))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CLOCKS_DISAGREE, id);
}

/* Of the groups that the node leads, one that takes most of the requests, if its keyspace has no other; 0: none does. */
static u32 lone_hot_group(const struct survey *s, u64 node)
{
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups"), hot = 0;
    u64 most = 0, all = 0;

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        u64 load = json_get_u64(j, g, "leader-node") == node ? json_get_u64(j, g, "load") : 0;
        all += load;
        if (load <= most) continue;
        most = load;
        hot = g;
    }
    if (most <= all / 2) return 0;
    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g))
        if (g != hot && str_equal(json_get_str(j, g, "keyspace"), json_get_str(j, hot, "keyspace")))
            return 0;
    return hot;
}

static void warn_of_reactors(const struct survey *s, const struct json *l, u64 id,
                             struct warnings *w)
{
    u32 all = json_get(l, 0, "reactors");
    u64 busy = 0;

    for (u32 r = all ? json_each(l, all, 0) : 0; r; r = json_each(l, all, r))
        busy = u64_max(busy, json_get_u64(l, r, "busy"));
    if (busy < BUSY_SHOWN) return;
    u32 hot = lone_hot_group(s, id);
    u64 group = hot ? json_get_u64(&s->groups, hot, "id") : 0;
    if (hot)
        warnings_add(w, WARNING_NOTE, REMEDY_HOT_GROUP, id, group,
                     STR_ARG(json_get_str(&s->groups, hot, "keyspace")), group,
                     json_get(&s->groups, hot, "from") ? " at=KEY" : "");
    else
        warnings_add(w, WARNING_NOTE, REMEDY_NODE_BUSY, id, busy / 10);
}

static void warn_of_dead_letters(const struct json *l, u64 id, struct warnings *w)
{
    u32 kafka = json_get(l, 0, "kafka");
    str text = kafka ? json_get_str(l, kafka, "dead-letter-warning") : STR("");

    if (text.len) warnings_add(w, WARNING_TROUBLE, "node %lu: %.*s", id, STR_ARG(text));
}

static void warn_of_memory(const struct json *l, u64 id, struct warnings *w)
{
    u32 at = json_get(l, 0, "memory-overdraft");

    if (at)
        warnings_add(w, WARNING_NOTE, REMEDY_MEMORY_OVERDRAWN, id,
                     STR_ARG(json_get_str(l, at, "owner")),
                     units_bytes(json_get_u64(l, at, "bytes")).at);
}

static void warn_of_quotas(const struct json *l, u64 id, struct warnings *w)
{
    u32 all = json_get(l, 0, "quotas-reached");

    for (u32 q = all ? json_each(l, all, 0) : 0; q; q = json_each(l, all, q)) {
        str keyspace = json_get_str(l, q, "keyspace");
        warnings_add(w, WARNING_NOTE, REMEDY_QUOTA_REACHED, id,
                     keyspace.len ? "keyspace " : "a user", STR_ARG(keyspace),
                     STR_ARG(json_get_str(l, q, "limit")));
    }
}

/* Once: all nodes have the same figures. */
static bool warn_of_disk_quotas(const struct json *l, struct warnings *w)
{
    enum { NEAR_PERCENT = 90 };
    u32 all = json_get(l, 0, "disk-quotas");

    for (u32 q = all ? json_each(l, all, 0) : 0; q; q = json_each(l, all, q)) {
        u64 percent = json_get_u64(l, q, "bytes") * 100 / u64_max(json_get_u64(l, q, "quota"), 1);
        if (percent < NEAR_PERCENT) continue;
        warnings_add(w, percent < 100 ? WARNING_NOTE : WARNING_TROUBLE, REMEDY_DISK_QUOTA,
                     STR_ARG(json_get_str(l, q, "keyspace")), percent,
                     percent < 100 ? "" : ", and refuses writes that add data");
    }
    return all;
}

/* Once: where one node's packets are lost, so are others'. */
static bool warn_of_packets(const struct json *l, u64 id, struct warnings *w)
{
    u64 port = json_get_u64(l, 0, "udp-blocked");

    if (port) warnings_add(w, WARNING_NOTE, REMEDY_UDP_BLOCKED, id, port);
    return port;
}

/* Every node with --allow-chaos reports the run, so the first report of a fault suffices. */
static void warn_of_chaos(const struct survey *s, struct warnings *w)
{
    str run = {0};

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        const struct json *l = &n->local;
        u32 chaos = n->answers ? json_get(l, 0, "chaos") : 0;
        u32 nodes = chaos ? json_get(l, chaos, "nodes") : 0;
        if (chaos) run = json_get_str(l, chaos, "run");
        if (!nodes) continue;
        for (u32 i = json_each(l, nodes, 0); i; i = json_each(l, nodes, i))
            warnings_add(w, WARNING_TROUBLE, REMEDY_CHAOS_FAULT, STR_ARG(run),
                         STR_ARG(json_get_str(l, chaos, "fault")), json_u64(l, i),
                         units_ms(json_get_u64(l, chaos, "ms-left")).at);
        return;
    }
    if (run.len) warnings_add(w, WARNING_NOTE, REMEDY_CHAOS_RUN, STR_ARG(run));
}

void warnings_of_nodes(const struct survey *s, struct warnings *w)
{
    const struct json *j = &s->nodes;
    u32 nodes = json_get(j, 0, "nodes");
    bool are_packets_told = false, are_quotas_told = false;

    warn_of_chaos(s, w);
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        u64 id = json_get_u64(j, n, "id"), level = json_get_u64(j, n, "version-max"),
            now = json_get_u64(&s->cluster, 0, "version");
        const struct json *l = survey_local(s, id);
        if (survey_refusal(s, id))
            warnings_add(w, WARNING_NOTE, "the state of node %lu is not shown: %s", id,
                         survey_refusal(s, id));
        else
            warn_of_silence(j, n, l, w);
        warnings_of_storage(j, n, l, w);
        if (!l) continue;
        warn_of_clocks(l, id, w);
        warn_of_memory(l, id, w);
        warn_of_dead_letters(l, id, w);
        warn_of_quotas(l, id, w);
        if (!are_quotas_told) are_quotas_told = warn_of_disk_quotas(l, w);
        if (level > now) warnings_add(w, WARNING_NOTE, REMEDY_LEVEL_NOT_RAISED, id, level, now);
        warn_of_reactors(s, l, id, w);
        if (!are_packets_told) are_packets_told = warn_of_packets(l, id, w);
    }
}
