/* Reads that rest between two turns answer as if they had not. */
#include "model/kv/redis/testing/history_fixture.h"

#define ELEMENTS 3000

static void fill(struct kv_fixture *f)
{
    char line[100];

    for (u32 i = 0; i < ELEMENTS; i++) {
        snprintf(line, sizeof line, "HSET h field%u value%u", i, i);
        apply(f, line);
        snprintf(line, sizeof line, "SADD s member%u", i);
        apply(f, line);
        snprintf(line, sizeof line, "SADD other member%u", 2 * i);
        apply(f, line);
        snprintf(line, sizeof line, "RPUSH l element%u", i);
        apply(f, line);
    }
}

static void read_resting(struct kv_fixture *f, const char *line, str whole)
{
    bool need_tick;
    u32 rests = 0;

    f->kv->options.walk_rows_max = 10;
    while (read_at(f, line, 0, &need_tick).len == 0) {
        CHECK(kv_read_goes_on(f->machine) && !need_tick);
        while (store_tidy(f->store, 100)) {
        }
        rests++;
    }
    CHECK(!kv_read_goes_on(f->machine));
    CHECK(str_equal(buf_str(&f->out), whole));
    CHECK(rests >= 50); /* by its elements, not by its pages */
    f->kv->options.walk_rows_max = 0;
}

TEST(long_read, answers_as_if_it_had_not_rested)
{
    static const char *const lines[] = {"HGETALL h", "SMEMBERS s",    "SINTER s other",
                                        "HVALS h",   "LRANGE l 0 -1", "OBJECT DIGEST l"};
    struct kv_fixture f;

    fixture_init(&f);
    fill(&f);
    for (u32 i = 0; i < ARRAY_LEN(lines); i++) {
        struct buf whole = {0};
        buf_append_str(&whole, read_now(&f, lines[i]));
        read_resting(&f, lines[i], buf_str(&whole));
        buf_done(&whole);
    }
    fixture_done(&f);
}

/* The first attempt is cancelled with a part of the elements. */
TEST(long_read, sorts_all_elements)
{
    struct kv_fixture f;
    bool need_tick;

    fixture_init(&f);
    fill(&f);
    f.kv->options.walk_rows_max = 10;
    do read_at(&f, "SORT_RO l ALPHA LIMIT 2999 1", 0, &need_tick);
    while (kv_read_goes_on(f.machine));
    CHECK_STR(buf_str(&f.out), "*1\r\n$10\r\nelement999\r\n");
    fixture_done(&f);
}

TEST(long_read, is_forgotten_without_a_trace)
{
    struct kv_fixture f;
    bool need_tick;

    fixture_init(&f);
    fill(&f);
    f.kv->options.walk_rows_max = 10;
    read_at(&f, "HGETALL h", 0, &need_tick);
    CHECK(kv_read_goes_on(f.machine));
    kv_read_forget(f.machine);
    CHECK(!kv_read_goes_on(f.machine));
    CHECK(str_equal(read_now(&f, "HGET h field7"), STR("$6\r\nvalue7\r\n")));
    read_at(&f, "SMEMBERS s", 0, &need_tick); /* and one that rests when all ends */
    CHECK(kv_read_goes_on(f.machine));
    fixture_done(&f);
}

/* Everything it has yet to read is changed, removed or renamed while it rests, again and again. */
static void disturb(struct kv_fixture *f, u32 round)
{
    char line[100];

    for (u32 i = round % 7; i < ELEMENTS; i += 7) {
        snprintf(line, sizeof line, "HSET h field%u later%u", i, round);
        apply(f, line);
        snprintf(line, sizeof line, "SREM other member%u", 2 * i);
        apply(f, line);
        snprintf(line, sizeof line, "HDEL h field%u", i + 1);
        apply(f, line);
        snprintf(line, sizeof line, "LSET l %u changed%u", i, round);
        apply(f, line);
    }
    if (round == 5) apply(f, "DEL s");
    if (round == 6) apply(f, "RENAME other s");
    store_tidy(f->store, 100);
}

TEST(long_read, sees_the_state_as_it_was_while_others_write)
{
    static const char *const lines[] = {"HGETALL h", "SMEMBERS s", "SINTER s other",
                                        "LRANGE l 0 -1"};

    for (u32 i = 0; i < ARRAY_LEN(lines); i++) {
        struct kv_fixture f;
        struct buf whole = {0}, out = {0};
        bool need_tick, ended = false;
        u32 rounds = 0;
        fixture_init(&f);
        fill(&f);
        buf_append_str(&whole, read_now(&f, lines[i]));
        f.kv->options.walk_rows_max = 12;
        read_at(&f, lines[i], 0, &need_tick);
        CHECK(kv_read_goes_on(f.machine));
        u64 aside = kv_read_set_aside(f.machine);
        CHECK(aside && !kv_read_goes_on(f.machine));
        for (; !ended; rounds++) {
            disturb(&f, rounds);
            CHECK_OK(kv_read_on(f.machine, aside, &out, &need_tick, &ended));
        }
        CHECK(rounds > 7);
        CHECK(str_equal(buf_str(&out), buf_str(&whole)));
        f.kv->options.walk_rows_max = 0;
        CHECK(!str_equal(read_now(&f, lines[i]), buf_str(&whole)));
        while (store_tidy(f.store, 100)) {
        }
        buf_done(&whole);
        buf_done(&out);
        fixture_done(&f);
    }
}

