/* Replicas that have most of what others have: what it costs to find the rest. */
#include "base/bytes.h"
#include "model/ring/testing/ring_fixture.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 20000, DIFFERENCES = 10 };

static u32 key_count(void) /* RING_KEYS=1000000 takes a minute */
{
    const char *wanted = getenv("RING_KEYS");
    return wanted ? (u32)strtoul(wanted, NULL, 10) : KEYS;
}

static void write_key(struct ring_world *w, u32 node, u32 i, const char *value)
{
    char key[24];
    int len = snprintf(key, sizeof key, "key:%u", i);
    const str argv[] = {STR("SET"), str_from(key, (size_t)len), str_of(value)};
    ring_do(w, &w->nodes[node], true, argv, ARRAY_LEN(argv));
}

/* Both know that the other one has what it has. */
static void settle(struct ring_world *w)
{
    const str clock[] = {STR("ring.clock")};
    struct buf all = {0};

    for (u32 i = 0; i < 2; i++) {
        struct dots has = {0};
        struct reader r = reader_of(ring_do(w, &w->nodes[i], false, clock, 1));
        CHECK_OK(dots_decode(&r, &has));
        buf_clear(&all);
        dots_encode(&has, &all);
        const str forget[] = {STR("ring.forget"), buf_str(&all)};
        ring_do(w, &w->nodes[i], true, forget, 2);
        dots_done(&has);
    }
    buf_done(&all);
}

static void check_same(struct ring_world *w)
{
    settle(w);
    CHECK_EQ(ring_digest(w, 0), ring_digest(w, 1));
    CHECK(ring_fill_up(w, 0, 1) < 4 * KIB);
}

static void copy_all(struct ring_world *w, u32 count)
{
    for (u32 i = 0; i < count; i++) write_key(w, 0, i, "a value of some length");
    ring_fill_up(w, 0, 1);
    check_same(w);
}

TEST(compare, ten_differences_cost_less_than_a_megabyte)
{
    struct ring_world w;
    u32 count = key_count();

    ring_world_init(&w, 1);
    copy_all(&w, count);
    for (u32 i = 0; i < DIFFERENCES; i++)
        write_key(&w, 0, (u32)prng_below(&w.chance, count), "another value");
    u64 bytes = ring_fill_up(&w, 0, 1);
    check_same(&w);
    print_message("%u keys, %d differences: %llu bytes\n", count, DIFFERENCES,
                  (unsigned long long)bytes);
    CHECK(bytes < (count > KEYS ? MIB : 200 * KIB));
    ring_world_done(&w);
}

static u64 repaired_rows(struct ring_world *w, u32 node)
{
    struct ring_stats stats;

    CHECK(ring_machine_stats(w->nodes[node].machine, &stats));
    return stats.repaired;
}

/* A comparison sends whole ranges, which include rows that are equal. */
TEST(compare, only_rows_that_differed_count_as_repaired)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    copy_all(&w, 2000);
    CHECK_EQ(repaired_rows(&w, 1), 2000);
    write_key(&w, 0, 7, "another value");
    ring_say(&w, 0, "DEL key:8");
    ring_fill_up(&w, 0, 1);
    CHECK_EQ(repaired_rows(&w, 1), 2002);
    write_key(&w, 0, 9, "replicated as a change");
    ring_push(&w, 0, 1);
    CHECK_EQ(repaired_rows(&w, 1), 2002);
    CHECK_EQ(repaired_rows(&w, 0), 0);
    ring_world_done(&w);
}

/* Rows that come together do not wait for each other. */
TEST(compare, who_missed_many_writes_has_the_same_rows_at_once)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    for (u32 i = 0; i < 3000; i++) write_key(&w, 0, i, "a value of some length");
    ring_push(&w, 0, 1);
    CHECK_EQ(ring_row_bytes(&w, 0), ring_row_bytes(&w, 1));
    ring_world_done(&w);
}

