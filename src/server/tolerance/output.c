/* See output.h. */
#include "server/tolerance/output.h"

#include "server/self/metric.h"
#include "wire/json/json.h"

static void put_ids(const struct tolerance *t, node_set set, const char *between, struct buf *out)
{
    for (node_set rest = set; rest; rest &= rest - 1)
        buf_printf(out, "%s%u", rest == set ? "" : between, t->nodes[__builtin_ctzll(rest)]);
}

/* ---- Sentences ---- */

static void put_nodes(const struct tolerance *t, node_set set, struct buf *out)
{
    buf_append_text(out, node_set_count(set) == 1 ? "node " : "nodes ");
    put_ids(t, set, ", ", out);
}

static void describe_group(const struct tolerance *t, const struct group_verdict *g,
                           bool is_about_data, struct buf *out)
{
    const struct {
        node_set nodes;
        const char *state;
    } causes[] = {
        {g->holders & t->silent, "no answer from"},
        {g->lost, "copy lost on"},
        {g->unverified, "copy damaged or not verified on"},
        {g->behind, "copy behind on"},
        {g->full, "no disk space on"},
        {g->cut, "a broken connection at"},
    };

    buf_printf(out, "%sgroup %lu needs %u of ", g->is_chunk_group ? "chunk " : "", g->id,
               is_about_data ? g->overlap.needed : g->service.needed);
    put_nodes(t, is_about_data ? g->holders : g->voters, out);
    for (u32 i = 0; i < ARRAY_LEN(causes); i++) {
        if (!causes[i].nodes) continue;
        buf_printf(out, "; %s ", causes[i].state);
        put_nodes(t, causes[i].nodes, out);
    }
    if (g->removed) buf_printf(out, "; %u of its members are on removed nodes", g->removed);
    if (g->lacks_leader) buf_append_text(out, "; no leader");
    if (g->is_changing) buf_append_text(out, "; a change of members is under way");
}

static const struct group_verdict *weakest_group(const struct tolerance *t,
                                                 const struct owner_verdict *o)
{
    const struct group_verdict *weakest = NULL;
    u32 most = 0;

    for (u32 i = 0; i < o->holder_count; i++) {
        EACH_GROUP (g, t, o->holders[i]) {
            if (g->missing <= most) continue;
            most = g->missing;
            weakest = g;
        }
    }
    return weakest;
}

/* Nothing for an owner that is healthy. */
static void describe_owner(const struct tolerance *t, const struct owner_verdict *o,
                           struct buf *out)
{
    struct failure_effect now = tolerance_without(t, o, 0);
    const struct group_verdict *g = now.stops ? now.stops : now.loses;

    if (!g) g = weakest_group(t, o);
    if (g) describe_group(t, g, g == now.loses && g->serves, out);
}

static void describe_weak_writes(const struct tolerance *t, node_set holders, struct buf *out)
{
    node_set silent = holders & t->silent;
    const char *advice = t->silent ? "start the nodes that are down"
                                   : "wait for the other replicas";

    buf_printf(out, "could lose data: %s", silent ? "no answer from " : "");
    put_nodes(t, silent ? silent : holders, out);
    buf_printf(out,
               "%s may have the only copy of a write with a lowered quorum, like AT w=1; %s, or "
               "accept the loss with --except",
               silent ? ", which" : "", silent ? "start the node" : advice);
}

/* Nothing if the answer is yes. */
static void describe_refusal(const struct tolerance *t, struct tolerance_question q,
                             const struct failure_effect *e, struct buf *out)
{
    if (q.wipes && e->loses) {
        buf_append_text(out, "could lose data: ");
        describe_group(t, e->loses, true, out);
    } else if (e->stops) {
        buf_append_text(out, "would stop: ");
        describe_group(t, e->stops, false, out);
    } else if (q.wipes && e->sole_holders) {
        describe_weak_writes(t, e->sole_holders, out);
    }
}

/* Nothing if the verdict can be trusted. */
static void describe_doubt(const struct tolerance *t, struct buf *out)
{
    if (t->older) {
        buf_append_text(out, "an earlier release, which does not report its copies, runs on ");
        put_nodes(t, t->older, out);
    } else if (!t->is_current) {
        buf_append_text(out, "the metadata service has not confirmed this node's cluster map");
    }
}

/* ---- JSON ---- */

/* Empties `text`. False: there was none. */
static bool put_sentence(const char *name, struct buf *text, struct buf *out)
{
    bool first = false, has_text = text->len;

    if (has_text) json_put_text(out, &first, name, buf_str(text));
    buf_done(text);
    return has_text;
}

