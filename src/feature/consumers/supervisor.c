/* See supervisor.h. */
#include "feature/consumers/supervisor.h"

#include "feature/consumers/runner.h"
#include "feature/consumers/status.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "feature/privacy/privacy.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "server/host/parts.h"
#include "server/self/metric.h"
#include "server/tasks/tasks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CLEAN_INTERVAL NANOS_SEC

struct supervisor {
    struct node *node;
    struct redis_door *redis;
    struct tasks *tasks;
    u64 records_of_ended; /* runners */
};

struct partition_task {
    struct task task;
    bool has_begun;
    struct list runners;
    struct job cleaner;
    u32 keyspace;
    char orphan[SUBSCRIPTION_NAME_BYTES_MAX + 1];
};

static struct partition_task *partition_task_of(struct task *task)
{
    struct partition_task *t = CONTAINER_OF(task, struct partition_task, task);

    if (!t->has_begun) list_init(&t->runners);
    t->has_begun = true;
    return t;
}

static const struct core *map_of(const struct supervisor *s)
{
    routes_look(s->redis->routes);
    return routes_map(s->redis->routes);
}

static const struct machine *machine_of(const struct supervisor *s, const struct task *task)
{
    struct partition *h = parts_find(node_parts(s->node), task->partition);

    return h && h->part ? part_machine(h->part) : NULL;
}

/* The next consumer, from *at on, whose cursor lies in the partition. */
static const struct core_definition *next_consumer(const struct supervisor *s, u64 partition,
                                                   u32 *at)
{
    const struct core *map = map_of(s);
    const struct core_part *p = map ? core_part(map, partition) : NULL;
    u32 count = 0;
    const struct core_definition *const *all = p ? core_definitions(map, p->keyspace, &count)
                                                 : NULL;
    char token[CONSUMER_TOKEN_BYTES];

    while (*at < count) {
        const struct core_definition *d = all[(*at)++];
        if (!is_consumer_kind(d->kind)) continue;
        consumer_put_token(d, token);
        if (routes_covers(s->redis->routes, partition, str_of(token))) return d;
    }
    return NULL;
}

/* ---- Subscriptions without a consumer ---- */

struct orphan_search {
    const struct core *map;
    char name[SUBSCRIPTION_NAME_BYTES_MAX + 1]; /* empty: there is none */
};

static void check_subscription(void *context, str name)
{
    struct orphan_search *search = context;
    char text[sizeof search->name], *end;
    u32 count;

    if (!str_begins(name, STR(SUBSCRIPTION_CONSUMER_PREFIX))) return;
    snprintf(text, sizeof text, "%.*s", STR_ARG(name));
    u32 keyspace = (u32)strtoul(text + strlen(SUBSCRIPTION_CONSUMER_PREFIX), &end, 10);
    u64 made = *end == ':' ? strtoull(end + 1, &end, 10) : UINT64_MAX;
    if (*end != ':' || made > core_cluster(search->map)->epoch) return;
    const struct core_definition *const *all = core_definitions(search->map, keyspace, &count);
    while (count--)
        if (all[count]->made == made) return;
    memcpy(search->name, text, sizeof text);
}

static struct orphan_search find_orphan(const struct supervisor *s, const struct machine *m)
{
    struct orphan_search search = {.map = map_of(s)};

    if (search.map && m) kv_each_subscription(m, check_subscription, &search);
    return search;
}

static void remove_orphan(struct job *job)
{
    struct partition_task *t = CONTAINER_OF(job, struct partition_task, cleaner);
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.FEED"), STR("UNSUBSCRIBE"), str_of(t->orphan));
    if (job_send(job, t->keyspace, &list)) task_wake_at(&t->task, job_now(job));
}

static void clean(struct supervisor *s, struct partition_task *t)
{
    struct orphan_search search = find_orphan(s, machine_of(s, &t->task));
    const struct core_part *p = search.name[0] ? core_part(search.map, t->task.partition) : NULL;

    if (!p) return;
    task_wake_at(&t->task, s->redis->self->now + CLEAN_INTERVAL);
    if (t->cleaner.fiber) return;
    memcpy(t->orphan, search.name, sizeof t->orphan);
    t->keyspace = p->keyspace;
    t->cleaner = (struct job){.run = remove_orphan, .name = "consumer-cleanup"};
    job_start(s->redis, &t->cleaner);
}

/* ---- The guard of a view or a link, after a restore or a command that did not finish ---- */

static bool needs_guard(const struct supervisor *s, u64 partition, const struct machine *m,
                        struct view_guard *wanted)
{
    const struct core *map = map_of(s);
    const struct core_part *p = map && m ? core_part(map, partition) : NULL;

    if (!p) return false;
    struct view_guard stored = view_guard_of(m);
    *wanted = consumer_guard_in(map, p->keyspace);
    return wanted->epoch > stored.epoch &&
           (wanted->is_on || wanted->is_mirror || stored.is_on || stored.is_mirror);
}

static void on_guard(struct task *task, const struct gateway_reply *reply)
{
    (void)task, (void)reply; /* the next scan finds a guard that is still missing */
}

static void update_guard(struct supervisor *s, struct task *task)
{
    struct view_guard guard;

    if (!needs_guard(s, task->partition, machine_of(s, task), &guard)) return;
    const str words[] = {CONSUMER_GUARD_WORDS(guard)};
    task_wake_at(task, s->redis->self->now + CLEAN_INTERVAL);
    task_send(task, GATEWAY_WRITE,
              redis_command_entry(s->redis, true, &(struct entry){.op = ENTRY_COMMAND}, 0, words,
                                  ARRAY_LEN(words)),
              on_guard);
}

/* ---- Runners ---- */

