#include "server/host/support.h"

#include "base/mutant.h"
#include "server/host/host.h"
#include "server/host/promise.h"
#include "server/peers/peers.h"

#define LOOK_EVERY (1 * NANOS_SEC) /* for who shares a group with this node */
#define LOOK_AGAIN (20 * NANOS_MS)
#define TOLD_FOR (3600 * NANOS_SEC) /* that the clock stood still */
#define RECORD_AGAIN (1 * NANOS_SEC) /* after a disk refused */

struct support {
    struct self *self;
    struct replica_host *host;
    struct peers *peers;
    struct env *env;
    struct live *live;
    u32 boot;
    node_id shared[LIVE_PEERS_MAX]; /* as the core knows */
    u32 shared_count;
    nanos look_at, looked_at;
    u64 turns_seen; /* of partitions, by the latest look */
    struct live_actions out;

    nanos stood_still, stood_at; /* this node's clock, at the latest */
    bool is_slow;      /* as in the log */
    node_id outrun_by;

    nanos promised;  /* at most, by this life: the next start waits so long */
    nanos before;    /* by earlier lives, until ... */
    nanos forget_at; /* ... it is over; NANOS_NEVER: it is */
    nanos record_at; /* not before */
    struct writing { /* of the file, in a job */
        struct env_job job;
        struct env *env;
        u32 boot;
        nanos lease; /* 0: none is under way */
    } writing;
};

/* No node does without: where the disk has no room for the record, less is promised than the next start waits in any case. */
static void begin_promises(struct support *s)
{
    nanos lease = s->self->config.lease;

    s->before = promise_read(s->env, s->boot);
    s->promised = MUTANT(second_start_forgets_promise) ? lease : u64_max(s->before, lease);
    err e = promise_write(s->env, s->boot, s->promised);
    if (e)
        env_log(s->env, LOG_WARN,
                "cannot record this node's lease duration in the file `promise`: %s", err_text(e));
    if (e) s->promised = u64_min(s->promised, PROMISE_UNRECORDED);
    s->forget_at = env_mono(s->env) + s->before;
}

struct support *support_new(struct self *self, struct replica_host *host, struct peers *peers)
{
    const struct node_config *c = &self->config;
    struct live_options o = {.self = c->self,
                             .boot = self->identity.boot,
                             .every = c->heartbeat_every,
                             .lease = c->lease,
                             .drift_ppm = c->drift_ppm};
    struct support *s = mem_zalloc(sizeof *s);

    s->self = self;
    s->host = host;
    s->peers = peers;
    s->env = self->env;
    s->boot = self->identity.boot;
    begin_promises(s);
    o.promised = s->promised;
    s->live = live_new(&o);
    s->turns_seen = UINT64_MAX;
    return s;
}

void support_free(struct support *s)
{
    if (!s) return;
    live_free(s->live);
    mem_free(s);
}

const struct live *support_live(const struct support *s)
{
    return s->live;
}

static void send(struct support *s, const struct live_message *m)
{
    bool ping = m->kind == LIVE_PING;
    struct frame f = {.type = ping ? FRAME_PING : FRAME_PONG, .dst_boot = m->to_boot, .may_overtake = true};
    struct buf *out = peers_begin(s->peers, m->to, &f, true);

    if (!out) return; /* not connected: as if it were lost */
    struct ping body = {.sent_at = m->sent_at, .lease = m->lease, .withdrawn = m->withdrawn};
    if (peers_level(s->peers, m->to) >= 2) body.clock = m->clock; /* others take no byte more */
    if (ping)
        ping_encode(&body, out);
    else
        pong_encode(&body, out);
    peers_end(s->peers);
}

/* Only groups with a replica on that node look twice. */
static void tell_parts(struct support *s, node_id peer)
{
    struct parts *ps = s->host->parts;

    parts_support_changed(ps);
    for (u32 i = 0; i < parts_count(ps); i++) {
        struct partition *h = parts_at(ps, i);
        if (h->part && part_on_support(h->part, peer)) parts_touch(ps, h);
    }
}

/* ---- what the disk remembers ---- */

static void run_writing(struct env_job *job)
{
    struct writing *w = CONTAINER_OF(job, struct writing, job);
    job->result = MUTANT(promise_not_recorded) ? OK : promise_write(w->env, w->boot, w->lease);
}

static void on_written(struct env_job *job);

static void record(struct support *s, nanos lease)
{
    if (s->writing.lease || env_mono(s->env) < s->record_at) return;
    s->writing = (struct writing){.job = {.run = run_writing, .done = on_written, .owner = s}, .env = s->env, .boot = s->boot, .lease = lease};
    env_job_submit(s->env, &s->writing.job);
}

static void note_stood_still(struct support *s, nanos now)
{
    unsigned long long ms = s->out.stood_still / NANOS_MS;
    bool is_slow, was_slow = s->is_slow;
    node_id was_outrun = s->outrun_by;

    s->outrun_by = live_outrun_by(s->live, now, &is_slow);
    s->is_slow = s->outrun_by && is_slow;
    if (!s->outrun_by) {
        env_log(s->env, LOG_WARN,
                "this machine's clock stood still: lease reads may have returned stale values "
                "ms=%llu against=%u",
                ms, s->out.behind);
        s->stood_still = s->out.stood_still;
        s->stood_at = now;
    } else if (s->is_slow && !was_slow) {
        env_log(s->env, LOG_WARN,
                "this machine's clock runs too slowly for leases: other nodes take over leadership "
                "ms=%llu against=%u",
                ms, s->out.behind);
    } else if (!s->is_slow && s->outrun_by != was_outrun) {
        env_log(s->env, LOG_WARN, "the clock of another machine runs too fast for leases node=%u", s->outrun_by);
    }
}

