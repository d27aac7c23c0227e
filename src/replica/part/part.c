/* The door of a partition: creation, frames, jobs, the turn. It decides nothing. */
#include "replica/machine/salvage.h"
#include "replica/part/flow.h"
#include "replica/part/reshape.h"
#include "replica/part/scans.h"
#include "storage/store/gaps.h"
#include "replica/part/transfers.h"

#include "storage/store/size.h"
#include "runtime/env/owners.h"
#include "replica/part/control.h"
#include "replica/part/deltas.h"
#include "replica/part/derived.h"
#include "replica/part/queries.h"

/* Who is alone in a log has rows that no other replica has. Those of a neighbour's directory are
 * not what this one promised. */
static bool is_anothers(const struct part *p)
{
    const struct raft_config *c = p->boot.config;
    return p->options.raft.is_alone && c->count == 1 && c->members[0].node != p->options.self;
}

static bool recounts_after_loss(const struct part *p)
{
    if (!p->machine->ops->loss.lost) return false; /* lost_rows.c */
    return p->options.has_siblings && (!p->host.level || p->host.level(p->host.context) >= SALVAGE_LEVEL);
}

err part_new(struct env *env, struct store *store, struct machine *machine,
             const struct part_options *options, const struct part_host *host, struct part **out)
{
    struct part *p = mem_zalloc(sizeof *p);

    p->env = env;
    p->store = store;
    p->options = *options;
    p->host = *host;
    p->machine = machine;
    part_set_tail_share(p, UINT64_MAX);
    p->sessions = session_table_new();
    prng_init(&p->submit.seeds, env_random(env), options->self);
    members_init(p);
    memory_init(p);
    evict_init(p);
    fetch_init(p);
    catch_up_init(p);
    p->raft = raft_new(&p->options.raft);
    fifo_init(&p->log.staged, sizeof(struct staged));
    fifo_init(&p->log.held, sizeof(struct held));
    fifo_init(&p->ahead.answers, sizeof(struct late));
    fifo_init(&p->work.killers, sizeof(struct part_request));
    fifo_init(&p->submit.queue, sizeof(struct queued));
    fifo_init(&p->submit.pending, sizeof(struct pending));
    fifo_init(&p->read.ready, sizeof(struct queued));
    fifo_init(&p->read.waits, sizeof(struct queued));
    fifo_init(&p->read.aside, sizeof(struct queued));
    fifo_init(&p->read.behind, sizeof(struct queued));
    fifo_init(&p->follow.reads, sizeof(struct queued));
    buf_init(&p->apply.reply, 0);
    buf_init(&p->read.reply, 0);
    p->joins = !options->members || options->members->count == 0;
    p->boot.config = mem_zalloc(sizeof *p->boot.config);
    if (!p->joins) *p->boot.config = *options->members;
    p->options.members = NULL;
    files_attach(p);
    err e = boot_load_marker(p, p->boot.config);
    if (!e && is_anothers(p)) e = ERR_WRONG_IDENTITY;
    p->loss.is_damaged = store_has_gaps(store) && p->checkpoint.marker.index;
    if (!e && p->options.has_lost_rows && recounts_after_loss(p)) e = boot_recount(p, p->boot.config);
    if (e) {
        part_free(p);
        return e;
    }
    *out = p;
    return OK;
}

static void drop_queued(struct fifo *f)
{
    for (size_t i = 0; i < f->count; i++) rcbuf_unref(((struct queued *)fifo_at(f, i))->req.entry);
    fifo_done(f);
}

