/* Doors of three nodes that hand each other their frames: who gets what, in which order, and what is counted. */
#include "frontend/redis/pubsub/backlog.h"
#include "replica/machine/parcel.h"
#include "frontend/redis/testing/door_fixture.h"
#include "runtime/env/owners.h"

enum { NODES = 3 };

struct net {
    struct fixture *nodes[NODES]; /* node i + 1 */
    bool is_cut[NODES];           /* frames to it wait */
    u32 carried;
};

static void meet(struct net *n, u32 a, u32 b)
{
    struct fixture *f = n->nodes[a];

    f->others[f->other_count++] = b + 1;
    f->peers.connects++;
}

static struct net net_open(void)
{
    struct net n = {0};

    for (u32 i = 0; i < NODES; i++) {
        n.nodes[i] = fixture_new();
        n.nodes[i]->self.config.self = i + 1;
        fixture_start(n.nodes[i]);
    }
    for (u32 a = 0; a < NODES; a++)
        for (u32 b = 0; b < NODES; b++)
            if (a != b) meet(&n, a, b);
    return n;
}

static void net_close(struct net *n)
{
    for (u32 i = 0; i < NODES; i++) fixture_free(n->nodes[i]);
}

/* The frames of one node to the others; those to a node that is cut off stay. */
static bool carry_from(struct net *n, struct fixture *from)
{
    struct buf frames = from->frames;
    bool moved = false;
    struct frame f;
    size_t bytes;
    str body;

    from->frames = (struct buf){0};
    while (frame_parse(buf_str(&frames), 64 * MIB, &f, &body, &bytes) == FRAME_READY) {
        if (n->is_cut[f.dst_node - 1]) {
            buf_append(&from->frames, buf_bytes(&frames), bytes);
        } else {
            CHECK_OK(redis_door_on_frame(n->nodes[f.dst_node - 1]->door, f.src_node, &f, body));
            n->carried++;
            moved = true;
        }
        buf_consume(&frames, bytes);
    }
    buf_done(&frames);
    return moved;
}

static void settle(struct net *n)
{
    for (bool moved = true; moved;) {
        moved = false;
        for (u32 i = 0; i < NODES; i++) moved |= carry_from(n, n->nodes[i]);
        for (u32 i = 0; i < NODES; i++) fixture_turn(n->nodes[i]);
    }
}

static void send(struct net *n, u32 node, struct far_end *e, const char *text)
{
    fixture_send(n->nodes[node], e, text);
    settle(n);
}

static struct far_end *listener(struct net *n, u32 node, const char *subscribe)
{
    struct far_end *e = fixture_connect(n->nodes[node]);

    send(n, node, e, subscribe);
    CHECK(e->got.len > 0);
    buf_clear(&e->got);
    return e;
}

#define MESSAGE(text) "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\n" text "\r\n"

TEST(pubsub, a_message_reaches_all_nodes_in_its_publishers_order_and_counts_them)
{
    struct net n = net_open();
    struct far_end *b = listener(&n, 1, "SUBSCRIBE a\r\n"),
                   *c = listener(&n, 2, "PSUBSCRIBE a*\r\n"),
                   *c2 = listener(&n, 2, "SUBSCRIBE a\r\n"), *a = fixture_connect(n.nodes[0]);

    send(&n, 0, a, "PUBLISH a 1\r\nPUBLISH a 2\r\nPUBLISH b 3\r\n");
    CHECK_GOT(a, ":3\r\n:3\r\n:0\r\n");
    CHECK_GOT(b, MESSAGE("1") MESSAGE("2"));
    CHECK_GOT(c2, MESSAGE("1") MESSAGE("2"));
    CHECK_GOT(c, "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n$1\r\n1\r\n"
                 "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n$1\r\na\r\n$1\r\n2\r\n");
    net_close(&n);
}

TEST(pubsub, nodes_where_nobody_listens_are_not_asked)
{
    struct net n = net_open();
    struct far_end *b = listener(&n, 1, "SUBSCRIBE a\r\n"), *a = fixture_connect(n.nodes[0]);

    send(&n, 0, a, "PUBLISH x 1\r\n"); /* node 3 has not said anything yet */
    buf_clear(&a->got);
    u32 before = n.carried;
    send(&n, 0, a, "PUBLISH x 1\r\nPUBLISH x 2\r\nPUBLISH a 3\r\n");
    CHECK_GOT(a, ":0\r\n:0\r\n:1\r\n");
    CHECK_EQ(n.carried - before, 2); /* one message, and its answer */
    CHECK_GOT(b, MESSAGE("3"));
    net_close(&n);
}

