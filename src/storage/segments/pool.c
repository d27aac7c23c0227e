/* See pool.h. The jobs and the cache. */
#include "storage/segments/segments_internal.h"
#include "runtime/env/owners.h"

#define BULK_JOBS_MAX 16 /* with the env at a time, whose queue has other users */

err segment_pool_open(struct env *env, const struct segment_pool_options *options,
                      struct segment_pool **out)
{
    struct segment_pool *pool = mem_zalloc(sizeof *pool);

    pool->disk = (struct segment_disk){env, options->keys, options->extent_bytes};
    pool->options = *options;
    pool->now = env_mono(env);
    pool->next_number = 1;
    list_init(&pool->replicas);
    list_init(&pool->waiting);
    list_init(&pool->running);
    list_init(&pool->cache);
    list_init(&pool->queues.idle);
    list_init(&pool->queues.starved);
    scrub_init(pool);
    err e = directory_open(pool);
    if (e)
        segment_pool_free(pool);
    else
        *out = pool;
    return e;
}

void segment_pool_keep_in_memory(struct segment_pool *pool)
{
    pool->options.dirty_bytes_max = UINT64_MAX;
}

static struct segment_task *task_at(struct list *l)
{
    return CONTAINER_OF(l, struct segment_task, link);
}

void segment_pool_stop(struct segment_pool *pool)
{
    struct list *l;

    if (!pool) return;
    pool->is_closing = true;
    while ((l = list_first(&pool->running)) || (l = list_first(&pool->waiting))) {
        list_remove(l);
        task_at(l)->done(task_at(l), ERR_CANCELLED);
    }
}

void segment_pool_free(struct segment_pool *pool)
{
    if (!pool) return;
    segment_pool_stop(pool);
    assert(list_is_empty(&pool->replicas));
    directory_done(pool);
    mem_free(pool);
}

const struct segment_disk *segment_pool_disk(const struct segment_pool *pool)
{
    return &pool->disk;
}
u64 segment_pool_new_number(struct segment_pool *pool) { return pool->next_number++; }

const struct segment_pool_stats *segment_pool_stats(const struct segment_pool *pool)
{
    return &pool->stats;
}

/* ---- jobs ---- */

static void run_task(struct env_job *job)
{
    struct segment_task *t = CONTAINER_OF(job, struct segment_task, job);
    job->result = t->run(t);
}

static void prepare_job(struct segment_pool *pool, struct segment_task *t, bool is_read)
{
    t->job = (struct env_job){
        .run = run_task, .owner = pool, .stream = t->stream, .is_read = is_read};
    list_init(&t->job.link);
    owners_charge_job(pool->disk.env, &t->job);
}

static void submit_waiting(struct segment_pool *pool)
{
    struct list *l;

    while (!pool->is_closing && pool->bulk_count < BULK_JOBS_MAX &&
           (l = list_first(&pool->waiting))) {
        if (env_job_submit_bulk(pool->disk.env, &task_at(l)->job)) return;
        list_remove(l);
        list_push(&pool->running, l);
        pool->bulk_count++;
    }
}

void segment_pool_submit(struct segment_pool *pool, struct segment_task *t)
{
    prepare_job(pool, t, false);
    list_push(&pool->waiting, &t->link);
    submit_waiting(pool);
}

void pool_submit_background(struct segment_pool *pool, struct segment_task *t)
{
    prepare_job(pool, t, false);
    t->job.charged_to = OWNER_BACKGROUND;
    t->job.weight = OWNER_WEIGHT_BACKGROUND;
    list_push(&pool->waiting, &t->link);
    submit_waiting(pool);
}

void pool_submit_read(struct segment_pool *pool, struct segment_task *t)
{
    prepare_job(pool, t, true);
    list_push(&pool->running, &t->link);
    env_job_submit(pool->disk.env, &t->job);
}

void segment_pool_on_job(struct segment_pool *pool, struct env_job *job)
{
    struct segment_task *t = CONTAINER_OF(job, struct segment_task, job);

    pool->now = env_mono(pool->disk.env);
    pool->bulk_count -= !job->is_read;
    list_remove(&t->link);
    t->done(t, job->result);
    submit_waiting(pool);
}

/* ---- the cache: first in, first out, because readers of a log move on ---- */

void pool_cache(struct segment_pool *pool, struct block *b)
{
    list_push(&pool->cache, &b->age);
    pool->stats.cache_bytes += sizeof *b + b->cap;
}

void pool_uncache(struct segment_pool *pool, struct block *b)
{
    if (list_is_empty(&b->age)) return;
    list_remove(&b->age);
    pool->stats.cache_bytes -= sizeof *b + b->cap;
}

static void evict(struct segment_pool *pool)
{
    struct list *l;

    while (pool->stats.cache_bytes + pool->loads.bytes > pool->options.cache_bytes_max &&
           (l = list_first(&pool->cache))) {
        struct block *b = CONTAINER_OF(l, struct block, age);
        if (b->is_loaded)
            load_evict(b);
        else
            queue_evict(b->owner, b->end);
    }
}

/* ---- turns ---- */

void segment_pool_turn(struct segment_pool *pool, nanos now)
{
    pool->now = now;
    directory_turn(pool);
    submit_waiting(pool);
    if (list_is_empty(&pool->replicas)) return;
    queues_turn(pool);
    evict(pool);
    scrub_turn(pool);
    reseal_turn(pool);
}

nanos segment_pool_deadline(const struct segment_pool *pool)
{
    if (directory_has_work(pool)) return pool->now;
    if (list_is_empty(&pool->replicas)) return NANOS_NEVER;
    return u64_min(queues_deadline(pool), u64_min(scrub_deadline(pool), reseal_deadline(pool)));
}
