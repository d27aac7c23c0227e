/* Entries that rest between turns come to the same end as those that do not, wherever and however often they rest; and of one that
 * is stopped nothing stays, at whatever step each replica heard of it. */
#include "model/kv/redis/testing/history_fixture.h"

#include "replica/machine/feed.h"

enum { BUDGET = 2000, TURN = 100 };

static void begin(struct kv_fixture *f, u64 turn_steps)
{
    struct kv_options ko = {.value_bytes_max = 16 * MIB,
                            .step_budget = turn_steps ? BUDGET : 0,
                            .turn_steps = turn_steps};

    fixture_init(f);
    f->machine->ops->free(f->machine);
    fixture_open(f, &ko);
}

static struct entry entry_of(struct kv_fixture *f, enum entry_op op)
{
    return (struct entry){.apply_ver = f->apply_ver,
                          .op = (u8)op,
                          .hlc = hlc_from_us(f->now_us),
                          .seed = f->ver,
                          .body = buf_str(&f->body)};
}

static bool works(struct kv_fixture *f, struct machine_work *w)
{
    return f->machine->ops->long_entries->works(f->machine, w);
}

/* A piece of what is in f->body. */
static void go_on(struct kv_fixture *f, enum entry_op op)
{
    struct entry e = entry_of(f, op);
    CHECK_OK(f->machine->ops->apply(f->machine, &e, f->ver, &f->out));
}

static void first_piece(struct kv_fixture *f, enum entry_op op)
{
    f->now_us++;
    f->ver++;
    buf_clear(&f->out);
    go_on(f, op);
}

/* To its end, with every permission it asks for; how often it rested. */
static u32 run_all(struct kv_fixture *f, enum entry_op op)
{
    struct machine_work w;
    u32 rests = 0;

    first_piece(f, op);
    for (; works(f, &w); rests++) {
        CHECK_EQ(f->out.len, 0);
        if (w.waits) f->machine->ops->long_entries->allow(f->machine, w.steps_max + BUDGET);
        go_on(f, op);
    }
    return rests;
}

static u64 digest(struct kv_fixture *f)
{
    u64 out;

    CHECK_OK(f->machine->ops->digest(f->machine, &out));
    return out;
}

static void add(struct kv_fixture *f, const char *line)
{
    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
}

static const char *const loop =
    "EVAL \"for i = 1, 20000 do redis.call('hset', KEYS[1], i % 500, i) end "
    "redis.call('set', 'last', 'x') return redis.call('hlen', KEYS[1])\" 1 h";

TEST(long_entry, goes_on_at_whichever_step_of_a_script_its_first_turn_ends)
{
    for (u64 turn = 3 * TURN; turn < 4 * TURN; turn++) {
        struct kv_fixture f;
        begin(&f, turn);
        f.apply_ver = ENTRY_APPLY_VER_2;
        add(&f, "EVAL \"local v = string.rep('x', 20000) "
                "for i = 1, 20 do redis.call('set', 'k', v) end return 1\" 0");
        CHECK(run_all(&f, ENTRY_COMMAND) > 0);
        CHECK_STR(buf_str(&f.out), ":1\r\n");
        fixture_done(&f);
    }
}

/* SADD s 0 1 2 ... */
static void add_members(struct kv_fixture *f, u32 count)
{
    struct buf line = {0};

    buf_append_text(&line, "SADD s");
    for (u32 i = 0; i < count; i++) buf_printf(&line, " %u", i);
    buf_clear(&f->body);
    fixture_add_command(f, buf_str(&line));
    buf_done(&line);
}

/* Its turns are short in time, too: a page takes longer than a step. */
TEST(long_entry, rests_the_sooner_the_more_pages_it_needs)
{
    struct kv_fixture f;
    enum { CALLS = 2000 };
    const char *list = "EVAL \"for i = 1, 2000 do redis.call('rpush', KEYS[1], i) end\" 1 l";

    begin(&f, TURN);
    add(&f, list);
    run_all(&f, ENTRY_COMMAND);
    add(&f, list); /* it has pages by now */
    CHECK(run_all(&f, ENTRY_COMMAND) > CALLS * 20 / TURN);
    fixture_done(&f);
}

