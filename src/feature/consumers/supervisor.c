/* Starts a runner for each consumer whose cursor lies in a partition that this node leads, and removes
 * the subscriptions of consumers that were dropped. */
#include "feature/consumers/feature.h"

#include "feature/catalogue/guard.h"
#include "feature/consumers/runner.h"
#include "feature/consumers/status.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "model/core/hidden.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "server/host/parts.h"
#include "server/self/metric.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CLEAN_INTERVAL NANOS_SEC

struct supervisor {
    struct node *node;
    struct redis_door *redis;
    struct runners runners;
    u64 records_of_ended; /* runners */
};

struct partition_task {
    struct runners_task base;
    struct job cleaner;
    u32 keyspace;
    char orphan[SUBSCRIPTION_NAME_BYTES_MAX + 1];
};

static struct supervisor *supervisor_of(struct runners *set)
{
    return CONTAINER_OF(set, struct supervisor, runners);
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
    if (job_send(job, t->keyspace, &list)) task_wake_at(&t->base.task, job_now(job));
}

static void clean(struct supervisor *s, struct partition_task *t)
{
    struct orphan_search search = find_orphan(s, machine_of(s, &t->base.task));
    const struct core_part *p = search.name[0] ? core_part(search.map, t->base.task.partition)
                                               : NULL;

    if (!p) return;
    task_wake_at(&t->base.task, s->redis->self->now + CLEAN_INTERVAL);
    if (t->cleaner.fiber) return;
    memcpy(t->orphan, search.name, sizeof t->orphan);
    t->keyspace = p->keyspace;
    t->cleaner = (struct job){.run = remove_orphan, .name = "consumer-cleanup"};
    job_start(s->redis, &t->cleaner);
}

/* ---- The guard of any policy, after a restore or a command that did not finish ---- */

static bool needs_guard(const struct supervisor *s, u64 partition, const struct machine *m,
                        struct view_guard *wanted)
{
    const struct core *map = map_of(s);
    const struct core_part *p = map && m ? core_part(map, partition) : NULL;

    if (!p) return false;
    struct view_guard stored = view_guard_of(m);
    *wanted = redis_policies_guard(map, p->keyspace);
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
    const str words[] = {CATALOGUE_GUARD_WORDS(guard)};
    task_wake_at(task, s->redis->self->now + CLEAN_INTERVAL);
    task_send(task, GATEWAY_WRITE,
              redis_command_entry(s->redis, true, &(struct entry){.op = ENTRY_COMMAND}, 0, words,
                                  ARRAY_LEN(words)),
              on_guard);
}

/* ---- Upkeep: both of the above ---- */

static bool needs_upkeep(void *context, u64 partition, const struct machine *m)
{
    struct supervisor *s = supervisor_of(context);
    struct task *task = tasks_find(s->runners.tasks, partition);
    struct view_guard guard;
    bool is_outdated = find_orphan(s, m).name[0] || needs_guard(s, partition, m, &guard);

    if (is_outdated && task) task_wake_at(task, 0);
    return is_outdated;
}

static void run_upkeep(struct task *task)
{
    struct supervisor *s = supervisor_of(task->context);

    clean(s, CONTAINER_OF(task, struct partition_task, base.task));
    update_guard(s, task);
}

static void stop_upkeep(struct task *task)
{
    job_cancel(&CONTAINER_OF(task, struct partition_task, base.task)->cleaner);
}

/* ---- Runners ---- */

static bool selects(struct runners *set, const struct core_definition *d, u64 partition)
{
    char token[CONSUMER_TOKEN_BYTES];
    const struct core *map = routes_map(supervisor_of(set)->redis->routes);

    if (!is_consumer_kind(d->kind) ||
        core_is_paused(core_keyspace(map, core_definition_keyspace(d->id))))
        return false;
    consumer_put_token(d, token);
    return routes_covers(supervisor_of(set)->redis->routes, partition, str_of(token));
}

