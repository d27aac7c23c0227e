/* See arena.h. Blocks have a few sizes, 16 bytes apart up to 1 KiB and four to each power of two
 * above; a free one waits for the next of its size. Nothing is joined: a script is short. */
#include "model/script/arena.h"

#include "base/assert.h"
#include "base/mem.h"

#include <sys/mman.h>

#define ALIGNMENT     ((size_t)1 << 32)
#define RESERVED      ((size_t)256 << 20)
#define KEPT_MAX      ((size_t)4 << 20) /* of what a large script used */
#define SMALL_MAX     1024u
#define SMALL_CLASSES (SMALL_MAX / 16)

static struct arena_state *state_of(const struct arena *a)
{
    return (struct arena_state *)(void *)a->base;
}

void *arena_owner(const void *within)
{
    const u8 *at = within;
    return ((const struct arena_state *)(const void *)(at - (size_t)at % ALIGNMENT))->owner;
}

void arena_init(struct arena *a, void *owner)
{
    u8 *all = mmap(NULL, 2 * ALIGNMENT, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1,
                   0);

    if (all == MAP_FAILED) panic("no addresses are left for scripts");
    size_t before = (ALIGNMENT - (size_t)all % ALIGNMENT) % ALIGNMENT;
    a->base = all + before;
    if (before) munmap(all, before);
    munmap(a->base + RESERVED, 2 * ALIGNMENT - before - RESERVED);
    if (mprotect(a->base, RESERVED, PROT_READ | PROT_WRITE)) panic("no memory for scripts");
    a->touched = 0;
    state_of(a)->owner = owner;
    state_of(a)->top = round_up(sizeof(struct arena_state), 16);
}

void arena_done(struct arena *a)
{
    if (a->base) munmap(a->base, RESERVED);
    a->base = NULL;
}

struct size_class {
    u32 index;
    size_t bytes;
};

static struct size_class class_of(size_t bytes)
{
    if (LIKELY(bytes <= SMALL_MAX)) {
        u32 index = bytes ? (u32)(bytes - 1) / 16 : 0;
        return (struct size_class){index, (index + 1) * (size_t)16};
    }
    u32 log2 = 63 - (u32)__builtin_clzll(bytes - 1); /* bytes is in (2^log2, 2^(log2 + 1)] */
    size_t quarter = (size_t)1 << (log2 - 2);
    u32 part = (u32)((bytes - 1 - ((size_t)1 << log2)) / quarter);
    return (struct size_class){SMALL_CLASSES + (log2 - 10) * 4 + part,
                               ((size_t)1 << log2) + (part + 1) * quarter};
}

void *arena_alloc(struct arena *a, size_t bytes, size_t used_max)
{
    struct arena_state *s = state_of(a);

    if (bytes > RESERVED) return NULL;
    struct size_class c = class_of(bytes);
    if (s->used + c.bytes > used_max) return NULL;
    u8 *at;
    if (s->free[c.index]) {
        at = a->base + s->free[c.index];
        memcpy(&s->free[c.index], at, sizeof s->free[0]);
    } else {
        if (s->top + c.bytes > RESERVED) return NULL;
        at = a->base + s->top;
        s->top += c.bytes;
        a->touched = size_max(a->touched, s->top);
    }
    s->used += c.bytes;
    return at;
}

void arena_free(struct arena *a, void *at, size_t bytes)
{
    struct arena_state *s = state_of(a);
    struct size_class c = class_of(bytes);
    u32 place = (u32)((u8 *)at - a->base);

    s->used -= size_min(s->used, c.bytes); /* what is older than the count may go, too */
    if (place + c.bytes == s->top) {
        s->top = place;
        return;
    }
    memcpy(at, &s->free[c.index], sizeof s->free[0]);
    s->free[c.index] = place;
}

void *arena_resize(struct arena *a, void *at, size_t old, size_t bytes, size_t used_max)
{
    struct size_class from = class_of(old), to = class_of(bytes);

    if (from.index == to.index) return at;
    void *moved = arena_alloc(a, bytes, bytes < old ? SIZE_MAX : used_max);
    if (!moved) return bytes < old ? at : NULL;
    memcpy(moved, at, size_min(old, bytes));
    arena_free(a, at, old);
    return moved;
}

void arena_count_from_here(struct arena *a) { state_of(a)->used = 0; }

size_t arena_size(const struct arena *a) { return state_of(a)->top; }

void arena_save(const struct arena *a, u8 *out) { memcpy(out, a->base, state_of(a)->top); }

void arena_discard(struct arena *a, size_t next_bytes)
{
    if (LIKELY(a->touched <= KEPT_MAX + next_bytes)) return;
    madvise(a->base + KEPT_MAX, RESERVED - KEPT_MAX, MADV_DONTNEED);
    a->touched = KEPT_MAX;
}

void arena_load(struct arena *a, const u8 *image, size_t bytes)
{
    arena_discard(a, bytes);
    memcpy(a->base, image, bytes);
}
