/* See copies.h. */
#include "server/engine/ring/copies_calls.h"

#include "base/mutant.h"
#include "model/core/conflict.h"
#include "model/ring/restore.h"
#include "model/ring/ring.h"
#include "replica/machine/long_reads.h"
#include "replica/part/preempt.h"
#include "server/engine/ring/inspect.h"

#define MAP_WAITS (500 * NANOS_MS) /* until a newer map is here, at most */

static struct engine *copies_new(struct gateway *front)
{
    struct copies *c = mem_zalloc(sizeof *c);

    list_init(&c->calls);
    list_init(&c->batches);
    replica_set_init(&c->set, &copies_engine, front, c->all, &copies_hooks);
    return &c->set.engine;
}

/* ---- a request ---- */

struct rcbuf *call_entry_behind(const str *words, u32 count, const struct rcbuf *client)
{
    struct entry e;
    struct entry_command c;
    struct buf body = {0};

    err bad = entry_decode(rcbuf_str(client), &e);
    assert(!bad); /* a door made it */
    struct reader r = reader_of(e.body);
    if (e.op != ENTRY_COMMAND || entry_decode_command(&r, &c)) return NULL;
    str *argv = mem_zalloc_array(c.argc + count, sizeof *argv);
    mem_copy(argv, words, count * sizeof *argv);
    mem_copy(argv + count, c.argv, c.argc * sizeof *argv);
    entry_encode_command(c.db, argv, c.argc + count, &body);
    if (c.rights.len && !MUTANT(access_replica_read_without_rules))
        entry_add_rights(&body, 0, c.rights);
    e.body = buf_str(&body); /* of a client's session it is that call still */
    struct rcbuf *entry = entry_make(&e);
    mem_free(argv);
    entry_command_done(&c);
    buf_done(&body);
    return entry;
}

static void call_done(struct call *k)
{
    buf_done(&k->reply);
    dots_done(&k->need);
    dots_done(&k->made);
    mem_free(k);
}

void call_free_if_over(struct call *k)
{
    if (k->client || k->is_own_under_way || k->under_way) return;
    list_remove(&k->link);
    call_done(k);
}

static void begin(struct call *k);

static void leave_order(struct call *k)
{
    struct gateway_order *o = k->turn.order;
    struct turn *next;

    call_dequeue(k);
    turn_end(&k->turn);
    while ((next = turn_next(o))) begin(CONTAINER_OF(next, struct call, turn));
}

u32 call_count_having(const struct call *k)
{
    u32 count = k->has_own;

    for (u32 i = 0; i < k->other_count; i++) count += k->others[i].has;
    return count;
}

/* So many replicas include one of each write quorum. A sloppy quorum may have a single member. */
static u32 overlapping_readers(const struct copies *c)
{
    u32 voters = replica_set_voters(&c->set);

    return c->is_sloppy ? voters : voters - (u32)u64_min(c->writes, voters) + 1;
}

/* The level needs a proof that the replicas lack no acknowledged write. */
static bool needs_quorum(struct level l) { return level_is_leaders(l) || level_bounds_age(l); }

/* Has the request seen every write that was acknowledged before it began? */
static bool is_fresh(const struct call *k)
{
    const struct copies *c = k->copies;

    if (k->client->kind != GATEWAY_READ || k->is_local || c->is_sloppy) return false;
    return k->want >= overlapping_readers(c) &&
           (k->want > 1 || (!k->client->copies && needs_quorum(k->client->level)));
}

