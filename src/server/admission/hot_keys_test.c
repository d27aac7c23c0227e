#include "server/admission/hot_keys.h"

#include "base/testing/test.h"

#define RATE 20000 /* requests per second */

static nanos now;

/* Each `every`-th request is for `hot`, and no other key comes twice. */
static void offer(struct hot_keys *h, str hot, u32 every, u32 seconds)
{
    for (u64 i = 0; i < (u64)RATE * seconds; i++) {
        now += NANOS_SEC / RATE;
        if (hot_keys_is_due(h))
            hot_keys_note(h, 16, 3, i % every ? str_from(&now, sizeof now) : hot, now);
    }
}

TEST(hot_keys, one_key_among_many_is_found_with_its_rate)
{
    struct hot_keys h = {0};
    struct hot_key found[HOT_KEYS_COUNTERS];

    offer(&h, STR("hot"), 8, 35); /* a period that divides HOT_KEYS_SAMPLE */
    CHECK_EQ(hot_keys_list(&h, now, found), 1);
    CHECK(str_equal(found[0].name, STR("hot")) && !found[0].is_cut);
    CHECK(found[0].keyspace == 16 && found[0].database == 3);
    CHECK(found[0].per_second > RATE / 10 && found[0].per_second < RATE / 6);
    hot_keys_done(&h);
}

TEST(hot_keys, an_even_load_has_none)
{
    struct hot_keys h = {0};
    struct hot_key found[HOT_KEYS_COUNTERS];

    CHECK_EQ(hot_keys_list(&h, now, found), 0);
    offer(&h, STR("once"), UINT32_MAX, 20);
    CHECK_EQ(hot_keys_list(&h, now, found), 0);
    hot_keys_done(&h);
}

TEST(hot_keys, a_long_key_is_cut_and_cools_down)
{
    static const u8 name[HOT_KEY_NAME_BYTES + 1];
    struct hot_keys h = {0};
    struct hot_key found[HOT_KEYS_COUNTERS];

    offer(&h, str_from(name, sizeof name), 1, 5);
    CHECK_EQ(hot_keys_list(&h, now, found), 1);
    CHECK(found[0].is_cut && found[0].name.len == HOT_KEY_NAME_BYTES);
    CHECK_EQ(hot_keys_list(&h, now + 90 * NANOS_SEC, found), 0);
    CHECK_EQ(hot_keys_list(&h, now + 9000 * NANOS_SEC, found), 0);
    hot_keys_done(&h);
}

TEST_MAIN(RUN(hot_keys, one_key_among_many_is_found_with_its_rate),
          RUN(hot_keys, an_even_load_has_none), RUN(hot_keys, a_long_key_is_cut_and_cools_down))