static void change_keys(struct kv_fixture *f, const char *command, u32 first, u32 count)
{
    char line[100];

    for (u32 i = first; i < first + count; i++) {
        snprintf(line, sizeof line, "%s %x", command, i * 2654435761U);
        apply(f, line);
    }
}

TEST(long_read, lists_the_keys_as_they_were_while_others_write)
{
    for (u32 by_key = 0; by_key < 2; by_key++) {
        struct kv_fixture f;
        struct buf whole = {0}, out = {0};
        bool need_tick, ended = false;
        fixture_init(&f);
        if (by_key) fixture_order_by_key(&f);
        change_keys(&f, "INCR", 0, ELEMENTS);
        buf_append_str(&whole, read_now(&f, "KEYS *"));
        f.kv->options.walk_rows_max = 50;
        read_at(&f, "KEYS *", 0, &need_tick);
        u64 aside = kv_read_set_aside(f.machine);
        for (u32 round = 0; !ended; round++) {
            change_keys(&f, "DEL", 70 * round, 70);
            change_keys(&f, "INCR", ELEMENTS + 200 * round, 200);
            store_tidy(f.store, 100);
            CHECK_OK(kv_read_on(f.machine, aside, &out, &need_tick, &ended));
        }
        CHECK(str_equal(buf_str(&out), buf_str(&whole)));
        buf_done(&whole);
        buf_done(&out);
        fixture_done(&f);
    }
}

/* Pauses with rows of the history's newest piece, which the next writes move. */
static u64 set_past_read_aside(struct kv_fixture *f, const char *line, struct buf *whole)
{
    struct entry e = {.op = ENTRY_COMMAND, .flags = ENTRY_PAST};
    bool need_tick;

    fixture_init(f);
    fill(f);
    change_keys(f, "INCR", 0, 300);
    keep(f, HOUR_US, 256 * MIB);
    apply(f, "INCR first");
    e.hlc = hlc_from_us(f->now_us++);
    buf_append_str(whole, read_now(f, line));
    apply(f, "DEL first");
    apply(f, "LSET l 20 changed");
    apply(f, "HDEL h field1");
    f->kv->options.walk_rows_max = 12;
    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
    e.body = buf_str(&f->body);
    CHECK_OK(f->machine->ops->read(f->machine, &e, f->now_us, 7, &f->out, &need_tick));
    CHECK(kv_read_goes_on(f->machine));
    return kv_read_set_aside(f->machine);
}

TEST(long_read, of_the_past_runs_beside_writes)
{
    static const char *const lines[] = {"HGETALL h", "SINTER s other", "LRANGE l 0 -1", "KEYS *"};

    for (u32 i = 0; i < ARRAY_LEN(lines); i++) {
        struct kv_fixture f;
        struct buf whole = {0}, out = {0};
        bool need_tick, ended = false;
        u64 aside = set_past_read_aside(&f, lines[i], &whole);
        for (u32 round = 0; !ended; round++) {
            if (round < 8) disturb(&f, round);
            change_keys(&f, "DEL", 10 * round, 10);
            CHECK_OK(kv_read_on(f.machine, aside, &out, &need_tick, &ended));
        }
        CHECK(str_equal(buf_str(&out), buf_str(&whole)));
        buf_done(&whole);
        buf_done(&out);
        fixture_done(&f);
    }
}

TEST(long_read, begins_again_when_its_database_was_emptied)
{
    struct kv_fixture f;
    struct buf out = {0};
    bool need_tick, ended;

    fixture_init(&f);
    fill(&f);
    f.kv->options.walk_rows_max = 10;
    read_at(&f, "HGETALL h", 0, &need_tick);
    u64 aside = kv_read_set_aside(f.machine);
    apply(&f, "FLUSHDB");
    CHECK_EQ(kv_read_on(f.machine, aside, &out, &need_tick, &ended), ERR_STALE);
    kv_read_drop(f.machine, aside);
    buf_done(&out);
    fixture_done(&f);
}

static void large_set(struct kv_fixture *f, const char *key)
{
    char line[100];

    for (u32 i = 0; i < 1000; i++) {
        snprintf(line, sizeof line, "SADD %s member%u", key, i);
        apply(f, line);
    }
}

/* The end of the reader comes in the middle of an entry that has changed things. */
TEST(long_read, that_ends_within_an_entry_leaves_its_changes_alone)
{
    static const char *const lines[] = {"DEL large", "SWAPDB 1 2"};
    u64 digest[2];

    for (u32 rests = 0; rests < 2; rests++) {
        struct kv_fixture f;
        bool need_tick;
        fixture_init(&f);
        large_set(&f, "large");
        large_set(&f, "other");
        f.kv->options.walk_rows_max = 10;
        if (rests) read_at(&f, "SMEMBERS other", 0, &need_tick);
        if (rests) CHECK(kv_read_set_aside(f.machine));
        exec(&f, NULL, 0, lines, 2);
        while (store_tidy(f.store, 100)) {
        }
        CHECK_OK(f.machine->ops->digest(f.machine, &digest[rests]));
        fixture_done(&f);
    }
    CHECK_EQ(digest[0], digest[1]);
}

TEST_MAIN(RUN(long_read, sorts_all_elements),
          RUN(long_read, lists_the_keys_as_they_were_while_others_write),
          RUN(long_read, answers_as_if_it_had_not_rested),
          RUN(long_read, sees_the_state_as_it_was_while_others_write),
          RUN(long_read, that_ends_within_an_entry_leaves_its_changes_alone),
          RUN(long_read, of_the_past_runs_beside_writes),
          RUN(long_read, begins_again_when_its_database_was_emptied),
          RUN(long_read, is_forgotten_without_a_trace))
