/* Requests with very many arguments, beside other connections. Every step suspends here. */
#include "frontend/redis/door_state.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/testing/door_orders.h"
#include "runtime/env/run_queue.h"
#include "server/txn/strategy.h"

enum { MANY = LONG_CALL_ITEMS + 1500 };

struct scene {
    struct cluster_fixture cf;
    struct fixture *f;
    struct far_end *wide, *other;
};

static struct scene scene_open(void)
{
    struct scene s = {.cf = cluster_open_serving()};

    s.f = s.cf.f;
    s.wide = fixture_connect(s.f);
    s.other = fixture_connect(s.f);
    fixture_send(s.f, s.wide, "SELECT 16\r\n");
    fixture_send(s.f, s.other, "SELECT 16\r\n");
    CHECK_GOT(s.wide, "+OK\r\n");
    CHECK_GOT(s.other, "+OK\r\n");
    s.f->self.env->slice_units = 1;
    return s;
}

static void run_one_iteration(struct fixture *f)
{
    (void)admission_turn(&f->admission);
    if (f->txns) txns_turn(f->txns);
    /* The fixture's clock stands still, so redis_door_turn would run all slices. */
    sliced_run_now(&((struct redis_door *)f->door)->long_calls, ORDERS);
    if (f->txns) sliced_run_now(&f->txns->slices, ORDERS);
    redis_door_flush(f->door);
}

static void ask(struct scene *s, const char *request)
{
    fixture_deliver(s->f, s->other, str_of(request));
    run_one_iteration(s->f);
}

/* Sends `command k0 k1 ...` and then `behind`. The command has begun, and is suspended. */
static void begin(struct scene *s, const char *command, const char *behind)
{
    struct buf request = {0};

    buf_append_text(&request, command);
    for (u32 i = 0; i < MANY; i++) buf_printf(&request, " k%u", i);
    buf_printf(&request, "\r\n%s", behind);
    fixture_deliver(s->f, s->wide, buf_str(&request));
    for (u32 i = 0; i < 4; i++) run_one_iteration(s->f);
    buf_done(&request);
}

static u32 count_of(const struct far_end *e, const char *text)
{
    const u8 *at = buf_bytes(&e->got), *end = at + e->got.len;
    u32 count = 0;

    for (; e->got.len && (at = memmem(at, (size_t)(end - at), text, strlen(text))); at++) count++;
    return count;
}

static bool ends_with(const struct far_end *e, const char *text)
{
    size_t len = strlen(text);

    return e->got.len >= len && mem_equal(buf_bytes(&e->got) + e->got.len - len, text, len);
}

static size_t subscription_count(const struct scene *s)
{
    return ((const struct redis_door *)s->f->door)->subscriptions.all.count;
}

TEST(long_call, others_are_served_and_its_own_connection_waits)
{
    struct scene s = scene_open();

    begin(&s, "COMMAND INFO", "PING\r\n");
    ask(&s, "PING\r\n");
    CHECK_GOT(s.other, "+PONG\r\n");
    CHECK_GOT(s.wide, "");
    fixture_turn(s.f);
    CHECK_EQ(count_of(s.wide, "$-1\r\n"), MANY);
    CHECK(ends_with(s.wide, "$-1\r\n+PONG\r\n"));
    cluster_close(&s.cf);
}

TEST(long_call, a_channel_gets_messages_from_its_confirmation_on)
{
    struct scene s = scene_open();

    begin(&s, "SUBSCRIBE", "");
    ask(&s, "PUBLISH k0 early\r\nPUBLISH k2500 missed\r\n");
    fixture_turn(s.f);
    CHECK_GOT(s.other, ":1\r\n:0\r\n");
    CHECK_EQ(count_of(s.wide, "subscribe"), MANY);
    CHECK_EQ(count_of(s.wide, "early"), 1);
    CHECK_EQ(count_of(s.wide, "missed"), 0);
    cluster_close(&s.cf);
}