void part_free(struct part *p)
{
    if (!p) return;
    part_cancel_turn(p);
    mem_free(p->preempt.read);
    err lost = work_forget(p); /* with the process, and the next start has the log */
    (void)lost;
    work_drop_killers(p);
    checkpoint_found_space(p);
    flow_free(p);
    shipping_free(p);
    catch_up_free(p);
    part_cut_end(p);
    waits_free(p);
    locked_free(p);
    track_free(p);
    ahead_free(p);
    tracing_free(p);
    scans_free(p);
    part_end_load_sample(p);
    if (p->checkpoint.running) {
        err ignored = store_checkpoint_done(p->checkpoint.running);
        (void)ignored; /* going down: whatever it wrote is found at the next start */
    }
    for (u64 i = 0; i < p->boot.count; i++) rcbuf_unref(p->boot.entries[p->boot.start + i].data);
    mem_free(p->boot.entries);
    mem_free(p->boot.config);
    drop_queued(&p->submit.queue);
    drop_queued(&p->read.ready);
    drop_queued(&p->read.waits);
    drop_queued(&p->read.aside);
    drop_queued(&p->read.behind);
    drop_queued(&p->follow.reads);
    fifo_done(&p->submit.pending);
    fifo_done(&p->fetch.entries);
    fifo_done(&p->log.staged);
    fifo_done(&p->log.held);
    memory_done(p);
    evict_done(p);
    buf_done(&p->apply.reply);
    buf_done(&p->work.reply);
    buf_done(&p->told);
    buf_done(&p->feed.bytes);
    buf_done(&p->read.reply);
    raft_free(p->raft);
    mem_free(p->scratch);
    session_table_free(p->sessions);
    transfers_free(p);
    files_detach(p);
    p->machine->ops->free(p->machine);
    buf_done(&p->split.rows);
    mem_free(p);
}

/* A machine with segment files never splits. The search visits every store of the node, which for
 * each new partition of a large topic would take quadratic time. */
bool part_shares_block(const struct part *p)
{
    return !p->machine->ops->files && store_block_is_shared(p->store);
}

/* A replica that joins, or a founding one that comes late, on a node where others have rows of this partition's ids: the log from
 * its beginning knows nothing of that. */
static bool needs_snapshot(const struct part *p)
{
    bool is_new = part_is_empty(p) && (p->joins || raft_last(p->raft).index == 0);

    if (is_new && !part_gathered(p)) return true; /* not yet, in any case */
    return is_new && part_shares_block(p) && !MUTANT(joins_beside_the_child_by_log);
}

/* An answer is a promise. Until the leader's node has said how much silence it counts on, the message is as good as lost. */
static bool may_answer(struct part *p, node_id node, struct raft_message *m)
{
    if (m->kind != RAFT_APPEND || !p->host.silence) return true;
    m->append.silence = p->host.silence(p->host.context, node);
    return m->append.silence != 0;
}

static err on_raft_frame(struct part *p, node_id node, replica_id from, str body)
{
    struct raft_message m;

    err e = raft_message_decode(body, &m);
    if (e) return e;
    if (m.from != from || m.to != p->options.replica) {
        raft_message_done(&m);
        return ERR_MALFORMED;
    }
    bool by_snapshot = m.kind == RAFT_APPEND && m.append.count &&
                       needs_snapshot(p); /* it comes when the leader's log has been cut */
    if (by_snapshot || !may_answer(p, node, &m)) {
        raft_message_done(&m);
        return OK;
    }
    struct raft_event ev = {.kind = RAFT_RECEIVED, .message = &m};
    bool installs = p->shipping.in.committing && !MUTANT(commit_beside_an_install);
    if (installs && m.kind == RAFT_APPEND)
        m.append.commit = 0; /* what is being installed is about to be more than that */
    boot_before_healing(p, &m);
    log_step_or_fail(p, &ev);
    raft_message_done(&m);
    return OK;
}

err part_on_frame(struct part *p, node_id from, const struct frame *f, str body)
{
    if (LIKELY(!p->preempt.defers)) return part_take_frame(p, from, f, body);
    preempt_defer_frame(p, from, f, body);
    return OK;
}

err part_take_frame(struct part *p, node_id from, const struct frame *f, str body)
{
    replica_id sender;

    p->now = env_mono(p->env);
    if (p->merge.absorbed || !members_accept(p, from, f, &sender)) return OK;
    switch (f->type) {
    case FRAME_RAFT: return on_raft_frame(p, from, sender, body);
    case FRAME_TRACE: return tracing_on_frame(p, body);
    case FRAME_READ_INDEX: follow_on_asked(p, sender, f); return OK;
    case FRAME_READ_INDEX_REPLY: return follow_on_index(p, sender, f, body);
    case FRAME_SNAPSHOT_CHUNK: return shipping_on_chunk(p, sender, body);
    case FRAME_SNAPSHOT_ACK: return shipping_on_ack(p, sender, body);
    case FRAME_RECORDS_REQUEST:
    case FRAME_RECORDS: return transfers_on_frame(p, sender, f, body);
    default: return OK; /* a newer program's, which can do without an answer from this one */
    }
}

