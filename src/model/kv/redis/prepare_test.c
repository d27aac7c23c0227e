/* One partition's part in transactions over several: votes, locks, outcomes, and that all of it is state. */
#include "model/kv/redis/testing/history_fixture.h"
#include "model/kv/redis/testing/prepare_fixture.h"

#include "base/prng.h"

static bool waits_since(struct kv_fixture *f, const char *line, struct entry e,
                        enum machine_asks asks, u64 *since)
{
    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
    e.op = ENTRY_COMMAND;
    e.body = buf_str(&f->body);
    return kv_waits_for_txn(f->kv, &e, asks, since);
}

static bool waits(struct kv_fixture *f, const char *line, enum machine_asks asks)
{
    u64 since = 0;
    return waits_since(f, line, (struct entry){0}, asks, &since);
}

TEST(prepare, what_is_prepared_is_told_and_not_done)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 5");
    CHECK_EQ(prepare(&f, 1, 10, 0, "INCRBY a 2"), TXN_YES);
    CHECK(str_equal(replies_of(&f), STR("*1\r\n:7\r\n")));
    CHECK(str_equal(read_now(&f, "GET a"),
                    STR("$1\r\n5\r\n"))); /* its partition would let nobody ask */
    restart(&f);
    CHECK(waits(&f, "GET a", MACHINE_ADMITS));
    CHECK(!waits(&f, "GET b", MACHINE_ADMITS));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(str_equal(read_now(&f, "GET a"), STR("$1\r\n7\r\n")));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED); /* again: nothing is there any more */
    CHECK(str_equal(read_now(&f, "GET a"), STR("$1\r\n7\r\n")));
    CHECK(!waits(&f, "SET a 1", MACHINE_ADMITS));
    fixture_done(&f);
}

TEST(prepare, a_name_is_locked_in_all_databases)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 5");
    CHECK_EQ(prepare(&f, 1, 10, 0, "MOVE a 1"), TXN_YES);
    f.db = 1;
    CHECK(waits(&f, "GET a", MACHINE_ADMITS));
    CHECK(waits(&f, "SET a 1", MACHINE_ADMITS));
    CHECK(!waits(&f, "GET b", MACHINE_ADMITS));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(str_equal(read_now(&f, "GET a"), STR("$1\r\n5\r\n")));
    CHECK_EQ(prepare(&f, 2, 10, 0, "INCR a"), TXN_YES);
    f.db = 0;
    CHECK(waits(&f, "COPY b a DB 1 REPLACE", MACHINE_ADMITS));
    fixture_done(&f);
}

TEST(prepare, sort_waits_for_keys_that_it_does_not_name)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "RPUSH l 1");
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET v_1 x"), TXN_YES);
    CHECK(waits(&f, "SORT l BY nosort GET v_*", MACHINE_ADMITS));
    CHECK(waits(&f, "SORT l BY v_* STORE d", MACHINE_ADMITS));
    CHECK(!waits(&f, "SORT l GET #", MACHINE_ADMITS));
    fixture_done(&f);
}

/* Its words are no keys, but where it begins and ends. */
TEST(prepare, a_range_waits_for_what_lies_in_it)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET b 1"), TXN_YES);
    CHECK(waits(&f, "Q.SCAN a c", MACHINE_ADMITS));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(!waits(&f, "Q.SCAN a c", MACHINE_ADMITS));
    fixture_done(&f);
}

/* The client was told of it by the first run. */
TEST(prepare, a_lock_has_the_token_that_was_told)
{
    struct kv_fixture f;
    char fence[40];
    str rest;
    i64 token;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "Q.LOCK l 10000"), TXN_YES);
    CHECK(resp_take_number(replies_of(&f), '*', &token, &rest));
    CHECK(resp_take_number(rest, ':', &token, &rest));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    snprintf(fence, sizeof fence, "FENCE l %lld", (long long)token);
    CHECK_STR(apply(&f, fence), "+OK\r\n");
    fixture_done(&f);
}

