/* The tree beside a plain array: same elements at the same ranks, whatever was done. */
#include "model/kv/testing/tree_test_pages.h"

#include "base/hash.h"
#include "base/prng.h"
#include "base/testing/test.h"

#include <stdlib.h>

struct element {
    str key, value; /* owned */
};

struct pair {
    struct test_pages pages;
    struct tree tree;
    struct prng prng;
    struct element *at; /* in order */
    u32 count, cap;
    bool reopens;    /* the tree is read anew from its root before each change */
    struct buf root; /* as it was read */
};

static void pair_init(struct pair *p, u8 shape, u8 page_log2, u64 seed)
{
    *p = (struct pair){0};
    test_pages_init(&p->pages);
    prng_init(&p->prng, seed, 1);
    CHECK_OK(tree_open(&p->tree, &p->pages.pages, 3, shape, page_log2, STR("")));
}

static void free_str(str s) { mem_free((void *)(uintptr_t)s.at); }
static str copy_str(str s) { return str_from(mem_copy_of(s.at, s.len), s.len); }

static void pair_done(struct pair *p)
{
    for (u32 i = 0; i < p->count; i++) {
        free_str(p->at[i].key);
        free_str(p->at[i].value);
    }
    mem_free(p->at);
    tree_done(&p->tree);
    buf_done(&p->root);
    test_pages_done(&p->pages);
}

static void reopen(struct pair *p)
{
    struct tree t;

    buf_clear(&p->root);
    buf_append_str(&p->root, tree_root(&p->tree));
    CHECK_OK(tree_open(&t, p->tree.pages, p->tree.id, p->tree.shape, p->tree.page_log2,
                       buf_str(&p->root)));
    tree_done(&p->tree);
    p->tree = t;
}

static void check_element(struct pair *p, const struct tree_element *e, u64 rank)
{
    str key, value;

    CHECK_OK(tree_read(&p->tree, &e->key, &key));
    CHECK_OK(tree_read(&p->tree, &e->value, &value));
    CHECK(str_equal(key, p->at[rank].key));
    CHECK(str_equal(value, p->at[rank].value));
}

/* Some steps from a place, forwards or backwards. */
static void check_walk(struct pair *p, u64 rank, u64 steps, bool forwards)
{
    struct tree_cursor c;
    struct tree_element e;

    CHECK_OK(tree_at(&p->tree, rank, &c));
    for (; steps && (forwards ? c.rank < p->count : c.rank > 0); steps--) {
        CHECK_OK(forwards ? tree_next(&c, &e) : tree_prev(&c, &e));
        check_element(p, &e, forwards ? c.rank - 1 : c.rank);
    }
}

static void check_all(struct pair *p)
{
    u64 pages;

    CHECK_EQ(p->tree.count, p->count);
    CHECK_OK(tree_check(&p->tree, &pages));
    CHECK_EQ(pages, p->pages.there);
    CHECK(tree_root(&p->tree).at[1] <= 7); /* levels; whatever the keys are */
    check_walk(p, 0, p->count, true);
    check_walk(p, p->count, p->count, false);
}

static void array_insert(struct pair *p, u32 at, str key, str value)
{
    p->at = mem_insert(p->at, at, &p->count, &p->cap, sizeof *p->at);
    p->at[at] = (struct element){copy_str(key), copy_str(value)};
}

static void array_remove(struct pair *p, u32 at)
{
    free_str(p->at[at].key);
    free_str(p->at[at].value);
    mem_remove(p->at, at, &p->count, sizeof *p->at);
}

static void put(struct pair *p, str key, str value)
{
    struct tree_cursor c;

    if (p->reopens) reopen(p);
    CHECK_OK(tree_find(&p->tree, key, &c));
    u32 at = (u32)c.rank;
    CHECK(at == 0 || str_compare(p->at[at - 1].key, key) < 0);
    CHECK(at == p->count || str_compare(p->at[at].key, key) >= 0);
    CHECK_EQ(c.found, at < p->count && str_equal(p->at[at].key, key));
    if (!c.found) {
        CHECK_OK(tree_insert(&c, key, value));
        array_insert(p, at, key, value);
    } else if (p->tree.shape & TREE_VALUES) {
        CHECK_OK(tree_replace(&c, value));
        free_str(p->at[at].value);
        p->at[at].value = copy_str(value);
    }
}

static void insert_at(struct pair *p, u32 at, str value)
{
    struct tree_cursor c;

    if (p->reopens) reopen(p);
    CHECK_OK(tree_at(&p->tree, at, &c));
    CHECK_OK(tree_insert(&c, STR(""), value));
    array_insert(p, at, STR(""), value);
}

