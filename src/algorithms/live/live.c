/* See live.h. Both sides of a pair sit in one struct: what this node gave, and what it received. */
#include "algorithms/live/live.h"
#include "algorithms/live/pace.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"

#define SLOW_FOR (60 * NANOS_SEC) /* a clock that falls behind twice within this time; for as long after */
#define LATE_FOR (60 * NANOS_SEC) /* a late PING gives its sender a grace period for so long */

enum { GRACE_LEASES = 2 };

struct given { /* our promise to a peer */
    bool stands;
    u32 boot;      /* of the life it was made to */
    u32 withdrawn; /* w; grows, and is raised before anything that a promise forbids */
    nanos renewed_at, until;
    nanos asked; /* for so long this life of the peer wants promises; 0: it has not said */
};

struct received { /* a peer's promise to us */
    u32 withdrawn;
    bool known;  /* this life of it has answered */
    bool counts; /* as last told: until > now */
    nanos until, asked;
    nanos lease; /* the longest that this life of it has promised */
    struct pace pace;
    nanos outran_at, outruns_until; /* its clock, ours */
};

struct pair {
    node_id peer;
    u32 boot; /* 0: not met */
    bool shared;
    nanos ping_due;
    nanos late_until;
    struct given given;
    struct received received;
};

struct live {
    struct live_options options;
    struct pair *pairs; /* owned; by peer */
    u32 count, cap, shared;
    nanos since;    /* nothing from before counts: our clock had stood still */
    nanos promised; /* on disk */
    nanos asked_most;
    nanos ticked_at, spared_until; /* after an absence of our own */
    nanos deadline;                /* as of the latest step */
    struct live_stats stats;
};

struct live *live_new(const struct live_options *o)
{
    assert(o->self != 0);
    assert(o->boot != 0);
    assert(o->every > 0);
    assert(o->every < o->lease);
    assert(o->drift_ppm < 1000000);

    struct live *l = mem_zalloc(sizeof *l);
    l->options = *o;
    l->promised = o->promised;
    l->deadline = NANOS_NEVER;
    return l;
}

void live_free(struct live *l)
{
    if (!l) return;
    mem_free(l->pairs);
    mem_free(l);
}

/* ---- pairs ---- */

static u32 place_of(const struct live *l, node_id peer)
{
    u32 at;

    LOWER_BOUND(at, l->count, l->pairs[at].peer < peer);
    return at;
}

static struct pair *find(const struct live *l, node_id peer)
{
    u32 at = place_of(l, peer);
    return at < l->count && l->pairs[at].peer == peer ? &l->pairs[at] : NULL;
}

static struct pair *find_or_add(struct live *l, node_id peer)
{
    u32 at = place_of(l, peer);

    if (at < l->count && l->pairs[at].peer == peer) return &l->pairs[at];
    if (peer == 0 || peer == l->options.self || l->count == LIVE_PEERS_MAX) return NULL;
    l->pairs = mem_insert(l->pairs, at, &l->count, &l->cap, sizeof *l->pairs);
    l->pairs[at] = (struct pair){.peer = peer, .given = {.withdrawn = 1}};
    return &l->pairs[at];
}

static struct live_change *change_of(struct live_actions *out, node_id peer)
{
    for (u32 i = 0; i < out->change_count; i++)
        if (out->changes[i].peer == peer) return &out->changes[i];
    assert(out->change_count < LIVE_PEERS_MAX);
    out->changes[out->change_count] = (struct live_change){.peer = peer};
    return &out->changes[out->change_count++];
}

static void send(struct live *l, const struct pair *p, struct live_message m,
                 struct live_actions *out)
{
    assert(out->send_count < LIVE_PEERS_MAX);
    m.from = l->options.self;
    m.from_boot = l->options.boot;
    m.to = p->peer;
    m.to_boot = p->boot;
    out->send[out->send_count++] = m;
}

/* The additional silence that this node tolerates if it last heard the peer at `heard_at`. A late
 * PING shows that one of the two nodes, or the network, is overloaded. An election would not help. */
static nanos grace_period(const struct live *l, const struct pair *p, nanos heard_at)
{
    if (MUTANT(late_peer_gets_no_grace)) return 0;
    return heard_at < p->late_until ? GRACE_LEASES * l->options.lease : 0;
}

/* ---- what we give ---- */

