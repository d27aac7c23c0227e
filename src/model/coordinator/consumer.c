/* The consumer group protocol of KIP-848. A change of members or subscriptions raises the group's
 * epoch. A frontend then computes a target assignment and logs it. Each member moves towards its
 * target by heartbeats: it first revokes what it must give up, then takes the assignment's epoch,
 * and receives each new partition when no other member holds it.
 *
 * The last rule is checked here, so no partition has two owners whatever the targets say. */
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

#define FIRST_EPOCH 1 /* of a group, with an empty assignment. A member joins with epoch 0 */

void coordinator_raise_epoch(struct coordinator *c, struct group *g)
{
    struct coordinator_group next = g->is;

    next.epoch = next_epoch(next.epoch);
    if (!g->members.count) {
        next.assignment_epoch = next.epoch;
        next.phase = COORDINATOR_EMPTY;
        next.phase_us = coordinator_time_us(c);
    }
    coordinator_group_put(c, &next);
}

static bool is_settled(const struct coordinator_group *g, const struct coordinator_member *m)
{
    return m->epoch == g->assignment_epoch && !m->revoking.len && str_equal(m->assigned, m->target);
}

enum coordinator_phase coordinator_consumer_phase(const struct group *g)
{
    if (!g->members.count) return COORDINATOR_EMPTY;
    if (g->is.epoch != g->is.assignment_epoch) return COORDINATOR_ASSIGNING;
    for (u32 i = 0; i < g->members.count; i++) {
        const struct coordinator_member *m = &g->members.at[i]->is;
        if (m->epoch != COORDINATOR_EPOCH_AWAY && !is_settled(&g->is, m))
            return COORDINATOR_RECONCILING;
    }
    return COORDINATOR_STABLE;
}

/* ---- Reconciliation ---- */

struct step { /* a member's next record, and the sets that it borrows */
    struct coordinator_member next;
    struct buf assigned, revoking, wanted, free, gained;
};

bool coordinator_is_held(const struct group *g, const struct coordinator_partition *p)
{
    for (u32 i = 0; i < g->members.count; i++) {
        const struct coordinator_member *m = &g->members.at[i]->is;
        if (coordinator_set_has(m->assigned, p)) return true;
        if (coordinator_set_has(m->revoking, p) && !MUTANT(group_partition_given_before_release))
            return true;
    }
    return false;
}

static bool may_own(const struct coordinator_heartbeat *h, str partitions)
{
    if (!(h->flags & COORDINATOR_HAS_OWNED)) return partitions.len;
    return coordinator_sets_meet(h->owned, partitions);
}

static void reconcile(const struct coordinator_call *call, struct step *step)
{
    const struct coordinator_heartbeat *h = &call->request->heartbeat;
    const struct group *g = call->group;
    struct coordinator_member *m = &step->next;

    if (is_settled(&g->is, m) || may_own(h, m->revoking)) return;
    str released = m->revoking; /* `g` still shows them as held by this member */
    str revoke = coordinator_set_subtract(m->assigned, m->target, &step->revoking);
    m->assigned = coordinator_set_intersect(m->assigned, m->target, &step->assigned);
    m->revoking = may_own(h, revoke) ? revoke : STR("");
    m->revoking_us = m->revoking.len ? call->time_us : 0;
    if (m->revoking.len) return;

    if (m->epoch != g->is.assignment_epoch) {
        m->previous_epoch = m->epoch;
        m->gained = STR("");
    }
    m->epoch = g->is.assignment_epoch;
    str wanted = coordinator_set_subtract(m->target, m->assigned, &step->wanted);
    for (u32 i = 0; i < coordinator_set_count(wanted); i++) {
        const struct coordinator_partition *p = coordinator_set_at(wanted, i);
        if (coordinator_set_has(released, p) || !coordinator_is_held(g, p))
            buf_append(&step->free, p, sizeof *p);
    }
    m->assigned = coordinator_set_union(m->assigned, buf_str(&step->free), &step->wanted);
    m->gained = coordinator_set_union(m->gained, buf_str(&step->free), &step->gained);
}

/* ---- Heartbeats ---- */

/* A member that missed one response has the previous epoch, and nothing that it had to revoke. */
static bool has_valid_epoch(const struct coordinator_request *r, const struct coordinator_member *m)
{
    if (m->epoch == COORDINATOR_EPOCH_AWAY) return false;
    if (r->epoch == m->epoch) return true;
    return r->epoch == m->previous_epoch && r->heartbeat.flags & COORDINATOR_HAS_OWNED &&
           coordinator_set_includes(m->assigned, r->heartbeat.owned);
}

/* `old` NULL: a new member. It may also be a static member's predecessor. */
static enum coordinator_status find_joiner(const struct coordinator_call *call, struct member **old)
{
    const struct coordinator_request *r = call->request;
    const struct group *g = call->group;

