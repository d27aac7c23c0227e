#include "frontend/etcd/watch_internal.h"

#include "base/prng.h"
#include "base/testing/test.h"

enum { SPANS = 60, ROUNDS = 2000 };

static const char letters[] = "abcdefghijklmnop";

static str any_key(struct prng *p)
{
    return str_from(letters + prng_below(p, sizeof letters - 2), 1 + prng_below(p, 2));
}

static struct mvcc_span any_span(struct prng *p)
{
    struct mvcc_span span = {.key = any_key(p)};

    if (prng_below(p, 3)) span.end = prng_below(p, 20) ? any_key(p) : STR("\0");
    return span;
}

/* The index does not use the idle lists. A visit links the list to nothing, once. */
static void mark(struct watch_group *group, u64 revision)
{
    (void)revision;
    CHECK(group->idle.next);
    group->idle.next = NULL;
}

TEST(watch_index, visits_exactly_the_spans_that_have_the_key)
{
    struct watch_index index = {0};
    struct watch_group *groups[SPANS];
    struct prng p;

    prng_init(&p, 1, 1);
    for (u32 i = 0; i < SPANS; i++) groups[i] = watch_index_hold(&index, any_span(&p));
    for (u32 round = 0; round < ROUNDS; round++) {
        u64 replaced = prng_below(&p, SPANS);
        watch_index_release(&index, groups[replaced]);
        groups[replaced] = watch_index_hold(&index, any_span(&p));

        str key = any_key(&p);
        bool visits_all = round % 10 == 0;
        watch_index_visit(&index, visits_all ? NULL : &key, 1, mark);
        for (u32 i = 0; i < SPANS; i++)
            CHECK_EQ(!groups[i]->idle.next, visits_all || mvcc_span_contains(groups[i]->span, key));
        for (u32 i = 0; i < SPANS; i++) list_init(&groups[i]->idle);
    }
    for (u32 i = 0; i < SPANS; i++) watch_index_release(&index, groups[i]);
    CHECK_EQ(index.bytes, 0);
    watch_index_done(&index);
}

TEST(watch_index, stays_shallow_when_ranges_come_and_go_in_order)
{
    enum { COUNT = 4096, HEIGHT_MAX = 17 }; /* 1.44 log2(COUNT) */
    static struct watch_group *groups[COUNT];
    struct watch_index index = {0};
    u8 key[4];

    for (u32 i = 0; i < 2 * COUNT; i++) {
        put_u32be(key, i % 2 ? i : UINT32_MAX - i); /* from both ends to the middle */
        if (i >= COUNT) watch_index_release(&index, groups[i % COUNT]);
        groups[i % COUNT] = watch_index_hold(&index, (struct mvcc_span){{key, 4}, STR("\0")});
        CHECK(index.ranges->height <= HEIGHT_MAX);
    }
    for (u32 i = 0; i < COUNT; i++) watch_index_release(&index, groups[i]);
    CHECK(!index.ranges);
    watch_index_done(&index);
}

TEST_MAIN(RUN(watch_index, visits_exactly_the_spans_that_have_the_key),
          RUN(watch_index, stays_shallow_when_ranges_come_and_go_in_order))
