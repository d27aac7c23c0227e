/* Runs all links on the leader of the metadata service. Runners change the catalogue, which only a node
 * with a replica of it may do. */
#include "feature/links/feature.h"

#include "feature/links/links.h"
#include "frontend/redis/door_state.h"
#include "server/node/node_calls.h"
#include "server/self/metric.h"

struct supervisor {
    struct links links;
    struct runners runners;
    u64 map_epoch; /* at which has_links was found */
    bool has_links;
};

/* ---- Runners ---- */

static bool selects(struct runners *set, const struct core_definition *d, u64 partition)
{
    (void)set, (void)partition;
    return core_is_link(d->kind) || d->kind == CORE_FORMER_SOURCE;
}

static struct definition_runner *start(struct runners *set, const struct core *map,
                                       const struct core_definition *d)
{
    struct supervisor *s = CONTAINER_OF(set, struct supervisor, runners);

    return &link_runner_start(s->links.redis, map, d)->base;
}

static bool runs(const struct definition_runner *base, const struct core_definition *d)
{
    return CONTAINER_OF(base, struct link_runner, base)->link.epoch == d->changed;
}

static void stop(struct runners *set, struct definition_runner *base)
{
    (void)set;
    link_runner_stop(CONTAINER_OF(base, struct link_runner, base));
}

/* ---- The service ---- */

struct links *links_of(const struct redis_door *d)
{
    struct supervisor *s = node_door(d->node, &links_service);

    return &s->links;
}

static void *supervisor_new(struct node *n, u32 kind)
{
    static const struct runner_type type = {
        .is_cluster_wide = true, .selects = selects, .start = start, .runs = runs, .stop = stop};
    struct supervisor *s = mem_zalloc(sizeof *s);
    struct links *links = &s->links;

    links->redis = node_door(n, &redis_door_ops);
    link_remote_init(links, kind);
    runners_init(&s->runners, node_self(n), node_parts(n), links->redis->routes, &type);
    return s;
}

/* The Redis frontend is freed first, and has cancelled the jobs. */
static void supervisor_free(void *service)
{
    struct supervisor *s = service;

    runners_done(&s->runners);
    link_remote_done(&s->links);
    mem_free(s);
}

static void supervisor_on_event(void *service, const struct env_event *event)
{
    outbound_on_event(&((struct supervisor *)service)->links.remote, event);
}

/* The turn that follows a new map also stops the task of a link that is gone. */
static void take_turn(struct supervisor *s)
{
    const struct redis_door *redis = s->links.redis;

    if (s->map_epoch != redis->map_epoch) {
        s->map_epoch = redis->map_epoch;
        s->has_links = link_next(routes_map(redis->routes), NULL);
        tasks_follow_map(s->runners.tasks, s->map_epoch);
    } else if (!s->has_links) {
        return;
    }
    tasks_turn(s->runners.tasks);
}

static void supervisor_flush(void *service)
{
    struct supervisor *s = service;

    if (redis_runs_tasks(s->links.redis)) take_turn(s);
    if (s->links.remote.count) outbound_flush(&s->links.remote);
}

static nanos supervisor_deadline(const void *service)
{
    const struct supervisor *s = service;
    nanos at = s->links.remote.count ? outbound_deadline(&s->links.remote) : NANOS_NEVER;
    bool has_turns = s->has_links && redis_runs_tasks(s->links.redis);

    return has_turns ? u64_min(at, tasks_deadline(s->runners.tasks)) : at;
}

void links_put_metrics(const void *service, struct buf *out)
{
    const struct supervisor *s = service;
    const struct link_stats *n = &s->links.stats;
    i64 now_ms = (i64)(node_time_us(s->links.redis->node) / 1000), lag_ms = 0;
    u64 count = 0, failing = 0, unsent = 0;

    for (const struct definition_runner *at = NULL; (at = runners_next(&s->runners, at));) {
        const struct link_runner *r = CONTAINER_OF(at, struct link_runner, base);
        const struct link_cursor *cursor = &r->link.cursor;
        if (!link_is_listed(&r->link)) continue;
        count++;
        failing += link_runner_is_failing(r);
        unsent += cursor->unsent_bytes;
        if (cursor->current_ms && now_ms - cursor->current_ms > lag_ms)
            lag_ms = now_ms - cursor->current_ms;
    }
    metric_gauge(out, "links", "Links to other clusters that this node runs.", count);
    metric_gauge(out, "links_failing",
                 "Links of this node that retry an error, or wait for an operator.", failing);
    metric_seconds(out, "link_lag_seconds",
                   "The longest time since a link of this node had all writes of its source.",
                   (nanos)lag_ms * NANOS_MS);
    metric_gauge(
        out, "link_unsent_bytes",
        "Changes that wait for this node's links, in the fullest partition of each source.",
        unsent);
    metric_gauge(out, "link_connections", "Connections to the nodes of other clusters.",
                 s->links.remote.count);
    metric_counter(out, "link_changes_total", "Changes and invalidations that links have applied.",
                   n->changes);
    metric_counter(out, "link_scans_total",
                   "Times that a mirror began to copy its source, or a cache emptied itself.",
                   n->scans);
    metric_counter(out, "link_failures_total", "Failures after which a link tried again.",
                   n->failures);
    metric_counter(out, "link_forwarded_writes_total",
                   "Writes and transactions that caches have sent to their sources.",
                   n->forwarded_writes);
    metric_counter(out, "link_offline_reads_total",
                   "Reads of caches, served or refused, while the feed was behind stale=.",
                   n->offline_reads);
}

void links_put_status(const void *service, struct buf *out)
{
    const struct supervisor *s = service;
    const struct core *map = routes_map(s->links.redis->routes);

    if (!map) return;
    buf_append_text(out, ",\"links\":[");
    for (const struct definition_runner *at = NULL; (at = runners_next(&s->runners, at));)
        link_put_status(CONTAINER_OF(at, struct link_runner, base), map, out);
    buf_append_u8(out, ']');
}

const struct door_ops links_service = {.make = supervisor_new,
                                       .free = supervisor_free,
                                       .on_event = supervisor_on_event,
                                       .flush = supervisor_flush,
                                       .deadline = supervisor_deadline};
