/* Who the copies of a partition are, also while they change.
 *
 * A replica that comes is brought every write and all rows, and counts for nothing until it has what was acknowledged. Then, while the map
 * says SWAP, a write or a read needs as many of the members as they were and of those that will be. The replicas are told of that
 * epoch (`ring.fence`), and say so with each answer: who knows an older map does not count on them any more. When enough of them have
 * been told, and the new one has what they had by then, nothing that was acknowledged is at those alone who leave. Who left brings
 * the others what they lack before it is deleted. */
#include "server/gateway/copies_calls.h"

#include "base/bytes.h"
#include "core/reads.h"
#include "part/status.h"
#include "registers/registers.h"
#include "ring/ring.h"
#include "server/gateway/ledgers.h"
#include "server/gateway/proposers.h"

#define SILENCE_MAX   (450 * NANOS_MS) /* nodes speak to each other five times a second or more */
#define FENCE_EVERY   (50 * NANOS_MS)
#define STANDINS_LOOK (100 * NANOS_MS)
#define ALONE_MAX     NANOS_SEC

static struct gateway *gateway_to(struct copies *c, node_id node)
{
    struct gateway *f = c->front;
    struct gateway *g = gateway_new(f->self, f->peers, f->parts, NULL, f->partition);

    g->only = node;
    /* A copy that left and comes again is another gateway's, whose numbers begin anywhere: in the session of before it would
     * be told that they were answered long ago. */
    put_u64(g->session.bytes + 8, get_u64(g->session.bytes + 8) ^ (env_random(g->env) >> 1));
    return g;
}

/* An exchange has its requests in gateways, of which one is another copy's: they go first. */
void copy_done(struct copy *at)
{
    gateway_free(at->gateway);
    exchange_free(at->exchange);
    dots_done(&at->said);
    dots_done(&at->then);
    dots_done(&at->sample);
}

/* Nobody asks it for anything then but its exchange, which soon hears when it has all again. */
void copy_note_lacks(struct copy *at, bool lacks)
{
    at->lacks = lacks;
    if (lacks && at->exchange) exchange_soon(at->exchange);
}

bool copy_said(struct copy *at, str clock, nanos now)
{
    struct ring_clock said = {0};

    if (ring_clock_decode(clock, &said)) return false;
    dots_done(&at->said);
    at->said = said.dots;
    at->fence = said.fence;
    at->sum = said.sum;
    copy_note_lacks(at, said.fence == RING_LACKS);
    at->said_at = now;
    return true;
}

static struct copy *find(struct copies *c, node_id node)
{
    for (u32 i = 0; i < c->count; i++)
        if (c->all[i].node == node) return &c->all[i];
    return NULL;
}

struct gateway *copies_of(struct copies *c, node_id node)
{
    struct copy *at = find(c, node);
    return at ? at->gateway : NULL;
}

/* This node's stays while its replica is here. */
static bool has_left(const struct copies *c, const struct copy *at)
{
    if (at->is_member || at->stands_in || !gateway_is_idle(at->gateway)) return false;
    return at->exchange ? exchange_is_idle(at->exchange)
                        : at->node != c->front->self->config.self || !c->front->partition->part;
}

static bool is_used(const struct copies *c, const struct copy *at)
{
    LIST_EACH(l, &c->calls)
    {
        const struct call *k = CONTAINER_OF(l, struct call, link);
        if (k->at == at) return true;
        for (u32 i = 0; i < k->other_count; i++)
            if (k->others[i].at == at) return true;
    }
    return false;
}

/* Calls know copies by their places. Under load there are always some, so one who comes may take the place of one who left. */
static struct copy *find_place(struct copies *c)
{
    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        if (!has_left(c, at) || is_used(c, at)) continue;
        copy_done(at);
        return at;
    }
    return c->count < ARRAY_LEN(c->all) ? &c->all[c->count++] : NULL;
}

/* NULL: there is no room before some calls have ended. */
static struct copy *add(struct copies *c, node_id node)
{
    struct copy *at = find(c, node);

    if (at || !(at = find_place(c))) return at;
    *at = (struct copy){.node = node, .gateway = gateway_to(c, node)};
    if (node != c->front->self->config.self) at->exchange = exchange_new(c, node);
    return at;
}

