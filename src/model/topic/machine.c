/* The operations of replica/machine/machine.h: framing of replies, and dispatch. */
#include "base/mutant.h"
#include "model/topic/backup.h"
#include "model/topic/cleaner.h"
#include "model/topic/topic_internal.h"
#include "model/txn/participant.h"
#include "replica/machine/files.h"

#define COMPACTION_KEYS   750000 /* a table of 24 MB */
#define UPKEEP_GAP_MS     1000
#define SEGMENT_BYTES_MAX (2048 * MIB)

_Static_assert(SEGMENT_BYTES_MAX + 2 * KAFKA_RECORDS_BYTES_MAX < SEGMENT_FILE_BYTES_MAX,
               "a file may grow when compaction compresses its batches again");

static struct topic *mine(const struct machine *base)
{
    return CONTAINER_OF(base, struct topic, base);
}

static void reply_with(const struct topic *t, struct topic_reply *reply, struct buf *out)
{
    reply->offsets = topic_offsets_of(t);
    topic_reply_encode(reply, out);
}

static void refuse(const struct topic *t, u8 kind, enum topic_status status, struct buf *out)
{
    reply_with(t, &(struct topic_reply){.status = (u8)status, .kind = kind}, out);
}

static err decode(const struct entry *e, struct topic_request *out)
{
    *out = (struct topic_request){0};
    return e->op == ENTRY_COMMAND ? topic_request_decode(e->body, out) : ERR_MALFORMED;
}

/* ---- Writes ---- */

static enum topic_status delete_records(struct topic *t, u64 before)
{
    if (before == TOPIC_END_OFFSET) before = t->state.end;
    if (before > t->state.end) return TOPIC_BEYOND_END;
    topic_trim(t, before);
    return TOPIC_OK;
}

static enum topic_status note_finished(struct topic *t, const struct topic_finished *finished)
{
    if (finished->offset > t->state.end) return TOPIC_BEYOND_END;
    t->state.finished = *finished;
    topic_compaction_look_soon(t);
    return TOPIC_OK;
}

static enum topic_status run_write(struct topic *t, const struct topic_request *request, u64 term,
                                   struct topic_reply *reply)
{
    if (request->kind == TOPIC_LOAD) return topic_load(t, request->load, term);
    if (t->state.is_restoring) return TOPIC_RESTORING;
    switch (request->kind) {
    case TOPIC_MARKER: return topic_end_transaction(t, &request->marker, term);
    case TOPIC_PRODUCE_IN_TRANSACTION: reply->kind = TOPIC_PRODUCE; /* fall through */
    case TOPIC_PRODUCE: return topic_produce(t, &request->produce, term, &reply->produced);
    case TOPIC_DELETE_RECORDS: return delete_records(t, request->delete_before);
    case TOPIC_FINISHED: return note_finished(t, &request->finished);
    default: return TOPIC_MALFORMED;
    }
}

static struct queue_context queue_context_at(const struct topic *t, u64 now_us)
{
    return (struct queue_context){topic_offsets_of(t), now_us};
}

static void write_queue(struct topic *t, const struct topic_request *request, struct buf *out)
{
    struct queue_context at = queue_context_at(t, machine_time_us(&t->base));
    struct buf body = {0};
    enum topic_status status = t->state.is_restoring
                                   ? TOPIC_RESTORING
                                   : topic_queues_apply(&t->queues, request, &at, &body);

    reply_with(t, &(struct topic_reply){.status = (u8)status, .kind = request->kind}, out);
    if (!status) buf_append_str(out, buf_str(&body));
    buf_done(&body);
}

static err run_entry(struct topic *t, const struct entry *e, u64 ver, struct buf *out)
{
    struct topic_request request;

    t->state.clock = u64_max(t->state.clock, e->hlc);
    if (e->op == ENTRY_TICK) return topic_maintenance_apply(t, e->body);
    if (e->op == ENTRY_EXEC || entry_is_of_txn(e->op))
        return topic_participant_apply(t, e, ver, out);
    err bad = decode(e, &request);
    if (bad == ERR_UNSUPPORTED) return bad;
    if (!bad && request.kind >= TOPIC_SHARE && request.kind <= TOPIC_DEAD_LETTERS) {
        write_queue(t, &request, out);
        return OK;
    }
    struct topic_reply reply = {.kind = request.kind};
    reply.status = (u8)(bad ? TOPIC_MALFORMED : run_write(t, &request, e->term, &reply));
    reply_with(t, &reply, out);
    return OK;
}

