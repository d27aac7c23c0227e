/* The way to replicas that each have a log of their own, with real ones at its end: what clients are told, and what replicas have in the end. */
#include "model/ring/testing/ring_fixture.h"
#include "replica/machine/parcel.h"
#include "server/engine/ring/inspect.h"
#include "server/engine/ring/testing/copies_world.h"

enum { STEPS = 300, OPS_MAX = STEPS };

struct attempt {
    struct op op;
    u32 counted; /* a read: what was acknowledged when it was asked */
    bool is_write, is_cancelled;
};

static struct sim {
    struct ring_world world;
    u32 first; /* node */
    struct attempt all[OPS_MAX];
    u32 count, acknowledged, attempted;
} sim;

enum fate { ANSWERED, ANSWER_LOST, LOST };

/* One request that left the gateway is carried out where it went. */
static void carry_out(u32 which, enum fate fate)
{
    struct asked a = w.asked[which];
    struct entry e;
    struct entry_command c;
    struct buf out = {0};

    CHECK_OK(entry_decode(rcbuf_str(a.entry), &e));
    struct reader r = reader_of(e.body);
    CHECK_OK(entry_decode_command(&r, &c));
    if (fate != LOST)
        buf_append_str(&out, ring_do(&sim.world, &sim.world.nodes[a.at - sim.first],
                                     a.kind == GATEWAY_WRITE, c.argv, c.argc));
    if (fate == ANSWERED) reply(which, buf_str(&out));
    entry_command_done(&c);
    buf_done(&out);
    rcbuf_unref(a.entry);
    w.asked[which] = w.asked[--w.count];
}

static void look_at_answers(void)
{
    for (u32 i = 0; i < sim.count; i++) {
        struct attempt *a = &sim.all[i];
        i64 got = 0;
        if (a->op.done != 1 || a->is_cancelled) continue;
        a->op.done = 2;
        if (a->op.failed) continue;
        sim.acknowledged += a->is_write;
        if (!a->is_write && a->op.reply[0] == '$') sscanf(a->op.reply, "$%*d\r\n%ld", &got);
        if (got < a->counted)
            fail_msg("%u were acknowledged, and a read says %ld", a->counted, got);
    }
}

static void attempt(bool is_write)
{
    const str argv[] = {is_write ? STR("incr") : STR("get"), STR("a")};
    struct attempt *a = &sim.all[sim.count++];

    *a = (struct attempt){.is_write = is_write, .counted = is_write ? 0 : sim.acknowledged};
    sim.attempted += is_write;
    say_words(&a->op, is_write ? GATEWAY_WRITE : GATEWAY_READ, NULL, argv, ARRAY_LEN(argv));
}

static void cancel(struct attempt *a)
{
    if (a->op.done || a->is_cancelled) return;
    gateway_cancel(w.g, &a->op.req);
    a->is_cancelled = true;
}

static enum fate fate_of(u64 chance)
{
    return chance > 3 ? ANSWERED : chance > 2 ? ANSWER_LOST : LOST;
}

static void step(struct prng *chance)
{
    u64 what = prng_below(chance, 100);

    if (what < 25 && w.count < ASKED_MAX / 2)
        attempt(prng_below(chance, 2));
    else if (what < 75 && w.count)
        carry_out((u32)prng_below(chance, w.count), fate_of(prng_below(chance, 20)));
    else if (what < 78 && sim.count)
        cancel(&sim.all[prng_below(chance, sim.count)]);
    else
        turn(prng_below(chance, 200) * NANOS_MS);
    look_at_answers();
}

static void check_together(void)
{
    for (u32 i = 0; i < sim.count; i++) cancel(&sim.all[i]);
    while (w.count) carry_out(0, LOST);
    ring_come_together(&sim.world);
    for (u32 i = 0; i < RING_NODES; i++) {
        long has = 0;
        str said = ring_say(&sim.world, i, "GET a");
        if (said.at[0] == '$' && said.at[1] != '-')
            sscanf((const char *)said.at, "$%*d\r\n%ld", &has);
        CHECK(sim.acknowledged <= has && has <= sim.attempted);
        CHECK_EQ(ring_digest(&sim.world, i), ring_digest(&sim.world, 0));
    }
}

