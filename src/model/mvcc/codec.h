/* Pieces of the encodings that requests, replies and rows share. */
#pragma once

#include "base/buf.h"

static inline void mvcc_append_bytes(struct buf *out, str bytes)
{
    buf_append_u32(out, (u32)bytes.len);
    buf_append_str(out, bytes);
}

static inline str mvcc_read_bytes(struct reader *r) { return reader_str(r, reader_u32(r)); }

static inline str mvcc_read_rest(struct reader *r) { return reader_str(r, reader_left(r)); }

/* A byte that must be below `end`. */
static inline u8 mvcc_read_below(struct reader *r, u32 end)
{
    u8 value = reader_u8(r);

    if (value >= end) r->bad = true;
    return value;
}

static inline bool mvcc_has_more(const struct reader *r) { return !r->bad && reader_left(r); }
