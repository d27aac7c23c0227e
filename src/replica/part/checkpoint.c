/* Checkpoints: freeze the front table's dirty rows at the applied index together with the marker
 * and the sessions that changed, write them off the reactor, then let the log go. Marker <= durable
 * holds because the job waits for the log: with entries that count in memory what is applied may not be durable yet.
 * The job also waits until the machine's segment files are synced, because its rows list them. */
#include "replica/part/checkpoint_times.h"
#include "replica/part/files.h"
#include "replica/part/transfers.h"
#include "replica/part/derived.h"

#define LOG_PAUSE   NANOS_SEC
#define FILES_PAUSE (200 * NANOS_MS) /* between checkpoints that only a change of files asks for */
#define DERIVED_PAUSE (10 * NANOS_MS) /* in which a split, a merge or a snapshot can begin */
#define FORGET_WAIT (5 * NANOS_SEC)   /* for members that are a little behind */

struct local_rows { /* keys and values live in one buffer until the store has copied them */
    struct part *part;
    struct kvs_row *rows;
    struct {
        size_t key_at, key_len, value_at, value_len;
        bool is_delete;
    } * places;
    u32 count, cap;
    struct buf bytes;
};

static void add_row_of(struct local_rows *l, u64 part, u8 kind, str sub, str value, bool is_delete)
{
    l->places = mem_grow(l->places, l->count, &l->cap, sizeof *l->places);
    size_t key_at = l->bytes.len;
    store_local_key(part, kind, sub, &l->bytes);
    size_t value_at = l->bytes.len;
    buf_append_str(&l->bytes, value);
    l->places[l->count].key_at = key_at;
    l->places[l->count].key_len = value_at - key_at;
    l->places[l->count].value_at = value_at;
    l->places[l->count].value_len = value.len;
    l->places[l->count++].is_delete = is_delete;
}

static void add_row(struct local_rows *l, u8 kind, str sub, str value, bool is_delete)
{
    add_row_of(l, l->part->options.id, kind, sub, value, is_delete);
}

static void add_childs(void *context, u64 part, u8 kind, str sub, str value)
{
    add_row_of(context, part, kind, sub, value, false);
}

static void add_session(void *context, str id, str value)
{
    add_row(context, ROW_SESSION, id, value, value.at == NULL);
}

static void add_machines(void *context, str key, str value)
{
    add_row(context, ROW_MACHINE, key, value, value.at == NULL);
}

static void add_segments(void *context, u8 kind, str sub, str value)
{
    add_row(context, kind, sub, value, value.at == NULL);
}

struct store_checkpoint *checkpoint_freeze_rows(struct part *p)
{
    struct local_rows l = {.part = p};
    struct buf marker;

    assert(!p->checkpoint.running);
    p->checkpoint.pressed = false;
    buf_init(&l.bytes, 0);
    buf_init(&marker, 0);
    marker_encode(p, &marker);
    add_row(&l, ROW_MARKER, str_from("", 0), buf_str(&marker), false);
    if (!MUTANT(checkpoint_without_sessions))
        session_each_changed(p->sessions, false, add_session, &l);
    if (p->machine->ops->local_rows)
        p->machine->ops->local_rows->each(p->machine, MACHINE_ROWS_CHANGED, add_machines, &l);
    if (p->files.segments) segments_freeze(p->files.segments, add_segments, &l);
    split_add_rows(p, add_childs, &l);
    l.rows = mem_zalloc_array(l.count, sizeof *l.rows);
    for (size_t i = 0; i < l.count; i++)
        l.rows[i] = (struct kvs_row){
            .key = str_from(buf_bytes(&l.bytes) + l.places[i].key_at, l.places[i].key_len),
            .value = str_from(buf_bytes(&l.bytes) + l.places[i].value_at, l.places[i].value_len),
            .is_delete = l.places[i].is_delete,
        };
    struct store_checkpoint *frozen = store_freeze(p->store, l.rows, l.count);
    buf_done(&marker);
    buf_done(&l.bytes);
    mem_free(l.places);
    mem_free(l.rows);
    return frozen;
}

static void freeze(struct part *p)
{
    p->checkpoint.running_pos = (struct log_pos){p->apply.applied_term, p->apply.applied};
    p->checkpoint.frozen_at = p->now;
    p->checkpoint.running_bytes = raft_log_bytes(p->raft);
    p->checkpoint.running = checkpoint_freeze_rows(p);
    cut_on_freeze(p);
    if (MUTANT(log_released_before_checkpoint))
        wal_release(p->wal, p->options.id, p->apply.applied);
    p->checkpoint.running->job.owner = p;
    bool is_ahead = raft_durable(p->raft) < p->apply.applied && !MUTANT(checkpoint_ahead_of_log);
    p->checkpoint.wait_lsn = is_ahead ? wal_staged(p->wal) : 0;
    p->checkpoint.running->job.result = ERR_CANCELLED; /* until it has run */
    p->checkpoint.held = true;
    checkpoint_start_held(p);
}

