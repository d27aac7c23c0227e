/* The way to a partition of registers: node 1 is this one, and has a replica as nodes 2 and 3 have. */
#include "base/bytes.h"
#include "model/registers/registers.h"
#include "server/gateway/testing/gateway_world.h"
#include "server/engine/registers/proposers.h"
#include "server/engine/replica_set/replica_set.h"

#define NOW_US 1000000 /* as the world has it */

static struct kvs_image *image;
static struct kvs *kvs;
static struct store *store;
static struct replica_set *set;

static struct set_member *add_member(node_id node)
{
    struct set_member *m = replica_set_add(set, node);

    m->is_member = m->in_old = true;
    return m;
}

static void open_registers(void)
{
    struct store_options so = {.part = 3, .by_key = true, .memory_bytes_max = MIB};

    world_open();
    image = kvs_image_new();
    kvs = kvs_memory_open(image);
    store = w.partition.store = store_new(kvs, &so);
    w.machine = registers_machine_new(store, &(struct register_options){.keyspace_first = 7});
    w.g->engine = proposers_engine.make(w.g);
    set = CONTAINER_OF(w.g->engine, struct replica_set, engine);
    set->majority = 2;
    for (node_id node = 1; node <= 3; node++) add_member(node)->in_new = true;
}

static void close_registers(void)
{
    struct machine *m = w.machine;

    world_close();
    m->ops->free(m);
    store_free(store);
    kvs->ops->close(kvs);
    kvs_image_free(image);
}

static void reply_with(u32 which, str reply)
{
    const struct asked *a = &w.asked[which];
    struct forward_reply r = {.status = PART_DONE, .hlc = 1, .reply = reply};
    struct part_answer here = {
        .to = {1, 1, a->number}, .status = PART_DONE, .hlc = 1, .reply = reply};
    struct frame f = {.req = a->number};
    struct buf body = {0};

    forward_reply_encode(&r, &body);
    if (a->at == 1)
        gateway_on_answer(w.g, &here);
    else
        CHECK_OK(gateway_on_reply(w.g, a->at, &f, buf_str(&body)));
    buf_done(&body);
}

/* The number of READs that share this request; 0: it is a separate one. */
static u32 shared_reads(u32 which)
{
    struct entry e;
    struct entry_command words;
    u32 count = 0;

    CHECK_OK(entry_decode(rcbuf_str(w.asked[which].entry), &e));
    struct reader r = reader_of(e.body);
    CHECK_OK(entry_decode_command(&r, &words));
    if (str_equal(words.argv[0], STR(REGISTER_READS)))
        for (struct register_reads each = register_reads_of(words.argv[1]);
             register_reads_next(&each);)
            count++;
    entry_command_done(&words);
    return count;
}

/* Answers the first `count` READs of a shared request, or a separate request. */
static void say_each(u32 which, const struct paxos_said *said, u32 count)
{
    struct buf b = {0};

    for (u32 i = 0; i < count; i++) {
        if (shared_reads(which)) buf_append_u32(&b, (u32)(1 + 16 + 16 + said[i].state.len));
        register_said_encode(&said[i], &b);
    }
    reply_with(which, buf_str(&b));
    buf_done(&b);
}

static void say(u32 which, const struct paxos_said *said) { say_each(which, said, 1); }

/* ---- members that forget ---- */

static void tell_replica(str key, const struct paxos_ask *what)
{
    struct rcbuf *bytes = register_entry(key, what);
    struct buf reply = {0};
    struct entry e;

    CHECK_OK(entry_decode(rcbuf_str(bytes), &e));
    CHECK_OK(w.machine->ops->apply(w.machine, &e, 1, &reply));
    rcbuf_unref(bytes);
    buf_done(&reply);
}

static const struct ballot one = {1, 1};

/* Deleted long ago, as this replica has it. */
static void delete_some(void)
{
    struct register_state *s = mem_zalloc(sizeof *s);
    struct buf gone = {0};

    tell_replica(STR(""), &(struct paxos_ask){.kind = PAXOS_TELL, .epoch = 1});
    set->epoch = 1;
    register_encode(s, &gone);
    for (u8 i = 'a'; i <= 'j'; i++)
        tell_replica(str_from(&i, 1),
                     &(struct paxos_ask){
                         .kind = PAXOS_ACCEPT, .epoch = 1, .ballot = one, .state = buf_str(&gone)});
    mem_free(s);
    buf_done(&gone);
}

