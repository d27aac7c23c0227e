/* The operations of replica/machine/machine.h: framing of replies, and dispatch. */
#include "base/hash.h"
#include "model/mvcc/mvcc_internal.h"
#include "storage/store/resident.h"

#define TURN_ROWS        2048 /* about 2 ms */
#define SCRATCH_KEEP_MAX MIB
#define PLAN_KEEP_MAX    1024

static struct mvcc *mine(const struct machine *base)
{
    return CONTAINER_OF(base, struct mvcc, base);
}

static err take_failure(struct mvcc *m)
{
    err e = m->failed;

    m->failed = OK;
    return e;
}

/* ---- Requests ---- */

static bool is_refused_as_corrupt(const struct mvcc *m, u8 kind)
{
    bool uses_data = kind == MVCC_TXN || kind == MVCC_RANGE_PIECE || kind == MVCC_COMPACT ||
                     kind == MVCC_LEASE_GRANT || kind == MVCC_LEASE_REVOKE;

    return uses_data && mvcc_has_alarm(m, MVCC_ALARM_CORRUPT);
}

/* All loads of a restore have one revision, so a client that read half of the keys would never
 * learn of the others. A watch has nothing to see until the end. */
static bool waits_for_restore(u8 kind)
{
    return kind != MVCC_LOAD && kind != MVCC_STATUS && kind != MVCC_ALARM && kind != MVCC_CHANGES;
}

static enum mvcc_status run_txn(struct mvcc *m, const struct mvcc_request *request, struct buf *out)
{
    enum mvcc_status status = m->work.is_deleting ? MVCC_OK : mvcc_plan_make(m, request);

    return status ? status : mvcc_txn_run(m, out);
}

static enum mvcc_status run_revoke(struct mvcc *m, i64 id)
{
    struct mvcc_lease *lease = mvcc_lease_find(m, id);

    if (!lease) return MVCC_LEASE_NOT_FOUND;
    mvcc_lease_revoke(m, lease);
    return MVCC_OK;
}

static enum mvcc_status run_piece(struct mvcc *m, const struct mvcc_request *request, u64 time_us,
                                  struct buf *out)
{
    const struct mvcc_range *range = &request->piece.range;
    enum mvcc_status status = range->flags & MVCC_HOLDS_REVISION
                                  ? mvcc_hold_revision(m, range->revision, time_us)
                                  : mvcc_check_revision(m, range->revision);

    if (status) return status;
    if (range->span.end.len && mvcc_range_is_page(range))
        mvcc_page_run(m, *range, &request->piece.budget, out);
    else
        mvcc_range_run(m, range, &request->piece.budget, SIZE_MAX, out);
    return MVCC_OK;
}

static enum mvcc_status run(struct mvcc *m, const struct mvcc_request *r, u64 time_us, u64 seed,
                            struct buf *out)
{
    if (UNLIKELY(m->state.alarm_count) && is_refused_as_corrupt(m, r->kind)) return MVCC_CORRUPT;
    if (UNLIKELY(m->state.is_restoring) && waits_for_restore(r->kind)) return MVCC_RESTORING;
    switch (r->kind) {
    case MVCC_TXN: return run_txn(m, r, out);
    case MVCC_COMPACT: return mvcc_compact(m, r->compact_revision);
    case MVCC_LEASE_GRANT: return mvcc_lease_grant(m, r->lease.id, r->lease.ttl_s, seed, out);
    case MVCC_LEASE_REVOKE: return run_revoke(m, r->lease.id);
    case MVCC_LEASE_RENEW: mvcc_leases_renew(m, r->renewed, out); return MVCC_OK;
    case MVCC_ALARM: return mvcc_alarm_set(m, r->alarm.alarm, r->alarm.activate, out);
    case MVCC_LOAD: return mvcc_load(m, r->records);
    case MVCC_DEFRAGMENT: mvcc_reclaim(m); return MVCC_OK;
    case MVCC_EXPORT: return mvcc_export_run(m, &r->export, time_us, out);
    case MVCC_RANGE_PIECE: return run_piece(m, r, time_us, out);
    case MVCC_CHANGES: return mvcc_changes_run(m, &r->changes, out);
    case MVCC_LEASE_TTL:
        return mvcc_lease_describe(m, r->lease.id, r->lease.with_keys, time_us, out);
    case MVCC_LEASES: return mvcc_leases_list(m, out);
    case MVCC_STATUS: mvcc_summary_append(m, out); return MVCC_OK;
    case MVCC_HASH: return mvcc_hash_run(m, &r->hash, out);
    default: return MVCC_MALFORMED;
    }
}