static void remove_at(struct pair *p, u32 at)
{
    struct tree_cursor c;

    if (p->reopens) reopen(p);
    if (p->tree.shape & TREE_KEYS) {
        CHECK_OK(tree_find(&p->tree, p->at[at].key, &c));
        CHECK(c.found);
    } else {
        CHECK_OK(tree_at(&p->tree, at, &c));
    }
    CHECK_EQ(c.rank, at);
    CHECK_OK(tree_remove(&c));
    array_remove(p, at);
}

/* From a place to the end, or a part of it, page by page. */
static void remove_run(struct pair *p, u32 at, u64 count)
{
    struct tree_cursor c;
    u64 removed;

    for (; count; count -= removed) {
        if (p->reopens) reopen(p);
        CHECK_OK(tree_at(&p->tree, at, &c));
        CHECK_OK(tree_remove_some(&c, count, &removed));
        CHECK(removed > 0 && removed <= count);
        for (u64 i = 0; i < removed; i++) array_remove(p, at);
    }
}

/* Bytes of some length, mostly short; `same` of them are the same in all. */
static str some_bytes(struct pair *p, u8 *room, size_t same, u32 kinds)
{
    u64 chance = prng_below(&p->prng, 1000);
    size_t len = chance < 2 ? 3000 : chance < 20 ? 600 : chance < 100 ? 200 : 16;
    u64 kind = prng_below(&p->prng, kinds);

    len = prng_below(&p->prng, len);
    memset(room, 'a', same);
    u64 h = hash64(&kind, sizeof kind);
    memcpy(room + same, &h, 8);
    memset(room + same + 8, (int)(kind % 251), len);
    return str_from(room, same + 8 + (same ? 0 : len * (kind % 7 == 0)));
}

static u64 mix_pages(const struct pair *p, u64 digest)
{
    str root = tree_root(&p->tree);

    for (u64 i = 0; i < p->pages.cap; i++)
        if (p->pages.at[i].at)
            digest = hash_mix(digest + i, hash64(p->pages.at[i].at, p->pages.at[i].len));
    return hash_mix(digest + p->pages.steps, hash64(root.at, root.len));
}

/* Changes at random that let the tree grow, shrink and end, again and again. Returns a digest of
 * the pages and the steps on the way. */
static u64 race(u8 shape, u8 page_log2, size_t same, u32 changes, u64 seed)
{
    struct pair p;
    u8 key_room[8192], value_room[8192];
    bool grows = true;
    u32 most = 0;
    u64 digest = 0;

    pair_init(&p, shape, page_log2, seed);
    p.reopens = seed % 2;
    for (u32 i = 0; i < changes; i++) {
        if (p.count > 6000 || i > changes - changes / 8) grows = false;
        if (p.count == 0) grows = true;
        str key = some_bytes(&p, key_room, same, 20000);
        str value = shape & TREE_VALUES ? some_bytes(&p, value_room, 0, 1000) : STR("");
        u32 at = (u32)prng_below(&p.prng, p.count + 1);
        u64 chance = prng_below(&p.prng, 100);

        if (!p.count || chance < (grows ? 70 : 20)) {
            if (shape & TREE_KEYS)
                put(&p, key, value);
            else
                insert_at(&p, chance % 4 ? at : chance % 8 ? 0 : p.count, value);
        } else {
            remove_at(&p, at == p.count ? 0 : at);
        }
        if (chance == 99 && p.count && !grows) {
            at = (u32)prng_below(&p.prng, p.count);
            remove_run(&p, at, 1 + prng_below(&p.prng, u64_min(p.count - at, 300)));
        }
        if (chance == 0) check_walk(&p, at == p.count + 1 ? 0 : u64_min(at, p.count), 50, i % 2);
        if (i % 4001 == 0) check_all(&p);
        if (i % 101 == 0) digest = mix_pages(&p, digest);
        most = p.count > most ? p.count : most;
    }
    check_all(&p);
    while (p.count > 500) remove_at(&p, p.count / 2);
    if (p.count) remove_run(&p, 0, p.count);
    CHECK_EQ(p.pages.there, 0);
    CHECK_EQ(tree_root(&p.tree).len, 4);
    CHECK(most > 600);
    pair_done(&p);
    return digest;
}

/* Of each kind; QUORATE_TREE_CHANGES=1000000 for a million in all. */
static u32 changes(void)
{
    const char *wanted = getenv("QUORATE_TREE_CHANGES");

    return wanted ? (u32)atoi(wanted) / 4 : 40000;
}

TEST(tree, of_keys_and_values_equals_an_array)
{
    race(TREE_KEYS | TREE_VALUES, 10, 0, changes(), 1);
}
TEST(tree, of_keys_equals_an_array) { race(TREE_KEYS, 9, 0, changes(), 2); }
TEST(tree, of_places_equals_an_array) { race(TREE_VALUES, 10, 0, changes(), 3); }
TEST(tree, of_large_pages_equals_an_array) { race(TREE_KEYS | TREE_VALUES, 12, 0, changes(), 4); }