/* Registers are deleted, and all members asked whether they have that. How many requests are under way. */
static u32 ask_who_forgets(void)
{
    open_registers();
    delete_some();
    turn(0);
    turn(0);
    return w.count;
}

TEST(forgetting, asks_nobody_who_has_left_meanwhile)
{
    u32 asked = ask_who_forgets();
    CHECK(asked > 0 && asked % 3 == 0);
    for (u32 i = 0; i < asked; i++)
        if (w.asked[i].at == 3) say(i, &(struct paxos_said){.agrees = true, .accepted = one});
    gateway_free(replica_set_at(set, 2)->gateway);
    set->count = 2;
    set->epoch = 2;
    for (u32 i = 0; i < asked; i++)
        if (w.asked[i].at != 3) say(i, &(struct paxos_said){.agrees = true, .accepted = one});
    turn(50 * NANOS_MS);
    CHECK_EQ(w.count, asked + 1); /* this replica is told of the members */
    close_registers();
}

/* It missed that they forgot it: what they have in its place is as good. */
TEST(forgetting, goes_on_where_one_member_missed_it)
{
    struct paxos_said past = {.agrees = true, .promised = {one.time, UINT64_MAX}};

    u32 asked = ask_who_forgets();
    for (u32 i = 0; i < asked; i++)
        say(i, w.asked[i].at == 1 ? &(struct paxos_said){.agrees = true, .accepted = one} : &past);
    turn(0);
    CHECK_EQ(w.count, 2 * asked);
    for (u32 i = asked; i < w.count; i++) CHECK_EQ(w.asked[i].kind, GATEWAY_WRITE);
    close_registers();
}

static bool is_forget(const struct asked *a)
{
    struct entry e;
    struct entry_command words;

    CHECK_OK(entry_decode(rcbuf_str(a->entry), &e));
    struct reader r = reader_of(e.body);
    CHECK_OK(entry_decode_command(&r, &words));
    bool is = words.argv[2].at[0] == PAXOS_FORGET;
    entry_command_done(&words);
    return is;
}

/* It may have an older text, or a later one. */
TEST(forgetting, waits_for_each_member)
{
    static const struct paxos_said others[] = {{.agrees = false},
                                               {.agrees = true},
                                               {.agrees = true, .promised = {0, UINT64_MAX}},
                                               {.agrees = true, .accepted = {0, 1}},
                                               {.agrees = true, .accepted = {2, 1}}};

    for (u32 k = 0; k < ARRAY_LEN(others); k++) {
        u32 asked = ask_who_forgets();
        for (u32 i = 0; i < asked; i++)
            say(i, w.asked[i].at == 3 ? &others[k]
                                      : &(struct paxos_said){.agrees = true, .accepted = one});
        turn(0);
        for (u32 i = asked; i < w.count; i++) CHECK(!is_forget(&w.asked[i]));
        close_registers();
    }
}

/* ---- members that change ---- */

/* These members have no keys. */
static void answer_walks(u32 *answered, u32 members)
{
    for (; *answered < w.count; ++*answered)
        if (members & BIT(w.asked[*answered].at))
            say(*answered, &(struct paxos_said){.agrees = true, .state = STR("\0\0\0\0")});
}

static bool have_moved(u32 members)
{
    bool have = false;
    u32 answered = w.count;

    for (u32 i = 0; i < 10; i++) {
        have = proposers_engine.has_caught_up(w.g->engine, set->epoch);
        turn(50 * NANOS_MS);
        answer_walks(&answered, members);
    }
    return have;
}

/* Else some register may have been agreed on by the other half. */
TEST(moving, needs_more_than_half_of_an_even_number_of_members)
{
    open_registers();
    add_member(4);
    set->epoch = 2;
    tell_replica(STR(""), &(struct paxos_ask){.kind = PAXOS_TELL, .epoch = 2});
    CHECK(!have_moved(BIT(1) | BIT(2)));
    turn(3 * NANOS_SEC);
    CHECK(have_moved(BIT(3)));
    close_registers();
}