/* The lock's time is over before the outcome comes, and somebody else who reads it removes it. */
TEST(prepare, a_fence_that_held_at_the_vote_holds_at_the_commit)
{
    struct kv_fixture f;
    char fence[40];

    fixture_init(&f);
    str token = apply(&f, "Q.LOCK l 1000");
    snprintf(fence, sizeof fence, "FENCE l %.*s", (int)token.len - 3, (const char *)token.at + 1);
    const char *const ours[] = {fence, "SET a 1"}, *const late[] = {fence, "SET b 1"};
    CHECK_EQ(prepare_all(&f, (struct txn_prepare){.id = id_of(1)}, ours, 2), TXN_YES);
    f.now_us += 5000 * 1000;
    CHECK_EQ(exec(&f, NULL, 0, late, 2).at[0], '-');
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_STR(read_now(&f, "MGET a b"), "*2\r\n$1\r\n1\r\n$-1\r\n");
    fixture_done(&f);
}

/* Nothing of what is prepared is told to who follows changes, and what is committed once. */
TEST(prepare, changes_are_those_of_the_commit)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "Q.FEED BEGIN");
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK_EQ(prepare(&f, 2, 11, 0, "SET b 1"), TXN_YES);
    tell(&f, ENTRY_RESOLVE, 2, TXN_ABORTED);
    str none = read_now(&f, "Q.FEED READ 0");
    CHECK(!memmem(none.at, none.len, "set", 3));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    str one = read_now(&f, "Q.FEED READ 0");
    CHECK(memmem(one.at, one.len, "*1\r\n*6\r\n", 8)); /* one change, and its value */
    fixture_done(&f);
}

/* A script may use keys that it was not told of. */
TEST(prepare, scripts_take_nothing_that_was_promised)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "RPUSH l a b c");
    CHECK_EQ(prepare(&f, 1, 10, 0, "LPOP l"), TXN_YES); /* its client will be told "a" */
    str reply = apply(&f, "EVAL \"return redis.call('LPOP', 'l')\" 0");
    CHECK(reply.len > 10 && !memcmp(reply.at, "-TRYAGAIN ", 10));
    apply(&f, "EVAL \"redis.call('SET', 'x', 1) redis.pcall('RPUSH', 'l', 'd')\" 1 x");
    CHECK_STR(read_now(&f, "EXISTS x"), ":0\r\n"); /* nor is half of it done */
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(str_equal(read_now(&f, "LRANGE l 0 -1"), STR("*2\r\n$1\r\nb\r\n$1\r\nc\r\n")));
    fixture_done(&f);
}

TEST(prepare, an_abort_leaves_nothing)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "RPUSH l a b c");
    apply(&f, "SET s x EX 100");
    CHECK_EQ(prepare(&f, 1, 10, 0, "LPOP l 2"), TXN_YES);
    CHECK_EQ(prepare(&f, 2, 11, 0, "DEL s"), TXN_YES);
    tell(&f, ENTRY_RESOLVE, 1, TXN_ABORTED);
    tell(&f, ENTRY_RESOLVE, 2, TXN_ABORTED);
    CHECK(str_equal(read_now(&f, "LRANGE l 0 -1"), STR("*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n")));
    CHECK(str_equal(read_now(&f, "TTL s"), STR(":100\r\n")));
    CHECK(str_equal(read_now(&f, "DBSIZE"), STR(":2\r\n")));
    fixture_done(&f);
}

TEST(prepare, readers_share_a_key_and_writers_do_not)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 5");
    CHECK_EQ(prepare(&f, 1, 10, 0, "GET a"), TXN_YES);
    CHECK_EQ(prepare(&f, 2, 20, 0, "GET a"), TXN_YES);
    CHECK(!waits(&f, "GET a", MACHINE_ADMITS));
    CHECK(waits(&f, "SET a 1", MACHINE_ADMITS));
    CHECK_EQ(prepare(&f, 3, 30, 0, "SET a 1"), TXN_LOCKED);
    tell(&f, ENTRY_RESOLVE, 1, TXN_ABORTED);
    CHECK_EQ(prepare(&f, 3, 30, 0, "SET a 1"), TXN_LOCKED);
    tell(&f, ENTRY_RESOLVE, 2, TXN_ABORTED);
    CHECK_EQ(prepare(&f, 3, 30, 0, "SET a 1"), TXN_YES);
    fixture_done(&f);
}