static void put_set(const struct tolerance *t, const char *name, node_set set, struct buf *out)
{
    buf_printf(out, ",\"%s\":[", name);
    put_ids(t, set, ",", out);
    buf_append_u8(out, ']');
}

static void put_margins(const struct tolerance *t, struct margin stop, struct margin loss,
                        struct buf *out)
{
    buf_printf(out, ",\"stop-nodes\":%d,\"loss-nodes\":%d", stop.nodes, loss.nodes);
    if (t->rack_count)
        buf_printf(out, ",\"stop-racks\":%d,\"loss-racks\":%d", stop.racks, loss.racks);
}

/* False: the answer to the question is no. */
static bool put_owner(const struct tolerance *t, const struct owner_verdict *o,
                      struct tolerance_question q, struct buf *out)
{
    struct failure_effect e = tolerance_without(t, o, q.nodes);
    struct buf text = {0};
    bool first = true;

    json_begin_element(out);
    json_put_text(out, &first, "name", core_str(&o->label));
    put_margins(t, o->stop, o->loss, out);
    json_put_number(out, &first, "missing", o->missing);
    put_set(t, "essential", o->essential, out);
    buf_printf(out, ",\"groups\":%u,\"serving\":%u,\"readable\":%u", e.groups, e.serving,
               e.readable);
    describe_owner(t, o, &text);
    put_sentence("reason", &text, out);
    if (q.nodes) describe_refusal(t, q, &e, &text);
    bool is_refused = put_sentence("refusal", &text, out);
    buf_append_u8(out, '}');
    return !is_refused;
}

void tolerance_put_json(const struct tolerance *t, struct tolerance_question q, struct buf *out)
{
    struct buf text = {0};

    buf_printf(out, "{\"epoch\":%lu", t->epoch);
    describe_doubt(t, &text);
    bool is_safe = !put_sentence("unknown", &text, out), first = false;
    put_set(t, "silent", t->silent & ~t->older, out);
    if (!t->older) put_margins(t, t->stop, t->loss, out);
    buf_append_text(out, ",\"keyspaces\":[");
    for (u32 i = 0; i < t->owner_count && !t->older; i++)
        if (!t->owners[i].is_pool) is_safe &= put_owner(t, &t->owners[i], q, out);
    buf_append_u8(out, ']');
    if (q.nodes) json_put_bool(out, &first, "ok", is_safe);
    buf_append_text(out, "}\n");
}

/* ---- Metrics ---- */

static void put_sample(const char *name, const struct owner_verdict *o, const char *labels,
                       i32 value, struct buf *out)
{
    if (o->is_pool) return;
    buf_printf(out, "quorate_%s{keyspace=\"", name);
    metric_put_label(core_str(&o->label), out);
    buf_printf(out, "\"%s} %d\n", labels, value);
}

void tolerance_put_metrics(const struct tolerance *t, struct buf *out)
{
    const struct owner_verdict *end = t->owners + (t->older ? 0 : t->owner_count);

    metric_gauge(out, "tolerance_known",
                 "1 if this node has the current cluster map, and no node runs a release that does "
                 "not report its copies.",
                 t->is_current && !t->older);
    metric_head(out, "tolerated_nodes", "gauge",
                "Further nodes that may fail before a keyspace, topic or bucket stops, or loses "
                "data. -1: too many have failed.");
    for (const struct owner_verdict *o = t->owners; o < end; o++) {
        put_sample("tolerated_nodes", o, ",before=\"stop\"", o->stop.nodes, out);
        put_sample("tolerated_nodes", o, ",before=\"loss\"", o->loss.nodes, out);
    }
    metric_head(out, "tolerated_racks", "gauge",
                "Further racks that may fail, likewise. Only in a cluster whose nodes name racks.");
    for (const struct owner_verdict *o = t->owners; o < end && t->rack_count; o++) {
        put_sample("tolerated_racks", o, ",before=\"stop\"", o->stop.racks, out);
        put_sample("tolerated_racks", o, ",before=\"loss\"", o->loss.racks, out);
    }
    metric_head(out, "missing_copies", "gauge",
                "Members of the groups of a keyspace, topic or bucket that are absent, damaged, "
                "behind, full or cut off.");
    for (const struct owner_verdict *o = t->owners; o < end; o++)
        put_sample("missing_copies", o, "", (i32)o->missing, out);
}