/* Of one key, whose rows lie in one leaf. */
TEST(compare, a_member_of_a_large_set_is_found_too)
{
    struct ring_world w;
    char line[64];

    ring_world_init(&w, 1);
    for (u32 i = 0; i < KEYS; i++) {
        snprintf(line, sizeof line, "SADD s member:%u", i);
        ring_say(&w, 0, line);
    }
    ring_fill_up(&w, 0, 1);
    settle(&w);
    ring_say(&w, 0, "SREM s member:777");
    CHECK(ring_fill_up(&w, 0, 1) < 200 * KIB);
    CHECK(str_equal(ring_say(&w, 1, "SISMEMBER s member:777"), STR(":0\r\n")));
    check_same(&w);
    ring_world_done(&w);
}

TEST(compare, who_lost_everything_gets_it_in_long_messages)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    for (u32 i = 0; i < KEYS; i++) write_key(&w, 0, i, "a value of some length");
    u64 rows = ring_row_bytes(&w, 0);
    CHECK(ring_fill_up(&w, 0, 1) < 2 * rows);
    check_same(&w);
    ring_world_done(&w);
}

static void write_at_random(struct ring_world *w, u32 node)
{
    static const char *const commands[] = {"SET k:%u 1",  "DEL k:%u",       "INCR n:%u",
                                           "SADD s:%u a", "SREM s:%u a",    "RPUSH l:%u x",
                                           "DEL l:%u",    "EXPIRE k:%u 100"};
    char line[64];

    snprintf(line, sizeof line, commands[prng_below(&w->chance, ARRAY_LEN(commands))],
             (u32)prng_below(&w->chance, 300));
    ring_say(w, node, line);
}

/* The sum of a replica is that of its rows, also behind a start and without the rows that keep it. */
TEST(compare, replicas_that_wrote_apart_come_together_by_sums)
{
    for (u64 seed = 1; seed <= 10; seed++) {
        struct ring_world w;
        ring_world_init(&w, seed);
        for (u32 round = 0; round < 5; round++) {
            for (u32 i = 0; i < 200; i++) write_at_random(&w, (u32)prng_below(&w.chance, 2));
            if (round % 2) ring_restart(&w.nodes[round / 2]);
            ring_fill_up(&w, 0, 1);
            ring_fill_up(&w, 1, 0);
        }
        check_same(&w);
        ring_world_done(&w);
    }
}

/* ---- rows that are other ones than were written ---- */

static bool keep_first(void *context, str row, str value)
{
    struct buf *out = context;

    (void)value;
    buf_clear(out);
    buf_append_str(out, row);
    return false;
}

/* As a disk would change it: behind the back of who keeps the tree. */
static void spoil(struct ring_world *w, u32 node, const char *key, const char *value)
{
    const u64 all = STORE_EXACT | UINT64_MAX >> 1;
    struct buf place = {0}, row = {0}, next = {0}, bytes = {0};
    struct store *s = w->nodes[node].store;
    bool more, found;
    str stored;

    buf_append_u64(&place, __builtin_bswap64(store_position(str_of(key))));
    CHECK_OK(store_scan_keys(s, 7, buf_str(&place), STR(""), all, keep_first, &row, &next, &more));
    CHECK_OK(store_get(s, 7, buf_str(&row), &stored, &found));
    CHECK(found);
    buf_append_str(&bytes, stored);
    if (value) memcpy(buf_bytes(&bytes) + bytes.len - strlen(value), value, strlen(value));
    if (value)
        store_put(s, 7, buf_str(&row), buf_str(&bytes), (str){0});
    else
        store_delete(s, 7, buf_str(&row));
    buf_done(&bytes);
    buf_done(&row);
    buf_done(&next);
    buf_done(&place);
}

static u32 doubt_all(struct ring_world *w, u32 node)
{
    u32 found = 0, leaf;
    u8 number[4];

    for (u32 i = 0; i < 100; i++) {
        if (!ring_machine_find_rot(w->nodes[node].machine, 1000, &leaf)) continue;
        put_u32(number, leaf);
        const str argv[] = {STR("ring.doubt"), str_from(number, sizeof number)};
        ring_do(w, &w->nodes[node], true, argv, ARRAY_LEN(argv));
        found++;
    }
    return found;
}

