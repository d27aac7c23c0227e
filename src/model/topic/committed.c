/* See committed.h. */
#include "model/topic/committed.h"

struct topic_committed topic_committed_of(const struct topic_fetched *fetched)
{
    struct topic_committed c = {.batches = fetched->batches};

    buf_append_str(&c.aborted, fetched->aborted);
    return c;
}

/* A range lasts to the producer's next marker, which is its own. */
static bool is_visible(struct topic_committed *c, const struct kafka_batch *batch)
{
    bool is_marker = batch->attributes & KAFKA_BATCH_CONTROL;

    if (!(batch->attributes & KAFKA_BATCH_TRANSACTIONAL)) return true;
    for (size_t at = 0; at < c->aborted.len; at += TOPIC_ABORTED_BYTES) {
        const u8 *range = buf_bytes(&c->aborted) + at;
        if (get_u64(range) != (u64)batch->producer_id) continue;
        if (get_u64(range + sizeof(u64)) > (u64)batch->base_offset) break;
        if (is_marker) buf_splice(&c->aborted, (struct splice){at, .drop = TOPIC_ABORTED_BYTES});
        return false;
    }
    return !is_marker;
}

bool topic_committed_next(struct topic_committed *c, struct kafka_batch *out)
{
    while (c->batches.len && kafka_batch_next(&c->batches, out) == OK)
        if (is_visible(c, out)) return true;
    return false;
}

void topic_committed_done(struct topic_committed *c) { buf_done(&c->aborted); }
