/* Keys of very many rows, and all keys at once. */
#include "model/ring/testing/ring_fixture.h"

#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS = 20000, AT_ONCE = 500 };

static u32 member_count(void) /* RING_MEMBERS=1000000 takes a minute */
{
    const char *wanted = getenv("RING_MEMBERS");
    return wanted ? (u32)strtoul(wanted, NULL, 10) : MEMBERS;
}

static void fill_set(struct ring_world *w, const char *key, u32 count)
{
    char names[AT_ONCE][16];
    str argv[AT_ONCE + 2] = {STR("SADD"), str_of(key)};

    for (u32 i = 0; i < count; i += AT_ONCE) {
        for (u32 k = 0; k < AT_ONCE; k++) {
            int len = snprintf(names[k], sizeof names[k], "m:%u", i + k);
            argv[k + 2] = str_from(names[k], (size_t)len);
        }
        ring_do(w, &w->nodes[0], true, argv, AT_ONCE + 2);
    }
}

static void tell_all(struct ring_world *w, u32 from)
{
    struct buf news = {0};

    buf_append_str(&news, buf_str(&w->news));
    for (u32 to = 0; to < RING_NODES; to++)
        if (to != from) ring_tell(w, from, to, buf_str(&news));
    buf_done(&news);
}

TEST(removals, of_a_very_large_key_rest_often_and_leave_nothing)
{
    struct ring_world w;
    u32 count = member_count();

    ring_world_init(&w, 1);
    fill_set(&w, "large", count);
    ring_say(&w, 0, "SET other 1");
    for (u32 i = 1; i < RING_NODES; i++) ring_fill_up(&w, 0, i);
    ring_come_together(&w);
    w.rests = 0;
    CHECK_STR(ring_say(&w, 1, "DEL large"), ":1\r\n");
    CHECK(w.rests >= count / 2000);
    CHECK(w.news.len < 1000);
    tell_all(&w, 1);
    u64 before = ring_rows_read(&w);
    for (u32 i = 0; i < 1000; i++) ring_say(&w, i % 2, "SADD large again");
    CHECK(ring_rows_read(&w) - before < 1000 * 10); /* the deleted rows are not scanned again */
    ring_say(&w, 0, "SREM large again");
    tell_all(&w, 0);
    ring_say(&w, 1, "SREM large again");
    ring_say(&w, 2, "SADD large new");
    tell_all(&w, 2);
    ring_come_together(&w);
    for (u32 i = 0; i < RING_NODES; i++) {
        CHECK_STR(ring_say(&w, i, "SMEMBERS large"), "*1\r\n$3\r\nnew\r\n");
        CHECK_STR(ring_say(&w, i, "DBSIZE"), ":2\r\n");
        CHECK_EQ(ring_digest(&w, i), ring_digest(&w, 0));
    }
    ring_world_done(&w);
}

TEST(removals, take_a_value_whose_successor_has_not_arrived)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    ring_say(&w, 0, "SET k old");
    tell_all(&w, 0);
    ring_say(&w, 0, "SET k new");
    ring_say(&w, 0, "FLUSHDB");
    tell_all(&w, 0);
    CHECK_STR(ring_say(&w, 1, "DBSIZE"), ":0\r\n");
    ring_world_done(&w);
}

TEST(removals, of_all_keys_are_one_change_however_many_there_are)
{
    struct ring_world w;
    char line[64];
    struct buf late = {0}, flush = {0};

    ring_world_init(&w, 1);
    for (u32 i = 0; i < 3000; i++) {
        snprintf(line, sizeof line, i % 3 ? "SET k:%u 1" : "RPUSH l:%u a b", i);
        ring_say(&w, 0, line);
    }
    ring_say(&w, 0, "HSET h f 1 g 2");
    ring_come_together(&w);
    ring_say(&w, 0, "SET late 1");
    buf_append_str(&late, buf_str(&w.news));
    ring_tell(&w, 0, 1, buf_str(&late)); /* and 2 hears of it when all is gone */
    ring_say(&w, 1, "FLUSHDB");
    buf_append_str(&flush, buf_str(&w.news));
    ring_say(&w, 2, "SET beside 1");
    tell_all(&w, 2);
    ring_tell(&w, 1, 2, buf_str(&flush));
    ring_tell(&w, 0, 2, buf_str(&late));
    CHECK_STR(ring_say(&w, 2, "KEYS *"), "*1\r\n$6\r\nbeside\r\n");
    ring_come_together(&w);
    ring_come_together(&w);
    for (u32 i = 0; i < RING_NODES; i++) {
        CHECK_STR(ring_say(&w, i, "KEYS *"), "*1\r\n$6\r\nbeside\r\n");
        CHECK_STR(ring_say(&w, i, "DBSIZE"), ":1\r\n");
        CHECK_EQ(ring_digest(&w, i), ring_digest(&w, 0));
        CHECK(ring_row_bytes(&w, i) < 200);
    }
    buf_done(&late);
    buf_done(&flush);
    ring_world_done(&w);
}

/* What one node writes in a turn is told together. */
TEST(removals, rest_as_often_when_they_are_told_behind_another_change)
{
    struct ring_world w;
    struct buf news = {0};

    ring_world_init(&w, 1);
    fill_set(&w, "large", MEMBERS);
    ring_fill_up(&w, 0, 1);
    ring_say(&w, 0, "SET other 1");
    buf_append_str(&news, buf_str(&w.news));
    ring_say(&w, 0, "DEL large");
    buf_append_str(&news, buf_str(&w.news));
    w.rests = 0;
    ring_tell(&w, 0, 1, buf_str(&news));
    CHECK(w.rests >= MEMBERS / 1000);
    CHECK_STR(ring_say(&w, 1, "DBSIZE"), ":1\r\n");
    buf_done(&news);
    ring_world_done(&w);
}

static enum machine_growth growth_of_news(struct ring_world *w, const char *command)
{
    const struct machine *m = w->nodes[1].machine;
    struct buf body = {0};

    ring_say(w, 0, command);
    entry_encode_command(0, (str[]){STR("ring.merge"), buf_str(&w->news)}, 2, &body);
    struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&body)};
    enum machine_growth growth = m->ops->growth(m, &e);
    buf_done(&body);
    return growth;
}

TEST(removals, reach_a_replica_without_space)
{
    struct ring_world w;
    static const char *const pairs[][2] = {
        {"SET k v", "DEL k"},       {"INCR n", "DEL n"},         {"HSET h a 1 b 2", "HDEL h a"},
        {"SADD s a b", "SREM s a"}, {"ZADD z 1 a", "ZREM z a"},  {"RPUSH l a b", "LPOP l"},
        {"RPUSH l c", "DEL l"},     {"SET t v", "PEXPIRE t 100"}};

    ring_world_init(&w, 1);
    for (u32 i = 0; i < ARRAY_LEN(pairs); i++) {
        CHECK_EQ(growth_of_news(&w, pairs[i][0]), GROWTH_UNKNOWN);
        CHECK_EQ(growth_of_news(&w, pairs[i][1]), GROWTH_FREES);
    }
    ring_world_done(&w);
}

TEST_MAIN(RUN(removals, reach_a_replica_without_space),
          RUN(removals, take_a_value_whose_successor_has_not_arrived),
          RUN(removals, rest_as_often_when_they_are_told_behind_another_change),
          RUN(removals, of_a_very_large_key_rest_often_and_leave_nothing),
          RUN(removals, of_all_keys_are_one_change_however_many_there_are))
