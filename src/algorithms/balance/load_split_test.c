#include "algorithms/balance/load_split.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/testing/test.h"

enum { REQUESTS = 20000 };

typedef u32 key_fn(u64 request, u32 random);

/* Returns the percentage of the following requests that are below the split key; -1: no split. */
static int percent_below(key_fn *key_of, u64 seed)
{
    struct load_split s = {0};
    u64 request = seed << 24;
    u32 below = 0;
    u8 key[4];

    load_split_restart(&s, REQUESTS);
    for (; !load_split_is_full(&s); request++) {
        put_u32be(key, key_of(request, (u32)hash64(&request, sizeof request)));
        if (load_split_is_due(&s)) load_split_add(&s, str_from(key, sizeof key));
    }
    CHECK(request - (seed << 24) > REQUESTS * 3 / 4 && request - (seed << 24) < REQUESTS * 5 / 4);
    str split = load_split_key(&s);
    for (u32 i = 0; i < REQUESTS; i++, request++) {
        put_u32be(key, key_of(request, (u32)hash64(&request, sizeof request)));
        below += str_compare(str_from(key, sizeof key), split) < 0;
    }
    load_split_done(&s);
    return split.len ? (int)(below * 100 / REQUESTS) : -1;
}

static u32 uniform(u64, u32 random) { return 9000 + random % 1000; }
static u32 cyclic(u64 request, u32) { return (u32)(request % (REQUESTS / LOAD_SPLIT_SAMPLES)); }
static u32 one_hot_key(u64, u32 random) { return random % 50 ? 500 : random / 50 % 1000; }
static u32 hot_first_key(u64, u32 random) { return random % 3 ? 0 : 1 + random / 3 % 1000; }
static u32 ascending(u64 request, u32) { return (u32)request; }

TEST(load_split, each_part_gets_at_most_65_percent)
{
    for (u64 seed = 0; seed < 50; seed++) {
        int random = percent_below(uniform, seed), cycling = percent_below(cyclic, seed);
        CHECK(random >= 35 && random <= 65);
        CHECK(cycling >= 35 && cycling <= 65);
    }
}

TEST(load_split, a_key_with_two_thirds_of_the_load_gets_its_own_part)
{
    int below = percent_below(hot_first_key, 1);

    CHECK(below >= 64 && below <= 69);
}

TEST(load_split, a_single_hot_key_and_ascending_keys_split_nothing)
{
    for (u64 seed = 0; seed < 20; seed++) {
        CHECK_EQ(percent_below(one_hot_key, seed), -1);
        CHECK_EQ(percent_below(ascending, seed), -1);
    }
}

TEST_MAIN(RUN(load_split, each_part_gets_at_most_65_percent),
          RUN(load_split, a_key_with_two_thirds_of_the_load_gets_its_own_part),
          RUN(load_split, a_single_hot_key_and_ascending_keys_split_nothing))
