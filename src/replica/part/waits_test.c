/* Who is woken, for what, and in which order. The machine has numbers of elements by name; what is applied is said by the test,
 * and Raft is a real one, settled as leader. */
#include "replica/part/part_internal.h"
#include "algorithms/raft/testing/raft_fixture.h"

#include <stdio.h>

enum { NAMES = 26 };

static struct world {
    struct fixture f;
    struct part p;
    struct env env;
    struct feed *feed;
    u64 elements[NAMES]; /* of "a", "b" ... */
    u64 due_us;          /* each gets one more then */
    struct buf heard; /* "3.0 ": client 3 was woken for its first name; "3!7 ": it got status 7 */
} w;

static nanos mono(struct env *env) { return (void)env, w.f.now; }
static u64 clock_of(const struct machine *m) { return (void)m, 1; }
static void listen(struct machine *m, struct feed *feed) { (void)m, w.feed = feed; }

/* "ab3": for "a", and for "b" if it has 3 or more. */
static err subjects(const struct machine *m, const struct entry *e, struct buf *out)
{
    (void)m;
    for (size_t i = 0; i < e->body.len; i++) {
        const u8 *at = e->body.at + i;
        u32 len = i + 1 < e->body.len && at[1] < 'a' ? 2 : 1;
        buf_append_u32(out, 1);
        buf_append_u32(out, len);
        buf_append(out, at, len);
        i += len - 1;
    }
    return OK;
}

static err available(struct machine *m, str subject, u64 *count, u64 *due_us)
{
    (void)m;
    *due_us = w.due_us;
    *count = w.elements[subject.at[0] - 'a'];
    if (subject.len > 1 && *count < (u64)subject.at[1] - '0') *count = 0;
    return OK;
}

static void take_answer(void *context, const struct part_answer *a)
{
    unsigned long long number = a->to.number;

    (void)context;
    if (a->status == PART_WOKEN)
        buf_printf(&w.heard, "%llu.%u ", number, get_u32(a->reply.at));
    else
        buf_printf(&w.heard, "%llu!%u ", number, (unsigned)a->status);
}

static const struct machine_feed_ops feed_ops = {
    .listen = listen,
    .subjects = subjects,
    .available = available,
};

static const struct machine_ops machine_ops = {
    .clock_hlc = clock_of,
    .feed = &feed_ops,
};
static struct machine machine = {.ops = &machine_ops};
static u64 wall(struct env *env) { return (void)env, w.f.now / 1000; }
static const struct env_ops env_ops = {.mono = mono, .wall_us = wall};

static void world_open(void)
{
    w = (struct world){0};
    w.f = with_log("1/1");
    become_settled_leader(&w.f);
    w.env.ops = &env_ops;
    w.p.env = &w.env;
    w.p.machine = &machine;
    w.p.raft = w.f.r;
    w.p.options = (struct part_options){.id = 7, .self = 1, .boot = 1, .replica = 1};
    w.p.host = (struct part_host){.answer = take_answer};
    w.p.now = w.f.now;
}

static void world_close(void)
{
    waits_free(&w.p);
    buf_done(&w.p.feed.bytes);
    buf_done(&w.heard);
    fixture_done(&w.f);
}

static bool heard(const char *text)
{
    bool same = str_equal(buf_str(&w.heard), str_of(text));

    if (!same) print_error("heard:  %.*s\nwanted: %s\n", STR_ARG(buf_str(&w.heard)), text);
    buf_clear(&w.heard);
    return same;
}

static struct part_waiter client(u64 number)
{
    return (struct part_waiter){1 + (node_id)(number / 100), 1, number};
}

static void block(u64 number, u64 ticket, const char *names)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = str_of(names)};
    struct part_request r = {
        .kind = PART_BLOCK, .from = client(number), .index = ticket, .entry = entry_make(&e)};

    waits_admit(&w.p, &r);
}

static void push(char name, u64 count)
{
    w.elements[name - 'a'] += count;
    if (!w.feed) return;
    feed_add(w.feed, &(struct feed_event){FEED_ELEMENTS, count, str_from(&name, 1)});
    waits_on_applied(&w.p);
    feed_clear(&w.p.feed);
}

