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

struct held {
    struct watch_group *group;
    struct list link; /* as an idle watcher */
    bool is_new, is_found;
};

static void hold(struct watch_index *index, struct held *h, struct mvcc_span span)
{
    *h = (struct held){.group = watch_index_hold(index, span), .is_new = true};
    list_push(&h->group->idle, &h->link);
}

static void release(struct watch_index *index, struct held *h)
{
    list_remove(&h->link);
    watch_index_release(index, h->group);
}

/* Makes the watchers idle again, and returns their number. None may be found twice. */
static u32 mark(struct list *found)
{
    u32 count = 0;

    for (struct list *l; (l = list_first(found)); count++) {
        struct held *h = CONTAINER_OF(l, struct held, link);
        CHECK(!h->is_found);
        h->is_found = true;
        list_remove(l);
        list_push(&h->group->idle, l);
    }
    return count;
}

TEST(watch_index, finds_exactly_the_spans_that_have_the_key_while_others_change)
{
    struct watch_index index = {0};
    struct held all[SPANS];
    struct list found;
    struct prng p;

    prng_init(&p, 1, 1);
    list_init(&found);
    for (u32 i = 0; i < SPANS; i++) hold(&index, &all[i], any_span(&p));
    for (u32 round = 0; round < ROUNDS; round++) {
        str key = any_key(&p);
        struct watch_walk walk = {.key = round % 10 ? &key : NULL};
        struct watch_group *single = watch_index_find_key(&index, key);

        for (u32 i = 0; i < SPANS; i++) all[i].is_new = all[i].is_found = false;
        if (!walk.key) watch_index_collect_keys(&index, &found);
        if (single) list_splice(&found, &single->idle);
        do {
            watch_index_walk(&index, &walk, 1 + (u32)prng_below(&p, 20), &found);
            mark(&found);
            struct held *replaced = &all[prng_below(&p, SPANS)];
            release(&index, replaced);
            hold(&index, replaced, any_span(&p));
        } while (walk.after);
        for (const struct held *h = all; h < all + SPANS; h++)
            if (!h->is_new)
                CHECK_EQ(h->is_found, !walk.key || mvcc_span_contains(h->group->span, key));
    }
    for (u32 i = 0; i < SPANS; i++) release(&index, &all[i]);
    CHECK_EQ(index.bytes, 0);
    watch_index_done(&index);
}

TEST(watch_index, walks_overlapping_ranges_in_bounded_parts)
{
    enum { COUNT = 4096, STEPS = 100 };
    static struct held all[COUNT];
    struct watch_index index = {0};
    struct watch_walk walk = {.key = &(str){(const u8 *)"z", 1}};
    struct list found;
    u32 total = 0;
    u8 key[4];

    list_init(&found);
    for (u32 i = 0; i < COUNT; i++) {
        put_u32be(key, i);
        hold(&index, &all[i], (struct mvcc_span){{key, 4}, STR("\0")});
    }
    do {
        watch_index_walk(&index, &walk, STEPS, &found);
        u32 count = mark(&found);
        CHECK(count <= STEPS);
        total += count;
    } while (walk.after);
    CHECK_EQ(total, COUNT);
    CHECK(walk.steps < 2 * COUNT);
    for (u32 i = 0; i < COUNT; i++) release(&index, &all[i]);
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

TEST_MAIN(RUN(watch_index, finds_exactly_the_spans_that_have_the_key_while_others_change),
          RUN(watch_index, walks_overlapping_ranges_in_bounded_parts),
          RUN(watch_index, stays_shallow_when_ranges_come_and_go_in_order))
