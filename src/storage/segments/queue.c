/* The newest batches of a replica, on their way to the disk. Appends fill blocks; one job at a time
 * writes all blocks that were there when it began. A written block stays as the cache of the tail if
 * somebody reads this replica.
 *
 *     blocks   [ written, cached | being written | filling ]
 *                                ^ clean         ^ sealed
 *
 * A file keeps its descriptor from a write to the next sync, so that the kernel cannot forget an
 * error of the write-back. Beyond the pool's bound on descriptors the job syncs at once. */
#include "storage/segments/segments_internal.h"

#define BLOCK_BYTES (128 * KIB)
#define RETRY_AFTER NANOS_SEC

struct output { /* a file that takes batches, or has some that are not synced */
    struct list link;
    struct segment_writer writer; /* the job's, while one runs */
    struct queue_progress written;
    u32 unwritten;       /* blocks */
    bool has_descriptor; /* as counted by the pool */
    bool is_unsynced;
    bool is_closed;  /* it takes no more batches */
    bool is_dropped; /* its batches need not be written, */
    bool is_frozen;  /* unless the running checkpoint lists it */
};

struct appended {
    struct block block;
    struct output *output; /* NULL once it is written, or need not be */
    u32 position;
    struct queue_progress progress; /* of its file once it is written */
};

struct step { /* of a job */
    struct output *output;
    const struct appended *block; /* NULL: sync */
};

struct queue {
    struct segments *segments;
    struct list link; /* in the pool's idle or starved queues */
    struct list outputs;
    struct output *open; /* the last of them, if it takes batches */
    struct appended **blocks;
    u32 count, cap, clean, sealed;
    u64 filling_bytes;
    u32 block_bytes; /* of the last sealed block: a guess at the next */
    bool lacks_space;
    bool wants_sync; /* for a checkpoint, and no job has begun for it */
    err synced;

    struct segment_task task;
    bool is_running, is_for_sync, is_forgotten;
    struct step *steps;
    u32 step_count, step_cap, steps_done;
    u64 writing_bytes;
};

static struct segment_pool *pool_of(const struct queue *q) { return q->segments->pool; }
static struct output *output_at(struct list *l) { return CONTAINER_OF(l, struct output, link); }

/* ---- files ---- */

static struct queue *queue_new(struct segments *s)
{
    struct queue *q = mem_zalloc(sizeof *q);

    q->segments = s;
    list_init(&q->link);
    list_init(&q->outputs);
    return q;
}

u32 queue_open_file(struct segments *s, u64 number)
{
    if (!s->queue) s->queue = queue_new(s);
    struct output *o = mem_zalloc(sizeof *o);

    assert(!s->queue->open);
    segment_writer_init(&o->writer, &s->pool->disk, segments_name(s, number), s->replica);
    list_push(&s->queue->outputs, &o->link);
    s->queue->open = o;
    return o->writer.index.key_id;
}

bool queue_has_open_file(const struct segments *s) { return s->queue && s->queue->open; }

static void output_free(struct queue *q, struct output *o)
{
    pool_of(q)->stats.open_files -= o->has_descriptor;
    segment_writer_done(&o->writer);
    list_remove(&o->link);
    mem_free(o);
}

static bool is_abandoned(const struct output *o)
{
    return o->is_dropped && (!o->is_frozen || MUTANT(dropped_segment_not_written));
}

static void free_finished_outputs(struct queue *q)
{
    if (q->is_running) return;
    LIST_EACH_SAFE(l, &q->outputs)
    {
        struct output *o = output_at(l);
        if (o->is_closed && !o->unwritten && (!o->is_unsynced || is_abandoned(o)))
            output_free(q, o);
    }
}

void queue_close_file(struct segments *s)
{
    s->queue->open->is_closed = true;
    s->queue->open = NULL;
    free_finished_outputs(s->queue);
}

static struct output *output_numbered(const struct segments *s, u64 number)
{
    if (!s->queue) return NULL;
    LIST_EACH(l, &s->queue->outputs)
    {
        if (output_at(l)->writer.name.number == number) return output_at(l);
    }
    return NULL;
}

void queue_drop_file(struct segments *s, u64 number)
{
    struct output *o = output_numbered(s, number);

    if (!o) return;
    o->is_dropped = true;
    if (o == s->queue->open) queue_close_file(s);
}