static void withdraw(struct live *l, struct pair *p, struct live_actions *out)
{
    assert(p->given.stands);
    p->given.stands = false;
    if (!MUTANT(withdrawn_support_keeps_its_epoch)) p->given.withdrawn++;
    l->stats.withdrawn++;
    if (!MUTANT(withdrawn_support_not_told)) change_of(out, p->peer)->given = true;
}

/* Who promises less than it is asked for, as a program of level 1 does, is asked more often. */
static nanos every(const struct live *l, const struct pair *p)
{
    const struct live_options *o = &l->options;
    nanos lease = p->received.lease;

    return lease && lease < o->lease ? (nanos)((unsigned __int128)o->every * lease / o->lease) + 1 : o->every;
}

/* Only who is heard is asked for a promise. */
static void ask(struct live *l, struct pair *p, bool heard, nanos now, struct live_actions *out)
{
    nanos lease = heard ? l->options.lease : 0;
    send(l, p, (struct live_message){.kind = LIVE_PING, .sent_at = now, .lease = lease}, out);
    p->ping_due = now + every(l, p);
    l->stats.pings++;
}

/* The peer's promise outlasts what this node relies on. So after a short stall of either node, the
 * next PING may still be in time to extend it. */
static bool is_heard(const struct live *l, const struct pair *p, nanos now)
{
    return p->received.counts || (p->received.until && now < p->received.until + l->options.lease / 2);
}

/* No more is promised than a start would remember. */
static nanos promise(struct live *l, struct pair *p, nanos asked, struct live_actions *out)
{
    asked = u64_min(asked, LIVE_LEASE_MAX);
    p->given.asked = u64_max(p->given.asked, asked);
    l->asked_most = u64_max(l->asked_most, asked);
    if (asked <= l->promised) return asked;
    out->record = asked;
    return l->promised;
}

static void on_ping(struct live *l, struct pair *p, const struct live_message *m, nanos now,
                    struct live_actions *out)
{
    struct given *g = &p->given;
    nanos lease = promise(l, p, m->lease, out);

    /* The life on another disk may be at work still: one promise at a time. */
    if (g->stands && g->boot != p->boot) return;
    if (lease) {
        if (g->stands && now > g->renewed_at + m->lease / 2) p->late_until = now + LATE_FOR;
        g->renewed_at = now;
        g->until = g->stands ? u64_max(g->until, now + lease) : now + lease;
        g->stands = true;
        g->boot = p->boot;
    }
    send(l, p,
         (struct live_message){
             .kind = LIVE_PONG, .sent_at = m->sent_at, .lease = lease, .withdrawn = g->withdrawn, .clock = now},
         out);
    l->stats.pongs++;
    /* Both ask at the same time: one waking less for each. */
    if (p->shared && now + every(l, p) / 2 >= p->ping_due) ask(l, p, is_heard(l, p, now), now, out);
}

/* ---- what we receive ---- */

/* The peer's promise, measured by its clock, lasts at least this long by ours. */
static nanos limit_of(const struct live_options *o, nanos lease)
{
    if (MUTANT(support_ignores_drift)) return lease;
    return lease * (1000000 - o->drift_ppm) / (1000000 + o->drift_ppm);
}

/* Slower than that it is made up for by what leases are shortened by. */
static nanos made_up_for(const struct live_options *o)
{
    return o->lease - limit_of(o, o->lease);
}

/* What others promised before may be over. */
static void believe_nothing(struct live *l, nanos now, struct live_actions *out)
{
    l->since = now;
    l->stats.stood_still++;
    for (u32 i = 0; i < l->count; i++) {
        struct pair *p = &l->pairs[i];
        if (!p->received.known) continue;
        p->received.until = 0;
        p->received.counts = false;
        change_of(out, p->peer)->received = true;
        p->ping_due = now;
    }
}

/* Our clock fell behind its by so much. Where our clock stood still, all say so, and the first to do it is enough. */
static void on_behind(struct live *l, struct pair *p, nanos behind, nanos compared_since, nanos now, struct live_actions *out)
{
    struct received *v = &p->received;

    if (v->outran_at && now < v->outran_at + SLOW_FOR) v->outruns_until = now + SLOW_FOR;
    v->outran_at = now;
    if (compared_since < l->since) return;
    out->stood_still = behind;
    out->behind = p->peer;
    believe_nothing(l, now, out);
}

