#include "base/slab.h"

#include "base/heap.h"
#include "base/mem.h"
#include "base/prng.h"
#include "base/testing/test.h"

#include <pthread.h>
#include <sys/mman.h>

struct object {
    u8 *at;
    size_t bytes;
    u8 mark;
};

static void drop(struct slabs *s, struct object *o)
{
    for (size_t i = 0; i < o->bytes; i++) CHECK_EQ(o->at[i], o->mark);
    slab_free(s, o->at, o->bytes);
    o->at = NULL;
}

/* Each object keeps what was written to all of it, whatever comes and goes beside it. */
TEST(slab, objects_of_all_sizes_do_not_touch)
{
    enum { OBJECTS = 20000, STEPS = 200000 };
    struct object *objects = mem_zalloc_array(OBJECTS, sizeof *objects);
    struct slabs *s = slabs_new();
    struct prng prng;

    prng_init(&prng, 1, 1);
    for (u32 i = 0; i < STEPS; i++) {
        struct object *o = &objects[prng_below(&prng, OBJECTS)];
        if (o->at) {
            drop(s, o);
            continue;
        }
        o->bytes = 1 + prng_below(&prng, prng_chance(&prng, 10000) ? 200000 : 200);
        o->mark = (u8)i;
        o->at = slab_alloc(s, o->bytes);
        memset(o->at, o->mark, o->bytes);
    }
    for (u32 i = 0; i < OBJECTS; i++)
        if (objects[i].at) drop(s, &objects[i]);
    mem_free(objects);
    slabs_unref(s);
}

TEST(slab, rounds_to_eight_and_to_what_malloc_takes)
{
    CHECK_EQ(slab_bytes(1), 8);
    CHECK_EQ(slab_bytes(136), 136);
    CHECK_EQ(slab_bytes(137), 144);
    CHECK_EQ(slab_bytes(SLAB_OBJECT_MAX), SLAB_OBJECT_MAX);
    CHECK_EQ(slab_bytes(SLAB_OBJECT_MAX + 1), SLAB_OBJECT_MAX + 16);
    CHECK_EQ(slab_bytes(1032), 1040);
    CHECK_EQ(slab_bytes(1033), 1056);
}

/* What one size has left another one takes. */
TEST(slab, that_is_empty_serves_another_size)
{
    enum { OBJECTS = 1000 };
    u8 *objects[OBJECTS];
    struct slabs *s = slabs_new();
    u8 *low = NULL, *high = NULL;

    for (u32 i = 0; i < OBJECTS; i++) {
        objects[i] = slab_alloc(s, 200);
        if (!low || objects[i] < low) low = objects[i];
        if (objects[i] > high) high = objects[i];
    }
    for (u32 i = 0; i < OBJECTS; i++) slab_free(s, objects[i], 200);
    for (u32 i = 0; i < OBJECTS; i++) objects[i] = slab_alloc(s, 96);
#ifndef SLABS_OF_MALLOC
    for (u32 i = 0; i < OBJECTS; i++) CHECK(objects[i] >= low - 200 && objects[i] <= high + 200);
#endif
    for (u32 i = 0; i < OBJECTS; i++) slab_free(s, objects[i], 96);
    slabs_unref(s);
}

/* Nine of ten go. The others, moved once, fill few slabs. */
TEST(slab, that_is_sparse_runs_empty)
{
    enum { OBJECTS = 100000, BYTES = 128 };
    void **objects = mem_zalloc_array(OBJECTS, sizeof *objects);
    struct slabs *s = slabs_new();

    for (u32 i = 0; i < OBJECTS; i++) objects[i] = slab_alloc(s, BYTES);
#ifndef SLABS_OF_MALLOC
    CHECK(slabs_unused(s) < slabs_used(s) / 50);
    for (u32 i = 0; i < OBJECTS; i++)
        if (i % 10) slab_free(s, objects[i], BYTES);
    CHECK_EQ(slabs_used(s), OBJECTS / 10 * BYTES);
    CHECK(slabs_unused(s) > 8 * slabs_used(s));
    for (u32 i = 0; i < OBJECTS; i += 10) {
        if (!slab_is_sparse(s, objects[i], BYTES)) continue;
        void *moved = slab_alloc(s, BYTES);
        slab_free(s, objects[i], BYTES);
        objects[i] = moved;
    }
    CHECK(slabs_unused(s) < slabs_used(s) / 10);
    for (u32 i = 0; i < OBJECTS; i += 10) slab_free(s, objects[i], BYTES);
#else
    for (u32 i = 0; i < OBJECTS; i++) slab_free(s, objects[i], BYTES);
#endif
    CHECK_EQ(slabs_used(s), 0);
    CHECK_EQ(slabs_unused(s), 0);
    slabs_unref(s);
    mem_free(objects);
}