static struct definition_runner *start(struct runners *set, const struct core *map,
                                       const struct core_definition *d)
{
    (void)map;
    return &runner_start(supervisor_of(set)->redis, d)->base;
}

static bool runs(const struct definition_runner *base, const struct core_definition *d)
{
    const struct consumer *c = &CONTAINER_OF(base, struct runner, base)->consumer;

    return c->made == d->made && c->epoch == d->changed;
}

static void stop(struct runners *set, struct definition_runner *base)
{
    struct runner *r = CONTAINER_OF(base, struct runner, base);

    supervisor_of(set)->records_of_ended += r->records_committed;
    runner_stop(r);
}

/* ---- The service ---- */

static void *supervisor_new(struct node *n, u32 kind)
{
    static const struct task_type upkeep = {sizeof(struct partition_task), needs_upkeep, run_upkeep,
                                            stop_upkeep};
    static const struct runner_type type = {
        .selects = selects, .start = start, .runs = runs, .stop = stop, .upkeep = &upkeep};
    struct supervisor *s = mem_zalloc(sizeof *s);

    (void)kind;
    s->node = n;
    s->redis = node_door(n, &redis_door_ops);
    runners_init(&s->runners, node_self(n), node_parts(n), s->redis->routes, &type);
    return s;
}

/* The Redis frontend is freed first, and has cancelled the jobs. */
static void supervisor_free(void *service)
{
    struct supervisor *s = service;

    runners_done(&s->runners);
    mem_free(s);
}

static void supervisor_flush(void *service)
{
    struct supervisor *s = service;

    if (!redis_runs_tasks(s->redis)) return;
    tasks_follow_map(s->runners.tasks, s->redis->map_epoch);
    tasks_turn(s->runners.tasks);
}

static nanos supervisor_deadline(const void *service)
{
    const struct supervisor *s = service;

    return redis_runs_tasks(s->redis) ? tasks_deadline(s->runners.tasks) : NANOS_NEVER;
}

void consumers_put_metrics(const void *service, struct buf *out)
{
    const struct supervisor *s = service;
    u64 runners = 0, failing = 0, paused = 0, records = s->records_of_ended;
    i64 lag_ms = 0;

    for (const struct definition_runner *at = NULL; (at = runners_next(&s->runners, at));) {
        const struct runner *r = CONTAINER_OF(at, struct runner, base);
        runners++;
        failing += runner_is_failing(r);
        paused += r->consumer.definition.controls.is_paused;
        records += r->records_committed;
        if (r->lag_ms > lag_ms) lag_ms = r->lag_ms;
    }
    metric_gauge(out, "consumers", "Triggers, views and processors that this node runs.", runners);
    metric_gauge(out, "consumers_failing",
                 "Consumers of this node that are stopped, retry an error, or wait for an owner.",
                 failing);
    metric_gauge(out, "consumers_paused", "Consumers of this node that an operator has paused.",
                 paused);
    metric_counter(out, "consumer_records_total",
                   "Records whose effects this node's consumers have committed.", records);
    metric_seconds(out, "consumer_lag_seconds",
                   "The age of the oldest record in the latest batch of any consumer of this node.",
                   (nanos)lag_ms * NANOS_MS);
}

void consumers_put_status(const void *service, struct buf *out)
{
    const struct supervisor *s = service;
    const struct core *map = routes_map(s->redis->routes);

    if (!map) return;
    buf_append_text(out, ",\"consumers\":[");
    for (const struct definition_runner *at = NULL; (at = runners_next(&s->runners, at));)
        runner_put_status(CONTAINER_OF(at, struct runner, base), map, out);
    buf_append_u8(out, ']');
    subscriptions_put_status(s->node, map, out);
}

const struct door_ops consumers_service = {.make = supervisor_new,
                                           .free = supervisor_free,
                                           .flush = supervisor_flush,
                                           .deadline = supervisor_deadline};