TEST(compare, rows_that_rotted_are_taken_from_others)
{
    struct ring_world w;
    char key[24];

    ring_world_init(&w, 1);
    copy_all(&w, 2000);
    u64 good = ring_digest(&w, 0);
    for (u32 i = 0; i < 8; i++) {
        snprintf(key, sizeof key, "key:%u", 100 * i);
        spoil(&w, i % 2, key, i % 4 < 2 ? "zzz" : NULL);
    }
    w.rests = 0;
    CHECK_EQ(doubt_all(&w, 0), 4);
    CHECK(w.rests >= 4); /* each counts all rows */
    ring_restart(&w.nodes[0]);
    ring_bring_rows(&w, 1, 0, "ring.mend"); /* whose own rot is not known yet */
    CHECK_EQ(doubt_all(&w, 1), 4);
    u64 repaired = repaired_rows(&w, 1);
    ring_bring_rows(&w, 0, 1, "ring.mend");
    CHECK(repaired_rows(&w, 1) >= repaired + 4); /* a damaged leaf is replaced as a whole */
    CHECK_EQ(ring_digest(&w, 1), ring_digest(&w, 0));
    CHECK_EQ(ring_digest(&w, 1), good);
    ring_world_done(&w);
}

TEST(compare, a_large_collection_is_scrubbed_in_pieces_beside_writes)
{
    struct ring_world w;
    u32 leaf, spoiled, laps = 0;

    ring_world_init(&w, 1);
    copy_all(&w, 1);
    spoil(&w, 0, "key:0", "zzz");
    CHECK(ring_machine_find_rot(w.nodes[0].machine, 10, &spoiled));
    for (u32 i = 0; i < 2000; i++) {
        u32 member = i * 7919 % 101;
        const str argv[] = {i % 3 ? STR("sadd") : STR("srem"), STR("set"),
                            str_from(&member, sizeof member)};
        ring_do(&w, &w.nodes[0], true, argv, ARRAY_LEN(argv));
        if (!ring_machine_find_rot(w.nodes[0].machine, 10, &leaf)) continue;
        CHECK_EQ(leaf, spoiled);
        laps++;
    }
    CHECK(laps > 100 && laps < 500);
    ring_world_done(&w);
}

/* Three values of the maximum size are sent one at a time. */
TEST(compare, mending_keeps_the_values_that_the_sender_left_out)
{
    struct ring_world w;
    struct buf value = {0};

    ring_world_init(&w, 1);
    memset(buf_reserve(&value, MIB), 'a', MIB);
    buf_extend(&value, MIB);
    const str argv[] = {STR("SET"), STR("{k}large"), buf_str(&value)};
    for (u32 i = 0; i < RING_NODES; i++) ring_do(&w, &w.nodes[i], true, argv, ARRAY_LEN(argv));
    ring_say(&w, 0, "SET {k}small value");
    ring_come_together(&w);
    u64 good = ring_digest(&w, 0);
    spoil(&w, 0, "{k}small", "zzz");
    CHECK_EQ(doubt_all(&w, 0), 1);
    ring_bring_rows(&w, 1, 0, "ring.mend");
    CHECK_EQ(ring_digest(&w, 0), good);
    buf_done(&value);
    ring_world_done(&w);
}

TEST_MAIN(RUN(compare, a_large_collection_is_scrubbed_in_pieces_beside_writes),
          RUN(compare, ten_differences_cost_less_than_a_megabyte),
          RUN(compare, only_rows_that_differed_count_as_repaired),
          RUN(compare, who_missed_many_writes_has_the_same_rows_at_once),
          RUN(compare, a_member_of_a_large_set_is_found_too),
          RUN(compare, who_lost_everything_gets_it_in_long_messages),
          RUN(compare, replicas_that_wrote_apart_come_together_by_sums),
          RUN(compare, rows_that_rotted_are_taken_from_others),
          RUN(compare, mending_keeps_the_values_that_the_sender_left_out))
