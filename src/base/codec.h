/* One function lists the fields of a struct, and serves as its encoder and its decoder. */
#pragma once

#include "base/buf.h"

struct codec { /* exactly one is set */
    struct buf *out;
    struct reader *in;
};

static inline void codec_fixed(struct codec c, void *field, size_t bytes)
{
    const u8 *from = c.in ? reader_take(c.in, bytes) : NULL;

    if (from) mem_copy(field, from, bytes);
    if (c.out) buf_append(c.out, field, bytes);
}

/* An integer or an array of bytes. The machine is little-endian, as the format is. */
#define CODEC_FIXED(c, field) codec_fixed(c, &(field), sizeof(field))

static inline void codec_require(struct codec c, bool claim)
{
    if (c.in && !claim) c.in->bad = true;
}

static inline void codec_below(struct codec c, u8 *field, u32 end)
{
    CODEC_FIXED(c, *field);
    codec_require(c, *field < end);
}

static inline void codec_bool(struct codec c, bool *field)
{
    u8 byte = *field;

    codec_below(c, &byte, 2);
    *field = byte;
}

static inline void codec_str(struct codec c, str *field)
{
    u32 len = (u32)field->len;

    CODEC_FIXED(c, len);
    if (c.in) *field = reader_str(c.in, len);
    if (c.out) buf_append_str(c.out, *field);
}