/* Reads and writes overlap in a replica: what was acknowledged is seen, whoever carried it out, in whatever order answers come. */
TEST(copies, a_read_sees_every_write_that_was_acknowledged)
{
    for (u64 seed = 1; seed <= 1500; seed++) {
        struct prng chance;
        u32 reads = 1 + (u32)(seed % 3);
        sim = (struct sim){0};
        prng_init(&chance, seed, 7);
        ring_world_init(&sim.world, seed);
        sim.first = 1 + seed % 2;
        ring_open_at(sim.first, RING_NODES, reads, RING_NODES + 1 - reads);
        w.machine = sim.world.nodes[0].machine;
        if (sim.first > 1) w.partition.part = NULL;
        ring->tidy.at = 0;
        for (u32 i = 0; i < RING_NODES; i++)
            if (ring->all[i].member.node > 1)
                ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
        for (u32 i = 0; i < STEPS; i++) step(&chance);
        check_together();
        world_close();
        ring_world_done(&sim.world);
    }
}

static void open_replicas(void)
{
    sim = (struct sim){.first = 1};
    ring_world_init(&sim.world, 1);
    ring_open(RING_NODES, 2, 2);
    w.machine = sim.world.nodes[0].machine;
    w.partition.store = sim.world.nodes[0].store;
}

static void close_replicas(void)
{
    world_close();
    ring_world_done(&sim.world);
}

/* The news of the latest command come to all others. */
static void tell_others(u32 from)
{
    struct buf news = {0};

    buf_append_str(&news, buf_str(&sim.world.news));
    for (u32 to = 0; to < RING_NODES; to++)
        if (to != from) ring_tell(&sim.world, from, to, buf_str(&news));
    buf_done(&news);
}

/* Acknowledged by 1 and 3; then 1 has a new disk, and a read must not take its word, nor that of 2. */
TEST(copies, a_replica_that_lost_its_rows_does_not_count_before_it_has_them)
{
    struct op get;
    struct buf news = {0};

    open_replicas();
    ring_say(&sim.world, 0, "SET a 1");
    buf_append_str(&news, buf_str(&sim.world.news));
    ring_tell(&sim.world, 0, 2, buf_str(&news));
    buf_done(&news);
    ring_node_close(&sim.world.nodes[0]);
    ring_node_open(&sim.world.nodes[0]);
    w.machine = sim.world.nodes[0].machine;
    w.machine->ops->loss.lost(w.machine, 7);
    say(&get, GATEWAY_READ, NULL);
    for (u32 i = 0; i < 20 && !get.done; i++) {
        turn(0);
        while (w.count) carry_out(0, ANSWERED);
    }
    CHECK(!get.failed && !strncmp(get.reply, "$1\r\n1", 5));
    CHECK_EQ(ring_machine_lacks(w.machine), 7);
    struct engine_status status; /* /readyz and `quorate status` report from it */
    CHECK(inspect_status(w.machine, &status) && status.lacks_data);
    for (u32 from = 1; from < RING_NODES; from++) ring_push(&sim.world, from, 0);
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    for (u32 i = 0; i < 100 && ring_machine_lacks(w.machine); i++) {
        turn(50 * NANOS_MS);
        while (w.count) carry_out(0, ANSWERED);
    }
    CHECK_EQ(ring_machine_lacks(w.machine), 0);
    CHECK(inspect_status(w.machine, &status) && !status.lacks_data);
    close_replicas();
}

TEST(copies, nothing_is_forgotten_while_something_may_come_that_did_not_know_of_it)
{
    open_replicas();
    ring_say(&sim.world, 0, "SET a 1");
    tell_others(0);
    ring_say(&sim.world, 1, "SET b 1"); /* of which this node hears later */
    for (u32 i = 1; i < RING_NODES; i++) {
        ring_machine_clock(sim.world.nodes[i].machine, &ring->all[i].said);
        ring->all[i].said_at = 1;
    }
    ring->tidy.at = 0;
    turn(0);
    turn(0);
    CHECK_EQ(w.count, 0);
    tell_others(1);
    turn(2 * NANOS_SEC);
    turn(0);
    CHECK_EQ(w.count, 1); /* ring.forget */
    close_replicas();
}