/* What the client is told of who has it, and WAIT later. */
static void note_copies(struct call *k)
{
    struct gateway_order *o = k->client->order;
    u32 having = k->agrees ? k->agreed : call_count_having(k);

    k->cost.copies = (u8)u64_max(having, 1);
    u32 standins = k->has_own && k->at->member.stands_in;
    for (u32 i = 0; i < k->other_count; i++)
        standins += k->others[i].has && k->others[i].at->member.stands_in;
    k->cost.standins = (u8)standins;
    k->cost.stale_us = is_fresh(k) ? 0 : COST_UNKNOWN;
    k->cost.copies_of = (u8)replica_set_voters(&k->copies->set);
    if (k->client->kind != GATEWAY_WRITE || !having) return;
    if (having < k->copies->writes) k->copies->weak_write_at = k->copies->set.front->self->now;
    for (u32 i = 0; i < k->other_count && k->cost.node_count < COST_NODES_MAX; i++)
        if (k->others[i].has) k->cost.nodes[k->cost.node_count++] = k->others[i].at->member.node;
    if (o && (!o->least_copies || having < o->least_copies)) o->least_copies = having;
}

void call_answer(struct call *k, const struct gateway_reply *reply)
{
    struct gateway_request *r = k->client;
    struct rcbuf *entry = r->entry;

    if (!reply->failed) note_copies(k);
    turn_note_reply(k->turn.order, reply, k->copies->set.front->self->now);
    leave_order(k);
    k->client = NULL;
    r->state = 0;
    r->call = NULL;
    r->done(r, reply);
    rcbuf_unref(entry);
}

void call_refuse(struct call *k, enum outcome_kind kind)
{
    call_answer(k, &(struct gateway_reply){.outcome = {.kind = kind}, .failed = true});
}

void call_submit_own(struct call *k, enum gateway_kind kind, struct rcbuf *entry)
{
    nanos deadline = k->own.deadline;
    bool reads = kind == GATEWAY_READ && !k->removes; /* behind what its connection wrote before */

    k->own = (struct gateway_request){.kind = kind,
                                      .entry = entry,
                                      .order = reads ? k->client->order : NULL,
                                      .wants_cost = reads && k->client->wants_cost,
                                      .deadline = deadline,
                                      .done = k->own.done};
    if (k->client) k->own.trace = k->client->trace;
    k->is_own_under_way = true;
    gateway_submit(k->at->member.gateway, &k->own);
}

/* ---- who counts ---- */

/* Who knows newer members than this node does not count by the old ones. */
bool call_counts(const struct call *k, const struct copy *at)
{
    bool is_removal = k->is_looking && k->turn.changes; /* it sees first what is everywhere */
    return !k->is_local || is_removal || at->member.is_near;
}

/* Who stands in has a write for one that is away, and nothing for reads. */
static void count_copy(const struct call *k, const struct copy *at, struct quorum *q)
{
    bool keeps = at->member.stands_in && !at->member.lacks && !k->is_looking;

    if (!call_counts(k, at)) return;
    quorum_add(q, at);
    q->old += keeps;
    q->new += keeps;
}

bool call_has_enough(const struct call *k)
{
    struct quorum q = {0};
    u64 epoch = MUTANT(ring_old_map_counts) ? UINT64_MAX : k->copies->set.epoch;

    if (k->has_own && k->own_fence <= epoch) count_copy(k, k->at, &q);
    for (u32 i = 0; i < k->other_count; i++)
        if (k->others[i].has && k->others[i].fence <= epoch) count_copy(k, k->others[i].at, &q);
    return quorum_is(q, k->want);
}

static bool knows_more(const struct copies *c, u64 fence)
{
    return fence > c->set.epoch && fence != RING_LACKS;
}

bool call_waits_for_map(struct call *k)
{
    struct copies *c = k->copies;
    bool is_behind = k->has_own && knows_more(c, k->own_fence);

    for (u32 i = 0; i < k->other_count; i++)
        is_behind |= k->others[i].has && knows_more(c, k->others[i].fence);
    if (!is_behind || k->has_waited) return false;
    k->has_waited = true;
    k->waits_until = c->set.front->self->now + MAP_WAITS;
    k->waits_behind = c->set.epoch;
    c->waiting++;
    return true;
}

static void stop_waiting(struct call *k)
{
    if (k->waits_until) k->copies->waiting--;
    k->waits_until = 0;
}

