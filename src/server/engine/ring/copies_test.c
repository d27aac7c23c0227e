/* The way to replicas that each have a log of their own: what is asked of whom, and who counts. */
#include "server/engine/ring/testing/copies_world.h"

/* Of who knows the members of this epoch, and changed nothing. */
#define NEWS(epoch)                                                                                \
    epoch "\0\0\0\0\0\0\0"                                                                         \
          "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"

/* What was executed, with news of who knows the members of epoch 0 and has nothing; and what is said to news: dots, none, and that epoch. */
static const char executed[] = "\xfe\x19\0\0\0" NEWS("\0") "+OK";
#define HAS_IT STR("\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0")

/* What it would see as a number, and the reply itself where the whole of it was asked for. */
static void reply_sum_of(u32 which, u64 epoch, u64 sum, const char *text)
{
    u8 bytes[40];

    put_u64(bytes, epoch);
    put_u64(bytes + 8, sum);
    memcpy(bytes + 16, text, strlen(text));
    reply(which, str_from(bytes, 16 + strlen(text)));
}

static void reply_sum(u32 which, u64 sum, const char *text) { reply_sum_of(which, 0, sum, text); }

TEST(copies, a_read_fetches_from_each_that_says_otherwise)
{
    struct op get;

    ring_open(3, 3, 1);
    say(&get, GATEWAY_READ, NULL);
    turn(0);
    CHECK_EQ(w.count, 3);
    for (u32 i = 0; i < 3; i++) reply_sum(i, w.asked[i].at, w.asked[i].at == 1 ? "+old" : "");
    turn(0);
    CHECK_EQ(w.count, 5);
    CHECK_EQ(w.asked[3].at + w.asked[4].at, 2 + 3);
    reply(3, STR("news"));
    turn(0);
    CHECK_EQ(w.count, 5); /* both are needed */
    reply(4, STR("news"));
    turn(0);
    CHECK(w.count == 6 && w.asked[5].at == 1 && w.asked[5].kind == GATEWAY_WRITE);
    reply(5, HAS_IT);
    turn(0);
    CHECK_EQ(w.count, 7);
    reply_sum(6, 4, "+new");
    CHECK_EQ(get.done, 1);
    CHECK_STR(str_of(get.reply), "+new");
    world_close();
}

TEST(copies, a_read_sees_what_its_connection_wrote_before_and_nothing_it_wrote_later)
{
    struct gateway_order order = {0};
    struct op before, get, later, last;

    ring_open(3, 2, 2);
    say(&before, GATEWAY_WRITE, &order);
    say(&get, GATEWAY_READ, &order);
    say(&later, GATEWAY_WRITE, &order);
    say(&last, GATEWAY_READ, &order);
    turn(0);
    CHECK_EQ(w.count, 1);
    reply(0, str_from(executed, sizeof executed - 1));
    turn(0);
    CHECK_EQ(w.count, 3);
    reply(1, HAS_IT);
    CHECK_EQ(before.done, 1);
    turn(0);
    CHECK_EQ(w.count, 5); /* the read of this node, what another one has, and no write */
    CHECK(w.asked[3].kind == GATEWAY_READ && w.asked[4].kind == GATEWAY_READ);
    for (u32 i = 3; i < 5; i++) reply_sum(i, 7, w.asked[i].at == 1 ? "+1" : "");
    CHECK_EQ(get.done, 1);
    turn(0);
    CHECK(w.count == 6 && w.asked[5].kind == GATEWAY_WRITE);
    gateway_cancel(w.g, &last.req);
    gateway_cancel(w.g, &later.req);
    CHECK(!order.queues && !order.looks && !order.changes);
    world_close();
}

static u32 asked_of(node_id node)
{
    for (u32 i = 0; i < w.count; i++)
        if (w.asked[i].at == node) return i;
    fail_msg("node %u was not asked", node);
    return 0;
}

/* Each of the others has one entry for all of them in its log. */
TEST(copies, writes_of_a_turn_go_to_another_replica_together)
{
    struct op set[3];

    ring_open(3, 2, 2);
    for (u32 i = 0; i < 3; i++) say(&set[i], GATEWAY_WRITE, NULL);
    turn(0);
    CHECK_EQ(w.count, 3);
    for (u32 i = 0; i < 3; i++) reply(i, str_from(executed, sizeof executed - 1));
    turn(0);
    CHECK_EQ(w.count, 5);
    CHECK_EQ(set[0].done + set[1].done + set[2].done, 0);
    reply(asked_of(3), HAS_IT);
    for (u32 i = 0; i < 3; i++) CHECK(set[i].done == 1 && !set[i].failed);
    world_close();
}

