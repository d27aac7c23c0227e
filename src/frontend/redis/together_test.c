/* Requests whose keys lie apart, as a door hands them over and answers them. "orders" has four partitions: `foo` is in 2, `bar` in 1. */
#include "frontend/redis/testing/door_orders.h"

#include "base/bytes.h"
#include "model/kv/redis/prepare.h"

struct together_fixture {
    struct cluster_fixture cf;
    struct fixture *f;
    struct far_end *e;
};

static struct together_fixture open_all(void)
{
    struct together_fixture t = {.cf = cluster_open()};

    t.f = t.cf.f;
    t.e = fixture_connect(t.f);
    fixture_send(t.f, t.e, "SELECT 16\r\n");
    CHECK_GOT(t.e, "+OK\r\n");
    return t;
}

static bool is_asked(struct together_fixture *t, u32 i, u32 place, enum entry_op op)
{
    return t->f->asked_part[i] == cluster_part(&t->cf, ORDERS, place) &&
           fixture_entry(t->f, i).op == op;
}

TEST(together, an_exec_is_answered_when_all_have_said_yes)
{
    struct together_fixture t = open_all();

    fixture_send(t.f, t.e, "MULTI\r\nSET bar 1\r\nINCR foo\r\nEXEC\r\nGET bar\r\n");
    CHECK_GOT(t.e, "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    CHECK_EQ(t.f->request_count, 2); /* what is behind it waits */
    CHECK(is_asked(&t, 0, 1, ENTRY_PREPARE));
    CHECK(is_asked(&t, 1, 2, ENTRY_PREPARE));
    fixture_vote(t.f, 1, 45056, "*1\r\n:8\r\n");
    CHECK_GOT(t.e, "");
    fixture_vote(t.f, 0, 49152, "*1\r\n+OK\r\n");
    CHECK_GOT(t.e, "*2\r\n+OK\r\n:8\r\n");
    CHECK(is_asked(&t, 2, 1, ENTRY_DECIDE));
    fixture_answer(t.f, 2, "c");     /* not before that is anything carried out elsewhere */
    CHECK_EQ(t.f->request_count, 5); /* GET bar is the third */
    CHECK(is_asked(&t, 4, 2, ENTRY_RESOLVE));
    cluster_close(&t.cf);
}

/* Whoever reads what was sees all of it from one moment on: the greatest stamp of those prepared. */
TEST(together, it_holds_from_one_moment_on_everywhere)
{
    struct together_fixture t = open_all();
    struct txn_resolve x;

    fixture_send(t.f, t.e, "MSET bar 1 foo 2\r\n");
    fixture_vote(t.f, 0, 7000, "*1\r\n+OK\r\n");
    fixture_vote(t.f, 1, 9000, "*1\r\n+OK\r\n");
    struct entry decide = fixture_entry(t.f, 2);
    CHECK_EQ(get_u64(decide.body.at + KV_TXID_BYTES), 9000);
    CHECK_EQ(txn_not_before_us(&decide), hlc_us(9000) + 1);
    fixture_answer(t.f, 2, "c");
    struct entry resolve = fixture_entry(t.f, 3);
    struct reader r = reader_of(resolve.body);
    CHECK(txn_next_resolve(&r, &x));
    CHECK_EQ(x.hlc, 9000);
    CHECK_EQ(txn_not_before_us(&resolve), hlc_us(9000) + 1);
    cluster_close(&t.cf);
}

static void answer_with(struct together_fixture *t, u32 i, const struct gateway_reply *reply)
{
    struct gateway_request *r = t->f->requests[i];
    struct rcbuf *entry = r->entry;

    t->f->requests[i] = NULL;
    r->done(r, reply);
    rcbuf_unref(entry);
}

/* The first partition has said yes, nobody knows of the second, and the first is asked what became of it. */
static void lose_a_vote(struct together_fixture *t)
{
    struct gateway_reply lost = {.failed = true, .outcome = {.kind = OUTCOME_UNKNOWN}};

    fixture_send(t->f, t->e, "MSET bar 1 foo 2\r\n");
    fixture_vote(t->f, 0, 53248, "*1\r\n+OK\r\n");
    answer_with(t, 1, &lost);
    fixture_turn(t->f);
    CHECK_GOT(t->e, ""); /* others may find both prepared, and commit */
    CHECK(is_asked(t, 2, 1, ENTRY_RECOVER));
}

static bool is_told(const struct together_fixture *t, const char *error)
{
    return t->e->got.len > strlen(error) && mem_equal(buf_bytes(&t->e->got), error, strlen(error));
}

TEST(together, a_lost_vote_is_settled_with_the_anchor)
{
    struct together_fixture t = open_all();

    lose_a_vote(&t);
    fixture_answer(t.f, 2, "a");
    CHECK(is_told(&t, "-NOQUORUM"));
    cluster_close(&t.cf);
}

/* Others may have committed it, and the anchor has forgotten that. */
TEST(together, a_driver_that_has_slept_for_long_knows_nothing)
{
    struct together_fixture t = open_all();

    lose_a_vote(&t);
    t.f->self.now += 900 * NANOS_SEC;
    fixture_answer(t.f, 2, "a");
    CHECK(is_told(&t, "-UNKNOWN"));
    cluster_close(&t.cf);
}

TEST(together, a_vote_against_it_leaves_nothing_prepared)
{
    struct together_fixture t = open_all();

    fixture_send(t.f, t.e, "MSETNX bar 1 foo 2\r\n");
    fixture_vote(t.f, 0, 57344, "*1\r\n+OK\r\n");
    fixture_answer(t.f, 1, "x");
    CHECK_GOT(t.e, ":0\r\n");
    CHECK(is_asked(&t, 2, 1, ENTRY_RESOLVE));
    CHECK_EQ(t.f->request_count, 3); /* the other one has nothing to let go of */
    cluster_close(&t.cf);
}

TEST(together, commands_on_many_keys_are_cut_and_their_replies_joined)
{
    struct together_fixture t = open_all();

    fixture_send(t.f, t.e, "MULTI\r\nDEL bar foo c\r\nMSET bar 1 foo 2\r\nEXEC\r\n");
    CHECK_GOT(t.e, "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    fixture_vote(t.f, 0, 61440, "*3\r\n:1\r\n:1\r\n+OK\r\n"); /* bar, c; bar */
    fixture_vote(t.f, 1, 65536, "*2\r\n:0\r\n+OK\r\n");
    fixture_answer(t.f, 2, "c");
    CHECK_GOT(t.e, "*2\r\n:2\r\n+OK\r\n");
    cluster_close(&t.cf);
}

TEST(together, reads_lock_nothing_and_are_of_one_moment)
{
    static const char version[] = "\1\7\0\0\0\0\0\0\0";
    struct together_fixture t = open_all();
    struct gateway_reply seen = {.bytes = str_from(version, 9)};

    fixture_send(t.f, t.e, "MGET foo bar\r\n");
    CHECK_EQ(t.f->request_count, 2);
    for (u32 i = 0; i < 2; i++) {
        struct gateway_request *r = t.f->requests[i];
        CHECK_EQ(r->kind, GATEWAY_VERSIONS);
        t.f->requests[i] = NULL;
        struct rcbuf *entry = r->entry;
        r->done(r, &seen);
        rcbuf_unref(entry);
    }
    fixture_turn(t.f);
    CHECK(is_asked(&t, 2, 2, ENTRY_EXEC));
    CHECK_EQ(t.f->requests[3]->kind, GATEWAY_READ);
    for (u32 i = 2; i < 4; i++) /* on the condition that nothing has changed */
        CHECK_EQ(get_u32(fixture_entry(t.f, i).body.at), 1);
    fixture_answer(t.f, 2, "*1\r\n*1\r\n$1\r\n2\r\n");
    fixture_answer(t.f, 3, "*1\r\n*1\r\n$-1\r\n");
    CHECK_GOT(t.e, "*2\r\n$1\r\n2\r\n$-1\r\n");
    fixture_send(t.f, t.e, "Q.SNAPSHOT foo bar\r\n");
    CHECK_EQ(t.f->requests[t.f->request_count - 1]->kind, GATEWAY_VERSIONS);
    cluster_close(&t.cf);
}

TEST(together, a_move_over_partitions_waits_where_it_takes_from)
{
    struct together_fixture t = open_all();
    struct gateway_reply woken = {.bytes = str_from("\0\0\0\0", 4)};

    fixture_send(t.f, t.e, "BLMOVE foo bar LEFT RIGHT 0\r\n");
    CHECK(fixture_asked(t.f, 0, 0, "LLEN foo"));
    fixture_answer(t.f, 0, ":1\r\n"); /* the element may be that of a client that waits */
    CHECK_GOT(t.e, "");
    CHECK_EQ(t.f->request_count, 2);
    CHECK_EQ(t.f->requests[1]->kind, GATEWAY_BLOCK);
    CHECK(is_asked(&t, 1, 2, ENTRY_COMMAND));
    answer_with(&t, 1, &woken);
    fixture_turn(t.f);
    CHECK_EQ(t.f->requests[2]->kind, GATEWAY_VERSIONS);
    cluster_close(&t.cf);
}

TEST(together, a_move_over_partitions_times_out_only_when_it_has_seen_the_list_empty)
{
    struct together_fixture t = open_all();
    struct gateway_reply timed_out = {0};

    fixture_send(t.f, t.e, "BLMOVE foo bar LEFT RIGHT 0.001\r\n");
    fixture_answer(t.f, 0, ":1\r\n");
    t.f->self.now += NANOS_SEC;
    answer_with(&t, 1, &timed_out);
    fixture_turn(t.f);
    CHECK_GOT(t.e, "");
    CHECK(fixture_asked(t.f, 2, 0, "LLEN foo"));
    fixture_answer(t.f, 2, ":0\r\n");
    CHECK_GOT(t.e, "*-1\r\n");
    cluster_close(&t.cf);
}

/* Whatever is asked of two keys that do not exist. What would be written is void, unless they are locked. */
static u32 answer_all(struct together_fixture *t)
{
    static const char absent[] = "\0\7\0\0\0\0\0\0\0";
    struct txn_prepare p;
    u32 void_ones = 0;

    for (u32 i = 0; i < t->f->request_count; i++) {
        if (!t->f->requests[i]) continue;
        struct entry e = fixture_entry(t->f, i);
        struct gateway_reply reply = {.bytes = STR("*2\r\n$-1\r\n:-2\r\n")};
        if (t->f->requests[i]->kind == GATEWAY_VERSIONS) reply.bytes = str_from(absent, 9);
        if (e.op == ENTRY_PREPARE) {
            CHECK_OK(txn_prepare_decode(e.body, &p));
            reply.bytes = p.flags & TXN_LOCKS_ALL ? STR("y\1\0\0\0\0\0\0\0*2\r\n$-1\r\n:-2\r\n")
                          : p.flags & TXN_IS_HEIR ? STR("y\1\0\0\0\0\0\0\0*1\r\n+OK\r\n")
                                                  : STR("w");
            void_ones += reply.bytes.len == 1;
        }
        answer_with(t, i, &reply);
    }
    t->f->self.now += NANOS_SEC / 10; /* it may sleep before it tries again */
    fixture_turn(t->f);
    return void_ones;
}

TEST(together, keys_that_change_all_the_time_are_locked_before_they_are_copied)
{
    static const char script[] =
        "EVAL \"for i = 1, 2 do redis.call('set', KEYS[i], i) end return 7\" 2 foo bar\r\n";
    struct together_fixture t = open_all();
    u32 void_ones = 0;

    fixture_send(t.f, t.e, script);
    for (u32 i = 0; i < 20 && !t.e->got.len; i++) void_ones += answer_all(&t);
    CHECK_GOT(t.e, ":7\r\n");
    CHECK_EQ(void_ones, 6); /* three tries, in two partitions */
    cluster_close(&t.cf);
}

/* In the partition of `foo`, until somebody is asked about it, or for some looks. */
static void leave_prepared_by(struct together_fixture *t, u32 anchor, node_id driver, nanos look)
{
    struct kv_txns left = {.prepared_count = 1};
    struct kv_prepared p = {.ver = 7, .anchor = anchor, .anchor_key = STR("bar")};
    u64 part = cluster_part(&t->cf, ORDERS, 2);
    struct partition *h = parts_find((struct parts *)(void *)t->f, part);

    list_init(&left.prepared);
    list_init(&left.decided);
    list_push(&left.prepared, &p.link);
    put_u32(p.id.bytes, driver);
    p.now_us = t->f->wall_us - look / 1000;
    h->part = (struct part *)(void *)t->f;
    fixture_left_open = &left;
    txns_watch(node_txns((const struct node *)(void *)t->f), part);
    for (u32 i = 0; i < 3 && !t->f->request_count; i++) {
        t->f->self.now += look;
        fixture_turn(t->f);
    }
    h->part = NULL;
    fixture_left_open = NULL;
}

static void leave_prepared(struct together_fixture *t, u32 anchor)
{
    leave_prepared_by(t, anchor, 2, 2 * NANOS_SEC);
}

/* Its keys are not locked, as nobody knows them before. */
TEST(together, a_range_is_read_in_no_transaction_over_partitions)
{
    struct together_fixture t = open_all();

    cluster_split(&t.cf, cluster_part(&t.cf, 18, 0), 0, STR("m"));
    cluster_host_all(&t.cf);
    fixture_send(t.f, t.e, "SELECT 18\r\nMULTI\r\nQ.SCAN a c\r\nSET z 1\r\nEXEC\r\n");
    CHECK(t.e->got.len > 50 &&
          memmem(buf_bytes(&t.e->got), t.e->got.len, "-CROSSSLOT Q.LOCK and", 21));
    CHECK_EQ(t.f->request_count, 0);
    cluster_close(&t.cf);
}

/* Whoever leads a partition has no say in what it has said yes to. */
TEST(together, what_was_left_open_is_asked_for_at_its_anchor)
{
    struct together_fixture t = open_all();

    leave_prepared(&t, ORDERS);
    CHECK(is_asked(&t, 0, 1, ENTRY_RECOVER));
    fixture_answer(t.f, 0, "c");
    CHECK(is_asked(&t, 1, 2, ENTRY_RESOLVE));
    cluster_close(&t.cf);
}

/* Its keys are locked as long, and so are all that wait for them. */
TEST(together, what_a_dead_node_left_open_is_asked_for_soon)
{
    struct together_fixture t = open_all();

    leave_prepared_by(&t, ORDERS, 2, 300 * NANOS_MS);
    CHECK_EQ(t.f->request_count, 0);
    fixture_silent = 2;
    leave_prepared_by(&t, ORDERS, 2, 300 * NANOS_MS);
    CHECK(is_asked(&t, 0, 1, ENTRY_RECOVER));
    fixture_silent = 0;
    cluster_close(&t.cf);
}

/* A node that has just started may not have heard of it. */
TEST(together, a_keyspace_that_is_not_known_yet_was_not_dropped)
{
    struct together_fixture t = open_all();

    leave_prepared(&t, 99);
    CHECK_EQ(t.f->request_count, 0);
    cluster_do(&t.cf,
               &(struct core_command){.op = CORE_KS_DROP, .keyspace = 17, .name = STR("alone")});
    leave_prepared(&t, 17);
    CHECK(is_asked(&t, 0, 2, ENTRY_RESOLVE)); /* nobody can have been told that it is committed */
    cluster_close(&t.cf);
}

/* The anchor is not to forget what it has decided before all have heard. */
TEST(together, who_may_not_have_been_told_is_told_again)
{
    struct together_fixture t = open_all();
    struct gateway_reply lost = {.outcome = {.kind = OUTCOME_FORGOTTEN}};

    fixture_send(t.f, t.e, "MSET bar 1 foo 2\r\n");
    fixture_vote(t.f, 0, 7000, "*1\r\n+OK\r\n");
    fixture_vote(t.f, 1, 9000, "*1\r\n+OK\r\n");
    fixture_answer(t.f, 2, "c");
    CHECK(is_asked(&t, 3, 2, ENTRY_RESOLVE));
    answer_with(&t, 3, &lost);
    t.f->self.now += NANOS_SEC;
    fixture_turn(t.f);
    CHECK_EQ(t.f->request_count, 4);
    cluster_close(&t.cf);
}

TEST(together, a_client_that_leaves_has_it_done_all_the_same)
{
    struct together_fixture t = open_all();

    fixture_send(t.f, t.e, "MSET bar 1 foo 2\r\n");
    fixture_vote(t.f, 0, 69632, "*1\r\n+OK\r\n");
    fixture_hang_up(t.f, t.e);
    fixture_vote(t.f, 1, 73728, "*1\r\n+OK\r\n");
    CHECK(is_asked(&t, 2, 1, ENTRY_DECIDE));
    fixture_answer(t.f, 2, "c");
    CHECK(is_asked(&t, 3, 2, ENTRY_RESOLVE));
    cluster_close(&t.cf);
}

TEST(together, values_that_no_entry_takes_are_not_sent)
{
    struct together_fixture t = open_all();

    t.f->self.config.value_bytes_max = KIB; /* an entry has a MiB more */
    fixture_send(t.f, t.e,
                 "EVAL \"return redis.call('setrange', KEYS[1], 1100000, 1)\" 2 foo bar\r\n");
    for (u32 i = 0; i < 20 && !t.e->got.len; i++) CHECK_EQ(answer_all(&t), 0);
    CHECK_GOT(t.e, "-TOOBIG limit=client.transaction-bytes the values that this request changes in "
                   "one partition are too large in total; nothing was done\r\n");
    cluster_close(&t.cf);
}

/* What was done there is the copying. A value without its end would be written with another key's. */
TEST(together, a_copy_that_lacks_a_reply_is_none)
{
    static const char *const told[] = {"*2\r\n-TOOBIG this command was done\r\n:-2\r\n",
                                       "*2\r\n$-1\r\n-TOOBIG this command was done\r\n"};

    for (u32 i = 0; i < ARRAY_LEN(told); i++) {
        struct together_fixture t = open_all();
        fixture_send(t.f, t.e, "RENAME foo bar\r\n");
        for (u32 k = 0; k < 2; k++)
            answer_with(&t, k, &(struct gateway_reply){.bytes = STR("\0\7\0\0\0\0\0\0\0")});
        for (u32 k = 2; k < 4; k++) fixture_answer(t.f, k, told[i]);
        CHECK_GOT(t.e, "-TOOBIG limit=command.reply-bytes a value is too large to transfer to "
                       "another partition; nothing was done\r\n");
        cluster_close(&t.cf);
    }
}

/* Answers all requests, and counts the reads among them that would trust a lease. */
static u32 serve_and_count_leases(struct fixture *f)
{
    u32 leases = 0;

    for (u32 i = 0; i < f->request_count; i++) {
        const struct gateway_request *r = f->requests[i];
        leases += r->kind != GATEWAY_WRITE && r->level.kind != LEVEL_QUORUM;
        fixture_serve_one(f, i);
    }
    f->request_count = 0;
    return leases;
}

TEST(together, reads_at_level_quorum_trust_no_lease)
{
    const char *const reads[] = {
        "AT quorum MGET foo bar\r\n",
        "AT quorum SUNION foo bar\r\n",
        "CLIENT LEVEL quorum\r\nMULTI\r\nGET foo\r\nGET bar\r\nEXEC\r\n",
        "MULTI\r\nGET foo\r\nEXEC\r\n",
    };
    struct together_fixture t = open_all();

    fixture_open_keyspace(t.f);
    for (u32 i = 0; i < ARRAY_LEN(reads); i++) {
        fixture_send(t.f, t.e, reads[i]);
        CHECK(t.f->request_count > 0);
        CHECK_EQ(serve_and_count_leases(t.f), 0);
    }
    cluster_close(&t.cf);
}

static struct txn_prepare prepare_of(struct together_fixture *t, u32 i)
{
    struct txn_prepare p;

    CHECK_OK(txn_prepare_decode(fixture_entry(t->f, i).body, &p));
    return p;
}

/* Either of the two may be dropped after the reply. The other one must still learn the outcome. */
TEST(together, over_two_keyspaces_the_default_one_decides)
{
    struct together_fixture t = open_all();
    u64 anchor = cluster_part(&t.cf, CORE_KEYSPACE_DEFAULT, 0);

    fixture_send(t.f, t.e, "MULTI\r\nDEL bar\r\nSELECT 17\r\nSET bar 1\r\nEXEC\r\n");
    CHECK_GOT(t.e, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
    CHECK_EQ(t.f->request_count, 3);
    CHECK_EQ(t.f->asked_part[0], anchor);
    for (u32 i = 0; i < 3; i++) {
        CHECK_EQ(prepare_of(&t, i).anchor, CORE_KEYSPACE_DEFAULT);
        CHECK_EQ(prepare_of(&t, i).others.len, 0); /* no recovery depends on their votes */
    }
    fixture_vote(t.f, 0, 4096, "*0\r\n");
    fixture_vote(t.f, 1, 4096, "*1\r\n:1\r\n");
    fixture_vote(t.f, 2, 4096, "*1\r\n+OK\r\n");
    CHECK_GOT(t.e, "");
    CHECK(t.f->asked_part[3] == anchor && fixture_entry(t.f, 3).op == ENTRY_DECIDE);
    fixture_answer(t.f, 3, "c");
    CHECK_GOT(t.e, "*3\r\n:1\r\n+OK\r\n+OK\r\n");
    CHECK(is_asked(&t, 4, 1, ENTRY_RESOLVE));
    CHECK_EQ(t.f->asked_part[5], cluster_part(&t.cf, 17, 0));
    cluster_close(&t.cf);
}

TEST(together, a_flush_prepares_in_every_partition)
{
    struct together_fixture t = {.cf = cluster_open_serving()};

    t.f = t.cf.f;
    t.e = fixture_connect(t.f);
    cluster_run(&t.cf, t.e, "SELECT 16\r\nMSET foo 1 bar 2\r\nFLUSHDB never\r\nDBSIZE\r\n");
    CHECK_GOT(t.e, "+OK\r\n+OK\r\n-ERR syntax error\r\n:2\r\n");
    fixture_send(t.f, t.e, "FLUSHDB\r\n");
    CHECK_EQ(t.f->request_count, 1); /* flushes queue at the first partition */
    CHECK(prepare_of(&t, 0).flags & TXN_MAY_WAIT);
    struct rcbuf *first = rcbuf_ref(t.f->requests[0]->entry); /* `others` borrows from it */
    struct reader others = reader_of(prepare_of(&t, 0).others);
    for (u32 i = 0; i < 4; i++) {
        CHECK(is_asked(&t, i, i, ENTRY_PREPARE) && prepare_of(&t, i).flags & TXN_WHOLE);
        if (i) CHECK_EQ(reader_u32(&others), ORDERS);
        str key = i ? reader_str(&others, reader_u32(&others)) : prepare_of(&t, 0).anchor_key;
        CHECK(kv_has_key(kv_machine_kv(fixture_machine_of(t.f, i)), key)); /* recovery finds it */
        if (!i) fixture_serve_one(t.f, 0);
        CHECK_EQ(t.f->request_count, 4);
    }
    rcbuf_unref(first);
    cluster_run(&t.cf, t.e, "");
    cluster_run(&t.cf, t.e, "DBSIZE\r\n");
    CHECK_GOT(t.e, "+OK\r\n:0\r\n");
    cluster_close(&t.cf);
}

/* The DECIDE of a transaction over "orders" and "alone", when "default" is in memory. */
static u8 decide_flags_at(u32 level, u32 anchor)
{
    struct cluster_fixture cf = cluster_new_at(level);
    struct together_fixture t = {.cf = cf, .f = cf.f};

    cluster_do(&t.cf, &(struct core_command){.op = CORE_KS_SET,
                                             .keyspace = CORE_KEYSPACE_DEFAULT,
                                             .row_count = 1,
                                             .rows = {{STR("durability"), STR("memory")}}});
    fixture_start(t.f);
    t.e = fixture_connect(t.f);
    fixture_send(t.f, t.e, "SELECT 16\r\nMULTI\r\nSET bar 1\r\nSELECT 17\r\nSET bar 1\r\nEXEC\r\n");
    u32 members = t.f->request_count;
    for (u32 i = 0; i < members; i++) CHECK_EQ(prepare_of(&t, i).anchor, anchor);
    for (u32 i = 0; i < members; i++) fixture_vote(t.f, i, 4096, "*1\r\n+OK\r\n");
    struct entry decide = fixture_entry(t.f, members);
    CHECK_EQ(decide.op, ENTRY_DECIDE);
    cluster_close(&t.cf);
    return decide.flags;
}

TEST(together, a_default_keyspace_in_memory_decides_on_disk_from_level_3_on)
{
    CHECK_EQ(decide_flags_at(3, CORE_KEYSPACE_DEFAULT), ENTRY_ON_DISK);
    CHECK_EQ(decide_flags_at(2, ORDERS), 0);
}

/* `quorate check --online` would else take a read of its value for a violation. */
TEST(together, the_online_checker_hears_of_writes_over_partitions)
{
    struct cluster_fixture cf = cluster_open_serving();
    struct far_end *e = fixture_connect(cf.f);
    struct buf told = {0};

    sample_start(&cf.f->sample, 1, 10);
    cluster_run(&cf, e, "SELECT 16\r\nDBSIZE\r\nMSET foo 1 bar 2\r\n");
    CHECK(fixture_got(e, "+OK\r\n:0\r\n+OK\r\n"));
    sample_tell(&cf.f->sample, 0, &told);
    buf_append_u8(&told, 0);
    const char *events = (const char *)buf_bytes(&told);
    CHECK(strstr(events, "\"op\":\"other\",\"space\":\"16/0\",\"key\":\"foo\""));
    CHECK(strstr(events, "\"op\":\"other\",\"space\":\"16/0\",\"key\":\"bar\""));
    CHECK(strstr(events, "\"outcome\":\"ok\""));
    buf_done(&told);
    cluster_close(&cf);
}

TEST_MAIN(RUN(together, the_online_checker_hears_of_writes_over_partitions),
          RUN(together, a_default_keyspace_in_memory_decides_on_disk_from_level_3_on),
          RUN(together, a_flush_prepares_in_every_partition),
          RUN(together, over_two_keyspaces_the_default_one_decides),
          RUN(together, reads_at_level_quorum_trust_no_lease),
          RUN(together, a_copy_that_lacks_a_reply_is_none),
          RUN(together, values_that_no_entry_takes_are_not_sent),
          RUN(together, an_exec_is_answered_when_all_have_said_yes),
          RUN(together, it_holds_from_one_moment_on_everywhere),
          RUN(together, a_lost_vote_is_settled_with_the_anchor),
          RUN(together, a_driver_that_has_slept_for_long_knows_nothing),
          RUN(together, a_vote_against_it_leaves_nothing_prepared),
          RUN(together, commands_on_many_keys_are_cut_and_their_replies_joined),
          RUN(together, reads_lock_nothing_and_are_of_one_moment),
          RUN(together, what_a_dead_node_left_open_is_asked_for_soon),
          RUN(together, what_was_left_open_is_asked_for_at_its_anchor),
          RUN(together, a_range_is_read_in_no_transaction_over_partitions),
          RUN(together, a_keyspace_that_is_not_known_yet_was_not_dropped),
          RUN(together, who_may_not_have_been_told_is_told_again),
          RUN(together, a_move_over_partitions_times_out_only_when_it_has_seen_the_list_empty),
          RUN(together, a_move_over_partitions_waits_where_it_takes_from),
          RUN(together, keys_that_change_all_the_time_are_locked_before_they_are_copied),
          RUN(together, a_client_that_leaves_has_it_done_all_the_same))