static void on_pong(struct live *l, struct pair *p, const struct live_message *m, nanos now,
                    struct live_actions *out)
{
    struct received *v = &p->received;

    if (m->to_boot != l->options.boot || m->sent_at > now) return; /* of an earlier life of ours */
    if (m->sent_at < l->since) return;
    nanos compared_since = v->pace.at;
    nanos behind = m->clock ? pace_hear(&v->pace, m->sent_at, now, m->clock, l->options.drift_ppm, made_up_for(&l->options)) : 0;
    if (behind && !MUTANT(stopped_clock_believed)) on_behind(l, p, behind, compared_since, now, out);
    if (m->sent_at < l->since) return;
    if (v->known && m->withdrawn < v->withdrawn && !MUTANT(support_of_an_old_epoch_counted)) return;
    bool news = !v->known || m->withdrawn != v->withdrawn;
    nanos from = MUTANT(support_counted_from_receipt) ? now : m->sent_at;
    nanos until = from + limit_of(&l->options, u64_min(m->lease, l->options.lease));
    v->until = news ? until : u64_max(v->until, until);
    v->asked = news ? m->sent_at : u64_max(v->asked, m->sent_at);
    v->lease = u64_max(v->lease, m->lease);
    v->withdrawn = m->withdrawn;
    v->known = true;
    bool counts = v->until > now;
    l->stats.lost += v->counts && !counts;
    if (news || counts != v->counts) change_of(out, p->peer)->received = true;
    v->counts = counts;
    if (!m->lease && p->shared) ask(l, p, true, now, out);
}

static void forget_received(struct pair *p, struct live_actions *out)
{
    if (p->received.known) change_of(out, p->peer)->received = true;
    p->received = (struct received){0};
}

/* ---- events ---- */

/* Another life of a peer. On the same disk the earlier one is over, and with it whatever it
 * believed. */
static void on_met(struct live *l, const struct live_event *ev, struct live_actions *out)
{
    struct pair *p = find_or_add(l, ev->peer);

    if (!p || (p->boot == ev->boot && !ev->other_disk)) return;
    if (p->boot && ev->boot < p->boot && !ev->other_disk)
        return; /* a late word of the one before */
    forget_received(p, out);
    if (p->given.stands && !ev->other_disk) withdraw(l, p, out);
    if (ev->other_disk && p->given.stands)
        p->given.boot = 0; /* to nobody any more, until its time */
    p->given.asked = 0;
    p->late_until = 0;
    p->boot = ev->boot;
}

static void on_share(struct live *l, const struct live_event *ev)
{
    struct pair *p = find_or_add(l, ev->peer);

    if (!p || p->shared == ev->shared) return;
    p->shared = ev->shared;
    l->shared = l->shared + (ev->shared ? 1u : 0) - (ev->shared ? 0 : 1u);
}

static void on_message(struct live *l, const struct live_message *m, nanos now,
                       struct live_actions *out)
{
    struct pair *p = find(l, m->from);

    if (!p || m->to != l->options.self || m->from_boot != p->boot) return;
    if (m->kind == LIVE_PING) on_ping(l, p, m, now, out);
    if (m->kind == LIVE_PONG) on_pong(l, p, m, now, out);
}

/* Who was away itself reads what has come meanwhile before it takes silence for an end. A promise may always last
 * longer. */
static void note_absence(struct live *l, nanos now)
{
    if (l->ticked_at && now > l->ticked_at + 2 * l->options.every) l->spared_until = now + l->options.every;
    l->ticked_at = now;
}

static nanos withdrawal_time(const struct live *l, const struct pair *p)
{
    if (!p->given.stands) return NANOS_NEVER;
    return u64_max(p->given.until + grace_period(l, p, p->given.until), l->spared_until);
}

static void on_tick(struct live *l, nanos now, struct live_actions *out)
{
    note_absence(l, now);
    for (u32 i = 0; i < l->count; i++) {
        struct pair *p = &l->pairs[i];
        if (now >= withdrawal_time(l, p)) withdraw(l, p, out);
        if (p->received.counts && now >= p->received.until) {
            p->received.counts = false;
            l->stats.lost++;
            change_of(out, p->peer)->received = true;
        }
        if (p->shared && p->boot && now >= p->ping_due) ask(l, p, is_heard(l, p, now), now, out);
    }
}