TEST(pubsub, a_subscription_is_confirmed_when_all_nodes_know_of_it)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]), *b = fixture_connect(n.nodes[1]);

    send(&n, 0, a, "PUBLISH a 0\r\n");
    CHECK_GOT(a, ":0\r\n");
    n.is_cut[0] = true;
    send(&n, 1, b, "SUBSCRIBE a\r\nPING\r\n");
    CHECK_GOT(b, "");
    n.is_cut[0] = false;
    settle(&n);
    CHECK_GOT(b, "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    send(&n, 0, a, "PUBLISH a 1\r\n");
    CHECK_GOT(a, ":1\r\n");
    CHECK_GOT(b, MESSAGE("1"));
    net_close(&n);
}

static void lose(struct net *n, u32 a, u32 b)
{
    struct fixture *f = n->nodes[a];

    f->other_count = 0;
    for (u32 i = 0; i < NODES; i++)
        if (i != a && i != b) f->others[f->other_count++] = i + 1;
    redis_door_on_lost(f->door, b + 1);
    fixture_turn(f);
}

TEST(pubsub, a_node_that_dies_takes_its_subscribers_numbers_with_it)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]);

    listener(&n, 1, "SUBSCRIBE a\r\n");
    listener(&n, 2, "SUBSCRIBE a\r\n");
    n.is_cut[2] = true;
    send(&n, 0, a, "PUBLISH a 1\r\n");
    CHECK_GOT(a, "");
    lose(&n, 0, 2);
    CHECK_GOT(a, ":1\r\n");
    n.nodes[0]->frames.len = 0; /* went with the connection */
    send(&n, 0, a, "PUBLISH a 2\r\nPUBSUB NUMSUB a\r\n");
    CHECK_GOT(a, ":1\r\n*2\r\n$1\r\na\r\n:1\r\n");
    net_close(&n);
}

TEST(pubsub, nobody_waits_for_a_silent_node)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]);

    listener(&n, 1, "SUBSCRIBE a\r\n");
    n.is_cut[1] = true;
    send(&n, 0, a, "PUBLISH a 1\r\nPUBLISH a 2\r\n");
    CHECK_GOT(a, "");
    n.nodes[0]->silence = 1100 * NANOS_MS;
    fixture_turn(n.nodes[0]);
    CHECK_GOT(a, ":0\r\n:0\r\n");
    n.nodes[0]->silence = 0;
    n.is_cut[1] = false;
    settle(&n); /* its answers come too late */
    send(&n, 0, a, "PUBLISH a 3\r\n");
    CHECK_GOT(a, ":1\r\n");
    net_close(&n);
}

TEST(pubsub, a_message_leaves_when_what_came_before_is_done)
{
    struct net n = net_open();
    struct fixture *f = n.nodes[0];
    struct far_end *a = fixture_connect(f), *b = listener(&n, 1, "SUBSCRIBE a\r\n");

    send(&n, 0, a, "SET k v\r\nPUBLISH a 1\r\nPUBLISH a 2\r\n");
    CHECK_GOT(b, "");
    fixture_answer(f, 0, "+OK\r\n");
    settle(&n);
    CHECK_GOT(b, MESSAGE("1") MESSAGE("2"));
    CHECK_GOT(a, "+OK\r\n:1\r\n:1\r\n");
    net_close(&n);
}

