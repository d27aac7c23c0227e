/* A backup's cut through this partition: part.h says why it is one through all of them. */
#include "replica/part/transfers.h"

#include "replica/machine/backup.h"
#include "replica/machine/backup_missing.h"
#include "replica/machine/files.h"
#include "storage/store/derived.h"

#define WRITE_PATIENCE (60 * NANOS_SEC)  /* from the barrier to its checkpoint */
#define READ_PATIENCE  (120 * NANOS_SEC) /* from one piece of rows to the next */
#define DRAIN_FOR      NANOS_SEC         /* after a hold that met an open transaction */
#define SETTLE_WITHIN  (10 * NANOS_MS)
#define STAMP_AHEAD_US 10000000 /* a stamp so far ahead of the time is no group's of this cluster */

struct part_rows {
    struct env *env;
    u64 part, stamp;
    nanos until;
    const struct machine_backup_ops *backup;
    const struct machine_files *files;
    struct buf state; /* the machine's, as of the barrier */
    u64 keys, told; /* that there are at the barrier; that were read */
    struct store_snapshot *snapshot; /* NULL: the checkpoint is not written yet */

    struct { /* of a machine with files */
        struct segment_source *source;
        u64 from; /* of the piece that is being read */
        bool is_reading, is_done, skips_damaged;
        u64 damaged; /* the file that could not be read; 0: none */
        err why;
    } batches;
};

void part_rows_free(struct part_rows *r)
{
    if (!r) return;
    store_snapshot_free(r->snapshot);
    segment_source_free(r->batches.source);
    buf_done(&r->state);
    mem_free(r);
}

static void give_up(struct part *p, enum part_cut_state state)
{
    const struct part_rows *r = p->cut.rows;

    if (r && r->batches.damaged) segments_mark_damaged(p->files.segments, r->batches.damaged, r->batches.why);
    part_rows_free(p->cut.rows);
    p->cut.rows = NULL;
    p->cut.state = state;
}

/* Is a transaction over partitions open, or will it be by an entry before the barrier? Half of one may be in another's rows, and all of it
 * may be known to its client. */
static bool has_open_txn(const struct part *p)
{
    return machine_oldest_txn(p->machine) || log_has_ahead(p, ENTRY_PREPARE);
}

bool part_cut_settle(struct part *p)
{
    if (part_try_finish_turn(p, env_mono(p->env) + SETTLE_WITHIN)) return true;
    p->cut.pause_until = p->now + DRAIN_FOR;
    return false;
}

static bool may_cut(struct part *p)
{
    if (raft_is_leader(p->raft)) part_finish_turn(p);
    p->now = env_mono(p->env);
    if (!p->machine->ops->backup) return false;
    /* The barrier has to find the span that the caller sees now. */
    if (merge_is_frozen(p) || log_has_ahead(p, ENTRY_SPLIT) || log_has_ahead(p, ENTRY_FREEZE)) return false;
    return raft_is_leader(p->raft) && raft_lease_holds(p->raft, p->now) && stamp_is_ready(p) && !merge_holds_stamps(p);
}

bool part_cut_drain(struct part *p, nanos until, bool *is_drained)
{
    bool may = may_cut(p);

    p->cut.drain_until = may ? until : 0;
    if (may) *is_drained = !has_open_txn(p);
    return may;
}

bool part_cut_hold(struct part *p, u64 id, nanos until, u64 *last_hlc)
{
    if (!may_cut(p)) return false;
    if (UNLIKELY(has_open_txn(p)) && !MUTANT(backup_takes_half)) {
        p->cut.drain_until = p->now + DRAIN_FOR;
        return false;
    }
    return part_cut_hold_undrained(p, id, until, last_hlc);
}

bool part_cut_hold_undrained(struct part *p, u64 id, nanos until, u64 *last_hlc)
{
    if (!may_cut(p)) return false;
    give_up(p, PART_CUT_HELD);
    p->cut.id = id;
    p->cut.until = until;
    p->cut.term = raft_term(p->raft);
    /* Groups compare their stamps by the time they tell: one log may be ahead of it, and must not take the others along. No
     * earlier than now: a cluster in which nothing was written has a stamp as well. */
    u64 last = stamp_last_hlc(p);
    p->cut.lead = hlc_from_us(stamp_lead_us(p));
    *last_hlc = u64_max(last - u64_min(last, p->cut.lead), hlc_from_us(stamp_common_us(p)));
    p->cut.held_hlc = *last_hlc + p->cut.lead;
    return true;
}