static u32 wanted(const struct copies *c, u8 copies)
{
    return copies == COPIES_ALL            ? replica_set_voters(&c->set)
           : copies == COPIES_QUORUM       ? c->set.majority
           : copies == COPIES_LOCAL_QUORUM ? c->near_majority
                                           : copies;
}

/* No replica knows its own age, so a bound on the age needs a quorum that overlaps the writes'.
 * If every write is on all replicas, copies_readers says whether one may answer alone. */
static u32 fresh_readers(const struct copies *c)
{
    u32 readers = overlapping_readers(c);

    if (MUTANT(ring_ignores_stale_bound)) return 1;
    if (MUTANT(ring_bounded_read_asks_majority)) return c->set.majority;
    return readers > 1 ? readers : (u32)u64_min(copies_readers(c), 2);
}

/* How many must agree: at a level that promises no age, none besides the one that answers. */
static u32 readers_of(const struct copies *c, const struct gateway_request *r)
{
    if (r->copies) return wanted(c, r->copies);
    if (r->kind != GATEWAY_READ || !needs_quorum(r->level) ||
        entry_op(rcbuf_str(r->entry)) != ENTRY_COMMAND || MUTANT(ring_reads_one_replica))
        return 1;
    if (level_bounds_age(r->level)) return fresh_readers(c);
    return r->level.kind == LEVEL_QUORUM ? c->set.majority : copies_readers(c);
}

/* Directly behind a request that succeeded it has as much time as a new one. */
static void limit_held(struct call *k)
{
    const struct self *self = k->copies->set.front->self;
    nanos timeout = self->config.request_timeout;
    nanos deadline = turn_deadline(k->turn.order, k->held_until, timeout);

    if (!k->client->deadline && deadline < self->now + timeout) k->client->deadline = deadline;
}

struct copy *copies_nearest(struct copies *c)
{
    if (MUTANT(ring_write_stays_at_full_disk)) return copy_from(replica_set_nearest(&c->set));
    return copy_from(replica_set_nearest_healthy(&c->set, c->writes));
}

static struct gateway *nearest_route(struct engine *e)
{
    const struct copy *at = copies_nearest(copies_from(e));

    return at ? at->member.gateway : NULL;
}

/* A local read and a client's session belong to one replica, whatever the state of its disk. */
static bool is_bound_to_replica(const struct call *k)
{
    const struct gateway_request *r = k->client;

    if (r->kind == GATEWAY_READ) return r->level.kind == LEVEL_LOCAL;
    return r->kind != GATEWAY_WRITE || entry_op(rcbuf_str(r->entry)) != ENTRY_COMMAND ||
           call_is_of_session(k);
}

struct copy *call_nearest(const struct call *k)
{
    struct copies *c = k->copies;

    return is_bound_to_replica(k) ? copy_from(replica_set_nearest(&c->set)) : copies_nearest(c);
}

/* A replica answers a read of changed keys only after its disk has the change, so a hung disk must
 * not be part of a quorum that can do without it. */
struct copy *call_next_voter(const struct call *k, u32 *cursor)
{
    struct replica_set *set = &k->copies->set;

    while (*cursor < 2 * set->count) {
        bool takes_slow = *cursor >= set->count;
        struct copy *at = &k->copies->all[(*cursor)++ % set->count];
        const struct set_member *m = &at->member;
        if (at == k->at || !(m->in_old || m->in_new) || m->lacks) continue;
        bool is_slow = replica_set_has_slow_disk(set, m) && !MUTANT(ring_asks_hung_disk);
        if (is_slow == takes_slow && replica_set_is_in_reach(set, m)) return at;
    }
    return NULL;
}