static err apply(struct machine *base, const struct entry *e, u64 ver, struct buf *out)
{
    struct topic *t = mine(base);

    if (e->apply_ver >= ENTRY_APPLY_VER_3 && !t->rows.is_paged) topic_state_begin_paging(t);
    err failed = run_entry(t, e, ver, out);
    return failed ? failed : t->rows.table.failed;
}

static u64 fetch_pages(const struct topic *t, str group, u64 hlc)
{
    const struct topic_queue *q = topic_queues_find(&t->queues, group);
    struct queue_context at = queue_context_at(t, hlc_us(hlc) - t->state.ahead_us);

    return q ? delayed_fetch(&t->rows, q, &at) : 0;
}

static u64 fetch_rows(struct machine *base, const struct entry *e)
{
    const struct topic *t = mine(base);
    struct topic_request r;
    struct kafka_batch batch;

    if (e->op == ENTRY_TICK) return topic_maintenance_fetch(t, e->body);
    if (decode(e, &r)) return 0;
    switch (r.kind) {
    case TOPIC_PRODUCE:
    case TOPIC_PRODUCE_IN_TRANSACTION:
        if (kafka_batch_next(&r.produce.batch, &batch) || batch.producer_id < 0) return 0;
        return MUTANT(topic_producer_not_fetched)
                   ? 0
                   : topic_producers_fetch(&t->producers, (u64)batch.producer_id);
    case TOPIC_MARKER: return topic_producers_fetch(&t->producers, r.marker.producer_id);
    case TOPIC_DELETE_RECORDS: return topic_trim_fetch(t, r.delete_before);
    case TOPIC_LOAD: return topic_load_fetch(t, r.load);
    case TOPIC_SHARE: return fetch_pages(t, r.share.group, e->hlc);
    case TOPIC_FETCH: return topic_fetch_aborted_rows(t, &r.fetch);
    case TOPIC_PRODUCERS:
        return topic_rows_fetch(&t->rows, TOPIC_PRODUCER_ROW, 0, TOPIC_PRODUCERS_MAX);
    default: return 0;
    }
}

static bool newer(const struct machine *base, const struct entry *e, struct buf *name)
{
    struct topic_request request;

    (void)base;
    if (decode(e, &request) != ERR_UNSUPPORTED) return false;
    buf_printf(name, "request %u of model=topic", request.kind);
    return true;
}

/* ---- Two-phase commit ---- */

static bool waits(const struct machine *base, const struct entry *e, enum machine_asks asks,
                  u64 *since)
{
    (void)asks;
    return topic_participant_waits(mine(base), e, since);
}

static void keys(const struct machine *base, const struct entry *e, bool read, machine_key_fn fn,
                 void *context)
{
    (void)base;
    if (!read) topic_participant_keys(e, fn, context);
}

static bool drain(struct machine *base, bool whole)
{
    return kv_txns_drain(mine(base)->prepared, mine(base)->state.clock, whole);
}

static const struct kv_txns *txns(const struct machine *base) { return mine(base)->prepared; }

static u64 oldest_txn(const struct machine *base) { return kv_txns_oldest(txns(base)); }

/* ---- Reads ---- */

static struct topic_stats describe(const struct topic *t, u64 now_ms)
{
    const struct segment_list *list = segments_list(t->segments);
    struct topic_stats stats = t->counters;

    stats.bytes = segments_bytes(t->segments);
    stats.files = list->count;
    stats.producers = t->producers.count;
    stats.open_transactions = t->producers.open_count;
    stats.aborted_transactions = t->aborted.count;
    stats.cleaned_to = t->compaction.cleaned_to;
    stats.removed_to = list->removed_to;
    stats.finished = t->state.finished;
    topic_retention_describe(t, now_ms, &stats);
    return stats;
}

