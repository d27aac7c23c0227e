#include "model/kv/redis/subjects.h"

#include "model/kv/redis/testing/subscription_fixture.h"
#include "model/kv/segments.h"
#include "storage/store/kvs_walk.h"
#include "storage/store/lost_pages.h"

#define ADOPT "Q.SUBJECT ADOPT {ab}0123456789abcdef "
#define KEY_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define KEY_B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

TEST(subjects, every_slot_has_a_name_that_routes_to_it)
{
    for (u32 slot = 0; slot < SLOTS; slot++) {
        struct subject_name name = subject_name_in_slot((u16)slot);
        CHECK_EQ(store_slot(subject_name_str(&name)), slot);
    }
    struct subject_name name = subject_name_of(STR("a{b"));
    CHECK_EQ(store_slot(subject_name_str(&name)), store_slot(STR("x{a{b}y")));
}

TEST(subjects, an_erasure_takes_all_keys_of_the_subject_and_no_other)
{
    struct kv_fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < 2500; i++) applyf(&f, "SET k%u{ann} v", i); /* several pages of the scan */
    apply(&f, "MSET ann v {bob} v");
    apply(&f, "MOVE k0{ann} 7");
    CHECK_STR(apply(&f, "Q.SUBJECT ERASE ann"), ":2500\r\n");
    CHECK_STR(read_now(&f, "Q.SUBJECT KEYS ann"), "*0\r\n");
    CHECK_STR(read_now(&f, "DBSIZE"), ":2\r\n");
    fixture_done(&f);
}

TEST(subjects, a_flush_and_a_restart_keep_the_keys_of_subjects)
{
    struct kv_fixture f;
    struct kept disk = {0};

    fixture_init(&f);
    CHECK(contains(apply(&f, ADOPT KEY_A " 0"), KEY_A));
    checkpoint(&f, &disk);
    restart_from(&f, &disk);
    apply(&f, "FLUSHALL");
    CHECK(contains(apply(&f, ADOPT KEY_B " 0"), KEY_A));
    f.db = SUBJECT_DB;
    CHECK_STR(apply(&f, "FLUSHDB"), "-" KV_SUBJECT_DB_IS_RESERVED "\r\n");
    CHECK_STR(read_now(&f, "KEYS *"), "-" KV_SUBJECT_DB_IS_RESERVED "\r\n");
    kept_done(&disk);
    fixture_done(&f);
}

TEST(subjects, a_purge_drops_the_feed_up_to_the_erasure_and_keeps_the_rest)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "Q.FEED BEGIN");
    apply(&f, "SET {ann} canary");
    apply(&f, "Q.SUBJECT ERASE ann");
    tick(&f);
    apply(&f, "SET {bob} later");
    CHECK(contains(read_now(&f, "Q.FEED READ 0"), "canary"));
    CHECK(contains(apply(&f, "Q.SUBJECT PURGE 9223372036854775807"), "out of range"));
    CHECK_STR(applyf(&f, "Q.SUBJECT PURGE %lu", subjects_marks_of(f.machine).erased), "+OK\r\n");
    CHECK(!contains(read_now(&f, "Q.FEED READ 0"), "{ann}"));
    CHECK(contains(read_now(&f, "Q.FEED READ 0"), "later"));
    fixture_done(&f);
}

static void apply_words(struct kv_fixture *f, const str *words, u32 count)
{
    buf_clear(&f->body);
    entry_encode_command(0, words, count, &f->body);
    CHECK_STR(fixture_apply(f, ENTRY_COMMAND), "+OK\r\n");
}

TEST(subjects, the_guard_of_a_hold_refuses_an_erasure)
{
    struct subject_name name = subject_name_of(STR("ann"));
    str guard[] = {STR("Q.SUBJECT"), STR("GUARD"), subject_name_str(&name), STR("1")};
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET {ann} v");
    apply_words(&f, guard, ARRAY_LEN(guard));
    CHECK_STR(apply(&f, "Q.SUBJECT ERASE ann"), "-" SUBJECT_IS_HELD "\r\n");
    CHECK_STR(apply(&f, "Q.SUBJECT DELETE ann 0"), "-" SUBJECT_IS_HELD "\r\n");
    guard[3] = STR("0");
    apply_words(&f, guard, ARRAY_LEN(guard));
    CHECK_STR(apply(&f, "Q.SUBJECT DELETE ann -1"), "-ERR invalid cursor\r\n");
    CHECK_STR(apply(&f, "Q.SUBJECT DELETE ann 0"), "*2\r\n:0\r\n:1\r\n");
    fixture_done(&f);
}

static u32 count_pages_with(struct kv_fixture *f, const char *text)
{
    struct kvs_walk w;
    u32 count = 0;

    kvs_walk_begin(&w, f->kvs, NULL, STR("\x20"), STR("\x21"));
    for (; kvs_walk_valid(&w); kvs_walk_next(&w))
        count += !kvs_walk_is_dead(&w) && contains(kvs_walk_value(&w), text);
    CHECK_OK(kvs_walk_end(&w));
    return count;
}

TEST(subjects, an_accepted_loss_leaves_no_page_that_an_erasure_would_miss)
{
    struct store_extents lost = {0};
    struct kv_fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < 2000; i++) {
        applyf(&f, "HSET a{ann} %u intact", i);
        applyf(&f, "HSET b{ann} %u canary", i);
        applyf(&f, "RPUSH c{ann} intact%u", i);
    }
    apply(&f, "MOVE c{ann} 3");
    struct store_checkpoint *c = store_freeze(f.store, NULL, 0);
    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
    while (store_checkpoint_running(f.store)) store_tidy(f.store, 1);
    store_add_head(f.store, kv_keyspace_of(&f.kv->dbs[0], STR("b{ann}")), STR("b{ann}"), &lost);
    CHECK_OK(store_delete_incomplete(f.store, &lost));
    u32 intact = count_pages_with(&f, "intact");
    CHECK(intact && count_pages_with(&f, "canary"));

    CHECK_OK(f.machine->ops->loss.recount(f.machine));
    CHECK_EQ(count_pages_with(&f, "canary"), 0);
    CHECK_EQ(count_pages_with(&f, "intact"), intact);
    extents_done(&lost);
    fixture_done(&f);
}

TEST_MAIN(RUN(subjects, an_accepted_loss_leaves_no_page_that_an_erasure_would_miss),
          RUN(subjects, the_guard_of_a_hold_refuses_an_erasure),
          RUN(subjects, every_slot_has_a_name_that_routes_to_it),
          RUN(subjects, an_erasure_takes_all_keys_of_the_subject_and_no_other),
          RUN(subjects, a_flush_and_a_restart_keep_the_keys_of_subjects),
          RUN(subjects, a_purge_drops_the_feed_up_to_the_erasure_and_keeps_the_rest))