/* Does the hold stand? */
static bool is_held(const struct part *p)
{
    return p->cut.state == PART_CUT_HELD && p->now < p->cut.until && raft_is_leader(p->raft) &&
           raft_term(p->raft) == p->cut.term;
}

bool cut_holds_writes(const struct part *p)
{
    return is_held(p) && !MUTANT(backup_without_hold);
}

bool part_cut_make(struct part *p, u64 id, u64 stamp)
{
    part_finish_turn(p);
    p->now = env_mono(p->env);
    if (!is_held(p) || id != p->cut.id || stamp + p->cut.lead < stamp_last_hlc(p) ||
        hlc_us(stamp) > stamp_common_us(p) + STAMP_AHEAD_US) {
        give_up(p, PART_CUT_FAILED);
        return false;
    }
    /* Only the permanent offset is added. Another node's time may be ahead of ours, and each cut would add that difference again. */
    u64 offset = MUTANT(cuts_push_time_ahead) ? p->cut.lead : hlc_from_us(p->stamp.ahead_us);
    u64 index = ticks_barrier(p, u64_max(stamp + offset, u64_max(p->cut.held_hlc, stamp_last_hlc(p))) + 1);
    p->cut.state = index ? PART_CUT_LOGGED : PART_CUT_FAILED;
    p->cut.stamp = stamp;
    p->cut.index = index;
    p->cut.until = p->now + WRITE_PATIENCE;
    p->cut.frozen = false;
    p->cut.drain_until = p->cut.pause_until = 0;
    return index != 0;
}

void cut_on_applied(struct part *p, u64 index, u64 term)
{
    if (LIKELY(p->cut.state != PART_CUT_LOGGED) || index < p->cut.index) return;
    bool is_barrier = index == p->cut.index && term == p->cut.term;
    p->cut.state = is_barrier && !p->checkpoint.no_space ? PART_CUT_WRITING : PART_CUT_FAILED;
    if (p->cut.state != PART_CUT_WRITING) return;
    struct part_rows *r = p->cut.rows = mem_zalloc(sizeof *r);
    r->env = p->env;
    r->part = p->options.id;
    r->stamp = p->cut.stamp;
    r->backup = p->machine->ops->backup;
    r->files = p->machine->ops->files;
    r->backup->begin(p->machine, &r->state, &r->keys);
}

bool cut_wants_checkpoint(const struct part *p)
{
    return p->cut.state == PART_CUT_WRITING && !p->cut.frozen;
}

/* What comes after the barrier waits until the checkpoint as of it is frozen. */
bool cut_holds_apply(const struct part *p)
{
    if (UNLIKELY(p->now < p->cut.pause_until)) return true;
    if (UNLIKELY(p->now < p->hold.until) && p->apply.applied >= p->hold.last.index) return true;
    return cut_wants_checkpoint(p) && !MUTANT(backup_beyond_its_stamp);
}

void cut_on_freeze(struct part *p)
{
    if (cut_wants_checkpoint(p)) p->cut.frozen = true;
}

static err open_batches(struct part *p)
{
    struct segment_list list = {0};

    if (!p->files.segments) return OK;
    struct segment_user user = transfers_user(p);
    user.wake = NULL; /* the rows may outlive the replica, and their reader asks again */
    err e = files_read_list(p, &list);
    if (!e) p->cut.rows->batches.source = segment_source_new(&user, &list);
    return e;
}

void cut_on_checkpoint(struct part *p, u64 index, bool written)
{
    if (p->cut.state != PART_CUT_WRITING || !p->cut.frozen) return;
    assert(index == p->cut.index || MUTANT(backup_beyond_its_stamp));
    if (!written || open_batches(p)) {
        give_up(p, PART_CUT_FAILED);
        return;
    }
    p->cut.state = PART_CUT_READY;
    p->cut.rows->snapshot = store_snapshot_new(p->store); /* before anything newer is written */
    store_snapshot_skip_derived(p->cut.rows->snapshot);
    p->cut.rows->until = p->now + READ_PATIENCE;
}

void cut_turn(struct part *p)
{
    /* A deposed leader may not hear for long what became of its barrier. */
    bool is_lost = p->cut.state == PART_CUT_HELD ? !is_held(p) : p->cut.state == PART_CUT_LOGGED && !raft_is_leader(p->raft);

    if (p->now < cut_deadline(p) && !is_lost) return;
    give_up(p, PART_CUT_FAILED);
}