/* ---- the map ---- */

static bool is_swapped(const struct core_op *op)
{
    return op->kind == CORE_OP_REMOVE || (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_SWAP);
}

static node_id node_of(const struct core_part *p, u32 replica)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].replica == replica) return p->members[i].node;
    return 0;
}

static bool is_made_anew(const struct core_part *p)
{
    return p->op.kind == CORE_OP_MOVE && p->op.out && node_of(p, p->op.in) == node_of(p, p->op.out);
}

static void note_roles(struct copies *c, const struct core_part *p)
{
    bool swaps = is_swapped(&p->op);

    c->mute_old = is_made_anew(p);
    c->mute_new = c->mute_old && !swaps;

    for (u32 i = 0; i < c->count; i++)
        c->all[i].is_member = c->all[i].in_old = c->all[i].in_new = false;
    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        struct copy *at = find(c, m->node);
        if (!at) continue;
        bool votes = m->role == CORE_VOTER,
             comes = p->op.kind != CORE_OP_NONE && m->replica == p->op.in;
        bool goes = p->op.kind != CORE_OP_NONE && m->replica == p->op.out;
        if (goes && c->mute_old) continue; /* `at` is who takes its place */
        at->is_member = true;
        at->in_old = votes && !comes;
        at->in_new = swaps ? comes || (votes && !goes) : at->in_old;
        at->goes = goes;
    }
}

static void note_places(struct copies *c, const struct core *map)
{
    const struct core_node *self = core_node(map, c->front->self->config.self);

    for (u32 i = 0; i < c->count; i++) {
        const struct core_node *n = core_node(map, c->all[i].node);
        c->all[i].is_near = n && self && str_equal(core_datacentre(n), core_datacentre(self));
        c->all[i].is_removed = !n || n->state == CORE_REMOVED;
    }
}

static u32 majority_of(const struct copies *c, bool near)
{
    u32 old = c->mute_old && !near, new = c->mute_new && !near;

    for (u32 i = 0; i < c->count; i++) {
        if (near && !c->all[i].is_near) continue;
        old += c->all[i].in_old;
        new += c->all[i].in_new;
    }
    return (old > new ? old : new) / 2 + 1;
}

static void forget_gone(struct copies *c)
{
    for (u32 i = 0; i < c->count && list_is_empty(&c->calls); i++) {
        if (!has_left(c, &c->all[i])) continue;
        copy_done(&c->all[i]);
        c->all[i--] = c->all[--c->count];
    }
}

/* False: some have no place yet. Who counts is not to be told by the others alone. */
static bool add_members(struct copies *c, const struct core_part *p)
{
    for (u32 i = 0; i < p->member_count; i++) {
        struct copy *at = add(c, p->members[i].node);
        if (!at) return false;
        at->is_member = true; /* or the next one would take its place */
    }
    return true;
}

bool copies_look_at_map(struct copies *c)
{
    const struct core *map = map_newest(c->front->map);
    const struct core_part *p = map ? core_part(map, c->front->partition->id) : NULL;
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;
    node_id self = c->front->self->config.self;

    bool is_started = c->front->partition->part && !find(c, self); /* to stand in for others */
    if (!k || (c->map_epoch == core_cluster(map)->epoch && !is_started)) return false;
    if (!add_members(c, p)) return false;
    bool is_new = c->epoch != p->epoch;
    c->map_epoch = core_cluster(map)->epoch;
    c->epoch = p->epoch;
    if (c->front->partition->part) add(c, self); /* who left brings the others what it has */
    note_roles(c, p);
    note_places(c, map);
    c->majority = majority_of(c, false);
    c->near_majority = majority_of(c, true);
    c->reads = k->settings[CORE_READ] ? (u32)k->settings[CORE_READ] : c->majority;
    c->writes = k->settings[CORE_WRITE] ? (u32)k->settings[CORE_WRITE] : c->majority;
    c->is_sloppy = k->settings[CORE_SLOPPY] != 0;
    c->quorums_overlap = core_quorums_overlap(k);
    c->standins_at = 0;
    c->is_causal = k->settings[CORE_CONSISTENCY] == CORE_CAUSAL;
    c->swaps = is_swapped(&p->op);
    if (is_new) c->agreed_at = 0;
    const struct copy *mine = find(c, self);
    if (is_swapped(&p->op) || (mine && !mine->is_member)) c->fence_at = p->epoch;
    for (u32 i = 0; i < c->count && is_new; i++)
        if (c->all[i].exchange) exchange_soon(c->all[i].exchange);
    forget_gone(c);
    return is_new;
}

