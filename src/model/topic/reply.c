/* See reply.h. */
#include "model/topic/reply.h"

const char *topic_status_text(u8 status)
{
    static const char *const texts[TOPIC_STATUSES] = {
        [TOPIC_OK] = "success",
        [TOPIC_MALFORMED] = "the request is malformed",
        [TOPIC_BEFORE_START] = "the offset is below the start of the partition",
        [TOPIC_BEYOND_END] = "the offset is beyond the end of the partition",
        [TOPIC_INVALID_BATCH] = "the header of the record batch is invalid",
        [TOPIC_OUT_OF_SEQUENCE] = "the sequence number does not follow the producer's last one",
        [TOPIC_OLD_PRODUCER_EPOCH] = "the producer has written with a newer epoch",
        [TOPIC_TOO_MANY_PRODUCERS] = "the partition has too many active idempotent producers",
        [TOPIC_OUTSIDE_TRANSACTION] = "the batch is not part of the producer's transaction",
        [TOPIC_UNREADABLE] = "this replica's copy of the records is damaged",
        [TOPIC_IN_USE] = "the partition already has records",
        [TOPIC_RESTORING] = "the partition is being restored",
        [TOPIC_TRANSACTION_ENDED] = "the transaction has ended",
        [TOPIC_TRANSACTION_OPEN] = "an earlier transaction of the producer is still open",
        [TOPIC_TOO_MANY_ABORTS] = ("the partition holds too many aborted transactions: delete its "
                                   "oldest records"),
        [TOPIC_TOO_MANY_QUEUES] = "128 share groups use the partition: delete one",
    };

    return status < TOPIC_STATUSES ? texts[status] : "an unknown status";
}

const char *topic_holder_name(u8 holder)
{
    static const char *const names[TOPIC_HOLDERS] = {
        [TOPIC_HELD_BY_NOTHING] = "nothing",
        [TOPIC_HELD_BY_RETENTION_TIME] = "retention.ms",
        [TOPIC_HELD_BY_RETENTION_BYTES] = "retention.bytes",
        [TOPIC_HELD_BY_NO_LIMIT] = "unlimited-retention",
        [TOPIC_HELD_BY_COMPACT_POLICY] = "cleanup.policy",
        [TOPIC_HELD_BY_FUTURE_TIMESTAMP] = "future-timestamp",
        [TOPIC_HELD_BY_TRANSFER] = "transfer",
        [TOPIC_HELD_BY_TRANSACTION] = "transaction",
        [TOPIC_HELD_BY_GROUP] = "group",
    };

    return holder < TOPIC_HOLDERS ? names[holder] : "unknown";
}

void topic_producer_info_encode(const struct topic_producer_info *info, struct buf *out)
{
    buf_append_u64(out, (u64)info->id);
    buf_append_u64(out, (u64)info->last_timestamp);
    buf_append_u32(out, (u32)info->last_sequence);
    buf_append_u32(out, (u32)info->epoch);
    buf_append_u64(out, (u64)info->open_from);
}

bool topic_producer_info_next(struct reader *producers, struct topic_producer_info *out)
{
    out->id = (i64)reader_u64(producers);
    out->last_timestamp = (i64)reader_u64(producers);
    out->last_sequence = (i32)reader_u32(producers);
    out->epoch = (i32)reader_u32(producers);
    out->open_from = (i64)reader_u64(producers);
    return !producers->bad;
}

/* The 64-bit fields of struct topic_stats, in the order of their encoding. */
static const size_t stats_fields[] = {
    offsetof(struct topic_stats, bytes),
    offsetof(struct topic_stats, files),
    offsetof(struct topic_stats, producers),
    offsetof(struct topic_stats, oldest_timestamp),
    offsetof(struct topic_stats, newest_timestamp),
    offsetof(struct topic_stats, cleaned_to),
    offsetof(struct topic_stats, removed_to),
    offsetof(struct topic_stats, appended_records),
    offsetof(struct topic_stats, appended_bytes),
    offsetof(struct topic_stats, duplicate_batches),
    offsetof(struct topic_stats, fetched_bytes),
    offsetof(struct topic_stats, compactions),
    offsetof(struct topic_stats, compacted_records),
    offsetof(struct topic_stats, open_transactions),
    offsetof(struct topic_stats, aborted_transactions),
};

