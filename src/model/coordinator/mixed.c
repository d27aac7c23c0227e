/* A group with members of both protocols, as during a rolling restart (format level 4).
 *
 * The first KIP-848 member upgrades a classic group. Classic assignments are opaque here, so the
 * group gets no target assignment until each classic member has joined again and has thereby
 * reported what it owns. From then on a classic member reconciles like any other: its JoinGroup is
 * the heartbeat, its generation is the member epoch, and SyncGroup returns the assigned partitions.
 *
 * When the last KIP-848 member has gone, the group is downgraded and has a classic rebalance. */
#include "model/coordinator/coordinator_internal.h"

/* Until the first rebalance after a downgrade ends, each member keeps its own generation. */
i32 coordinator_generation_of(const struct group *g, const struct member *m)
{
    if (g->is.type == COORDINATOR_CONSUMER) return m->is.epoch;
    return m->is.previous_epoch && g->is.assignment_epoch == g->is.epoch ? m->is.previous_epoch
                                                                         : g->is.epoch;
}

static struct coordinator_member classic_fields(const struct coordinator_member *m)
{
    return (struct coordinator_member){.id = m->id,
                                       .instance = m->instance,
                                       .client_id = m->client_id,
                                       .host = m->host,
                                       .session_ms = m->session_ms,
                                       .rebalance_ms = m->rebalance_ms,
                                       .protocols = m->protocols};
}

/* ---- Upgrade and downgrade ---- */

/* The assignments of Kafka Streams carry tasks, which no server-side assignor can compute. */
bool coordinator_may_upgrade(const struct group *g)
{
    return str_equal(g->is.protocol_type, STR("consumer")) &&
           !coordinator_pair_find(g->members.at[0]->is.protocols, STR("stream"), &(str){0});
}

static bool owns_unknown_partitions(const struct coordinator_member *m)
{
    return m->revoking_us && !m->revoking.len;
}

/* The caller then gives the group its new type. */
void coordinator_upgrade(struct coordinator *c, struct group *g)
{
    for (u32 i = 0; i < g->members.count; i++) {
        struct member *m = g->members.at[i];
        if (!coordinator_is_classic(&m->is)) continue;
        struct coordinator_member next = classic_fields(&m->is);
        next.epoch = coordinator_generation_of(g, m);
        next.revoking_us = coordinator_time_us(c);
        coordinator_member_put(c, g, &next);
    }
}

bool coordinator_is_upgrading(const struct group *g)
{
    for (u32 i = 0; i < g->members.count; i++)
        if (owns_unknown_partitions(&g->members.at[i]->is)) return true;
    return false;
}

void coordinator_downgrade_if_classic(struct coordinator *c, struct group *g)
{
    if (!g->members.count) return;
    for (u32 i = 0; i < g->members.count; i++)
        if (!coordinator_is_classic(&g->members.at[i]->is)) return;
    for (u32 i = 0; i < g->members.count; i++) {
        struct coordinator_member next = classic_fields(&g->members.at[i]->is);
        next.epoch = g->is.epoch;
        next.previous_epoch = g->members.at[i]->is.epoch;
        coordinator_member_put(c, g, &next)->asked_us = 0;
    }
    coordinator_group_put(c, &(struct coordinator_group){.id = g->is.id,
                                                         .type = COORDINATOR_CLASSIC,
                                                         .phase = COORDINATOR_JOINING,
                                                         .epoch = g->is.epoch,
                                                         .phase_us = coordinator_time_us(c),
                                                         .protocol_type = g->is.protocol_type,
                                                         .assignment_epoch = g->is.epoch});
}

/* ---- Requests of classic members ---- */

static str unheld_partitions(const struct group *g, str set, struct buf *out)
{
    for (u32 i = 0; i < coordinator_set_count(set); i++) {
        const struct coordinator_partition *p = coordinator_set_at(set, i);
        if (!coordinator_is_held(g, p)) buf_append(out, p, sizeof *p);
    }
    return buf_str(out);
}

static void store_joiner(struct coordinator_call *call, struct member *old,
                         const struct coordinator_member *next)
{
    struct coordinator *c = call->c;
    struct group *g = call->group;
    bool is_known = old && !old->is.is_pending;
    bool is_resubscribed = !is_known || !coordinator_is_classic(&old->is) ||
                           !str_equal(old->is.topics, next->topics);

    if (old && !is_known) coordinator_member_delete(c, g, old);
    struct member *m = is_known ? coordinator_member_replace(c, g, old, next)
                                : coordinator_member_put(c, g, next);
    m->heard_us = call->time_us;
    m->asked_us = 0;
    if (is_resubscribed) coordinator_raise_epoch(c, g);
    coordinator_downgrade_if_classic(c, g);
}

enum coordinator_status coordinator_mixed_join(struct coordinator_call *call, struct member *old)
{
    const struct coordinator_join *join = &call->request->join;
    struct coordinator_member next = {.instance = call->request->instance};
    struct buf owned = {0};

    if (old && !old->is.is_pending) next = old->is;
    next.id = buf_str(&call->member);
    next.protocols = join->protocols;
    next.topics = join->topics;
    next.regex = next.assignor = STR("");
    coordinator_set_profile(&next, &join->profile);
    if (next.epoch == COORDINATOR_EPOCH_AWAY) next.epoch = next.previous_epoch = 0;
    if (owns_unknown_partitions(&next)) {
        next.target = next.assigned = unheld_partitions(call->group, join->owned, &owned);
        next.revoking_us = 0;
    }
    enum coordinator_status status = coordinator_member_room(call, old, &next);
    if (!status) store_joiner(call, old, &next);
    buf_done(&owned);
    return status;
}

enum coordinator_status coordinator_mixed_result(struct coordinator_call *call)
{
    struct member *m;
    enum coordinator_status status = coordinator_identify(call, COORDINATOR_CLASSIC, &m);

    if (status) return status;
    if (call->group->is.type != COORDINATOR_CONSUMER || owns_unknown_partitions(&m->is))
        return COORDINATOR_REBALANCING;
    buf_append_str(&call->member, m->is.id);
    m->asked_us = 0;
    return coordinator_is_upgrading(call->group) ? COORDINATOR_WAIT
                                                 : coordinator_reconcile(call, m);
}

static bool can_advance(const struct group *g, const struct coordinator_member *m)
{
    if (m->epoch != g->is.epoch || m->revoking_us) return true;
    for (u32 i = 0; i < coordinator_set_count(m->target); i++) {
        const struct coordinator_partition *p = coordinator_set_at(m->target, i);
        if (!coordinator_set_has(m->assigned, p) && !coordinator_is_held(g, p)) return true;
    }
    return false;
}

enum coordinator_status coordinator_mixed_check(const struct coordinator_call *call,
                                                struct member *m)
{
    if (call->request->kind != COORDINATOR_HEARTBEAT)
        return owns_unknown_partitions(&m->is) ? COORDINATOR_REBALANCING : COORDINATOR_OK;
    if (!can_advance(call->group, &m->is)) return COORDINATOR_OK;
    if (!m->asked_us) m->asked_us = call->time_us;
    return COORDINATOR_REBALANCING;
}
