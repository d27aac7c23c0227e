#include "algorithms/crdt/dots.h"

#include "base/mem.h"
#include "base/meter.h"
#include "base/search.h"

#include <stdlib.h>

#define RUN_BYTES 24
#define FEW_RUNS  1024 /* inserting more, one by one, could take quadratic time */

void dots_done(struct dots *d)
{
    mem_free(d->runs);
    *d = (struct dots){0};
}

void dots_copy(struct dots *to, const struct dots *from)
{
    assert(to != from);
    if (to->cap < from->count) {
        to->runs = mem_resize_array(to->runs, from->count, sizeof *to->runs);
        to->cap = from->count;
    }
    mem_copy(to->runs, from->runs, from->count * sizeof *to->runs);
    to->count = from->count;
}

/* The first run that ends at this dot or behind it. */
static u32 find(const struct dots *d, u64 actor, u64 counter)
{
    u32 at = 0;
    LOWER_BOUND(at, d->count,
                d->runs[at].actor < actor ||
                    (d->runs[at].actor == actor && d->runs[at].last < counter));
    return at;
}

const struct dot_run *dots_run_of(const struct dots *d, struct dot dot)
{
    u32 at = find(d, dot.actor, dot.counter);
    bool has = at < d->count && d->runs[at].actor == dot.actor && d->runs[at].first <= dot.counter;
    return has ? &d->runs[at] : NULL;
}

bool dots_has(const struct dots *d, struct dot dot) { return dots_run_of(d, dot) != NULL; }

bool dots_covers(const struct dots *d, const struct dots *others)
{
    for (u32 i = 0; i < others->count; i++) {
        const struct dot_run *o = &others->runs[i];
        u32 at = find(d, o->actor, o->first);
        if (at == d->count || d->runs[at].actor != o->actor) return false;
        if (d->runs[at].first > o->first || d->runs[at].last < o->last) return false;
    }
    return true;
}

bool dots_equal(const struct dots *a, const struct dots *b)
{
    return a->count == b->count && mem_equal(a->runs, b->runs, a->count * sizeof *a->runs);
}

u64 dots_count(const struct dots *d)
{
    u64 count = 0;
    for (u32 i = 0; i < d->count; i++) count += d->runs[i].last - d->runs[i].first + 1;
    return count;
}

u64 dots_last(const struct dots *d, u64 actor)
{
    u32 end = find(d, actor, UINT64_MAX);
    if (end < d->count && d->runs[end].actor == actor) return d->runs[end].last;
    return end > 0 && d->runs[end - 1].actor == actor ? d->runs[end - 1].last : 0;
}

void dots_add(struct dots *d, struct dot dot)
{
    dots_add_run(d, (struct dot_run){dot.actor, dot.counter, dot.counter});
}

void dots_add_run(struct dots *d, struct dot_run run)
{
    assert(run.first > 0);
    assert(run.first <= run.last);
    u32 at = find(d, run.actor, run.first - 1), end = at; /* a run that ends just before it grows */
    while (end < d->count && d->runs[end].actor == run.actor &&
           d->runs[end].first - 1 <= run.last) {
        run.first = u64_min(run.first, d->runs[end].first);
        run.last = u64_max(run.last, d->runs[end].last);
        end++;
    }
    if (end == at) {
        d->runs = mem_insert(d->runs, at, &d->count, &d->cap, sizeof *d->runs);
    } else {
        memmove(&d->runs[at + 1], &d->runs[end], (d->count - end) * sizeof *d->runs);
        d->count -= end - at - 1;
    }
    d->runs[at] = run;
}

static int compare_runs(const void *a, const void *b)
{
    const struct dot_run *x = a, *y = b;

    if (x->actor != y->actor) return x->actor < y->actor ? -1 : 1;
    return (x->first > y->first) - (x->first < y->first);
}