/* ---- requests that are remembered ---- */

static void increment(struct op *op, const struct session_id *session, u64 seq)
{
    const str argv[] = {STR("incr"), STR("k")};
    struct buf body = {0};

    entry_encode_command(0, argv, 2, &body);
    *op = (struct op){.req = {.kind = GATEWAY_WRITE,
                              .entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER,
                                                                  .op = ENTRY_COMMAND,
                                                                  .session = *session,
                                                                  .seq = seq,
                                                                  .body = buf_str(&body)}),
                              .done = on_done}};
    gateway_submit(w.g, &op->req);
    buf_done(&body);
}

/* Of so many clients' sessions, which live for an hour. */
static void with_sessions(u32 count, struct buf *out)
{
    struct register_state *s = mem_zalloc(sizeof *s);

    for (u32 i = 0; i < count; i++) {
        struct done d = {.number = 1, .until_us = NOW_US + 3600 * 1000000ULL, .is_kept = true};
        put_u64(d.origin, d.until_us);
        put_u32(d.origin + 8, i);
        d.origin[15] = 0x80;
        CHECK(register_note_done(s, &d));
    }
    register_encode(s, out);
    mem_free(s);
}

TEST(proposers, leave_room_for_each_other_beside_clients_sessions)
{
    static const struct session_id none;
    struct session_id mine = {.bytes[15] = 0x80};
    struct buf bytes = {0};
    struct op once, plain;

    open_registers();
    with_sessions(DONE_SESSIONS_MAX, &bytes);
    put_u64(mine.bytes, NOW_US + 3600 * 1000000ULL);
    increment(&once, &mine, 1);
    increment(&plain, &none, 0);
    turn(0);
    turn(0);
    CHECK_EQ(w.count, 3);
    for (u32 i = 0; i < 2; i++)
        say(i, &(struct paxos_said){.agrees = true, .accepted = one, .state = buf_str(&bytes)});
    turn(0);
    CHECK_EQ(w.count, 6);
    for (u32 i = 3; i < 5; i++) say(i, &(struct paxos_said){.agrees = true});
    CHECK(once.done == 1 && plain.done == 1);
    CHECK_STR(str_of(plain.reply), ":1\r\n");
    CHECK(!mem_equal(once.reply, ":", 1));
    buf_done(&bytes);
    close_registers();
}

/* As everywhere: who sends a write and hangs up has sent it. */
TEST(proposers, bring_a_write_to_its_end_whose_client_hangs_up)
{
    static const struct session_id none;
    struct op gone;

    open_registers();
    increment(&gone, &none, 0);
    turn(0);
    CHECK_EQ(w.count, 3);
    gateway_cancel(w.g, &gone.req);
    turn(300 * NANOS_MS); /* its first round took too long */
    turn(0);
    CHECK_EQ(w.count, 6);
    for (u32 i = 3; i < 5; i++) say(i, &(struct paxos_said){.agrees = true});
    turn(0);
    CHECK_EQ(w.count, 9);
    turn(10 * NANOS_SEC); /* nobody answers, and nobody waits */
    turn(0);
    CHECK_EQ(w.count, 9);
    close_registers();
}

/* Sent beside a later one, which ran first: the state remembers only that. */
TEST(proposers, do_not_say_that_an_overtaken_call_was_answered)
{
    struct session_id mine = {.bytes[15] = 0x80};
    struct op second, first;

    open_registers();
    put_u64(mine.bytes, NOW_US + 3600 * 1000000ULL);
    increment(&second, &mine, 2);
    increment(&first, &mine, 1);
    turn(0);
    turn(0);
    for (u32 i = 0; i < 2; i++) say(i, &(struct paxos_said){.agrees = true});
    turn(0);
    CHECK_EQ(w.count, 6);
    for (u32 i = 3; i < 5; i++) say(i, &(struct paxos_said){.agrees = true});
    CHECK(second.done == 1 && first.done == 1);
    CHECK_STR(str_of(second.reply), ":1\r\n");
    CHECK(strstr(first.reply, "its outcome is no longer known"));
    close_registers();
}