void checkpoint_start_held(struct part *p)
{
    if (LIKELY(!p->checkpoint.held) || wal_durable(p->wal) < p->checkpoint.wait_lsn) return;
    err synced = p->files.segments ? segments_synced(p->files.segments) : OK;
    if (synced == ERR_WOULD_BLOCK) return;
    p->checkpoint.held = false;
    if (!synced) {
        env_job_submit(p->env, &p->checkpoint.running->job);
        return;
    }
    p->checkpoint.running->job.result = synced;
    err e = checkpoint_on_job(p);
    if (!p->failed) p->failed = e;
}

nanos checkpoint_files_due_at(const struct part *p)
{
    const struct segments *s = p->files.segments;

    if (!s || !p->apply.applied || p->checkpoint.running || p->shipping.in.committing) return NANOS_NEVER;
    if (!segments_wants_checkpoint(s) && !segments_lacks_space(s)) return NANOS_NEVER;
    return u64_max(p->checkpoint.last_at + FILES_PAUSE, p->checkpoint.retry_at);
}

/* What the next start reads into memory, to carry it out again. */
static u64 bytes_since_marker(const struct part *p)
{
    u64 now = raft_log_bytes(p->raft); /* less after a truncation */

    return now > p->checkpoint.marker_bytes ? now - p->checkpoint.marker_bytes : 0;
}

u64 part_tail_demand(const struct part *p)
{
    return u64_max(raft_tail_bytes(p->raft), bytes_since_marker(p) / 2);
}

void part_set_tail_share(struct part *p, u64 bytes) { p->checkpoint.tail_share = bytes; }

/* A follower needs the entries written while its snapshot travels, or it needs snapshots for ever. Four travel to a node at a time. */
static u64 tail_share(const struct part *p)
{
    u64 least = p->now < p->shipping.catch_up_until ? p->options.raft.tail_bytes_max / 4 : 0;
    return u64_max(p->checkpoint.tail_share, least);
}

u64 checkpoint_keep_bytes(const struct part *p)
{
    return u64_min(p->options.log_bytes_keep, tail_share(p) / 8);
}

bool checkpoint_tail_exceeds(const struct part *p, u32 shares)
{
    return raft_tail_bytes(p->raft) / shares > tail_share(p);
}

/* The log has other partitions' entries, too: what keeps it long may not be here, and one checkpoint after the other would not help. */
static bool log_is_too_long(const struct part *p)
{
    return wal_bytes_live(p->wal) > p->options.wal_bytes_max && p->now >= p->checkpoint.last_at + LOG_PAUSE;
}

static bool is_due(const struct part *p)
{
    bool installs = p->shipping.in.committing && !MUTANT(checkpoint_beside_an_install);
    if (p->checkpoint.running || installs || p->now < p->checkpoint.retry_at) return false;
    if (split_holds_checkpoints(p) || store_has_moments(p->store)) return false;
    if (UNLIKELY(p->files.segments) && p->now >= checkpoint_files_due_at(p)) return true;
    if (derived_wants_checkpoint(p) && !store_checkpoint_running(p->store) && p->now >= p->checkpoint.last_at + DERIVED_PAUSE)
        return true;
    if (p->apply.applied == p->checkpoint.marker.index) return false;
    if (cut_wants_checkpoint(p) || store_wants_reclaim(p->store)) return true;
    if (p->checkpoint.marker.index < p->checkpoint.at_least && p->apply.applied >= p->checkpoint.at_least) return true;
    if (p->checkpoint.wanted || p->checkpoint.pressed || p->checkpoint.stopping || p->checkpoint.no_space) return true;
    return store_dirty_bytes(p->store) >= p->options.checkpoint_dirty_bytes ||
           p->now >= p->checkpoint.last_at + p->options.checkpoint_every ||
           log_is_too_long(p) ||
           bytes_since_marker(p) > 12 * checkpoint_keep_bytes(p) ||
           raft_tail_bytes(p->raft) > 6 * checkpoint_keep_bytes(p);
}

static void compact(struct part *p, u64 to)
{
    if (to <= raft_first(p->raft).index) return;
    struct raft_event ev = {.kind = RAFT_COMPACT, .index = to, .stored_from = catch_up_stored_from(p)};
    log_step_or_fail(p, &ev);
}

