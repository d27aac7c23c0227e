/* Two worlds get the same entries. Node 0 of `replay` loses the rows of the keys with the tag {lost}. */
#include "model/ring/replay.h"

#include "base/bytes.h"
#include "model/ring/testing/ring_fixture.h"
#include "replica/machine/logged_deltas.h"
#include "replica/machine/salvage.h"
#include "storage/store/gaps.h"

#define SEEDS 150

struct worlds {
    struct ring_world first, replay;
    struct prng prng;
    struct buf tick;      /* the deltas that node 0 has yet to log */
    struct buf unsent[2]; /* by nodes 0 and 1 to each other */
};

static struct machine *damaged(struct worlds *w) { return w->replay.nodes[0].machine; }

static void write_at(struct worlds *w, u32 node, const char *line)
{
    ring_say(&w->first, node, line);
    ring_say(&w->replay, node, line);
    u64 index = w->replay.nodes[0].index;
    str news = buf_str(&w->first.news);
    buf_append_str(&w->unsent[node], news);
    if (!node) logged_delta_append(&w->tick, &(struct logged_delta){index, index, news});
}

static void send_deltas(struct worlds *w, u32 node)
{
    ring_tell(&w->first, node, !node, buf_str(&w->unsent[node]));
    ring_tell(&w->replay, node, !node, buf_str(&w->unsent[node]));
    buf_clear(&w->unsent[node]);
}

static void log_deltas(struct worlds *w)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER_3, .op = ENTRY_TICK, .body = buf_str(&w->tick)};

    CHECK_OK(damaged(w)->ops->apply(damaged(w), &e, ++w->replay.nodes[0].index, &w->replay.out));
    buf_clear(&w->tick);
}

static bool copy_key(void *context, str key, str value)
{
    (void)value;
    buf_append_str(context, key);
    return false;
}

static void lose_rows(struct worlds *w)
{
    struct store *store = w->replay.nodes[0].store;
    u64 first = store_position(STR("{lost}")) >> 48 << 48, end = first + ((u64)1 << 48);
    struct buf row = {0}, next = {0};
    u8 from[8], to[8];
    bool more;

    put_u64be(from, first);
    put_u64be(to, end);
    do {
        buf_clear(&row);
        CHECK_OK(store_scan_keys(store, 7, str_from(from, 8), str_from(to, 8), UINT64_MAX, copy_key,
                                 &row, &next, &more));
        if (row.len) store_delete(store, 7, buf_str(&row));
    } while (row.len);
    damaged(w)->ops->loss.lost(damaged(w), salvage_widen(0, first, end - 1) & ~SALVAGE_REPLAYED);
    buf_done(&row);
    buf_done(&next);
}

/* Returns the number of lost writes. */
static u64 end_replay(struct worlds *w)
{
    CHECK_OK(ring_replay_end(damaged(w)));
    ring_restart(&w->first.nodes[0]);
    ring_restart(&w->replay.nodes[0]);
    return store_skipped_writes(w->replay.nodes[0].store);
}

static void end_resync(struct worlds *w)
{
    u8 lacks[8];

    put_u64(lacks, ring_machine_lacks(damaged(w)));
    const str argv[] = {STR("ring.whole"), str_from(lacks, 8)};
    ring_do(&w->replay, &w->replay.nodes[0], true, argv, 2);
}

static void begin(struct worlds *w, u64 seed)
{
    *w = (struct worlds){0};
    ring_world_init(&w->first, seed);
    ring_world_init(&w->replay, seed);
    prng_init(&w->prng, seed, 0);
}

static void end(struct worlds *w)
{
    ring_world_done(&w->first);
    ring_world_done(&w->replay);
    buf_done(&w->tick);
    for (u32 i = 0; i < 2; i++) buf_done(&w->unsent[i]);
}

static bool agree(struct worlds *w, u32 node, const char *line)
{
    return str_equal(ring_say(&w->first, node, line), ring_say(&w->replay, node, line));
}

