/* Keys of many elements, and rows of several large values. */
#include "base/bytes.h"
#include "model/ring/restore.h"
#include "model/ring/testing/ring_fixture.h"

/* ---- concurrent values that fit in no log entry together ---- */

#define ENTRY_MAX (2 * MIB + MIB / 2) /* with the fixture's value limit */

static void write_siblings(struct ring_world *w, u32 count)
{
    struct buf value = {0};

    for (u32 i = 0; i < count; i++) {
        buf_clear(&value);
        memset(buf_reserve(&value, MIB), 'a' + (int)i, MIB);
        buf_extend(&value, MIB);
        const str argv[] = {STR("SET"), STR("big"), buf_str(&value)};
        ring_do(w, &w->nodes[i], true, argv, 3);
    }
    buf_done(&value);
}

static void replace_disk(struct ring_world *w, u32 node)
{
    ring_node_close(&w->nodes[node]);
    ring_node_open(&w->nodes[node]);
}

static bool has_all(const struct ring_world *w, u32 node, u32 of)
{
    struct dots mine = {0}, theirs = {0};

    ring_machine_clock(w->nodes[node].machine, &mine);
    ring_machine_clock(w->nodes[of].machine, &theirs);
    bool has = dots_covers(&mine, &theirs);
    dots_done(&mine);
    dots_done(&theirs);
    return has;
}

TEST(siblings, come_as_deltas_that_fit_in_an_entry)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    write_siblings(&w, RING_NODES);
    for (u32 i = 1; i < RING_NODES; i++) ring_push(&w, i, 0);
    replace_disk(&w, 2);
    ring_push(&w, 0, 2);
    CHECK_EQ(ring_digest(&w, 2), ring_digest(&w, 0));
    CHECK(ring_row_bytes(&w, 2) > 3 * MIB);
    CHECK(w.entry_bytes_max < ENTRY_MAX);
    ring_world_done(&w);
}

TEST(siblings, come_to_an_empty_replica_in_entries_that_fit)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    write_siblings(&w, RING_NODES);
    ring_write_large(&w, 0, 5);
    ring_come_together(&w);
    replace_disk(&w, 2);
    for (u32 round = 0; round < RING_NODES; round++) {
        CHECK(!has_all(&w, 2, 0));
        ring_fill_up(&w, 0, 2);
    }
    CHECK(has_all(&w, 2, 0));
    ring_come_together(&w);
    CHECK_EQ(ring_digest(&w, 2), ring_digest(&w, 0));
    CHECK(w.entry_bytes_max < ENTRY_MAX);
    ring_world_done(&w);
}

static bool restore_in_parts(void *context, str key, str rows)
{
    struct ring_world *w = context;
    const size_t half = rows.len / 2;
    const str argv[] = {STR("Q.RESTORE"), key, STR("PARTS"), str_from(rows.at, half),
                        str_from(rows.at + half, rows.len - half)};
    struct buf news = {0};
    str told;

    CHECK_STR(spread_open(ring_do(w, &w->nodes[0], true, argv, 5), &told), "+OK\r\n");
    buf_append_str(&news, told);
    ring_tell(w, 0, 1, buf_str(&news));
    buf_done(&news);
    return true;
}

static bool restore_row(void *context, str row, str value)
{
    CHECK_OK(ring_restore_row(context, row, value));
    return true;
}

TEST(siblings, are_restored_one_by_one)
{
    struct ring_world from, to;
    struct ring_restore *r = ring_restore_new(1, restore_in_parts, &to);
    struct buf next = {0};
    bool more;

    ring_world_init(&from, 1);
    ring_world_init(&to, 2);
    write_siblings(&from, RING_NODES);
    ring_come_together(&from);
    CHECK_OK(store_scan_keys(from.nodes[0].store, 7, STR(""), STR(""),
                             STORE_EXACT | UINT64_MAX >> 1, restore_row, r, &next, &more));
    CHECK_OK(ring_restore_end(r));
    CHECK_EQ(ring_row_bytes(&to, 1), ring_row_bytes(&from, 0));
    CHECK(to.entry_bytes_max < MIB + KIB);
    ring_restore_free(r);
    buf_done(&next);
    ring_world_done(&from);
    ring_world_done(&to);
}