static err run_read(struct topic *t, const struct topic_request *request, u64 now_us,
                    struct buf *out)
{
    struct topic_reply reply = {.kind = request->kind};
    err e = OK;

    switch (request->kind) {
    case TOPIC_FETCH: return topic_fetch(t, &request->fetch, out);
    case TOPIC_LIST_OFFSET: e = topic_list_offset(t, &request->list_offset, &reply.position); break;
    case TOPIC_EPOCH_END:
        reply.position = topic_epochs_end_of(&t->epochs, request->leader_epoch, t->state.end);
        break;
    case TOPIC_PRODUCERS:
    case TOPIC_QUEUES: break;
    case TOPIC_DESCRIBE: reply.stats = describe(t, now_us / 1000); break;
    default: reply.status = TOPIC_MALFORMED; break;
    }
    reply_with(t, &reply, out);
    if (request->kind == TOPIC_PRODUCERS)
        topic_producers_describe(&t->producers, TOPIC_PRODUCERS_MAX, out);
    if (request->kind == TOPIC_QUEUES)
        topic_machine_queues(&t->base, request->share.group, now_us, out);
    return e;
}

static err read(struct machine *base, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    struct topic *t = mine(base);
    struct topic_request request;
    size_t len = out->len;
    err failed = OK;

    (void)seed;
    *need_tick = false;
    if (decode(e, &request))
        refuse(t, request.kind, TOPIC_MALFORMED, out);
    else if (t->state.is_restoring && request.kind != TOPIC_DESCRIBE)
        refuse(t, request.kind, TOPIC_RESTORING, out);
    else
        failed = run_read(t, &request, now_us, out);
    if (failed || t->rows.table.failed) buf_truncate(out, len);
    if (t->rows.table.failed) return t->rows.table.failed;
    if (failed != ERR_CORRUPT) return failed;
    refuse(t, request.kind, TOPIC_UNREADABLE, out);
    return OK;
}

static bool read_direct(struct machine *base, const struct entry *e, u64 now_us, u64 seed,
                        struct buf *out)
{
    bool need_tick;

    if (store_may_miss(mine(base)->rows.table.store) && fetch_rows(base, e)) return false;
    return read(base, e, now_us, seed, out, &need_tick) == OK;
}

static bool read_waits(const struct machine *base, const struct entry *e)
{
    struct topic_request request;

    return !decode(e, &request) && request.kind == TOPIC_FETCH &&
           topic_fetch_waits(mine(base), &request.fetch);
}

/* ---- State ---- */

static void machine_free(struct machine *base)
{
    struct topic *t = mine(base);

    assert(!t->compaction.round); /* it ended with the segments */
    topic_compaction_drop_aborted(&t->compaction);
    topic_state_clear(t);
    mem_free(t);
}

static void state_encode(const struct machine *base, struct buf *out)
{
    topic_state_encode(mine(base), out);
}

static err state_decode(struct machine *base, str bytes)
{
    mine(base)->dropped_to = 0;
    topic_compaction_load(mine(base));
    return topic_state_decode(mine(base), bytes);
}

static err repair(struct machine *base)
{
    topic_producers_write_index(&mine(base)->producers);
    topic_queues_repair(&mine(base)->queues);
    return mine(base)->rows.table.failed;
}

static err digest(struct machine *base, u64 *out)
{
    *out = topic_state_digest(mine(base));
    return mine(base)->rows.table.failed;
}

static u64 clock_hlc(const struct machine *base) { return mine(base)->state.clock; }

static u64 ahead_us(const struct machine *base) { return mine(base)->state.ahead_us; }

static u64 bytes(const struct machine *base) { return segments_bytes(mine(base)->segments); }

