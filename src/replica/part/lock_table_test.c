#include "replica/part/lock_table.h"

#include "base/codec.h"
#include "base/testing/test.h"

static struct lock_owner_id id_of(u32 age) { return (struct lock_owner_id){1, 1, age}; }

/* Each letter is a key. An owner is known by its age, and lasts until that time plus 100. */
static bool acquire(struct lock_table *t, u32 age, const char *letters)
{
    struct buf keys = {0};

    for (; *letters; letters++) {
        buf_append_u32(&keys, 1);
        buf_append(&keys, letters, 1);
    }
    struct lock_request r = {.started_us = age, .name = STR("n"), .keys = buf_str(&keys)};
    bool is_granted = lock_table_acquire(t, id_of(age), &r, 100 + age);
    buf_done(&keys);
    return is_granted;
}

/* One round of a coordinator. `chain` is what the round before has found. */
static bool is_victim(struct lock_table *t, u32 age, nanos now, struct buf *chain)
{
    struct buf reply = {0};

    lock_table_probe(t, id_of(age), buf_str(chain), now, &reply);
    struct reader r = reader_of(buf_str(&reply));
    (void)reader_str(&r, reader_u32(&r));
    buf_clear(chain);
    if (!r.bad) buf_append_str(chain, reader_str(&r, reader_left(&r)));
    buf_done(&reply);
    return lock_chain_names_victim(buf_str(chain), (struct lock_chain_item){age, 1, age});
}

TEST(lock_table, an_owner_keeps_the_keys_before_the_one_that_it_waits_for)
{
    struct lock_table t = {0};

    CHECK(acquire(&t, 1, "b"));
    CHECK(!acquire(&t, 2, "abc"));
    CHECK(lock_table_is_held_by_other(&t, id_of(1), STR("a")));
    CHECK(!lock_table_is_held_by_other(&t, id_of(1), STR("b")));
    CHECK(!lock_table_is_held_by_other(&t, id_of(1), STR("c")));
    lock_table_release(&t, id_of(1));
    CHECK(acquire(&t, 2, "abc"));
    lock_table_release(&t, id_of(2));
    CHECK_EQ(t.bytes, 0);
    lock_table_done(&t);
}

TEST(lock_table, locks_end_with_the_time_of_their_owner)
{
    struct lock_table t = {0};

    CHECK(acquire(&t, 5, "a") && acquire(&t, 1, "b"));
    CHECK(!lock_table_expire(&t, 100));
    CHECK(lock_table_expire(&t, 101));
    CHECK_EQ(t.expires_at, 105);
    CHECK(acquire(&t, 7, "b") && !acquire(&t, 7, "a"));
    lock_table_done(&t);
}

TEST(lock_table, a_cancelled_request_takes_no_lock)
{
    struct lock_table t = {0};

    lock_table_cancel(&t, id_of(1), 200);
    CHECK(acquire(&t, 1, "a") && acquire(&t, 2, "a"));
    lock_table_done(&t);
}

TEST(lock_table, only_the_youngest_of_a_cycle_is_its_victim)
{
    enum { OWNERS = 4, ROUNDS = 100 };
    static const char *const wanted[OWNERS] = {"b", "c", "a", "a"}; /* the last is outside */
    struct buf chains[OWNERS] = {0};
    struct lock_table t = {0};
    u32 victims = 0;

    CHECK(acquire(&t, 1, "a") && acquire(&t, 2, "b") && acquire(&t, 3, "c"));
    for (u32 i = 0; i < OWNERS; i++) CHECK(!acquire(&t, i + 1, wanted[i]));
    for (u32 i = 0; i < OWNERS * ROUNDS; i++)
        victims |= (u32)is_victim(&t, i % OWNERS + 1, 0, &chains[i % OWNERS]) << (i % OWNERS + 1);
    CHECK_EQ(victims, 1 << 3);
    for (u32 i = 0; i < OWNERS; i++) {
        CHECK(chains[i].len <= (size_t)LOCK_CHAIN_MAX * LOCK_CHAIN_ITEM_BYTES);
        buf_done(&chains[i]);
    }
    lock_table_done(&t);
}

TEST(lock_table, the_chain_of_a_past_wait_names_no_victim)
{
    struct buf stale = {0}, chain = {0};
    struct lock_table t = {0};

    CHECK(acquire(&t, 1, "a") && !acquire(&t, 2, "a"));
    lock_chain_append(&stale, (struct lock_chain_item){2, 1, 2});
    CHECK(!is_victim(&t, 1, 0, &stale));
    CHECK(is_victim(&t, 2, 0, &chain));
    CHECK(!is_victim(&t, 2, NANOS_SEC, &chain));
    buf_done(&stale);
    buf_done(&chain);
    lock_table_done(&t);
}

TEST_MAIN(RUN(lock_table, an_owner_keeps_the_keys_before_the_one_that_it_waits_for),
          RUN(lock_table, locks_end_with_the_time_of_their_owner),
          RUN(lock_table, a_cancelled_request_takes_no_lock),
          RUN(lock_table, only_the_youngest_of_a_cycle_is_its_victim),
          RUN(lock_table, the_chain_of_a_past_wait_names_no_victim))
