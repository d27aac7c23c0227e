/* See annex.h. Home's side: what crosses, and which replica runs where.
 *
 * A replica leaves when the first reactor is busy though clients' sockets have gone before (reactor/balance.h), and comes home
 * when there is little to do: requests of one that is elsewhere cost more wake-ups. */
#include "replica/part/status.h"
#include "server/host/annex.h"
#include "server/host/parts_internal.h"

#define LOOK_EVERY (100 * NANOS_MS)
#define SHOW_EVERY                                                                                 \
    (10 * NANOS_MS) /* what replicas elsewhere know of other nodes; support lasts longer */
#define TRY_EVERY   (2 * NANOS_MS)  /* to bring one home that is in the middle of something */
#define STAYS_FOR   (5 * NANOS_SEC) /* who came home */
#define STAYS_LEAST (2 * NANOS_MS)  /* as a test, */
#define STAY_LEAST                                                                                 \
    (2 * NANOS_SEC) /* but so long if one had to look at others: a snapshot is sent again by then */

enum {
    BUSY = 800, /* thousandths of a reactor's time */
    CALM = 300,
    APART = 300,
    ROOM = 750, /* env_reactor.room; */
    ROOM_LEAST = 650,
    RESTLESS_MOST = 100,       /* turns */
    ROUNDS = 8,                /* of all that two reactors still have to say */
    TAIL_BYTES_MAX = 16 * MIB, /* is copied when a replica leaves: a few ms */
};

void parts_open_annexes(struct parts *ps, struct replica_host *host)
{
    struct annexes *as = &ps->annexes;
    const struct env_ops *ops = ps->env->ops;
    struct env_reactor all[1];
    u32 count = ops->invite && ps->ways.settled ? ops->reactors(ps->env, all, 1) : 1;

    if (count == 1) return;
    as->host = host;
    as->budget = ps->budget.bytes_max;
    as->items = mem_zalloc_array(count, sizeof *as->items);
    as->count = count;
    for (u32 i = 1; i < count; i++) as->items[i] = annex_new(ps, host->self->config.self, i);
}

void annexes_free(struct parts *ps)
{
    for (u32 i = 1; i < ps->annexes.count; i++) annex_free(ps->annexes.items[i]);
    mem_free(ps->annexes.items);
}

/* ---- what replicas elsewhere know of other nodes ---- */

size_t annexes_budget_used(const struct parts *ps)
{
    size_t used = 0;

    for (u32 i = 1; i < ps->annexes.count; i++) used += ps->annexes.items[i]->home.budget_used;
    return used;
}

/* Of what all stores may take, each annex has what it uses and a share of the rest; when there is no rest, a little less than it uses. */
static void share_budget(struct parts *ps)
{
    struct annexes *as = &ps->annexes;
    size_t used = ps->budget.bytes + annexes_budget_used(ps), given = 0;

    size_t rest = as->budget > used ? as->budget - used : 0;
    for (u32 i = 1; i < as->count; i++) {
        struct annex *a = as->items[i];
        size_t its = a->home.budget_used;
        a->home.budget = !a->home.count           ? 0
                         : rest > as->budget / 32 ? its + rest / as->count
                                                  : its - its / 32;
        given += a->home.budget;
    }
    ps->budget.bytes_max = as->budget - size_min(given, as->budget);
}

void annexes_set_budget(struct parts *ps, size_t bytes)
{
    if (bytes == ps->annexes.budget) return;
    ps->annexes.budget = bytes;
    share_budget(ps);
}

static void show(struct parts *ps, struct annex *a)
{
    const struct part_host *of = &ps->host;
    struct replica_host *host = ps->annexes.host;
    const struct live *live = support_live(host->support);
    node_id nodes[LIVE_PEERS_MAX + 1] = {a->self};
    struct sight s = {.judge = *walltime_judge(host->walltime),
                      .level = of->level(of->context),
                      .busy_after = of->busy_after(of->context),
                      .pauses_sweep = of->pauses_sweep(of->context),
                      .tail_share = ps->tails.share,
                      .count = 1 + live_peers(live, nodes + 1)};

    share_budget(ps);
    s.budget = a->home.budget;
    struct buf *b = pipe_begin(&a->there, SLIP_SIGHT, NULL);
    buf_append(b, &s, sizeof s);
    for (u32 i = 0; i < s.count; i++) {
        struct sight_row row = {.node = nodes[i],
                                .clock_is_wrong = of->clock_is_wrong(of->context, nodes[i]),
                                .disk_is_slow = of->disk_is_slow(of->context, nodes[i])};
        if (i) row.from = live_received(live, nodes[i]);
        if (i) row.given = live_given(live, nodes[i]);
        if (i) row.is_choked = !of->wants(of->context, 0, &(struct part_waiter){.node = nodes[i]});
        buf_append(b, &row, sizeof row);
    }
    pipe_end(&a->there);
    a->home.sight_is_old = false;
}

