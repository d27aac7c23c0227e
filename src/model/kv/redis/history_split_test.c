/* What was, of partitions that are split and merged, is what one has that never was. */
#include "model/kv/redis/testing/history_fixture.h"
#include "model/kv/redis/testing/split_fixture.h"

enum { STEPS = 1200, NAMES = 40 };

static const char *const changes[] = {
    "SET %s %u",
    "DEL %s",
    "APPEND %s %u",
    "HSET %s f%u 0123456789012345678901234567890123456789012345678901234567890123456789",
    "RPUSH %s 012345678901234567890123456789012345678901234567890123456789%u",
    "LPOP %s 2",
    ("EVAL \"redis.call('del',KEYS[1]) for i=1,50 do "
     "redis.call('hset',KEYS[1],i,string.rep('x',60)) end\" 1 %s")};

static void change(struct set *s)
{
    char key[16], line[256];

    snprintf(key, sizeof key, "k%04u", (u32)prng_below(&s->prng, NAMES) * (KEYS / NAMES));
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    snprintf(line, sizeof line, changes[prng_below(&s->prng, ARRAY_LEN(changes))], key,
             (u32)prng_below(&s->prng, 30));
#pragma GCC diagnostic pop
    both(s, 0, key, line);
}

/* Nothing has changed since its latest entry. */
static str past_of(struct kv_fixture *f, u64 at_us, const char *line)
{
    return past(f, u64_min(at_us, kv_time_us(f->kv)), line);
}

static void compare(struct set *s, u64 at_us)
{
    char key[16], line[32];

    for (u32 i = 0; i < NAMES; i++) {
        snprintf(key, sizeof key, "k%04u", i * (KEYS / NAMES));
        snprintf(line, sizeof line, "DUMP %s", key);
        str whole = past_of(&s->whole, at_us, line);
        CHECK(whole.len && whole.at[0] == '$');
        CHECK(str_equal(whole, past_of(&part_of(s, key)->f, at_us, line)));
    }
}

static void race(u64 seed, bool by_key)
{
    struct set s;
    u64 seen[STEPS];

    set_init(&s, seed, by_key);
    s.ver = 200;
    s.whole.now_us = s.parts[0].f.now_us = s.now_us;
    keep(&s.whole, HOUR_US, 64 * MIB);
    keep(&s.parts[0].f, HOUR_US, 64 * MIB);
    for (u32 i = 0; i < STEPS; i++) {
        u32 at = (u32)prng_below(&s.prng, s.count);
        change(&s);
        seen[i] = s.now_us;
        if (i % 40 == 20) split_one(&s, at);
        if (i % 60 == 50) merge_one(&s, at);
        if (i % 50 == 49) compare(&s, seen[prng_below(&s.prng, i + 1)]);
    }
    while (s.count > 1) merge_one(&s, 0);
    for (u32 i = 0; i < STEPS; i += 60) compare(&s, seen[i]);
    set_done(&s);
}

TEST(history_split, by_slot_loses_nothing)
{
    for (u64 seed = 1; seed <= 3; seed++) race(seed, false);
}

TEST(history_split, by_key_loses_nothing)
{
    for (u64 seed = 1; seed <= 3; seed++) race(seed, true);
}

TEST_MAIN(RUN(history_split, by_slot_loses_nothing), RUN(history_split, by_key_loses_nothing))