/* Up to which entry the oldest may go, so that `keep` bytes of the newest stay. */
static u64 cut_place(const struct part *p, u64 limit, u64 floor, u64 keep)
{
    u64 to = raft_first(p->raft).index, bytes = raft_tail_bytes(p->raft);

    while (to < limit && (to < floor || bytes > keep)) {
        const struct raft_entry *e = raft_entry_at(p->raft, ++to);
        bytes -= u64_min(bytes, e->data ? e->data->len : 0);
    }
    return to;
}

/* What every member has on disk leaves memory before it is in a checkpoint: from here it is read at a start only, out of the
 * log. A few stay, for one whose last writes a crash has torn. Who needs more gets it from disk (catch_up.c) or a snapshot. If checkpoints
 * lag behind, entries stay, and with them the limit on what the next start has to read. */
static void drop_shared(struct part *p)
{
    u64 keep = u64_min(checkpoint_keep_bytes(p) / 4, p->options.raft.inflight_bytes_max / 2);

    if (raft_tail_bytes(p->raft) <= 2 * keep || bytes_since_marker(p) > 16 * p->options.log_bytes_keep) return;
    if (bytes_since_marker(p) / 4 > tail_share(p)) return;
    u64 limit = u64_min(u64_min(raft_shared(p->raft), raft_durable(p->raft)), u64_min(p->apply.reported, shipping_pins(p)));
    compact(p, cut_place(p, limit, 0, keep));
}

static bool may_forget(const struct part *p)
{
    u64 to = p->checkpoint.forget_to;

    if (raft_first(p->raft).index >= to || u64_min(p->checkpoint.marker.index, p->apply.reported) < to) return false;
    return !raft_is_leader(p->raft) || raft_shared(p->raft) >= to || p->now >= p->checkpoint.forget_at;
}

void part_forget_log(struct part *p, u64 index)
{
    p->checkpoint.forget_to = index;
    p->checkpoint.forget_at = env_mono(p->env) + FORGET_WAIT;
    p->checkpoint.at_least = u64_max(p->checkpoint.at_least, index);
}

bool part_has_forgotten_log(const struct part *p)
{
    return u64_min(p->checkpoint.marker.index, raft_first(p->raft).index) >= p->checkpoint.forget_to &&
           !derived_is_behind(p);
}

bool part_files_are_checkpointed(const struct part *p)
{
    if (p->shipping.in.install || p->checkpoint.running) return false;
    if (p->transfers && p->transfers->pull.state != PULL_NONE) return false;
    return !p->files.segments || !p->apply.applied || !segments_wants_checkpoint(p->files.segments);
}

/* store_freeze would settle the rows of the previous checkpoint all at once. */
static bool has_settled(struct part *p)
{
    enum { ROWS_PER_TURN = 1024 };

    if (store_checkpoint_running(p->store)) store_tidy(p->store, ROWS_PER_TURN);
    if (!store_checkpoint_running(p->store) || !p->host.wake) return true;
    p->host.wake(p->host.context, p->options.id);
    return false;
}

err checkpoint_turn(struct part *p)
{
    checkpoint_start_held(p);
    drop_shared(p); /* first: after a cut of the share it may save a checkpoint */
    if (is_due(p) && has_settled(p) && (!store_drops_among_others(p->store) || part_gathered(p))) freeze(p);
    /* What a snapshot under way has kept may go when it ends, though nothing new is checkpointed.
     */
    if (p->checkpoint.wanted || raft_tail_bytes(p->raft) > 6 * checkpoint_keep_bytes(p)) checkpoint_compact(p);
    if (UNLIKELY(p->checkpoint.forget_to) && may_forget(p)) compact(p, p->checkpoint.forget_to);
    renew_turn(p);
    return OK;
}

bool checkpoint_owns(const struct part *p, const struct env_job *job)
{
    return p->checkpoint.running && &p->checkpoint.running->job == job;
}

/* Drop entries the store holds durably, but keep some for followers that are a little behind, and
 * what a running snapshot transfer still needs, unless a write waits for that room. */
void checkpoint_compact(struct part *p)
{
    u64 limit = p->checkpoint.marker.index, most = p->options.raft.tail_bytes_max;
    u64 keep = u64_min(checkpoint_keep_bytes(p), most - u64_min(most, p->checkpoint.wanted_bytes));

    if (raft_tail_bytes(p->raft) <= 7 * p->options.log_bytes_keep && !p->checkpoint.wanted) limit = u64_min(limit, shipping_pins(p));
    p->checkpoint.wanted = false; /* who still finds no room says so again */
    p->checkpoint.wanted_bytes = 0;
    u64 floor = u64_min(merge_log_floor(p), p->apply.reported);
    limit = u64_max(u64_min(limit, p->apply.reported), floor);
    compact(p, cut_place(p, limit, floor, keep));
}

void checkpoint_found_space(struct part *p)
{
    if (p->checkpoint.no_space) wal_hold(p->wal, false);
    p->checkpoint.no_space = false;
}