void parts_support_changed(struct parts *ps)
{
    for (u32 i = 1; i < ps->annexes.count; i++) ps->annexes.items[i]->home.sight_is_old = true;
}

/* Whether a promise to a leader stands is decided there by what was shown. */
static bool knows_promises(const struct parts *ps, const struct annex *a)
{
    const struct live *live = support_live(ps->annexes.host->support);
    node_id nodes[LIVE_PEERS_MAX];
    u32 count = live_peers(live, nodes), same = 0;

    for (u32 i = 0; i < a->sight.count; i++)
        same += a->rows[i].node != a->self && a->rows[i].given == live_given(live, a->rows[i].node);
    return same == count;
}

/* ---- an annex rests ---- */

static void show_replicas(struct annex *a, bool on)
{
    if (a->home.is_shown == on) return;
    annex_show(a, on);
    a->home.is_shown = on;
}

static void hold(struct parts *ps, struct annex *a)
{
    if (!a->home.is_held) {
        ps->env->ops->hold(ps->env, a->reactor, true);
        a->home.holds++;
    }
    if (!a->home.is_held || a->home.sight_is_old) show(ps, a);
    a->home.is_held = true;
    show_replicas(a, true);
    a->runs = ps->env;
    pipe_send(&a->there, env_mono(ps->env));
    annex_take(a, NANOS_NEVER);
    a->home.budget_used = a->budget.bytes;
}

void parts_hold(struct parts *ps, const struct partition *h)
{
    if (LIKELY(!h || !h->lodging.at)) return;
    if (ps->annexes.at_work)
        hold(ps, h->lodging.at);
    else /* no thread runs any more, or a judge looks between two turns */
        show_replicas(h->lodging.at, true);
}

void annexes_touch(struct partition *h)
{
    if (h->lodging.at->home.is_held) schedule_touch(&h->lodging.at->schedule, &h->lodger.turn);
}

/* ---- slips from an annex ---- */

static void take_answer(struct parts *ps, const struct slip *s)
{
    str rest;
    struct handed_answer head = *(const struct handed_answer *)slip_head(s, sizeof head, &rest);
    struct cost cost;

    if (head.cost_bytes) mem_copy(&cost, rest.at, sizeof cost);
    head.answer.cost = head.cost_bytes ? &cost : NULL;
    head.answer.reply = str_from(rest.at + head.cost_bytes, rest.len - head.cost_bytes);
    ps->host.answer(ps->host.context, &head.answer);
}

static void take_peer(struct parts *ps, const struct slip *s)
{
    str body;
    const struct handed_frame *f = slip_head(s, sizeof *f, &body);
    struct buf *out = ps->host.peer_begin(ps->host.context, f->node, &f->frame);

    if (!out) return;
    buf_append_str(out, body);
    ps->host.peer_end(ps->host.context);
}

static void take_stage(struct parts *ps, struct annex *a, const struct slip *s)
{
    str payload;
    const struct wal_frame *f = slip_head(s, sizeof *f, &payload);

    wal_stage(ps->wal, f, &payload, payload.len > 0);
    a->home.staged++;
}

static void take_state(struct parts *ps, const struct slip *s)
{
    str none;

    s->of->lodging.state = *(const struct lodger_state *)slip_head(s, sizeof(struct lodger_state),
                                                                   &none);
    tail_budget_count(&ps->tails, &s->of->tail_demand, s->of->lodging.state.tail_demand);
    parts_touch(ps, s->of);
    parts_note_worked(ps, s->of);
}

static void take_word(const struct slip *s)
{
    str bytes;
    const struct handed_word *w = slip_head(s, sizeof *w, &bytes);

    w->told(w->context, bytes);
}

