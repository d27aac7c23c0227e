/* TTLs by the rules of level 3. ends_test.c has those of level 2, by which old logs are replayed.
 *
 *     RING_CASES=1000000 build/ring_ttl_test     more random histories */
#include "base/bytes.h"
#include "algorithms/crdt/leaf.h"
#include "model/kv/redis/scratch.h"
#include "model/ring/testing/ring_fixture.h"
#include "base/testing/rounds.h"

#include <stdlib.h>

#define SECOND_US ((u64)1000000)

static u64 histories(void)
{
    const char *wanted = getenv("RING_CASES");
    return (wanted ? strtoul(wanted, NULL, 10) : test_rounds(48000)) / 40;
}

static void check_at(struct ring_world *w, u32 node, const char *question, const char *wanted)
{
    str said = ring_say(w, node, question);
    if (!str_equal(said, str_of(wanted)))
        fail_msg("node %u, %s: %.*s", node, question, STR_ARG(said));
}

static void check_all(struct ring_world *w, const char *question, const char *wanted)
{
    for (u32 i = 0; i < RING_NODES; i++) check_at(w, i, question, wanted);
}

/* The first node sweeps, as if all replicas had reported now. False: it found nothing to do. */
static bool sweep(struct ring_world *w)
{
    struct buf keys = {0};
    u8 limit[8];

    CHECK_OK(ring_machine_find_ended(w->nodes[0].machine, w->now_us, UINT32_MAX, &keys));
    bool has_found = keys.len != 0;
    put_u64(limit, w->now_us);
    const str argv[] = {STR("ring.end"), str_from(limit, sizeof limit), buf_str(&keys)};
    if (has_found) ring_do(w, &w->nodes[0], true, argv, 3);
    buf_done(&keys);
    return has_found;
}

static void sweep_all(struct ring_world *w)
{
    u32 rounds = 0;

    do {
        CHECK(rounds++ < 10);
        ring_come_together(w);
    } while (sweep(w));
    for (u32 i = 1; i < RING_NODES; i++) CHECK_EQ(ring_digest(w, i), ring_digest(w, 0));
}

/* ---- one by one ---- */

static const struct write_pair {
    const char *old, *new, *question, *both, *new_alone;
} pairs[] = {
    {"HSET k a 1", "HSET k b 2", "HLEN k", ":2\r\n", ":1\r\n"},
    {"SADD k a b", "SADD k c", "SCARD k", ":3\r\n", ":1\r\n"},
    {"INCRBY k 500", "INCR k", "GET k", "$3\r\n501\r\n", "$1\r\n1\r\n"},
    {"SET k 500", "DECR k", "GET k", "$3\r\n499\r\n", "$2\r\n-1\r\n"},
    {"HINCRBY k f 5", "HINCRBY k f 3", "HGET k f", "$1\r\n8\r\n", "$1\r\n3\r\n"},
    {"ZINCRBY k 5 m", "ZINCRBY k 3 m", "ZSCORE k m", "$1\r\n8\r\n", "$1\r\n3\r\n"},
    {"RPUSH k a b", "RPUSH k c", "LLEN k", ":3\r\n", ":1\r\n"},
    {"PFADD k a b", "PFADD k c", "PFCOUNT k", ":3\r\n", ":1\r\n"},
    {"Q.GRAPH ADDV k a b", "Q.GRAPH ADDV k c", "SCARD k", ":3\r\n", ":1\r\n"},
};

static void write_at_stale_replica(const struct write_pair *p, u32 writer, const char *renewal)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    ring_say(&w, writer, p->old);
    ring_say(&w, writer, "EXPIRE k 10");
    ring_come_together(&w);
    check_at(&w, 0, renewal, ":1\r\n");
    w.now_us += 60 * SECOND_US;
    ring_say(&w, 2, p->new);
    check_at(&w, 2, p->question, p->new_alone);
    check_at(&w, 2, "EXPIRE k 10", ":1\r\n");
    ring_come_together(&w);
    w.now_us += 60 * SECOND_US;
    check_all(&w, p->question, p->both);
    sweep_all(&w);
    check_all(&w, p->question, p->both);
    ring_world_done(&w);
}