const struct queue_progress *queue_progress(const struct segments *s, u64 number)
{
    const struct output *o = output_numbered(s, number);
    return o ? &o->written : NULL;
}

/* ---- blocks ---- */

static void block_resize(struct segment_pool *pool, struct block *b, size_t cap)
{
    b->data = mem_resize(b->data, cap);
    pool->stats.dirty_bytes += cap - b->cap;
    b->cap = (u32)cap;
}

static struct appended *block_with_room(struct queue *q, size_t bytes, u64 position, u64 from)
{
    struct appended *a = q->count > q->sealed ? q->blocks[q->count - 1] : NULL;

    if (!a || a->output != q->open || a->block.len + bytes > BLOCK_BYTES) {
        if (a) q->block_bytes = a->block.len;
        a = mem_zalloc(sizeof *a);
        a->block = (struct block){.owner = q->segments, .first = from};
        list_init(&a->block.age);
        a->output = q->open;
        a->position = (u32)position;
        q->open->unwritten++;
        q->blocks = mem_grow(q->blocks, q->count, &q->cap, sizeof(struct appended *));
        q->blocks[q->count++] = a;
    }
    size_t needed = a->block.len + bytes;
    if (needed > a->block.cap) {
        size_t guess = size_max(2 * (size_t)a->block.len, q->block_bytes);
        block_resize(pool_of(q), &a->block, size_max(needed, size_min(guess, BLOCK_BYTES)));
    }
    return a;
}

void queue_append(struct segments *s, const struct segment_file *f, const struct segment_batch *b,
                  u64 from)
{
    struct queue *q = s->queue;
    size_t bytes = b->head.len + b->body.len;
    struct appended *a = block_with_room(q, bytes, SEGMENT_HEADER_BYTES + f->bytes - bytes, from);

    mem_copy(a->block.data + a->block.len, b->head.at, b->head.len);
    mem_copy(a->block.data + a->block.len + b->head.len, b->body.at, b->body.len);
    a->block.len += (u32)bytes;
    a->block.end = b->end;
    a->progress = (struct queue_progress){f->count, f->extents[f->count - 1]};
    q->filling_bytes += bytes;
    if (!q->is_running && list_is_empty(&q->link)) list_push(&s->pool->queues.idle, &q->link);
}

const struct block *queue_find(const struct segments *s, u64 offset)
{
    const struct queue *q = s->queue;
    u32 at;

    if (!q) return NULL;
    LOWER_BOUND(at, q->count, q->blocks[at]->block.end <= offset);
    return at < q->count && q->blocks[at]->block.first <= offset ? &q->blocks[at]->block : NULL;
}

static void block_free(struct segment_pool *pool, struct appended *a)
{
    pool_uncache(pool, &a->block);
    mem_free(a->block.data);
    mem_free(a);
}

void queue_evict(struct segments *s, u64 offset)
{
    struct queue *q = s->queue;
    u32 gone = 0;

    while (q && gone < q->clean && q->blocks[gone]->block.first < offset)
        block_free(s->pool, q->blocks[gone++]);
    if (!gone) return;
    memmove(q->blocks, q->blocks + gone, (q->count - gone) * sizeof(struct appended *));
    q->count -= gone;
    q->clean -= gone;
    q->sealed -= gone;
}

/* Blocks become clean in their order, because the cache evicts them in that order. */
static void pass_clean_blocks(struct queue *q)
{
    struct segments *s = q->segments;

    for (; q->clean < q->sealed && !q->blocks[q->clean]->output; q->clean++) {
        s->pool->stats.dirty_bytes -= q->blocks[q->clean]->block.cap;
        pool_cache(s->pool, &q->blocks[q->clean]->block);
    }
    if (s->pool->now >= s->load.used_until) queue_evict(s, UINT64_MAX);
}

static void block_settle(struct appended *a)
{
    a->output->unwritten--;
    a->output = NULL;
}

/* From here on the blocks are constant, so that a worker may read them. */
static void seal_blocks(struct queue *q)
{
    for (; q->sealed < q->count; q->sealed++) {
        struct block *b = &q->blocks[q->sealed]->block;
        if (b->len < b->cap / 2) block_resize(pool_of(q), b, b->len);
    }
    if (q->filling_bytes) q->block_bytes = (u32)u64_min(q->filling_bytes, BLOCK_BYTES);
    q->filling_bytes = 0;
    for (u32 i = q->clean; i < q->sealed; i++)
        if (q->blocks[i]->output && is_abandoned(q->blocks[i]->output)) block_settle(q->blocks[i]);
    pass_clean_blocks(q);
}