TEST(long_entry, ends_as_one_that_never_rests)
{
    struct kv_fixture a, b;

    begin(&a, TURN);
    begin(&b, 0);
    for (u32 i = 0; i < 3; i++) {
        if (i == 2) {
            add_members(&a, 5000);
            add_members(&b, 5000);
        } else {
            add(&a, loop);
            add(&b, loop);
        }
        CHECK(run_all(&a, ENTRY_COMMAND) > 20);
        CHECK_EQ(run_all(&b, ENTRY_COMMAND), 0);
        CHECK(str_equal(buf_str(&a.out), buf_str(&b.out)));
        CHECK_EQ(digest(&a), digest(&b));
        apply(&a, "DEL h last s"); /* and the next one finds nothing of it */
        apply(&b, "DEL h last s");
    }
    fixture_done(&a);
    fixture_done(&b);
}

/* Whatever was tried before it began to rest. */
TEST(long_entry, leaves_the_same_past_as_one_that_never_rests)
{
    struct kv_fixture f[2];

    for (u32 i = 0; i < 2; i++) {
        begin(&f[i], i ? TURN : 0);
        keep(&f[i], HOUR_US, 64 * MIB);
        apply(&f[i], "SET a before");
        apply(&f[i], "HSET h 7 before");
        u64 before = f[i].now_us;
        for (u32 times = 0; times < 2; times++) {
            buf_clear(&f[i].body);
            buf_append_u32(&f[i].body, 0);
            buf_append_u32(&f[i].body, 3);
            fixture_add_command(&f[i], STR("SET a 1"));
            fixture_add_command(&f[i], str_of(loop));
            fixture_add_command(&f[i], STR("SET b 2"));
            CHECK_EQ(run_all(&f[i], ENTRY_EXEC) > 20, i);
        }
        CHECK_STR(past(&f[i], before, "GET a"), "$6\r\nbefore\r\n");
        CHECK_STR(past(&f[i], before, "HGETALL h"), "*2\r\n$1\r\n7\r\n$6\r\nbefore\r\n");
        CHECK_STR(past(&f[i], before, "GET b"), "$-1\r\n");
    }
    CHECK_EQ(digest(&f[0]), digest(&f[1]));
    for (u32 i = 0; i < 2; i++) fixture_done(&f[i]);
}

/* Replicas that hear of the end at other steps, one of them before it began to write. */
TEST(long_entry, that_is_stopped_leaves_nothing_on_any_replica)
{
    struct kv_fixture f[3];
    u64 digests[3];

    for (u32 i = 0; i < 3; i++) {
        struct feed feed = {.wants = BIT(FEED_CHANGED)};
        begin(&f[i], TURN);
        keep(&f[i], HOUR_US, 64 * MIB);
        apply(&f[i], "Q.FEED BEGIN");
        apply(&f[i], "HSET h 7 seven other field");
        apply(&f[i], "RPUSH l a b");
        add(&f[i], loop);
        f[i].machine->ops->feed->listen(f[i].machine, &feed);
        first_piece(&f[i], ENTRY_COMMAND);
        for (u32 piece = 0; piece < i * 8; piece++) go_on(&f[i], ENTRY_COMMAND);
        CHECK_OK(f[i].machine->ops->long_entries->stop(f[i].machine, MACHINE_KILLED, &f[i].out));
        CHECK_STR(buf_str(&f[i].out),
                  "-ERR Script killed by user with SCRIPT KILL... nothing was done\r\n");
        CHECK_EQ(feed.count, 0);
        f[i].machine->ops->feed->listen(f[i].machine, NULL);
        buf_done(&feed.bytes);
        CHECK_STR(read_now(&f[i], "HGETALL h"),
                  "*4\r\n$1\r\n7\r\n$5\r\nseven\r\n$5\r\nother\r\n$5\r\nfield\r\n");
        CHECK_STR(read_now(&f[i], "EXISTS last"), ":0\r\n");
        digests[i] = digest(&f[i]);
    }
    CHECK_EQ(digests[0], digests[1]);
    CHECK_EQ(digests[1], digests[2]);
    for (u32 i = 0; i < 3; i++) fixture_done(&f[i]);
}

