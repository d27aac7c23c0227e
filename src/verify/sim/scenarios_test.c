/* Situations in which swarm seeds have failed, and which random faults reach too rarely. */
#include "base/testing/test.h"
#include "frontend/redis/door.h"
#include "frontend/redis/jobs.h"
#include "model/core/definitions.h"
#include "model/kv/redis/backup_format.h"
#include "replica/part/status.h"
#include "server/cluster/wish.h"
#include "server/node/backup_restore.h"
#include "server/node/node_state.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/cluster.h"
#include "verify/sim/groups.h"
#include "verify/sim/net.h"
#include "verify/sim/run.h"
#include "verify/sim/sides_internal.h"
#include "verify/sim/testing/run_until.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

static struct sim_options options;
static struct world *w;

#define RUN_UNTIL(step, claim)                                                                     \
    for (nanos limit = w->now + 60 * NANOS_SEC; !(claim); world_run(w, w->now + (step)))           \
    CHECK(w->now < limit && !w->stopped)

/* ---- A client that sends the test's commands ---- */

static struct request {
    str words[8];
    u32 count;
    bool is_answered;
    i64 integer;
} request;

static void send_request(struct client *c)
{
    if (request.count) client_send(c, 0, NO_PLACE, request.count, request.words);
    request.count = 0;
    c->next_at = client_now(c) + NANOS_MS;
}

static void take_reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    (void)c, (void)tag, (void)place;
    if (r->kind == REPLY_ERROR) fail_msg("%.*s", STR_ARG(r->text));
    request.integer = r->integer;
    request.is_answered = true;
}

static void submit(const char *const *words)
{
    request = (struct request){0};
    while (*words) request.words[request.count++] = str_of(*words++);
}

static i64 await_reply(void)
{
    RUN_UNTIL(NANOS_MS, request.is_answered);
    return request.integer;
}

#define SUBMIT(...) submit((const char *const[]){__VA_ARGS__, NULL})
#define CALL(...)   (SUBMIT(__VA_ARGS__), await_reply())

/* ---- Three nodes without faults ---- */

static void create_world(const char *features)
{
    static const struct workload scripted = {
        .name = "scripted", .turn = send_request, .reply = take_reply};

    sim_options_defaults(&options);
    options.swarm = options.cluster = options.calm = true;
    options.features = features;
    options.faults = "none";
    options.nodes = options.founders = 3;
    request = (struct request){0};
    w = run_begin(&options, 1);
    w->settings_differ = false;
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->stopping = true;
    struct client *c = client_new(w, w->client_count + 1, &scripted, NANOS_MS);
    w->clients[w->client_count++] = c;
}

static void start_world(void)
{
    cluster_start(w);
    world_run(w, 3 * NANOS_SEC);
    RUN_UNTIL(10 * NANOS_MS, has_converged(w));
}

static void end_world(void)
{
    if (w->violation_count) fail_msg("%s", w->violations[0]);
    run_end(w);
}

/* ---- Cases ---- */

TEST(scenarios, a_trigger_halves_a_batch_that_exceeds_the_queue)
{
    enum { CHANGES = 300 };

    create_world("registers");
    for (u32 i = 0; i < w->nodes; i++) w->hosts[i]->config.memory_bytes = MIB;
    start_world();
    CALL(
        "FUNCTION", "LOAD",
        "#!lua name=l\nredis.register_function('count', function(k) redis.call('INCR', k[1]) end)");
    CALL("Q.CONSUMER", "CREATE", "t", "TRIGGER", "from=default/in:", "keys=n", "function=count");
    RUN_UNTIL(100 * NANOS_MS, (CALL("INCR", "in:first"), CALL("EXISTS", "n")));
    CALL("Q.CONSUMER", "PAUSE", "t");
    world_run(w, w->now + NANOS_SEC);
    i64 before = CALL("INCRBY", "n", "0");
    for (u32 i = 0; i < CHANGES; i++) CALL("SETRANGE", "in:large", "2000", i % 2 ? "a" : "b");
    CALL("Q.CONSUMER", "RESUME", "t");
    RUN_UNTIL(100 * NANOS_MS, CALL("INCRBY", "n", "0") >= before + CHANGES);
    end_world();
}

static void send_ping(struct job *job)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("PING"));
    (void)job_send(job, CORE_KEYSPACE_DEFAULT, &list);
}

/* A lasting error would make CREATE remove its consumer again. */
TEST(scenarios, a_job_does_not_blame_its_owner_while_the_node_awaits_the_users)
{
    struct job job = {.run = send_ping, .name = "ping", .user = STR("default")};

    create_world("registers");
    start_world();
    CALL("ACL", "SETUSER", "ann", "on", ">secret");
    world_run(w, w->now + NANOS_SEC);
    w->clients[w->client_count - 1]->stopping = true;
    for (u32 i = 0; i < w->nodes; i++) {
        host_crash(w->hosts[i], false, "only the first node comes back");
        host_keep_down(w->hosts[i]);
    }
    struct host *h = w->hosts[0];
    host_start_at(h, w->now);
    RUN_UNTIL(NANOS_MS, h->node && h->node->door_count);
    job_start(node_door(h->node, &redis_door_ops), &job);
    RUN_UNTIL(NANOS_MS, job.error[0]);
    CHECK(job_error_is_transient(&job));
    end_world();
}

static bool has_suspended_replica(void)
{
    for (u32 i = 0; i < w->nodes; i++)
        if (part_is_suspended(groups_part(w->hosts[i], PART_DEFAULT))) return true;
    return false;
}