static void take_slip(struct parts *ps, struct annex *a, const struct slip *s)
{
    const struct wal_frame *f;
    str rest;

    switch (s->kind) {
    case SLIP_ANSWER: take_answer(ps, s); break;
    case SLIP_PEER: take_peer(ps, s); break;
    case SLIP_STAGE: take_stage(ps, a, s); break;
    case SLIP_MARK: a->home.staged++; break;
    case SLIP_RELEASE:
        f = slip_head(s, sizeof *f, &rest);
        wal_release(ps->wal, f->part, f->index);
        break;
    case SLIP_RETAIN: wal_retain(ps->wal, slip_head(s, sizeof(struct wal_retention), &rest)); break;
    case SLIP_HOLD: wal_hold(ps->wal, *(const bool *)slip_head(s, sizeof(bool), &rest)); break;
    case SLIP_JOB:
        env_job_submit(ps->env, *(struct env_job *const *)slip_head(s, sizeof(void *), &rest));
        break;
    case SLIP_STATE: take_state(ps, s); break;
    case SLIP_CALL: s->of->lodging.is_called = ps->annexes.any_called = true; break;
    case SLIP_USED:
        a->home.budget_used = *(const size_t *)slip_head(s, sizeof(size_t), &rest);
        break;
    case SLIP_GATHER: parts_gathered(ps); break;
    case SLIP_TXNS: ps->host.on_txns(ps->host.context, s->of->id); break;
    case SLIP_TELL: take_word(s); break;
    case SLIP_SPAN:
        ps->host.span(ps->host.context, slip_head(s, sizeof(struct trace_span), &rest));
        break;
    case SLIP_FAILED: ps->annexes.failed = *(const err *)slip_head(s, sizeof(err), &rest); break;
    default: panic("unexpected message for the main thread: %u", s->kind);
    }
}

static void take_slips(struct parts *ps, struct annex *a, nanos now)
{
    u64 staged = a->home.staged;

    for (const struct slip *s; (s = pipe_next(&a->back, now));) take_slip(ps, a, s);
    if (a->home.staged == staged) return;
    lane_marks_add(&a->home.marks, a->home.staged, wal_staged(ps->wal));
}

/* ---- replicas go, and come ---- */

static void send_off(struct parts *ps, struct partition *h, struct annex *a)
{
    if (!a->home.is_invited && !ps->env->ops->invite(ps->env, a->reactor, &a->guest))
        return; /* another time */
    a->home.is_invited = true;
    a->home.count++;
    a->home.sight_is_old = true; /* something may have been promised in this turn */
    hold(ps, a);
    assert(knows_promises(ps, a));
    annex_take_in(a, h);
    ps->ways.settled(ps->host.context, h->part, a->reactor);
    h->lodging.at = a;
    h->lodging.state = h->lodger.told;
    h->lodging.is_called = false;
    list_remove(&h->turn.on_log);
}

/* First all that was said is heard, on both sides. False: it is in the middle of something, or there is ever more. */
static bool bring_home(struct parts *ps, struct partition *h)
{
    struct annex *a = h->lodging.at;
    u32 rounds = 0;

    do {
        hold(ps, a);
        if (!part_may_settle(h->part)) part_hurry(h->part);
        if (!part_may_settle(h->part) || a->has_failed || rounds++ == ROUNDS) return false;
        pipe_send(&a->back, env_mono(ps->env));
        if (!MUTANT(replica_comes_before_its_words)) take_slips(ps, a, NANOS_NEVER);
    } while (a->there.open || a->back.open);
    assert(pipe_waits(&a->there) == NANOS_NEVER && pipe_waits(&a->back) == NANOS_NEVER);
    annex_let_go(a, h);
    part_settle(h->part, ps->env, &ps->host, ps->wal, wal_staged(ps->wal));
    store_settle(h->store, &ps->budget);
    ps->ways.settled(ps->host.context, h->part, 0);
    a->home.count--;
    h->lodging.at = NULL;
    h->lodging.is_called = false;
    h->lodging.home_since = env_mono(ps->env);
    parts_touch(ps, h);
    return true;
}

static void call_home(struct parts *ps, struct partition *h)
{
    if (h->lodging.at) h->lodging.is_called = ps->annexes.any_called = true;
}

static void bring_called(struct parts *ps, nanos now)
{
    if (!ps->annexes.any_called || now < ps->annexes.try_at) return;
    ps->annexes.any_called = false;
    for (u32 i = 0; i < ps->count; i++) {
        struct partition *h = ps->items[i];
        if (h->lodging.at && h->lodging.is_called && !bring_home(ps, h))
            ps->annexes.any_called = true;
    }
    ps->annexes.try_at = now + TRY_EVERY;
}

static bool are_home(const struct parts *ps)
{
    for (u32 i = 1; i < ps->annexes.count; i++)
        if (ps->annexes.items[i]->home.count) return false;
    return true;
}