static nanos deadline_of(const struct live *l, const struct pair *p)
{
    nanos at = withdrawal_time(l, p);

    if (p->shared && p->boot) at = u64_min(at, p->ping_due);
    return p->received.counts ? u64_min(at, p->received.until) : at;
}

static nanos earliest_deadline(const struct live *l)
{
    nanos at = NANOS_NEVER;

    for (u32 i = 0; i < l->count; i++) at = u64_min(at, deadline_of(l, &l->pairs[i]));
    return at;
}

void live_step(struct live *l, const struct live_event *ev, struct live_actions *out)
{
    const struct pair *sender = ev->kind == LIVE_RECEIVED ? find(l, ev->message->from) : NULL;
    bool was_earliest = sender && deadline_of(l, sender) == l->deadline;

    out->send_count = out->change_count = 0;
    out->record = out->stood_still = 0;
    switch (ev->kind) {
    case LIVE_TICK: on_tick(l, ev->now, out); break;
    case LIVE_MET: on_met(l, ev, out); break;
    case LIVE_SHARE: on_share(l, ev); break;
    case LIVE_RECEIVED: on_message(l, ev->message, ev->now, out); break;
    case LIVE_RECORDED: l->promised = ev->promised; break;
    }
    /* A message changes only the pair of its sender, unless it shows that this node's clock stood still. */
    if (sender && !was_earliest && !out->stood_still)
        l->deadline = u64_min(l->deadline, deadline_of(l, sender));
    else
        l->deadline = earliest_deadline(l);
}

nanos live_deadline(const struct live *l) { return l->deadline; }

void live_check(const struct live *l)
{
    u32 shared = 0;

    for (u32 i = 0; i < l->count; i++) {
        const struct pair *p = &l->pairs[i];
        assert(i == 0 || l->pairs[i - 1].peer < p->peer);
        assert(p->peer != l->options.self);
        assert(p->given.withdrawn > 0);
        assert(!p->received.counts || p->received.known);
        assert(p->given.asked <= l->asked_most);
        shared += p->shared;
    }
    assert(shared == l->shared);
    assert(l->deadline == earliest_deadline(l));
}

/* ---- questions ---- */

static u64 epoch_of(u32 boot, u32 withdrawn)
{
    return (u64)boot << 32 | withdrawn;
}

u32 live_peers(const struct live *l, node_id out[LIVE_PEERS_MAX])
{
    for (u32 i = 0; i < l->count; i++) out[i] = l->pairs[i].peer;
    return l->count;
}

u64 live_given(const struct live *l, node_id peer)
{
    const struct pair *p = find(l, peer);
    return p && p->given.stands ? epoch_of(l->options.boot, p->given.withdrawn) : 0;
}

struct live_support live_received(const struct live *l, node_id peer)
{
    const struct pair *p = find(l, peer);
    if (!p || !p->received.known) return (struct live_support){0};
    return (struct live_support){.since = l->since,
                                 .epoch = epoch_of(p->boot, p->received.withdrawn),
                                 .until = p->received.until,
                                 .asked = p->received.asked,
                                 .lease = p->received.lease,
                                 .grace = grace_period(l, p, p->received.asked)};
}

node_id live_outrun_by(const struct live *l, nanos now, bool *is_slow)
{
    u32 known = 0, faster = 0;
    node_id one = 0;

    *is_slow = false;
    if (LIKELY(!l->since)) return 0; /* it never fell behind */
    for (u32 i = 0; i < l->count; i++) {
        const struct received *v = &l->pairs[i].received;
        known += v->known;
        if (!v->known || now >= v->outruns_until) continue;
        faster++;
        one = l->pairs[i].peer;
    }
    *is_slow = 2 * faster > known;
    return one;
}

bool live_is_slow(const struct live *l, nanos now)
{
    bool is_slow;
    return live_outrun_by(l, now, &is_slow) && is_slow;
}

nanos live_silence(const struct live *l, node_id peer)
{
    const struct pair *p = find(l, peer);
    return p && p->given.asked <= l->promised ? p->given.asked : 0;
}

nanos live_asked_most(const struct live *l)
{
    return l->asked_most;
}

const struct live_stats *live_stats(const struct live *l)
{
    return &l->stats;
}