bool part_involves(const struct part *p, node_id node)
{
    /* Clients of any node may wait or track keys here, and a suspended turn queues any node's frames. */
    if (p->preempt.defers || p->waits || p->track) return true;
    const struct raft_config *c = raft_config(p->raft);
    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].node == node) return true;
    return false;
}

void part_on_peer_lost(struct part *p, node_id peer, bool restarted)
{
    (p->preempt.defers ? preempt_defer_loss : part_take_loss)(p, peer, restarted);
}

void part_take_loss(struct part *p, node_id peer, bool restarted)
{
    p->now = env_mono(p->env);
    members_on_peer_lost(p, peer, restarted);
    waits_on_peer_lost(p, peer);
    track_on_peer_lost(p, peer, restarted);
}

void part_on_founding(struct part *p)
{
    part_finish_turn(p);
    struct raft_event ev = {.kind = RAFT_FOUNDING};

    p->now = env_mono(p->env);
    log_step_or_fail(p, &ev);
}

static void watch_space(struct part *p)
{
    bool full = p->log_full || p->space.is_spared || checkpoint_lacks_space(p);
    struct raft_event ev = {.kind = RAFT_DISK_FULL, .full = full};

    if (full == p->disk_full) return;
    if (!p->log_full && !p->space.is_spared)
        p->host.log(p->host.context, full ? LOG_ERROR : LOG_INFO,
                    full ? "no space for checkpoints: read-only until space returns"
                         : "space again: writes resume");
    p->disk_full = full;
    log_step_or_fail(p, &ev);
}

bool part_is_full(const struct part *p)
{
    return p->disk_full;
}

void part_on_disk_full(struct part *p, bool full)
{
    part_finish_turn(p);
    p->now = env_mono(p->env);
    p->log_full = full;
    watch_space(p);
}

static bool clock_is_wrong(const struct part *p, node_id node)
{
    return p->host.clock_is_wrong && p->host.clock_is_wrong(p->host.context, node);
}

bool part_disk_is_slow(const struct part *p, node_id node)
{
    return p->host.disk_is_slow && p->host.disk_is_slow(p->host.context, node);
}

replica_id part_successor(const struct part *p, bool any_disk)
{
    replica_id best = 0;
    u64 best_match = 0;
    nanos best_heard = 0; /* of two who have as much, the one that surely lives */

    const struct raft_config *c = raft_config(p->raft);
    for (u32 i = 0; i < c->count; i++) {
        struct raft_peer_status s;
        replica_id id = c->members[i].id;
        if (!(c->members[i].roles & RAFT_VOTER) || !raft_peer_status(p->raft, id, &s)) continue;
        if (clock_is_wrong(p, c->members[i].node)) continue;
        if (!any_disk && part_disk_is_slow(p, c->members[i].node)) continue;
        if (s.state != 1 || s.match < best_match || (s.match == best_match && s.heard_at < best_heard)) continue;
        best = id;
        best_match = s.match;
        best_heard = s.heard_at;
    }
    return best;
}

void part_resign(struct part *p)
{
    replica_id best = part_successor(p, false);

    if (!best) best = part_successor(p, true);
    if (best && raft_is_leader(p->raft)) part_transfer(p, best);
}

void part_transfer(struct part *p, replica_id to)
{
    part_finish_turn(p);
    struct raft_event ev = {.kind = RAFT_TRANSFER, .peer = to};

    if (clock_is_wrong(p, members_node(p, to))) return; /* it would hand leadership back */
    p->now = env_mono(p->env);
    err e = log_step(p, &ev);
    (void)e; /* refused: not leader any more, or who is meant cannot lead; whoever wanted it looks again */
}

err part_on_job(struct part *p, struct env_job *job)
{
    return preempt_takes_job(p, job) ? OK : part_take_job(p, job);
}

err part_take_job(struct part *p, struct env_job *job)
{
    p->now = env_mono(p->env);
    if (catch_up_takes_job(p, job)) return OK;
    if (job->is_read) {
        if (!store_fetch_done(p->store, job)) env_job_submit(p->env, job);
        return OK;
    }
    if (checkpoint_owns(p, job)) return checkpoint_on_job(p);
    assert(shipping_owns(p, job));
    return shipping_on_job(p);
}