static void begin_reply(struct mvcc *m, struct buf *out)
{
    m->work.step = 0;
    m->work.reply_at = out->len;
    buf_reserve(out, MVCC_REPLY_HEADER_BYTES);
    buf_extend(out, MVCC_REPLY_HEADER_BYTES);
}

static void end_reply(struct mvcc *m, u8 kind, enum mvcc_status status, struct buf *out)
{
    size_t at = m->work.reply_at;

    if (status) buf_truncate(out, at + MVCC_REPLY_HEADER_BYTES);
    if (status == MVCC_COMPACTED)
        buf_append_u64(out, kind == MVCC_CHANGES ? mvcc_first_event(m) : m->state.compacted);
    buf_bytes(out)[at] = (u8)status;
    put_u64(buf_bytes(out) + at + 1, m->state.revision);
    if (m->scratch.cap > SCRATCH_KEEP_MAX) buf_done(&m->scratch);
    if (m->plan.cap > PLAN_KEEP_MAX) {
        mem_free(m->plan.steps);
        m->plan = (struct mvcc_plan){0};
    }
}

/* ---- Writes ---- */

/* While the entry is paused its reply grows in work.reply, because `out` must stay empty. */
static err apply_command(struct mvcc *m, const struct entry *e, bool continues, struct buf *out)
{
    struct mvcc_work *work = &m->work;
    struct buf *reply = continues ? &work->reply : out;
    struct mvcc_request request;
    err bad = mvcc_request_decode(e->body, &request);

    if (bad == ERR_UNSUPPORTED && e->body.at[0] == MVCC_FORMAT) return bad;
    if (!continues) begin_reply(m, reply);
    enum mvcc_status status = bad ? MVCC_MALFORMED
                                  : run(m, &request, mvcc_time_us(m), e->seed, reply);
    if (work->is_paused && !continues) {
        buf_append(&work->reply, buf_bytes(out) + work->reply_at, out->len - work->reply_at);
        buf_truncate(out, work->reply_at);
        work->reply_at = 0;
    }
    if (work->is_paused) {
        buf_expect_growth(&work->reply);
        return OK;
    }
    end_reply(m, request.kind, status, reply);
    if (continues) buf_append_owned(out, reply);
    return OK;
}

static err apply(struct machine *base, const struct entry *e, u64 ver, struct buf *out)
{
    struct mvcc *m = mine(base);
    bool continues = m->work.is_paused;
    err bad = OK;

    (void)ver;
    if (UNLIKELY(!m->state.clock))
        mvcc_table_put(m, MVCC_TABLE_LEASES, MVCC_ANCHOR_KEY, STR(""), STR(""));
    if (m->leases.count) mvcc_lease_clock_advance(m, hlc_us(e->hlc));
    m->state.skips_outages |= e->apply_ver >= ENTRY_APPLY_VER_3;
    m->state.clock = u64_max(m->state.clock, e->hlc);
    m->work.is_paused = false;
    m->work.rows_left = m->options.turn_rows;
    if (!continues) m->sub = m->work.step = 0;
    if (LIKELY(e->op == ENTRY_COMMAND)) {
        bad = apply_command(m, e, continues, out);
    } else if (e->op == ENTRY_TICK) {
        bad = mvcc_maintenance_apply(m, e->body);
    } else if (e->op == ENTRY_HISTORY) {
        bad = mvcc_retention_apply(m, e->body);
    } else { /* meant for another model */
        begin_reply(m, out);
        end_reply(m, 0, MVCC_MALFORMED, out);
    }
    return bad ? bad : take_failure(m);
}

static bool has_put(str items)
{
    struct reader r = reader_of(items);
    struct mvcc_item item;

    while (mvcc_item_next(&r, &item))
        if (item.kind == MVCC_PUT) return true;
    return false;
}

/* What adds bytes is what etcd's NOSPACE alarm refuses. */
static enum machine_growth growth(const struct machine *base, const struct entry *e)
{
    struct mvcc_request request;

    (void)base;
    if (e->op != ENTRY_COMMAND || mvcc_request_decode(e->body, &request)) return GROWTH_ADDS;
    switch (request.kind) {
    case MVCC_TXN: return has_put(request.txn.items) ? GROWTH_ADDS : GROWTH_FREES;
    case MVCC_COMPACT:
    case MVCC_DEFRAGMENT:
    case MVCC_LEASE_REVOKE: return GROWTH_FREES;
    case MVCC_LEASE_RENEW:
    case MVCC_ALARM: return GROWTH_BOUNDED;
    default: return GROWTH_ADDS;
    }
}