/* ---- who stands in for those that are away ---- */

void copies_find_standins(struct copies *c, nanos now)
{
    const struct core *map = map_newest(c->front->map);
    const struct core_part *p = map ? core_part(map, c->front->partition->id) : NULL;
    node_id who[STANDINS_MAX];

    if (!c->is_sloppy || now < c->standins_at || !p) return;
    c->standins_at = now + STANDINS_LOOK;
    u32 count = standins_of(c->front->self, c->front->peers, map, p, who);
    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        at->stands_in = false;
        for (u32 k = 0; k < count && !at->is_member; k++) at->stands_in |= who[k] == at->node;
        if (!at->stands_in && !at->is_member)
            at->lacks = false; /* the next time it is another replica */
    }
    forget_gone(c); /* there is room for so many */
    for (u32 i = 0; i < count; i++) {
        struct copy *at = add(c, who[i]);
        if (!at || at->is_member) continue;
        at->stands_in = true;
    }
}

struct copy *copies_standin(struct copies *c)
{
    struct copy *best = NULL;

    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        if (!at->stands_in || at->lacks || !copies_is_in_reach(c, at)) continue;
        if (!best || at->node == c->front->self->config.self) best = at;
    }
    return best;
}

/* ---- who is asked ---- */

bool copies_is_in_reach(const struct copies *c, const struct copy *at)
{
    const struct gateway *f = c->front;

    if (at->node == f->self->config.self) return f->partition->part != NULL;
    return peers_is_connected(f->peers, at->node) &&
           peers_silence(f->peers, at->node) < SILENCE_MAX;
}

/* It should have been heard by now, with a chance of nine in ten. */
static bool is_late(const struct copies *c, const struct copy *at)
{
    return peers_phi(c->front->peers, at->node) > 1;
}

static bool is_better(const struct copies *c, const struct copy *at, const struct copy *best)
{
    if (at->is_near != best->is_near) return at->is_near;
    return is_late(c, best) && !is_late(c, at);
}

/* This node's own, else one in its datacentre, else any in reach. The choice stays until another one is better: a write supersedes only what
 * its replica has seen, and pipelined requests overlap only at one replica. */
struct copy *copies_nearest(struct copies *c)
{
    struct copy *best = NULL;

    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[(i + c->nearest) % c->count];
        if (!at->in_new || at->lacks || !copies_is_in_reach(c, at)) continue;
        if (at->node == c->front->self->config.self) return at;
        if (!best || is_better(c, at, best)) best = at;
    }
    if (best) c->nearest = (u32)(best - c->all) + MUTANT(pipeline_spread_over_replicas);
    return best;
}

struct gateway *copies_near(struct copies *c)
{
    struct copy *at = copies_nearest(c);
    return at ? at->gateway : NULL;
}

struct quorum copies_in_reach(const struct copies *c, bool writes, bool near)
{
    struct quorum q = {0};

    for (u32 i = 0; i < c->count; i++) {
        const struct copy *at = &c->all[i];
        if (!copies_is_in_reach(c, at) || (near && !at->is_near)) continue;
        quorum_add(&q, at);
        q.old += writes && at->stands_in && !at->lacks;
        q.new += writes && at->stands_in && !at->lacks;
    }
    return q;
}

/* With read=1 and all writes everywhere one replica answers for all of them. It may be one that was replaced while it was cut off, or
 * whose directory was copied back, and nothing here says so. So now and then another one has to agree. */
static bool one_has_all(const struct copies *c)
{
    return c->reads == 1 && c->writes >= copies_members(c) && copies_members(c) > 1 &&
           !c->is_sloppy;
}

