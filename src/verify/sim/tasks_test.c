/* server/tasks on the nodes of a simulated cluster. The task is a heartbeat: it increments a
 * counter in its partition at a fixed interval. */
#include "base/testing/test.h"
#include "replica/machine/entry.h"
#include "server/host/parts.h"
#include "server/node/door.h"
#include "server/tasks/tasks.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/cluster.h"
#include "verify/sim/disk_internal.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/net.h"
#include "verify/sim/run.h"

#define INTERVAL (200 * NANOS_MS)
#define SETTLE   (10 * NANOS_SEC) /* for elections and scans */

enum { NODES = 3 };

struct heartbeats { /* of one node */
    const struct self *self;
    struct tasks *tasks;
    u64 first_partition; /* lower ones need no task */
    bool chains;         /* each reply sends the next request, so one is always in flight */
    u32 replies, stops, stops_in_flight;
};

struct heartbeat {
    struct task task;
    nanos due;
    bool in_flight;
    u32 successes;
};

static struct heartbeats nodes[NODES];

static void on_reply(struct task *task, const struct gateway_reply *reply);

static void send_beat(struct task *task)
{
    const str words[] = {STR("INCR"), STR("beats")};
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND};
    struct buf body = {0};

    entry_encode_command(0, words, ARRAY_LEN(words), &body);
    e.body = buf_str(&body);
    CONTAINER_OF(task, struct heartbeat, task)->in_flight = true;
    task_send(task, GATEWAY_WRITE, entry_make(&e), on_reply);
    buf_done(&body);
}

static void on_reply(struct task *task, const struct gateway_reply *reply)
{
    struct heartbeats *n = task->context;
    struct heartbeat *h = CONTAINER_OF(task, struct heartbeat, task);

    CHECK(tasks_find(n->tasks, task->partition) == task);
    CHECK(h->in_flight);
    h->in_flight = false;
    h->successes += !reply->failed && str_begins(reply->bytes, STR(":"));
    n->replies++;
    if (n->chains) send_beat(task);
}

/* The due time is set before the request, so it passes while a slow request is in flight. */
static void run(struct task *task)
{
    const struct heartbeats *n = task->context;
    struct heartbeat *h = CONTAINER_OF(task, struct heartbeat, task);

    CHECK(!h->in_flight);
    CHECK(n->self->now >= h->due);
    h->due = n->self->now + INTERVAL;
    task_wake_at(task, h->due);
    send_beat(task);
}

static void stop(struct task *task)
{
    struct heartbeats *n = task->context;

    n->stops++;
    n->stops_in_flight += CONTAINER_OF(task, struct heartbeat, task)->in_flight;
}

static bool is_needed(void *context, u64 partition, const struct machine *machine)
{
    (void)machine;
    return partition >= ((const struct heartbeats *)context)->first_partition;
}

static const struct task_type heartbeat_type = {
    .task_bytes = sizeof(struct heartbeat), .is_needed = is_needed, .run = run, .stop = stop};

/* ---- a frontend that only runs the tasks ---- */

static void *frontend_make(struct node *node, u32 kind)
{
    struct heartbeats *n = &nodes[node_self(node)->config.self - 1];

    (void)kind;
    *n = (struct heartbeats){.self = node_self(node), .first_partition = PART_DEFAULT};
    n->tasks = tasks_new(n->self, node_parts(node), &heartbeat_type, n);
    return n;
}

static err frontend_open(void *door, char *problem, size_t size)
{
    (void)door, (void)problem, (void)size;
    return OK;
}

static struct tasks *tasks_of(const void *door) { return ((const struct heartbeats *)door)->tasks; }
static void frontend_free(void *door) { tasks_free(tasks_of(door)); }
static void frontend_flush(void *door) { tasks_turn(tasks_of(door)); }
static nanos frontend_deadline(const void *door) { return tasks_deadline(tasks_of(door)); }

static const struct door_ops frontend = {.name = "heartbeats",
                                         .make = frontend_make,
                                         .open = frontend_open,
                                         .free = frontend_free,
                                         .flush = frontend_flush,
                                         .deadline = frontend_deadline};

/* ---- tests ---- */

static void run_for(struct world *w, nanos time)
{
    world_run(w, w->now + time);
    CHECK_EQ(w->violation_count, 0);
}

static struct world *start_cluster(struct sim_options *o)
{
    static const struct door_ops *const frontends[] = {&frontend, NULL};

    sim_options_defaults(o);
    o->doors = frontends;
    o->cluster = o->calm = true;
    o->faults = "none";
    o->workloads = "registers";
    o->nodes = o->founders = NODES;
    struct world *w = run_begin(o, 3);
    /* A very slow segment or disk write would cause an election. */
    net_character(w->net)->slow_ppm = 0;
    for (u32 i = 0; i < NODES; i++) w->hosts[i]->disk->character.slow_ppm = 0;
    cluster_start(w);
    run_for(w, SETTLE);
    return w;
}

static u32 count_tasks(void)
{
    u32 count = 0;

    for (u32 i = 0; i < NODES; i++)
        for (struct task *t = NULL; (t = tasks_next(nodes[i].tasks, t));) count++;
    return count;
}

