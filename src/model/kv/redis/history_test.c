/* What was, read later: it is what was read then. */
#include "model/kv/redis/testing/history_fixture.h"

#include "base/hash.h"
#include "base/prng.h"

static void begin(struct kv_fixture *f)
{
    fixture_init(f);
    keep(f, HOUR_US, 64 * MIB);
}

static bool begins(str reply, const char *with)
{
    size_t len = strlen(with);
    return reply.len >= len && mem_equal(reply.at, with, len);
}

TEST(history, has_what_was_replaced_removed_and_made)
{
    struct kv_fixture f;

    begin(&f);
    u64 before = f.now_us;
    apply(&f, "SET a 1");
    u64 first = f.now_us;
    apply(&f, "SET a 2");
    u64 second = f.now_us;
    apply(&f, "DEL a");
    CHECK_STR(past(&f, before, "GET a"), "$-1\r\n");
    CHECK_STR(past(&f, first, "GET a"), "$1\r\n1\r\n");
    CHECK_STR(past(&f, second, "GET a"), "$1\r\n2\r\n");
    CHECK_STR(past(&f, f.now_us - 1, "GET a"), "$1\r\n2\r\n");
    CHECK_STR(read_now(&f, "GET a"), "$-1\r\n");
    fixture_done(&f);
}

TEST(history, judges_expiry_by_the_moment)
{
    struct kv_fixture f;

    begin(&f);
    apply(&f, "SET a 1 PX 10");
    u64 made = f.now_us;
    f.now_us += 50000;
    apply(&f, "SET b 1");
    apply(&f, "GETDEL a"); /* removed as expired */
    CHECK_STR(past(&f, made + 9999, "GET a"), "$1\r\n1\r\n");
    CHECK_STR(past(&f, made + 10000, "GET a"), "$-1\r\n");
    CHECK_STR(past(&f, made + 4000, "PTTL a"), ":6\r\n");
    fixture_done(&f);
}

TEST(history, is_refused_by_name_where_there_is_none)
{
    struct kv_fixture f;
    bool need_tick;

    fixture_init(&f);
    apply(&f, "SET a 1");
    u64 early = f.now_us;
    CHECK(begins(past(&f, early, "GET a"), "-NOHISTORY this keyspace keeps no history"));
    keep(&f, HOUR_US, 64 * MIB);
    CHECK(begins(past(&f, early, "GET a"),
                 "-NOHISTORY the history of that time is no longer kept; the "
                 "earliest moment is ts:1800000000.000002"));
    CHECK_STR(past(&f, f.now_us, "GET a"), "$1\r\n1\r\n");
    CHECK(begins(past(&f, f.now_us, "DBSIZE"), "-NOHISTORY 'dbsize' cannot read a past state"));
    buf_clear(&f.body);
    fixture_add_command(&f, STR("GET a"));
    CHECK_EQ(past_as(&f, f.now_us + 1, &need_tick).len, 0);
    CHECK(need_tick); /* nobody knows yet what will have been */
    u64 kept = f.now_us;
    apply(&f, "FLUSHALL");
    CHECK(begins(past(&f, kept, "GET a"), "-NOHISTORY the history of that time"));
    fixture_done(&f);
}