/* Two of three have an element, and this node is the third: who was told of it can remove it. */
TEST(copies, what_was_acknowledged_can_be_removed_and_made_to_end)
{
    static const str calls[][3] = {{STR("srem"), STR("s"), STR("x")},
                                   {STR("expire"), STR("s"), STR("-1")}};

    for (u32 i = 0; i < ARRAY_LEN(calls); i++) {
        struct op op;
        struct buf news = {0};
        open_replicas();
        ring_say(&sim.world, 1, "SADD s x");
        buf_append_str(&news, buf_str(&sim.world.news));
        ring_tell(&sim.world, 1, 2, buf_str(&news));
        say_words(&op, GATEWAY_WRITE, NULL, calls[i], 3);
        for (u32 turns = 0; turns < 9; turns++) {
            turn(0);
            while (w.count) carry_out(0, ANSWERED);
        }
        CHECK(op.done && !op.failed);
        CHECK_STR(str_of(op.reply), ":1\r\n");
        ring_come_together(&sim.world);
        for (u32 n = 0; n < RING_NODES; n++)
            CHECK_STR(ring_say(&sim.world, n, "SCARD s"), ":0\r\n");
        buf_done(&news);
        close_replicas();
    }
}

/* What it lacks is remembered by nobody as a change, so all rows go there, while this node goes on. */
TEST(copies, a_new_disk_gets_all_rows_and_what_is_written_meanwhile)
{
    struct ring_node *lost;

    open_replicas();
    lost = &sim.world.nodes[1];
    ring_say(&sim.world, 0, "MSET a 1 b 2 c 3");
    tell_others(0);
    ring_come_together(&sim.world);
    ring_node_close(lost);
    ring_node_open(lost);
    ring->all[1].exchange = exchange_new(ring, 2);
    for (u32 i = 0; i < 40; i++) {
        turn(300 * NANOS_MS);
        if (!w.count) continue;
        bool tells = w.asked[0].kind == GATEWAY_WRITE; /* the rows have been read */
        if (tells && sim.attempted++ == 0) ring_say(&sim.world, 0, "SET a 4");
        carry_out(0, ANSWERED);
    }
    CHECK(sim.attempted > 1);
    CHECK_STR(ring_say(&sim.world, 1, "MGET a b c"), "*3\r\n$1\r\n4\r\n$1\r\n2\r\n$1\r\n3\r\n");
    close_replicas();
}

/* All that is asked is done, but nothing comes to this node. */
static void carry_on(node_id cut, u32 turns)
{
    for (u32 i = 0; i < turns; i++) {
        turn(10 * NANOS_MS);
        while (w.count) carry_out(0, w.asked[0].at == cut ? LOST : ANSWERED);
    }
}

/* Its entries go to a log, which takes no more than that. */
static u64 carry_on_and_measure(u32 turns)
{
    u64 largest = 0;

    for (u32 i = 0; i < turns; i++) {
        turn(10 * NANOS_MS);
        while (w.count) {
            if (w.asked[0].kind == GATEWAY_WRITE) largest = u64_max(largest, w.asked[0].entry->len);
            carry_out(0, ANSWERED);
        }
    }
    return largest;
}

TEST(copies, a_read_joins_no_more_than_an_entry_takes)
{
    const str argv[] = {STR("exists"),  STR("large:0"), STR("large:1"), STR("large:2"),
                        STR("large:3"), STR("large:4"), STR("large:5"), STR("large:6"),
                        STR("large:7"), STR("large:8")};
    struct op get;

    open_replicas();
    ring->reads = 3;
    ring_write_large(&sim.world, 1, 9);
    ring_write_large(&sim.world, 2, 6);
    for (u32 keys = 4; keys <= 9; keys += 2) { /* then both have too much, and then one of them */
        say_words(&get, GATEWAY_READ, NULL, argv, keys + 1);
        CHECK(carry_on_and_measure(9) <= 3 * MIB);
        CHECK(get.done && get.failed == (keys > 4));
    }
    close_replicas();
}

static void say_line(struct op *op, enum gateway_kind kind, struct gateway_order *order,
                     const char *verb, const char *key, const char *value)
{
    const str argv[] = {str_of(verb), str_of(key), str_of(value)};
    say_words(op, kind, order, argv, value[0] ? 3 : 2);
}

TEST(copies, a_causal_replica_shows_no_effect_before_its_cause)
{
    struct op cause, effect;

    open_replicas();
    ring->is_causal = true;
    ring->reads = 1;
    say_line(&cause, GATEWAY_WRITE, NULL, "set", "photo", "1");
    carry_on(3, 5);
    CHECK(cause.done && !cause.failed);
    CHECK_STR(ring_say(&sim.world, 2, "GET photo"), "$-1\r\n");
    say_line(&effect, GATEWAY_WRITE, NULL, "set", "album", "1");
    turn(0);
    carry_out(0, ANSWERED); /* here */
    turn(0);
    while (w.count && !effect.done) {
        carry_out(0, ANSWERED);
        bool has_effect = ring_say(&sim.world, 2, "GET album").at[1] == '1';
        CHECK(!has_effect || ring_say(&sim.world, 2, "GET photo").at[1] == '1');
        turn(0);
    }
    carry_on(0, 5);
    CHECK(effect.done && !effect.failed);
    CHECK_STR(ring_say(&sim.world, 2, "GET album"),
              "$1\r\n1\r\n"); /* and what it lacked was brought */
    close_replicas();
}