static bool prepare_waits(struct kv_fixture *f, u64 started, u8 flags)
{
    static const char *const line = "SET a 1";
    struct txn_prepare p = {
        .id = id_of(7), .started = started, .flags = flags, .anchor = 1, .anchor_key = STR("a")};
    struct buf body = {0};
    u64 since = 0;

    buf_clear(&f->body);
    add_exec(f, &line, 1);
    p.exec = buf_str(&f->body);
    txn_prepare_encode(&p, &body);
    struct entry e = {.op = ENTRY_PREPARE, .body = buf_str(&body)};
    bool result = kv_waits_for_txn(f->kv, &e, MACHINE_ADMITS, &since);
    buf_done(&body);
    return result;
}

TEST(prepare, the_older_waits_for_the_younger_alone)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK(prepare_waits(&f, 9, 0));
    CHECK(!prepare_waits(&f, 10, 0));
    CHECK(!prepare_waits(&f, 11, 0));
    CHECK(prepare_waits(&f, 11, TXN_MAY_WAIT));
    tell(&f, ENTRY_RESOLVE, 1, TXN_ABORTED);
    CHECK_EQ(prepare(&f, 7, 11, TXN_MAY_WAIT, "SET a 1"), TXN_YES);
    CHECK(!prepare_waits(&f, 11, TXN_MAY_WAIT)); /* the same one again, whose vote was lost */
    fixture_done(&f);
}

TEST(prepare, a_locked_key_does_not_expire)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 5 PX 1000");
    CHECK_EQ(prepare(&f, 1, 10, 0, "INCR a"), TXN_YES);
    f.now_us += 5000 * 1000;
    buf_clear(&f.body);
    buf_append_u32(&f.body, 1);
    buf_append_u8(&f.body, 0);
    buf_append_u32(&f.body, 1);
    buf_append_text(&f.body, "a");
    fixture_apply(&f, ENTRY_TICK);
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(str_equal(apply(&f, "GET a"), STR("$-1\r\n"))); /* its time is over now */
    CHECK(str_equal(read_now(&f, "DBSIZE"), STR(":0\r\n")));
    fixture_done(&f);
}

TEST(prepare, a_decision_counts_if_the_vote_still_stands)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK_EQ(tell(&f, ENTRY_RECOVER, 1, 0).at[0], TXN_ABORTED);
    CHECK_EQ(tell(&f, ENTRY_DECIDE, 1, 'x').at[0], TXN_ABORTED); /* too late */
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_NEVER);
    restart(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_NEVER);

    CHECK_EQ(prepare(&f, 2, 10, 0, "SET a 2"), TXN_YES);
    CHECK_EQ(tell(&f, ENTRY_DECIDE, 2, 'x').at[0], TXN_COMMITTED);
    restart(&f);
    CHECK_EQ(tell(&f, ENTRY_RECOVER, 2, 0).at[0], TXN_COMMITTED);
    CHECK(str_equal(read_now(&f, "GET a"), STR("$1\r\n2\r\n")));
    CHECK(!kv_txns_drain(f.kv->txns, f.kv->clock, true)); /* somebody may ask for the outcome yet */
    CHECK(kv_txns_drain(f.kv->txns, f.kv->clock, false));
    tell(&f, ENTRY_RESOLVE, 2, TXN_FORGET);
    CHECK(kv_txns_drain(f.kv->txns, f.kv->clock, true));
    fixture_done(&f);
}

TEST(prepare, an_erasure_waits_for_keys_that_do_not_exist_yet)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET cart:{ann} 1"), TXN_YES);
    CHECK(waits(&f, "Q.SUBJECT ERASE ann", MACHINE_APPLIES));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_STR(apply(&f, "Q.SUBJECT ERASE ann"), ":1\r\n");
    fixture_done(&f);
}

TEST(prepare, whole_databases_wait_for_a_moment_without_any)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK(waits(&f, "FLUSHALL", MACHINE_APPLIES));
    CHECK(!waits(&f, "FLUSHALL", MACHINE_ADMITS)); /* it is logged, so that nothing new begins */
    CHECK(!kv_txns_drain(f.kv->txns, f.kv->clock, false));
    CHECK(waits(&f, "FLUSHALL", MACHINE_ADMITS));
    CHECK_EQ(prepare(&f, 2, 10, 0, "SET b 1"), TXN_LATER);
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(!waits(&f, "FLUSHALL", MACHINE_APPLIES));
    f.now_us += 1000 * 1000;
    CHECK_EQ(prepare(&f, 2, 10, 0, "SET b 1"), TXN_YES);
    fixture_done(&f);
}

