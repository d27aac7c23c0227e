/* The end of a Kafka transaction in one partition: its marker is a control batch (KIP-98). */
#include "base/mutant.h"
#include "model/topic/topic_internal.h"

static void append_marker(struct topic *t, const struct topic_marker *m, u64 term)
{
    u8 key[4] = {0, 0, 0, m->commits}; /* version:i16 | type:i16 */
    u8 value[6] = {0};                 /* version:i16 | coordinator epoch:i32 */
    struct kafka_batch_builder builder = {
        .header = {.attributes = KAFKA_BATCH_TRANSACTIONAL | KAFKA_BATCH_CONTROL,
                   .producer_id = (i64)m->producer_id,
                   .producer_epoch = (i16)m->epoch,
                   .base_sequence = -1}};
    struct buf bytes = {0};
    struct kafka_batch batch;

    kafka_batch_add(&builder, &(struct kafka_record){.timestamp = (i64)topic_time_ms(t),
                                                     .key = str_from(key, sizeof key),
                                                     .value = str_from(value, sizeof value)});
    kafka_batch_finish(&builder, &bytes);
    str rest = buf_str(&bytes);
    if (kafka_batch_next(&rest, &batch) == OK) topic_append(t, &batch, t->state.end, term);
    buf_done(&bytes);
}

enum topic_status topic_end_transaction(struct topic *t, const struct topic_marker *given, u64 term)
{
    struct topic_producer p;
    bool is_known = topic_producers_find(&t->producers, given->producer_id, &p);
    bool is_open = p.open_from != PRODUCER_NOT_OPEN;
    struct topic_marker m = *given;

    if (m.producer_id > INT64_MAX || m.epoch > INT16_MAX || t->state.end >= TOPIC_OFFSET_MAX)
        return TOPIC_MALFORMED;
    if (!m.serial) { /* from an operator */
        if (!is_open || m.commits) return TOPIC_TRANSACTION_ENDED;
        if (m.epoch != p.epoch) return TOPIC_OLD_PRODUCER_EPOCH;
        m.serial = p.serial;
    }
    if (m.spares_empty && !t->state.end) return TOPIC_OK;
    if (is_open && MUTANT(topic_marker_ignores_serial)) m.serial = p.serial;
    if (is_known && topic_producer_has_ended(&p, m.serial)) return TOPIC_OK;
    if (is_open && m.serial != p.serial) return TOPIC_TRANSACTION_OPEN;

    /* A damaged backup may name a first offset beyond the end. That range would not decode. */
    bool has_records = is_open && p.open_from < t->state.end;
    struct aborted_range range = {m.producer_id, is_open ? p.open_from : 0, t->state.end, 0};
    topic_producers_end(&t->producers, p, &m, hlc_us(t->state.clock));
    append_marker(t, &m, term);
    range.stable = topic_producers_oldest_open(&t->producers, t->state.end);
    if (has_records && !m.commits && !MUTANT(topic_abort_not_recorded))
        topic_aborted_add(&t->aborted, &range);
    return TOPIC_OK;
}
