/* The machine's side of backup.h: it writes the records, and applies the loads. A load may arrive
 * twice or too early, and then changes nothing. */
#include "model/topic/backup.h"

#include "base/mutant.h"
#include "model/topic/topic_internal.h"
#include "replica/machine/files.h"

/* ---- Records ---- */

void topic_backup_begin(const struct topic *t, struct buf *state, u64 *rows)
{
    buf_append_u64(state, t->state.start);
    buf_append_u64(state, t->state.end);
    buf_append_u64(state, t->producers.expired_end);
    *rows = t->producers.count + t->aborted.count + t->queues.count;
    for (u32 i = 0; i < t->queues.count; i++) *rows += t->queues.items[i].page_count;
}

void topic_backup_head(str state, struct buf *out, u64 *start)
{
    backup_row_encode(&(struct backup_row){.type = TOPIC_RECORD_HEAD, .value = state}, out);
    *start = get_u64(state.at);
}

err topic_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                     struct buf *out, bool *told)
{
    (void)b;
    *from = 0;
    *told = keyspace == MACHINE_OWN_ROW && key.at[0] != TOPIC_OPEN_ROW &&
            key.at[0] != TOPIC_PAGE_INDEX_ROW;
    if (*told)
        backup_row_encode(
            &(struct backup_row){.type = TOPIC_RECORD_PRODUCER, .key = key, .value = value}, out);
    return OK;
}

/* ---- Loads ---- */

u64 topic_batches_end(str batches, u64 from, bool checks_crc)
{
    struct kafka_batch b;
    u64 end = 0;

    for (; batches.len; from = end) {
        if (kafka_batch_next(&batches, &b) || b.base_offset < 0 || b.last_offset_delta < 0)
            return 0;
        end = (u64)b.base_offset + (u64)b.last_offset_delta + 1;
        if ((u64)b.base_offset < from || end > TOPIC_OFFSET_MAX) return 0;
        if (checks_crc && !kafka_batch_crc_is_valid(&b)) return 0;
    }
    return end;
}

/* The batches lose their own leader epochs, because a Java client ignores metadata that is older than
 * an epoch in a batch. With epoch 0, each epoch of a replaced topic ends where the restored records end. */
static enum topic_status load_batches(struct topic *t, struct reader *r, u64 term)
{
    u64 previous_end = reader_u64(r);
    str batches = reader_str(r, reader_left(r));
    struct kafka_batch batch;

    if (r->bad || !topic_batches_end(batches, previous_end, false)) return TOPIC_INVALID_BATCH;
    if (previous_end < t->state.end) return TOPIC_OK;
    if (previous_end > t->state.end && !MUTANT(topic_load_out_of_order))
        return TOPIC_OUT_OF_SEQUENCE;
    while (batches.len && kafka_batch_next(&batches, &batch) == OK)
        topic_append(t, &batch, (u64)batch.base_offset, term);
    return TOPIC_OK;
}

static enum topic_status load_producer(struct topic *t, struct reader *r)
{
    str key = reader_str(r, reader_u32(r));
    str value = reader_str(r, reader_left(r));
    struct aborted_range range;

    if (r->bad) return TOPIC_MALFORMED;
    if (topic_aborted_decode(key, value, &range) == OK) {
        topic_aborted_add(&t->aborted, &range);
        return TOPIC_OK;
    }
    if (topic_key_is_of_queue(key))
        return topic_queues_restore(&t->queues, key, value) ? TOPIC_OK : TOPIC_MALFORMED;
    return topic_producers_load(&t->producers, key, value, hlc_us(t->state.clock),
                                t->options.producers_max);
}

static enum topic_status finish(struct topic *t, struct reader *r)
{
    u64 start = reader_u64(r), end = reader_u64(r), expired_end = reader_u64(r);

    if (reader_end(r) || start > end || end > TOPIC_OFFSET_MAX) return TOPIC_MALFORMED;
    if (!t->state.is_restoring) return t->state.end >= end ? TOPIC_OK : TOPIC_IN_USE;
    if (end < t->state.end) return TOPIC_MALFORMED;
    t->state.end = end;
    t->state.is_restoring = false;
    t->producers.expired_end = u64_max(t->producers.expired_end, expired_end);
    topic_trim(t, start);
    topic_compaction_look_soon(t);
    return TOPIC_OK;
}

u64 topic_load_fetch(const struct topic *t, str load)
{
    struct reader r = reader_of(load);

    if (reader_u8(&r) != TOPIC_LOAD_PRODUCER) return 0;
    str key = reader_str(&r, reader_u32(&r));
    return r.bad ? 0 : row_table_fetch(&t->rows.table, key);
}

enum topic_status topic_load(struct topic *t, str load, u64 term)
{
    struct reader r = reader_of(load);
    u8 kind = reader_u8(&r);

    if (kind == TOPIC_LOAD_FINISH) return finish(t, &r);
    if (kind == TOPIC_LOAD_EMPTY_QUEUE)
        return topic_queues_begin(&t->queues, reader_str(&r, reader_left(&r)));
    if (kind == TOPIC_LOAD_BEGIN && !reader_end(&r)) {
        t->state.is_restoring |= t->state.end == 0 && !kv_txns_hold(t->prepared);
        return t->state.is_restoring ? TOPIC_OK : TOPIC_IN_USE;
    }
    if (kind == TOPIC_LOAD_OLD_BATCHES)
        return t->state.is_restoring ? load_batches(t, &r, 0) : TOPIC_IN_USE;
    if (kind != TOPIC_LOAD_BATCHES && kind != TOPIC_LOAD_PRODUCER) return TOPIC_MALFORMED;
    if (!t->state.is_restoring) return TOPIC_IN_USE;
    return kind == TOPIC_LOAD_BATCHES ? load_batches(t, &r, term) : load_producer(t, &r);
}