/* A walk over what is now waits for those that it met; one over a moment that was yet to come, for all by then. */
TEST(prepare, a_walk_over_a_moment_waits_for_all_that_may_hold_from_before_it)
{
    struct kv_fixture f;
    u64 met_now = 0, met_then = 0;

    fixture_init(&f);
    struct entry now = {0}, then = {.flags = ENTRY_PAST, .hlc = hlc_from_us(f.now_us + 1000000)};
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK(waits_since(&f, "SCAN 0", now, MACHINE_ADMITS, &met_now));
    CHECK(waits_since(&f, "SCAN 0", then, MACHINE_ADMITS, &met_then));
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_EQ(prepare(&f, 2, 10, 0, "SET b 1"), TXN_YES);
    CHECK(!waits_since(&f, "SCAN 0", now, MACHINE_ADMITS, &met_now));
    CHECK(waits_since(&f, "SCAN 0", then, MACHINE_ADMITS, &met_then));
    tell(&f, ENTRY_RESOLVE, 2, TXN_COMMITTED);
    f.now_us += 2000000;
    CHECK_EQ(prepare(&f, 3, 10, 0, "SET c 1"), TXN_YES);
    CHECK(!waits_since(&f, "SCAN 0", then, MACHINE_ADMITS, &met_then));
    fixture_done(&f);
}

/* Who has started since from a checkpoint without it has none either. */
TEST(prepare, a_moment_without_any_that_is_over_is_no_part_of_the_state)
{
    struct buf states[2] = {0};

    for (u32 i = 0; i < 2; i++) {
        struct kv_fixture f;
        fixture_init(&f);
        CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
        if (i) CHECK(!kv_txns_drain(f.kv->txns, f.kv->clock, false));
        tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
        f.now_us += 1000 * 1000;
        CHECK_EQ(prepare(&f, 2, 10, 0, "SET b 1"), TXN_YES);
        kv_state_encode(f.kv, &states[i]);
        fixture_done(&f);
    }
    CHECK(str_equal(buf_str(&states[0]), buf_str(&states[1])));
    buf_done(&states[0]);
    buf_done(&states[1]);
}

TEST(prepare, all_new_means_all)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 1");
    CHECK_EQ(prepare(&f, 1, 10, TXN_ALL_NEW, "SET a 2"), TXN_EXISTS);
    CHECK_EQ(prepare(&f, 1, 10, TXN_ALL_NEW, "SET b 2"), TXN_YES);
    fixture_done(&f);
}

/* The moment is of another log, whose time may be wrong. */
TEST(prepare, only_who_keeps_the_past_goes_by_the_moment_of_an_outcome)
{
    struct kv_fixture f;
    struct buf body = {0};

    fixture_init(&f);
    txn_put_resolve(&(struct txn_resolve){.outcome = TXN_COMMITTED, .hlc = hlc_from_us(7)}, &body);
    struct entry e = {.op = ENTRY_RESOLVE, .body = buf_str(&body)};
    CHECK_EQ(f.machine->ops->txn->not_before_us(f.machine, &e), 0);
    keep(&f, HOUR_US, MIB);
    CHECK_EQ(f.machine->ops->txn->not_before_us(f.machine, &e), 8);
    buf_done(&body);
    fixture_done(&f);
}

/* The others have prepared it, and will do it. */
TEST(prepare, a_command_of_a_newer_program_stops_an_older_one)
{
    struct kv_fixture f;
    struct buf exec = {0}, out = {0};
    const char *const line = "SETMORE a 1";

    fixture_init(&f);
    add_exec(&f, &line, 1);
    buf_append_str(&exec, buf_str(&f.body));
    buf_clear(&f.body);
    txn_prepare_encode(&(struct txn_prepare){.id = id_of(1), .exec = buf_str(&exec)}, &f.body);
    struct entry e = {
        .apply_ver = ENTRY_APPLY_VER, .op = ENTRY_PREPARE, .hlc = 1, .body = buf_str(&f.body)};
    CHECK_EQ(f.machine->ops->apply(f.machine, &e, 1000, &out), ERR_UNSUPPORTED);
    buf_done(&exec);
    buf_done(&out);
    fixture_done(&f);
}

/* ---- what is told at the vote is what is done at the commit ---- */