static bool tick_is_due(const struct part *p)
{
    return p->now >= raft_deadline(p->raft) && !members_is_silent(p);
}

static err step_raft(struct part *p)
{
    err e = p->failed;

    if (!e) e = log_advance(p);
    if (UNLIKELY(p->flow != NULL) && !e) flow_resume(p);
    if (!e && tick_is_due(p)) {
        struct raft_event ev = {.kind = RAFT_TICK};
        log_step_or_fail(p, &ev);
    }
    return e;
}

nanos part_control(struct part *p)
{
    if (p->preempt.defers) return NANOS_NEVER;
    p->now = env_mono(p->env);
    if (p->merge.absorbed || step_raft(p) || members_is_silent(p)) return NANOS_NEVER;
    return raft_deadline(p->raft);
}

void part_set_owner(struct part *p, struct owner *o)
{
    if (o != p->owner) flow_free(p);
    p->owner = o;
}

bool part_has_only_background(const struct part *p) { return p->has_only_background; }

/* Its neighbour has taken it in: it only waits to be freed. */
static err absorbed_turn(struct part *p, bool *more)
{
    submit_refuse_all(p, PART_WRONG_PLACE);
    track_turn(p);
    checkpoint_start_held(p);
    if (store_tidy(p->store, 256)) *more = true;
    return p->failed;
}

/* Nothing here looks at the machine's state, which is half changed. */
static err turn_beside_work(struct part *p)
{
    work_turn(p);
    checkpoint_start_held(p);
    read_turn_beside_work(p);
    err e = shipping_turn(p);
    if (e) return e;
    catch_up_turn(p);
    waits_turn(p);
    track_turn(p); /* answers of writes before it may wait for clients with copies */
    return p->failed;
}

static err turn(struct part *p, bool *more)
{
    p->read.bytes = 0;
    p->read.direct_at = 0;
    if (p->merge.absorbed) return absorbed_turn(p, more);
    p->has_txns = machine_oldest_txn(p->machine);
    p->has_only_background = false;
    err e = step_raft(p);
    if (p->owner && (p->submit.queue.count || p->follow.reads.count || p->apply.applied < p->apply.target))
        owner_note_active(p->owner, p->now);
    if (!e) watch_space(p);
    if (!e) memory_turn(p);
    cut_turn(p);
    if (!e) e = fetch_for_reads(p, &p->submit.queue);
    if (!e) e = fetch_for_reads(p, &p->follow.reads);
    if (!e) e = submit_turn(p, more);
    if (e) return e;
    if (UNLIKELY(p->flow != NULL)) flow_end_turn(p);
    e = fetch_for_entries(p);
    if (e) return e;
    fetch_submit(p);
    if (!p->shipping.in.committing) e = apply_turn(p, more);
    if (UNLIKELY(p->deltas.tick == DELTAS_PENDING) && !e) deltas_propose(p, more);
    if (UNLIKELY(p->work.entry)) return e ? e : turn_beside_work(p);
    bool held = read_holds_apply(p);
    if (!e && !p->shipping.in.committing) e = follow_turn(p); /* before: what the leader answers itself goes on there */
    if (!e) e = read_turn(p);
    if (p->read.walking || p->read.aside.count || read_has_read_much(p)) *more = true;
    if (held && !read_holds_apply(p)) { /* the next turn's reads would hold the entries back again */
        *more = true;
        if (!e && p->apply.applied < p->apply.target && !p->shipping.in.committing) e = apply_turn(p, more);
        if (UNLIKELY(p->work.entry)) return e ? e : turn_beside_work(p);
    }
    if (!e && UNLIKELY(p->scans != NULL)) e = scans_turn(p);
    bool derives = false;
    if (!e) e = derived_turn(p, &derives);
    if (!e && UNLIKELY(p->space.has_quota)) e = space_count_usage(p, more);
    if (!e && p->files.segments) e = files_turn(p, more);
    if (!e) e = checkpoint_turn(p);
    if (!e && p->files.segments) transfers_turn(p);
    if (!e) e = shipping_turn(p);
    if (!e) catch_up_turn(p);
    if (!e) split_turn(p);
    if (!e) merge_turn(p);
    if (!e) waits_turn(p);
    if (!e) track_turn(p);
    if (!e && UNLIKELY(p->has_txns) && p->host.on_txns && raft_is_leader(p->raft)) p->host.on_txns(p->host.context, p->options.id);
    if (!e && store_tidy(p->store, 256)) *more = true;
    p->has_only_background = derives && !*more && derived_is_behind(p);
    *more |= derives;
    return e ? e : p->failed;
}