TEST(ttl, a_write_at_a_stale_replica_leaves_a_renewed_key)
{
    for (u32 i = 0; i < ARRAY_LEN(pairs); i++) {
        for (u32 writer = 0; writer < RING_NODES; writer += 2) {
            write_at_stale_replica(&pairs[i], writer, "EXPIRE k 3600");
            write_at_stale_replica(&pairs[i], writer, "PERSIST k");
        }
    }
}

TEST(ttl, writes_after_an_unheard_deadline_count_and_earlier_ones_do_not)
{
    for (u32 i = 0; i < 2 * ARRAY_LEN(pairs); i++) {
        const struct write_pair *p = &pairs[i / 2];
        struct ring_world w;
        ring_world_init(&w, 1);
        ring_say(&w, i % 2 ? 2 : 0, p->old);
        ring_come_together(&w);
        ring_say(&w, 0, "EXPIRE k 10");
        w.now_us += 60 * SECOND_US;
        ring_say(&w, 2, p->new);
        ring_come_together(&w);
        const char *wanted = p->new[0] == 'P' ? p->both : p->new_alone; /* a sketch is one value */
        check_all(&w, p->question, wanted);
        check_all(&w, "TTL k", ":-1\r\n");
        check_all(&w, "KEYS *", "*1\r\n$1\r\nk\r\n");
        sweep_all(&w);
        check_all(&w, p->question, wanted);
        ring_world_done(&w);
    }
}

TEST(ttl, a_new_generation_has_no_ttl_of_one_that_its_writer_did_not_see)
{
    for (u32 i = 0; i < ARRAY_LEN(pairs); i++) {
        struct ring_world w;
        ring_world_init(&w, 1);
        ring_say(&w, 0, pairs[i].old);
        ring_come_together(&w);
        ring_say(&w, 0, "EXPIRE k 10");
        ring_say(&w, 2, "DEL k");
        ring_say(&w, 2, pairs[i].new);
        ring_come_together(&w);
        check_all(&w, "TTL k", ":-1\r\n");
        w.now_us += 60 * SECOND_US;
        sweep_all(&w);
        check_all(&w, pairs[i].question, pairs[i].new_alone);
        ring_world_done(&w);
    }
}

TEST(ttl, the_sweep_waits_until_every_replica_has_the_deadline)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    ring_say(&w, 0, "SADD k a");
    ring_come_together(&w);
    ring_say(&w, 0, "EXPIRE k 10");
    w.now_us += 60 * SECOND_US;
    CHECK(!sweep(&w));
    check_at(&w, 2, "EXPIRE k 3600", ":1\r\n");
    sweep_all(&w);
    check_all(&w, "SCARD k", ":1\r\n");
    ring_world_done(&w);
}

TEST(ttl, a_record_hides_until_every_replica_has_the_removals)
{
    struct ring_world w;
    struct ring_stats stats;

    ring_world_init(&w, 1);
    ring_say(&w, 0, "INCR k");
    ring_say(&w, 0, "EXPIRE k 10");
    w.now_us += 60 * SECOND_US;
    ring_come_together(&w);
    CHECK(sweep(&w));
    CHECK(!sweep(&w));
    CHECK(ring_machine_stats(w.nodes[0].machine, &stats) && stats.abouts == 1 && !stats.keys);
    sweep_all(&w);
    CHECK_EQ(ring_row_bytes(&w, 2), 0);
    ring_world_done(&w);
}

TEST(ttl, a_write_that_overtakes_the_sweep_shows_nothing_that_expired)
{
    for (u32 i = 0; i < ARRAY_LEN(pairs); i++) {
        struct ring_world w;
        struct buf news = {0};
        ring_world_init(&w, 1);
        ring_say(&w, 0, pairs[i].old);
        ring_say(&w, 0, "EXPIRE k 10");
        w.now_us += 60 * SECOND_US;
        ring_come_together(&w);
        CHECK(sweep(&w));
        ring_say(&w, 0, pairs[i].new);
        buf_append_str(&news, buf_str(&w.news));
        ring_tell(&w, 0, 1, buf_str(&news));
        check_at(&w, 1, pairs[i].question, pairs[i].new_alone);
        buf_done(&news);
        ring_world_done(&w);
    }
}

