#include "wire/peer/records.h"

void records_request_encode(const struct records_request *r, struct buf *out)
{
    buf_append_u64(out, r->transfer);
    buf_append_u64(out, r->from);
    buf_append_u64(out, r->to);
    buf_append_u32(out, r->bytes_max);
    buf_append_u8(out, r->purpose);
}

err records_request_decode(str body, struct records_request *out)
{
    struct reader r = reader_of(body);

    out->transfer = reader_u64(&r);
    out->from = reader_u64(&r);
    out->to = reader_u64(&r);
    out->bytes_max = reader_u32(&r);
    out->purpose = reader_u8(&r);
    if (out->purpose < RECORDS_FOR_SNAPSHOT || out->purpose > RECORDS_START_ONLY)
        return ERR_MALFORMED;
    return out->from > out->to ? ERR_MALFORMED : reader_end(&r);
}

void records_reply_encode(const struct records_reply *r, struct buf *out)
{
    buf_append_u64(out, r->transfer);
    buf_append_u8(out, r->status);
    buf_append_u64(out, r->start);
    buf_append_u64(out, r->first);
    buf_append_u64(out, r->end);
    buf_append_u64(out, r->removed_to);
    buf_append_u64(out, r->layout);
    buf_append_u64(out, r->recovery);
    buf_append_u64(out, r->from);
    buf_append_u64(out, r->next);
    buf_append_u64(out, r->created_ms);
    buf_append_u64(out, r->appended_ms);
    buf_append_u8(out, r->ends_file);
    buf_append_str(out, r->batches);
}

err records_reply_decode(str body, struct records_reply *out)
{
    struct reader r = reader_of(body);

    out->transfer = reader_u64(&r);
    out->status = reader_u8(&r);
    out->start = reader_u64(&r);
    out->first = reader_u64(&r);
    out->end = reader_u64(&r);
    out->removed_to = reader_u64(&r);
    out->layout = reader_u64(&r);
    out->recovery = reader_u64(&r);
    out->from = reader_u64(&r);
    out->next = reader_u64(&r);
    out->created_ms = reader_u64(&r);
    out->appended_ms = reader_u64(&r);
    out->ends_file = reader_u8(&r) != 0;
    out->batches = reader_str(&r, reader_left(&r));
    if (out->status > RECORDS_DAMAGED || out->from > out->next || out->first > out->end)
        return ERR_MALFORMED;
    return reader_end(&r);
}
