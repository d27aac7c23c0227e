/* residency=strict (model/core/residency.h). Every protocol reaches a partition through its gateway,
 * so a node outside the datacentres refuses here whatever its frontends have let pass. The guard of
 * an incomplete restore (model/core/hidden.h) refuses clients in the same place. */
#include "server/gateway/gateway_internal.h"

#include "model/core/hidden.h"
#include "model/core/residency.h"
#include "model/core/topics.h"
#include "replica/machine/topic_control.h"
#include "server/gateway/hidden.h"
#include "server/map/map.h"

#define REFUSAL_DELAY (5 * NANOS_MS) /* so that a caller that tries again at once does not spin */

/* A merge removes the partition from the map, while requests for it are still under way. */
static const struct core_keyspace *keyspace_of(struct gateway *g)
{
    const struct core *map = map_newest(g->map);
    const struct core_part *p = map ? core_part(map, g->partition->id) : NULL;

    if (p) g->outside.keyspace = p->keyspace;
    return map ? core_keyspace(map, g->outside.keyspace) : NULL;
}

static void follow_map(struct gateway *g)
{
    if (!g->map || LIKELY(g->outside.map_epoch == map_epoch(g->map))) return;
    const struct core_keyspace *k = keyspace_of(g);
    g->outside.map_epoch = map_epoch(g->map);
    if (!k) return;
    g->outside.is_strict = k->settings[CORE_RESIDENCY] == CORE_RESIDENCY_STRICT;
    if (g->outside.is_guarded && !core_is_guarded(k)) g->outside.stale_serial = g->serial;
    g->outside.is_guarded = core_is_guarded(k);
    if (!core_is_fenced(k)) {
        /* `default` keeps its last fence, because a stale node may still hold a restore's flush. */
        if (k->id != CORE_KEYSPACE_DEFAULT || k->changed < g->outside.hidden_epoch)
            g->outside.hidden_epoch = 0;
    } else if (!g->outside.hidden_epoch || g->outside.hidden_us != k->hidden_us ||
               (g->outside.is_guarded && g->outside.hidden_epoch != k->changed)) {
        g->outside.hidden_epoch = k->changed;
        g->outside.hidden_us = k->hidden_us;
        g->outside.stale_serial = g->serial;
    }
}

u64 gateway_hidden_epoch(struct gateway *g)
{
    follow_map(g);
    return g->outside.hidden_epoch;
}

static bool is_member(const struct core_part *p, node_id node)
{
    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].node == node) return true;
    return false;
}

static bool controls_topic(const struct core_keyspace *k, str entry)
{
    struct entry e;

    return k && core_is_topic(k) && entry_decode(entry, &e) == OK && e.op == ENTRY_COMMAND &&
           topic_request_is_control(e.body);
}

/* A transaction that was prepared before the setting has to end, and a misplaced replica has to
 * hand its data over. */
bool gateway_excludes(struct gateway *g, node_id node, str entry)
{
    follow_map(g);
    if (LIKELY(!g->outside.is_strict)) return false;
    const struct core *map = map_newest(g->map);
    const struct core_keyspace *k = keyspace_of(g);
    u8 op = entry_op(entry);
    /* Nobody knows the datacentres of a dropped keyspace. */
    bool is_outside = k ? !core_may_serve(map, k, node) : node != g->self->config.self;
    return is_outside && (!entry_is_of_txn(op) || op == ENTRY_PREPARE) &&
           !controls_topic(k, entry) && !is_member(core_part(map, g->partition->id), node);
}

/* A read that was admitted from an excluded node has no user data, and so needs no residency. */
bool gateway_withholds(struct gateway *g, const struct part_answer *a)
{
    return (a->needs_residency || a->status == PART_TRACKED) &&
           gateway_excludes(g, a->to.node, STR("")) && !MUTANT(held_read_leaves_residency);
}

/* `default` holds the decisions of other keyspaces' transactions, so txn/members.c guards PREPAREs. */
static bool meets_guard(const struct gateway *g, const struct gateway_request *r, str entry)
{
    return UNLIKELY(g->outside.is_guarded) && !g->only && !r->is_of_restore &&
           r->kind <= GATEWAY_VERSIONS && entry_op(entry) <= ENTRY_EXEC;
}

bool gateway_takes_outside(struct gateway *g, struct gateway_request *r)
{
    str entry = r->entry ? rcbuf_str(r->entry) : STR("");

    if (LIKELY(!gateway_excludes(g, g->self->config.self, entry) && !meets_guard(g, r, entry)))
        return false;
    if (list_is_empty(&g->outside.refused)) g->outside.refuse_at = g->self->now + REFUSAL_DELAY;
    r->state = REQUEST_OUTSIDE;
    r->sent = r->in_log_maybe = false;
    r->number = 0;
    r->asked_at = g->self->now;
    list_push(&g->outside.refused, &r->link);
    parts_touch(g->parts, g->partition);
    return true;
}

void gateway_refuse_outside(struct gateway *g)
{
    struct list batch;

    list_init(&batch);
    list_splice(&batch, &g->outside.refused);
    for (struct list *l; (l = list_first(&batch));) { /* done() may cancel any other request */
        struct gateway_request *r = CONTAINER_OF(l, struct gateway_request, link);
        const struct core_keyspace *k = keyspace_of(g);
        struct rcbuf *entry = r->entry;
        struct outcome o = {.kind = OUTCOME_NO_QUORUM, .bound = core_is_guarded(k)};

        if (k && !core_may_serve(map_newest(g->map), k, g->self->config.self))
            o = (struct outcome){.kind = OUTCOME_ELSEWHERE, .name = k->texts[CORE_DATACENTRES]};
        list_remove(l);
        r->state = 0;
        r->done(r, &(struct gateway_reply){.outcome = o, .failed = true});
        rcbuf_unref(entry);
    }
}
