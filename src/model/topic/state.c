/* The replicated state in the checkpoint record (docs/formats/topic.md). Producers, aborted
 * transactions and queues have rows of their own. */
#include "base/hash.h"
#include "base/mutant.h"
#include "model/topic/topic_internal.h"

#define STATE_FORMAT 1

enum state_flags { STATE_RESTORING = BIT(0) };

struct topic_offsets topic_offsets_of(const struct topic *t)
{
    return (struct topic_offsets){t->state.start, topic_stable_offset(t), t->state.end};
}

void topic_state_encode(const struct topic *t, struct buf *out)
{
    buf_append_u8(out, STATE_FORMAT);
    buf_append_u8(out, t->state.is_restoring ? STATE_RESTORING : 0);
    buf_append_u64(out, t->state.clock);
    buf_append_u64(out, t->state.ahead_us);
    buf_append_u64(out, t->state.start);
    buf_append_u64(out, t->state.end);
    buf_append_u64(out, t->producers.expired_end);
    topic_epochs_encode(&t->epochs, out);
    if (kv_txns_have_state(t->prepared, t->state.clock))
        kv_txns_encode(t->prepared, t->state.clock, out);
}

void topic_state_clear(struct topic *t)
{
    t->state = (struct topic_state){0};
    topic_epochs_done(&t->epochs);
    topic_producers_done(&t->producers);
    topic_aborted_done(&t->aborted);
    topic_queues_done(&t->queues);
    kv_txns_free(t->prepared);
    t->prepared = NULL;
}

err topic_state_decode(struct topic *t, str bytes)
{
    struct reader r = reader_of(bytes);

    topic_state_clear(t);
    if (!bytes.len) return OK;
    if (reader_u8(&r) != STATE_FORMAT) return ERR_UNSUPPORTED;
    u8 flags = reader_u8(&r);
    if (flags & ~STATE_RESTORING) return ERR_UNSUPPORTED;
    t->state.is_restoring = flags & STATE_RESTORING;
    t->state.clock = reader_u64(&r);
    t->state.ahead_us = reader_u64(&r);
    t->state.start = reader_u64(&r);
    t->state.end = reader_u64(&r);
    if (MUTANT(topic_end_offset_from_files) && !segments_list(t->segments)->count)
        t->state.start = t->state.end = 0;
    t->producers.expired_end = reader_u64(&r);
    topic_epochs_decode(&r, &t->epochs);
    if (!r.bad && reader_left(&r) && kv_txns_decode(&t->prepared, &r)) return ERR_MALFORMED;
    if (t->state.start > t->state.end || t->state.end > TOPIC_OFFSET_MAX) return ERR_MALFORMED;
    return reader_end(&r);
}

void topic_state_rows(struct topic *t, enum machine_rows which, machine_row_fn fn, void *context)
{
    topic_aborted_rows(&t->aborted, which, fn, context);
    topic_producers_rows(&t->producers, which, fn, context);
    topic_queues_rows(&t->queues, which, fn, context);
}

err topic_state_restore_row(struct topic *t, str key, str value)
{
    if (key.len && key.at[0] == TOPIC_ABORTED_ROW)
        return topic_aborted_restore(&t->aborted, key, value);
    if (key.len && key.at[0] == TOPIC_QUEUE_ROW)
        return topic_queues_restore(&t->queues, key, value, false);
    return topic_producers_restore(&t->producers, key, value);
}

static void digest_row(void *context, str key, str value)
{
    u64 *digest = context;

    *digest = hash_mix(hash_mix(*digest, hash64(key.at, key.len)), hash64(value.at, value.len));
}

/* Records are left out, because replicas compact them at different times. */
u64 topic_state_digest(struct topic *t)
{
    struct buf state = {0};

    topic_state_encode(t, &state);
    u64 digest = hash64(buf_bytes(&state), state.len);
    buf_done(&state);
    topic_state_rows(t, MACHINE_ROWS_ALL, digest_row, &digest);
    return digest;
}
