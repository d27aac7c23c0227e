/* The size limit. A scan measures the entries by the time of their latest use, and a second scan
 * removes the oldest. A node scans after filling a sixteenth of the limit, so a fill pays for about
 * sixteen listed rows. Nodes that scan at the same time choose nearly the same entries. */
#include "server/object_cache/cache_internal.h"

#include "base/histogram.h"

#define ENTRY_BYTES  (4 * KIB) /* an entry counts as its object's size plus this */
#define AGE_UNIT_US  100000    /* the histogram then covers some months */
#define INTERVAL_MIN (30 * NANOS_SEC)
#define IDLE_FACTOR  100 /* the least ratio of the interval to the duration of the latest scan */

struct eviction {
    struct object_cache *cache;
    struct coroutine *co;
    u64 now_us; /* of the first page */
    u64 bytes, bytes_by_age[HISTOGRAM_BUCKETS];
    u32 cutoff;           /* an age; all older entries are removed */
    u64 excess_at_cutoff; /* the bytes to remove among the entries of the age `cutoff` */
};

static u32 age_of(const struct eviction *e, const struct cache_entry *entry)
{
    return histogram_bucket((e->now_us - u64_min(entry->local.modified_us, e->now_us)) /
                            AGE_UNIT_US);
}

static u64 bytes_of(const struct cache_entry *entry) { return entry->local.size + ENTRY_BYTES; }

/* The first scan also removes the entries of other generations, and the leases of dead fills. */
static enum bucket_status measure(void *context, const struct bucket_entry *listed, u64 now_us)
{
    struct eviction *e = context;
    struct cache_entry entry;

    if (!e->now_us) e->now_us = now_us;
    if (!cache_entry_decode(listed->record, &entry)) return BUCKET_OK;
    if (entry.generation != e->cache->generation ||
        (entry.kind == CACHE_LEASE && now_us > entry.local.modified_us + 12 * CACHE_LEASE_US))
        return cache_remove_entry(e->co, &e->cache->link, listed->name, &entry.local.version);
    if (entry.kind == CACHE_LEASE) return BUCKET_OK;
    e->bytes += bytes_of(&entry);
    e->bytes_by_age[age_of(e, &entry)] += bytes_of(&entry);
    return BUCKET_OK;
}

static void choose_cutoff(struct eviction *e, u64 excess)
{
    for (e->cutoff = HISTOGRAM_BUCKETS - 1; e->cutoff && e->bytes_by_age[e->cutoff] < excess;)
        excess -= e->bytes_by_age[e->cutoff--];
    e->excess_at_cutoff = excess;
}

static enum bucket_status evict(void *context, const struct bucket_entry *listed, u64 now_us)
{
    struct eviction *e = context;
    struct cache_entry entry;

    (void)now_us;
    if (!cache_entry_decode(listed->record, &entry) || entry.kind == CACHE_LEASE) return BUCKET_OK;
    u32 age = age_of(e, &entry);
    if (age < e->cutoff || (age == e->cutoff && !e->excess_at_cutoff)) return BUCKET_OK;
    if (age == e->cutoff) e->excess_at_cutoff -= u64_min(e->excess_at_cutoff, bytes_of(&entry));
    e->bytes -= u64_min(e->bytes, bytes_of(&entry));
    e->cache->set->stats.evictions++;
    return cache_remove_entry(e->co, &e->cache->link, listed->name, &entry.local.version);
}

static bool scan(struct object_cache *c, struct coroutine *co)
{
    struct eviction e = {.cache = c, .co = co};
    u64 added = c->added_bytes, generation = c->generation, most = c->link.bytes_max;
    nanos began = coroutine_now(co);

    if (cache_scan(co, &c->link, BUCKET_OBJECTS, measure, &e)) return false;
    if (e.bytes > most) {
        choose_cutoff(&e, e.bytes - (most - most / 16));
        if (cache_scan(co, &c->link, BUCKET_OBJECTS, evict, &e)) return false;
    }
    c->measured_generation = generation;
    c->measured_bytes = e.bytes;
    c->added_bytes -= added;
    c->measure_at = coroutine_now(co) +
                    u64_max(INTERVAL_MIN, IDLE_FACTOR * (coroutine_now(co) - began));
    return true;
}

/* Only a scan shows the fills of other nodes, so scans also run at an interval. */
static bool is_due(const struct object_cache *c)
{
    u64 most = c->link.bytes_max;

    return c->generation &&
           (c->measured_generation != c->generation || c->measured_bytes + c->added_bytes > most ||
            c->added_bytes > most / 16 || c->set->config.self->now >= c->measure_at);
}

static void run_evictor(struct coroutine *co, void *cache)
{
    struct object_cache *c = cache;
    bool ok = true;

    while (ok && is_due(c)) ok = scan(c, co);
    if (!ok) (void)coroutine_sleep(co, NANOS_SEC);
    c->evictor = NULL;
}

void object_cache_tidy(struct object_cache *c)
{
    if (c->follower && !c->evictor && is_due(c))
        c->evictor = objects_start(c->set->config.objects, run_evictor, c);
}

void object_cache_note_entry(struct object_cache *c, u64 object_bytes)
{
    c->added_bytes += object_bytes + ENTRY_BYTES;
    object_cache_tidy(c);
}

bool object_cache_has_room(struct object_cache *c)
{
    object_cache_tidy(c);
    return c->measured_bytes + c->added_bytes + c->filling_bytes <=
           c->link.bytes_max + c->link.bytes_max / 4;
}

bool object_cache_begin_fill(struct object_cache *c, u64 object_bytes)
{
    if (!object_cache_has_room(c)) return false;
    c->filling_bytes += object_bytes;
    return true;
}

void object_cache_end_fill(struct object_cache *c, u64 object_bytes)
{
    assert(c->filling_bytes >= object_bytes);
    c->filling_bytes -= object_bytes;
}