/* Its own disk counts as any other. */
TEST(copies, others_have_a_write_while_it_is_written_here)
{
    struct op set;

    ring_open(3, 2, 2);
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    const str news = str_from(executed, sizeof executed - 1);
    struct part_answer early = {
        .to = {1, 1, w.asked[0].number}, .status = PART_SPREAD, .hlc = 1, .reply = news};
    gateway_on_answer(w.g, &early);
    turn(0);
    CHECK_EQ(w.count, 3);
    reply(1, HAS_IT);
    CHECK_EQ(set.done, 0);
    reply(0, news);
    CHECK(set.done == 1 && !set.failed);
    CHECK_STR(str_of(set.reply), "+OK");
    turn(0);
    CHECK_EQ(w.count, 3); /* they are told once */
    world_close();
}

/* Nobody waits for the time of another one. */
TEST(copies, writes_that_end_at_other_times_go_alone)
{
    const str argv[] = {STR("set"), STR("a"), STR("1")};
    struct op now, later;

    ring_open(3, 2, 2);
    say(&later, GATEWAY_WRITE, NULL);
    now = (struct op){.req = {.kind = GATEWAY_WRITE,
                              .entry = replica_set_entry(argv, 3),
                              .deadline = w.self.now + 200 * NANOS_MS,
                              .done = on_done}};
    gateway_submit(w.g, &now.req);
    turn(0);
    for (u32 i = 0; i < 2; i++) reply(i, str_from(executed, sizeof executed - 1));
    turn(0);
    CHECK_EQ(w.count, 6);
    turn(900 * NANOS_MS);
    CHECK(now.done == 1 && now.failed && !later.done);
    world_close();
}

TEST(copies, a_write_is_answered_when_as_many_have_it_as_are_wanted)
{
    struct op set;

    ring_open(3, 2, 3);
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    CHECK_EQ(w.count, 1);
    reply(0, str_from(executed, sizeof executed - 1));
    turn(0);
    CHECK_EQ(w.count, 3);
    reply(1, HAS_IT);
    CHECK_EQ(set.done, 0);
    reply(2, HAS_IT);
    CHECK_EQ(set.done, 1);
    CHECK_STR(str_of(set.reply), "+OK");
    world_close();
}

static void say_for(struct op *op, enum gateway_kind kind, struct gateway_order *order, u8 copies)
{
    const str argv[] = {STR("get"), STR("a")};

    *op = (struct op){.req = {.kind = kind,
                              .entry = replica_set_entry(argv, ARRAY_LEN(argv)),
                              .order = order,
                              .copies = copies,
                              .done = on_done}};
    gateway_submit(w.g, &op->req);
}

/* It may have been replaced by now, or be of a directory that was copied back. */
TEST(copies, a_replica_answers_for_all_only_while_another_one_agreed_lately)
{
    struct op get;

    ring_open(3, 1, 3);
    for (u32 i = 0; i < 2; i++) {
        say(&get, GATEWAY_READ, NULL);
        turn(0);
        CHECK_EQ(w.count, 2);
        reply_sum(0, 7, w.asked[0].at == 1 ? "+1" : "");
        CHECK_EQ(get.done, 0);
        reply_sum(1, 7, w.asked[1].at == 1 ? "+1" : "");
        CHECK_EQ(get.done, 1);
        say(&get, GATEWAY_READ, NULL);
        turn(0);
        CHECK(w.count == 3 && w.asked[2].at == 1);
        reply(2, STR("+1"));
        CHECK_EQ(get.done, 1);
        for (u32 k = 0; k < w.count; k++) rcbuf_unref(w.asked[k].entry);
        w.count = 0;
        turn(2 * NANOS_SEC);
    }
    say_for(&get, GATEWAY_READ, NULL, 1); /* who asks for one gets one */
    turn(0);
    CHECK(w.count == 1 && w.asked[0].at == 1);
    reply(0, STR("+1"));
    CHECK_EQ(get.done, 1);
    world_close();
}

/* Node 2 goes and node 4 comes. */
static void change_members(void)
{
    ring_open(4, 2, 2);
    ring->all[1].member.in_new = ring->all[3].member.in_old = false;
}