TEST(ttl, a_string_from_a_clock_that_is_ahead_expires_and_its_successor_stays)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    w.now_us += 3600 * SECOND_US;
    ring_say(&w, 0, "INCRBY k 5");
    w.now_us -= 3600 * SECOND_US;
    ring_come_together(&w);
    ring_say(&w, 1, "EXPIRE k 10");
    w.now_us += 60 * SECOND_US;
    check_at(&w, 1, "INCR k", ":1\r\n");
    sweep_all(&w);
    check_all(&w, "GET k", "$1\r\n1\r\n");
    ring_world_done(&w);
}

/* A rate limiter with windows of a second, while a replica is away and nothing is swept. */
TEST(ttl, many_generations_take_bounded_room)
{
    struct ring_world w;
    u64 bytes = 0;

    ring_world_init(&w, 1);
    for (u32 window = 0; window < 300; window++) {
        check_at(&w, 0, "INCR k", ":1\r\n");
        ring_say(&w, 0, "EXPIRE k 1");
        check_at(&w, 0, "INCR k", ":2\r\n");
        check_at(&w, 0, "PFADD p a", ":1\r\n");
        ring_say(&w, 0, "EXPIRE p 1");
        w.now_us += 2 * SECOND_US;
        if (window == 30) bytes = ring_row_bytes(&w, 0);
    }
    CHECK_EQ(ring_row_bytes(&w, 0), bytes);
    sweep_all(&w);
    CHECK_EQ(ring_row_bytes(&w, 0), 0);
    ring_world_done(&w);
}

TEST(ttl, a_large_key_is_swept_beside_its_next_generation)
{
    struct ring_world w;
    char line[64];

    ring_world_init(&w, 1);
    for (u32 i = 0; i < 10500; i++) {
        (void)snprintf(line, sizeof line, "SADD k m%u", i);
        ring_say(&w, 0, line);
    }
    ring_say(&w, 0, "EXPIRE k 10");
    w.now_us += 60 * SECOND_US;
    check_at(&w, 0, "EXISTS k", ":0\r\n");
    check_at(&w, 0, "SADD k z", ":1\r\n");
    check_at(&w, 0, "SADD k m77", ":1\r\n");
    check_at(&w, 0, "SREM k z m78", ":1\r\n");
    check_at(&w, 0, "SMEMBERS k", "*1\r\n$3\r\nm77\r\n");
    sweep_all(&w);
    check_all(&w, "SMEMBERS k", "*1\r\n$3\r\nm77\r\n");
    CHECK(ring_row_bytes(&w, 1) < 100);
    ring_world_done(&w);
}

/* ---- from level 2 ---- */

static u8 state_format(const struct ring_world *w, u32 node)
{
    struct buf state = {0};

    w->nodes[node].machine->ops->state_encode(w->nodes[node].machine, &state);
    u8 fmt = buf_bytes(&state)[0];
    buf_done(&state);
    return fmt;
}

TEST(ttl, rows_of_level_2_keep_their_meaning)
{
    for (u32 i = 0; i < ARRAY_LEN(pairs); i++) {
        struct ring_world w;
        ring_world_init(&w, 1);
        memset(w.apply_vers, ENTRY_APPLY_VER, sizeof w.apply_vers);
        ring_say(&w, 0, pairs[i].old);
        ring_say(&w, 0, "EXPIRE k 10");
        ring_come_together(&w);
        CHECK_EQ(state_format(&w, 0), 2);

        w.apply_vers[0] = ENTRY_APPLY_VER_2;
        check_at(&w, 0, "TTL k", ":10\r\n");
        w.now_us += 60 * SECOND_US;
        ring_say(&w, 0, pairs[i].new);
        ring_come_together(&w); /* the others learn of the level from these rows */
        ring_restart(&w.nodes[1]);
        check_all(&w, pairs[i].question, pairs[i].new_alone);
        sweep_all(&w);
        check_all(&w, pairs[i].question, pairs[i].new_alone);
        ring_world_done(&w);
    }
}

