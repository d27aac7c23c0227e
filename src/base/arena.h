/* Memory for the parts of one message or request, freed all at once. A zeroed arena is empty. */
#pragma once

#include "base/types.h"

struct mem_arena_block;

struct mem_arena {
    struct mem_arena_block *blocks; /* the newest first */
    u8 *at;
    size_t left;
};

/* Uninitialized, aligned to 8. */
void *mem_arena_alloc(struct mem_arena *a, size_t bytes);
size_t mem_arena_used(const struct mem_arena *a); /* bytes given out, and gaps between them */
void mem_arena_reset(struct mem_arena *a);        /* frees everything but one small block */
void mem_arena_done(struct mem_arena *a);
