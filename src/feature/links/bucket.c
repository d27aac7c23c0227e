/* See bucket.h. The cache has its own position in the source's changes. The runner keeps the cache
 * following and within its size while no client reads, and reports through the link's cursor. */
#include "feature/links/bucket.h"

#include "feature/links/links.h"
#include "frontend/redis/door_state.h"
#include "model/core/buckets.h"
#include "server/node/node.h"
#include "server/object_cache/cache.h"

#include <stdio.h>

#define OBJECT_BYTES_MAX ((u64)5 << 30) /* of one blob */

_Static_assert(LINK_ADDRESSES_MAX == CACHE_ADDRESSES_MAX, "a cache has all addresses of its link");

static void describe(const struct link_definition *d, u32 bucket, u64 epoch, struct cache_link *out)
{
    *out = (struct cache_link){
        .bucket = bucket,
        .token = d->token,
        .epoch = epoch,
        .source = {d->peer.cluster, d->peer.keyspace},
        .address_count = d->from.address_count,
        .by_tls = d->from.by_tls,
        .serves_offline = d->serves_offline,
        .timeout = d->timeout,
        .stale = d->stale,
        .bytes_max = d->size,
        .object_bytes_max = u64_min(d->object_max ? d->object_max : d->size / 4, OBJECT_BYTES_MAX)};
    for (u32 i = 0; i < d->from.address_count; i++)
        (void)snprintf(out->addresses[i], sizeof out->addresses[i], "%.*s",
                       STR_ARG(d->from.addresses[i]));
    (void)snprintf(out->source_name, sizeof out->source_name, "%.*s", STR_ARG(d->from.keyspace));
    if (d->credentials.len)
        (void)snprintf(out->credentials, sizeof out->credentials, "%.*s", STR_ARG(d->credentials));
}

static bool parse(const struct core_definition *d, struct cache_link *out)
{
    struct link_definition link;
    struct problem problem;

    if (!d->owner.len || !link_parse(d->text, &link, &problem) || link.mode != &link_mode_bucket ||
        (link.phase != LINK_STARTING && link.phase != LINK_ACTIVE))
        return false;
    describe(&link, core_definition_keyspace(d->id), d->changed, out);
    return true;
}

/* ---- The mode ---- */

static struct object_caches *caches_of(const struct job *job)
{
    return objects_caches(node_objects(job->door->node));
}

/* `source` may be NULL. */
static bool run_task(struct job *job, const struct link *l, enum cache_task_kind kind,
                     struct link_side *source)
{
    struct cache_link link;

    if (job->is_cancelled) return job_sleep(job, 0);
    describe(&l->definition, l->keyspace, l->epoch, &link);
    struct cache_task *task = cache_task_start(caches_of(job), kind, &link);
    while (!task->has_ended && job_sleep(job, LINK_POLL)) {
    }
    bool ok = task->has_ended &&
              (!task->error[0] || job_fail(job, "%s %s", task->error_name, task->error));
    if (source) *source = (struct link_side){task->link.source.cluster, task->link.source.bucket};
    cache_task_release(task);
    return ok;
}

static bool check_keyspace(struct job *job, const struct core_keyspace *k, bool is_source)
{
    (void)is_source;
    return core_is_bucket(k) || job_fail(job, "ERR the cache of a bucket must be a bucket");
}

static bool probe(struct job *job, const struct link *l, struct link_greeting *out)
{
    *out = (struct link_greeting){0};
    return run_task(job, l, CACHE_TASK_PROBE, &out->side);
}

static bool check_data(struct job *job, const struct link *l)
{
    return run_task(job, l, CACHE_TASK_FENCE, NULL);
}

static bool stop(struct job *job, struct link *l, const struct link_cursor *next)
{
    return run_task(job, l, CACHE_TASK_CLEAR, NULL) && link_commit(job, l, NULL, next);
}

/* False: the latest round has failed. No round has ended if next->current_ms stays 0. */
static bool observe(struct link_runner *r, struct link_cursor *next)
{
    struct job *job = &r->job;
    const struct core_definition *d = core_bucket_link(job_map(job), r->link.keyspace);
    struct object_cache *c = d ? object_cache_open(caches_of(job), d) : NULL;

    if (!c) return job_fail(job, "TRYAGAIN the bucket's link is changing");
    object_cache_tidy(c);
    bool ok = !c->error[0] || job_fail(job, LINK_ERROR "%s", c->error);
    *next = (struct link_cursor){
        .stage = LINK_FOLLOWING, .scan = (u32)c->resets, .changes = c->changes};
    if (c->current_at)
        next->current_ms = next->contact_ms =
            job_time_ms(job) -
            (i64)((u64_max(job_now(job), c->current_at) - c->current_at) / NANOS_MS);
    object_cache_close(c);
    return ok;
}

static bool step(struct link_runner *r)
{
    struct link_cursor next = {0};

    if (!observe(r, &next)) return false;
    if (!next.current_ms) return job_sleep(&r->job, LINK_POLL);
    if (r->link.definition.phase == LINK_STARTING)
        return link_define(&r->job, &r->link, LINK_ACTIVE);
    return link_commit(&r->job, &r->link, NULL, &next) && job_sleep(&r->job, NANOS_SEC);
}

const struct link_mode link_mode_bucket = {.name = "cache",
                                           .kind = CORE_LINK,
                                           .check_keyspace = check_keyspace,
                                           .probe = probe,
                                           .check_data = check_data,
                                           .step = step,
                                           .stop = stop};

/* ---- The service ---- */

static void *make(struct node *n, u32 kind)
{
    struct object_caches *set = mem_alloc(sizeof *set);

    object_caches_init(set, &(struct object_caches_config){.self = node_self(n),
                                                           .objects = node_objects(n),
                                                           .stream_kind = kind,
                                                           .parse = parse});
    return set;
}

/* The Redis and S3 frontends are freed first, and have cancelled their jobs and requests. */
static void free_caches(void *service)
{
    object_caches_done(service);
    mem_free(service);
}

static void on_event(void *service, const struct env_event *event)
{
    outbound_on_event(&((struct object_caches *)service)->connections, event);
}

static void flush(void *service)
{
    outbound_flush(&((struct object_caches *)service)->connections);
}
static nanos deadline(const void *service)
{
    return outbound_deadline(&((const struct object_caches *)service)->connections);
}
void link_buckets_put_metrics(const void *service, struct buf *out)
{
    object_caches_put_metrics(service, out);
}

const struct door_ops link_buckets_service = {
    .make = make, .free = free_caches, .on_event = on_event, .flush = flush, .deadline = deadline};