TEST(history, goes_when_it_is_old_or_too_much)
{
    struct kv_fixture f;

    begin(&f);
    apply(&f, "SET a 1");
    u64 first = f.now_us;
    f.now_us += HOUR_US / 2;
    apply(&f, "SET a 2");
    CHECK_STR(past(&f, first, "GET a"), "$1\r\n1\r\n");
    u64 second = f.now_us;
    f.now_us += HOUR_US;
    apply(&f, "SET a 3");
    CHECK(begins(past(&f, first, "GET a"), "-NOHISTORY"));
    CHECK_STR(past(&f, second, "GET a"), "$1\r\n2\r\n");
    CHECK_EQ(history_ends_us(f.kv), f.now_us + HOUR_US);
    f.now_us = history_ends_us(f.kv);
    buf_clear(&f.body);
    buf_append_u32(&f.body, 0);
    fixture_apply(&f, ENTRY_TICK); /* behind it */
    CHECK_EQ(history_ends_us(f.kv), 0);
    CHECK_EQ(f.kv->history->bytes, 0);
    second = f.now_us;
    apply(&f, "SET a 4");
    keep(&f, HOUR_US, MIB);
    for (u32 i = 0; i < 20000; i++) apply(&f, "INCR n");
    CHECK(begins(past(&f, second, "GET a"), "-NOHISTORY"));
    CHECK(f.kv->history->bytes <= MIB + 200 * KIB);
    CHECK_STR(past(&f, f.now_us - 100, "GET n"), "$5\r\n19900\r\n");
    keep(&f, 0, MIB);
    CHECK_EQ(f.kv->history->bytes, 0);
    CHECK(begins(past(&f, f.now_us, "GET a"), "-NOHISTORY this keyspace"));
    fixture_done(&f);
}

/* ---- all types, and all ways to change them ---- */

enum { NAMES = 24, SEEN = 60 };

struct seen { /* at a moment */
    u64 at_us, values[NAMES];
    u32 keys;
};

static const char *const changes[] = {
    "SET k%u %u",
    "SET k%u %u PX 300",
    "APPEND k%u %u",
    "DEL k%u",
    "GETDEL k%u",
    "PEXPIRE k%u %u",
    "HSET k%u f%u v",
    "HSET k%u f%u 0123456789012345678901234567890123456789012345678901234567890123456789",
    "HDEL k%u f%u",
    "RPUSH k%u %u",
    "LPUSH k%u 012345678901234567890123456789012345678901234567890123456789%u",
    "LPOP k%u 3",
    "LTRIM k%u 0 %u",
    "SADD k%u %u",
    "SREM k%u %u",
    "ZADD k%u %u m",
    "ZADD k%u 5 member-that-is-long-enough-to-make-pages-%u",
    "ZREM k%u m",
    "XADD k%u * f %u",
    "RENAME k%u k%u",
    "COPY k%u k%u REPLACE",
    "INCRBY k%u %u",
    "EVAL \"for i=1,40 do redis.call('hset',KEYS[1],i,string.rep('x',60)) end "
    "redis.call('del',KEYS[1]) redis.call('set',KEYS[1],ARGV[1])\" 1 k%u %u",
    "EVAL \"for i=1,60 do redis.call('rpush',KEYS[1],string.rep('y',50)..i) end error('stays')\" 1 "
    "k%u %u",
};

static void change(struct kv_fixture *f, struct prng *chance)
{
    char line[256];
    const char *form = changes[prng_below(chance, ARRAY_LEN(changes))];
    u32 key = (u32)prng_below(chance, NAMES), other = (u32)prng_below(chance, NAMES);

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    snprintf(line, sizeof line, form, key, other);
#pragma GCC diagnostic pop
    apply(f, line);
}

static u64 value_of(str dump) { return hash64(dump.at, dump.len); }

static u32 count_of(str array)
{
    i64 count = 0;
    str rest;

    CHECK(resp_take_number(array, '*', &count, &rest));
    return (u32)count;
}

static struct seen look(struct kv_fixture *f)
{
    struct seen s = {.at_us = f->now_us};
    char line[32];

    for (u32 i = 0; i < NAMES; i++) {
        snprintf(line, sizeof line, "DUMP k%u", i);
        s.values[i] = value_of(read_now(f, line));
    }
    s.keys = count_of(read_now(f, "KEYS *"));
    return s;
}

static u32 scan_all(struct kv_fixture *f, u64 at_us)
{
    char line[64];
    u64 cursor = 0;
    u32 found = 0;
    i64 two;
    str rest, whole, text;

    do {
        snprintf(line, sizeof line, "SCAN %llu COUNT 3", (unsigned long long)cursor);
        CHECK(resp_take_number(past(f, at_us, line), '*', &two, &rest));
        CHECK(resp_take_bulk(&rest, &whole, &text));
        CHECK(kv_scan_cursor(text, &cursor));
        found += count_of(rest);
    } while (cursor);
    return found;
}

