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

    pool->scrub.round = 1;
    pool->scrub.began = pool->now + u64_min(FIRST_AFTER, o->scrub_every);
    pool->scrub.next_at = o->scrub_bytes_per_s ? pool->scrub.began : NANOS_NEVER;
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
    s->scrub.offset = slice_end(&step->slice);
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
    struct scrub_step step = {
        .task = {.run = run_step, .done = on_step_done, .stream = SCRUB_STREAM}, .segments = s};

    if (!s->scrub.end && l->count) s->scrub.end = l->files[l->count - 1].end;
    u32 at = segment_list_find(l, s->scrub.offset);
    for (; at < l->count && l->files[at].is_damaged; at++) s->scrub.offset = l->files[at].end;
    if (s->scrub.offset >= s->scrub.end) return false;
    if (!slice_init(&step.slice, s, s->scrub.offset, STEP_BYTES)) return false;
    struct scrub_step *started = mem_copy_of(&step, sizeof step);
    s->tasks++;
    s->pool->scrub.next_at = NANOS_NEVER;
    segment_pool_submit(s->pool, &started->task);
    return true;
}

/* A replica that is done moves to the end of the pool's list, so the first is the current one. */
void scrub_turn(struct segment_pool *pool)
{
    while (pool->now >= pool->scrub.next_at) {
        struct segments *s = CONTAINER_OF(list_first(&pool->replicas), struct segments, link);
        if (s->scrub.round == pool->scrub.round) {
            pool->scrub.round++;
            pool->stats.scrub_rounds++;
            pool->scrub.began = u64_max(pool->scrub.began + pool->options.scrub_every,
                                        pool->now + 1);
            pool->scrub.next_at = pool->scrub.began;
        } else if (!start_step(s)) {
            s->scrub.round = pool->scrub.round;
            s->scrub.offset = s->scrub.end = 0;
            list_remove(&s->link);
            list_push(&pool->replicas, &s->link);
        }
    }
}

nanos scrub_deadline(const struct segment_pool *pool) { return pool->scrub.next_at; }