bool parts_gathered(struct parts *ps)
{
    if (LIKELY(!ps->annexes.items)) return true;
    ps->annexes.stay_until = env_mono(ps->env) + (ps->env->restless ? STAY_LEAST : STAYS_FOR);
    if (are_home(ps)) return true;
    for (u32 i = 0; i < ps->count; i++) call_home(ps, ps->items[i]);
    return false;
}

u32 parts_replicas_at(const struct parts *ps, u32 reactor)
{
    u32 count = 0;

    if (reactor) return reactor < ps->annexes.count ? ps->annexes.items[reactor]->home.count : 0;
    for (u32 i = 0; i < ps->count; i++) count += ps->items[i]->part && !ps->items[i]->lodging.at;
    return count;
}

u64 parts_holds_of(const struct parts *ps, u32 reactor)
{
    return reactor && reactor < ps->annexes.count ? ps->annexes.items[reactor]->home.holds : 0;
}

/* ---- what is often ---- */

void parts_trace(struct partition *h, const struct part_trace *t)
{
    if (h->lodging.at)
        pipe_put(&h->lodging.at->there, SLIP_TRACE, h, t, sizeof *t, str_from(NULL, 0));
    else
        part_trace(h->part, t);
}

void parts_submit(struct partition *h, struct part_request *req)
{
    h->lodging.work++;
    if (LIKELY(!h->lodging.at)) {
        part_submit(h->part, req);
        return;
    }
    str entry = req->entry ? rcbuf_str(req->entry) : str_from(NULL, 0);
    pipe_put(&h->lodging.at->there, SLIP_SUBMIT, h, req, sizeof *req, entry);
    rcbuf_unref(req->entry);
}

err parts_frame(struct parts *ps, struct partition *h, node_id from, const struct frame *f,
                str body)
{
    h->lodging.work++;
    if (LIKELY(!h->lodging.at)) return part_on_frame(h->part, from, f, body);
    const u8 *incarnation = ps->host.incarnation(ps->host.context, from);
    struct handed_frame head = {.node = from,
                                .frame = *f,
                                .silence = ps->host.silence(ps->host.context, from),
                                .is_known = incarnation};
    if (incarnation) mem_copy(head.incarnation, incarnation, sizeof head.incarnation);
    pipe_put(&h->lodging.at->there, SLIP_FRAME, h, &head, sizeof head, body);
    return OK;
}

bool annexes_take_job(struct partition *h, struct env_job *job)
{
    if (LIKELY(!h->lodging.at)) return false;
    pipe_put(&h->lodging.at->there, SLIP_JOB_DONE, h, &job, sizeof job, str_from(NULL, 0));
    return true;
}

void parts_tell_home(struct parts *ps, u32 reactor, parts_told_fn told, void *context, str bytes)
{
    struct handed_word w = {told, context};
    pipe_put(&ps->annexes.items[reactor]->back, SLIP_TELL, NULL, &w, sizeof w, bytes);
}

/* ---- the log ---- */

static void tell_log(struct parts *ps, struct annex *a, nanos now)
{
    struct wal_lane_state s = wal_lane_view(ps->wal);

    u64 durable = MUTANT(written_elsewhere_is_durable) ? UINT64_MAX : wal_durable(ps->wal);
    s.durable = lane_marks_durable(&a->home.marks, durable, a->home.told.durable);
    if (s.durable == a->home.told.durable && s.full == a->home.told.full &&
        now < a->home.told_at + SHOW_EVERY)
        return;
    a->home.told = s;
    a->home.told_at = now;
    pipe_put(&a->there, SLIP_LOG, NULL, &s, sizeof s, str_from(NULL, 0));
}

/* ---- which runs where ---- */

/* While one is about to split, merge or be filled, all stay. */
static bool any_meets_others(const struct parts *ps)
{
    for (u32 i = 0; i < ps->count; i++) {
        const struct partition *h = ps->items[i];
        if (h->erase || h->waits_to_erase || h->was_merged) return true;
        if (h->part && !h->lodging.at && part_meets_others(h->part)) return true;
    }
    return false;
}

static bool may_leave(const struct parts *ps, const struct partition *h, nanos now)
{
    nanos stays = ps->env->restless ? STAYS_LEAST : STAYS_FOR;

    if (!h->part || h->lodging.at || h->retiring || now < h->lodging.home_since + stays)
        return false;
    return part_machine(h->part)->ops->is_movable && part_may_settle(h->part) &&
           part_is_by_itself(h->part) && raft_tail_bytes(part_raft(h->part)) <= TAIL_BYTES_MAX;
}

