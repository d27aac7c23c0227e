/* See reply.h. The machine writes each reply in the file that computes it. */
#include "model/mvcc/reply.h"

#include "model/mvcc/codec.h"

const char *mvcc_status_text(u8 status)
{
    static const char *const texts[MVCC_STATUSES] = {
        [MVCC_OK] = "ok",
        [MVCC_COMPACTED] = "the revision is below the compaction revision",
        [MVCC_FUTURE_REVISION] = "the revision is above the current revision",
        [MVCC_KEY_NOT_FOUND] = "the key does not exist",
        [MVCC_LEASE_NOT_FOUND] = "the lease does not exist",
        [MVCC_LEASE_EXISTS] = "a lease with this id exists",
        [MVCC_TTL_TOO_LARGE] = "a lease lasts at most 9000000000 seconds",
        [MVCC_NO_SPACE] = "the NOSPACE alarm is active",
        [MVCC_CORRUPT] = "the CORRUPT alarm is active",
        [MVCC_FENCED] = "the fencing token is not that of the lock's holder",
        [MVCC_FENCE_REQUIRED] = "the keyspace takes writes only with the fencing token of its lock",
        [MVCC_REPLY_TOO_LARGE] = "the reply would be too large: ask for fewer keys at once",
        [MVCC_IN_USE] = "clients have written to the keyspace: load into a new one",
        [MVCC_TOO_MANY_ALARMS] = "too many alarms are active",
        [MVCC_MALFORMED] = "the request is not one for a keyspace with model=etcd",
        [MVCC_RESTORING] = "a restore of the keyspace has not finished",
    };

    return status < MVCC_STATUSES ? texts[status] : "unknown status";
}

err mvcc_reply_decode(str bytes, struct mvcc_reply *out)
{
    out->body = reader_of(bytes);
    out->status = mvcc_read_below(&out->body, MVCC_STATUSES);
    out->revision = reader_u64(&out->body);
    if (!out->body.bad) return OK;
    out->status = MVCC_MALFORMED;
    return ERR_MALFORMED;
}

u64 mvcc_reply_compacted(const struct mvcc_reply *reply)
{
    struct reader body = reply->body;

    return reply->status == MVCC_COMPACTED ? reader_u64(&body) : 0;
}

bool mvcc_result_next(struct reader *body, struct mvcc_result *out)
{
    if (!mvcc_has_more(body)) return false;
    *out = (struct mvcc_result){.kind = reader_u8(body)};
    out->revision = reader_u64(body);
    if (out->kind == MVCC_IF) {
        out->succeeded = mvcc_read_below(body, 2);
        out->count = reader_u32(body);
        return !body->bad;
    }
    if (out->kind != MVCC_RANGE && out->kind != MVCC_PUT && out->kind != MVCC_DELETE)
        body->bad = true;
    if (out->kind != MVCC_PUT) out->count = reader_u64(body);
    if (out->kind == MVCC_RANGE) {
        out->matched = reader_u64(body);
        out->read_revision = reader_u64(body);
    }
    out->row_count = reader_u32(body);
    out->rows = reader_of(mvcc_read_bytes(body));
    if (out->kind == MVCC_RANGE) out->resume = mvcc_read_bytes(body);
    /* A caller may allocate by the count. */
    if (out->row_count > reader_left(&out->rows) / MVCC_ROW_FIXED_BYTES) body->bad = true;
    return !body->bad;
}

err mvcc_events_decode(struct reader body, struct mvcc_events *out)
{
    out->through = reader_u64(&body);
    out->compacted = reader_u64(&body);
    out->next_sub = reader_u32(&body);
    out->events = body;
    return body.bad ? ERR_MALFORMED : OK;
}

bool mvcc_event_next(struct reader *events, struct mvcc_event *out)
{
    if (!mvcc_has_more(events)) return false;
    out->is_delete = mvcc_read_below(events, 2);
    out->has_previous = mvcc_read_below(events, 2);
    out->previous = (struct mvcc_row){0};
    if (!mvcc_row_next(events, &out->row)) events->bad = true;
    if (out->has_previous && !mvcc_row_next(events, &out->previous)) events->bad = true;
    return !events->bad;
}

err mvcc_lease_info_decode(struct reader body, struct mvcc_lease_info *out)
{
    out->id = (i64)reader_u64(&body);
    out->remaining_s = (i64)reader_u64(&body);
    out->granted_s = (i64)reader_u64(&body);
    out->keys = body;
    return body.bad ? ERR_MALFORMED : OK;
}

bool mvcc_key_next(struct reader *keys, str *out)
{
    if (!mvcc_has_more(keys)) return false;
    *out = mvcc_read_bytes(keys);
    return !keys->bad;
}

err mvcc_summary_decode(struct reader body, struct mvcc_summary *out)
{
    out->compacted = reader_u64(&body);
    out->swept = reader_u64(&body);
    out->bytes = reader_u64(&body);
    out->keys = reader_u64(&body);
    out->leases = reader_u64(&body);
    out->changes = reader_u64(&body);
    out->in_use = mvcc_read_below(&body, 2);
    out->is_restoring = mvcc_read_below(&body, 2);
    out->alarms = body;
    return body.bad ? ERR_MALFORMED : OK;
}

bool mvcc_alarm_next(struct reader *alarms, struct mvcc_alarm *out)
{
    if (!mvcc_has_more(alarms)) return false;
    out->member = reader_u64(alarms);
    out->type = reader_u8(alarms);
    return !alarms->bad;
}

err mvcc_hash_decode(struct reader body, struct mvcc_hash *out, u64 *compacted)
{
    *compacted = reader_u64(&body);
    out->revision = reader_u64(&body);
    out->hash = reader_u32(&body);
    out->resume = mvcc_read_bytes(&body);
    return reader_end(&body);
}

err mvcc_records_decode(struct reader body, struct mvcc_records *out)
{
    out->next.revision = reader_u64(&body);
    out->count = reader_u32(&body);
    out->bytes = mvcc_read_bytes(&body);
    out->next.resume = mvcc_read_rest(&body);
    return reader_end(&body);
}