/* Most groups are at rest by their checkpoint, and there may be thousands: their queues begin anew. Those of the log do
 * at each of its writes. */
static void trim_queues(struct part *p)
{
    fifo_trim(&p->submit.queue);
    fifo_trim(&p->submit.pending);
    fifo_trim(&p->read.ready);
    fifo_trim(&p->read.waits);
    fifo_trim(&p->read.aside);
    fifo_trim(&p->read.behind);
}

err checkpoint_on_job(struct part *p)
{
    struct store_checkpoint *c = p->checkpoint.running;
    struct log_pos pos = p->checkpoint.running_pos;

    p->checkpoint.running = NULL;
    p->checkpoint.last_at = p->now;
    err e = store_checkpoint_done(c);
    if (p->files.segments) segments_thaw(p->files.segments, e == OK);
    if (e == ERR_NO_SPACE) {
        if (!p->checkpoint.no_space)
            p->host.log(
                p->host.context, LOG_ERROR,
                "no space for a checkpoint; it will be retried, and the log is kept until then");
        if (!MUTANT(failed_checkpoint_forgets_sessions)) session_changes_failed(p->sessions);
        if (p->machine->ops->local_rows) p->machine->ops->local_rows->each(p->machine, MACHINE_ROWS_FAILED, NULL, NULL);
        p->checkpoint.retry_at = p->now + NANOS_SEC;
        p->checkpoint.stopping = false;
        if (!p->checkpoint.no_space) wal_hold(p->wal, true); /* or it takes what space there is, and nothing is released */
        p->checkpoint.no_space = true;
        cut_on_checkpoint(p, pos.index, false);
        return OK;
    }
    /* A suspended or merged replica starts the job without a step of Raft after the log write. */
    if (!e && pos.index > raft_durable(p->raft)) e = log_advance(p);
    if (e) return e;
    assert(pos.index > p->checkpoint.marker.index || ((p->files.segments || p->machine->ops->derive) && pos.index == p->checkpoint.marker.index));
    assert(pos.index <= raft_durable(p->raft));
    p->checkpoint.marker = pos;
    p->checkpoint.tells_loss = false;
    p->checkpoint.marker_bytes = p->checkpoint.running_bytes;
    cut_on_checkpoint(p, pos.index, true);
    checkpoint_found_space(p);
    p->stats.checkpoints++;
    timings_add(&p->checkpoint.times, part_us(p->checkpoint.frozen_at, env_mono(p->env)));
    struct wal_frame f = {
        .type = WAL_CKPT, .part = p->options.id, .index = pos.index, .term = (u32)pos.term,
        .repl = p->options.replica};
    wal_stage(p->wal, &f, NULL, 0);
    /* The hard state outlives the files of the log, and names the marker. A full disk's last space is for elections. */
    if (!wal_stats(p->wal)->full) log_stage_hard_state(p, raft_hard_state(p->raft));
    catch_up_retain(p);
    wal_release(p->wal, p->options.id, pos.index);
    split_on_checkpoint(p, pos.index);
    merge_on_checkpoint(p, pos.index);
    checkpoint_compact(p);
    trim_queues(p);
    return OK;
}

/* Half, so that whatever has been taken already finds its place, and no single entry can be too large for the rest. */
bool checkpoint_lacks_space(const struct part *p)
{
    if (UNLIKELY(p->files.segments) && segments_lacks_space(p->files.segments)) return true;
    return p->checkpoint.no_space && (store_dirty_bytes(p->store) > p->options.dirty_bytes_max / 2 ||
                                      raft_tail_bytes(p->raft) > p->options.raft.tail_bytes_max / 2 ||
                                      checkpoint_tail_exceeds(p, 1));
}

const struct timings *part_checkpoint_times(const struct part *p) { return &p->checkpoint.times; }

void part_checkpoint(struct part *p)
{
    p->checkpoint.pressed = true;
}

bool part_stopping(struct part *p)
{
    part_finish_turn(p);
    p->checkpoint.stopping = true;
    part_set_memory(p, false); /* and the next start may know that nothing is in doubt */
    return !raft_is_volatile(p->raft) && !p->checkpoint.running && !p->shipping.in.committing &&
           p->apply.applied == p->checkpoint.marker.index;
}

bool part_stored_members(struct store *store, struct raft_config *out)
{
    struct buf marker = {0};
    bool found = false;

    err e = store_local_get(store, ROW_MARKER, STR(""), &marker, &found);
    struct reader r = reader_of(buf_str(&marker));
    reader_str(&r, 1 + 8 + 8); /* format, index, term */
    str config = reader_str(&r, reader_u32(&r));
    bool good = !e && found && !r.bad && !raft_config_decode(config, out);
    buf_done(&marker);
    return good;
}