u32 copies_readers(const struct copies *c)
{
    nanos now = env_mono(c->front->env);

    if (!one_has_all(c) || MUTANT(ring_reads_alone_for_ever)) return c->reads;
    return !c->swaps && c->agreed_at && now - c->agreed_at < ALONE_MAX ? 1 : 2;
}

/* Nobody is read alone any more by who had not heard of the new members: clocks differ in their speed by less than that. */
static bool is_nobody_alone(struct copies *c, bool is_ready)
{
    nanos now = c->front->self->now;

    if (!is_ready) c->ready_since = 0;
    if (is_ready && !c->ready_since) c->ready_since = now;
    return is_ready && (!one_has_all(c) || now - c->ready_since >= 2 * ALONE_MAX);
}

/* ---- this node's own is told of newer members, and that it has all again ---- */

static void on_fenced(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct copies *c = CONTAINER_OF(req, struct copies, fence.req);

    (void)reply;
    c->fence.is_under_way = false;
}

static bool is_ring(struct part *part)
{
    struct ring_stats stats;
    return part && ring_machine_stats(part_machine(part), &stats);
}

static bool may_fence(const struct copies *c)
{
    struct part *part = c->front->partition->part;

    return c->fence_at && !c->fence.is_under_way && is_ring(part) &&
           ring_machine_fence(part_machine(part)) < c->fence_at && !MUTANT(ring_members_not_told);
}

static u64 own_lacks(const struct copies *c)
{
    struct part *part = c->front->partition->part;
    return is_ring(part) ? ring_machine_lacks(part_machine(part)) : 0;
}

/* It has what enough others had since it is here: of whatever it acknowledged before, one of them has it. Those who lost something, too, are no
 * such witnesses, unless all were heard. */
static bool is_whole_again(struct copies *c)
{
    struct dots mine = {0};
    u32 others = 0, heard = 0, witnesses = 0;

    ring_machine_clock(part_machine(c->front->partition->part), &mine);
    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        if (!at->in_old || at->node == c->front->self->config.self) continue;
        bool has = at->said_at && dots_covers(&mine, &at->said);
        others++;
        heard += has || at->is_removed;
        witnesses += has && !at->lacks;
        if (!has && at->exchange) exchange_soon(at->exchange);
    }
    dots_done(&mine);
    return heard == others || witnesses + c->writes > others + 1;
}

static void tell_own(struct copies *c, const char *word, u64 number)
{
    struct gateway *own = copies_of(c, c->front->self->config.self);
    u8 bytes[8];

    if (!own) return;
    put_u64(bytes, number);
    const str argv[] = {str_of(word), str_from(bytes, sizeof bytes)};
    c->fence.req = (struct gateway_request){
        .kind = GATEWAY_WRITE, .entry = copies_entry(argv, 2), .done = on_fenced};
    c->fence.is_under_way = true;
    gateway_submit(own, &c->fence.req);
}

void fence_turn(struct copies *c, nanos now)
{
    struct copy *own = find(c, c->front->self->config.self);
    u64 lacks = own_lacks(c);
    bool is_behind = may_fence(c);

    if (own) own->lacks = lacks != 0;
    if (now < c->fence.at || c->fence.is_under_way || (!lacks && !is_behind)) return;
    c->fence.at = now + FENCE_EVERY;
    if (is_behind)
        tell_own(c, "ring.fence", c->fence_at);
    else if (is_whole_again(c))
        tell_own(c, "ring.whole", lacks);
}

nanos fence_deadline(const struct copies *c)
{
    bool is_due = !c->fence.is_under_way && (may_fence(c) || own_lacks(c));
    return is_due ? c->fence.at : NANOS_NEVER;
}

/* ---- moves ---- */

/* It is applied before it is on disk. */
static bool is_on_disk(struct copies *c, bool is_ready)
{
    const struct part *part = c->front->partition->part;

    if (!is_ready) c->ready_at = 0;
    if (is_ready && !c->ready_at) c->ready_at = part_applied(part);
    return is_ready && part_durable(part) >= c->ready_at;
}

