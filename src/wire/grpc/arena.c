#include "wire/grpc/arena.h"

#include "base/mem.h"

#define BLOCK_BYTES (32 * KIB)

struct protobuf_arena_block {
    struct protobuf_arena_block *next;
    size_t bytes;
    u8 data[];
};

static u8 *add_block(struct protobuf_arena *a, size_t bytes)
{
    struct protobuf_arena_block *block = mem_alloc(sizeof *block + bytes);

    *block = (struct protobuf_arena_block){a->blocks, bytes};
    a->blocks = block;
    return block->data;
}

void *protobuf_arena_alloc(struct protobuf_arena *a, size_t bytes)
{
    bytes = round_up(size_max(bytes, 1), 8);
    if (bytes > a->left) {
        if (bytes > BLOCK_BYTES / 2) return add_block(a, bytes);
        a->at = add_block(a, BLOCK_BYTES);
        a->left = BLOCK_BYTES;
    }
    u8 *at = a->at;
    a->at += bytes;
    a->left -= bytes;
    return at;
}

void protobuf_arena_reset(struct protobuf_arena *a)
{
    struct protobuf_arena_block *kept = NULL;

    for (struct protobuf_arena_block *block = a->blocks, *next; block; block = next) {
        next = block->next;
        if (!kept && block->bytes == BLOCK_BYTES)
            kept = block;
        else
            mem_free(block);
    }
    *a = (struct protobuf_arena){0};
    if (!kept) return;
    kept->next = NULL;
    *a = (struct protobuf_arena){kept, kept->data, BLOCK_BYTES};
}

void protobuf_arena_done(struct protobuf_arena *a)
{
    protobuf_arena_reset(a);
    mem_free(a->blocks);
    *a = (struct protobuf_arena){0};
}