err part_turn(struct part *p, bool *more)
{
    p->now = env_mono(p->env);
    if (UNLIKELY(p->work.ready_at)) p->work.descheduled += p->now - p->work.ready_at;
    err e = preempt_turn(p, turn, more);
    p->work.ready_at = UNLIKELY(p->work.entry) && *more ? env_mono(p->env) : 0;
    return e;
}

nanos part_deadline(const struct part *p)
{
    if (p->merge.absorbed || p->preempt.defers) return NANOS_NEVER;
    if (UNLIKELY(p->work.entry)) /* the rest waits for its end */
        return u64_max(p->now + NANOS_MS, u64_min(raft_deadline(p->raft), p->now + 5 * NANOS_MS));
    nanos at = u64_min(shipping_deadline(p), cut_deadline(p));
    bool wants_checkpoint = (p->checkpoint.wanted || p->checkpoint.pressed) &&
                            p->apply.applied > p->checkpoint.marker.index && !p->checkpoint.running;
    wants_checkpoint |= !p->checkpoint.running && derived_wants_checkpoint(p);
    bool held = p->apply.applied < p->apply.target && !p->shipping.in.committing; /* by a job, or a neighbour */
    if (UNLIKELY(p->past.bound_us) && held && p->past.due_at > p->now) {
        at = u64_min(at, p->past.due_at);
        held = false;
    }
    if (held || p->split.child || p->merge.right || wants_checkpoint || p->merge.waits || p->merge.waiter.number ||
        (p->merge.at <= p->checkpoint.marker.index && raft_first(p->raft).index < p->merge.at))
        at = u64_min(at, p->now + 5 * NANOS_MS);
    if (!members_is_silent(p)) at = u64_min(at, raft_deadline(p->raft));

    if (p->apply.applied > p->checkpoint.marker.index && !p->checkpoint.running &&
        !p->shipping.in.committing)
        at = u64_min(at, u64_max(p->checkpoint.last_at + p->options.checkpoint_every,
                                 p->checkpoint.retry_at));
    if (raft_is_leader(p->raft)) at = u64_min(at, u64_min(u64_min(p->sweep.next_at, p->evict.next_at), u64_min(stamp_deadline(p), past_deadline(p))));
    at = u64_min(at, u64_min(follow_deadline(p), u64_min(waits_deadline(p), track_deadline(p))));
    at = u64_min(at, u64_min(locked_deadline(p), catch_up_deadline(p)));
    if (p->files.segments) at = u64_min(at, u64_min(files_deadline(p), checkpoint_files_due_at(p)));
    if (UNLIKELY(p->transfers)) at = u64_min(at, transfers_deadline(p));
    if (p->submit.queue.count || p->read.ready.count || p->read.waits.count)
        at = u64_min(at, p->now + 10 * NANOS_MS);
    return at;
}

bool part_waits_for_log(const struct part *p)
{
    return p->log.staged.count || p->log.held.count || p->shipping.in.waiting ||
           (p->checkpoint.held && p->checkpoint.wait_lsn > wal_durable(p->wal));
}