static void check_reply(enum gateway_kind kind, const char *command, const char *key,
                        const char *wanted)
{
    struct op op;

    say_line(&op, kind, NULL, command, key, "");
    carry_on(0, 5);
    CHECK(op.done && !op.failed);
    assert_string_equal(op.reply, wanted);
    /* The session table would strip such a prefix from the reply to a retry. */
    CHECK(!parcel_is_one(buf_str(&sim.world.out)));
}

/* A replica's reply begins with the low byte of the epoch. */
TEST(copies, a_causal_keyspace_replies_alike_in_every_epoch)
{
    u8 epoch[8] = {0};
    const str fence[] = {STR("ring.fence"), str_from(epoch, sizeof epoch)};

    open_replicas();
    ring->is_causal = true;
    ring->reads = 1;
    ring_say(&sim.world, 0, "SET a 1");
    for (ring->set.epoch = 1; ring->set.epoch <= 1024; ring->set.epoch++) {
        put_u64(epoch, ring->set.epoch);
        (void)ring_do(&sim.world, &sim.world.nodes[0], true, fence, ARRAY_LEN(fence));
        check_reply(GATEWAY_READ, "get", "a", "$1\r\n1\r\n");
        check_reply(GATEWAY_READ, "keys", "*", "*1\r\n$1\r\na\r\n");
        check_reply(GATEWAY_WRITE, "del", "absent", ":0\r\n");
    }
    close_replicas();
}

/* Two of three have an element, and the one that is asked what it has does not answer. */
TEST(copies, a_removal_of_a_causal_keyspace_hears_as_many_as_a_read_or_is_refused)
{
    struct buf news = {0};
    struct op op;

    open_replicas();
    ring->is_causal = true;
    ring_say(&sim.world, 1, "SADD s x");
    buf_append_str(&news, buf_str(&sim.world.news));
    ring_tell(&sim.world, 1, 2, buf_str(&news));
    say_line(&op, GATEWAY_WRITE, NULL, "srem", "s", "x");
    for (u32 i = 0; i < 800 && !op.done; i++) carry_on(2, 1);
    CHECK(op.done && op.failed);
    say_line(&op, GATEWAY_WRITE, NULL, "srem", "s", "x");
    for (u32 i = 0; i < 20; i++) {
        if (!i) ring_push(&sim.world, 1, 0);
        carry_on(0, 1);
    }
    CHECK(op.done && !op.failed);
    CHECK_STR(str_of(op.reply), ":1\r\n");
    buf_done(&news);
    close_replicas();
}

TEST(copies, who_lacks_more_than_goes_at_once_is_not_sent_it_with_each_write)
{
    struct op set;
    char line[32];

    open_replicas();
    ring->is_causal = true;
    ring->reads = 1;
    for (u32 i = 0; i < 10001; i++) {
        snprintf(line, sizeof line, "SET key:%u 1", i);
        ring_say(&sim.world, 0, line);
    }
    say_line(&set, GATEWAY_WRITE, NULL, "set", "a", "1");
    CHECK(carry_on_and_measure(20) < KIB);
    CHECK(set.done);
    close_replicas();
}

/* The first one is behind the second one, which is asked in its place and lacks what the first and the third one have. */
TEST(copies, a_read_of_a_causal_keyspace_sees_what_was_acknowledged_whoever_answers)
{
    struct op get;

    open_replicas();
    ring->is_causal = true;
    ring_say(&sim.world, 1, "SET b 1");
    ring_say(&sim.world, 0, "SET a 1");
    struct buf news = {0};
    buf_append_str(&news, buf_str(&sim.world.news));
    ring_tell(&sim.world, 0, 2, buf_str(&news));
    say_line(&get, GATEWAY_READ, NULL, "get", "a", "");
    carry_on(0, 10);
    CHECK(!get.done);
    ring_push(&sim.world, 1, 0);
    carry_on(0, 10);
    CHECK(get.done && !get.failed);
    CHECK_STR(str_of(get.reply), "$1\r\n1\r\n");
    buf_done(&news);
    close_replicas();
}

