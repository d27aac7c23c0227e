/* Invalidations, and the bound on the age of a hit. Each node that uses a cache runs rounds. A round
 * notes the time, asks the source for the changes after the stored cursor, and removes their entries.
 * The cache then has nothing that was replaced before that time. Only this node's monotonic clock is
 * involved.
 *
 * The progress is stored after the removals, so each stored progress is true for ever. Nodes may
 * therefore overwrite each other's, which only repeats some work. */
#include "server/object_cache/cache_internal.h"

#include "model/core/buckets.h"

#include <stdio.h>

#define ROUNDS_PER_BOUND 4
#define INTERVAL_MAX     NANOS_SEC
#define IDLE_LIFE        (10 * NANOS_SEC) /* and stale= */
#define PATIENCE         NANOS_SEC        /* of a read, from the start of a round */
#define POLL             (2 * NANOS_MS)

struct round {
    struct object_cache *cache;
    struct coroutine *co;
    struct bucket_answer stored;
    struct cache_progress progress;
    struct remote_call remote;
};

static bool check(struct round *r, enum bucket_status status)
{
    if (status)
        (void)snprintf(r->cache->error, sizeof r->cache->error, "the cache's own bucket fails: %s",
                       bucket_status_text(status));
    return !status;
}

/* What this node has confirmed holds for one generation only. */
static void adopt_progress(struct object_cache *c, const struct cache_progress *progress)
{
    if (c->generation != progress->generation) c->current_at = 0;
    c->generation = progress->generation;
    c->changes = progress->changes;
    c->resets = progress->resets;
}

static bool read_progress(struct round *r)
{
    struct bucket_request request = {.op = BUCKET_GET_CONFIG, .number = BUCKET_CONFIG_CACHE};
    const struct cache_link *link = &r->cache->link;

    if (!check(r, cache_ask(r->co, link, request, &r->stored))) return false;
    if (!cache_progress_decode(r->stored.reply.record, &r->progress) ||
        r->progress.token != link->token)
        r->progress = (struct cache_progress){.token = link->token};
    return true;
}

u64 object_cache_position(struct object_cache *c, struct coroutine *co, str name)
{
    struct round r = {.cache = c, .co = co};

    (void)read_progress(&r);
    struct reader cursor = reader_of(r.progress.cursor);
    u64 position = cache_position_at(&cursor, name);
    bucket_answer_done(&r.stored);
    return position;
}

static bool write_progress(struct round *r)
{
    struct bucket_request request = {.op = BUCKET_SET_CONFIG, .number = BUCKET_CONFIG_CACHE};
    struct buf record = {0};

    cache_progress_append(&r->progress, &record);
    request.record = buf_str(&record);
    bool is_stored = str_equal(request.record, r->stored.reply.record) ||
                     check(r, cache_ask(r->co, &r->cache->link, request, NULL));
    buf_done(&record);
    if (is_stored) adopt_progress(r->cache, &r->progress);
    return is_stored;
}

bool cache_fetch_changes(struct remote_call *call, str cursor, struct cache_changes *out)
{
    struct remote_request request = {.method = STR("POST"),
                                     .query = STR("quorate-link=changes"),
                                     .body = cursor,
                                     .is_upkeep = true};

    if (remote_ask(call, &request) ||
        remote_read_all(call, CACHE_CURSOR_BYTES_MAX + CACHE_NAMES_BYTES_MAX + KIB))
        return false;
    return cache_changes_decode(buf_str(&call->body), out) || !remote_fail_malformed(call);
}

/* A new generation empties the cache at once. Its fills all begin after the source has given the
 * cursor, so none misses an invalidation. */
static void reset(struct round *r)
{
    struct env *env = r->cache->set->config.self->env;

    if (r->progress.generation && MUTANT(object_cache_survives_loss)) return;
    if (r->progress.generation)
        env_log(env, LOG_WARN, "a link has lost its position bucket=%u", r->cache->link.bucket);
    r->progress.generation = env_random(env) | 1;
    r->progress.resets++;
    r->cache->set->stats.resets++;
}

static bool invalidate(struct round *r, str names)
{
    struct reader rest = reader_of(names);

    for (str name; cache_name_next(&rest, &name);) {
        if (!check(r, cache_invalidate(r->co, &r->cache->link, name))) return false;
        r->progress.changes++;
        r->cache->set->stats.invalidations++;
    }
    return true;
}

static bool catch_up(struct round *r)
{
    struct cache_changes changes;

    if (!read_progress(r)) return false;
    adopt_progress(r->cache, &r->progress);
    if (!cache_fetch_changes(&r->remote, r->progress.cursor, &changes)) {
        memcpy(r->cache->error, r->remote.error, sizeof r->cache->error);
        return false;
    }
    if (MUTANT(object_cursor_precedes_invalidation) && !changes.is_lost) {
        r->progress.cursor = changes.cursor;
        return write_progress(r) && invalidate(r, changes.names);
    }
    if (changes.is_lost || !r->progress.generation)
        reset(r);
    else if (!invalidate(r, changes.names))
        return false;
    r->progress.cursor = changes.cursor;
    return write_progress(r);
}

static void run_round(struct object_cache *c, struct coroutine *co)
{
    struct round r = {.cache = c, .co = co};

    c->round_at = u64_max(coroutine_now(co), 1);
    remote_init(&r.remote, co, c->set, &c->link);
    if (catch_up(&r)) {
        c->current_at = MUTANT(object_bound_from_end_of_round) ? coroutine_now(co) : c->round_at;
        c->error[0] = 0;
    }
    c->round_at = 0;
    remote_done(&r.remote);
    bucket_answer_done(&r.stored);
}

static bool is_defined(const struct object_cache *c, const struct coroutine *co)
{
    const struct core *map = objects_map(co);
    const struct core_definition *d = map ? core_bucket_link(map, c->link.bucket) : NULL;
    struct cache_link now;

    return d && c->set->config.parse(d, &now) && now.token == c->link.token;
}

static bool is_needed(const struct object_cache *c, const struct coroutine *co)
{
    return c->evictor ||
           (coroutine_now(co) < c->used_at + IDLE_LIFE + c->link.stale && is_defined(c, co));
}

void cache_follow(struct coroutine *co, void *cache)
{
    struct object_cache *c = cache;
    nanos interval = u64_min(c->link.stale / ROUNDS_PER_BOUND, INTERVAL_MAX);

    do {
        run_round(c, co);
    } while (coroutine_sleep(co, interval) && is_needed(c, co));
    c->follower = NULL;
    list_remove(&c->in_set);
    object_cache_close(c);
}

/* An eighth of the bound covers a slow clock, as in leases. The clock is read afresh, because the
 * request may have arrived after this iteration began. */
static bool is_fresh(const struct object_cache *c)
{
    nanos now = env_mono(c->set->config.self->env);

    return c->current_at && (now < c->current_at + c->link.stale - c->link.stale / 8 ||
                             MUTANT(object_hit_ignores_feed));
}

bool object_cache_await_fresh(struct object_cache *c, struct coroutine *co)
{
    nanos until = (c->round_at ? c->round_at : coroutine_now(co)) + PATIENCE;

    while (!is_fresh(c))
        if (c->error[0] || coroutine_now(co) >= until || !coroutine_sleep(co, POLL)) return false;
    return true;
}
