/* One function lists the fields of a struct, and serves as its encoder and its decoder. */
#pragma once

#include "model/coordinator/transaction.h"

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
    if (c.in)
        *field = reader_str(c.in, reader_u32(c.in));
    else
        coordinator_list_append(*field, c.out);
}

static inline void codec_set(struct codec c, str *field)
{
    codec_str(c, field);
    if (c.in) codec_require(c, coordinator_set_is_valid(*field));
}

/* A list of items that have `strings` strings each. */
static inline void codec_list(struct codec c, str *field, u32 strings)
{
    u32 count = 0;

    codec_str(c, field);
    if (!c.in) return;
    struct reader list = reader_of(*field);
    for (str item; coordinator_list_next(&list, &item);) count++;
    codec_require(c, !list.bad && count % strings == 0);
}

/* A run of offset records. */
static inline void codec_offsets(struct codec c, str *field)
{
    struct coordinator_offset offset;

    codec_str(c, field);
    if (!c.in) return;
    struct reader records = reader_of(*field);
    while (coordinator_offset_next(&records, &offset))
        codec_require(c, offset.metadata.len <= COORDINATOR_METADATA_BYTES_MAX);
    codec_require(c, !records.bad);
}

static inline void codec_producer(struct codec c, struct transaction_producer *field)
{
    CODEC_FIXED(c, field->id);
    CODEC_FIXED(c, field->epoch);
}