TEST(copies, a_request_may_ask_for_another_number)
{
    struct gateway_order order = {0};
    struct op set, get;

    ring_open(3, 1, 3);
    say_for(&set, GATEWAY_WRITE, &order, 1);
    turn(0);
    reply(0, str_from(executed, sizeof executed - 1));
    CHECK_EQ(set.done, 1);
    CHECK_EQ(order.least_copies, 1);
    turn(0);
    CHECK_EQ(w.count, 3); /* the others get it all the same */
    say_for(&get, GATEWAY_READ, NULL, COPIES_ALL);
    turn(0);
    CHECK_EQ(w.count, 6);
    for (u32 i = 3; i < 6; i++) reply_sum(i, 7, w.asked[i].at == 1 ? "+1" : "");
    CHECK_EQ(get.done, 1);
    reply(1, HAS_IT);
    reply(2, HAS_IT);
    world_close();
}

TEST(copies, while_members_change_a_write_needs_as_many_of_both)
{
    struct op set;

    change_members();
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    reply(0, str_from(executed, sizeof executed - 1));
    turn(0);
    reply(asked_of(2), HAS_IT);
    CHECK_EQ(set.done, 0);
    reply(asked_of(4), HAS_IT);
    CHECK_EQ(set.done, 1);
    CHECK_STR(str_of(set.reply), "+OK");
    world_close();
}

/* Nodes 1 and 2 are in this datacentre, 3 to 5 in another. */
TEST(copies, those_of_this_datacentre_may_be_enough)
{
    struct op set, get;

    ring_open(5, 3, 3);
    ring->all[0].member.is_near = ring->all[1].member.is_near = true;
    ring->near_majority = 2;
    say_for(&get, GATEWAY_READ, NULL, COPIES_LOCAL_QUORUM);
    turn(0);
    CHECK_EQ(w.count, 2);
    for (u32 i = 0; i < 2; i++) {
        CHECK(w.asked[i].at < 3);
        reply_sum(i, 7, w.asked[i].at == 1 ? "+1" : "");
    }
    CHECK_EQ(get.done, 1);
    say_for(&set, GATEWAY_WRITE, NULL, COPIES_LOCAL_QUORUM);
    turn(0);
    reply(2, str_from(executed, sizeof executed - 1));
    turn(0);
    CHECK_EQ(w.count, 7); /* the others get it all the same */
    for (u32 i = 3; i < 7; i++)
        if (w.asked[i].at > 2) reply(i, HAS_IT);
    CHECK_EQ(set.done, 0);
    for (u32 i = 3; i < 7; i++)
        if (w.asked[i].at == 2) reply(i, HAS_IT);
    CHECK_EQ(set.done, 1);
    world_close();
}

/* Node 2 and 3 are members, and 2 is away; node 4 keeps what is for it. */
TEST(copies, who_stands_in_has_a_write_for_a_member_that_is_away)
{
    struct op set, get;

    ring_open(4, 2, 2);
    ring->all[1].member.in_old = ring->all[1].member.in_new = ring->all[1].member.is_member = false;
    ring->all[3].member.in_old = ring->all[3].member.in_new = ring->all[3].member.is_member = false;
    ring->all[3].member.stands_in = true;
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    reply(0, str_from(executed, sizeof executed - 1));
    turn(0);
    CHECK_EQ(w.count, 3); /* not to node 2 */
    reply(asked_of(4), HAS_IT);
    CHECK_EQ(set.done, 1);
    reply(asked_of(3), HAS_IT);
    say(&get, GATEWAY_READ, NULL);
    turn(0);
    for (u32 i = 3; i < w.count; i++) CHECK(w.asked[i].at != 4); /* it has nothing for reads */
    gateway_cancel(w.g, &get.req);
    world_close();
}

/* Its two would be those that leave and one more: the members to come might not see it. */
TEST(copies, who_knows_newer_members_does_not_count_by_the_old_map)
{
    static const char newer[] = "\0\0\0\0\x7\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
    struct op set;

    ring_open(3, 2, 2);
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    reply(0, str_from(executed, sizeof executed - 1));
    turn(0);
    reply(asked_of(2), str_from(newer, sizeof newer));
    reply(asked_of(3), str_from(newer, sizeof newer));
    CHECK_EQ(set.done, 0);
    turn(NANOS_SEC); /* that map does not come */
    CHECK(set.done == 1 && set.failed);
    world_close();
}