nanos cut_deadline(const struct part *p)
{
    if (p->cut.state == PART_CUT_NONE || p->cut.state == PART_CUT_FAILED) return NANOS_NEVER;
    return p->cut.state == PART_CUT_READY ? p->cut.rows->until : p->cut.until;
}

enum part_cut_state part_cut_state(const struct part *p, u64 *stamp, u64 *index)
{
    *stamp = p->cut.stamp;
    *index = p->cut.index;
    return p->cut.state;
}

void part_cut_end(struct part *p)
{
    if (p->cut.state != PART_CUT_NONE) part_finish_turn(p);
    give_up(p, PART_CUT_NONE);
}

/* ---- rows ---- */

struct part_rows *part_cut_rows(struct part *p)
{
    return p->cut.state == PART_CUT_READY ? p->cut.rows : NULL;
}

struct part_rows *part_cut_take(struct part *p)
{
    part_finish_turn(p);
    struct part_rows *r = part_cut_rows(p);

    if (r) p->cut.rows = NULL;
    if (r) give_up(p, PART_CUT_NONE);
    return r;
}

u64 part_rows_part(const struct part_rows *r)
{
    return r->part;
}

nanos part_rows_until(const struct part_rows *r)
{
    return r->until;
}

void part_rows_keep(struct part_rows *r, u64 stamp)
{
    if (r->stamp == stamp) r->until = env_mono(r->env) + READ_PATIENCE;
}

void part_rows_skip_damaged(struct part_rows *r, u64 stamp)
{
    r->batches.skips_damaged |= r->stamp == stamp;
}

/* A cursor is where in a large row to go on:u64 | the store's cursor, behind which that row comes. */
#define FROM_BYTES 8

struct rows_walk {
    struct part_rows *rows;
    struct buf *out;
    size_t end; /* of what `out` should have */
    u32 told;
    u64 from;
    struct buf done; /* the store's cursor behind all that was told to its end */
};

static bool is_own_row(const struct part_rows *r, str encoded, u32 *keyspace, str *key)
{
    u8 kind;

    *keyspace = MACHINE_OWN_ROW;
    return r->files && store_snapshot_local(encoded, &kind, key) && kind == ROW_MACHINE;
}

/* All of it, or as much as there is room for: then w->from is not 0. */
static err put_row(struct rows_walk *w, str encoded, str value)
{
    struct part_rows *r = w->rows;
    struct machine_backup b = {.state = buf_str(&r->state), .snapshot = r->snapshot};
    u32 keyspace;
    bool told = false;
    str key;

    if (store_snapshot_key(encoded, &keyspace, &key) || is_own_row(r, encoded, &keyspace, &key)) { /* sessions and the marker stay here */
        do {
            err e = r->backup->row(&b, keyspace, key, value, &w->from, w->out, &told);
            if (e) return e;
            w->told += told;
        } while (w->from && w->out->len < w->end);
    }
    if (w->from) return OK;
    r->told += told;
    buf_clear(&w->done);
    buf_append_str(&w->done, encoded);
    return OK;
}

/* *stopped: some of them are left. *last: nothing comes but pages, which went with their heads. */
static err put_rows(struct rows_walk *w, str chunk, bool *stopped, bool *last)
{
    struct reader in = reader_of(chunk);
    err e = OK;

    *stopped = false;
    while (!e && reader_left(&in) && !*stopped) {
        u32 key_len = reader_u32(&in), value_len = reader_u32(&in);
        str key = reader_str(&in, key_len), value = reader_str(&in, value_len);
        assert(!in.bad);
        if (store_snapshot_is_page(key)) {
            *last = true;
            break;
        }
        e = put_row(w, key, value);
        *stopped = w->from || (w->out->len >= w->end && reader_left(&in));
    }
    return e;
}

static err next_rows(struct rows_walk *w, struct buf *cursor, size_t bytes, bool *last)
{
    struct buf chunk = {0}, at = {0};
    bool stopped = false;

    if (cursor->len) {
        w->from = get_u64(buf_bytes(cursor));
        buf_append(&at, buf_bytes(cursor) + FROM_BYTES, cursor->len - FROM_BYTES);
        buf_append_str(&w->done, buf_str(&at));
    }
    /* Of a row that is under way nothing else is wanted. */
    err e = store_snapshot_chunk(w->rows->snapshot, &at, w->from ? 1 : bytes, &chunk, last);
    if (!e) e = put_rows(w, buf_str(&chunk), &stopped, last);
    if (stopped) *last = false;
    buf_clear(cursor);
    buf_append_u64(cursor, w->from);
    buf_append_str(cursor, buf_str(stopped ? &w->done : &at));
    buf_done(&chunk);
    buf_done(&at);
    return e;
}