static bool newer(const struct machine *base, const struct entry *e, struct buf *name)
{
    struct mvcc_request request;

    (void)base;
    if (e->op != ENTRY_COMMAND || e->body.len < 2 || e->body.at[0] != MVCC_FORMAT) return false;
    if (e->body.at[1] == MVCC_TXN || mvcc_request_decode(e->body, &request) != ERR_UNSUPPORTED)
        return false;
    buf_printf(name, "request %u of model=etcd", e->body.at[1]);
    return true;
}

/* A paused entry never waits for the log, so the partition never ends it. */
static bool works(const struct machine *base, struct machine_work *out)
{
    if (!mine(base)->work.is_paused) return false;
    *out = (struct machine_work){.what = "command", .steps_max = UINT64_MAX, .is_final = true};
    return true;
}

static void work_allow(struct machine *base, u64 steps_max) { (void)base, (void)steps_max; }

static void forget_work(struct mvcc *m)
{
    buf_done(&m->work.resume);
    buf_done(&m->work.reply);
    m->work = (struct mvcc_work){0};
}

static err work_stop(struct machine *base, enum machine_stop why, struct buf *out)
{
    (void)why, (void)out;
    forget_work(mine(base));
    return ERR_START_AGAIN; /* what it has deleted cannot be taken back */
}

static bool work_ask(struct machine *base, const struct entry *e, u64 ms, struct buf *out,
                     bool *kills)
{
    (void)base, (void)e, (void)ms, (void)out;
    *kills = false;
    return false;
}

/* ---- Reads ---- */

/* `request` NULL: the body does not decode. */
static err answer(struct mvcc *m, const struct mvcc_request *request, u64 now_us, struct buf *out)
{
    u64 time_us = u64_max(now_us + m->state.ahead_us, mvcc_time_us(m));

    assert(!m->work.is_paused);
    begin_reply(m, out);
    if (request && !request->is_write)
        end_reply(m, request->kind, run(m, request, time_us, 0, out), out);
    else
        end_reply(m, 0, MVCC_MALFORMED, out);
    return take_failure(m);
}

static err read(struct machine *base, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    struct mvcc_request request;
    bool is_valid = e->op == ENTRY_COMMAND && !mvcc_request_decode(e->body, &request);

    (void)seed;
    *need_tick = false;
    return answer(mine(base), is_valid ? &request : NULL, now_us, out);
}

/* A scan may be long, and may wait for the disk whatever store_memory_only says. */
static bool needs_no_scan(const struct mvcc_request *request)
{
    struct mvcc_item item;

    if (request->kind == MVCC_RANGE_PIECE) return !request->piece.range.span.end.len;
    if (request->kind == MVCC_LEASE_TTL) return !request->lease.with_keys;
    if (request->kind != MVCC_TXN) return request->kind == MVCC_STATUS;
    for (struct reader items = reader_of(request->txn.items); mvcc_item_next(&items, &item);) {
        if (item.kind == MVCC_COMPARE && item.compare.span.end.len) return false;
        if (item.kind == MVCC_RANGE && item.range.span.end.len) return false;
    }
    return !request->txn.guard.lock.len;
}

static bool read_direct(struct machine *base, const struct entry *e, u64 now_us, u64 seed,
                        struct buf *out)
{
    struct mvcc *m = mine(base);
    struct mvcc_request request;
    size_t at = out->len;

    (void)seed;
    if (e->op != ENTRY_COMMAND || mvcc_request_decode(e->body, &request) ||
        !needs_no_scan(&request))
        return false;
    store_memory_only(m->store, true);
    err failed = answer(m, &request, now_us, out);
    store_memory_only(m->store, false);
    if (failed) buf_truncate(out, at);
    return !failed;
}

static bool read_waits(const struct machine *base, const struct entry *e)
{
    struct mvcc_request request;

    if (e->op != ENTRY_COMMAND || mvcc_request_decode(e->body, &request)) return false;
    return request.kind == MVCC_CHANGES && request.changes.flags & MVCC_WAIT &&
           request.changes.from > ((const struct mvcc *)base)->state.revision;
}

static u64 fetch(struct machine *base, const struct entry *e)
{
    struct mvcc_request request;

    if (e->op != ENTRY_COMMAND || mvcc_request_decode(e->body, &request)) return 0;
    return mvcc_fetch(mine(base), &request);
}

/* ---- State ---- */

static void machine_free(struct machine *base)
{
    struct mvcc *m = mine(base);

    forget_work(m);
    mvcc_counts_clear(m);
    mvcc_leases_done(&m->leases);
    mem_free(m->plan.steps);
    buf_done(&m->scratch);
    mem_free(m);
}

