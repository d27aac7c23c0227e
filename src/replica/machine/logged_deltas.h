/* The body of a TICK with the deltas (spread.h) of earlier entries of the same log, from level 4 on.
 * Only a replica that has lost rows reads these deltas (model/ring/replay.h).
 *
 *     0:u32 | "deltas" | one or more of (first:u64 | index:u64 | news:u32+bytes) */
#pragma once

#include "base/buf.h"

#define LOGGED_DELTAS STR("\0\0\0\0deltas")

struct logged_delta {
    u64 first, index; /* of the entries in this range, only the last has made a delta */
    str news;
};

static inline void logged_delta_append(struct buf *body, const struct logged_delta *d)
{
    if (!body->len) buf_append_str(body, LOGGED_DELTAS);
    buf_append_u64(body, d->first);
    buf_append_u64(body, d->index);
    buf_append_u32(body, (u32)d->news.len);
    buf_append_str(body, d->news);
}

static inline bool logged_delta_next(struct reader *in, struct logged_delta *out)
{
    out->first = reader_u64(in);
    out->index = reader_u64(in);
    out->news = reader_str(in, reader_u32(in));
    return !in->bad && out->first <= out->index;
}