/* ---- the job ---- */

static err run_steps(struct segment_task *t)
{
    struct queue *q = CONTAINER_OF(t, struct queue, task);

    for (; q->steps_done < q->step_count; q->steps_done++) {
        const struct step *step = &q->steps[q->steps_done];
        const struct appended *a = step->block;
        struct segment_writer *w = &step->output->writer;
        err e = a ? segment_writer_write_at(w, a->position, str_from(a->block.data, a->block.len))
                  : segment_writer_sync(w);
        if (e) return e;
    }
    return OK;
}

static void add_step(struct queue *q, struct output *o, const struct appended *block)
{
    q->steps = mem_grow(q->steps, q->step_count, &q->step_cap, sizeof *q->steps);
    q->steps[q->step_count++] = (struct step){o, block};
}

static void count_descriptor(struct segment_pool *pool, struct output *o, bool has_descriptor)
{
    pool->stats.open_files += (u64)has_descriptor - o->has_descriptor;
    o->has_descriptor = has_descriptor;
}

static void plan_output(struct queue *q, struct output *o)
{
    struct segment_pool *pool = pool_of(q);

    if (is_abandoned(o) || (!o->unwritten && !o->is_unsynced)) return;
    for (u32 i = q->clean; i < q->sealed; i++) {
        if (q->blocks[i]->output != o) continue;
        add_step(q, o, q->blocks[i]);
        q->writing_bytes += q->blocks[i]->block.cap;
    }
    bool may_stay_open = o->has_descriptor || pool->stats.open_files < pool->options.open_files_max;
    if (q->is_for_sync || o->is_closed || !may_stay_open)
        add_step(q, o, NULL);
    else
        count_descriptor(pool, o, true);
}

static void on_steps_done(struct segment_task *t, err result);

static void start_job(struct queue *q)
{
    struct segments *s = q->segments;

    assert(!q->is_running);
    list_remove(&q->link);
    seal_blocks(q);
    free_finished_outputs(q);
    q->is_for_sync = q->wants_sync;
    q->wants_sync = false;
    q->step_count = q->steps_done = 0;
    q->writing_bytes = 0;
    LIST_EACH(l, &q->outputs) { plan_output(q, output_at(l)); }
    if (!q->step_count) {
        if (q->is_for_sync) q->synced = OK;
        if (q->lacks_space || q->is_for_sync) segments_wake(s);
        q->lacks_space = false;
        return;
    }
    q->is_running = true;
    s->tasks++;
    s->pool->queues.writing_bytes += q->writing_bytes;
    q->task = (struct segment_task){.run = run_steps, .done = on_steps_done, .stream = s->part};
    segment_pool_submit(s->pool, &q->task);
}

static void note_steps(struct queue *q)
{
    struct segment_pool *pool = pool_of(q);

    for (const struct step *step = q->steps; step < q->steps + q->steps_done; step++) {
        struct appended *a = (struct appended *)step->block;
        step->output->is_unsynced = a != NULL;
        pool->stats.syncs += !a;
        if (!a) continue;
        pool->stats.written_bytes += a->block.len;
        step->output->written = a->progress;
        block_settle(a);
    }
    LIST_EACH(l, &q->outputs)
    {
        count_descriptor(pool, output_at(l), output_at(l)->writer.file != NULL);
    }
    pass_clean_blocks(q);
    free_finished_outputs(q);
}

static void note_result(struct queue *q, err result)
{
    struct segments *s = q->segments;
    struct segment_pool *pool = s->pool;
    bool lacks_space = result == ERR_NO_SPACE;

    if (result || q->is_for_sync || q->lacks_space) segments_wake(s);
    if (q->is_for_sync) q->synced = result;
    if (result && !lacks_space) s->failed = result;
    q->lacks_space = lacks_space;
    if (lacks_space && list_is_empty(&pool->queues.starved))
        pool->queues.retry_at = pool->now + RETRY_AFTER;
    if (lacks_space)
        list_push(&pool->queues.starved, &q->link);
    else if (!result && q->clean < q->count)
        list_push(&pool->queues.idle, &q->link);
}