static void begin(struct call *k)
{
    struct copies *c = k->copies;
    struct gateway_request *r = k->client;
    struct copy *at = call_nearest(k);
    bool writes = r->kind == GATEWAY_WRITE, looks = k->turn.looks || k->removes || !writes;

    if (k->held_until) limit_held(k);
    copies_find_standins(c, c->set.front->self->now);
    if (!at && !looks) at = copies_standin(c);
    k->at = at ? at : &c->all[0];
    k->own.deadline = r->deadline;
    parts_touch(c->set.front->parts, c->set.front->partition);
    k->is_refused = !at ||
                    (looks &&
                     !quorum_is(copies_in_reach(c, false, k->is_local && !writes), k->want)) ||
                    (writes && !quorum_is(copies_in_reach(c, true, k->is_local), k->writes));
    if (k->is_refused || r->kind == GATEWAY_WAIT) /* by the next turn, never inside this call */
        k->own.deadline = c->set.front->self->now;
    if (k->turn.changes) call_enqueue(k);
    if (!k->is_refused && !k->sees && (k->turn.looks || k->removes))
        call_look(k);
    else
        call_execute_in_order(k);
}

/* A node's hello names its new disk before the map does. */
static bool has_new_disk(const struct gateway *g, const struct core_member *m)
{
    const u8 *disk = peers_incarnation(g->peers, m->node);

    return disk && core_member_has_incarnation(m) &&
           !mem_equal(disk, m->incarnation.bytes, sizeof m->incarnation.bytes);
}

bool copies_doubts_only_replica(const struct copies *c, const struct gateway_request *r)
{
    if (c->set.majority > 1 || r->kind != GATEWAY_READ || !needs_quorum(r->level) ||
        entry_op(rcbuf_str(r->entry)) != ENTRY_COMMAND)
        return false;
    const struct core *map = map_newest(c->set.front->map);
    const struct core_part *p = map ? core_part(map, c->set.front->partition->id) : NULL;
    return p && p->member_count == 1 &&
           (core_member_is_lost(map, &p->members[0]) || has_new_disk(c->set.front, &p->members[0]));
}

static void copies_submit(struct engine *e, struct gateway_request *r)
{
    struct copies *c = copies_from(e);

    (void)replica_set_look_at_map(&c->set);
    bool writes = r->kind == GATEWAY_WRITE;
    /* What is removed is what was seen: all that was acknowledged, if reads see that. Where all keys go, it is what any copy has, and all are told. */
    enum ring_needs needs = writes ? ring_needs_of(rcbuf_str(r->entry)) : RING_NEEDS_NOTHING;
    bool removes_all = needs == RING_NEEDS_ALL;
    bool removes = removes_all || (c->reads > 1 && needs == RING_NEEDS_ROWS);
    u32 must_have = removes_all           ? replica_set_voters(&c->set)
                    : r->copies && writes ? wanted(c, r->copies)
                                          : c->writes;
    u32 want = removes_all ? must_have : removes ? c->reads : writes ? must_have : readers_of(c, r);
    bool sees = removes_all || copies_must_see(c, r);
    if (sees && writes && !removes) want = 1;
    struct call *k = mem_zalloc(sizeof *k + c->set.count * sizeof k->others[0]);

    *k = (struct call){.copies = c,
                       .client = r,
                       .room = c->set.count,
                       .want = want,
                       .writes = must_have,
                       .is_local = r->copies == COPIES_LOCAL_QUORUM && !removes_all,
                       .sees = sees,
                       .removes = removes,
                       .hears_all = removes_all};
    bool counts = want > 1 || copies_doubts_only_replica(c, r);
    bool goes_alone = sees && (counts || !copies_sees_here(c, r->order));
    k->turn = (struct turn){.order = r->order, .looks = sees ? goes_alone : !writes && counts};
    k->turn.changes = sees || writes || !k->turn.looks;
    list_push(&c->calls, &k->link);
    r->call = k;
    r->state = REQUEST_SENT;
    if (turn_begin(&k->turn))
        begin(k);
    else
        k->held_until = c->set.front->self->now + c->set.front->self->config.request_timeout;
}

