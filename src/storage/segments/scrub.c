/* The scrubber reads every extent of every replica at a fixed rate, so that damage in data that
 * nobody reads is found while other replicas still have a good copy. */
#include "storage/segments/segments_internal.h"

#define STEP_BYTES     MIB
#define STEP_BYTES_MIN (64 * KIB) /* what a step counts as at least: it costs a seek */
#define SCRUB_STREAM   (UINT64_MAX - 1)
#define FIRST_AFTER    (60 * NANOS_SEC) /* a start has more urgent reads */

struct scrub_step {
    struct segment_task task;
    struct segments *segments;
    struct slice slice;
};

void scrub_init(struct segment_pool *pool)
{
    const struct segment_pool_options *o = &pool->options;

    pool->scrub.next_at = o->scrub_bytes_per_s ? pool->now + u64_min(FIRST_AFTER, o->scrub_every)
                                               : NANOS_NEVER;
}

struct segment_scrub segment_pool_scrubbed(const struct segment_pool *pool)
{
    return pool->scrub.at;
}

void segment_pool_resume_scrub(struct segment_pool *pool, struct segment_scrub at)
{
    pool->scrub.at = at;
}

static err run_step(struct segment_task *t)
{
    return slice_read(&CONTAINER_OF(t, struct scrub_step, task)->slice);
}

static void on_step_done(struct segment_task *t, err result)
{
    struct scrub_step *step = CONTAINER_OF(t, struct scrub_step, task);
    struct segments *s = step->segments;
    struct segment_pool *pool = s->pool;
    u64 cost = u64_max(step->slice.bytes, u64_min(STEP_BYTES_MIN, pool->disk.extent_bytes));

    if (segment_error_is_damage(result)) segments_mark_damaged(s, step->slice.name.number, result);
    if (!result) pool->stats.scrubbed_bytes += step->slice.bytes;
    pool->scrub.at.offset = slice_end(&step->slice);
    pool->scrub.next_at = pool->now + cost * NANOS_SEC / pool->options.scrub_bytes_per_s;
    if (!--s->tasks) segments_wake(s); /* it may be waiting to be freed */
    slice_done(&step->slice);
    mem_free(step);
}

/* A round ends at the offset that the replica had reached when its turn came, because appends may
 * be faster than the scrubber. */
static bool start_step(struct segments *s)
{
    const struct segment_list *l = &s->list;
    struct segment_scrub *scrub = &s->pool->scrub.at;
    struct scrub_step step = {
        .task = {.run = run_step, .done = on_step_done, .stream = SCRUB_STREAM}, .segments = s};

    if (!scrub->end && l->count) scrub->end = l->files[l->count - 1].end;
    u32 at = segment_list_find(l, scrub->offset);
    for (; at < l->count && l->files[at].is_damaged; at++) scrub->offset = l->files[at].end;
    if (scrub->offset >= scrub->end) return false;
    if (!slice_init(&step.slice, s, scrub->offset, STEP_BYTES)) return false;
    struct scrub_step *started = mem_copy_of(&step, sizeof step);
    s->tasks++;
    s->pool->scrub.next_at = NANOS_NEVER;
    pool_submit_background(s->pool, &started->task);
    return true;
}

/* A beginning in the future comes from a clock that was wrong. */
static void begin_round_if_due(struct segment_pool *pool)
{
    u64 now_s = env_wall_us(pool->disk.env) / 1000000, began_s = pool->scrub.at.began_s;
    u64 due_s = began_s + u64_max(pool->options.scrub_every / NANOS_SEC, 1);

    if (began_s && began_s <= now_s && now_s < due_s)
        pool->scrub.next_at = pool->now + (due_s - now_s) * NANOS_SEC;
    else
        pool->scrub.at = (struct segment_scrub){.began_s = now_s, .part = 1};
}

static struct segments *next_replica(struct segment_pool *pool)
{
    struct segments *next = NULL;

    LIST_EACH(l, &pool->replicas)
    {
        struct segments *s = CONTAINER_OF(l, struct segments, link);
        if (s->list.count && s->part >= pool->scrub.at.part && (!next || s->part < next->part))
            next = s;
    }
    return next;
}

static void move_to(struct segment_scrub *at, u64 part)
{
    if (at->part != part) *at = (struct segment_scrub){.began_s = at->began_s, .part = part};
}

void scrub_turn(struct segment_pool *pool)
{
    struct segment_scrub *at = &pool->scrub.at;

    if (pool->now >= pool->scrub.next_at && !at->part) begin_round_if_due(pool);
    while (pool->now >= pool->scrub.next_at) {
        struct segments *s = next_replica(pool);
        move_to(at, s ? s->part : 0);
        if (!s) {
            pool->stats.scrub_rounds++;
            pool->scrub.next_at = pool->now + NANOS_SEC;
        } else if (!start_step(s)) {
            move_to(at, s->part + 1);
        }
    }
}

nanos scrub_deadline(const struct segment_pool *pool) { return pool->scrub.next_at; }
