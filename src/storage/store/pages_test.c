/* Pages: rows of values that are too large for one. What they share with heads is tested with heads; here is what is
 * theirs: lives, and that none outlives its head. */
#include "storage/store/testing/store_fixture.h"

static void put_page(struct fixture *f, const struct store_life *life, u64 page, const char *value)
{
    store_page_put(f->store, KS, life, page, str_of(value), (str){0});
}

static bool page_is(struct fixture *f, const struct store_life *life, u64 page, const char *value)
{
    str got;
    bool found;
    CHECK_OK(store_page_get(f->store, KS, life, page, &got, &found));
    return value ? found && str_equal(got, str_of(value)) : !found;
}

static bool count_page(void *context, str key, str value)
{
    (void)key;
    (void)value;
    ++*(u32 *)context;
    return true;
}

static u32 pages(struct fixture *f)
{
    u32 count = 0;
    CHECK_OK(store_scan_pages(f->store, KS, count_page, &count));
    return count;
}

/* Rows of zone 20 in the engine, whoever's. */
static u32 pages_below(struct fixture *f)
{
    struct kvs_walk w;
    u32 count = 0;

    for (kvs_walk_begin(&w, f->kvs, NULL, STR("\x20"), STR("\x21")); kvs_walk_valid(&w);
         kvs_walk_next(&w))
        count += !kvs_walk_is_dead(&w);
    CHECK_OK(kvs_walk_end(&w));
    return count;
}

static const struct store_life LIFE = {.key = {(const u8 *)"key", 3}, .ver = 9, .n = 1};

TEST(pages, are_found_by_life_and_number_and_survive_a_restart)
{
    struct fixture f = fixture(MIB);
    struct store_life next = LIFE;
    next.n++;

    CHECK(page_is(&f, &LIFE, 1, NULL));
    put_page(&f, &LIFE, 1, "one");
    put_page(&f, &LIFE, ((u64)1 << 48) - 1, "last");
    put_page(&f, &next, 1, "another life");
    put(&f, "key", "head");
    for (u32 i = 0; i < 2; i++) {
        CHECK(page_is(&f, &LIFE, 1, "one"));
        CHECK(page_is(&f, &LIFE, 0, NULL));
        CHECK(page_is(&f, &LIFE, ((u64)1 << 48) - 1, "last"));
        CHECK(page_is(&f, &next, 1, "another life"));
        CHECK(is(&f, "key", "head"));
        CHECK_EQ(pages(&f), 3);
        checkpoint(&f);
        reopen(&f);
    }
    store_page_delete(f.store, KS, &LIFE, 1);
    CHECK(page_is(&f, &LIFE, 1, NULL));
    CHECK_EQ(pages(&f), 2);
    checkpoint(&f);
    reopen(&f);
    CHECK(page_is(&f, &LIFE, 1, NULL));
    CHECK_EQ(pages_below(&f), 2);
    done(&f);
}

TEST(pages, a_life_goes_with_the_checkpoint_that_writes_its_head)
{
    for (u64 pages_max = 3; pages_max < 2000; pages_max += 1500) { /* one by one, and as a range */
        struct fixture f = fixture(MIB);
        struct store_life other = LIFE;
        other.ver++;

        for (u64 i = 0; i < 3; i++) put_page(&f, &LIFE, i, "page");
        put_page(&f, &other, 0, "stays");
        checkpoint(&f);
        put_page(&f, &LIFE, 1, "newer");
        store_drop_life(f.store, KS, &LIFE, pages_max);
        CHECK_EQ(pages(&f), 1);
        CHECK_EQ(pages_below(&f), 4);

        struct store_checkpoint *c = store_freeze(f.store, NULL, 0); /* a crash before its end, */
        CHECK_EQ(pages(&f), 1);
        kvs_image_fail(f.image, ERR_NO_SPACE); /* or a full disk, leaves all as it was */
        CHECK_EQ(finish(&f, c), ERR_NO_SPACE);
        kvs_image_fail(f.image, OK);
        CHECK_EQ(pages_below(&f), 4);
        CHECK_EQ(pages(&f), 1);

        checkpoint(&f);
        CHECK_EQ(pages_below(&f), 1);
        CHECK(store_is_quiet(f.store));
        CHECK(page_is(&f, &other, 0, "stays"));
        done(&f);
    }
}

TEST(pages, dropped_while_a_checkpoint_writes_them_they_go_with_the_next)
{
    struct fixture f = fixture(MIB);

    for (u64 i = 0; i < 100; i++) put_page(&f, &LIFE, i, "page");
    struct store_checkpoint *c = store_freeze(f.store, NULL, 0);
    store_drop_life(f.store, KS, &LIFE, 100);
    while (store_tidy(f.store, 1)) {
    }
    CHECK_OK(finish(&f, c));
    CHECK_EQ(pages_below(&f), 100);
    CHECK_EQ(pages(&f), 0);
    CHECK(!store_is_quiet(f.store));
    checkpoint(&f);
    CHECK_EQ(pages_below(&f), 0);
    done(&f);
}