void dots_add_runs(struct dots *d, struct dot_run *runs, u32 count, struct meter *meter)
{
    if (count) meter_sort(meter, runs, count, sizeof *runs, compare_runs);
    for (u32 i = 0; i < count; i++) {
        meter_work(meter, METER_STEP);
        dots_add_run(d, runs[i]);
    }
}

void dots_join(struct dots *d, const struct dots *others)
{
    if (others->count <= FEW_RUNS) {
        for (u32 i = 0; i < others->count; i++) dots_add_run(d, others->runs[i]);
        return;
    }
    u32 count = d->count + others->count;
    struct dot_run *all = mem_zalloc_array(count, sizeof *all);
    mem_copy(all, d->runs, d->count * sizeof *all);
    mem_copy(all + d->count, others->runs, others->count * sizeof *all);
    dots_clear(d);
    dots_add_runs(d, all, count, NULL);
    mem_free(all);
}

static void push(struct dots *d, u64 actor, u64 first, u64 last)
{
    d->runs = mem_grow(d->runs, d->count, &d->cap, sizeof *d->runs);
    d->runs[d->count++] = (struct dot_run){actor, first, last};
}

/* What is in both, or in the first one alone, in its order. */
static void sift(struct dots *d, const struct dots *others, bool both)
{
    struct dots left = {0};

    for (u32 i = 0; i < d->count; i++) {
        struct dot_run r = d->runs[i];
        u32 at = find(others, r.actor, r.first);
        for (; at < others->count && others->runs[at].actor == r.actor &&
               others->runs[at].first <= r.last;
             at++) {
            const struct dot_run *o = &others->runs[at];
            if (both)
                push(&left, r.actor, u64_max(r.first, o->first), u64_min(r.last, o->last));
            else if (o->first > r.first)
                push(&left, r.actor, r.first, o->first - 1);
            if (o->last >= r.last) break;
            r.first = o->last + 1;
        }
        bool is_cut_off = at < others->count && others->runs[at].actor == r.actor &&
                          others->runs[at].first <= r.last;
        if (!both && !is_cut_off) push(&left, r.actor, r.first, r.last);
    }
    dots_done(d);
    *d = left;
}

void dots_remove(struct dots *d, const struct dots *others) { sift(d, others, false); }
void dots_meet(struct dots *d, const struct dots *others) { sift(d, others, true); }

void dots_cut(struct dots *d, u64 most)
{
    u32 at = 0;
    while (at < d->count && most > 0) {
        struct dot_run *r = &d->runs[at++];
        r->last = u64_min(r->last, r->first + most - 1);
        most -= r->last - r->first + 1;
    }
    d->count = at;
}

void dots_encode(const struct dots *d, struct buf *out)
{
    buf_append_u32(out, d->count);
    for (u32 i = 0; i < d->count; i++) {
        buf_append_u64(out, d->runs[i].actor);
        buf_append_u64(out, d->runs[i].first);
        buf_append_u64(out, d->runs[i].last);
    }
}

static bool stands_behind(const struct dot_run *r, const struct dot_run *before)
{
    if (r->actor != before->actor) return r->actor > before->actor;
    return r->first > before->last && r->first - 1 > before->last;
}

err dots_decode(struct reader *r, struct dots *out)
{
    u32 count = reader_u32(r);

    dots_clear(out);
    if (r->bad || count > reader_left(r) / RUN_BYTES) return ERR_MALFORMED;
    for (u32 i = 0; i < count; i++) {
        struct dot_run run = {0};
        run.actor = reader_u64(r);
        run.first = reader_u64(r);
        run.last = reader_u64(r);
        bool is_fine = run.first > 0 && run.first <= run.last &&
                       (i == 0 || stands_behind(&run, &out->runs[i - 1]));
        if (!is_fine) {
            dots_clear(out);
            return ERR_MALFORMED;
        }
        push(out, run.actor, run.first, run.last);
    }
    return OK;
}