/* The write of a client that was woken. */
static void pop(u64 number, char name)
{
    struct part_waiter writer = client(number);
    u64 woken_by = writer.number;

    writer.number += 1000000;
    waits_on_pop(&w.p, &writer, woken_by);
    if (w.elements[name - 'a']) w.elements[name - 'a']--;
    waits_on_pop_done(&w.p, &writer, woken_by);
}

static void pass(nanos time)
{
    w.p.now = w.f.now += time;
    waits_turn(&w.p);
}

/* A write that would block, and what the leader can say without running it. */
static bool is_answered(u64 number, const char *names, struct outcome *out)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = str_of(names)};
    struct part_request r = {.kind = PART_WRITE, .from = client(number), .entry = entry_make(&e)};

    bool answered = waits_answer_try(&w.p, &r, out);
    rcbuf_unref(r.entry);
    return answered;
}

static bool finds_nothing(u64 number, const char *names, u64 *ticket)
{
    struct outcome o = {0};

    bool answered = is_answered(number, names, &o);
    *ticket = o.number;
    return answered && !o.bound;
}

/* ---- */

TEST(waits, one_element_wakes_one_client_and_the_first_that_came)
{
    world_open();
    for (u64 i = 1; i <= 100; i++) block(i, i, "a");
    push('a', 1);
    CHECK(heard("1.0 "));
    push('b', 1);
    push('a', 2);
    CHECK(heard("2.0 3.0 "));
    pop(2, 'a');
    pop(1, 'a');
    pop(3, 'a');
    CHECK(heard(""));
    push('a', 1);
    CHECK(heard("4.0 "));
    world_close();
}

TEST(waits, an_element_that_time_brings_wakes_one_client)
{
    world_open();
    w.due_us = wall(NULL) + 300 * 1000;
    block(1, 1, "a");
    block(2, 2, "a");
    CHECK_EQ(waits_deadline(&w.p), (w.f.now + 300 * NANOS_MS));
    pass(299 * NANOS_MS);
    CHECK(heard(""));
    pass(NANOS_MS);
    CHECK(heard("1.0 "));
    CHECK(waits_deadline(&w.p) > w.f.now);
    world_close();
}

TEST(waits, a_client_with_an_old_ticket_has_its_old_place)
{
    world_open();
    block(5, 50, "a");
    block(7, 70, "a");
    block(3, 30, "a");
    block(6, 60, "a");
    push('a', 4);
    CHECK(heard("3.0 5.0 6.0 7.0 "));
    world_close();
}

TEST(waits, what_came_before_the_wait_wakes_at_once)
{
    world_open();
    push('b', 1);
    block(1, 1, "ab");
    CHECK(heard("1.1 "));
    block(2, 2, "ab"); /* the element is the first one's */
    CHECK(heard(""));
    world_close();
}

TEST(waits, a_client_is_woken_for_one_of_its_names)
{
    world_open();
    block(1, 1, "ab");
    block(2, 2, "ba");
    push('b', 1);
    push('a', 1);
    CHECK(heard("1.1 2.1 "));
    world_close();
}

TEST(waits, who_wants_more_of_a_name_is_woken_when_it_is_there)
{
    world_open();
    block(1, 1, "a3");
    block(2, 2, "a2");
    block(3, 3, "ba2");
    push('a', 1);
    CHECK(heard(""));
    push('a', 1);
    CHECK(heard("2.0 3.1 "));
    push('a', 1);
    CHECK(heard("1.0 "));
    world_close();
}

/* The last one that is woken leaves its other names, which are yet to be looked at. */
TEST(waits, any_name_may_have_elements_after_a_change_of_all)
{
    for (u32 clients = 1; clients <= NAMES; clients++) {
        u32 woken = 0;
        world_open();
        for (u64 i = 1; i <= clients; i++) block(i, i, "abcdefghijklmnopqrstuvwxyz");
        for (u32 i = 0; i < NAMES; i++) w.elements[i] = 1;
        feed_add(w.feed, &(struct feed_event){.kind = FEED_ELEMENTS});
        waits_on_applied(&w.p);
        for (size_t i = 0; i < w.heard.len; i++) woken += buf_bytes(&w.heard)[i] == '.';
        CHECK_EQ(woken, clients);
        world_close();
    }
}