TEST(long_call, subscriptions_end_in_steps)
{
    static const char *const endings[][2] = {{"UNSUBSCRIBE\r\n", ":0\r\n"},
                                             {"RESET\r\n", "+RESET\r\n"}};

    for (u32 i = 0; i < ARRAY_LEN(endings); i++) {
        struct scene s = scene_open();
        begin(&s, "SUBSCRIBE", "");
        fixture_turn(s.f);
        fixture_deliver(s.f, s.wide, str_of(endings[i][0]));
        run_one_iteration(s.f);
        CHECK(subscription_count(&s) > 0 && subscription_count(&s) < MANY);
        fixture_turn(s.f);
        CHECK_EQ(subscription_count(&s), 0);
        CHECK(ends_with(s.wide, endings[i][1]));
        cluster_close(&s.cf);
    }
}

TEST(long_call, a_client_that_hangs_up_at_any_step_leaves_no_subscription)
{
    for (u32 run = 0; run < 60; run++) {
        struct scene s = scene_open();
        bool in_exec = run % 2;
        if (in_exec) fixture_send(s.f, s.wide, "MULTI\r\n");
        begin(&s, "SUBSCRIBE", in_exec ? "EXEC\r\n" : "");
        for (u32 i = 0; i < run / 2; i++) run_one_iteration(s.f);
        fixture_hang_up(s.f, s.wide);
        CHECK_EQ(subscription_count(&s), 0);
        const struct others *o = &((const struct redis_door *)s.f->door)->others;
        for (size_t i = 0; i < ARRAY_LEN(o->listeners); i++) CHECK_EQ(o->listeners[i], 0);
        cluster_close(&s.cf);
    }
}

TEST(long_call, the_node_can_stop_during_a_suspension)
{
    static const char *const commands[] = {"SUBSCRIBE", "CONFIG GET", "MGET"};

    for (u32 i = 0; i < ARRAY_LEN(commands); i++) {
        struct scene s = scene_open();
        begin(&s, commands[i], "");
        CHECK(run_queue_has(s.f->self.env, RUN_SLICED));
        cluster_close(&s.cf);
    }
    struct scene s = scene_open();
    fixture_send(s.f, s.wide, "MULTI\r\nPUBLISH other x\r\n");
    begin(&s, "SUBSCRIBE", "EXEC\r\n");
    CHECK(run_queue_has(s.f->self.env, RUN_SLICED));
    cluster_close(&s.cf);
}

TEST(long_call, keys_of_several_partitions_are_routed_in_steps)
{
    struct scene s = scene_open();

    cluster_run(&s.cf, s.other, "MSET k0 a k1500 b\r\n");
    CHECK_GOT(s.other, "+OK\r\n");
    begin(&s, "EXISTS", "");
    CHECK_EQ(s.f->request_count, 0);
    ask(&s, "PING\r\n");
    CHECK_GOT(s.other, "+PONG\r\n");
    cluster_run(&s.cf, s.wide, "PING\r\n");
    CHECK_GOT(s.wide, ":2\r\n+PONG\r\n");
    cluster_close(&s.cf);
}

/* Otherwise two participants could both have a key, one by the old map and one by the new. */
TEST(long_call, a_split_during_the_routing_makes_it_begin_again)
{
    struct scene s = scene_open();

    begin(&s, "DEL", "");
    cluster_split(&s.cf, cluster_part(&s.cf, ORDERS, 0), 2000, STR(""));
    cluster_host_all(&s.cf);
    fixture_turn(s.f);
    CHECK_EQ(s.f->request_count, 5);
    for (u32 i = 0; i < s.f->request_count; i++) CHECK(!s.f->requests[i]->moved(s.f->requests[i]));
    cluster_close(&s.cf);
}