enum { HELD = 500, TURNS = 100000 };

static void *use(void *context)
{
    struct slabs *s = context;
    struct object held[HELD] = {0};
    struct prng chance;

    prng_init(&chance, 1, (u64)(uintptr_t)held);
    for (u32 i = 0; i < TURNS; i++) {
        struct object *o = &held[prng_below(&chance, HELD)];
        for (size_t b = 0; b < o->bytes; b++) CHECK(o->at[b] == o->mark);
        if (o->at) slab_free(s, o->at, o->bytes);
        *o = (struct object){.bytes = prng_between(&chance, 1, 64), .mark = (u8)i};
        o->at = slab_alloc(s, o->bytes);
        memset(o->at, o->mark, o->bytes);
    }
    for (u32 i = 0; i < HELD; i++)
        if (held[i].at) slab_free(s, held[i].at, held[i].bytes);
    return NULL;
}

TEST(slab, threads_share_them)
{
    struct slabs *s = slabs_new();
    pthread_t other;

    slabs_share(s);
    CHECK(!pthread_create(&other, NULL, use, s));
    use(s);
    CHECK(!pthread_join(other, NULL));
    CHECK_EQ(slabs_used(s), 0);
    slabs_unref(s);
}

/* Does at once what khugepaged does now and then. Linux has MADV_COLLAPSE since 6.1. */
static void collapse_huge_page(u8 *at)
{
    enum { HUGE_PAGE = 2 * 1024 * 1024, COLLAPSE = 25 };

    (void)madvise(at - (uintptr_t)at % HUGE_PAGE, HUGE_PAGE, COLLAPSE);
}

/* Single slabs are emptied all over the regions. Their neighbours keep their bytes. */
TEST(slab, that_is_empty_returns_its_pages)
{
    enum { OBJECTS = 32 * 1024, BYTES = 1024, KEPT_EVERY = 500 };
    struct object *objects = mem_zalloc_array(OBJECTS, sizeof *objects);
    struct slabs *s = slabs_new();

    for (u32 round = 1; round <= 2; round++) {
        for (u32 i = 0; i < OBJECTS; i++) {
            if (objects[i].at) continue;
            objects[i] = (struct object){slab_alloc(s, BYTES), BYTES, (u8)(i | 1)};
            memset(objects[i].at, objects[i].mark, BYTES);
        }
        u64 before = heap_resident();
        for (u32 i = 0; i < OBJECTS; i++)
            if (i % KEPT_EVERY) drop(s, &objects[i]);
        if (!slabs_used(s)) continue; /* with a sanitizer, there are no slabs */
        for (u32 i = 0; i < OBJECTS; i += KEPT_EVERY) collapse_huge_page(objects[i].at);
        CHECK(heap_resident() + OBJECTS * BYTES / 2 < before);
    }
    for (u32 i = 0; i < OBJECTS; i += KEPT_EVERY) drop(s, &objects[i]);
    mem_free(objects);
    slabs_unref(s);
}

TEST_MAIN(RUN(slab, that_is_empty_returns_its_pages), RUN(slab, objects_of_all_sizes_do_not_touch),
          RUN(slab, rounds_to_eight_and_to_what_malloc_takes),
          RUN(slab, that_is_empty_serves_another_size), RUN(slab, that_is_sparse_runs_empty),
          RUN(slab, threads_share_them))