static const char *const lines[] = {"SET a %u",
                                    "INCR a",
                                    "APPEND a x%u",
                                    "SET b %u PX 40",
                                    "GETDEL b",
                                    "RPUSH l %u %u",
                                    "LPOP l 2",
                                    "LINSERT l BEFORE 3 y",
                                    "SADD s %u %u",
                                    "SPOP s",
                                    "SRANDMEMBER s 2",
                                    "HSET h f%u %u",
                                    "HINCRBY h f%u 3",
                                    "HRANDFIELD h",
                                    "ZADD z %u m%u",
                                    "ZPOPMIN z",
                                    "XADD x * f %u",
                                    "XTRIM x MAXLEN 3",
                                    "EXPIRE l 1",
                                    "RENAME s t",
                                    "COPY h g REPLACE",
                                    "SUNIONSTORE s s t",
                                    "SETRANGE a 3 w%u",
                                    "PEXPIRE z 30",
                                    "DEL x",
                                    "SORT l ALPHA STORE l",
                                    "HEXPIRE h 1 FIELDS 1 f1",
                                    "LPUSH a wrong",
                                    "OBJECT ENCODING l",
                                    "PERSIST l"};

static void be_at(struct kv_fixture *f, u64 i)
{
    f->ver = 100 + 10 * i;
    f->now_us = 1800000000000000 + 7000 * i;
}

static str dump(struct kv_fixture *f, const char *key, u64 i)
{
    char line[32];

    be_at(f, i);
    snprintf(line, sizeof line, "DUMP %s", key);
    return apply(f, line);
}

TEST(prepare, a_vote_tells_what_the_commit_does)
{
    static const char *const keys[] = {"a", "b", "l", "s", "t", "h", "g", "z", "x"};
    struct kv_fixture plain, f;
    struct prng chance;

    fixture_init(&plain);
    fixture_init(&f);
    prng_init(&chance, 5, 0);
    for (u64 i = 1; i < 4000; i++) {
        char line[64];
        u32 x = (u32)prng_below(&chance, 9), y = (u32)prng_below(&chance, 9);
        const char *form = lines[prng_below(&chance, ARRAY_LEN(lines))];
        snprintf(line, sizeof line, form, x, y);
        const char *const one = line;
        be_at(&plain, i);
        str want = exec(&plain, NULL, 0, &one, 1);
        be_at(&f, i);
        CHECK_EQ(prepare(&f, 1, 10, 0, line), TXN_YES);
        CHECK(str_equal(want, replies_of(&f)));
        if (i % 50 == 0) restart(&f);
        tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    }
    for (u32 k = 0; k < ARRAY_LEN(keys); k++)
        CHECK(str_equal(dump(&plain, keys[k], 4000 + k), dump(&f, keys[k], 4000 + k)));
    fixture_done(&plain);
    fixture_done(&f);
}
/* Where the anchor names others, these say by their votes whether it is committed. */
TEST(prepare, what_all_have_prepared_is_aborted_by_nobody_who_asks)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare_with(&f, 1, 10, 0, "others", "SET a 1"), TXN_YES);
    restart(&f);
    str staged = tell(&f, ENTRY_RECOVER, 1, 0); /* with its stamp */
    CHECK(staged.len == 1 + 8 + 6 && staged.at[0] == TXN_STAGED);
    CHECK(str_equal(str_from(staged.at + 9, 6), STR("others")));
    CHECK_EQ(tell(&f, ENTRY_DECIDE, 1, 'x').at[0], TXN_COMMITTED);

    tell(&f, ENTRY_RESOLVE, 1, TXN_NOTE); /* by others, and the driver asks later */
    restart(&f);
    CHECK_EQ(tell(&f, ENTRY_RECOVER, 1, true).at[0], TXN_COMMITTED);

    CHECK_EQ(tell(&f, ENTRY_PREVENT, 2, 0).at[0], TXN_ABORTED); /* not here, and now never */
    CHECK_EQ(prepare(&f, 2, 10, 0, "SET a 2"), TXN_NEVER);

    CHECK_EQ(prepare_with(&f, 3, 10, 0, "others", "SET a 3"), TXN_YES);
    CHECK_EQ(tell(&f, ENTRY_RECOVER, 3, true).at[0], TXN_ABORTED); /* who knows that one has not */
    CHECK(str_equal(read_now(&f, "GET a"), STR("$1\r\n1\r\n")));
    fixture_done(&f);
}