/* ---- replicas that hear of each other at once answer as Redis does ---- */

static const char *const lines[] = {
    "SET k %u",     "SET k %u EX 3",   "SET k %u KEEPTTL", "INCR k",     "INCRBY k 1%u",
    "GET k",        "HSET k f%u 1",    "HINCRBY k f%u 2",  "HDEL k f%u", "HGET k f%u",
    "HLEN k",       "SADD k %u",       "SREM k %u",        "SCARD k",    "SISMEMBER k %u",
    "ZADD k 1 m%u", "ZINCRBY k 2 m%u", "ZSCORE k m%u",     "ZREM k m%u", "RPUSH k %u",
    "LPUSH k %u",   "LREM k 1 %u",     "LRANGE k 0 -1",    "EXPIRE k 1", "EXPIRE k 2",
    "EXPIRE k 4",   "EXPIRE k 1",      "PERSIST k",        "TTL k",      "DEL k",
    "TYPE k",       "KEYS k",          "EXISTS k",         "PFADD p %u", "PFCOUNT p",
    "EXPIRE p 1",   "GETEX k EX 2",    "STRLEN k"};

static void compare_with_redis(u64 seed)
{
    struct scratch *redis = scratch_new(MIB, 1000000);
    struct ring_world w;
    struct buf wanted = {0}, history = {0};
    char line[64];

    ring_world_init(&w, seed);
    w.flags = seed % 4 ? 0 : ENTRY_LATEST;
    for (u32 step = 0; step < 80; step++) {
        u32 at = (u32)prng_below(&w.chance, RING_NODES);
        w.now_us += prng_below(&w.chance, 3) *
                    370000; /* never near a deadline, nor a TTL near n.5 */
        (void)snprintf(line, sizeof line, lines[prng_below(&w.chance, ARRAY_LEN(lines))],
                       (u32)prng_below(&w.chance, 3));
        str said = ring_say(&w, at, line);
        buf_clear(&wanted);
        const struct scratch_call call = {
            .now_us = w.now_us, .argv = w.words.args, .argc = w.words.argc};
        CHECK_OK(scratch_write(redis, &call, &wanted));
        buf_printf(&history, "%lu ms: %s; ", w.now_us / 1000 % 1000000, line);
        if (!str_equal(said, buf_str(&wanted)))
            fail_msg("seed %lu: %.*s and not %.*s after %.*s", seed, STR_ARG(said),
                     STR_ARG(buf_str(&wanted)), STR_ARG(buf_str(&history)));
        if (prng_below(&w.chance, 10) == 0) ring_tidy(&w, at);
        if (prng_below(&w.chance, 20) == 0) ring_restart(&w.nodes[at]);
        for (u32 i = 1; i < RING_NODES; i++) ring_push(&w, at, (at + i) % RING_NODES);
        if (prng_below(&w.chance, 10) == 0 && sweep(&w)) ring_come_together(&w);
    }
    buf_done(&wanted);
    buf_done(&history);
    ring_world_done(&w);
    scratch_free(redis);
}

TEST(ttl, connected_replicas_answer_as_redis_does)
{
    for (u64 seed = 1; seed <= histories(); seed++) compare_with_redis(seed);
}

/* ---- replicas that seldom hear of each other lose nothing ---- */

enum { STEPS = 40 };

struct history { /* each write has a bit: the member of a set, or the amount of an increment */
    bool is_counter;
    u32 writes, expires;
    u64 written_at[STEPS];
    struct expire {
        u64 deadline_us;
        u64 saw;               /* the writes that were live at its replica */
        bool is_renewed;       /* by one that knew of it in time */
        bool is_known_to_next; /* in time or not */
    } all[STEPS];
    u64 known[RING_NODES]; /* the expires that each replica has, as bits */
};