TEST(waits, an_element_that_was_taken_by_others_wakes_nobody)
{
    world_open();
    block(1, 1, "a");
    w.elements[0] = 0; /* pushed and popped by one entry */
    feed_add(w.feed, &(struct feed_event){FEED_ELEMENTS, 1, STR("a")});
    waits_on_applied(&w.p);
    CHECK(heard(""));
    world_close();
}

TEST(waits, who_is_woken_and_gone_leaves_its_element_to_the_next)
{
    world_open();
    for (u64 i = 1; i <= 4; i++) block(i, i, "a");
    push('a', 1);
    CHECK(heard("1.0 "));
    waits_remove(&w.p, &(struct part_waiter){client(1).node, 1, 1}); /* its gateway says so */
    pass(0);
    CHECK(heard("2.0 "));
    pass(NANOS_SEC - 1); /* or nobody says anything */
    CHECK(heard(""));
    pass(1);
    CHECK(heard("3.0 "));
    pop(3, 'a');
    pass(2 * NANOS_SEC);
    CHECK(heard(""));
    push('a', 1);
    CHECK(heard("4.0 "));
    world_close();
}

TEST(waits, those_of_a_node_that_is_lost_are_passed_over)
{
    world_open();
    block(101, 1, "a");
    block(102, 2, "a");
    block(1, 3, "a");
    push('a', 1);
    CHECK(heard("101.0 "));
    waits_on_peer_lost(&w.p, client(101).node);
    CHECK(heard("1.0 "));
    world_close();
}

TEST(waits, a_write_under_way_keeps_its_element_however_long_it_takes)
{
    struct part_waiter writer = client(1);

    world_open();
    block(1, 1, "a");
    block(2, 2, "a");
    push('a', 1);
    writer.number = 99;
    waits_on_pop(&w.p, &writer, 1);
    pass(3 * NANOS_SEC);
    CHECK(heard("1.0 "));
    waits_on_pop_done(&w.p, &writer, 1); /* refused: the element is there still */
    CHECK(heard("2.0 "));
    world_close();
}

TEST(waits, a_write_that_finds_no_room_leaves_its_element_to_the_next)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = STR("a")};
    struct part_request r = {
        .kind = PART_WRITE, .from = client(99), .index = 1, .entry = entry_make(&e)};
    char refused[32];

    world_open();
    block(1, 1, "a");
    block(2, 2, "a");
    push('a', 1);
    CHECK(heard("1.0 "));
    part_submit(&w.p, &r); /* the queue takes nothing */
    snprintf(refused, sizeof refused, "2.0 99!%u ", PART_OVERLOADED);
    CHECK(heard(refused));
    world_close();
}

TEST(waits, an_empty_queue_is_told_without_the_log_to_each_with_a_ticket_of_its_own)
{
    u64 first = 0, second = 0;

    world_open();
    CHECK(finds_nothing(1, "ab", &first) && finds_nothing(2, "ab", &second));
    CHECK(first < second);
    buf_clear(&w.heard);
    block(2, second, "ab");
    block(1, first, "ab");
    push('b', 1);
    CHECK(heard("1.1 "));
    struct outcome o;
    CHECK(is_answered(3, "ab", &o) && o.bound == 3); /* it is the woken one's */
    push('b', 2);                                    /* one for the second client, and one more */
    CHECK(!finds_nothing(3, "ab", &first));
    w.elements[1] = MACHINE_NOT_THIS; /* another type: the command has an error for that */
    CHECK(!finds_nothing(3, "ab", &first));
    w.elements[1] = 0;
    w.f.now += NANOS_SEC; /* the lease is over */
    CHECK(!finds_nothing(3, "ab", &first));
    world_close();
}

TEST(waits, nobody_is_kept_for_long_without_asking_again)
{
    world_open();
    block(1, 1, "a");
    CHECK_EQ(waits_deadline(&w.p), w.p.now + 5 * NANOS_SEC);
    pass(5 * NANOS_SEC);
    char expired[16];
    snprintf(expired, sizeof expired, "1!%u ", PART_EXPIRED);
    CHECK(heard(expired));
    CHECK(!w.p.waits && !w.feed); /* nobody pays for it any more */
    CHECK_EQ(waits_deadline(&w.p), NANOS_NEVER);
    world_close();
}