TEST(copies, a_connection_sees_at_any_replica_what_it_has_seen_or_is_refused)
{
    struct gateway_order order = {0};
    struct op set, get;

    open_replicas();
    ring->is_causal = true;
    ring->reads = ring->writes = 1;
    say_line(&set, GATEWAY_WRITE, &order, "set", "a", "1");
    carry_on(3, 5);
    CHECK(set.done && !set.failed && order.saw.count);
    w.partition.part = NULL; /* from now on it asks others */
    ring->all[0].member.in_new = ring->all[1].member.in_new = false;
    say_line(&get, GATEWAY_READ, &order, "get", "a", "");
    for (u32 i = 0; i < 80 && !get.done; i++) carry_on(0, 1);
    CHECK(get.done && get.failed && strstr(get.reply, "STALE"));
    ring->all[1].member.in_new = true;
    say_line(&get, GATEWAY_READ, &order, "get", "a", "");
    carry_on(0, 5);
    CHECK(get.done && !get.failed);
    CHECK_STR(str_of(get.reply), "$1\r\n1\r\n");
    dots_done(&order.saw);
    close_replicas();
}

/* It lives as long as a program's pool has it. */
TEST(copies, a_connection_that_writes_beside_others_carries_no_more_for_it)
{
    struct gateway_order orders[2] = {0};
    struct op set;

    open_replicas();
    for (u32 i = 0; i < 50; i++) {
        say_line(&set, GATEWAY_WRITE, &orders[i % 2], "set", "a", "1");
        carry_on(0, 3);
        CHECK(set.done && !set.failed);
    }
    for (u32 i = 0; i < 2; i++) {
        CHECK_EQ(orders[i].saw.count, 1);
        dots_done(&orders[i].saw);
    }
    close_replicas();
}

/* Two answer, and the third one may have it. */
TEST(copies, a_connection_goes_on_without_what_nobody_has_any_more)
{
    struct gateway_order order = {0};
    struct op get;

    open_replicas();
    ring->is_causal = true;
    ring->reads = ring->writes = 1;
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    dots_add(&order.saw, (struct dot){7, 1}); /* of a disk that is gone */
    for (node_id cut = 3;; cut = 0) {
        ring->all[2].member.in_new = !cut; /* nobody asks it */
        for (u32 i = 0; i < 40; i++) {
            say_line(&get, GATEWAY_READ, &order, "get", "a", "");
            for (u32 k = 0; k < 80 && !get.done; k++) carry_on(cut, 1);
            CHECK(get.done);
            if (!get.failed) break;
            CHECK(strstr(get.reply, "STALE"));
        }
        CHECK_EQ(get.failed, cut != 0);
        if (!cut) break;
    }
    dots_done(&order.saw);
    close_replicas();
}

TEST(copies, all_keys_go_at_all_replicas_or_at_none)
{
    const str flush = STR("flushdb");
    struct op op;

    open_replicas();
    ring->reads = ring->writes = 1;
    ring_say(&sim.world, 2, "SET far 1"); /* nobody else has it yet */
    say_words(&op, GATEWAY_WRITE, NULL, &flush, 1);
    carry_on(2, 3);
    CHECK_STR(ring_say(&sim.world, 0, "DBSIZE"), ":0\r\n");
    CHECK_STR(ring_say(&sim.world, 2, "DBSIZE"), ":1\r\n");
    for (u32 i = 0; i < 800 && !op.done; i++) carry_on(2, 1);
    CHECK(op.done && op.failed);
    ring_push(&sim.world, 2, 0);
    op = (struct op){.req = {.kind = GATEWAY_WRITE,
                             .entry = replica_set_entry(&flush, 1),
                             .copies = COPIES_LOCAL_QUORUM, /* and nobody is near */
                             .done = on_done}};
    gateway_submit(w.g, &op.req);
    for (u32 i = 0; i < 5; i++) {
        turn(10 * NANOS_MS);
        while (w.count) {
            carry_out(0, ANSWERED);
            u32 left = 0;
            for (u32 n = 0; n < 3; n++)
                left += !str_equal(ring_say(&sim.world, n, "DBSIZE"), STR(":0\r\n"));
            CHECK(!op.done || !left);
        }
    }
    CHECK(op.done && !op.failed);
    close_replicas();
}