static void encode_stats(const struct topic_stats *stats, struct buf *out)
{
    buf_append_u8(out, stats->holder);
    for (size_t i = 0; i < ARRAY_LEN(stats_fields); i++)
        buf_append_u64(out, get_u64((const u8 *)stats + stats_fields[i]));
    if (!stats->finished.groups) return;
    buf_append_u64(out, stats->finished.groups);
    buf_append_u64(out, stats->finished.offset);
    buf_append_u64(out, stats->finished.slowest);
}

static void decode_stats(struct reader *r, struct topic_stats *out)
{
    out->holder = reader_u8(r);
    for (size_t i = 0; i < ARRAY_LEN(stats_fields); i++)
        put_u64((u8 *)out + stats_fields[i], reader_u64(r));
    if (reader_left(r) >= sizeof out->finished) {
        out->finished.groups = reader_u64(r);
        out->finished.offset = reader_u64(r);
        out->finished.slowest = reader_u64(r);
    }
    reader_str(r, reader_left(r)); /* a newer program may have more */
}

void topic_reply_encode(const struct topic_reply *reply, struct buf *out)
{
    buf_append_u8(out, reply->status);
    buf_append_u8(out, reply->kind);
    buf_append_u64(out, reply->offsets.start);
    buf_append_u64(out, reply->offsets.stable);
    buf_append_u64(out, reply->offsets.end);
    if (reply->status) return;
    switch (reply->kind) {
    case TOPIC_PRODUCE:
        buf_append_u64(out, reply->produced.base_offset);
        buf_append_u64(out, (u64)reply->produced.log_append_time);
        buf_append_u8(out, reply->produced.is_duplicate);
        break;
    case TOPIC_FETCH:
        buf_append_u64(out, reply->fetched.next_offset);
        buf_append_u32(out, (u32)reply->fetched.batches.len);
        buf_append_str(out, reply->fetched.batches);
        buf_append_str(out, reply->fetched.aborted);
        break;
    case TOPIC_LIST_OFFSET:
    case TOPIC_EPOCH_END:
        buf_append_u64(out, (u64)reply->position.offset);
        buf_append_u64(out, (u64)reply->position.timestamp);
        buf_append_u32(out, (u32)reply->position.leader_epoch);
        break;
    case TOPIC_DESCRIBE: encode_stats(&reply->stats, out); break;
    default: break;
    }
}

err topic_reply_decode(str bytes, struct topic_reply *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct topic_reply){.status = reader_u8(&r)};
    out->kind = reader_u8(&r);
    out->offsets.start = reader_u64(&r);
    out->offsets.stable = reader_u64(&r);
    out->offsets.end = reader_u64(&r);
    if (out->status) return reader_end(&r);
    switch (out->kind) {
    case TOPIC_PRODUCE:
        out->produced.base_offset = reader_u64(&r);
        out->produced.log_append_time = (i64)reader_u64(&r);
        out->produced.is_duplicate = reader_u8(&r);
        break;
    case TOPIC_FETCH:
        out->fetched.next_offset = reader_u64(&r);
        out->fetched.batches = reader_str(&r, reader_u32(&r));
        out->fetched.aborted = reader_str(&r, reader_left(&r));
        r.bad |= out->fetched.aborted.len % TOPIC_ABORTED_BYTES != 0;
        break;
    case TOPIC_LIST_OFFSET:
    case TOPIC_EPOCH_END:
        out->position.offset = (i64)reader_u64(&r);
        out->position.timestamp = (i64)reader_u64(&r);
        out->position.leader_epoch = (i32)reader_u32(&r);
        break;
    case TOPIC_PRODUCERS: out->producers = reader_of(reader_str(&r, reader_left(&r))); break;
    case TOPIC_SHARE:
    case TOPIC_DEAD_LETTERS:
    case TOPIC_QUEUES: out->share = reader_of(reader_str(&r, reader_left(&r))); break;
    case TOPIC_DESCRIBE: decode_stats(&r, &out->stats); break;
    default: break;
    }
    return reader_end(&r);
}