TEST(pubsub, messages_of_a_transaction_leave_when_it_is_committed)
{
    struct net n = net_open();
    struct fixture *f = n.nodes[0];
    struct far_end *a = fixture_connect(f), *b = listener(&n, 1, "SUBSCRIBE a\r\n");

    send(&n, 0, a, "MULTI\r\nPUBLISH a 1\r\nSET k v\r\nPUBLISH a 2\r\nEXEC\r\n");
    CHECK_GOT(b, "");
    fixture_answer(f, 0, "*1\r\n+OK\r\n");
    settle(&n);
    CHECK_GOT(a, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:1\r\n+OK\r\n:1\r\n");
    CHECK_GOT(b, MESSAGE("1") MESSAGE("2"));

    send(&n, 0, a, "MULTI\r\nPUBLISH a 3\r\nSET k v\r\nEXEC\r\n");
    fixture_answer(f, 1, "*-1\r\n"); /* a watched key had changed */
    settle(&n);
    CHECK_GOT(b, "");

    send(&n, 0, a, "MULTI\r\nPUBLISH a 4\r\nGET k\r\nEXEC\r\n");
    fixture_hang_up(f, a);
    fixture_answer(f, 2, "*1\r\n$1\r\nv\r\n");
    settle(&n);
    CHECK_GOT(b, MESSAGE("4"));
    net_close(&n);
}

static void answer_with_message(struct fixture *f, u32 request, u32 command, const char *text,
                                const char *reply)
{
    struct buf messages = {0}, bytes = {0};

    parcel_put(&messages, &(struct parcel_message){0, command, STR("a"), str_of(text)});
    buf_append_text(&bytes, reply);
    parcel_close(&bytes, 0, buf_str(&messages));
    fixture_answer_index(f, request, buf_str(&bytes), 0);
    buf_done(&messages);
    buf_done(&bytes);
}

TEST(pubsub, messages_of_scripts_leave_with_their_reply_and_in_its_place)
{
    struct net n = net_open();
    struct fixture *f = n.nodes[0];
    struct far_end *a = fixture_connect(f), *b = listener(&n, 1, "SUBSCRIBE a\r\n");

    send(&n, 0, a, "EVAL x 0\r\nEVAL x 0\r\nPUBLISH a 3\r\n");
    answer_with_message(f, 1, 0, "2", ":7\r\n");
    settle(&n);
    CHECK_GOT(b, "");
    answer_with_message(f, 0, 0, "1", ":6\r\n");
    settle(&n);
    CHECK_GOT(a, ":6\r\n:7\r\n:1\r\n");
    CHECK_GOT(b, MESSAGE("1") MESSAGE("2") MESSAGE("3"));

    send(&n, 0, a, "MULTI\r\nSET k v\r\nPUBLISH a 4\r\nEVAL x 0\r\nPUBLISH a 6\r\nEXEC\r\n");
    buf_clear(&a->got);
    answer_with_message(f, 2, 1, "5", "*2\r\n+OK\r\n:0\r\n");
    settle(&n);
    CHECK_GOT(a, "*4\r\n+OK\r\n:1\r\n:0\r\n:1\r\n");
    CHECK_GOT(b, MESSAGE("4") MESSAGE("5") MESSAGE("6"));
    net_close(&n);
}

TEST(pubsub, a_transaction_without_keys_publishes_and_subscribes)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]), *b = listener(&n, 1, "SUBSCRIBE a\r\n");

    send(&n, 0, a, "MULTI\r\nPUBLISH a 1\r\nPING\r\nSUBSCRIBE b\r\nEXEC\r\n");
    CHECK_GOT(a, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n"
                 "*3\r\n:1\r\n+PONG\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:1\r\n");
    CHECK_GOT(b, MESSAGE("1"));
    net_close(&n);
}

TEST(pubsub, says_what_is_listened_to_on_all_nodes)
{
    struct net n = net_open();
    struct far_end *a = listener(&n, 0, "HELLO 3\r\nSUBSCRIBE a b\r\nPSUBSCRIBE x* y*\r\n");

    listener(&n, 1, "SUBSCRIBE b c\r\nPSUBSCRIBE y*\r\nSSUBSCRIBE s\r\n");
    send(&n, 0, a, "PUBSUB CHANNELS\r\n");
    CHECK_GOT(a, "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
    send(&n, 0, a, "PUBSUB CHANNELS [bc]\r\nPUBSUB NUMPAT\r\nPUBSUB SHARDCHANNELS\r\n");
    CHECK_GOT(a, "*2\r\n$1\r\nb\r\n$1\r\nc\r\n:2\r\n*1\r\n$1\r\ns\r\n");
    send(&n, 0, a, "PUBSUB NUMSUB c b x\r\nPUBSUB SHARDNUMSUB s\r\n");
    CHECK_GOT(a,
              "*6\r\n$1\r\nc\r\n:1\r\n$1\r\nb\r\n:2\r\n$1\r\nx\r\n:0\r\n*2\r\n$1\r\ns\r\n:1\r\n");
    net_close(&n);
}

TEST(pubsub, nobody_hears_those_who_have_hung_up_or_reset)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]), *b = listener(&n, 1, "SUBSCRIBE a\r\n"),
                   *c = listener(&n, 1, "SUBSCRIBE a\r\n");

    fixture_hang_up(n.nodes[1], b);
    send(&n, 1, c, "RESET\r\n");
    send(&n, 0, a, "PUBLISH a 1\r\n");
    CHECK_GOT(a, ":0\r\n");
    CHECK_GOT(c, "+RESET\r\n");
    CHECK_EQ(n.nodes[1]->admission.bulkhead.room.of[ROOM_SUBSCRIPTIONS], 0);
    net_close(&n);
}