static u8 prevent(struct kv_fixture *f, u8 number, const char *key)
{
    struct kv_txid id = id_of(number);

    buf_clear(&f->body);
    buf_append(&f->body, id.bytes, KV_TXID_BYTES);
    buf_append_str(&f->body, str_of(key));
    return fixture_apply(f, ENTRY_PREVENT).at[0];
}

/* The anchor's partition has taken in that of the other key, which has never heard of the transaction. */
TEST(prepare, the_anchor_does_not_answer_for_a_neighbour_that_was_merged)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare_with(&f, 1, 10, 0, "others", "SET a 1"), TXN_YES);
    CHECK_EQ(prevent(&f, 1, "b"), TXN_ABORTED);
    CHECK_EQ(prepare(&f, 2, 10, 0, "SET b 2"), TXN_YES);
    CHECK_EQ(prevent(&f, 2, "b"), TXN_PREPARED);
    fixture_done(&f);
}

/* Whoever asks later is told the moment at which it was committed. */
TEST(prepare, outcomes_keep_their_moment_behind_a_merge_with_stamps_ahead_of_it)
{
    const u64 hour_us = 3600 * (u64)1000000;
    struct kv_fixture f, g;
    struct kv_txid id = id_of(1);

    fixture_init(&f);
    fixture_init(&g);
    kv_set_slots(f.kv, 0, 8191);
    kv_set_slots(g.kv, 8192, 16383);
    kv_txn_never(kv_txns_of(&f.kv->txns), &id, hlc_from_us(f.now_us), true);
    g.now_us += hour_us;
    buf_clear(&g.body);
    entry_put_ahead(hour_us, &g.body);
    fixture_apply(&g, ENTRY_TICK);
    f.machine->ops->sharding->merge(f.machine, g.machine, ++f.ver, ENTRY_APPLY_VER_MAX);
    CHECK_EQ(kv_told(f.kv, kv_txn_committed(kv_txns(f.kv), &id)->hlc), hlc_from_us(f.now_us));
    fixture_done(&f);
    fixture_done(&g);
}

TEST(prepare, a_failing_command_refuses_all_if_asked_to)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a x");
    CHECK_EQ(prepare(&f, 1, 10, TXN_ALL_RIGHT, "INCR a"), TXN_REFUSED);
    CHECK_EQ(prepare(&f, 2, 10, 0, "INCR a"), TXN_YES);
    fixture_done(&f);
}

TEST(prepare, a_limit_refuses_also_where_the_commands_only_read)
{
    const char *reads[9]; /* each takes an eighth of the step budget */
    struct kv_fixture f;

    for (u32 i = 0; i < ARRAY_LEN(reads); i++) reads[i] = "LCS a a LEN";
    fixture_init(&f);
    apply(&f, "SETRANGE a 1999 x");
    const struct txn_prepare p = {.id = id_of(1), .started = 10};
    CHECK_EQ(prepare_all(&f, p, reads, ARRAY_LEN(reads)), TXN_REFUSED);
    CHECK(mem_equal(replies_of(&f).at, "-TOOBIG", 7));
    fixture_done(&f);
}

TEST(prepare, an_heir_gets_the_locks_of_the_one_that_read)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, TXN_LOCKS_ALL, "GET a"), TXN_YES);
    CHECK(waits(&f, "GET a", MACHINE_ADMITS)); /* though it is only read */
    CHECK_EQ(prepare(&f, 2, 20, 0, "SET a 2"), TXN_LOCKED);
    CHECK_EQ(prepare_heir(&f, 3, 1, "SET a 3"), TXN_YES);
    CHECK_EQ(prepare(&f, 4, 20, 0, "SET a 4"), TXN_LOCKED);
    CHECK_EQ(tell(&f, ENTRY_DECIDE, 3, 0).at[0], TXN_COMMITTED);
    CHECK(!kv_txns_hold(kv_txns(f.kv)));
    CHECK_EQ(prepare_heir(&f, 5, 1, "SET a 5"),
             TXN_WATCHED); /* whoever had it may have written since */
    fixture_done(&f);
}