TEST(pages, an_edit_does_not_reach_a_running_checkpoint)
{
    struct fixture f = fixture(MIB);
    struct edit edit = {.change = {0, 3, STR("new")}};
    bool found;

    put_page(&f, &LIFE, 1, "old page");
    struct store_checkpoint *c = store_freeze(f.store, NULL, 0);
    CHECK_OK(store_page_get(f.store, KS, &LIFE, 1, &edit.old, &found));
    store_page_edit(f.store, KS, &LIFE, 1, &edit);
    CHECK_OK(finish(&f, c));
    CHECK(page_is(&f, &LIFE, 1, "new page"));
    reopen(&f); /* the log will repeat the edit */
    CHECK(page_is(&f, &LIFE, 1, "old page"));
    done(&f);
}

TEST(pages, a_keyspace_takes_its_pages_with_it)
{
    struct fixture f = fixture(MIB);

    put_page(&f, &LIFE, 0, "page");
    checkpoint(&f);
    put_page(&f, &LIFE, 1, "page");
    store_drop_life(f.store, KS, &LIFE, 2); /* goes once */
    store_drop_keyspace(f.store, KS);
    CHECK(page_is(&f, &LIFE, 0, NULL));
    CHECK_EQ(pages(&f), 0);
    checkpoint(&f);
    CHECK_EQ(pages_below(&f), 0);
    done(&f);
}

TEST(pages, leave_memory_when_it_is_short_and_come_back)
{
    struct fixture f = fixture(16 * KIB);
    char text[100];

    memset(text, 'x', sizeof text);
    text[99] = 0;
    for (u64 i = 0; i < 1000; i++) put_page(&f, &LIFE, i, text);
    checkpoint(&f);
    while (store_tidy(f.store, 100)) {
    }
    CHECK(store_memory_bytes(f.store) <= 16 * KIB);
    for (u64 i = 0; i < 1000; i++) CHECK(page_is(&f, &LIFE, i, text));
    store_drop_life(f.store, KS, &LIFE, 1000);
    while (store_tidy(f.store, 100)) {
    }
    CHECK_EQ(store_stats(f.store)->rows_resident, 0);
    done(&f);
}

TEST(pages, that_cannot_be_read_are_missed_and_named)
{
    struct fixture f = fixture(MIB);
    struct buf marker = {0}, text = {0}, want = {0};

    store_local_key(PART, STORE_LOCAL_MARKER, STR(""), &marker);
    struct kvs_row row = {.key = buf_str(&marker), .value = STR("m")};
    for (u64 i = 0; i < 5000; i++) put_page(&f, &LIFE, i, "page");
    CHECK_OK(finish(&f, store_freeze(f.store, &row, 1)));
    close_store(&f);
    CHECK(kvs_image_damage(f.image, 0)); /* the last rows */
    open_store(&f, MIB);
    CHECK(store_lost_rows(f.store));
    CHECK(!store_lost_state(f.store));
    store_tell_lost(f.store, &text);
    buf_printf(&want, "slot %u", store_slot(LIFE.key));
    CHECK(str_equal(buf_str(&text), buf_str(&want)));
    CHECK_OK(f.kvs->ops->mend(f.kvs));
    buf_done(&marker);
    buf_done(&text);
    buf_done(&want);
    done(&f);
}

TEST(pages, of_a_life_that_was_dropped_stay_for_a_reader_who_rests)
{
    struct fixture f = fixture(MIB);

    put_page(&f, &LIFE, 0, "page");
    u64 moment = store_moment(f.store);
    store_drop_life(f.store, KS, &LIFE, 1);
    CHECK_EQ(pages(&f), 0); /* a digest comes between */
    store_tidy(f.store, 100);
    store_at(f.store, moment);
    CHECK(page_is(&f, &LIFE, 0, "page"));
    store_at(f.store, 0);
    store_moment_end(f.store);
    checkpoint(&f);
    CHECK_EQ(pages_below(&f), 0);
    done(&f);
}

TEST(pages, go_with_a_store_that_is_erased)
{
    struct fixture f = fixture(MIB);

    put(&f, "key", "head");
    put_page(&f, &LIFE, 0, "page");
    checkpoint(&f);
    CHECK_OK(store_erase(f.store));
    CHECK_EQ(pages_below(&f), 0);
    CHECK(page_is(&f, &LIFE, 0, NULL));
    done(&f);
}

/* Where rows lie by key, halves that were apart may give the same life: the key tells them apart. Keys with zeros, and keys that
 * begin others, are where an escaped key would come to lie on the wrong side of a cut. */