static bool is_known(const struct copy *at, u64 fence, const struct dots *mine)
{
    return at->said_at && !at->lacks && at->fence >= fence && dots_covers(mine, &at->said);
}

static bool takes_part(const struct gateway *front)
{
    struct register_stats own;
    return front->partition->part &&
           registers_machine_stats(part_machine(front->partition->part), &own) && own.epoch &&
           !own.lacks;
}

/* Who comes needs no rows before it counts, but has to answer. */
static bool registers_have_come(struct gateway *front, u64 fence)
{
    const struct copies *c = front->copies;
    bool have = fence ? c->epoch >= fence && proposers_have_moved(c->proposers) : takes_part(front);

    if (!have)
        parts_touch(front->parts, front->partition); /* without clients here it has no turns */
    return have;
}

bool copies_has_caught_up(struct gateway *front, u64 fence)
{
    if (front->copies && front->copies->ledgers) return ledgers_has_come(front->copies->ledgers);
    if (front->copies && front->copies->proposers) return registers_have_come(front, fence);
    struct copies *c = front->copies;
    struct part *part = front->partition->part;
    struct dots mine = {0};
    u32 members = 0, known = 0, away = 0, removed = 0;
    bool waits_for_all = true;

    if (!c || !part || c->epoch < fence) return false;
    ring_machine_clock(part_machine(part), &mine);
    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        if (!at->in_old) continue;
        members++;
        bool is_own = at->node == front->self->config.self;
        bool has = is_own ? ring_machine_fence(part_machine(part)) >= fence && !own_lacks(c)
                          : is_known(at, fence, &mine);
        known += has;
        away += !copies_is_in_reach(c, at);
        removed += at->is_removed && !copies_is_in_reach(c, at);
        if (at->goes && !copies_is_in_reach(c, at))
            waits_for_all = false; /* a dead one is not waited for */
        if (!has && at->exchange) exchange_soon(at->exchange);
    }
    dots_done(&mine);
    u32 least = c->reads < c->writes ? c->reads : c->writes,
        needed = members + 1 - (least < members ? least : members);
    if (!waits_for_all && needed == members)
        needed--; /* what it alone had is lost if it never comes back */
    u32 given_up = !waits_for_all && !c->quorums_overlap ? away : removed; /* planner_may_repair */
    if (given_up && given_up < members) needed = (u32)u64_min(needed, members - given_up);
    bool is_ready = is_on_disk(c, members && known >= needed);
    if (fence) is_ready = is_nobody_alone(c, is_ready);
    return MUTANT(ring_moves_unready) || is_ready;
}

bool copies_lost_promises(struct gateway *front)
{
    struct part *part = front->partition->part;
    struct register_stats stats;

    return front->copies && front->copies->proposers && part &&
           registers_machine_stats(part_machine(part), &stats) && stats.lacks;
}

bool copies_may_leave(struct gateway *front)
{
    if (front->copies && front->copies->ledgers) return ledgers_may_leave(front->copies->ledgers);
    if (front->copies && front->copies->proposers)
        return true; /* the others agreed on all of it before */
    struct copies *c = front->copies;
    struct part *part = front->partition->part;
    struct dots mine = {0};
    u32 members = 0, have = 0;
    bool others_lack = false;

    if (!c || !part || MUTANT(ring_leaves_at_once)) return true;
    (void)copies_look_at_map(c);
    if (ring_machine_fence(part_machine(part)) < c->fence_at) return false;
    const struct copy *own = find(c, front->self->config.self);
    ring_machine_clock(part_machine(part), &mine);
    for (u32 i = 0; i < c->count; i++) {
        struct copy *at = &c->all[i];
        if (!at->in_new || !at->exchange) continue;
        /* This node stood in for it, and takes its place when what it kept has gone. */
        if (own && own->is_member && at->goes && !copies_is_in_reach(c, at)) continue;
        bool has = at->said_at && dots_covers(&at->said, &mine);
        members++;
        have += has;
        others_lack |= !has && copies_is_in_reach(c, at);
        if (!has) exchange_soon(at->exchange);
    }
    dots_done(&mine);
    return !others_lack && have && have >= (c->writes < members ? c->writes : members);
}