static void step(struct support *s, struct live_event ev)
{
    ev.now = env_mono(s->env); /* after whatever was received */
    live_step(s->live, &ev, &s->out);
    if (s->out.record) record(s, s->out.record);
    if (s->out.stood_still) note_stood_still(s, ev.now);
    for (u32 i = 0; i < s->out.send_count; i++) send(s, &s->out.send[i]);
    for (u32 i = 0; i < s->out.change_count; i++) tell_parts(s, s->out.changes[i].peer);
}

static void set_promised(struct support *s, nanos lease)
{
    s->promised = lease;
    step(s, (struct live_event){.kind = LIVE_RECORDED, .promised = lease});
}

/* What was to be less is less already: see forget_earlier. */
static void on_written(struct env_job *job)
{
    struct support *s = job->owner;
    nanos lease = s->writing.lease;

    s->writing.lease = 0;
    if (!s->writing.job.result) {
        if (lease > s->promised) set_promised(s, lease);
        return;
    }
    s->record_at = env_mono(s->env) + RECORD_AGAIN;
    env_log(s->env, LOG_WARN, "cannot update this node's lease duration in the file `promise`: %s",
            err_text(s->writing.job.result));
}

nanos support_stood_still(const struct support *s, nanos now)
{
    return s->stood_at && now < s->stood_at + TOLD_FOR ? s->stood_still : 0;
}

nanos support_promised(const struct support *s) { return u64_max(s->promised, s->before); }

/* The flag was longer before this start, and what was promised then is over: the next start need not wait for it. Before the
 * disk may say so, nothing longer is promised any more. */
static void forget_earlier(struct support *s, nanos now)
{
    nanos enough = u64_max(s->self->config.lease, live_asked_most(s->live));

    if (now < s->forget_at || s->writing.lease) return;
    s->forget_at = NANOS_NEVER;
    s->before = 0;
    if (enough >= s->promised) return;
    set_promised(s, enough);
    record(s, enough);
}

void support_on_met(struct support *s, node_id peer, u32 boot, bool other_disk)
{
    step(s, (struct live_event){.kind = LIVE_MET, .peer = peer, .boot = boot, .other_disk = other_disk});
}

err support_on_frame(struct support *s, node_id from, const struct frame *f, str body)
{
    bool is_ping = f->type == FRAME_PING;
    struct ping p;

    err e = is_ping ? ping_decode(body, &p) : pong_decode(body, &p);
    if (e) return e;
    struct live_message m = {.kind = is_ping ? LIVE_PING : LIVE_PONG,
                             .from = from,
                             .to = s->self->config.self,
                             .from_boot = f->src_boot,
                             .to_boot = f->dst_boot,
                             .sent_at = p.sent_at,
                             .lease = p.lease,
                             .withdrawn = p.withdrawn,
                             .clock = p.clock};
    step(s, (struct live_event){.kind = LIVE_RECEIVED, .message = &m});
    return OK;
}

/* ---- who shares a group with this node ---- */

static bool contains(const node_id *set, u32 count, node_id id)
{
    for (u32 i = 0; i < count; i++)
        if (set[i] == id) return true;
    return false;
}

static u32 collect(struct support *s, node_id *out)
{
    struct parts *ps = s->host->parts;
    u32 count = 0;

    for (u32 i = 0; i < parts_count(ps); i++) {
        struct part *p = parts_at(ps, i)->part;
        if (!p) continue;
        const struct raft_config *c = raft_config(part_raft(p));
        for (u32 j = 0; j < c->count; j++) {
            node_id id = c->members[j].node;
            if (id == s->self->config.self || contains(out, count, id)) continue;
            if (count < LIVE_PEERS_MAX) out[count++] = id;
        }
    }
    return count;
}

static void look_soon(struct support *s, node_id peer)
{
    if (!contains(s->shared, s->shared_count, peer)) s->look_at = u64_min(s->look_at, s->looked_at + LOOK_AGAIN);
}

struct live_support support_from(struct support *s, node_id peer)
{
    struct live_support given = live_received(s->live, peer);
    if (!given.epoch) look_soon(s, peer);
    return given;
}

nanos support_silence(struct support *s, node_id peer)
{
    nanos silence = live_silence(s->live, peer);
    if (!silence) look_soon(s, peer);
    return silence;
}

static void look(struct support *s)
{
    node_id now[LIVE_PEERS_MAX];
    u64 turns = parts_turns(s->host->parts);

    if (turns == s->turns_seen) return; /* members change by turns */
    s->turns_seen = turns;
    u32 count = collect(s, now);
    for (u32 i = 0; i < s->shared_count; i++)
        if (!contains(now, count, s->shared[i]))
            step(s, (struct live_event){.kind = LIVE_SHARE, .peer = s->shared[i], .shared = false});
    for (u32 i = 0; i < count; i++)
        if (!contains(s->shared, s->shared_count, now[i]))
            step(s, (struct live_event){.kind = LIVE_SHARE, .peer = now[i], .shared = true});
    mem_copy(s->shared, now, count * sizeof now[0]);
    s->shared_count = count;
}

void support_turn(struct support *s, nanos now)
{
    if (now >= s->look_at) {
        s->look_at = now + LOOK_EVERY;
        s->looked_at = now;
        look(s);
    }
    forget_earlier(s, now);
    if (now >= live_deadline(s->live)) step(s, (struct live_event){.kind = LIVE_TICK});
}

nanos support_deadline(const struct support *s)
{
    nanos forget_at = s->writing.lease ? NANOS_NEVER : s->forget_at;
    return u64_min(live_deadline(s->live), u64_min(s->look_at, forget_at));
}