static u64 pinned_bytes(const struct machine *base)
{
    const struct topic *t = mine(base);
    u64 sum = t->producers.open_cap * sizeof *t->producers.open;

    for (u32 i = 0; i < t->queues.count; i++) {
        const struct topic_queue *q = &t->queues.items[i];
        sum += q->ranges.cap * sizeof *q->ranges.at + q->page_cap * sizeof *q->pages;
    }
    return sum;
}

static void backup_begin(const struct machine *base, struct buf *state, u64 *count)
{
    topic_backup_begin(mine(base), state, count);
}

/* ---- Upkeep ---- */

static bool may_expire(const struct machine *base)
{
    const struct topic *t = mine(base);

    return t->producers.count || topic_aborted_has_before(&t->aborted, t->state.start) ||
           (t->settings.deletes && t->state.start < t->state.end);
}

static void find_maintenance(const struct machine *base, const struct machine_look *look,
                             struct buf *body)
{
    topic_maintenance_find(mine(base), look->now_us, body);
}

static u64 maintenance_due_us(const struct machine *base)
{
    return topic_maintenance_due_us(mine(base));
}

static void find_space(const struct machine *base, u64 now_us, struct buf *body)
{
    topic_maintenance_find_space(mine(base), now_us, body);
}

static bool deletion_frees_file(const struct topic *t, u64 before)
{
    return (before == TOPIC_END_OFFSET || before <= t->state.end) &&
           topic_trim_frees_file(t, before);
}

static bool releases_file(const struct topic *t, u64 finished)
{
    return topic_trim_frees_file(t, finished) &&
           !topic_trim_frees_file(t, topic_finished_offset(t));
}

static enum machine_growth growth(const struct machine *base, const struct entry *e)
{
    struct topic_request request;

    if (decode(e, &request)) return GROWTH_ADDS;
    switch (request.kind) {
    case TOPIC_DELETE_RECORDS:
        return deletion_frees_file(mine(base), request.delete_before) ? GROWTH_FREES
                                                                      : GROWTH_BOUNDED;
    case TOPIC_FINISHED:
        return releases_file(mine(base), request.finished.offset) ? GROWTH_FREES : GROWTH_BOUNDED;
    case TOPIC_MARKER: return GROWTH_FREES; /* an open transaction holds up compaction */
    case TOPIC_LOAD: return GROWTH_UNKNOWN; /* a topic above its quota can be restored */
    case TOPIC_SHARE:
    case TOPIC_RESET_QUEUE:
    case TOPIC_DEAD_LETTERS: return GROWTH_BOUNDED;
    default: return GROWTH_ADDS;
    }
}

static u64 start(const struct machine *base) { return mine(base)->state.start; }

static void drop_before(struct machine *base, u64 offset)
{
    topic_drop_files_before(mine(base), offset);
}

static void refilled(struct machine *base, u64 from)
{
    topic_compaction_forget_from(mine(base), from);
}

static void attach(struct machine *base, struct segments *s) { mine(base)->segments = s; }

/* A snapshot may bring a start offset beyond files that this replica has kept. */
static u64 turn(struct machine *base, u64 now_us)
{
    struct topic *t = mine(base);
    const struct segment_list *list = segments_list(t->segments);

    t->now_ms = now_us / 1000;
    if (list->count && list->files[0].end <= t->state.start)
        segments_drop_before(t->segments, t->state.start);
    u64 next_ms = topic_compaction_turn(t);
    return next_ms > UINT64_MAX / 1000 ? 0 : next_ms * 1000;
}

static const struct machine_files topic_files = {
    .attach = attach,
    .turn = turn,
    .split = topic_next_batch,
    .refilled = refilled,
    .backup_head = topic_backup_head,
    .backup_type = TOPIC_RECORD_BATCHES,
    .find_space = find_space,
    .start = start,
    .drop_before = drop_before,
};

static const struct machine_txn_ops txn_ops = {
    .waits = waits,
    .drain = drain,
    .priority_of = txn_priority_of,
    .oldest = oldest_txn,
    .table = txns,
};

static const struct machine_maintenance_ops maintenance_ops = {
    .is_possible = may_expire,
    .find = find_maintenance,
    .due_us = maintenance_due_us,
};