/* Two saw to its end, and the slower one asked the other partition when that had carried it out. Its driver asks behind a merge. */
TEST(prepare, a_commit_is_remembered_behind_a_merge_with_who_said_never)
{
    for (u32 anchor = 0; anchor < 2; anchor++) {
        struct kv_fixture f[2];
        fixture_init(&f[0]);
        fixture_init(&f[1]);
        CHECK_EQ(prepare_with(&f[anchor], 1, 10, 0, "others", "SET a 1"), TXN_YES);
        CHECK_EQ(tell(&f[anchor], ENTRY_DECIDE, 1, 'x').at[0], TXN_COMMITTED);
        CHECK_EQ(prevent(&f[!anchor], 1, "b"), TXN_ABORTED);
        if (anchor) tell(&f[1], ENTRY_RESOLVE, 1, TXN_NOTE); /* the right has nothing open */
        kv_txns_unite(&f[0].kv->txns, f[1].kv->txns, 0, 0);
        tell(&f[0], ENTRY_RESOLVE, 1, TXN_NOTE);
        CHECK_EQ(tell(&f[0], ENTRY_RECOVER, 1, true).at[0], TXN_COMMITTED);
        fixture_done(&f[0]);
        fixture_done(&f[1]);
    }
}

TEST(prepare, a_key_that_is_written_and_then_read_is_shared_with_nobody)
{
    static const char *const both[] = {"SET a 1", "GET a"};
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare_all(&f, (struct txn_prepare){.id = id_of(1)}, both, 2), TXN_YES);
    CHECK(waits(&f, "GET a", MACHINE_ADMITS));
    fixture_done(&f);
}

#define FLUSH_ALL_SLOTS "q.for slots 0 16383 FLUSHDB"

TEST(prepare, a_flush_locks_the_whole_partition_until_its_outcome)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "SET a 5");
    for (u8 number = 1; number <= 2; number++) {
        CHECK_EQ(prepare(&f, number, 10, TXN_WHOLE, FLUSH_ALL_SLOTS), TXN_YES);
        CHECK_STR(replies_of(&f), "*1\r\n+OK\r\n");
        restart(&f);
        CHECK_STR(read_now(&f, "GET a"), "$1\r\n5\r\n");
        CHECK(waits(&f, "GET other", MACHINE_ADMITS) && waits(&f, "DBSIZE", MACHINE_ADMITS));
        CHECK_EQ(prepare(&f, 9, 5, 0, "SET other 1"), TXN_LATER);
        tell(&f, ENTRY_RESOLVE, number, number == 1 ? TXN_ABORTED : TXN_COMMITTED);
        CHECK(str_equal(read_now(&f, "DBSIZE"), number == 1 ? STR(":1\r\n") : STR(":0\r\n")));
        CHECK(!waits(&f, "SET a 1", MACHINE_ADMITS));
    }
    fixture_done(&f);
}

TEST(prepare, a_flush_waits_for_open_transactions_and_keeps_new_ones_out)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, 0, "SET a 1"), TXN_YES);
    CHECK_EQ(prepare(&f, 2, 11, TXN_WHOLE, FLUSH_ALL_SLOTS), TXN_LATER);
    CHECK_EQ(prepare(&f, 3, 12, 0, "SET b 1"), TXN_LATER);
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK_EQ(prepare(&f, 4, 11, TXN_WHOLE, "q.for slots 0 8191 FLUSHDB"), TXN_YES);
    CHECK(!kv_covers(f.kv, ENTRY_PREPARE, buf_str(&f.body))); /* it would not have been applied */
    fixture_done(&f);
}

static void count_key(void *context, str key)
{
    (void)key;
    ++*(u32 *)context;
}

