/* The coordinator's own kinds of fields, for base/codec.h. */
#pragma once

#include "base/codec.h"
#include "model/coordinator/transaction.h"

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