static u64 live_writes(struct ring_world *w, u32 node, const struct history *h)
{
    struct buf said = {0};
    u64 bits = 0;

    buf_append_str(&said, ring_say(w, node, h->is_counter ? "GET k" : "SMEMBERS k"));
    buf_append_u8(&said, 0);
    for (const char *at = (const char *)buf_bytes(&said); (at = strchr(at, '\n')); at++)
        bits |= strtoull(at + 1, NULL, 10);
    buf_done(&said);
    return bits;
}

static void expire(struct ring_world *w, u32 node, struct history *h)
{
    u64 seconds = prng_below(&w->chance, 4) ? 1 + prng_below(&w->chance, 4) : 1000;
    u64 saw = live_writes(w, node, h);
    char line[32];

    (void)snprintf(line, sizeof line, "EXPIRE k %lu", seconds);
    check_at(w, node, line, saw ? ":1\r\n" : ":0\r\n");
    if (!saw) return;
    for (u32 i = 0; i < h->expires; i++) {
        if (!(h->known[node] >> i & 1)) continue;
        h->all[i].is_known_to_next = true;
        h->all[i].is_renewed |= w->now_us < h->all[i].deadline_us;
    }
    h->known[node] |= (u64)1 << h->expires;
    h->all[h->expires++] = (struct expire){.deadline_us = w->now_us + seconds * SECOND_US,
                                           .saw = saw};
}

/* A write stays if it was made after every deadline that has passed, or if a running TTL saw it. */
static u64 must_stay(const struct history *h, u64 now_us)
{
    u64 bits = 0, passed_us = 0;

    for (u32 i = 0; i < h->expires; i++) {
        const struct expire *e = &h->all[i];
        if (e->deadline_us > now_us && !e->is_known_to_next) bits |= e->saw;
        if (e->deadline_us <= now_us && !e->is_renewed)
            passed_us = u64_max(passed_us, e->deadline_us);
    }
    for (u32 i = 0; i < h->writes; i++) bits |= (u64)(h->written_at[i] >= passed_us) << i;
    return bits;
}

static void step_apart(struct ring_world *w, struct history *h)
{
    u32 at = (u32)prng_below(&w->chance, RING_NODES), to = (at + 1) % RING_NODES;
    u64 what = prng_below(&w->chance, 100);
    char line[48];

    w->now_us += prng_below(&w->chance, 3) * 370000;
    if (what < 45) {
        (void)snprintf(line, sizeof line, "%s k %lu", h->is_counter ? "INCRBY" : "SADD",
                       (u64)1 << h->writes);
        ring_say(w, at, line);
        h->written_at[h->writes++] = w->now_us;
    } else if (what < 70) {
        expire(w, at, h);
    } else if (what < 90) {
        ring_push(w, at, to);
        h->known[to] |= h->known[at];
    } else if (what < 95) {
        ring_restart(&w->nodes[at]);
    } else { /* the others report to the first one, which may have much that they lack */
        for (u32 i = 1; i < RING_NODES; i++) {
            ring_push(w, i, 0);
            ring_machine_clock(w->nodes[i].machine, &w->nodes[0].said[i]);
            h->known[0] |= h->known[i];
        }
        ring_tidy(w, 0);
        sweep(w);
    }
}

TEST(ttl, sessions_and_rate_limiters_lose_no_write)
{
    for (u64 seed = 1; seed <= 4 * histories(); seed++) {
        struct history h = {.is_counter = seed % 2};
        struct ring_world w;
        ring_world_init(&w, seed);
        for (u32 step = 0; step < STEPS; step++) step_apart(&w, &h);
        ring_come_together(&w);
        u64 before = live_writes(&w, 1, &h), lost = must_stay(&h, w.now_us) & ~before;
        if (lost) fail_msg("seed %lu: the writes %#lx are lost", seed, lost);
        sweep_all(&w);
        CHECK_EQ(live_writes(&w, 2, &h), before);
        ring_say(&w, 1, "EXPIRE k 1");
        w.now_us += 2000 * SECOND_US;
        sweep_all(&w);
        CHECK_EQ(ring_row_bytes(&w, 1), 0);
        ring_world_done(&w);
    }
}