TEST(waits, the_end_of_leadership_is_told_to_all)
{
    char refused[32];

    world_open();
    block(1, 1, "a");
    block(2, 2, "ab");
    waits_refuse_all(&w.p, PART_NOT_LEADER);
    snprintf(refused, sizeof refused, "1!%u 2!%u ", PART_NOT_LEADER, PART_NOT_LEADER);
    CHECK(heard(refused));
    CHECK(!w.feed);
    world_close();
}

TEST(waits, what_all_of_them_hold_is_bounded_by_name)
{
    char names[201], refused[32];
    u64 i = 1;

    world_open();
    memset(names, 'a', 200);
    names[200] = 0;
    while (!w.heard.len && i < 10000) block(i++, 1, names);
    snprintf(refused, sizeof refused, "%llu!%u ", (unsigned long long)i - 1, PART_OVERLOADED);
    CHECK(heard(refused));
    CHECK(waits_bytes(&w.p) < PART_WAITS_BYTES_MAX + 20000);
    world_close();
}

TEST(waits, a_new_command_takes_no_element_of_a_woken_client)
{
    struct outcome o;

    world_open();
    push('c', 5);
    CHECK(!is_answered(9, "ac", &o)); /* nobody waits: it runs */
    block(1, 1, "a");
    push('a', 2);
    CHECK(heard("1.0 "));
    CHECK(is_answered(2, "ba", &o) && o.bound == 2); /* the element that is left over */
    CHECK(is_answered(3, "ba", &o) && o.bound == 3); /* both are reserved */
    CHECK(is_answered(4, "abc", &o) && o.bound == 3);
    block(3, o.number, "ba");
    pop(1, 'a');
    CHECK(heard(""));
    pass(NANOS_SEC); /* client 2 does not come for it */
    CHECK(heard("3.1 "));
    world_close();
}

TEST(waits, a_client_gets_the_first_of_its_keys_that_an_entry_has_filled)
{
    world_open();
    block(1, 1, "a");
    block(2, 2, "ab");
    block(3, 3, "ab");
    w.elements[0] = 2; /* the event for "b" comes first */
    push('b', 2);
    CHECK(heard("2.0 3.1 "));
    push('a', 0);
    CHECK(heard("1.0 "));
    block(4, 4, "cd");
    w.elements[2] = 1;
    push('d', 1); /* nobody is left who waits for "d" */
    CHECK(heard("4.0 "));
    world_close();
}

TEST_MAIN(RUN(waits, a_client_gets_the_first_of_its_keys_that_an_entry_has_filled),
          RUN(waits, a_new_command_takes_no_element_of_a_woken_client),
          RUN(waits, one_element_wakes_one_client_and_the_first_that_came),
          RUN(waits, a_client_with_an_old_ticket_has_its_old_place),
          RUN(waits, what_came_before_the_wait_wakes_at_once),
          RUN(waits, an_element_that_time_brings_wakes_one_client),
          RUN(waits, a_client_is_woken_for_one_of_its_names),
          RUN(waits, who_wants_more_of_a_name_is_woken_when_it_is_there),
          RUN(waits, any_name_may_have_elements_after_a_change_of_all),
          RUN(waits, an_element_that_was_taken_by_others_wakes_nobody),
          RUN(waits, who_is_woken_and_gone_leaves_its_element_to_the_next),
          RUN(waits, those_of_a_node_that_is_lost_are_passed_over),
          RUN(waits, a_write_under_way_keeps_its_element_however_long_it_takes),
          RUN(waits, a_write_that_finds_no_room_leaves_its_element_to_the_next),
          RUN(waits, an_empty_queue_is_told_without_the_log_to_each_with_a_ticket_of_its_own),
          RUN(waits, nobody_is_kept_for_long_without_asking_again),
          RUN(waits, the_end_of_leadership_is_told_to_all),
          RUN(waits, what_all_of_them_hold_is_bounded_by_name))
