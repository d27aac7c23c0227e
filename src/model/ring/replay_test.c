/* Node 0 of `replay` gets each entry of node 0 of `first`, and has lost the key `lost`. */
#include "model/ring/replay.h"

#include "model/ring/salvage.h"
#include "model/ring/testing/ring_fixture.h"
#include "replica/machine/salvage.h"

struct worlds {
    struct ring_world first, replay;
};

static void write_at(struct worlds *w, u32 node, const char *line, bool is_sent)
{
    if (node) ring_say(&w->first, node, line);
    w->replay.chance = w->first.chance;
    w->replay.now_us = w->first.now_us;
    if (node) {
        ring_tell(&w->replay, node, 0, buf_str(&w->first.news));
    } else {
        ring_say(&w->first, 0, line);
        ring_say(&w->replay, 0, line);
    }
    if (is_sent) ring_tell(&w->first, node, !node, buf_str(&w->first.news));
}

static void begin(struct worlds *w, bool is_only_replica)
{
    u64 position = store_position(STR("lost"));

    ring_world_init(&w->first, 1);
    ring_world_init(&w->replay, 1);
    write_at(w, 0, "SET n 5", true);
    struct machine *m = w->replay.nodes[0].machine;
    m->ops->loss.lost(m, salvage_widen(0, position, position) & ~SALVAGE_REPLAYED);
    if (is_only_replica) ring_replay_as_only_replica(m);
}

static bool agree(struct worlds *w, const char *line)
{
    return str_equal(ring_say(&w->first, 0, line), ring_say(&w->replay, 0, line));
}

static void end(struct worlds *w)
{
    ring_world_done(&w->first);
    ring_world_done(&w->replay);
}

TEST(replay, makes_the_original_dots_until_their_number_is_unknown)
{
    struct worlds w;

    begin(&w, false);
    ring_restart(&w.first.nodes[0]);
    ring_restart(&w.replay.nodes[0]); /* an interrupted start */
    write_at(&w, 0, "SET lost 1", true);
    write_at(&w, 0, "INCR n", true);
    write_at(&w, 0, "RPUSH l a b", true);
    struct dots first = {0}, replayed = {0};
    CHECK_OK(ring_news_own(buf_str(&w.first.news), &first));
    CHECK_OK(ring_news_own(buf_str(&w.replay.news), &replayed));
    CHECK(dots_equal(&first, &replayed));
    dots_done(&first);
    dots_done(&replayed);
    write_at(&w, 0, "INCR lost", true);
    write_at(&w, 0, "SET late v", true);
    CHECK(!ring_salvage_awaits_replay(w.replay.nodes[0].machine));
    CHECK(agree(&w, "GET n") && agree(&w, "LRANGE l 0 -1"));
    CHECK(!agree(&w, "GET late"));
    end(&w);
}

TEST(replay, of_an_only_replica_agrees_with_the_logged_changes_of_others)
{
    static const char *const lines[] = {"INCR n",    "INCRBY n 10",    "SET n 100", "DEL n",
                                        "SADD s a",  "SADD s b",       "SREM s a",  "DEL s",
                                        "INCR lost", "MSET lost 1 n 7"};

    for (u64 seed = 1; seed <= 200; seed++) {
        struct worlds w;
        struct prng prng;
        prng_init(&prng, seed, 0);
        begin(&w, true);
        write_at(&w, 0, "INCR lost", true);
        for (u32 i = 0; i < 12; i++) {
            u32 node = (u32)prng_below(&prng, 2);
            write_at(&w, node, lines[prng_below(&prng, ARRAY_LEN(lines))], true);
            CHECK(agree(&w, "GET n") && agree(&w, "SMEMBERS s"));
        }
        end(&w);
    }
}

TEST(replay, of_an_only_replica_keeps_concurrent_increments)
{
    struct worlds w;

    begin(&w, true);
    write_at(&w, 0, "INCR lost", true);
    write_at(&w, 0, "INCR n", true);
    write_at(&w, 0, "INCRBY n 10", false);
    write_at(&w, 1, "SET n 100", true);
    CHECK(agree(&w, "GET n"));
    end(&w);
}

TEST_MAIN(RUN(replay, makes_the_original_dots_until_their_number_is_unknown),
          RUN(replay, of_an_only_replica_agrees_with_the_logged_changes_of_others),
          RUN(replay, of_an_only_replica_keeps_concurrent_increments))
