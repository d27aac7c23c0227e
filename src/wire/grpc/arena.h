/* Memory for the parts of one decoded message, freed all at once. A zeroed arena is empty. */
#pragma once

#include "base/types.h"

struct protobuf_arena_block;

struct protobuf_arena {
    struct protobuf_arena_block *blocks; /* the newest first */
    u8 *at;
    size_t left;
};

/* Uninitialized, aligned to 8. */
void *protobuf_arena_alloc(struct protobuf_arena *a, size_t bytes);
void protobuf_arena_reset(struct protobuf_arena *a); /* frees everything but one small block */
void protobuf_arena_done(struct protobuf_arena *a);
