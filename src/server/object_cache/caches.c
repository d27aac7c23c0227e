/* The caches of a node, their lifetimes, and their metrics. */
#include "server/object_cache/cache_internal.h"

#include "server/object_cache/connection.h"
#include "server/self/metric.h"

void object_caches_init(struct object_caches *set, const struct object_caches_config *config)
{
    *set = (struct object_caches){.config = *config};
    list_init(&set->caches);
    list_init(&set->tasks);
    connections_init(set);
    objects_set_caches(config->objects, set);
}

/* A follower waits for the evictor before it ends, so the list leads to both. */
void object_caches_done(struct object_caches *set)
{
    for (struct list *at; (at = list_first(&set->caches));) {
        struct object_cache *c = CONTAINER_OF(at, struct object_cache, in_set);
        coroutine_cancel(c->evictor ? c->evictor : c->follower);
    }
    for (struct list *at; (at = list_first(&set->tasks));)
        coroutine_cancel(CONTAINER_OF(at, struct cache_task, in_set)->co);
    outbound_done(&set->connections);
    objects_set_caches(set->config.objects, NULL);
}

static struct object_cache *find_or_start(struct object_caches *set, const struct cache_link *link)
{
    LIST_EACH(at, &set->caches)
    {
        struct object_cache *c = CONTAINER_OF(at, struct object_cache, in_set);
        if (c->link.token == link->token && c->link.bucket == link->bucket) return c;
    }
    struct object_cache *c = mem_zalloc(sizeof *c);
    c->set = set;
    c->link = *link;
    c->users = 1; /* the follower */
    c->follower = objects_start(set->config.objects, cache_follow, c);
    list_push(&set->caches, &c->in_set);
    return c;
}

struct object_cache *object_cache_open(struct object_caches *set, const struct core_definition *d)
{
    struct cache_link link;

    if (!set || !set->config.parse(d, &link)) return NULL;
    struct object_cache *c = find_or_start(set, &link);
    c->users++;
    c->used_at = set->config.self->now;
    return c;
}

void object_cache_close(struct object_cache *c)
{
    if (c && !--c->users) mem_free(c);
}

void object_caches_put_metrics(const struct object_caches *set, struct buf *out)
{
    const struct object_cache_stats *n = &set->stats;
    u64 bytes = 0;

    for (const struct list *at = set->caches.next; at != &set->caches; at = at->next) {
        const struct object_cache *c = CONTAINER_OF(at, struct object_cache, in_set);
        bytes += c->measured_bytes + c->added_bytes;
    }
    metric_counter(out, "link_object_hits_total", "Reads that a cache of objects has answered.",
                   n->hits);
    metric_counter(out, "link_object_offline_hits_total",
                   "Of those, the reads that offline=serve has allowed beyond stale=.",
                   n->offline_hits);
    metric_counter(out, "link_object_misses_total", "Reads that have fetched their object.",
                   n->misses);
    metric_counter(out, "link_object_fills_total", "Fetched objects that a cache has stored.",
                   n->fills);
    metric_counter(out, "link_object_cancelled_fills_total",
                   "Fetched objects that were not stored, because their lease was gone.",
                   n->cancelled_fills);
    metric_counter(out, "link_object_passed_total",
                   "Writes, pages of listings and other requests that went to a source.",
                   n->passed);
    metric_counter(out, "link_object_invalidations_total",
                   "Changed names that this node has received from sources.", n->invalidations);
    metric_counter(out, "link_object_resets_total",
                   "Times that this node has begun a cache of objects anew.", n->resets);
    metric_counter(out, "link_object_evictions_total",
                   "Entries that this node has removed to keep within size=.", n->evictions);
    metric_gauge(out, "link_object_bytes",
                 "The size of the caches of objects, as this node last measured and filled them.",
                 bytes);
    metric_gauge(out, "link_object_connections", "Connections to the S3 ports of other clusters.",
                 set->connections.count);
}