TEST(pubsub, who_hangs_up_before_its_subscription_counts_leaves_nothing)
{
    struct net n = net_open();
    struct far_end *b = fixture_connect(n.nodes[1]);

    n.is_cut[0] = true;
    send(&n, 1, b, "SUBSCRIBE a b\r\n");
    fixture_hang_up(n.nodes[1], b);
    n.is_cut[0] = false;
    settle(&n);
    for (u32 i = 0; i < LISTENS_CLASSES; i++) CHECK_EQ(n.nodes[1]->door->others.listeners[i], 0);
    net_close(&n);
}

TEST(pubsub, older_nodes_get_no_frames_that_they_do_not_know)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]);

    n.nodes[0]->self.config.level_max = 1; /* as if the others served no more */
    send(&n, 0, a, "SUBSCRIBE a\r\n");
    CHECK_GOT(a, "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    CHECK_EQ(n.carried, 0);
    net_close(&n);
}

TEST(pubsub, frames_that_make_no_sense_close_the_connection)
{
    struct net n = net_open();
    static const struct {
        u16 type;
        str body;
    } bad[] = {{FRAME_LISTENS, {(const u8 *)"x", 1}},
               {FRAME_PUBLISH, {(const u8 *)"xyz", 3}},
               {FRAME_PUBLISH, {(const u8 *)"\0\0\0\0\1\0\0\0\0", 9}}, /* to a pattern */
               {FRAME_CHANNELS, {(const u8 *)"\0\0\0\0\3\0", 6}}};

    for (u32 i = 0; i < ARRAY_LEN(bad); i++) {
        struct frame f = {.type = bad[i].type, .req = 1};
        CHECK_EQ(redis_door_on_frame(n.nodes[0]->door, 2, &f, bad[i].body), ERR_MALFORMED);
    }
    net_close(&n);
}

/* ---- the backlog ---- */

/* `before`, a word of 1,000 bytes that begins with `first`, and `after`. */
static const char *with_long_word(const char *before, const char *first, const char *after)
{
    static char text[1200];

    snprintf(text, sizeof text, "%s%s%01000d%s", before, first, 0, after);
    return text;
}