/* ---- commands on one element ---- */

/* A client's command behind a word of the gateway's. */
static str ask(struct ring_world *w, u32 node, const char *word, const char *line)
{
    str argv[7] = {str_of(word)};
    u32 argc = 1;

    for (const char *at = line; *at; at += strspn(at, " ")) {
        argv[argc++] = str_from(at, strcspn(at, " "));
        at += argv[argc - 1].len;
    }
    return ring_do(w, &w->nodes[node], false, argv, argc);
}

static u64 sum_at(struct ring_world *w, u32 node, const char *line)
{
    return get_u64(ask(w, node, "ring.sum", line).at + 8);
}

static u64 rows_read(const struct ring_world *w)
{
    struct ring_stats stats;

    CHECK(ring_machine_stats(w->nodes[0].machine, &stats));
    return stats.rows_scanned;
}

static void fill_keys(struct ring_world *w, u32 count)
{
    static const char *const formats[] = {"HSET h %u v", "SADD s %u", "ZADD z 1 %u", "RPUSH l %u"};
    char line[32];

    for (u32 i = 0; i < count * ARRAY_LEN(formats); i++) {
        (void)snprintf(line, sizeof line, formats[i % ARRAY_LEN(formats)],
                       (u32)(i / ARRAY_LEN(formats)));
        ring_say(w, 0, line);
    }
}

TEST(scope, a_point_read_does_not_scan_its_key)
{
    static const char *const reads[][2] = {
        {"HGET h 7", "$1\r\nv\r\n"},     {"HMGET h 7 x", "*2\r\n$1\r\nv\r\n$-1\r\n"},
        {"SISMEMBER s 7", ":1\r\n"},     {"SISMEMBER s x", ":0\r\n"},
        {"ZSCORE z 7", "$1\r\n1\r\n"},   {"EXISTS h l x", ":2\r\n"},
        {"TYPE l", "+list\r\n"},         {"TTL s", ":100\r\n"},
        {"HLEN h", ":1001\r\n"},         {"LLEN l", ":1000\r\n"},
        {"SCARD s", ":1000\r\n"},        {"ZCARD z", ":1000\r\n"},
        {"OBJECT REFCOUNT z", ":1\r\n"}, {"HTTL h FIELDS 2 7 x", "*2\r\n:-1\r\n:-2\r\n"}};
    struct ring_world w;

    ring_world_init(&w, 1);
    fill_keys(&w, 1000);
    ring_say(&w, 0, "EXPIRE s 100");
    for (u32 i = 0; i < ARRAY_LEN(reads); i++) {
        if (i >= 8 && i < 12) ask(&w, 0, "ring.look", reads[i][0]); /* counts are cached */
        ring_say(&w, 0, "HSET h other v");
        u64 before = rows_read(&w);
        str said = ask(&w, 0, "ring.look", reads[i][0]);
        CHECK(str_equal(str_from(said.at + 16, said.len - 16), str_of(reads[i][1])));
        if (rows_read(&w) - before > 30) fail_msg("%s scans its key", reads[i][0]);
    }
    CHECK(ring_say(&w, 0, "HGET s 7").at[0] == '-');
    CHECK(ring_say(&w, 0, "HLEN s").at[0] == '-');
    CHECK_STR(ring_say(&w, 0, "HKEYS none"), "*0\r\n");
    CHECK(ring_say(&w, 0, "HKEYS h").len > 1000); /* not from the copy of one field */
    ring_world_done(&w);
}