TEST(ttl, float_increments_under_lww_begin_anew_after_expiry)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    w.flags = ENTRY_LATEST;
    ring_say(&w, 0, "INCRBYFLOAT s 1e17");
    ring_say(&w, 0, "ZINCRBY z 1e17 m");
    check_at(&w, 0, "EXPIRE s 10", ":1\r\n");
    check_at(&w, 0, "EXPIRE z 10", ":1\r\n");
    w.now_us += 60 * SECOND_US;
    check_at(&w, 0, "INCRBYFLOAT s 1", "$1\r\n1\r\n");
    check_at(&w, 0, "ZINCRBY z 1 m", "$1\r\n1\r\n");
    ring_world_done(&w);
}

TEST(ttl, a_score_is_not_rounded_to_the_size_of_an_expired_one)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    for (u32 generation = 0; generation < 3 * LEAF_MARKS_MAX; generation++) {
        check_at(&w, 0, "ZINCRBY z 0.25 m", "$4\r\n0.25\r\n");
        ring_say(&w, 0, "ZINCRBY z 1e17 m");
        check_at(&w, 0, "EXPIRE z 10", ":1\r\n");
        w.now_us += 60 * SECOND_US;
    }
    check_at(&w, 0, "ZINCRBY z 1 m", "$1\r\n1\r\n");
    ring_come_together(&w);
    check_all(&w, "ZSCORE z m", "$1\r\n1\r\n");
    sweep_all(&w);
    for (u32 i = 0; i < 2 * LEAF_MARKS_MAX; i++) { /* more than there are marks */
        w.now_us += 60 * SECOND_US;
        ring_say(&w, 0, "ZINCRBY z 1 m");
    }
    ring_come_together(&w);
    check_all(&w, "ZSCORE z m", "$2\r\n17\r\n");
    ring_world_done(&w);
}

TEST(ttl, a_score_is_not_rounded_by_a_deadline_that_its_writer_had_not_heard_of)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    ring_say(&w, 2, "ZINCRBY z 1e17 m");
    ring_come_together(&w);
    check_at(&w, 0, "EXPIRE z 10", ":1\r\n");
    w.now_us += 60 * SECOND_US;
    ring_say(&w, 2, "ZINCRBY z 1 m");
    ring_come_together(&w);
    check_all(&w, "ZSCORE z m", "$1\r\n1\r\n");
    ring_world_done(&w);
}

TEST_MAIN(RUN(ttl, a_score_is_not_rounded_to_the_size_of_an_expired_one),
          RUN(ttl, a_score_is_not_rounded_by_a_deadline_that_its_writer_had_not_heard_of),
          RUN(ttl, float_increments_under_lww_begin_anew_after_expiry),
          RUN(ttl, a_write_that_overtakes_the_sweep_shows_nothing_that_expired),
          RUN(ttl, a_write_at_a_stale_replica_leaves_a_renewed_key),
          RUN(ttl, writes_after_an_unheard_deadline_count_and_earlier_ones_do_not),
          RUN(ttl, a_new_generation_has_no_ttl_of_one_that_its_writer_did_not_see),
          RUN(ttl, the_sweep_waits_until_every_replica_has_the_deadline),
          RUN(ttl, a_record_hides_until_every_replica_has_the_removals),
          RUN(ttl, a_string_from_a_clock_that_is_ahead_expires_and_its_successor_stays),
          RUN(ttl, many_generations_take_bounded_room),
          RUN(ttl, a_large_key_is_swept_beside_its_next_generation),
          RUN(ttl, rows_of_level_2_keep_their_meaning),
          RUN(ttl, connected_replicas_answer_as_redis_does),
          RUN(ttl, sessions_and_rate_limiters_lose_no_write))