/* Turns and answers, until this node has nothing more to ask. */
static void settle_down(void)
{
    for (u32 i = 0; i < 60; i++) {
        turn(300 * NANOS_MS);
        while (w.count) carry_out(0, ANSWERED);
    }
}

/* This node has no replica, and asks nobody else. */
TEST(copies, who_lacked_something_counts_when_it_has_that_again)
{
    open_replicas();
    w.partition.part = NULL;
    ring->all[1].exchange = exchange_new(ring, 2);
    copy_note_lacks(&ring->all[1], true);
    for (u32 i = 0; i < 10 && ring->all[1].member.lacks; i++) {
        turn(100 * NANOS_MS);
        while (w.count) carry_out(0, ANSWERED);
    }
    CHECK(!ring->all[1].member.lacks);
    close_replicas();
}

/* Every write is on all disks, of which two are new: neither can tell that the other has what was acknowledged. */
TEST(copies, who_lost_something_is_no_witness_for_another_one)
{
    open_replicas();
    ring->reads = 1;
    ring->writes = RING_NODES;
    for (u32 i = 0; i < 2; i++)
        sim.world.nodes[i].machine->ops->loss.lost(sim.world.nodes[i].machine, 7);
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    for (u32 i = 0; i < 100; i++) {
        turn(50 * NANOS_MS);
        while (w.count) carry_out(0, w.asked[0].at == 3 && i < 50 ? LOST : ANSWERED);
        if (i < 50) CHECK_EQ(ring_machine_lacks(w.machine), 7);
    }
    CHECK_EQ(ring_machine_lacks(w.machine), 0);
    close_replicas();
}

TEST(copies, who_stands_in_and_was_full_counts_when_it_has_room_and_is_brought_nothing)
{
    struct ring_stats stats;

    open_replicas();
    ring_say(&sim.world, 0, "SET a 1");
    ring->all[1].member.is_member = ring->all[1].member.in_old = ring->all[1].member.in_new = false;
    ring->all[1].member.stands_in = true;
    ring->all[1].exchange = exchange_new(ring, 2);
    copy_note_lacks(&ring->all[1], true);
    settle_down();
    CHECK(!ring->all[1].member.lacks);
    CHECK(ring_machine_stats(sim.world.nodes[1].machine, &stats));
    CHECK_EQ(stats.keys, 0);
    close_replicas();
}

static void all_say_what_they_have(void)
{
    for (u32 i = 1; i < RING_NODES; i++) {
        ring_machine_clock(sim.world.nodes[i].machine, &ring->all[i].said);
        ring->all[i].said_at = 1;
    }
}

/* This node comes in place of another one, and with write=1 each of the others may have what nobody else has. */
TEST(copies, a_replica_that_comes_counts_when_it_has_what_was_acknowledged)
{
    open_replicas();
    ring->reads = ring->writes = 1;
    ring->all[0].member.in_old = false;
    ring_say(&sim.world, 2, "SET a 1");
    all_say_what_they_have();
    CHECK(!copies_has_caught_up(w.g->engine, 0));
    tell_others(2);
    CHECK(copies_has_caught_up(w.g->engine, 0));
    ring->set.epoch = 5;
    CHECK(!copies_has_caught_up(w.g->engine, 5)); /* they have not been told of that */
    close_replicas();
}

TEST(copies, who_comes_or_stands_in_is_in_no_backup)
{
    open_replicas();
    CHECK(copies_may_back_up(w.g->engine));
    ring->all[0].member.in_old = false;
    CHECK(!copies_may_back_up(w.g->engine));
    close_replicas();
}

/* Node 2 has a write that this replica lacks, and then stops answering. */
TEST(copies, a_backup_needs_what_a_hung_replica_last_reported)
{
    open_replicas();
    ring->all[1].exchange = exchange_new(ring, 2);
    ring_say(&sim.world, 1, "SET a 1");
    all_say_what_they_have();
    w.slow_disks = BIT(2);
    w.g->self->now += NANOS_SEC;
    CHECK(!copies_may_back_up(w.g->engine));
    w.g->self->now += 6 * NANOS_SEC;
    CHECK(!copies_may_back_up(w.g->engine));
    tell_others(1);
    CHECK(copies_may_back_up(w.g->engine));
    CHECK_EQ(copies_count_unheard(w.g->engine), 1);
    w.g->self->now += 11 * NANOS_SEC;
    CHECK(!copies_may_back_up(w.g->engine)); /* each backup gives a slow disk time to answer */
    w.slow_disks = 0;
    w.g->self->now += 6 * NANOS_SEC;
    CHECK(!copies_may_back_up(w.g->engine)); /* a healthy replica must answer */
    ring->all[1].said_at = w.g->self->now;
    CHECK(copies_may_back_up(w.g->engine));
    CHECK_EQ(copies_count_unheard(w.g->engine), 0);
    w.away = BIT(2);
    CHECK(copies_may_back_up(w.g->engine));
    CHECK_EQ(copies_count_unheard(w.g->engine), 1);
    close_replicas();
}