static void state_encode(const struct machine *base, struct buf *out)
{
    mvcc_state_encode(&mine(base)->state, out);
}

static err state_decode(struct machine *base, str bytes)
{
    struct mvcc *m = mine(base);
    err e = mvcc_state_decode(bytes, &m->state);

    if (e) return e;
    forget_work(m);
    mvcc_counts_clear(m);
    m->released = (struct mvcc_position){0};
    mvcc_leases_load(m);
    return take_failure(m);
}

static err recount(struct machine *base)
{
    mvcc_counts_clear(mine(base));
    mvcc_repair(mine(base));
    return take_failure(mine(base));
}

static err check(struct machine *base)
{
    mvcc_check(mine(base));
    return take_failure(mine(base));
}

static err digest(struct machine *base, u64 *out)
{
    struct mvcc *m = mine(base);

    buf_clear(&m->scratch);
    mvcc_state_encode(&m->state, &m->scratch);
    *out = hash64(buf_bytes(&m->scratch), m->scratch.len);
    for (u32 table = 0; table < MVCC_TABLES; table++) {
        u64 rows;
        err e = store_digest_keys(m->store, m->options.keyspace_first + table, &rows);
        if (e) return e;
        *out = hash_mix(*out, rows);
    }
    return OK;
}

static u64 clock_hlc(const struct machine *base) { return mine(base)->state.clock; }

static u64 ahead_us(const struct machine *base) { return mine(base)->state.ahead_us; }

static u64 pinned_bytes(const struct machine *base)
{
    const struct mvcc *m = (const struct mvcc *)base;

    return m->leases.count * (sizeof(struct mvcc_lease) + 2 * sizeof *m->leases.heap);
}

static u64 bytes(const struct machine *base) { return mine(base)->state.bytes; }

static bool may_expire(const struct machine *base)
{
    return mvcc_maintenance_is_possible(mine(base));
}

static void find_maintenance(const struct machine *base, const struct machine_look *look,
                             struct buf *body)
{
    mvcc_maintenance_find(mine(base), look, body);
}

static void note_loss(const struct machine *base, u64 term, struct buf *body)
{
    mvcc_loss_propose(mine(base), term, body);
}

static void keep_past(const struct machine *base, const struct keep_past *set, struct buf *body)
{
    mvcc_retention_propose(mine(base), set, body);
}

static void backup_begin(const struct machine *base, struct buf *state, u64 *rows)
{
    mvcc_backup_begin(mine(base), state, rows);
}

static const struct machine_long_entries_ops long_entries_ops = {
    .works = works,
    .allow = work_allow,
    .stop = work_stop,
    .ask = work_ask,
};

static const struct machine_history_ops history_ops = {
    .keep = keep_past,
};

static const struct machine_maintenance_ops maintenance_ops = {
    .is_possible = may_expire,
    .find = find_maintenance,
};

static const struct machine_backup_ops backup_ops = {
    .begin = backup_begin,
    .row = mvcc_backup_row,
};

static const struct machine_ops mvcc_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .pinned_bytes = pinned_bytes,
    .long_entries = &long_entries_ops,
    .history = &history_ops,
    .maintenance = &maintenance_ops,
    .backup = &backup_ops,
    .requests.newer = newer,
    .requests.fetch = fetch,
    .reads.direct = read_direct,
    .reads.waits = read_waits,
    .loss.recount = recount,
    .loss.note = note_loss,
    .ahead_us = ahead_us,
    .bytes = bytes,
    .check = check,
    .is_preemptible = true,
    .is_movable = true,
};

struct machine *mvcc_machine_new(struct store *store, const struct mvcc_options *options)
{
    struct mvcc *m = mem_zalloc(sizeof *m);

    m->base.ops = &mvcc_ops;
    m->store = store;
    m->options = *options;
    if (!m->options.turn_rows) m->options.turn_rows = TURN_ROWS;
    m->state.revision = 1;
    store_keep_resident(store, options->keyspace_first + MVCC_TABLE_KEYS);
    return &m->base;
}

bool mvcc_machine_stats(const struct machine *base, struct mvcc_stats *out)
{
    if (base->ops != &mvcc_ops) return false;
    const struct mvcc *m = mine(base);
    *out = (struct mvcc_stats){.revision = m->state.revision,
                               .compacted = m->state.compacted,
                               .swept = m->state.sweep.revision,
                               .keys = m->state.keys,
                               .leases = m->leases.count,
                               .changes = m->state.changes,
                               .bytes = m->state.bytes,
                               .alarms = m->state.alarm_count};
    return true;
}