/* Its keyspace was dropped, and with it goes the gateway: nobody may be left who waits there. */
TEST(proposers, tell_all_who_wait_when_their_partition_is_gone)
{
    static const struct session_id none;
    struct op first, second;

    open_registers();
    increment(&first, &none, 0);
    turn(0);
    increment(&second, &none, 0);
    gateway_fail_all(w.g);
    CHECK(first.done == 1 && first.failed);
    CHECK(second.done == 1 && second.failed);
    close_registers();
}

static void submit_words(struct op *op, enum gateway_kind kind, struct gateway_order *order,
                         const char *word, const char *key)
{
    const str argv[] = {str_of(word), str_of(key)};

    *op = (struct op){
        .req = {
            .kind = kind, .entry = replica_set_entry(argv, 2), .order = order, .done = on_done}};
    gateway_submit(w.g, &op->req);
}

/* Of three members that were asked. */
static void agree(u32 first)
{
    for (u32 i = first; i < first + 2; i++) say(i, &(struct paxos_said){.agrees = true});
    turn(0);
}

TEST(proposers, take_a_state_that_is_none_for_no_answer)
{
    static const struct session_id none;
    struct op op;

    open_registers();
    increment(&op, &none, 0);
    turn(0);
    say(0, &(struct paxos_said){.agrees = true, .accepted = one, .state = STR("no state")});
    say(1, &(struct paxos_said){.agrees = true});
    turn(0);
    CHECK_EQ(w.count, 3);
    say(2, &(struct paxos_said){.agrees = true});
    turn(0);
    CHECK_EQ(w.count, 6);
    close_registers();
}

/* Meanwhile others use more registers than are kept at rest. */
TEST(proposers, keep_the_register_of_a_request_that_waits_for_its_turn)
{
    struct gateway_order order = {0};
    struct op first, second, other;

    open_registers();
    w.self.config.memory_bytes = 0;
    submit_words(&first, GATEWAY_WRITE, &order, "incr", "a");
    submit_words(&second, GATEWAY_READ, &order, "get", "b");
    turn(0);
    submit_words(&other, GATEWAY_WRITE, NULL, "incr", "c");
    turn(0);
    CHECK_EQ(w.count, 6);
    agree(3);
    agree(6);
    CHECK(other.done == 1 && second.done == 0);
    agree(0);
    agree(9);
    CHECK_EQ(first.done, 1);
    CHECK_EQ(w.count, 15);
    agree(12);
    CHECK_STR(str_of(second.reply), "$-1\r\n");
    close_registers();
}

TEST(proposers, a_held_request_has_its_time_from_the_answer_before_it)
{
    struct gateway_order order = {0};
    struct op first, second;

    open_registers();
    submit_words(&first, GATEWAY_WRITE, &order, "incr", "a");
    submit_words(&second, GATEWAY_READ, &order, "get", "b");
    turn(0);
    agree(0);
    w.self.now += w.self.config.request_timeout; /* the acceptors take that long */
    agree(3);
    CHECK(first.done == 1 && !first.failed);
    CHECK_EQ(second.done, 0);
    agree(6);
    CHECK_STR(str_of(second.reply), "$-1\r\n");
    close_registers();
}

/* ---- reads that share a request ---- */

struct two_reads {
    struct op a, b;
    struct buf states[2];
    struct paxos_said said[2]; /* a is "A", and b is "B" */
};

/* Requests 0 to 2 are then those of nodes 1 to 3, if these are at level 3. */
static void read_two(struct two_reads *t, u32 at_level_3)
{
    struct register_state *s = mem_zalloc(sizeof *s);

    *t = (struct two_reads){0};
    for (u32 i = 0; i < 2; i++) {
        s->is_there = true;
        s->text = i ? STR("B") : STR("A");
        register_encode(s, &t->states[i]);
        t->said[i] = (struct paxos_said){
            .agrees = true, .accepted = one, .state = buf_str(&t->states[i])};
    }
    mem_free(s);
    open_registers();
    w.at_level_3 = at_level_3;
    submit_words(&t->a, GATEWAY_READ, NULL, "get", "a");
    submit_words(&t->b, GATEWAY_READ, NULL, "get", "b");
    turn(0);
}