TEST(copies, each_backup_asks_the_other_replicas_what_they_have)
{
    open_replicas();
    w.g->self->now += NANOS_SEC;
    CHECK(copies_may_back_up(w.g->engine));
    ring->all[1].then_at = 1; /* it has answered */
    CHECK(copies_may_back_up(w.g->engine));
    CHECK_EQ(ring->all[1].then_at, 1);
    copies_note_backup(w.g->engine);
    (void)copies_may_back_up(w.g->engine);
    CHECK_EQ(ring->all[1].then_at, 0);
    close_replicas();
}

TEST(copies, a_replica_that_left_stays_until_others_have_what_it_has)
{
    open_replicas();
    ring->all[0].member.is_member = ring->all[0].member.in_old = ring->all[0].member.in_new = false;
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    ring_say(&sim.world, 0, "SET a 1");
    all_say_what_they_have();
    CHECK(!copies_may_leave(w.g->engine));
    w.away = BIT(2) | BIT(3);
    CHECK(!copies_may_leave(w.g->engine));
    w.away = 0;
    tell_others(0);
    all_say_what_they_have();
    CHECK(copies_may_leave(w.g->engine));
    ring->fence_at = 5;
    CHECK(!copies_may_leave(w.g->engine)); /* who knows the old members may count on it still */
    close_replicas();
}

TEST(copies, a_replica_whose_successor_is_a_learner_hands_over_what_it_had_at_the_fence)
{
    open_replicas();
    ring->all[0].member.in_old = ring->all[0].member.in_new = false;
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    ring_say(&sim.world, 0, "SET a 1");
    all_say_what_they_have();
    ring->set.epoch = 5;
    CHECK(!copies_may_leave(w.g->engine));
    CHECK_EQ(ring->fence_at, 5);
    u8 epoch[8];
    put_u64(epoch, 5);
    const str fence[] = {STR("ring.fence"), str_from(epoch, sizeof epoch)};
    (void)ring_do(&sim.world, &sim.world.nodes[0], true, fence, 2);
    CHECK(!copies_may_leave(w.g->engine));
    tell_others(0);
    all_say_what_they_have();
    ring_say(&sim.world, 0, "SET a 2");
    CHECK(copies_may_leave(w.g->engine));
    ring->set.epoch = 6;
    CHECK(!copies_may_leave(w.g->engine)); /* a newer map needs a newer fence */
    close_replicas();
}

/* Its own replica cannot begin before what it kept has gone, and the other one stays a member until that replica counts. */
TEST(copies, who_stood_in_for_a_dead_member_and_takes_its_place_does_not_wait_for_it)
{
    open_replicas();
    ring->writes = RING_NODES - 1;
    ring->all[0].member.in_old = ring->all[0].member.in_new = false;
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    ring_say(&sim.world, 0, "SET a 1");
    tell_others(0);
    all_say_what_they_have();
    ring->all[2].said_at = 0;
    w.away = BIT(3);
    CHECK(!copies_may_leave(w.g->engine)); /* it may come back */
    ring->all[2].member.goes = true;
    CHECK(copies_may_leave(w.g->engine));
    ring->all[1].member.in_new = false;
    CHECK(!copies_may_leave(w.g->engine)); /* nobody else would have it */
    close_replicas();
}

static bool waits_for_causes(node_id cut)
{
    struct dots causes = {0};

    for (u32 i = 0; i < 100; i++) {
        turn(300 * NANOS_MS);
        while (w.count) carry_out(0, w.asked[0].at == cut ? LOST : ANSWERED);
    }
    bool waits = ring_machine_waits_for(w.machine, &causes);
    dots_done(&causes);
    return waits;
}

