/* See request.h. */
#include "model/topic/request.h"

enum produce_flags { LOG_APPEND_TIME = BIT(0), MAY_CONTINUE = BIT(1) };

#define FETCH_FLAGS (TOPIC_READ_COMMITTED | TOPIC_AT_LEAST_ONE | TOPIC_WAIT)

void topic_request_encode(const struct topic_request *request, struct buf *out)
{
    buf_append_u8(out, TOPIC_FORMAT);
    buf_append_u8(out, request->kind);
    switch (request->kind) {
    case TOPIC_MARKER:
        buf_append_u64(out, request->marker.producer_id);
        buf_append_u64(out, request->marker.serial);
        buf_append_u16(out, request->marker.epoch);
        buf_append_u8(out, request->marker.commits);
        buf_append_u8(out, request->marker.spares_empty);
        break;
    case TOPIC_PRODUCE_IN_TRANSACTION:
    case TOPIC_PRODUCE:
        if (request->kind != TOPIC_PRODUCE) buf_append_u64(out, request->produce.serial);
        buf_append_u8(out, (request->produce.log_append_time ? LOG_APPEND_TIME : 0) |
                               (request->produce.may_continue ? MAY_CONTINUE : 0));
        buf_append_u64(out, (u64)request->produce.max_timestamp);
        buf_append_str(out, request->produce.batch);
        break;
    case TOPIC_DELETE_RECORDS: buf_append_u64(out, request->delete_before); break;
    case TOPIC_LOAD: buf_append_str(out, request->load); break;
    case TOPIC_FINISHED:
        buf_append_u64(out, request->finished.groups);
        buf_append_u64(out, request->finished.offset);
        buf_append_u64(out, request->finished.slowest);
        break;
    case TOPIC_FETCH:
        buf_append_u8(out, request->fetch.flags);
        buf_append_u64(out, request->fetch.offset);
        buf_append_u32(out, request->fetch.bytes_max);
        if (request->fetch.end) buf_append_u64(out, request->fetch.end);
        break;
    case TOPIC_SHARE:
    case TOPIC_RESET_QUEUE:
    case TOPIC_DEAD_LETTERS:
    case TOPIC_QUEUES: share_request_encode(request->kind, &request->share, out); break;
    case TOPIC_LIST_OFFSET:
        buf_append_u8(out, request->list_offset.read_committed);
        buf_append_u64(out, (u64)request->list_offset.timestamp);
        break;
    case TOPIC_EPOCH_END: buf_append_u32(out, (u32)request->leader_epoch); break;
    default: break;
    }
}

static u8 read_flags(struct reader *r, u32 known)
{
    u8 flags = reader_u8(r);

    if (flags & ~known) r->bad = true;
    return flags;
}

err topic_request_decode(str body, struct topic_request *out)
{
    struct reader r = reader_of(body);
    u8 format = reader_u8(&r);

    *out = (struct topic_request){.kind = reader_u8(&r)};
    if (r.bad || format != TOPIC_FORMAT) return ERR_MALFORMED;
    switch (out->kind) {
    case TOPIC_MARKER:
        out->marker.producer_id = reader_u64(&r);
        out->marker.serial = reader_u64(&r);
        out->marker.epoch = reader_u16(&r);
        out->marker.commits = read_flags(&r, 1);
        out->marker.spares_empty = read_flags(&r, 1);
        break;
    case TOPIC_PRODUCE_IN_TRANSACTION:
    case TOPIC_PRODUCE:
        if (out->kind != TOPIC_PRODUCE) out->produce.serial = reader_u64(&r);
        u8 flags = read_flags(&r, LOG_APPEND_TIME | MAY_CONTINUE);
        out->produce.log_append_time = flags & LOG_APPEND_TIME;
        out->produce.may_continue = flags & MAY_CONTINUE;
        out->produce.max_timestamp = (i64)reader_u64(&r);
        out->produce.batch = reader_str(&r, reader_left(&r));
        break;
    case TOPIC_DELETE_RECORDS: out->delete_before = reader_u64(&r); break;
    case TOPIC_LOAD: out->load = reader_str(&r, reader_left(&r)); break;
    case TOPIC_FINISHED:
        out->finished.groups = reader_u64(&r);
        out->finished.offset = reader_u64(&r);
        out->finished.slowest = reader_u64(&r);
        r.bad |= !out->finished.groups;
        break;
    case TOPIC_FETCH:
        out->fetch.flags = read_flags(&r, FETCH_FLAGS);
        out->fetch.offset = reader_u64(&r);
        out->fetch.bytes_max = reader_u32(&r);
        out->fetch.end = reader_left(&r) ? reader_u64(&r) : 0;
        break;
    case TOPIC_SHARE:
    case TOPIC_RESET_QUEUE:
    case TOPIC_DEAD_LETTERS:
    case TOPIC_QUEUES: share_request_decode(out->kind, &r, &out->share); break;
    case TOPIC_LIST_OFFSET:
        out->list_offset.read_committed = read_flags(&r, 1);
        out->list_offset.timestamp = (i64)reader_u64(&r);
        break;
    case TOPIC_EPOCH_END: out->leader_epoch = (i32)reader_u32(&r); break;
    case TOPIC_PRODUCERS:
    case TOPIC_DESCRIBE: break;
    default: return ERR_UNSUPPORTED;
    }
    return reader_end(&r);
}