static const str KEYS[] = {STR("a"),       STR("a\0"),     STR("a\0\0"),   STR("a\0\1"),
                           STR("a\0\1\0"), STR("a\0\xff"), STR("a\1"),     STR("a\1\0"),
                           STR("aa"),      STR("a\xff"),   STR("a\xff\0"), STR("a\xff\1"),
                           STR("b")};

static u32 pages_of(struct store *s, str key)
{
    struct store_life life = {key, 7, 1};
    str value;
    bool found;
    CHECK_OK(store_page_get(s, KS, &life, 3, &value, &found));
    if (found) CHECK(str_equal(value, key));
    return found;
}

static void cut_at(str key)
{
    struct fixture f = {.image = kvs_image_new()};
    struct store_options o = {.part = 1, .by_key = true, .memory_bytes_max = MIB}, p = o;
    struct store_extents lower = {0}, upper = {0};

    p.part = 2;
    f.kvs = kvs_memory_open(f.image);
    f.store = store_new(f.kvs, &o);
    for (u32 i = 0; i < ARRAY_LEN(KEYS); i++) {
        struct store_life life = {KEYS[i], 7, 1};
        if (i == ARRAY_LEN(KEYS) / 2) checkpoint(&f); /* some are clean when the cut comes */
        store_page_put(f.store, KS, &life, 3, KEYS[i], (str){0});
    }
    store_extents_add_keys(&lower, KS, (str){0}, key);
    store_extents_add_keys(&upper, KS, key, (str){0});
    store_set_extents(f.store, &lower, false);
    checkpoint(&f);
    struct store *right = store_new(f.kvs, &p);
    store_set_extents(right, &upper, true);
    store_hand_over(f.store, right);
    store_check(f.store);
    store_check(right);
    for (u32 round = 0; round < 2; round++) { /* from memory, then from below */
        u32 here = 0, there = 0;
        CHECK_OK(store_scan_pages(f.store, KS, count_page, &here));
        CHECK_OK(store_scan_pages(right, KS, count_page, &there));
        CHECK_EQ(here + there, ARRAY_LEN(KEYS));
        for (u32 i = 0; i < ARRAY_LEN(KEYS); i++) {
            bool is_lower = str_compare(KEYS[i], key) < 0;
            here -= is_lower;
            if (is_lower || !round) CHECK_EQ(pages_of(f.store, KEYS[i]), is_lower);
            if (!is_lower || !round) CHECK_EQ(pages_of(right, KEYS[i]), !is_lower);
        }
        CHECK_EQ(here, 0);
        store_retire_all(f.store);
        store_retire_all(right);
    }
    store_drop_keyspace(f.store, KS);
    checkpoint(&f);
    for (u32 i = 0; i < ARRAY_LEN(KEYS); i++)
        CHECK_EQ(pages_of(right, KEYS[i]), str_compare(KEYS[i], key) >= 0);
    store_free(right);
    done(&f);
}

TEST(pages, lie_on_the_side_of_their_key_where_a_keyspace_is_cut_by_keys)
{
    for (u32 i = 1; i < ARRAY_LEN(KEYS); i++) cut_at(KEYS[i]);
    cut_at(STR("a\0\2"));
}

TEST(pages, and_keyspaces_that_are_dropped_count_until_their_memory_is_free)
{
    struct fixture f = fixture(MIB);

    for (u64 i = 0; i < 100; i++) put_page(&f, &LIFE, i, "page");
    put(&f, "a", "head");
    put(&f, "b", "head");
    store_drop_life(f.store, KS, &LIFE, 100);
    CHECK_EQ(store_stats(f.store)->dropped, 1); /* one value, whatever pages it had */
    store_drop_keyspace(f.store, KS);
    CHECK_EQ(store_stats(f.store)->dropped, 3);
    CHECK_EQ(store_stats(f.store)->freed, 0);
    while (store_tidy(f.store, 1)) {
    }
    CHECK_EQ(store_stats(f.store)->freed, 3);
    done(&f);
}

TEST_MAIN(RUN(pages, are_found_by_life_and_number_and_survive_a_restart),
          RUN(pages, a_life_goes_with_the_checkpoint_that_writes_its_head),
          RUN(pages, dropped_while_a_checkpoint_writes_them_they_go_with_the_next),
          RUN(pages, an_edit_does_not_reach_a_running_checkpoint),
          RUN(pages, a_keyspace_takes_its_pages_with_it),
          RUN(pages, leave_memory_when_it_is_short_and_come_back),
          RUN(pages, of_a_life_that_was_dropped_stay_for_a_reader_who_rests),
          RUN(pages, go_with_a_store_that_is_erased),
          RUN(pages, that_cannot_be_read_are_missed_and_named),
          RUN(pages, lie_on_the_side_of_their_key_where_a_keyspace_is_cut_by_keys),
          RUN(pages, and_keyspaces_that_are_dropped_count_until_their_memory_is_free))