/* A snapshot comes in between, or the node stops: the entry may be applied once more. */
TEST(long_entry, that_is_forgotten_can_begin_again)
{
    struct kv_fixture a, b;

    begin(&a, TURN);
    begin(&b, 0);
    add(&a, loop);
    first_piece(&a, ENTRY_COMMAND);
    for (u32 i = 0; i < 10; i++) go_on(&a, ENTRY_COMMAND);
    CHECK_OK(a.machine->ops->long_entries->stop(a.machine, MACHINE_FORGET, &a.out));
    CHECK_EQ(a.out.len, 0);
    a.now_us--;
    a.ver--;
    run_all(&a, ENTRY_COMMAND);
    add(&b, loop);
    run_all(&b, ENTRY_COMMAND);
    CHECK_EQ(digest(&a), digest(&b));
    fixture_done(&a);
    fixture_done(&b);
}

/* Under apply rules 1, what cannot be taken back stays on all of them, so they stop at the same step. */
TEST(long_entry, that_emptied_a_database_ends_only_behind_its_last_step)
{
    struct kv_fixture f[2];
    struct machine_work w;

    for (u32 i = 0; i < 2; i++) {
        begin(&f[i], TURN * (i + 1));
        f[i].apply_ver = ENTRY_APPLY_VER;
        keep(&f[i], HOUR_US, 64 * MIB);
        apply(&f[i], "Q.FEED BEGIN");
        apply(&f[i], "SET a 1");
        add(&f[i], "EVAL \"redis.call('flushall') redis.call('set', 'b', 1) while true do "
                   "redis.call('incr', 'c') end\" 0");
        first_piece(&f[i], ENTRY_COMMAND);
        for (CHECK(works(&f[i], &w)); !w.waits; CHECK(works(&f[i], &w)))
            go_on(&f[i], ENTRY_COMMAND);
        CHECK(w.settled);
        CHECK_OK(f[i].machine->ops->long_entries->stop(f[i].machine, MACHINE_KILLED, &f[i].out));
        CHECK_STR(read_now(&f[i], "DBSIZE"), ":0\r\n");
    }
    CHECK(str_equal(buf_str(&f[0].out), buf_str(&f[1].out)));
    CHECK_EQ(digest(&f[0]), digest(&f[1]));
    for (u32 i = 0; i < 2; i++) fixture_done(&f[i]);
}

static bool has(str all, const char *text)
{
    return memmem(all.at, all.len, text, strlen(text)) != NULL;
}

/* Who follows the changes would have kept what is gone. */
TEST(long_entry, that_emptied_a_database_tells_what_stays)
{
    struct kv_fixture f;
    struct machine_work w;

    begin(&f, TURN);
    f.apply_ver = ENTRY_APPLY_VER;
    CHECK_STR(apply(&f, "Q.FEED BEGIN 1mb"), "+OK\r\n");
    apply(&f, "SET a 1");
    add(&f, "EVAL \"redis.call('set', 'c', 2) redis.call('flushdb') redis.call('set', 'b', 3) "
            "while true do redis.call('incr', 'd') end\" 0");
    first_piece(&f, ENTRY_COMMAND);
    for (CHECK(works(&f, &w)); !w.waits; CHECK(works(&f, &w))) go_on(&f, ENTRY_COMMAND);
    CHECK_OK(f.machine->ops->long_entries->stop(f.machine, MACHINE_KILLED, &f.out));
    str told = read_now(&f, "Q.FEED READ 0");
    CHECK(has(told, "$7\r\nflushdb\r\n") && has(told, "$1\r\nc\r\n"));
    CHECK(!has(told, "$1\r\nb\r\n") && !has(told, "incrby"));
    fixture_done(&f);
}