static void check_and_close(struct two_reads *t)
{
    CHECK_STR(str_of(t->a.reply), "$1\r\nA\r\n");
    CHECK_STR(str_of(t->b.reply), "$1\r\nB\r\n");
    buf_done(&t->states[0]);
    buf_done(&t->states[1]);
    close_registers();
}

TEST(reads, share_one_request_to_each_member_and_wait_for_a_majority)
{
    struct two_reads t;

    read_two(&t, BIT(2) | BIT(3));
    CHECK_EQ(w.count, 3);
    for (u32 i = 0; i < 3; i++) CHECK_EQ(shared_reads(i), 2);
    say_each(0, t.said, 2);
    CHECK(!t.a.done && !t.b.done);
    say_each(2, t.said, 2);
    say_each(1, t.said, 2);
    CHECK(t.a.done == 1 && t.b.done == 1);
    check_and_close(&t);
}

TEST(reads, repair_only_the_register_on_which_members_differ)
{
    struct two_reads t;

    read_two(&t, BIT(2) | BIT(3));
    say_each(0, t.said, 2);
    say_each(1, (struct paxos_said[]){t.said[0], {.agrees = true}}, 2);
    CHECK(t.a.done && !t.b.done);
    turn(0);
    CHECK_EQ(w.count, 5);
    CHECK_EQ(w.asked[3].kind, GATEWAY_WRITE);
    say(3, &(struct paxos_said){.agrees = true, .accepted = one});
    check_and_close(&t);
}

TEST(reads, that_a_reply_leaves_out_are_sent_separately)
{
    struct two_reads t;

    read_two(&t, BIT(2) | BIT(3));
    say_each(0, t.said, 2);
    say_each(1, t.said, 1);
    CHECK(t.a.done && !t.b.done);
    turn(0);
    CHECK_EQ(w.count, 4);
    CHECK(w.asked[3].at == 2 && !shared_reads(3));
    say(3, &t.said[1]);
    check_and_close(&t);
}

TEST(reads, reach_a_member_of_level_2_separately)
{
    struct two_reads t;

    read_two(&t, BIT(3));
    CHECK_EQ(w.count, 4);
    CHECK(w.asked[1].at == 2 && !shared_reads(1) && w.asked[2].at == 2 && !shared_reads(2));
    say_each(3, t.said, 2);
    say(1, &t.said[0]);
    say(2, &t.said[1]);
    check_and_close(&t);
}

TEST(reads, count_a_malformed_reply_as_no_answer)
{
    struct two_reads t;

    read_two(&t, BIT(2) | BIT(3));
    say_each(0, t.said, 2);
    reply_with(1, STR("-TRYAGAIN this node has no map of the cluster yet\r\n"));
    turn(0);
    CHECK(!t.a.done && !t.b.done && w.count == 3);
    say_each(2, t.said, 2);
    check_and_close(&t);
}

TEST_MAIN(RUN(reads, share_one_request_to_each_member_and_wait_for_a_majority),
          RUN(reads, repair_only_the_register_on_which_members_differ),
          RUN(reads, that_a_reply_leaves_out_are_sent_separately),
          RUN(reads, reach_a_member_of_level_2_separately),
          RUN(reads, count_a_malformed_reply_as_no_answer),
          RUN(proposers, a_held_request_has_its_time_from_the_answer_before_it),
          RUN(moving, needs_more_than_half_of_an_even_number_of_members),
          RUN(forgetting, waits_for_each_member),
          RUN(proposers, take_a_state_that_is_none_for_no_answer),
          RUN(forgetting, asks_nobody_who_has_left_meanwhile),
          RUN(forgetting, goes_on_where_one_member_missed_it),
          RUN(proposers, leave_room_for_each_other_beside_clients_sessions),
          RUN(proposers, bring_a_write_to_its_end_whose_client_hangs_up),
          RUN(proposers, do_not_say_that_an_overtaken_call_was_answered),
          RUN(proposers, tell_all_who_wait_when_their_partition_is_gone),
          RUN(proposers, keep_the_register_of_a_request_that_waits_for_its_turn))