    if (!g) return COORDINATOR_OK;
    struct member *named = coordinator_member_find(&g->members, r->member);
    if (coordinator_member_find(&g->pending, r->member)) return COORDINATOR_UNKNOWN_MEMBER;
    if (named && coordinator_is_classic(&named->is)) return COORDINATOR_UNKNOWN_MEMBER;
    if (named && !str_equal(named->is.instance, r->instance)) return COORDINATOR_FENCED_INSTANCE;
    *old = named ? named : coordinator_instance_find(g, r->instance);
    /* A static member of the classic protocol stops without leaving. */
    if (!named && *old && (*old)->is.epoch != COORDINATOR_EPOCH_AWAY &&
        !coordinator_is_classic(&(*old)->is))
        return COORDINATOR_UNRELEASED_INSTANCE;
    if (named) named->heard_us = call->time_us;
    return COORDINATOR_OK;
}

static enum coordinator_status leave(struct coordinator_call *call, struct member *m)
{
    struct coordinator_member next = m->is;

    if (!call->is_write) return COORDINATOR_NEEDS_WRITE;
    call->epoch = call->request->epoch;
    if (call->epoch == COORDINATOR_EPOCH_LEAVE || !next.instance.len) {
        coordinator_evict(call->c, call->group, m);
        return COORDINATOR_OK;
    }
    next.epoch = COORDINATOR_EPOCH_AWAY;
    next.revoking = STR("");
    next.revoking_us = 0;
    coordinator_member_put(call->c, call->group, &next);
    return COORDINATOR_OK;
}

static struct coordinator_member updated(const struct coordinator_call *call,
                                         const struct member *old)
{
    const struct coordinator_request *r = call->request;
    const struct coordinator_heartbeat *h = &r->heartbeat;
    struct coordinator_member next = {.instance = r->instance};

    if (old && coordinator_is_classic(&old->is))
        next.target = old->is.target;
    else if (old)
        next = old->is;
    next.id = buf_str(&call->member);
    if (next.epoch == COORDINATOR_EPOCH_AWAY) next.epoch = next.previous_epoch = 0;
    coordinator_set_profile(&next, &h->profile);
    if (h->rack.len) next.rack = h->rack;
    if (h->assignor.len || (!r->epoch && h->flags & COORDINATOR_MAY_CONVERT))
        next.assignor = h->assignor;
    if (h->flags & COORDINATOR_HAS_TOPICS || !r->epoch) next.topics = h->topics;
    if (h->flags & COORDINATOR_HAS_REGEX || !r->epoch) next.regex = h->regex;
    return next;
}

static bool subscribes_alike(const struct coordinator_member *a, const struct coordinator_member *b)
{
    return str_equal(a->topics, b->topics) && str_equal(a->regex, b->regex) &&
           str_equal(a->assignor, b->assignor);
}

static bool is_stored(struct coordinator *c, const struct member *old,
                      const struct coordinator_member *is)
{
    buf_clear(&c->value);
    coordinator_member_append(is, &c->value);
    return old && str_equal(buf_str(&c->value), old->record);
}

static void open_group(struct coordinator_call *call)
{
    i32 epoch = call->group && call->group->is.epoch ? call->group->is.epoch : FIRST_EPOCH;

    call->group = coordinator_group_put(
        call->c, &(struct coordinator_group){.id = call->request->group,
                                             .type = COORDINATOR_CONSUMER,
                                             .phase = COORDINATOR_STABLE,
                                             .epoch = epoch,
                                             .phase_us = call->time_us,
                                             .protocol_type = STR("consumer"),
                                             .assignment_epoch = epoch,
                                             .roster = call->c->clock});
    call->group->checked_map_epoch = 0;
}

/* Stores what the member says about itself. Returns it in `*m`. */
static enum coordinator_status update(struct coordinator_call *call, struct member **m)
{
    struct member *old = *m;
    struct coordinator_member next = updated(call, old);

    if (is_stored(call->c, old, &next)) return COORDINATOR_OK;
    enum coordinator_status status = coordinator_member_room(call, old, &next);
    if (status) return status;
    if (!call->is_write) return COORDINATOR_NEEDS_WRITE;

    bool is_resubscribed = !old || coordinator_is_classic(&old->is) ||
                           !subscribes_alike(&old->is, &next);
    if (!call->group || !call->group->members.count) open_group(call);
    *m = old ? coordinator_member_replace(call->c, call->group, old, &next)
             : coordinator_member_put(call->c, call->group, &next);
    (*m)->heard_us = call->time_us;
    if (call->group->is.type == COORDINATOR_CLASSIC) {
        coordinator_upgrade(call->c, call->group);
        open_group(call);
    }
    if (is_resubscribed) coordinator_raise_epoch(call->c, call->group);
    return COORDINATOR_OK;
}

/* A member waits for the new target, so that one request raises its epoch once at most. */
static bool needs_assignment(const struct coordinator_call *call)
{
    const struct coordinator_heartbeat *h = &call->request->heartbeat;
    struct group *g = call->group;

    if (h->flags & COORDINATOR_IS_FINAL) {
        g->checked_map_epoch = u64_max(g->checked_map_epoch, h->map_epoch);
        return false;
    }
    if (g->is.epoch != g->is.assignment_epoch) return !coordinator_is_upgrading(g);
    return !call->is_write && h->map_epoch > u64_max(g->is.map_epoch, g->checked_map_epoch);
}