/* As its partition does it: the leader stands at the last step, and the others end there as well, or wherever they are. */
static void stop_all(const char *const *lines, u32 count, bool by_key)
{
    struct machine_work leads = {0}, w;
    struct kv_fixture f[4];
    u64 digests[4];

    for (u32 i = 0; i < 4; i++) {
        begin(&f[i], TURN);
        if (!by_key) keep(&f[i], HOUR_US, 64 * MIB);
        if (!by_key) apply(&f[i], "Q.FEED BEGIN");
        if (by_key) fixture_order_by_key(&f[i]);
        for (u32 key = 0; key < 500; key++) {
            char line[32];
            snprintf(line, sizeof line, "SET %u before", key);
            apply(&f[i], line);
        }
        buf_clear(&f[i].body);
        buf_append_u32(&f[i].body, 0);
        buf_append_u32(&f[i].body, count);
        for (u32 j = 0; j < count; j++) fixture_add_command(&f[i], str_of(lines[j]));
        first_piece(&f[i], ENTRY_EXEC);
        CHECK(works(&f[i], &w));
        for (u32 piece = 0; !w.waits && (i == 0 || leads.settled || piece < i * 2); piece++) {
            go_on(&f[i], ENTRY_EXEC);
            CHECK(works(&f[i], &w));
        }
        if (i == 0) leads = w;
        CHECK_OK(f[i].machine->ops->long_entries->stop(f[i].machine, MACHINE_KILLED, &f[i].out));
        digests[i] = digest(&f[i]);
        CHECK_EQ(digests[i], digests[0]);
    }
    for (u32 i = 0; i < 4; i++) fixture_done(&f[i]);
}

static const char endless[] = "EVAL \"while true do end\" 0";

/* The text of a script that came to its end is kept, and later entries call it by its name. */
TEST(long_entry, that_is_stopped_leaves_the_same_scripts_everywhere)
{
    const char *const lines[] = {"EVAL \"for i = 1, 100 do redis.call('set', 'a', i) end\" 0",
                                 endless};
    stop_all(lines, 2, false);
}

/* Pieces are cut when they have many keys, and not joined again as they were. */
TEST(long_entry, that_is_stopped_leaves_the_same_pieces_everywhere)
{
    const char *const lines[] = {"EVAL \"for i = 1, 100 do redis.call('set', -i, i) end\" 0",
                                 endless};
    stop_all(lines, 2, true);
}

/* A finished checkpoint lets the store free its tombstones, at a different moment on each replica. */
TEST(long_entry, that_pauses_inside_a_scan_sees_each_key_once)
{
    struct machine_work w;
    struct kv_fixture f;
    char line[32];

    begin(&f, 7);
    fixture_order_by_key(&f);
    for (u32 key = 0; key < 3000; key++) {
        snprintf(line, sizeof line, key < 2000 ? "SET %x v" : "DEL %x", key % 2000 * 2654435761U);
        apply(&f, line);
        if (key % 1000 != 999) continue;
        store_tidy(f.store, 0); /* spends the steps that the writes have earned */
        struct store_checkpoint *c = store_freeze(f.store, NULL, 0);
        c->job.run(&c->job);
        CHECK_OK(store_checkpoint_done(c));
    }
    add(&f, "EVAL \"return #redis.call('keys', '*')\" 0");
    for (first_piece(&f, ENTRY_COMMAND); works(&f, &w); go_on(&f, ENTRY_COMMAND)) {
        if (w.waits) f.machine->ops->long_entries->allow(f.machine, w.steps_max + BUDGET);
        store_tidy(f.store, 8);
    }
    CHECK_STR(buf_str(&f.out), ":1000\r\n");
    fixture_done(&f);
}

/* All of a transaction, or nothing, though its other commands keep no old rows by themselves. */
TEST(long_entry, may_be_a_transaction)
{
    struct kv_fixture f;

    begin(&f, TURN);
    apply(&f, "SET a before");
    for (u32 kill = 0; kill < 2; kill++) {
        buf_clear(&f.body);
        buf_append_u32(&f.body, 0);
        buf_append_u32(&f.body, 3);
        fixture_add_command(&f, STR("SET a 1"));
        fixture_add_command(&f, str_of(loop));
        fixture_add_command(&f, STR("SET b 2"));
        if (!kill) {
            CHECK(run_all(&f, ENTRY_EXEC) > 20);
            CHECK_STR(buf_str(&f.out), "*3\r\n+OK\r\n:500\r\n+OK\r\n");
            apply(&f, "FLUSHALL");
            apply(&f, "SET a before");
            continue;
        }
        first_piece(&f, ENTRY_EXEC);
        go_on(&f, ENTRY_EXEC);
        CHECK_OK(f.machine->ops->long_entries->stop(f.machine, MACHINE_KILLED, &f.out));
        CHECK_STR(read_now(&f, "GET a"), "$6\r\nbefore\r\n");
        CHECK_STR(read_now(&f, "DBSIZE"), ":1\r\n");
    }
    fixture_done(&f);
}