static const struct machine_backup_ops backup_ops = {
    .begin = backup_begin,
    .row = topic_backup_row,
};

static const struct machine_ops topic_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .files = &topic_files,
    .txn = &txn_ops,
    .maintenance = &maintenance_ops,
    .backup = &backup_ops,
    .requests.newer = newer,
    .requests.keys = keys,
    .requests.fetch = fetch_rows,
    .loss.recount = repair,
    .reads.direct = read_direct,
    .reads.waits = read_waits,
    .ahead_us = ahead_us,
    .bytes = bytes,
    .pinned_bytes = pinned_bytes,
    .check = topic_check,
};

struct machine *topic_machine_new(struct store *store, const struct topic_options *options)
{
    struct topic *t = mem_zalloc(sizeof *t);

    t->base.ops = &topic_ops;
    t->options = *options;
    t->rows.table = (struct row_table){store, .keyspace = STORE_LOCAL_TABLE};
    t->rows.page_rows = options->page_rows ? options->page_rows : TOPIC_PAGE_ROWS;
    t->producers.rows = t->aborted.rows = t->queues.rows = &t->rows;
    if (!t->options.producers_max) t->options.producers_max = TOPIC_PRODUCERS_MAX;
    if (!t->options.aborted_max) t->options.aborted_max = TOPIC_ABORTED_MAX;
    if (!t->options.compaction_keys) t->options.compaction_keys = COMPACTION_KEYS;
    if (!t->options.upkeep_gap_ms) t->options.upkeep_gap_ms = UPKEEP_GAP_MS;
    t->settings = TOPIC_SETTINGS_DEFAULT;
    t->settings.deletes = false;
    t->settings.segment_bytes = 0; /* not known yet */
    t->settings.producer_expiration_ms = TOPIC_UNLIMITED;
    return &t->base;
}

bool topic_machine_configure(struct machine *base, const struct topic_settings *settings)
{
    if (base->ops != &topic_ops) return false;
    struct topic *t = mine(base);
    t->settings = *settings;
    t->settings.segment_bytes = u64_min(settings->segment_bytes, SEGMENT_BYTES_MAX);
    topic_compaction_look_soon(t);
    return true;
}

bool topic_machine_stats(const struct machine *base, struct topic_offsets *offsets,
                         struct topic_stats *stats)
{
    if (base->ops != &topic_ops) return false;
    *offsets = topic_offsets_of(mine(base));
    *stats = describe(mine(base), mine(base)->now_ms);
    return true;
}

bool topic_machine_offsets(const struct machine *base, struct topic_offsets *out)
{
    if (base->ops != &topic_ops || mine(base)->state.is_restoring) return false;
    *out = topic_offsets_of(mine(base));
    return true;
}

u64 topic_machine_open_serial(const struct machine *base, u64 producer_id, u16 epoch)
{
    if (base->ops != &topic_ops) return 0;
    const struct topic_producers *all = &mine(base)->producers;
    for (u32 i = 0; i < all->open_count; i++)
        if (all->open[i].producer_id == producer_id && all->open[i].epoch == epoch)
            return all->open[i].serial;
    return 0;
}

u32 topic_machine_queue_count(const struct machine *base)
{
    return base->ops == &topic_ops ? mine(base)->queues.count : 0;
}

void topic_machine_queues(const struct machine *base, str group, u64 now_us, struct buf *out)
{
    if (base->ops != &topic_ops) return;
    struct queue_context at = queue_context_at(mine(base), now_us);
    topic_queues_describe(&mine(base)->queues, group, &at, out);
}

struct share_outlook topic_machine_outlook(const struct machine *base, str group,
                                           const struct share_policy *policy, u64 now_us)
{
    const struct topic_queue *q = base->ops == &topic_ops
                                      ? topic_queues_find(&mine(base)->queues, group)
                                      : NULL;

    if (!q) return (struct share_outlook){.ready = UINT64_MAX, .due_us = UINT64_MAX};
    struct queue_context at = queue_context_at(mine(base), now_us);
    return queue_outlook(q, policy, &at);
}
