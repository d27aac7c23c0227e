#include "base/arena.h"

#include "base/mem.h"

#define BLOCK_BYTES (32 * KIB)

struct mem_arena_block {
    struct mem_arena_block *next;
    size_t bytes;
    u8 data[];
};

static u8 *add_block(struct mem_arena *a, size_t bytes)
{
    struct mem_arena_block *block = mem_alloc(sizeof *block + bytes);

    *block = (struct mem_arena_block){a->blocks, bytes};
    a->blocks = block;
    return block->data;
}

void *mem_arena_alloc(struct mem_arena *a, size_t bytes)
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

size_t mem_arena_used(const struct mem_arena *a)
{
    size_t bytes = 0;

    for (const struct mem_arena_block *b = a->blocks; b; b = b->next) bytes += b->bytes;
    return bytes - a->left;
}

void mem_arena_reset(struct mem_arena *a)
{
    struct mem_arena_block *kept = NULL;

    for (struct mem_arena_block *block = a->blocks, *next; block; block = next) {
        next = block->next;
        if (!kept && block->bytes == BLOCK_BYTES)
            kept = block;
        else
            mem_free(block);
    }
    *a = (struct mem_arena){0};
    if (!kept) return;
    kept->next = NULL;
    *a = (struct mem_arena){kept, kept->data, BLOCK_BYTES};
}

void mem_arena_done(struct mem_arena *a)
{
    mem_arena_reset(a);
    mem_free(a->blocks);
    *a = (struct mem_arena){0};
}