static str ask(struct kv_fixture *f, const char *line, bool *answered, bool *kills)
{
    static struct buf out;
    struct entry e;

    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
    e = entry_of(f, ENTRY_COMMAND);
    buf_clear(&out);
    *answered = f->machine->ops->long_entries->ask(f->machine, &e, 12, &out, kills);
    return buf_str(&out);
}

TEST(long_entry, answers_who_asks_for_it_or_for_its_end)
{
    struct kv_fixture f;
    struct buf body;
    bool answered, kills;

    begin(&f, TURN);
    add(&f, "EVAL \"while true do end\" 0");
    first_piece(&f, ENTRY_COMMAND);
    body = f.body; /* borrowed as long as the entry is at work */
    f.body = (struct buf){0};
    ask(&f, "GET a", &answered, &kills);
    CHECK(!answered);
    CHECK_STR(ask(&f, "FUNCTION KILL", &answered, &kills),
              "-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN "
              "NOSAVE.\r\n");
    CHECK(answered && !kills);
    ask(&f, "SCRIPT KILL", &answered, &kills);
    CHECK(answered && kills);
    CHECK_OK(f.machine->ops->long_entries->stop(f.machine, MACHINE_KILLED, &f.out));
    CHECK_STR(read_now(&f, "SCRIPT KILL"), "-NOTBUSY No scripts in execution right now.\r\n");
    buf_done(&body);
    fixture_done(&f);
}

TEST(long_entry, that_may_take_no_memory_is_refused_as_a_short_one_is)
{
    const str words[] = {STR("EVAL"),
                         STR("for i = 1, 100000 do end return redis.call('set', 'k', 1)"), STR("1"),
                         STR("k")};
    struct kv_fixture f;
    struct machine_work w;

    begin(&f, TURN);
    f.apply_ver = ENTRY_APPLY_VER_2;
    buf_clear(&f.body);
    entry_encode_command(0, words, ARRAY_LEN(words), &f.body);
    struct entry e = entry_of(&f, ENTRY_COMMAND);
    e.flags = ENTRY_NO_MEMORY;
    CHECK_OK(f.machine->ops->apply(f.machine, &e, ++f.ver, &f.out));
    CHECK(works(&f, &w));
    while (works(&f, &w)) {
        if (w.waits) f.machine->ops->long_entries->allow(f.machine, w.steps_max + BUDGET);
        go_on(&f, ENTRY_COMMAND);
    }
    CHECK(memmem(buf_bytes(&f.out), f.out.len, "OOM", 3));
    fixture_done(&f);
}

TEST_MAIN(RUN(long_entry, that_pauses_inside_a_scan_sees_each_key_once),
          RUN(long_entry, leaves_the_same_past_as_one_that_never_rests),
          RUN(long_entry, that_emptied_a_database_tells_what_stays),
          RUN(long_entry, ends_as_one_that_never_rests),
          RUN(long_entry, rests_the_sooner_the_more_pages_it_needs),
          RUN(long_entry, that_is_stopped_leaves_nothing_on_any_replica),
          RUN(long_entry, that_is_forgotten_can_begin_again),
          RUN(long_entry, that_emptied_a_database_ends_only_behind_its_last_step),
          RUN(long_entry, that_is_stopped_leaves_the_same_scripts_everywhere),
          RUN(long_entry, that_is_stopped_leaves_the_same_pieces_everywhere),
          RUN(long_entry, may_be_a_transaction),
          RUN(long_entry, that_may_take_no_memory_is_refused_as_a_short_one_is),
          RUN(long_entry, goes_on_at_whichever_step_of_a_script_its_first_turn_ends),
          RUN(long_entry, answers_who_asks_for_it_or_for_its_end))