/* What is on its way goes on, and is nobody's. */
static void copies_cancel(struct engine *e, struct gateway_request *r)
{
    struct copies *c = copies_from(e);
    struct call *k = r->call;

    if (!k) return;
    leave_order(k);
    stop_waiting(k);
    call_stop_seeing(k);
    k->client = NULL;
    r->call = NULL;
    r->state = 0;
    if (!call_has_entry(k)) rcbuf_unref(r->entry);
    if (k->is_own_under_way) gateway_cancel(k->at->member.gateway, &k->own);
    if (k->is_own_under_way && r->kind == GATEWAY_WRITE) /* nobody hears its news */
        for (u32 i = 0; i < c->set.count; i++)
            if (c->all[i].exchange) exchange_soon(c->all[i].exchange);
    k->is_own_under_way = false;
    r->entry = NULL;
    call_free_if_over(k);
}

static void copies_hasten(struct engine *e, struct gateway_request *r, nanos deadline)
{
    struct call *k = r->call;

    (void)e;
    if (k && k->is_own_under_way) gateway_hasten(k->at->member.gateway, &k->own, deadline);
    for (u32 i = 0; k && i < k->other_count; i++)
        if (k->others[i].req.state)
            gateway_hasten(k->others[i].at->member.gateway, &k->others[i].req, deadline);
}

/* ---- turns ---- */

/* Whoever looked at the map first. */
static bool has_come(const struct call *k) { return k->copies->set.epoch != k->waits_behind; }

static struct call *next_waiting(struct copies *c, nanos now)
{
    LIST_EACH_SAFE(l, &c->calls)
    {
        struct call *k = CONTAINER_OF(l, struct call, link);
        if (k->waits_until && (has_come(k) || now >= k->waits_until)) return k;
    }
    return NULL;
}

/* The map has come, or does not. */
static void judge_again(struct copies *c, nanos now)
{
    struct call *k;

    while (c->waiting && (k = next_waiting(c, now))) {
        stop_waiting(k);
        if (!k->is_looking) {
            call_judge_write(k);
        } else if (has_come(k)) {
            k->other_count = 0;
            call_look(k);
        } else {
            call_refuse(k, OUTCOME_NO_QUORUM);
        }
        call_free_if_over(k);
    }
}

/* What this node's replica shows of values that were written beside each other is the map's to say. And who sees causes with their effects sees all
 * that is here: each of his reads would wait for the disk. */
static void set_own(struct copies *c)
{
    const struct core *map = map_newest(c->set.front->map);
    const struct core_part *p = map ? core_part(map, c->set.front->partition->id) : NULL;
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;
    char room[CORE_CONFLICT_FUNCTION_MAX];

    if (!k || !c->set.front->partition->part) return;
    if (part_is_suspended(c->set.front->partition->part))
        return; /* its answer brings another turn */
    ring_machine_merge_by(part_machine(c->set.front->partition->part),
                          core_conflict_function(k->settings[CORE_CONFLICT], room));
    part_set_ahead(c->set.front->partition->part, !c->is_causal);
    links_follow_map(c, map, k->id);
}

static void copies_turn(struct engine *e, nanos now)
{
    struct copies *c = copies_from(e);

    (void)replica_set_look_at_map(&c->set);
    copies_find_standins(c, now);
    judge_again(c, now);
    copies_see_again(c, now);
    set_own(c);
    batches_send(c);
    for (u32 i = 0; i < c->set.count; i++) {
        gateway_turn(c->all[i].member.gateway, now);
        if (c->all[i].exchange) exchange_turn(c->all[i].exchange, now);
    }
    lag_turn(c, now);
    tidy_turn(c, now);
    lost_turn(c, now);
    ended_turn(c, now);
    verify_turn(c, now);
    fence_turn(c, now);
}

