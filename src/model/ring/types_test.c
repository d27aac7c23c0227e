/* Each type by itself: some operations at several replicas, of which each hears in an order of its own, late, and of some twice. What they
 * have then is the same to the byte, and nothing is remembered of what is over.
 *
 *     RING_CASES=1000000 build/ring_types_test     a million cases, in two minutes of a processor */
#include "base/testing/rounds.h"
#include "model/ring/testing/ring_fixture.h"

#include <stdio.h>
#include <stdlib.h>

enum { OPERATIONS = 5, CASES = 48000 /* of all types */, AT_ONCE = 50 /* cases in one world */ };

struct type {
    const char *name;
    const char *lines[12]; /* the key's number, then others */
};

static const struct type types[] = {
    {"string",
     {"SET k:%u %u", "SET k:%u x%u", "DEL k:%u", "EXPIRE k:%u 10%u", "PERSIST k:%u",
      "SET k:%u %u EX 50", "INCR k:%u"}},
    {"counter",
     {"INCR k:%u", "INCRBY k:%u %u", "DECR k:%u", "DECRBY k:%u %u", "DEL k:%u", "SET k:%u %u"}},
    {"set", {"SADD k:%u %u", "SADD k:%u %u a b", "SREM k:%u %u", "SREM k:%u a 1", "DEL k:%u"}},
    {"hash",
     {"HSET k:%u f%u 1", "HSET k:%u f 1 f%u 2", "HDEL k:%u f%u", "HINCRBY k:%u f%u 3",
      "HINCRBY k:%u n %u", "HDEL k:%u f n", "DEL k:%u"}},
    {"sorted set",
     {"ZADD k:%u %u a", "ZADD k:%u 1 m%u 2 b", "ZINCRBY k:%u %u a", "ZREM k:%u a", "ZREM k:%u m%u",
      "DEL k:%u"}},
    {"list",
     {"RPUSH k:%u %u", "LPUSH k:%u %u", "RPUSH k:%u a b %u", "LPUSH k:%u a %u", "LREM k:%u 0 a",
      "LREM k:%u 1 %u", "DEL k:%u"}},
    {"hyperloglog", {"PFADD k:%u %u", "PFADD k:%u a b %u", "DEL k:%u", "PFADD k:%u c"}},
    {"session",
     {"HSET k:%u f%u 1", "HINCRBY k:%u f%u 3", "HDEL k:%u f%u", "PEXPIRE k:%u 1%u00",
      "PEXPIRE k:%u 1", "PERSIST k:%u", "DEL k:%u"}},
    {"rate limiter",
     {"INCR k:%u", "INCRBY k:%u %u", "PEXPIRE k:%u 1%u00", "PEXPIRE k:%u 1", "SET k:%u %u PX 1",
      "DEL k:%u"}},
    {"graph",
     {"Q.GRAPH ADDV k:%u a %u", "Q.GRAPH ADDE k:%u a %u", "Q.GRAPH ADDE k:%u %u 1",
      "Q.GRAPH DELV k:%u %u", "Q.GRAPH DELV k:%u a", "Q.GRAPH DELE k:%u a %u", "DEL k:%u"}},
};

struct told {
    struct buf news;
    u32 from;
};

static void deliver(struct ring_world *w, const struct told *t, u32 to)
{
    if (t->news.len && t->from != to) ring_tell(w, t->from, to, buf_str(&t->news));
}

static void operate(struct ring_world *w, const struct type *t, u32 key, struct told *out)
{
    u32 count = 0;
    char line[80];

    while (count < ARRAY_LEN(t->lines) && t->lines[count]) count++;
    w->now_us += prng_below(&w->chance, 1000000);
    out->from = (u32)prng_below(&w->chance, RING_NODES);
    snprintf(line, sizeof line, t->lines[prng_below(&w->chance, count)], key,
             (u32)prng_below(&w->chance, 3));
    ring_say(w, out->from, line);
    buf_clear(&out->news);
    buf_append_str(&out->news, buf_str(&w->news));
}

/* Every order is as likely as any other, and a fourth of the news come again behind it. */
static void deliver_all(struct ring_world *w, const struct told *all, u32 to)
{
    u32 order[OPERATIONS];

    for (u32 i = 0; i < OPERATIONS; i++) {
        u32 at = (u32)prng_below(&w->chance, i + 1);
        order[i] = order[at];
        order[at] = i;
    }
    for (u32 i = 0; i < OPERATIONS; i++) deliver(w, &all[order[i]], to);
    for (u32 i = 0; i < OPERATIONS; i++)
        if (prng_below(&w->chance, 4) == 0) deliver(w, &all[i], to);
}

static void run_case(struct ring_world *w, const struct type *t, u32 key, struct told *all)
{
    for (u32 i = 0; i < OPERATIONS; i++) {
        operate(w, t, key, &all[i]);
        if (prng_below(&w->chance, 2)) /* some is heard before the next one */
            deliver(w, &all[prng_below(&w->chance, i + 1)],
                    (u32)prng_below(&w->chance, RING_NODES));
    }
    for (u32 i = 0; i < RING_NODES; i++) deliver_all(w, all, i);
}

static void check_all_same(struct ring_world *w, const struct type *t, u64 seed)
{
    struct dots clocks[RING_NODES] = {0};
    struct ring_stats s;
    bool same = true;

    for (u32 i = 0; i < RING_NODES; i++) ring_machine_clock(w->nodes[i].machine, &clocks[i]);
    for (u32 i = 1; i < RING_NODES; i++) same &= dots_equal(&clocks[0], &clocks[i]);
    if (!same) fail_msg("%s, seed %lu: something was told and is not known", t->name, seed);
    ring_come_together(w);
    for (u32 i = 0; i < RING_NODES; i++) {
        same &= ring_digest(w, i) == ring_digest(w, 0);
        same &= ring_machine_stats(w->nodes[i].machine, &s) && !s.indexed && !s.expecting;
        dots_done(&clocks[i]);
    }
    if (!same) fail_msg("%s, seed %lu: replicas differ", t->name, seed);
}

static void run_type(const struct type *t)
{
    const char *wanted = getenv("RING_CASES");
    u64 cases = (wanted ? strtoul(wanted, NULL, 10) : test_rounds(CASES)) / ARRAY_LEN(types);
    struct told all[OPERATIONS] = {0};

    for (u64 seed = 1; seed <= cases / AT_ONCE; seed++) {
        struct ring_world w;
        ring_world_init(&w, seed);
        if (seed % 4 == 0) memset(w.apply_vers, ENTRY_APPLY_VER, sizeof w.apply_vers);
        for (u32 i = 0; i < AT_ONCE; i++) {
            if (i == AT_ONCE / 2)
                w.apply_vers[0] = ENTRY_APPLY_VER_2; /* one node learns of level 3 */
            run_case(&w, t, i, all);
        }
        check_all_same(&w, t, seed);
        ring_world_done(&w);
    }
    for (u32 i = 0; i < OPERATIONS; i++) buf_done(&all[i].news);
}

TEST(types, come_to_the_same_in_every_order)
{
    for (u32 i = 0; i < ARRAY_LEN(types); i++) run_type(&types[i]);
}

TEST_MAIN(RUN(types, come_to_the_same_in_every_order))