/* It has one other, and needs two. */
TEST(copies, who_executes_does_not_count_by_the_old_map_either)
{
    static const char newer[] = "\xfe\x19\0\0\0" NEWS("\x7") "+OK";
    struct op set;

    ring_open(3, 2, 2);
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    reply(0, str_from(newer, sizeof newer - 1));
    turn(0);
    reply(asked_of(2), HAS_IT);
    CHECK_EQ(set.done, 0);
    reply(asked_of(3), HAS_IT);
    CHECK_EQ(set.done, 1);
    world_close();
}

/* Others may have looked at the map before the turn: another request, or who moves replicas. */
TEST(copies, a_read_that_waits_for_the_map_goes_on_when_it_has_come)
{
    struct op get;

    ring_open(3, 2, 2);
    say(&get, GATEWAY_READ, NULL);
    turn(0);
    CHECK_EQ(w.count, 2);
    for (u32 i = 0; i < 2; i++) reply_sum_of(i, 7, 5, w.asked[i].at == 1 ? "+seen" : "");
    CHECK_EQ(get.done, 0);
    ring->set.epoch = 7;
    turn(0);
    turn(0);
    CHECK_EQ(w.count, 4);
    for (u32 i = 2; i < 4; i++) reply_sum_of(i, 7, 5, w.asked[i].at == 1 ? "+seen" : "");
    CHECK_EQ(get.done, 1);
    CHECK_STR(str_of(get.reply), "+seen");
    world_close();
}

/* A request that is sent again is another copy of its entry, if a log has the first one. */
TEST(copies, a_write_that_was_sent_again_can_be_cancelled)
{
    struct op set;

    ring_open(3, 2, 2);
    w.partition.part = NULL; /* another node executes */
    say(&set, GATEWAY_WRITE, NULL);
    struct rcbuf *log = rcbuf_ref(set.req.entry);
    turn(0);
    gateway_on_peer_lost(w.g, w.asked[0].at);
    turn(0);
    CHECK_EQ(w.count, 2);
    gateway_cancel(w.g, &set.req);
    CHECK_EQ(log->refs, 1);
    rcbuf_unref(log);
    world_close();
}

TEST(copies, ends_with_everything_under_way)
{
    struct op set, get;

    ring_open(3, 2, 2);
    for (u32 i = 1; i < 3; i++)
        ring->all[i].exchange = exchange_new(ring, ring->all[i].member.node);
    say(&set, GATEWAY_WRITE, NULL);
    say(&get, GATEWAY_READ, NULL);
    turn(0);
    turn(0);
    CHECK(!exchange_is_idle(ring->all[1].exchange));
    world_close();
}

/* Its keyspace was dropped, and with it goes the gateway: nobody may be left who waits there. */
TEST(copies, tell_all_who_wait_when_their_partition_is_gone)
{
    struct gateway_order order = {0};
    struct op set, get, held;

    ring_open(3, 2, 2);
    say(&set, GATEWAY_WRITE, NULL);
    say(&get, GATEWAY_READ, &order);
    say(&held, GATEWAY_WRITE, &order);
    turn(0);
    gateway_fail_all(w.g);
    CHECK(set.done == 1 && get.done == 1 && held.done == 1);
    world_close();
}

static bool is_call(u32 which, const struct session_id *session)
{
    struct entry e;

    CHECK_OK(entry_decode(rcbuf_str(w.asked[which].entry), &e));
    return e.seq == 5 && mem_equal(e.session.bytes, session->bytes, sizeof session->bytes);
}

/* The replica knows by that which calls have run; it did nothing yet, as it lacks something, and no other one knows the session. */
TEST(copies, a_call_of_a_clients_session_is_that_call_at_its_replica)
{
    const struct session_id session = {.bytes = {7, [15] = 0x80}};
    const str words[] = {STR("incr"), STR("a")};
    struct buf body = {0}, is_behind = {0};
    struct op op = {.req = {.kind = GATEWAY_WRITE, .done = on_done}};

    ring_open(3, 1, 2);
    ring->is_causal = true;
    entry_encode_command(0, words, 2, &body);
    op.req.entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER,
                                              .op = ENTRY_COMMAND,
                                              .session = session,
                                              .seq = 5,
                                              .body = buf_str(&body)});
    gateway_submit(w.g, &op.req);
    turn(0);
    CHECK(w.count == 1 && is_call(0, &session));
    buf_append_u64(&is_behind, 0);
    buf_append_u8(&is_behind, true);
    buf_append_u32(&is_behind, 0);
    reply(0, buf_str(&is_behind));
    for (u32 i = 0; i < 2; i++) turn(20 * NANOS_MS);
    CHECK(w.count == 2 && is_call(1, &session));
    CHECK_EQ(w.asked[1].at, w.asked[0].at);
    gateway_fail_all(w.g);
    buf_done(&body);
    buf_done(&is_behind);
    world_close();
}