static nanos copies_deadline(const struct engine *e)
{
    const struct copies *c = copies_from(e);
    nanos at = u64_min(u64_min(tidy_deadline(c), ended_deadline(c)), verify_deadline(c));

    at = u64_min(at, u64_min(fence_deadline(c), lost_deadline(c)));
    if (c->seeing) at = u64_min(at, c->set.front->now + 10 * NANOS_MS);
    if (c->waiting) at = u64_min(at, c->set.front->now + MAP_WAITS / 10);
    for (u32 i = 0; i < c->set.count; i++)
        if (c->all[i].exchange) at = u64_min(at, exchange_deadline(c->all[i].exchange));
    return u64_min(at, replica_set_deadline(&c->set));
}

static bool copies_is_idle(const struct engine *e)
{
    const struct copies *c = copies_from(e);

    return replica_set_is_idle(&c->set) && list_is_empty(&c->calls);
}

static void fail_gateways(struct copies *c)
{
    do { /* who was held behind a request begins when that has failed */
        batches_send(c);
    } while (!replica_set_fail_requests(&c->set));
}

/* It waits for a newer map, or for a copy that has what its connection saw. */
static struct call *next_asked(struct copies *c)
{
    LIST_EACH(l, &c->calls)
    if (CONTAINER_OF(l, struct call, link)->client) return CONTAINER_OF(l, struct call, link);
    return NULL;
}

static void copies_fail_all(struct engine *e)
{
    struct copies *c = copies_from(e);
    struct call *k;

    fail_gateways(c);
    while ((k = next_asked(c))) {
        stop_waiting(k);
        call_stop_seeing(k);
        call_refuse(k, k->has_own ? OUTCOME_UNKNOWN : OUTCOME_NO_QUORUM);
        call_free_if_over(k);
        fail_gateways(c);
    }
}

static void copies_free(struct engine *e)
{
    struct copies *c = copies_from(e);

    replica_set_done(&c->set);
    LIST_EACH_SAFE(l, &c->calls)
    {
        struct call *k = CONTAINER_OF(l, struct call, link);
        if (k->client && !call_has_entry(k)) rcbuf_unref(k->client->entry);
        call_done(k);
    }
    batches_free(c);
    dots_done(&c->waits_for);
    dots_done(&c->wanted);
    dots_done(&c->nowhere);
    dots_done(&c->fenced);
    mem_free(c);
}

static struct machine *make_machine(void *self, struct store *store,
                                    const struct parts_place *place)
{
    const struct self *s = self;
    struct ring_options o = {.node = s->config.self,
                             .keyspace_first = place->keyspace_first,
                             .value_bytes_max = s->config.value_bytes_max,
                             .step_budget = s->config.entry_steps,
                             .walk_rows_max = MACHINE_WALK_ROWS,
                             .hints_bytes_max = place->stands_in ? RING_HINTS_BYTES_MAX : 0};

    mem_copy(o.cluster, s->identity.cluster_id, sizeof o.cluster);
    return ring_machine_new(store, &o);
}

static struct gateway *reach(struct engine *e, node_id node)
{
    struct replica_set *s = &copies_from(e)->set;

    (void)replica_set_look_at_map(s);
    const struct set_member *m = replica_set_find(s, node);
    return m && m->is_member && replica_set_is_in_reach(s, m) ? m->gateway : NULL;
}

const struct engine_ops copies_engine = {
    .machine = REPLICA_RING,
    .make_machine = make_machine,
    .backup = &ring_backup_format,
    .status = inspect_status,
    .versions = inspect_versions,
    .make = copies_new,
    .free = copies_free,
    .submit = copies_submit,
    .cancel = copies_cancel,
    .turn = copies_turn,
    .deadline = copies_deadline,
    .is_idle = copies_is_idle,
    .fail_all = copies_fail_all,
    .on_peer_lost = replica_set_on_peer_lost,
    .route_to = replica_set_route_to,
    .nearest = nearest_route,
    .has_caught_up = copies_has_caught_up,
    .hasten = copies_hasten,
    .reach = reach,
    .may_leave = copies_may_leave,
    .may_back_up = copies_may_back_up,
    .count_unheard = copies_count_unheard,
    .note_backup = copies_note_backup,
    .lags = copies_lags,
};