static void look_back(struct kv_fixture *f, const struct seen *s)
{
    char line[32];

    for (u32 i = 0; i < NAMES; i++) {
        snprintf(line, sizeof line, "DUMP k%u", i);
        CHECK_EQ(value_of(past(f, s->at_us, line)), s->values[i]);
    }
    CHECK_EQ(count_of(past(f, s->at_us, "KEYS *")), s->keys);
    CHECK_EQ(scan_all(f, s->at_us), s->keys);
}

/* Rows as a checkpoint has them, into a machine over the same store. */
static void copy_row(void *context, str key, str value)
{
    struct machine *to = context;

    if (value.at) CHECK_OK(to->ops->local_rows->restore(to, key, value));
}

static void restart(struct kv_fixture *f)
{
    struct buf state = {0};
    struct kv_options options = *kv_options(f->kv);
    u64 before = history_digest(f->kv);

    f->machine->ops->state_encode(f->machine, &state);
    struct machine *next = kv_machine_new(kv_new(f->store, &options));
    CHECK_OK(next->ops->state_decode(next, buf_str(&state)));
    f->machine->ops->local_rows->each(f->machine, MACHINE_ROWS_ALL, copy_row, next);
    f->machine->ops->free(f->machine);
    f->machine = next;
    f->kv = kv_machine_kv(next);
    CHECK_EQ(history_digest(f->kv), before);
    buf_done(&state);
}

static void race(struct kv_fixture *f, u64 seed)
{
    struct seen seen[SEEN];
    struct prng chance;

    prng_init(&chance, seed, 0);
    keep(f, HOUR_US, 64 * MIB);
    for (u32 i = 0; i < SEEN; i++) {
        for (u64 n = prng_below(&chance, 40); n; n--) change(f, &chance);
        seen[i] = look(f);
        if (i % 10 == 9) restart(f);
        look_back(f, &seen[prng_below(&chance, i + 1)]);
    }
    for (u32 i = 0; i < SEEN; i++) look_back(f, &seen[i]);
}

TEST(history, is_what_was_seen_then)
{
    for (u64 seed = 1; seed <= 4; seed++) {
        struct kv_fixture f;
        fixture_init(&f);
        race(&f, seed);
        fixture_done(&f);
    }
}

/* Without `by_key` the fixture would have to be another one. */
static void init_by_key(struct kv_fixture *f)
{
    struct store_options so = {.part = 1, .by_key = true, .memory_bytes_max = 256 * MIB};
    struct kv_options ko = {
        .value_bytes_max = 16 * MIB, .step_budget = 1000 * 1000, .span.by_key = true};

    *f = (struct kv_fixture){.now_us = 1800000000000000, .proto = 2, .ver = 100};
    f->image = kvs_image_new();
    f->kvs = kvs_memory_open(f->image);
    f->store = store_new(f->kvs, &so);
    fixture_open(f, &ko);
    resp_parser_init(&f->words, 64 * MIB, 0);
}

TEST(history, is_what_was_seen_then_by_key)
{
    struct kv_fixture f;

    init_by_key(&f);
    race(&f, 9);
    fixture_done(&f);
}

static bool count_page(void *context, str key, str value)
{
    (void)key, (void)value;
    ++*(u32 *)context;
    return true;
}

static u32 pages(struct kv_fixture *f)
{
    u32 count = 0;

    CHECK_OK(store_scan_pages(f->store, 1, count_page, &count));
    return count;
}

