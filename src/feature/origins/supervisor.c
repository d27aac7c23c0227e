/* Runs the loads and the deliveries of all keyspaces with an origin. */
#include "feature/origins/feature.h"

#include "feature/origins/deliveries.h"
#include "feature/origins/origins.h"
#include "frontend/redis/door_state.h"
#include "server/node/node_calls.h"
#include "server/self/metric.h"

struct supervisor {
    struct origins origins;
    struct tasks *tasks;
};

struct origins *origins_of(const struct redis_door *d)
{
    struct supervisor *s = node_door(d->node, &origins_service);

    return &s->origins;
}

static void *supervisor_new(struct node *n, u32 kind)
{
    struct supervisor *s = mem_zalloc(sizeof *s);
    struct origins *o = &s->origins;

    o->redis = node_door(n, &redis_door_ops);
    origin_calls_init(o, kind);
    list_init(&o->loads.queues);
    o->loads.waiters_due = NANOS_NEVER;
    s->tasks = tasks_new(node_self(n), node_parts(n), &origin_task_type, o);
    return s;
}

/* The Redis frontend is freed first, and has cancelled the jobs. That has ended all loads. */
static void supervisor_free(void *service)
{
    struct supervisor *s = service;

    tasks_free(s->tasks);
    outbound_done(&s->origins.http);
    hash_table_done(&s->origins.loads.by_key);
    mem_free(s);
}

static void supervisor_on_event(void *service, const struct env_event *event)
{
    outbound_on_event(&((struct supervisor *)service)->origins.http, event);
}

static bool supervisor_turn(void *service)
{
    origin_loads_expire_waiters(&((struct supervisor *)service)->origins);
    return false;
}

static void supervisor_flush(void *service)
{
    struct supervisor *s = service;

    outbound_flush(&s->origins.http);
    if (!redis_runs_tasks(s->origins.redis)) return;
    tasks_follow_map(s->tasks, s->origins.redis->map_epoch);
    for (struct task *task = NULL; (task = tasks_next(s->tasks, task));) origin_task_poll(task);
    tasks_turn(s->tasks);
}

static nanos supervisor_deadline(const void *service)
{
    const struct supervisor *s = service;
    nanos at = u64_min(s->origins.loads.waiters_due, outbound_deadline(&s->origins.http));

    return redis_runs_tasks(s->origins.redis) ? u64_min(at, tasks_deadline(s->tasks)) : at;
}

void origins_put_metrics(const void *service, struct buf *out)
{
    const struct supervisor *s = service;
    const struct origins *o = &s->origins;
    const struct origin_stats *n = &o->stats;
    u64 pending = 0;

    for (struct task *task = NULL; (task = tasks_next(s->tasks, task));)
        pending += origin_task_pending(task);
    metric_counter(out, "origin_misses_total",
                   "Times that a request waited for a load, or for a pending write-through.",
                   n->misses);
    metric_counter(out, "origin_loads_total", "Loads of keys from origins, failed ones included.",
                   n->loads);
    metric_counter(out, "origin_load_failures_total", "Loads that ended with an error.",
                   n->load_failures);
    metric_counter(out, "origin_late_fills_total",
                   "Loads whose result was discarded, because their lease was gone.",
                   n->late_fills);
    metric_counter(out, "origin_refreshes_total", "Loads that refresh-ahead started.",
                   n->refreshes);
    metric_counter(out, "origin_writes_total", "Writes that an origin accepted.", n->writes);
    metric_counter(out, "origin_write_failures_total",
                   "Deliveries of writes that failed, and are tried again.", n->write_failures);
    metric_counter(out, "origin_write_refusals_total",
                   "Deliveries of writes that an origin refused.", n->write_refusals);
    metric_gauge(out, "origin_pending_writes",
                 "Keys whose write no origin has confirmed, in partitions that this node leads.",
                 pending);
    metric_gauge(out, "origin_breakers_open", "Addresses of origins whose circuit breaker is open.",
                 allow_list_open_breakers(&o->http.allowed, o->redis->self->now));
}

void origins_put_status(const void *service, struct buf *out)
{
    const struct supervisor *s = service;
    const struct core *map = routes_map(s->origins.redis->routes);

    if (!map) return;
    buf_append_text(out, ",\"origins\":[");
    for (struct task *task = NULL; (task = tasks_next(s->tasks, task));)
        origin_task_put_status(task, map, out);
    buf_append_u8(out, ']');
}

const struct door_ops origins_service = {.make = supervisor_new,
                                         .free = supervisor_free,
                                         .on_event = supervisor_on_event,
                                         .turn = supervisor_turn,
                                         .flush = supervisor_flush,
                                         .deadline = supervisor_deadline};