/* The first record of a machine with files. */
static void put_head(struct part_rows *r, struct buf *cursor, struct buf *out, u32 *rows)
{
    r->files->backup_head(buf_str(&r->state), out, &r->batches.from);
    r->batches.is_reading = r->batches.is_done = false;
    buf_append_u64(cursor, 0);
    *rows = 1;
}

static void put_missing(const struct segment_piece *piece, struct buf *out)
{
    struct buf text = {0};

    buf_printf(&text, "offsets %lu to %lu", piece->from, piece->next - 1);
    backup_row_encode(&(struct backup_row){.type = BACKUP_MISSING_ROW, .value = buf_str(&text)}, out);
    buf_done(&text);
}

/* Appends the piece that a worker has read, if it is there, and starts to read the next. */
static err put_batches(struct part_rows *r, size_t bytes, struct buf *out, u32 *rows)
{
    struct segment_source *source = r->batches.source;
    struct segment_piece piece = {.next = r->batches.from};
    u64 end = segment_source_outline(source).end, number = 0;

    if (segment_source_is_busy(source)) return OK;
    err e = r->batches.is_reading ? segment_source_piece(source, &piece, &number) : OK;
    if (e) {
        env_log(r->env, LOG_ERROR, "backup: cannot read the records of partition %llu: %s",
                (unsigned long long)r->part, err_text(e));
        r->batches.damaged = segment_error_is_damage(e) ? number : 0;
        r->batches.why = e;
        if (!r->batches.damaged || !r->batches.skips_damaged) return ERR_STALE;
        put_missing(&piece, out);
    }
    *rows = e || piece.batches.len > 0;
    if (*rows && !e) backup_row_encode(&(struct backup_row){.type = r->files->backup_type, .value = piece.batches}, out);
    r->batches.from = piece.next;
    r->batches.is_reading = piece.next < end;
    r->batches.is_done = piece.next >= end;
    if (r->batches.is_done)
        segment_source_drop_piece(source);
    else
        segment_source_read(source, piece.next, end, bytes);
    return OK;
}

err part_rows_next(struct part_rows *r, u64 stamp, struct buf *cursor, size_t bytes, struct buf *out,
                   u32 *rows, bool *last)
{
    struct rows_walk w = {.rows = r, .out = out, .end = out->len + bytes};

    *rows = 0;
    if (!cursor->len) r->told = 0; /* from the beginning */
    if (r->stamp != stamp) return ERR_STALE;
    r->until = env_mono(r->env) + READ_PATIENCE;
    if (r->batches.source && (!cursor->len || !r->batches.is_done)) {
        *last = false;
        if (cursor->len) return put_batches(r, bytes, out, rows);
        put_head(r, cursor, out, rows);
        return OK;
    }
    err e = next_rows(&w, cursor, bytes, last);
    buf_done(&w.done);
    *rows = w.told;
    if (!e && *last && r->told != r->keys && r->keys != UINT64_MAX) { /* better none than one that lacks something */
        env_log(r->env, LOG_ERROR, "backup: partition %llu had %llu keys at the cut, and %llu were found",
                (unsigned long long)r->part, (unsigned long long)r->keys, (unsigned long long)r->told);
        return ERR_STALE;
    }
    return e;
}

err part_scripts_next(struct part_rows *r, u64 stamp, struct buf *cursor, size_t bytes, struct buf *out,
                      u32 *rows, bool *last)
{
    struct buf chunk = {0};

    *rows = 0;
    if (r->stamp != stamp) return ERR_STALE;
    r->until = env_mono(r->env) + READ_PATIENCE;
    err e = store_snapshot_chunk(r->snapshot, cursor, bytes, &chunk, last);
    for (struct reader in = reader_of(buf_str(&chunk)); !e && reader_left(&in);) {
        u32 key_len = reader_u32(&in), value_len = reader_u32(&in);
        str key = reader_str(&in, key_len), value = reader_str(&in, value_len), sub;
        bool told = false;
        u8 kind;
        if (!r->backup->script || !store_snapshot_local(key, &kind, &sub) || kind > ROW_MACHINE) {
            *last = true;
            break;
        }
        if (kind == ROW_MACHINE) e = r->backup->script(sub, value, out, &told);
        *rows += told;
    }
    buf_done(&chunk);
    return e;
}
