/* Passes over settled files, for compaction and for a new key: one job for each slice. The last job
 * of a rewrite syncs the new file, which then replaces the old ones in the list. */
#include "storage/segments/segments_internal.h"

#define STEP_BYTES  (2 * MIB)
#define PASS_STREAM UINT64_MAX /* so that the replica's own writes do not wait behind it */

struct pass {
    struct segment_task task;
    struct segments *segments;
    struct segment_pass *user;
    u64 first, end; /* of its files */
    u64 created_ms, appended_ms;
    bool is_stale;
    bool is_finished; /* by the user's `finish` */
    struct slice slice;
    bool is_unreadable; /* the error is the slice's */
    struct segment_writer writer;
};

void pass_invalidate(struct segments *s, u64 first, u64 end)
{
    struct pass *p = s->pool->pass;

    if (p && p->segments == s && first < p->end && p->first < end) p->is_stale = true;
}

static bool has_writer(const struct segment_pass *user) { return user->rewrites || user->finish; }

static err run_step(struct segment_task *t)
{
    struct pass *p = CONTAINER_OF(t, struct pass, task);
    struct segment_writer *out = has_writer(p->user) ? &p->writer : NULL;
    const struct slice *x = &p->slice;

    err e = slice_read(&p->slice);
    p->is_unreadable = e != OK;
    for (u32 i = 0; i < x->count && !e; i++) {
        const u8 *at = x->data + (x->extents[i].position - x->extents[0].position);
        e = p->user->visit(p->user, &x->extents[i], str_from(at, x->extents[i].bytes), out);
    }
    bool is_last = slice_end(x) >= p->end;
    return !e && is_last && out && out->index.count ? segment_writer_sync(out) : e;
}

static err replace_files(struct pass *p)
{
    struct segment_file *f = &p->writer.index;

    f->created_ms = p->created_ms;
    f->appended_ms = p->appended_ms;
    p->segments->pool->stats.rewritten_bytes += f->bytes;
    return segments_replace(p->segments, p->first, p->end, f, f->count > 0);
}

static void end_pass(struct pass *p, err result)
{
    struct segments *s = p->segments;
    struct segment_pass *user = p->user;

    s->pool->pass = NULL;
    s->tasks--;
    if (user->rewrites && !result) result = replace_files(p);
    if (user->finish || (user->rewrites && result)) segment_pool_delete(s->pool, p->writer.name);
    if (has_writer(user)) segment_writer_done(&p->writer);
    mem_free(p);
    segments_wake(s);
    user->done(user, result);
}

static void start_step(struct pass *p, u64 offset)
{
    bool has_slice = slice_init(&p->slice, p->segments, offset, STEP_BYTES);

    assert(has_slice);
    pool_submit_background(p->segments->pool, &p->task);
}

static err run_finish(struct segment_task *t)
{
    struct pass *p = CONTAINER_OF(t, struct pass, task);

    return p->user->finish(p->user, &p->writer, &p->is_finished);
}

static void continue_finish(struct segment_task *t, err result)
{
    struct pass *p = CONTAINER_OF(t, struct pass, task);

    if (p->is_stale && result != ERR_CANCELLED) result = ERR_STALE;
    if (result || !p->user->finish || p->is_finished) {
        end_pass(p, result);
        return;
    }
    t->run = run_finish;
    t->done = continue_finish;
    pool_submit_background(p->segments->pool, t);
}

static void on_step_done(struct segment_task *t, err result)
{
    struct pass *p = CONTAINER_OF(t, struct pass, task);
    u64 next = slice_end(&p->slice);

    if (p->is_stale && result != ERR_CANCELLED) result = ERR_STALE;
    if (p->is_unreadable && segment_error_is_damage(result))
        segments_mark_damaged(p->segments, p->slice.name.number, result);
    slice_done(&p->slice);
    if (result || next >= p->end)
        continue_finish(t, result);
    else
        start_step(p, next);
}

bool segments_begin_pass(struct segments *s, struct segment_pass *user)
{
    const struct segment_list *l = &s->list;
    struct pass plan = {.segments = s, .user = user, .created_ms = UINT64_MAX};

    if (s->pool->pass || s->pool->is_closing) return false;
    for (u32 i = segment_list_find(l, user->first); i < l->count; i++) {
        const struct segment_file *f = &l->files[i];
        if (f->end > user->end) break;
        if (f->first < user->first) continue;
        if (f->is_damaged || !segments_is_settled(s, f)) return false;
        if (!plan.end) plan.first = f->first;
        plan.end = f->end;
        plan.created_ms = u64_min(plan.created_ms, f->created_ms);
        plan.appended_ms = u64_max(plan.appended_ms, f->appended_ms);
    }
    if (!plan.end) return false;

    struct pass *p = mem_copy_of(&plan, sizeof plan);
    p->task = (struct segment_task){.run = run_step, .done = on_step_done, .stream = PASS_STREAM};
    if (has_writer(user))
        segment_writer_init(&p->writer, &s->pool->disk,
                            segments_name(s, segment_pool_new_number(s->pool)), s->replica);
    s->pool->pass = p;
    s->tasks++;
    start_step(p, p->first);
    return true;
}

void segments_cancel_pass(struct segments *s) { pass_invalidate(s, 0, UINT64_MAX); }