static enum coordinator_status advance(struct coordinator_call *call, struct member *m)
{
    const struct coordinator_group *g = &call->group->is;
    struct step step = {.next = m->is};

    reconcile(call, &step);
    bool changes = !is_stored(call->c, m, &step.next);
    if (!str_equal(step.next.assigned, m->is.assigned)) call->flags |= COORDINATOR_REASSIGNED;
    if (changes && call->is_write) coordinator_member_put(call->c, call->group, &step.next);
    buf_done(&step.assigned);
    buf_done(&step.revoking);
    buf_done(&step.wanted);
    buf_done(&step.free);
    buf_done(&step.gained);
    if (changes && !call->is_write) return COORDINATOR_NEEDS_WRITE;

    if (g->epoch != g->assignment_epoch || !is_settled(g, &m->is))
        call->flags |= COORDINATOR_EXPECTS;
    call->epoch = m->is.epoch;
    buf_append_str(&call->body, m->is.assigned);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_reconcile(struct coordinator_call *call, struct member *m)
{
    return needs_assignment(call) ? COORDINATOR_NEEDS_ASSIGNMENT : advance(call, m);
}

enum coordinator_status coordinator_consumer_heartbeat(struct coordinator_call *call)
{
    const struct coordinator_request *r = call->request;
    const struct group *g = call->group;
    struct member *m = NULL;

    if (r->epoch < COORDINATOR_EPOCH_AWAY) return COORDINATOR_MALFORMED;
    if (g && g->members.count && g->is.type != COORDINATOR_CONSUMER &&
        !(r->heartbeat.flags & COORDINATOR_MAY_CONVERT && coordinator_may_upgrade(g)))
        return COORDINATOR_WRONG_TYPE;
    enum coordinator_status status = r->epoch ? coordinator_identify(call, COORDINATOR_CONSUMER, &m)
                                              : find_joiner(call, &m);
    if (status) return status;
    buf_append_str(&call->member, r->member);
    if (r->epoch < 0) return leave(call, m);
    if (m && m->is_timing_out && !call->is_write) return COORDINATOR_NEEDS_WRITE;
    if (r->epoch && !has_valid_epoch(r, &m->is)) return COORDINATOR_FENCED_EPOCH;
    if (!r->member.len) coordinator_make_member_id(call, STR(""));
    status = update(call, &m);
    if (status) return status;
    return coordinator_reconcile(call, m);
}

/* ---- Target assignments ---- */

static void set_targets(struct coordinator *c, struct group *g, str pairs)
{
    struct reader targets = reader_of(pairs);
    str id = {0}, set = {0};
    bool has_target = coordinator_pair_next(&targets, &id, &set);

    for (u32 i = 0; i < g->members.count; i++) {
        struct coordinator_member next = g->members.at[i]->is;
        while (has_target && str_compare(id, next.id) < 0)
            has_target = coordinator_pair_next(&targets, &id, &set);
        next.target = has_target && str_equal(id, next.id) ? set : STR("");
        if (!str_equal(next.target, g->members.at[i]->is.target))
            coordinator_member_put(c, g, &next);
    }
}

/* An assignment for an epoch that has passed is still accepted if it is newer than the present one.
 * Otherwise a group whose members keep changing would never get any. */
enum coordinator_status coordinator_assign(struct coordinator_call *call)
{
    const struct coordinator_assign *assign = &call->request->assign;
    struct group *g = call->group;
    i32 epoch = call->request->epoch;

    if (!g || !g->members.count || g->is.type != COORDINATOR_CONSUMER) return COORDINATOR_CHANGED;
    struct coordinator_group next = g->is;
    if (assign->roster != next.roster || assign->map_epoch < next.map_epoch ||
        coordinator_is_upgrading(g))
        return COORDINATOR_CHANGED;
    if (assign->assignor.len > COORDINATOR_NAME_BYTES_MAX) return COORDINATOR_NAME_TOO_LONG;
    if (epoch == next.epoch && epoch == next.assignment_epoch) { /* the topics have changed */
        if (assign->topics_hash == next.topics_hash) return COORDINATOR_OK;
        epoch = next.epoch = next_epoch(epoch);
    } else if (epoch != next.epoch && (epoch > next.epoch || epoch <= next.assignment_epoch)) {
        return COORDINATOR_CHANGED;
    }
    u64 bytes = assign->targets.len, old = 0;
    for (u32 i = 0; i < g->members.count; i++)
        old += 2 * sizeof(u32) + g->members.at[i]->is.id.len + g->members.at[i]->is.target.len;
    enum coordinator_status status = coordinator_room(call, bytes - u64_min(bytes, old));
    if (status) return status;

    next.assignment_epoch = epoch;
    next.protocol = assign->assignor;
    next.topics_hash = assign->topics_hash;
    next.map_epoch = assign->map_epoch;
    coordinator_group_put(call->c, &next);
    g->checked_map_epoch = 0;
    set_targets(call->c, g, assign->targets);
    return COORDINATOR_OK;
}