u64 part_id(const struct part *p)
{
    return p->options.id;
}
struct raft *part_raft(struct part *p)
{
    return p->raft;
}
struct store *part_store(struct part *p)
{
    return p->store;
}
u64 part_applied(const struct part *p)
{
    return p->apply.applied;
}
u64 part_durable(const struct part *p)
{
    return u64_min(p->apply.applied, raft_durable(p->raft));
}
u64 part_last_index(const struct part *p)
{
    return raft_last(p->raft).index;
}
u64 part_marker(const struct part *p)
{
    return p->checkpoint.marker.index;
}
const struct part_options *part_options(const struct part *p)
{
    return &p->options;
}
const struct part_stats *part_stats(struct part *p)
{
    p->stats.sessions = session_count(p->sessions);
    p->stats.client_sessions = session_clients(p->sessions);
    p->stats.queries = queries_running(p);
    p->stats.waits = waits_count(p);
    p->stats.reply_bytes = session_large_bytes(p->sessions);
    p->stats.wait_bytes = waits_bytes(p);
    p->stats.held_bytes = track_held_bytes(p);
    members_count(p);
    return &p->stats;
}
bool part_may_be_freed(const struct part *p)
{
    if (p->preempt.turn || p->preempt.read) return false;
    if (p->files.segments && segments_is_busy(p->files.segments)) return false;
    return !p->checkpoint.running && !p->shipping.in.committing && !catch_up_is_reading(p) &&
           !store_checkpoint_running(p->store) && !store_is_fetching(p->store, UINT64_MAX);
}

bool part_gathered(const struct part *p) { return !p->host.gathered || p->host.gathered(p->host.context); }

bool part_may_settle(const struct part *p)
{
    return !p->preempt.turn && !p->work.entry && !p->read.walking && !p->read.aside.count;
}

void part_hurry(struct part *p) { p->read.no_more = true; }

bool part_meets_others(const struct part *p)
{
    bool splits = p->split.child, merges = part_is_frozen(p) || p->merge.waits || p->merge.right || p->merge.looks_back;

    return splits || merges || p->merge.waiter.number || p->shipping.in.install || part_is_empty(p);
}

bool part_is_by_itself(const struct part *p)
{
    if (part_meets_others(p) || p->shipping.out || p->cut.state != PART_CUT_NONE) return false;
    if (catch_up_is_active(p) || p->files.segments || derived_awaits_space(p)) return false;
    return !p->track && !feed_wants(&p->feed, FEED_NOTICE) && !members_is_silent(p) && !part_is_damaged(p);
}

static void own_entries(struct fifo *f)
{
    for (size_t i = 0; i < f->count; i++) {
        struct queued *q = fifo_at(f, i);
        q->req.entry = rcbuf_own(q->req.entry);
    }
}

void part_settle(struct part *p, struct env *env, const struct part_host *host, struct wal *wal, u64 lsn)
{
    struct fifo *const queues[] = {&p->submit.queue, &p->read.ready, &p->read.waits, &p->follow.reads};

    assert(part_may_settle(p));
    part_set_owner(p, NULL);
    p->env = env;
    p->host = *host;
    p->wal = wal;
    for (size_t i = 0; i < p->log.staged.count; i++) ((struct staged *)fifo_at(&p->log.staged, i))->lsn = lsn;
    for (size_t i = 0; i < p->log.held.count; i++) ((struct held *)fifo_at(&p->log.held, i))->lsn = lsn;
    p->checkpoint.wait_lsn = lsn;
    p->read.no_more = p->work.is_given_up = false;
    p->work.gives_up_at = 0;
    p->log.durable_seen = UINT64_MAX; /* of the other log */
    raft_own_entries(p->raft);
    for (u32 i = 0; i < ARRAY_LEN(queues); i++) own_entries(queues[i]);
    locked_own_entries(p);
}

struct machine *part_machine(struct part *p)
{
    return p->machine;
}

err part_digest(struct part *p, u64 *out)
{
    part_finish_turn(p);
    return p->machine->ops->digest(p->machine, out);
}

u64 part_bytes(const struct part *p)
{
    u64 counted = p->machine->ops->bytes ? p->machine->ops->bytes(p->machine) : 0;

    return counted == UINT64_MAX ? store_disk_bytes(p->store) : counted;
}

u64 part_disk_bytes(const struct part *p)
{
    return part_segments(p) ? part_bytes(p) : store_disk_bytes(p->store);
}

bool part_is_damaged(const struct part *p)
{
    return raft_hard_state(p->raft)->impaired;
}

bool part_is_blank(const struct part *p)
{
    return raft_last(p->raft).index == 0 && p->checkpoint.marker.index == 0 && !p->had_entries;
}

void part_observe(struct part *p, part_observer_fn fn, void *context)
{
    p->observer = fn;
    p->observer_context = context;
}

bool part_is_empty(const struct part *p)
{
    return p->checkpoint.marker.index == 0 && p->apply.applied == 0;
}