TEST(history, frees_pages_when_nobody_may_ask_for_them)
{
    struct kv_fixture f;
    char line[128];

    begin(&f);
    for (u32 i = 0; i < 500; i++) {
        snprintf(line, sizeof line,
                 "HSET big field-%u 01234567890123456789012345678901234567890123456789", i);
        apply(&f, line);
    }
    u64 then = f.now_us;
    u32 before = pages(&f);
    CHECK(before > 10);
    apply(&f, "DEL big");
    CHECK_EQ(pages(&f), before);
    CHECK_STR(past(&f, then, "HLEN big"), ":500\r\n");
    CHECK_STR(past(&f, then, "HGET big field-499"),
              "$50\r\n01234567890123456789012345678901234567890123456789\r\n");
    f.now_us += 2 * HOUR_US;
    apply(&f, "SET a 1");
    CHECK_EQ(pages(&f), 0);
    CHECK(begins(past(&f, then, "HLEN big"), "-NOHISTORY"));
    fixture_done(&f);
}

/* Many names have changed since, and none of them is there now: a walk over them takes its time in pieces. */
TEST(history, walks_over_what_is_gone_in_pieces)
{
    enum { GONE = 5000 };
    struct kv_fixture f;
    char line[64];

    begin(&f);
    for (u32 i = 0; i < GONE; i++) {
        snprintf(line, sizeof line, "SET gone-%u 1", i);
        apply(&f, line);
    }
    u64 full = f.now_us;
    for (u32 i = 0; i < GONE; i++) {
        snprintf(line, sizeof line, "DEL gone-%u", i);
        apply(&f, line);
    }
    CHECK_EQ(scan_all(&f, full), GONE);
    CHECK_EQ(scan_all(&f, f.now_us), 0);
    fixture_done(&f);
}

/* These take nothing away, so the floor stays, and nothing before them can be taken back any more. */
TEST(history, has_what_an_entry_did_before_a_flush_or_swap_of_nothing)
{
    static const char *const ends[] = {"FLUSHDB", "FLUSHALL", "SWAPDB 0 0"};
    struct kv_fixture f;
    char line[128];

    for (u32 i = 0; i < ARRAY_LEN(ends); i++) {
        const char *const lines[] = {"DEL a big", ends[i]};
        begin(&f);
        apply(&f, "SET a 1");
        for (u32 k = 0; k < 200; k++) {
            snprintf(line, sizeof line, "HSET big field-%u 0123456789012345678901234567890", k);
            apply(&f, line);
        }
        u64 then = f.now_us;
        apply(&f, "HSET big later 1");
        CHECK_STR(exec(&f, NULL, 0, lines, 2), "*2\r\n:2\r\n+OK\r\n");
        CHECK_STR(past(&f, then, "HSTRLEN big field-1"), ":31\r\n");
        CHECK_STR(past(&f, then, "GET a"), "$1\r\n1\r\n");
        fixture_done(&f);
    }
}

TEST(history, that_one_half_lacks_is_refused_behind_a_merge)
{
    struct kv_fixture left, right;

    begin(&left);
    fixture_init(&right);
    kv_set_slots(left.kv, 0, 8191);
    kv_set_slots(right.kv, 8192, 16383);
    apply(&left, "SET bar 1");
    u64 then = right.now_us = left.now_us;
    apply(&right, "SET foo 1");
    keep(&right, HOUR_US, 64 * MIB);
    left.machine->ops->sharding->merge(left.machine, right.machine, ++left.ver,
                                       ENTRY_APPLY_VER_MAX);
    CHECK(begins(past(&left, then, "GET foo"), "-NOHISTORY the history of that time"));
    fixture_done(&left);
    fixture_done(&right);
}

TEST_MAIN(RUN(history, that_one_half_lacks_is_refused_behind_a_merge),
          RUN(history, has_what_an_entry_did_before_a_flush_or_swap_of_nothing),
          RUN(history, has_what_was_replaced_removed_and_made),
          RUN(history, judges_expiry_by_the_moment),
          RUN(history, is_refused_by_name_where_there_is_none),
          RUN(history, goes_when_it_is_old_or_too_much), RUN(history, is_what_was_seen_then),
          RUN(history, is_what_was_seen_then_by_key),
          RUN(history, frees_pages_when_nobody_may_ask_for_them),
          RUN(history, walks_over_what_is_gone_in_pieces))