/* The later one may have run at the replica that lacked something for the earlier one. */
TEST(copies, a_causal_write_is_not_retried_behind_a_later_one)
{
    struct gateway_order order = {0};
    struct buf is_behind = {0};
    struct op first, second;

    ring_open(3, 1, 2);
    ring->is_causal = true;
    say(&first, GATEWAY_WRITE, &order);
    say(&second, GATEWAY_WRITE, &order);
    turn(0);
    CHECK_EQ(w.count, 2);
    buf_append_u64(&is_behind, 0);
    buf_append_u8(&is_behind, true);
    buf_append_u32(&is_behind, 0);
    reply(0, buf_str(&is_behind));
    CHECK(first.done == 1 && strstr(first.reply, "STALE"));
    reply(1, buf_str(&is_behind));
    turn(0);
    CHECK(!second.done && w.count == 3 && w.asked[2].at != 1); /* the last one is */
    gateway_fail_all(w.g);
    buf_done(&is_behind);
    world_close();
}

TEST(copies, a_malformed_reply_of_a_causal_replica_becomes_an_error)
{
    struct op get, set;

    ring_open(3, 1, 2);
    ring->is_causal = true;
    say(&get, GATEWAY_READ, NULL);
    turn(0);
    reply(0, STR("not the reply of ring.see"));
    CHECK(get.done == 1 && get.failed && strstr(get.reply, "NOQUORUM"));
    say(&set, GATEWAY_WRITE, NULL);
    turn(0);
    reply(1, STR("not the reply of ring.see"));
    CHECK(set.done == 1 && set.failed && strstr(set.reply, "UNKNOWN"));
    world_close();
}

/* Each element of a short command has its key and its dot in them. */
TEST(copies, news_that_no_entry_takes_are_left_to_the_exchange)
{
    struct buf said = {0};
    struct op sadd;

    ring_open(3, 2, 2);
    say(&sadd, GATEWAY_WRITE, NULL);
    turn(0);
    size_t bytes = node_frame_bytes_max(&w.self.config) + 1;
    buf_append_u8(&said, (u8)executed[0]);
    buf_append_u32(&said, (u32)bytes);
    memset(buf_reserve(&said, bytes), 0, bytes);
    buf_extend(&said, bytes);
    reply(0, buf_str(&said));
    turn(0);
    CHECK_EQ(w.count, 1);
    CHECK(sadd.done == 1 && sadd.failed);
    buf_done(&said);
    world_close();
}

TEST_MAIN(RUN(copies, a_causal_write_is_not_retried_behind_a_later_one),
          RUN(copies, a_malformed_reply_of_a_causal_replica_becomes_an_error),
          RUN(copies, news_that_no_entry_takes_are_left_to_the_exchange),
          RUN(copies, a_call_of_a_clients_session_is_that_call_at_its_replica),
          RUN(copies, tell_all_who_wait_when_their_partition_is_gone),
          RUN(copies, a_read_fetches_from_each_that_says_otherwise),
          RUN(copies, a_read_sees_what_its_connection_wrote_before_and_nothing_it_wrote_later),
          RUN(copies, writes_of_a_turn_go_to_another_replica_together),
          RUN(copies, others_have_a_write_while_it_is_written_here),
          RUN(copies, writes_that_end_at_other_times_go_alone),
          RUN(copies, a_write_is_answered_when_as_many_have_it_as_are_wanted),
          RUN(copies, a_replica_answers_for_all_only_while_another_one_agreed_lately),
          RUN(copies, a_request_may_ask_for_another_number),
          RUN(copies, while_members_change_a_write_needs_as_many_of_both),
          RUN(copies, those_of_this_datacentre_may_be_enough),
          RUN(copies, who_stands_in_has_a_write_for_a_member_that_is_away),
          RUN(copies, who_knows_newer_members_does_not_count_by_the_old_map),
          RUN(copies, who_executes_does_not_count_by_the_old_map_either),
          RUN(copies, a_read_that_waits_for_the_map_goes_on_when_it_has_come),
          RUN(copies, a_write_that_was_sent_again_can_be_cancelled),
          RUN(copies, ends_with_everything_under_way))
