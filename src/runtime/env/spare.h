/* Freed 16 KiB blocks, so that an idle connection holds no buffer and a busy one does not pay malloc. */
#pragma once

#include "base/buf.h"
#include "base/mem.h"

enum { SPARE_BLOCK_BYTES = 16 * 1024, SPARE_BLOCKS_MAX = 256 };

struct spare_blocks {
    u8 *blocks[SPARE_BLOCKS_MAX];
    u32 count;
};

static inline void spare_lend(struct spare_blocks *spare, struct buf *b)
{
    if (b->data || spare->count == 0) return;
    b->data = spare->blocks[--spare->count];
    b->cap = SPARE_BLOCK_BYTES;
}

/* Allocates a block if none is spare. */
static inline void spare_borrow(struct spare_blocks *spare, struct buf *b)
{
    spare_lend(spare, b);
    if (!b->data) buf_reserve(b, SPARE_BLOCK_BYTES);
}

/* An empty buffer gives its memory back. */
static inline void spare_return(struct spare_blocks *spare, struct buf *b)
{
    if (!b->data || b->len) return;
    if (b->cap == SPARE_BLOCK_BYTES && spare->count < SPARE_BLOCKS_MAX) {
        spare->blocks[spare->count++] = b->data;
        *b = (struct buf){.limit = b->limit};
    } else {
        buf_done(b);
    }
}

static inline void spare_done(struct spare_blocks *spare)
{
    while (spare->count) mem_free(spare->blocks[--spare->count]);
}
