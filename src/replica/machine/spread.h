/* A reply with news for the other replicas of a partition in which each has a log of its own (src/model/ring): whoever asked for the entry brings
 * them there. A reply without news has no prefix, unless spread_escape adds one.
 *
 *     254:u8 bytes:u32, so many of news; then the reply */
#pragma once

#include "base/buf.h"
#include "replica/machine/parcel.h"

enum { SPREAD_MARK = 0xfe };

/* Put the news before the reply that begins at `from`. */
static inline void spread_close(struct buf *out, size_t from, str news)
{
    struct buf reply = {0};

    if (out->len > from) buf_append(&reply, buf_bytes(out) + from, out->len - from);
    buf_truncate(out, from);
    buf_append_u8(out, SPREAD_MARK);
    buf_append_u32(out, (u32)news.len);
    buf_append_str(out, news);
    buf_append_str(out, buf_str(&reply));
    buf_done(&reply);
}

/* Puts empty news before a binary reply whose first byte a reader would take for a prefix. */
static inline void spread_escape(struct buf *out, size_t from)
{
    u8 first = out->len > from ? buf_bytes(out)[from] : 0;

    if (first == SPREAD_MARK || first == PARCEL_MARK) spread_close(out, from, STR(""));
}

/* The reply alone, with its news apart, empty where there are none; both are borrowed. */
static inline str spread_open(str bytes, str *news)
{
    struct reader r = reader_of(bytes);

    *news = (str){0};
    if (!bytes.len || bytes.at[0] != SPREAD_MARK) return bytes;
    reader_u8(&r);
    *news = reader_str(&r, reader_u32(&r));
    return reader_str(&r, reader_left(&r));
}