static bool may_any_leave(const struct parts *ps, nanos now)
{
    return now >= ps->annexes.stay_until && !wal_is_doubtful(ps->wal) && !any_meets_others(ps);
}

/* As a test: one goes or comes each few turns, or all go, and then hardly any comes. */
static void move_any(struct parts *ps, nanos now)
{
    u64 every = u64_min(ps->env->restless, RESTLESS_MOST), turn = ++ps->annexes.turns,
        chance = turn / every * 0x9e3779b97f4a7c15u >> 20;

    if (turn % every || !ps->count) return;
    struct partition *h = ps->items[chance % ps->count];
    if (h->lodging.at && turn % ps->env->restless) return;
    if (h->lodging.at)
        call_home(ps, h);
    else if (may_leave(ps, h, now) && may_any_leave(ps, now))
        send_off(ps, h, ps->annexes.items[1 + (chance >> 32) % (ps->annexes.count - 1)]);
}

static struct partition *busiest(struct parts *ps, nanos now)
{
    struct partition *most = NULL;

    for (u32 i = 0; i < ps->count; i++)
        if (ps->items[i]->lodging.work > (most ? most->lodging.work : 0) &&
            may_leave(ps, ps->items[i], now))
            most = ps->items[i];
    return most;
}

static void balance(struct parts *ps, nanos now)
{
    struct env_reactor r[64];
    u32 count = ps->env->ops->reactors(ps->env, r, ARRAY_LEN(r)), least = 1;

    if (LIKELY(r[0].busy < BUSY && are_home(ps))) return;
    ps->turns++; /* of theirs: members may have changed */
    for (u32 i = 2; i < count; i++)
        if (r[i].busy < r[least].busy) least = i;
    bool wants = r[0].busy >= BUSY && r[least].busy + APART <= r[0].busy && r[0].room >= ROOM &&
                 may_any_leave(ps, now);
    struct partition *h = wants ? busiest(ps, now) : NULL;
    if (h) send_off(ps, h, ps->annexes.items[least]);
    for (u32 i = 0; i < ps->count; i++) {
        struct partition *there = ps->items[i];
        if (there->lodging.at) parts_note_worked(ps, there);
        if (there->lodging.at &&
            (r[0].room < ROOM_LEAST || r[0].busy + r[there->lodging.at->reactor].busy < CALM))
            call_home(ps, there);
        there->lodging.work = 0;
    }
}

/* ---- a turn ---- */

void parts_gather(struct parts *ps, nanos now)
{
    if (LIKELY(!ps->annexes.items)) return;
    ps->annexes.at_work = true;
    for (u32 i = 1; i < ps->annexes.count; i++) {
        struct annex *a = ps->annexes.items[i];
        if (!a->home.is_invited) continue;
        show_replicas(a, false);
        take_slips(ps, a, env_mono(ps->env));
    }
    bring_called(ps, now);
}

static void tell(struct parts *ps, struct annex *a, nanos now)
{
    if (a->home.count) {
        tell_log(ps, a, now);
        if (now >= a->home.shown_at + SHOW_EVERY) {
            a->home.shown_at = now;
            show(ps, a);
        }
    }
    a->home.owes_call |= pipe_send(&a->there, env_mono(ps->env)) || a->home.is_held;
    show_replicas(a, false);
    a->home.is_held = false; /* when the turn ends */
    if (a->home.owes_call && ps->env->ops->call(ps->env, a->reactor)) a->home.owes_call = false;
}

void parts_spread(struct parts *ps, nanos now)
{
    if (LIKELY(!ps->annexes.items)) return;
    if (ps->env->restless) {
        move_any(ps, now);
    } else if (now >= ps->annexes.look_at) {
        ps->annexes.look_at = now + LOOK_EVERY;
        balance(ps, now);
    }
    for (u32 i = 1; i < ps->annexes.count; i++)
        if (ps->annexes.items[i]->home.is_invited) tell(ps, ps->annexes.items[i], now);
    ps->annexes.at_work = false;
}

nanos annexes_deadline(const struct parts *ps)
{
    nanos at = ps->annexes.any_called ? ps->annexes.try_at : NANOS_NEVER;

    for (u32 i = 1; i < ps->annexes.count; i++)
        at = u64_min(at, pipe_waits(&ps->annexes.items[i]->back));
    return at;
}