TEST(tree, tells_keys_apart_behind_1000_bytes) { race(TREE_KEYS, 10, 1000, changes() / 4, 5); }
TEST(tree, tells_keys_apart_behind_400_bytes) { race(TREE_KEYS, 9, 400, changes() / 2, 6); }

static void number_key(u8 key[12], u64 i)
{
    memset(key, 0, 4); /* one hash for all */
    put_u64be(key + 4, i);
}

/* Elements in rising or falling order; returns the bytes of a page, on average. */
static u64 fill_in_order(bool rising)
{
    struct pair p;
    u8 key[12];
    u64 bytes = 0;

    pair_init(&p, TREE_KEYS, 10, 1);
    for (u32 i = 0; i < 20000; i++) {
        number_key(key, rising ? i : 20000 - i);
        put(&p, str_from(key, sizeof key), STR(""));
    }
    check_all(&p);
    for (u64 i = 0; i < p.pages.cap; i++) bytes += p.pages.at[i].len;
    bytes /= p.pages.there;
    pair_done(&p);
    return bytes;
}

TEST(tree, that_grows_at_one_end_leaves_full_pages)
{
    CHECK(fill_in_order(true) > 980);
    CHECK(fill_in_order(false) > 980);
}

TEST(tree, keeps_elements_of_16_megabytes_in_pages_of_their_own)
{
    struct pair p;
    struct tree_cursor c;
    size_t len = 16 * MIB;
    u8 *large = mem_zalloc(len);

    pair_init(&p, TREE_KEYS | TREE_VALUES, 10, 1);
    for (u32 i = 0; i < 6; i++) {
        large[len - 1] = (u8)(i * 5 % 7); /* they differ in the last byte */
        put(&p, str_from(large, len), i % 2 ? str_from(large, len) : STR("small"));
    }
    for (u32 i = 0; i < 200; i++) put(&p, str_from(&i, sizeof i), STR("a value of some bytes"));
    check_all(&p);
    CHECK(tree_root(&p.tree).len < 1024);

    large[len - 1] = 5;
    CHECK_OK(tree_find(&p.tree, str_from(large, len), &c));
    CHECK(c.found);
    while (p.count) remove_at(&p, 0);
    CHECK_EQ(p.pages.there, 0);
    mem_free(large);
    pair_done(&p);
}

/* What lies in memory, and what a restart forgot, leaves no trace in the bytes. */
TEST(tree, has_the_same_bytes_on_every_replica)
{
    struct pair p[2];
    u8 key_room[8192], value_room[8192];

    for (u32 i = 0; i < 2; i++) {
        pair_init(&p[i], TREE_KEYS | TREE_VALUES, 10, 7);
        p[i].reopens = i == 1;
        for (u32 n = 0; n < 10000; n++) {
            put(&p[i], some_bytes(&p[i], key_room, 0, 3000), some_bytes(&p[i], value_room, 0, 99));
            if (i == 1 && n % 7 == 0) check_walk(&p[i], n % p[i].count, 30, n % 2);
            if (n % 3 == 0) remove_at(&p[i], n % p[i].count);
        }
    }
    CHECK(str_equal(tree_root(&p[0].tree), tree_root(&p[1].tree)));
    CHECK_EQ(p[0].pages.next, p[1].pages.next);
    CHECK(p[0].pages.there > 100);
    for (u64 i = 0; i <= p[0].pages.next; i++) CHECK(str_equal(p[0].pages.at[i], p[1].pages.at[i]));
    pair_done(&p[0]);
    pair_done(&p[1]);
}

/* Replicas of different releases must make the same pages and count the same steps. */
TEST(tree, keeps_the_released_pages_and_steps)
{
    CHECK_EQ(race(TREE_KEYS | TREE_VALUES, 10, 0, 10000, 11), 0x442c1959b410e85bULL);
    CHECK_EQ(race(TREE_KEYS, 10, 0, 10000, 12), 0xc704c3cf1378a514ULL);
    CHECK_EQ(race(TREE_KEYS, 10, 1000, 4000, 13), 0x197657278390d058ULL);
    CHECK_EQ(race(TREE_VALUES, 10, 0, 10000, 14), 0x0dfc6e65ddd4096eULL);
}

TEST_MAIN(RUN(tree, of_keys_and_values_equals_an_array), RUN(tree, of_keys_equals_an_array),
          RUN(tree, of_places_equals_an_array), RUN(tree, of_large_pages_equals_an_array),
          RUN(tree, tells_keys_apart_behind_1000_bytes),
          RUN(tree, tells_keys_apart_behind_400_bytes),
          RUN(tree, that_grows_at_one_end_leaves_full_pages),
          RUN(tree, keeps_elements_of_16_megabytes_in_pages_of_their_own),
          RUN(tree, has_the_same_bytes_on_every_replica),
          RUN(tree, keeps_the_released_pages_and_steps))