static void stop_runners(struct supervisor *s, struct list *runners)
{
    for (struct list *at; (at = list_first(runners));) {
        struct runner *r = CONTAINER_OF(at, struct runner, link);
        s->records_of_ended += r->records_committed;
        list_remove(at);
        runner_stop(r);
    }
}

static struct runner *take_runner(struct list *runners, const struct core_definition *d)
{
    LIST_EACH(at, runners)
    {
        struct runner *r = CONTAINER_OF(at, struct runner, link);
        if (r->consumer.made != d->made || r->consumer.epoch != d->changed) continue;
        list_remove(at);
        return r;
    }
    return NULL;
}

static void run_task(struct task *task)
{
    struct supervisor *s = task->context;
    struct partition_task *t = partition_task_of(task);
    const struct core_definition *d;
    struct list old;

    list_init(&old);
    list_splice(&old, &t->runners);
    for (u32 at = 0; (d = next_consumer(s, task->partition, &at));) {
        struct runner *r = take_runner(&old, d);
        list_push(&t->runners, &(r ? r : runner_start(s->redis, d))->link);
    }
    stop_runners(s, &old);
    clean(s, t);
    update_guard(s, task);
}

static void stop_task(struct task *task)
{
    struct partition_task *t = partition_task_of(task);

    stop_runners(task->context, &t->runners);
    job_cancel(&t->cleaner);
}

static bool is_needed(void *context, u64 partition, const struct machine *m)
{
    struct supervisor *s = context;
    struct task *task = tasks_find(s->tasks, partition);
    u32 at = 0;
    struct view_guard guard;
    bool is_outdated = find_orphan(s, m).name[0] || needs_guard(s, partition, m, &guard);

    if (is_outdated && task) task_wake_at(task, 0);
    return is_outdated || next_consumer(s, partition, &at);
}

/* ---- The frontend ---- */

static void *supervisor_new(struct node *n, u32 kind)
{
    static const struct task_type type = {.task_bytes = sizeof(struct partition_task),
                                          .is_needed = is_needed,
                                          .run = run_task,
                                          .stop = stop_task};
    struct supervisor *s = mem_zalloc(sizeof *s);

    (void)kind;
    s->node = n;
    s->redis = node_door(n, &redis_door_ops);
    s->tasks = tasks_new(node_self(n), node_parts(n), &type, s);
    return s;
}

static err supervisor_open(void *door, char *problem, size_t size)
{
    (void)door, (void)problem, (void)size;
    return OK;
}

/* The Redis frontend is freed first, and has cancelled the jobs. */
static void supervisor_free(void *door)
{
    struct supervisor *s = door;

    tasks_free(s->tasks);
    mem_free(s);
}

static void supervisor_on_event(void *door, const struct env_event *ev) { (void)door, (void)ev; }

static void supervisor_flush(void *door)
{
    struct supervisor *s = door;

    if (!redis_runs_tasks(s->redis)) return;
    tasks_follow_map(s->tasks, s->redis->map_epoch);
    tasks_turn(s->tasks);
}

static nanos supervisor_deadline(const void *door)
{
    const struct supervisor *s = door;

    return redis_runs_tasks(s->redis) ? tasks_deadline(s->tasks) : NANOS_NEVER;
}

struct runner_counts {
    u64 runners, failing, paused, records;
    i64 lag_ms;
};

static void count_runners(struct task *task, struct runner_counts *n)
{
    LIST_EACH(at, &partition_task_of(task)->runners)
    {
        const struct runner *r = CONTAINER_OF(at, struct runner, link);
        n->runners++;
        n->failing += runner_is_failing(r);
        n->paused += r->consumer.definition.controls.is_paused;
        n->records += r->records_committed;
        if (r->lag_ms > n->lag_ms) n->lag_ms = r->lag_ms;
    }
}

static void put_metrics(const void *door, struct buf *out)
{
    const struct supervisor *s = door;
    struct runner_counts n = {.records = s->records_of_ended};

    for (struct task *task = NULL; (task = tasks_next(s->tasks, task));) count_runners(task, &n);
    metric_gauge(out, "consumers", "Triggers, views and processors that this node runs.",
                 n.runners);
    metric_gauge(out, "consumers_failing",
                 "Consumers of this node that are stopped, retry an error, or wait for an owner.",
                 n.failing);
    metric_gauge(out, "consumers_paused", "Consumers of this node that an operator has paused.",
                 n.paused);
    metric_counter(out, "consumer_records_total",
                   "Records whose effects this node's consumers have committed.", n.records);
    metric_seconds(out, "consumer_lag_seconds",
                   "The age of the oldest record in the latest batch of any consumer of this node.",
                   (nanos)n.lag_ms * NANOS_MS);
    redis_privacy_metrics(s->redis, out);
}

static void put_status(const void *door, struct buf *out)
{
    const struct supervisor *s = door;
    const struct core *map = routes_map(s->redis->routes);

    if (!map) return;
    buf_append_text(out, ",\"consumers\":[");
    for (struct task *task = NULL; (task = tasks_next(s->tasks, task));) {
        LIST_EACH(at, &partition_task_of(task)->runners)
        {
            runner_put_status(CONTAINER_OF(at, struct runner, link), map, out);
        }
    }
    buf_append_u8(out, ']');
    subscriptions_put_status(s->node, map, out);
    redis_privacy_status(s->redis, out);
}

const struct door_ops consumers_door_ops = {.name = "consumers",
                                            .make = supervisor_new,
                                            .open = supervisor_open,
                                            .free = supervisor_free,
                                            .on_event = supervisor_on_event,
                                            .flush = supervisor_flush,
                                            .deadline = supervisor_deadline,
                                            .metrics = put_metrics,
                                            .status = put_status};