TEST(long_call, the_commands_of_a_long_exec_run_in_steps)
{
    static const char *const first[] = {"MULTI\r\n", "MULTI\r\nGET k\r\n"};

    for (u32 i = 0; i < ARRAY_LEN(first); i++) {
        struct scene s = scene_open();
        fixture_send(s.f, s.wide, first[i]);
        begin(&s, "COMMAND INFO", "EXEC\r\nPING\r\n");
        if (i) fixture_serve(s.f); /* which runs the loop until it is idle */
        CHECK_EQ(count_of(s.wide, "+PONG"), i);
        fixture_turn(s.f);
        CHECK_EQ(count_of(s.wide, "$-1\r\n"), MANY + i);
        CHECK(ends_with(s.wide, "$-1\r\n+PONG\r\n"));
        fixture_send(s.f, s.other, "INFO commandstats\r\n");
        CHECK_EQ(count_of(s.other, "cmdstat_command|info:calls=1,"), 1);
        cluster_close(&s.cf);
    }
}

TEST(long_call, messages_follow_the_reply_of_an_exec_that_subscribes)
{
    struct scene s = scene_open();

    fixture_send(s.f, s.wide, "MULTI\r\nPUBLISH other x\r\n");
    begin(&s, "SUBSCRIBE", "EXEC\r\n");
    CHECK(subscription_count(&s) > 0 && subscription_count(&s) < MANY);
    ask(&s, "PUBLISH k0 early\r\n");
    CHECK_GOT(s.wide, "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    fixture_turn(s.f);
    CHECK_GOT(s.other, ":1\r\n");
    CHECK(str_begins(buf_str(&s.wide->got), STR("*2\r\n:0\r\n*3\r\n")));
    CHECK_EQ(count_of(s.wide, "subscribe"), MANY);
    CHECK(ends_with(s.wide, "$2\r\nk0\r\n$5\r\nearly\r\n"));
    cluster_close(&s.cf);
}

static struct scene scene_with_many_channels(void)
{
    struct scene s = scene_open();

    begin(&s, "SUBSCRIBE", "");
    fixture_turn(s.f);
    for (u32 i = 0; i < 100; i++) {
        char request[1100];
        (void)snprintf(request, sizeof request, "SUBSCRIBE %01000u\r\n", i);
        fixture_send(s.f, s.wide, request);
    }
    return s;
}

TEST(long_call, many_channels_are_listed_in_order)
{
    struct scene s = scene_with_many_channels();

    fixture_send(s.f, s.other, "PUBSUB CHANNELS\r\nPING\r\n");
    CHECK_EQ(count_of(s.other, "$"), MANY + 100);
    CHECK(ends_with(s.other, "k998\r\n$4\r\nk999\r\n+PONG\r\n"));
    buf_clear(&s.other->got);
    fixture_send(s.f, s.other, "MULTI\r\nPUBSUB CHANNELS\r\nPUBLISH k0 x\r\nEXEC\r\nPING\r\n");
    CHECK_EQ(count_of(s.other, "$"), MANY + 100);
    CHECK(ends_with(s.other, "k998\r\n$4\r\nk999\r\n:1\r\n+PONG\r\n"));
    cluster_close(&s.cf);
}

TEST(long_call, a_client_can_hang_up_while_its_channels_are_sorted)
{
    static const char *const requests[] = {"PUBSUB CHANNELS\r\n",
                                           "MULTI\r\nPUBSUB CHANNELS\r\nEXEC\r\n"};

    for (u32 i = 0; i < ARRAY_LEN(requests); i++) {
        struct scene s = scene_with_many_channels();
        struct redis_door *d = s.f->door;
        ask(&s, requests[i]);
        for (u32 step = 0; step < 100000 && list_is_empty(&d->long_calls.queues); step++) {
            sliced_run_now(&d->backlog, ORDERS);
            others_take_own_replies(d);
        }
        sliced_run_now(&d->long_calls, ORDERS);
        CHECK(!list_is_empty(&d->long_calls.queues));
        fixture_hang_up(s.f, s.other);
        CHECK(list_is_empty(&d->long_calls.queues));
        cluster_close(&s.cf);
    }
}

TEST(long_call, client_reply_and_client_caching_act_as_in_a_short_exec)
{
    struct scene s = scene_open();

    fixture_send(s.f, s.wide, "HELLO 3\r\nCLIENT TRACKING ON OPTOUT\r\nMULTI\r\n");
    begin(&s, "COMMAND INFO", "CLIENT CACHING NO\r\nEXEC\r\nCLIENT TRACKINGINFO\r\nMULTI\r\n");
    fixture_turn(s.f);
    CHECK_EQ(count_of(s.wide, "optout"), 1);
    CHECK_EQ(count_of(s.wide, "caching-no"), 0);
    buf_clear(&s.wide->got);
    begin(&s, "COMMAND INFO", "CLIENT REPLY OFF\r\nEXEC\r\nCLIENT REPLY ON\r\n");
    fixture_turn(s.f);
    CHECK_GOT(s.wide, "+QUEUED\r\n+QUEUED\r\n+OK\r\n");
    cluster_close(&s.cf);
}

TEST(long_call, no_held_message_follows_the_last_unsubscribe)
{
    struct scene s = scene_open();

    fixture_send(s.f, s.wide, "MULTI\r\n");
    begin(&s, "SUBSCRIBE", "UNSUBSCRIBE\r\nEXEC\r\n");
    ask(&s, "PUBLISH k0 early\r\n");
    fixture_turn(s.f);
    CHECK_GOT(s.other, ":1\r\n");
    CHECK(ends_with(s.wide, ":0\r\n"));
    cluster_close(&s.cf);
}

TEST(long_call, an_exec_with_many_large_messages_is_not_suspended)
{
    struct scene s = scene_open();
    struct buf request = {0};

    buf_append_text(&request, "MULTI\r\n");
    for (u32 i = 0; i < 100; i++) buf_printf(&request, "PUBLISH c %0300u\r\n", i);
    buf_append_text(&request, "EXEC\r\n");
    fixture_deliver(s.f, s.wide, buf_str(&request));
    for (u32 i = 0; i < 20; i++) {
        (void)admission_turn(&s.f->admission);
        redis_door_flush(s.f->door);
    }
    CHECK_EQ(count_of(s.wide, ":0\r\n"), 100);
    buf_done(&request);
    cluster_close(&s.cf);
}

TEST(long_call, an_exec_with_an_administrative_command_is_never_suspended)
{
    struct scene s = scene_open();

    fixture_send(s.f, s.wide, "MULTI\r\nCONFIG SET slowlog-max-len 7\r\n");
    begin(&s, "COMMAND INFO", "CONFIG SET slowlog-max-len 8\r\nEXEC\r\n");
    ask(&s, "CONFIG GET slowlog-max-len\r\n");
    CHECK(ends_with(s.other, "$1\r\n8\r\n"));
    cluster_close(&s.cf);
}

TEST_MAIN(RUN(long_call, others_are_served_and_its_own_connection_waits),
          RUN(long_call, a_channel_gets_messages_from_its_confirmation_on),
          RUN(long_call, subscriptions_end_in_steps),
          RUN(long_call, a_client_that_hangs_up_at_any_step_leaves_no_subscription),
          RUN(long_call, the_node_can_stop_during_a_suspension),
          RUN(long_call, keys_of_several_partitions_are_routed_in_steps),
          RUN(long_call, a_split_during_the_routing_makes_it_begin_again),
          RUN(long_call, the_commands_of_a_long_exec_run_in_steps),
          RUN(long_call, messages_follow_the_reply_of_an_exec_that_subscribes),
          RUN(long_call, many_channels_are_listed_in_order),
          RUN(long_call, a_client_can_hang_up_while_its_channels_are_sorted),
          RUN(long_call, client_reply_and_client_caching_act_as_in_a_short_exec),
          RUN(long_call, no_held_message_follows_the_last_unsubscribe),
          RUN(long_call, an_exec_with_many_large_messages_is_not_suspended),
          RUN(long_call, an_exec_with_an_administrative_command_is_never_suspended))