/* Node 2 has brought an effect alone, and not been heard since. */
TEST(copies, causes_are_waited_for_while_a_member_may_have_them)
{
    struct buf news = {0};

    open_replicas();
    ring->is_causal = true;
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    all_say_what_they_have();
    ring_say(&sim.world, 1, "SET cause 1");
    ring_say(&sim.world, 1, "SET effect 1");
    buf_append_str(&news, buf_str(&sim.world.news));
    const str argv[] = {STR("ring.merge"), buf_str(&news), STR("open")};
    ring_do(&sim.world, &sim.world.nodes[0], true, argv, 3);
    CHECK(waits_for_causes(2));
    ring->all[1].member.is_member = ring->all[1].member.in_old = ring->all[1].member.in_new = false;
    CHECK(!waits_for_causes(2));
    buf_done(&news);
    close_replicas();
}

static u64 some_time(struct env *env) { return (void)env, sim.world.now_us; }

TEST(copies, an_ended_key_goes_when_nobody_can_have_prolonged_it)
{
    struct env_ops ops;
    struct ring_stats stats;

    open_replicas();
    ops = *w.env.ops;
    ops.wall_us = some_time;
    w.env.ops = &ops;
    for (u32 i = 1; i < RING_NODES; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    ring->tidy.at = ring->sweep.at = 0;
    ring_say(&sim.world, 0, "SET ends 1 PX 5");
    tell_others(0);
    ring_say(&sim.world, 0, "SET goes:on 1 PX 5");
    tell_others(0);
    ring_say(&sim.world, 2, "PEXPIRE goes:on 1000000"); /* of which this node has yet to hear */
    sim.world.now_us += 60000000;
    settle_down();
    CHECK(ring_machine_stats(sim.world.nodes[0].machine, &stats));
    CHECK_EQ(stats.keys, 2); /* node 3 has said something that is not here */
    tell_others(2);
    settle_down();
    for (u32 i = 0; i < RING_NODES; i++) {
        CHECK(ring_machine_stats(sim.world.nodes[i].machine, &stats));
        CHECK_EQ(stats.keys, 1);
        CHECK_STR(ring_say(&sim.world, i, "GET goes:on"), "$1\r\n1\r\n");
    }
    close_replicas();
}

TEST_MAIN(RUN(copies, who_lost_something_is_no_witness_for_another_one),
          RUN(copies, a_read_sees_every_write_that_was_acknowledged),
          RUN(copies, a_replica_that_lost_its_rows_does_not_count_before_it_has_them),
          RUN(copies, nothing_is_forgotten_while_something_may_come_that_did_not_know_of_it),
          RUN(copies, what_was_acknowledged_can_be_removed_and_made_to_end),
          RUN(copies, a_new_disk_gets_all_rows_and_what_is_written_meanwhile),
          RUN(copies, a_read_joins_no_more_than_an_entry_takes),
          RUN(copies, a_causal_keyspace_replies_alike_in_every_epoch),
          RUN(copies, a_causal_replica_shows_no_effect_before_its_cause),
          RUN(copies, a_removal_of_a_causal_keyspace_hears_as_many_as_a_read_or_is_refused),
          RUN(copies, who_lacks_more_than_goes_at_once_is_not_sent_it_with_each_write),
          RUN(copies, a_read_of_a_causal_keyspace_sees_what_was_acknowledged_whoever_answers),
          RUN(copies, a_connection_sees_at_any_replica_what_it_has_seen_or_is_refused),
          RUN(copies, a_connection_that_writes_beside_others_carries_no_more_for_it),
          RUN(copies, a_connection_goes_on_without_what_nobody_has_any_more),
          RUN(copies, all_keys_go_at_all_replicas_or_at_none),
          RUN(copies, who_lacked_something_counts_when_it_has_that_again),
          RUN(copies, who_stands_in_and_was_full_counts_when_it_has_room_and_is_brought_nothing),
          RUN(copies, a_replica_that_comes_counts_when_it_has_what_was_acknowledged),
          RUN(copies, who_comes_or_stands_in_is_in_no_backup),
          RUN(copies, a_backup_needs_what_a_hung_replica_last_reported),
          RUN(copies, each_backup_asks_the_other_replicas_what_they_have),
          RUN(copies, a_replica_that_left_stays_until_others_have_what_it_has),
          RUN(copies, a_replica_whose_successor_is_a_learner_hands_over_what_it_had_at_the_fence),
          RUN(copies, who_stood_in_for_a_dead_member_and_takes_its_place_does_not_wait_for_it),
          RUN(copies, causes_are_waited_for_while_a_member_may_have_them),
          RUN(copies, an_ended_key_goes_when_nobody_can_have_prolonged_it))