TEST(prepare, a_flush_waits_for_another_flush_of_any_age)
{
    struct kv_fixture f;
    u64 since = 0;
    u32 keys = 0;

    fixture_init(&f);
    CHECK_EQ(prepare(&f, 1, 10, TXN_WHOLE, FLUSH_ALL_SLOTS), TXN_YES);
    CHECK_EQ(prepare(&f, 2, 11, TXN_WHOLE, FLUSH_ALL_SLOTS), TXN_LATER);
    struct buf body = {0};
    buf_append_str(&body, buf_str(&f.body));
    const struct entry second = {.op = ENTRY_PREPARE, .body = buf_str(&body)};
    CHECK(kv_waits_for_txn(f.kv, &second, MACHINE_ADMITS, &since));
    f.machine->ops->requests.keys(f.machine, &second, false, count_key, &keys);
    CHECK_EQ(keys, 1); /* the leader holds it behind one that is only proposed */
    tell(&f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    CHECK(!kv_waits_for_txn(f.kv, &second, MACHINE_ADMITS, &since));
    CHECK_EQ(prepare(&f, 3, 12, 0, "SET a 1"), TXN_YES);
    CHECK(!kv_waits_for_txn(f.kv, &second, MACHINE_ADMITS, &since)); /* that may wait for it */
    buf_done(&body);
    fixture_done(&f);
}

/* A partition that never had the transaction would report it as aborted. */
TEST(prepare, an_outcome_is_not_asked_of_a_partition_without_the_anchor_key)
{
    struct kv_fixture f;
    struct buf child = {0};
    struct store_extents x = {0};

    fixture_init(&f);
    CHECK_OK(kv_split(f.kv, 8000, STR(""), 50000, 100, &child, &x));
    extents_done(&x);
    buf_done(&child);
    buf_clear(&f.body);
    for (u32 i = 0; i < KV_TXID_BYTES; i++) buf_append_u8(&f.body, 1);
    buf_append_str(&f.body, STR("foo")); /* slot 12182 */
    CHECK(!kv_covers(f.kv, ENTRY_PREVENT, buf_str(&f.body)));
    buf_truncate(&f.body, KV_TXID_BYTES);
    buf_append_u8(&f.body, false);
    buf_append_str(&f.body, STR("foo"));
    CHECK(!kv_covers(f.kv, ENTRY_RECOVER, buf_str(&f.body)));
    fixture_done(&f);
}

TEST_MAIN(RUN(prepare, an_outcome_is_not_asked_of_a_partition_without_the_anchor_key),
          RUN(prepare, a_flush_waits_for_another_flush_of_any_age),
          RUN(prepare, a_flush_locks_the_whole_partition_until_its_outcome),
          RUN(prepare, a_flush_waits_for_open_transactions_and_keeps_new_ones_out),
          RUN(prepare, a_key_that_is_written_and_then_read_is_shared_with_nobody),
          RUN(prepare, a_commit_is_remembered_behind_a_merge_with_who_said_never),
          RUN(prepare, what_is_prepared_is_told_and_not_done),
          RUN(prepare, a_command_of_a_newer_program_stops_an_older_one),
          RUN(prepare, a_range_waits_for_what_lies_in_it),
          RUN(prepare, only_who_keeps_the_past_goes_by_the_moment_of_an_outcome),
          RUN(prepare, an_heir_gets_the_locks_of_the_one_that_read),
          RUN(prepare, a_name_is_locked_in_all_databases),
          RUN(prepare, sort_waits_for_keys_that_it_does_not_name),
          RUN(prepare, a_lock_has_the_token_that_was_told),
          RUN(prepare, a_fence_that_held_at_the_vote_holds_at_the_commit),
          RUN(prepare, changes_are_those_of_the_commit),
          RUN(prepare, scripts_take_nothing_that_was_promised),
          RUN(prepare, an_abort_leaves_nothing),
          RUN(prepare, readers_share_a_key_and_writers_do_not),
          RUN(prepare, the_older_waits_for_the_younger_alone),
          RUN(prepare, a_locked_key_does_not_expire),
          RUN(prepare, a_decision_counts_if_the_vote_still_stands),
          RUN(prepare, an_erasure_waits_for_keys_that_do_not_exist_yet),
          RUN(prepare, whole_databases_wait_for_a_moment_without_any),
          RUN(prepare, a_moment_without_any_that_is_over_is_no_part_of_the_state),
          RUN(prepare, a_walk_over_a_moment_waits_for_all_that_may_hold_from_before_it),
          RUN(prepare, all_new_means_all), RUN(prepare, a_vote_tells_what_the_commit_does),
          RUN(prepare, what_all_have_prepared_is_aborted_by_nobody_who_asks),
          RUN(prepare, the_anchor_does_not_answer_for_a_neighbour_that_was_merged),
          RUN(prepare, outcomes_keep_their_moment_behind_a_merge_with_stamps_ahead_of_it),
          RUN(prepare, a_limit_refuses_also_where_the_commands_only_read),
          RUN(prepare, a_failing_command_refuses_all_if_asked_to))