TEST(backlog, messages_keep_their_order_and_counts_on_every_node)
{
    for (u32 node = 0; node < 2; node++) {
        struct net n = net_open();
        struct far_end *a = fixture_connect(n.nodes[0]),
                       *b = listener(&n, node, "PSUBSCRIBE a*\r\n");

        n.nodes[node]->env.slice_units = 1;
        listener(&n, node, with_long_word("PSUBSCRIBE ", "*", "\r\n"));
        listener(&n, node, with_long_word("SUBSCRIBE ", "a", "\r\n"));
        send(&n, 0, a, with_long_word("PUBLISH ", "a", " 1\r\nPUBLISH a 2\r\n"));
        CHECK_GOT(a, ":3\r\n:1\r\n");
        CHECK(n.nodes[node]->door->backlog.spare != NULL);
        CHECK(b->got.len > 1000 && buf_bytes(&b->got)[b->got.len - 3] == '2');
        send(&n, 0, a,
             with_long_word("MULTI\r\nPUBSUB CHANNELS ", "*b", "\r\nPUBLISH a 3\r\nEXEC\r\n"));
        CHECK_GOT(a, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n*0\r\n:1\r\n");
        net_close(&n);
    }
}

TEST(backlog, a_publisher_waits_for_another_node_that_is_behind)
{
    struct net n = net_open();
    struct far_end *a = fixture_connect(n.nodes[0]);

    listener(&n, 1, with_long_word("PSUBSCRIBE ", "*", "\r\n"));
    fixture_send(n.nodes[0], a, with_long_word("PUBLISH ", "a", " 1\r\n"));
    for (u32 i = 0; i < NODES; i++) carry_from(&n, n.nodes[i]);
    n.nodes[0]->self.now += 5 * NANOS_SEC;
    fixture_turn(n.nodes[0]);
    CHECK_GOT(a, "");
    fixture_turn(n.nodes[1]);
    settle(&n);
    CHECK_GOT(a, ":1\r\n");
    net_close(&n);
}

static const u8 zeros[32 * KIB];

static struct message large_message(const struct fixture *f)
{
    return (struct message){f->door->keyspace->id, CHANNEL_PLAIN, STR("a"), {zeros, sizeof zeros}};
}

/* Each slice serves one subscriber. */
TEST(backlog, subscribers_may_leave_and_come_during_a_delivery)
{
    for (u32 run = 0; run < 16; run++) {
        struct net n = net_open();
        struct fixture *f = n.nodes[0];
        struct message m = large_message(f);
        enum channel_kind kind = run & 8 ? CHANNEL_PATTERN : CHANNEL_PLAIN;
        struct far_end *ends[3];

        for (u32 i = 0; i < 3; i++)
            ends[i] = listener(&n, 0, run & 8 ? "PSUBSCRIBE a\r\n" : "SUBSCRIBE a\r\n");
        f->env.slice_units = 1;
        backlog_add_message(f->door, &m, (struct asker){0});
        sliced_run_now(&f->door->backlog, m.keyspace);
        for (u32 i = 0; i < 3; i++)
            if (run & BIT(i))
                CHECK(subscriptions_remove(&f->door->subscriptions,
                                           redis_client_find(f->door, i + 1), kind, m.channel));
        for (u32 i = 0; i < 3; i++)
            subscriptions_add(&f->door->subscriptions, redis_client_find(f->door, i + 1), kind,
                              m.channel);
        settle(&n);
        for (u32 i = 0; i < 3; i++)
            CHECK_EQ(ends[i]->got.len / sizeof zeros, !i || !(run & BIT(i)));
        net_close(&n);
    }
}

TEST(backlog, a_flood_drops_subscribers_only_beside_another_tenant)
{
    for (u32 contends = 0; contends < 2; contends++) {
        struct net n = net_open();
        struct fixture *f = n.nodes[0];
        struct message m = large_message(f);

        for (u32 i = 0; i < 5; i++) listener(&n, 0, "SUBSCRIBE a\r\n");
        f->env.slice_units = 1;
        if (contends) f->env.owners->active.others_until = NANOS_NEVER;
        for (u32 i = 0; i < 4 * BACKLOG_BYTES_HIGH / sizeof zeros; i++) {
            backlog_add_message(f->door, &m, (struct asker){0});
            CHECK(sliced_bytes(&f->door->backlog, m.keyspace) < 2 * BACKLOG_BYTES_HIGH + MIB);
            for (u32 j = 0; j < f->end_count; j++) buf_clear(&f->ends[j].got);
        }
        CHECK_EQ(f->door->stats.pushes_dropped, contends ? 5 : 0);
        net_close(&n);
    }
}

TEST_MAIN(RUN(backlog, a_publisher_waits_for_another_node_that_is_behind),
          RUN(backlog, messages_keep_their_order_and_counts_on_every_node),
          RUN(backlog, subscribers_may_leave_and_come_during_a_delivery),
          RUN(backlog, a_flood_drops_subscribers_only_beside_another_tenant),
          RUN(pubsub, a_message_reaches_all_nodes_in_its_publishers_order_and_counts_them),
          RUN(pubsub, nodes_where_nobody_listens_are_not_asked),
          RUN(pubsub, a_subscription_is_confirmed_when_all_nodes_know_of_it),
          RUN(pubsub, a_node_that_dies_takes_its_subscribers_numbers_with_it),
          RUN(pubsub, nobody_waits_for_a_silent_node),
          RUN(pubsub, a_message_leaves_when_what_came_before_is_done),
          RUN(pubsub, messages_of_a_transaction_leave_when_it_is_committed),
          RUN(pubsub, messages_of_scripts_leave_with_their_reply_and_in_its_place),
          RUN(pubsub, a_transaction_without_keys_publishes_and_subscribes),
          RUN(pubsub, says_what_is_listened_to_on_all_nodes),
          RUN(pubsub, nobody_hears_those_who_have_hung_up_or_reset),
          RUN(pubsub, who_hangs_up_before_its_subscription_counts_leaves_nothing),
          RUN(pubsub, older_nodes_get_no_frames_that_they_do_not_know),
          RUN(pubsub, frames_that_make_no_sense_close_the_connection))