static void run_random_steps(struct worlds *w, u32 count)
{
    static const char *const lines[] = {"INCR n",
                                        "INCRBY n 10",
                                        "SET n 100",
                                        "DEL n",
                                        "EXPIRE n 1000",
                                        "SADD s a b",
                                        "SREM s a",
                                        "DEL {lost}h s",
                                        "RPUSH l a b",
                                        "LPUSH l c",
                                        "LREM l 1 a",
                                        "DEL l {lost}n",
                                        "INCR {lost}n",
                                        "SET {lost}n 3",
                                        "MSET {lost}n 1 n 7",
                                        "HINCRBY {lost}h a 1",
                                        "HSET {lost}h a 1 b 2",
                                        "INCRBY {lost}n 5",
                                        "FLUSHDB"};

    for (u32 i = 0; i < count; i++) {
        write_at(w, !prng_below(&w->prng, 3), lines[prng_below(&w->prng, ARRAY_LEN(lines))]);
        if (!prng_below(&w->prng, 3)) send_deltas(w, (u32)prng_below(&w->prng, 2));
        if (!prng_below(&w->prng, 3)) log_deltas(w);
    }
}

static void check_logged_keys(struct worlds *w, u32 node)
{
    CHECK(agree(w, node, "GET n"));
    CHECK(agree(w, node, "PEXPIRETIME n"));
    CHECK(agree(w, node, "SMEMBERS s"));
    CHECK(agree(w, node, "LRANGE l 0 -1"));
    CHECK(agree(w, node, "GET {lost}n"));
}

static void replay_random_log(struct worlds *w, u64 seed)
{
    begin(w, seed);
    run_random_steps(w, 10);
    ring_come_together(&w->first);
    ring_come_together(&w->replay);
    run_random_steps(w, 4);
    send_deltas(w, 0);
    lose_rows(w);
    run_random_steps(w, 20);
    write_at(w, 0, "INCR {lost}n");
    log_deltas(w);
    CHECK_EQ(end_replay(w), 0);
}

TEST(replay, keeps_every_logged_write_of_a_lone_survivor)
{
    for (u64 seed = 1; seed <= SEEDS; seed++) {
        struct worlds w;
        replay_random_log(&w, seed);
        end_resync(&w);
        check_logged_keys(&w, 0);
        end(&w);
    }
}

TEST(replay, and_a_resync_end_as_if_no_row_had_been_lost)
{
    for (u64 seed = 1; seed <= SEEDS; seed++) {
        struct worlds w;
        replay_random_log(&w, seed);
        ring_push(&w.replay, 1, 2); /* node 0 has no index of the changes in a resync */
        ring_fill_up(&w.replay, 1, 0);
        end_resync(&w);
        ring_come_together(&w.first);
        ring_come_together(&w.replay);
        for (u32 node = 0; node < RING_NODES; node++) {
            check_logged_keys(&w, node);
            CHECK(agree(&w, node, "HGETALL {lost}h"));
            CHECK(agree(&w, node, "DBSIZE"));
        }
        end(&w);
    }
}

TEST(replay, counts_the_writes_without_a_delta)
{
    struct worlds w;

    begin(&w, 1);
    lose_rows(&w);
    write_at(&w, 0, "INCR {lost}n");
    write_at(&w, 0, "SET early v");
    buf_clear(&w.tick);
    write_at(&w, 0, "SET late v");
    log_deltas(&w);
    CHECK_EQ(end_replay(&w), 2);
    CHECK(!agree(&w, 0, "GET early") && agree(&w, 0, "GET late"));
    end(&w);
}

TEST(replay, of_an_older_log_ends_where_the_dots_are_unknown)
{
    struct worlds w;

    begin(&w, 1);
    w.first.apply_vers[0] = w.replay.apply_vers[0] = ENTRY_APPLY_VER_2;
    lose_rows(&w);
    write_at(&w, 0, "SET {lost}n 1");
    write_at(&w, 0, "INCR n");
    write_at(&w, 0, "INCR {lost}n");
    write_at(&w, 0, "SET late v");
    CHECK_EQ(end_replay(&w), 3);
    CHECK(agree(&w, 0, "GET n") && !agree(&w, 0, "GET late"));
    ring_tell(&w.replay, 1, 0, buf_str(&w.unsent[0]));
    CHECK(agree(&w, 0, "MGET n late {lost}n"));
    end(&w);
}

TEST_MAIN(RUN(replay, keeps_every_logged_write_of_a_lone_survivor),
          RUN(replay, and_a_resync_end_as_if_no_row_had_been_lost),
          RUN(replay, counts_the_writes_without_a_delta),
          RUN(replay, of_an_older_log_ends_where_the_dots_are_unknown))