TEST(scope, read_repair_of_one_field_moves_that_field)
{
    struct ring_world w;
    struct buf news = {0};

    ring_world_init(&w, 1);
    fill_keys(&w, 1000);
    ring_come_together(&w);
    CHECK_EQ(sum_at(&w, 0, "HLEN h"), sum_at(&w, 1, "HLEN h"));
    ring_say(&w, 0, "HSET h 7 new");
    ring_say(&w, 0, "HDEL h 8");
    CHECK_EQ(sum_at(&w, 0, "HGET h 9"), sum_at(&w, 1, "HGET h 9"));
    CHECK(sum_at(&w, 0, "HGET h 7") != sum_at(&w, 1, "HGET h 7"));
    CHECK(sum_at(&w, 0, "HLEN h") != sum_at(&w, 1, "HLEN h"));
    buf_append_str(&news, ask(&w, 0, "ring.fetch", "HMGET h 7 8"));
    CHECK(news.len < KIB);
    ring_tell(&w, 0, 1, buf_str(&news));
    CHECK_STR(ring_say(&w, 1, "HMGET h 7 8"), "*2\r\n$3\r\nnew\r\n$-1\r\n");
    ring_come_together(&w);
    CHECK_EQ(sum_at(&w, 0, "HLEN h"), sum_at(&w, 2, "HLEN h")); /* cached, and counted anew */
    CHECK_STR(ring_say(&w, 1, "HLEN h"), ":999\r\n");

    ring_say(&w, 0, "DEL h");
    ring_say(&w, 0, "SADD h a");
    buf_clear(&news);
    buf_append_str(&news, ask(&w, 0, "ring.fetch", "SISMEMBER h a"));
    ring_tell(&w, 0, 1, buf_str(&news));
    CHECK_STR(ring_say(&w, 1, "SISMEMBER h a"), ":1\r\n");
    buf_done(&news);
    ring_world_done(&w);
}

TEST(scope, replicas_agree_while_one_has_dropped_the_record_of_a_new_key)
{
    struct ring_world w;

    ring_world_init(&w, 1);
    ring_say(&w, 0, "SADD s a");
    for (u32 i = 1; i < RING_NODES; i++) ring_push(&w, 0, i);
    ring_tidy(&w, 0);
    CHECK(ring_row_bytes(&w, 0) < ring_row_bytes(&w, 1));
    CHECK_EQ(sum_at(&w, 0, "SMEMBERS s"), sum_at(&w, 1, "SMEMBERS s"));
    CHECK_EQ(sum_at(&w, 0, "SISMEMBER s a"), sum_at(&w, 1, "SISMEMBER s a"));
    CHECK(sum_at(&w, 0, "EXPIRE s 10") != sum_at(&w, 1, "EXPIRE s 10"));
    ring_world_done(&w);
}

/* Node 0 has only strings and looks the rows of a key up. Node 1 has a collection and scans them. */
TEST(scope, the_digest_of_a_string_is_the_same_with_and_without_a_scan)
{
    static const char *const writes[] = {"SET k a",    "SET k b", "EXPIRE k 100", "SET k c KEEPTTL",
                                         "PERSIST k",  "DEL k",   "INCR k",       "SET k d EX 5",
                                         "EXPIRE k 9", "UNLINK k"};
    struct ring_world w;

    ring_world_init(&w, 1);
    ring_say(&w, 1, "SADD other a");
    ring_say(&w, 0, "SET kk neighbour");
    CHECK_EQ(sum_at(&w, 0, "GET k"), sum_at(&w, 1, "GET k"));
    for (u32 i = 0; i < ARRAY_LEN(writes); i++) {
        if (ring_say(&w, 0, writes[i]).at[0] == '-') fail_msg("%s fails", writes[i]);
        u64 scanned = rows_read(&w), digest = sum_at(&w, 0, "GET k");
        CHECK_EQ(rows_read(&w), scanned);
        if (digest == sum_at(&w, 1, "GET k")) fail_msg("the digest misses %s", writes[i]);
        ring_push(&w, 0, 1);
        if (digest != sum_at(&w, 1, "GET k")) fail_msg("the digests differ after %s", writes[i]);
    }
    ring_world_done(&w);
}

TEST_MAIN(RUN(scope, the_digest_of_a_string_is_the_same_with_and_without_a_scan),
          RUN(scope, replicas_agree_while_one_has_dropped_the_record_of_a_new_key),
          RUN(siblings, come_as_deltas_that_fit_in_an_entry),
          RUN(siblings, come_to_an_empty_replica_in_entries_that_fit),
          RUN(siblings, are_restored_one_by_one), RUN(scope, a_point_read_does_not_scan_its_key),
          RUN(scope, read_repair_of_one_field_moves_that_field))