TEST(scenarios, a_script_in_short_slices_is_neither_converged_nor_a_busy_loop)
{
    create_world("registers");
    for (u32 i = 0; i < w->nodes; i++) w->hosts[i]->config.entry_steps = 100000000;
    start_world();
    for (u32 i = 0; i < w->nodes; i++) w->hosts[i]->env.slice_units = 200;
    SUBMIT("EVAL", "for i = 1, 2e7 do end redis.call('INCR', KEYS[1])", "1", "n");
    RUN_UNTIL(NANOS_MS / 100, has_suspended_replica());
    CHECK(!has_converged(w));
    await_reply();
    world_run(w, w->now + NANOS_SEC);
    end_world();
}

static bool may_refuse_write(u32 keyspace)
{
    u32 number = sides_ask(w, keyspace);

    return w->sides->asked[number].lacked_replicas;
}

TEST(scenarios, a_write_to_all_replicas_may_fail_only_just_after_one_is_back)
{
    const struct core_command create = {
        .op = CORE_KS_CREATE,
        .name = STR("all"),
        .row_count = 2,
        .rows = {{STR("consistency"), STR("eventual")}, {STR("write"), STR("3")}}};

    create_world("eventual");
    start_world();
    churn_ask(w->churn, &create, "creates a keyspace", 0);
    RUN_UNTIL(10 * NANOS_MS, core_keyspace_named(churn_map(w), create.name) && has_converged(w));
    u32 keyspace = core_keyspace_named(churn_map(w), create.name)->id;
    host_crash(w->hosts[2], true, "its replica is missing");
    RUN_UNTIL(NANOS_MS, groups_host(w, 3));
    CHECK(may_refuse_write(keyspace));
    world_run(w, w->now + 200 * NANOS_MS);
    CHECK(!may_refuse_write(keyspace));
    end_world();
}

/* The second client receives the first two messages of the first client in reverse order. */
static bool accepts_reversed_messages(bool is_proxied)
{
    create_world("messages");
    struct client *publisher = w->clients[0], *listener = w->clients[1];

    publisher->is_proxied = is_proxied;
    for (u32 connections = 0; connections < 20; connections++) { /* half of them publish */
        publisher->pending_count = 0;
        workload_messages.lost(publisher);
        for (u32 i = 0; i < 2; i++) workload_messages.turn(publisher);
    }
    struct reply items[] = {{.text = STR("message")}, {.text = STR("p 1 1 2")}};
    const struct reply message = {.items = items, .count = ARRAY_LEN(items)};
    workload_messages.push(listener, &message);
    CHECK_EQ(w->violation_count, 0);
    items[1].text = STR("p 1 1 1");
    workload_messages.push(listener, &message);
    bool accepts = !w->violation_count;
    run_end(w);
    return accepts;
}

TEST(scenarios, only_a_proxy_may_reorder_the_messages_of_a_connection)
{
    CHECK(accepts_reversed_messages(true));
    CHECK(!accepts_reversed_messages(false));
}

static void on_restored(struct restore_batch *b)
{
    CHECK_EQ(b->verdict, RESTORE_DONE);
    for (u32 i = 0; i < w->nodes; i++)
        CHECK(core_origin_of(map_newest(node_map(w->hosts[i]->node)), b->keyspace) != NULL);
}

/* A node without the origin would accept writes that are never delivered. */
TEST(scenarios, a_restore_acknowledges_a_definition_once_every_node_has_it)
{
    const str define = STR("*3\r\n$8\r\nQ.DEFINE\r\n$6\r\norigin\r\n$4\r\ntext\r\n");
    struct buf requests = {0};
    struct wishes wishes;

    create_world("registers");
    start_world();
    struct host *h = groups_host(w, groups_leader(w, PART_CORE));
    buf_append_u8(&requests, CORE_ORIGIN);
    buf_append_u32(&requests, (u32)define.len);
    buf_append_str(&requests, define);
    wishes_init(&wishes, node_self(h->node));
    struct restore_batch b = {.self = node_self(h->node),
                              .map = node_map(h->node),
                              .parts = node_parts(h->node),
                              .cluster = node_cluster(h->node),
                              .wishes = &wishes,
                              .keyspace = CORE_KEYSPACE_DEFAULT,
                              .model = &kv_restore_model,
                              .policy = {.level = 3, .value_bytes_max = KIB},
                              .requests = buf_str(&requests),
                              .finished = on_restored};

    net_stall(w->net, h->id, h->id % w->nodes + 1, w->now + 100 * NANOS_MS);
    CHECK(!restore_batch_start(&b));
    host_turn_by(h, w->now);
    RUN_UNTIL(NANOS_MS, (wishes_look(&wishes), b.acknowledged));
    restore_batch_done(&b);
    buf_done(&requests);
    end_world();
}

TEST_MAIN(RUN(scenarios, a_trigger_halves_a_batch_that_exceeds_the_queue),
          RUN(scenarios, a_job_does_not_blame_its_owner_while_the_node_awaits_the_users),
          RUN(scenarios, a_script_in_short_slices_is_neither_converged_nor_a_busy_loop),
          RUN(scenarios, a_write_to_all_replicas_may_fail_only_just_after_one_is_back),
          RUN(scenarios, only_a_proxy_may_reorder_the_messages_of_a_connection),
          RUN(scenarios, a_restore_acknowledges_a_definition_once_every_node_has_it))