static struct heartbeats *leader_of(const struct world *w, u64 partition)
{
    u32 leader = groups_leader(w, partition);

    CHECK(leader != 0);
    return &nodes[leader - 1];
}

static const struct heartbeat *heartbeat_on(const struct heartbeats *n, u64 partition)
{
    struct task *task = tasks_find(n->tasks, partition);

    CHECK(task != NULL);
    return CONTAINER_OF(task, struct heartbeat, task);
}

TEST(tasks, one_runs_on_the_leader_at_its_due_times)
{
    struct sim_options o;
    struct world *w = start_cluster(&o);
    const struct heartbeats *leader = leader_of(w, PART_DEFAULT);
    u32 before = heartbeat_on(leader, PART_DEFAULT)->successes;

    run_for(w, 20 * INTERVAL);
    CHECK_EQ(count_tasks(), 1);
    assert_in_range(heartbeat_on(leader, PART_DEFAULT)->successes - before, 18, 22);

    u32 stops = leader->stops;
    run_end(w);
    CHECK_EQ(leader->stops, stops + 1);
}

TEST(tasks, a_task_moves_with_the_leadership_and_its_request_is_cancelled)
{
    struct sim_options o;
    struct world *w = start_cluster(&o);
    struct heartbeats *old = leader_of(w, PART_DEFAULT);
    u32 old_id = old->self->config.self, stops_in_flight = old->stops_in_flight;

    old->chains = true;
    for (u32 id = 1; id <= NODES; id++) {
        net_cut(w->net, old_id, id, id != old_id);
        net_cut(w->net, id, old_id, id != old_id);
    }
    run_for(w, SETTLE);
    CHECK(leader_of(w, PART_DEFAULT) != old);
    CHECK(heartbeat_on(leader_of(w, PART_DEFAULT), PART_DEFAULT)->successes > 0);
    CHECK_EQ(count_tasks(), 1);
    CHECK_EQ(old->stops_in_flight, stops_in_flight + 1);

    u32 replies = old->replies;
    run_for(w, SETTLE); /* longer than the timeout of the request */
    CHECK_EQ(old->replies, replies);
    run_end(w);
}

TEST(tasks, a_task_stops_when_it_is_not_needed_and_starts_again_with_a_new_state)
{
    struct sim_options o;
    struct world *w = start_cluster(&o);
    struct heartbeats *leader = leader_of(w, PART_DEFAULT);

    run_for(w, 2 * TASKS_SCAN_INTERVAL); /* so the first task has run for longer than the second */
    u32 before = heartbeat_on(leader, PART_DEFAULT)->successes;
    leader->first_partition = UINT64_MAX;
    run_for(w, 2 * TASKS_SCAN_INTERVAL);
    CHECK_EQ(count_tasks(), 0);

    leader->first_partition = PART_DEFAULT;
    struct parts *parts = node_parts(w->hosts[leader - nodes]->node);
    parts_touch_all(parts); /* as the write that makes a task necessary would */
    run_for(w, 2 * TASKS_SCAN_INTERVAL);
    assert_in_range(heartbeat_on(leader, PART_DEFAULT)->successes, 1, before - 1);
    run_end(w);
}

TEST(tasks, each_partition_of_a_keyspace_has_one_until_the_keyspace_is_dropped)
{
    struct sim_options o;
    struct world *w = start_cluster(&o);

    CHECK(churn_make_keyspace(w, 4));
    run_for(w, SETTLE);
    CHECK_EQ(count_tasks(), 1 + 4);

    for (u32 i = 0; i < NODES; i++) nodes[i].chains = true;
    churn_drop_one(w->churn, churn_map(w));
    run_for(w, SETTLE);
    CHECK_EQ(count_tasks(), 1);
    run_end(w);
}

/* A scan usually stops the task first, so the test points a task at a partition that never was. */
TEST(tasks, a_request_to_a_partition_that_is_gone_stops_the_task_without_a_reply)
{
    struct sim_options o;
    struct world *w = start_cluster(&o);
    struct heartbeats *leader = leader_of(w, PART_DEFAULT);

    while (heartbeat_on(leader, PART_DEFAULT)->in_flight) run_for(w, NANOS_MS);
    struct task *task = tasks_find(leader->tasks, PART_DEFAULT);
    u32 stops = leader->stops, replies = leader->replies;
    task->partition = 999;
    send_beat(task);
    CHECK_EQ(leader->stops, stops);
    CHECK(tasks_deadline(leader->tasks) <= leader->self->now);
    tasks_turn(leader->tasks);
    CHECK_EQ(leader->stops, stops + 1);
    CHECK_EQ(leader->replies, replies);
    run_end(w);
}

TEST_MAIN(RUN(tasks, one_runs_on_the_leader_at_its_due_times),
          RUN(tasks, a_task_moves_with_the_leadership_and_its_request_is_cancelled),
          RUN(tasks, a_task_stops_when_it_is_not_needed_and_starts_again_with_a_new_state),
          RUN(tasks, each_partition_of_a_keyspace_has_one_until_the_keyspace_is_dropped),
          RUN(tasks, a_request_to_a_partition_that_is_gone_stops_the_task_without_a_reply))