static void queue_free(struct queue *q)
{
    struct segment_pool *pool = pool_of(q);

    for (u32 i = 0; i < q->count; i++) {
        if (i >= q->clean) pool->stats.dirty_bytes -= q->blocks[i]->block.cap;
        block_free(pool, q->blocks[i]);
    }
    LIST_EACH_SAFE(l, &q->outputs) { output_free(q, output_at(l)); }
    list_remove(&q->link);
    mem_free(q->blocks);
    mem_free(q->steps);
    mem_free(q);
}

/* The job may have created a file after the load had it deleted. */
static void end_forgotten(struct queue *q)
{
    struct segments *s = q->segments;

    LIST_EACH(l, &q->outputs)
    {
        struct segment_name name = output_at(l)->writer.name;
        if (!segments_file_numbered(s, name.number)) segment_pool_delete(s->pool, name);
    }
    queue_free(q);
}

static void on_steps_done(struct segment_task *t, err result)
{
    struct queue *q = CONTAINER_OF(t, struct queue, task);
    struct segments *s = q->segments;

    q->is_running = false;
    s->tasks--;
    s->pool->queues.writing_bytes -= q->writing_bytes;
    if (q->is_forgotten) {
        end_forgotten(q);
        return;
    }
    note_steps(q);
    note_result(q, result);
    queue_turn(s);
}

void queue_forget(struct segments *s)
{
    struct queue *q = s->queue;

    if (!q) return;
    queue_evict(s, UINT64_MAX);
    s->queue = NULL;
    q->is_forgotten = true;
    if (!q->is_running) queue_free(q);
}

/* ---- when to write ---- */

void queue_turn(struct segments *s)
{
    struct queue *q = s->queue;

    if (!q || q->is_running || s->failed) return;
    if (q->wants_sync || (q->filling_bytes >= s->pool->options.write_bytes && !q->lacks_space))
        start_job(q);
}

void queue_begin_sync(struct segments *s)
{
    struct queue *q = s->queue;

    if (!q) return;
    LIST_EACH(l, &q->outputs) { output_at(l)->is_frozen = !output_at(l)->is_dropped; }
    q->wants_sync = true;
    q->synced = ERR_WOULD_BLOCK;
    queue_turn(s);
}

err segments_synced(const struct segments *s)
{
    if (s->failed) return s->failed;
    return s->queue && !MUTANT(marker_before_segment_sync) ? s->queue->synced : OK;
}

void queue_end_sync(struct segments *s)
{
    if (!s->queue) return;
    LIST_EACH(l, &s->queue->outputs) { output_at(l)->is_frozen = false; }
    s->queue->synced = OK;
}

bool queue_release_dropped(struct segments *s)
{
    struct queue *q = s->queue;

    if (!q) return true;
    if (q->is_running || q->wants_sync) return false;
    seal_blocks(q);
    free_finished_outputs(q);
    return true;
}

bool segments_lacks_space(const struct segments *s) { return s->queue && s->queue->lacks_space; }

/* Blocks that find no space must not hold back the entry that would free some. A replica without
 * space takes no new writes, so what it applies meanwhile is bounded by its log. */
bool segments_is_full(const struct segments *s)
{
    const struct segment_pool *pool = s->pool;
    const struct queue *q = s->queue;

    if (LIKELY(pool->stats.dirty_bytes <= pool->options.dirty_bytes_max)) return false;
    if (list_is_empty(&pool->queues.starved) && pool->queues.writing_bytes) return true;
    return q && q->clean < q->count && !q->lacks_space;
}

static struct queue *queue_at(struct list *l) { return CONTAINER_OF(l, struct queue, link); }

void queues_turn(struct segment_pool *pool)
{
    struct list *l;

    while (pool->now >= pool->queues.retry_at && (l = list_first(&pool->queues.starved)))
        start_job(queue_at(l));
    while (pool->stats.dirty_bytes - pool->queues.writing_bytes >
               pool->options.dirty_bytes_max / 2 &&
           (l = list_first(&pool->queues.idle)))
        start_job(queue_at(l));
}

nanos queues_deadline(const struct segment_pool *pool)
{
    return list_is_empty(&pool->queues.starved) ? NANOS_NEVER : pool->queues.retry_at;
}
