/* The invariants of the state (README.md), for tests and the simulator. */
#include "model/topic/topic_internal.h"

static void check_files(const struct topic *t)
{
    const struct segment_list *list = segments_list(t->segments);
    const struct topic_compaction *c = &t->compaction;
    u64 files_end = 0;

    for (u32 i = 0; i < list->count; i++) {
        assert(files_end <= list->files[i].first);
        files_end = list->files[i].end;
    }
    assert(files_end <= t->state.end);
    if (topic_readable_start(t) < t->state.end) assert(files_end == t->state.end);
    assert(c->cleaned_to <= topic_stable_offset(t));
    for (u32 i = 0; i < c->mark_count; i++) assert(c->marks[i].end <= c->cleaned_to);
}

static void check_epochs(const struct topic *t)
{
    for (u32 i = 0; i < t->epochs.count; i++) {
        const struct topic_epoch *e = &t->epochs.items[i];
        assert(e->first < t->state.end);
        if (!i) continue;
        assert(e->first >= t->state.start);
        assert(e->first > e[-1].first);
        assert(e->epoch > e[-1].epoch);
    }
}

static void check_batches(const struct topic *t, const struct topic_producer *p)
{
    u64 end = 0;

    for (u32 i = 0; i < p->count; i++) {
        const struct producer_batch *b = &p->batches[i];
        assert(b->base_offset >= end);
        if (i) assert(b->first_sequence == ((b[-1].last_sequence + 1) & PRODUCER_SEQUENCE_MASK));
        u32 delta = (b->last_sequence - b->first_sequence) & PRODUCER_SEQUENCE_MASK;
        end = b->base_offset + delta + 1;
    }
    assert(end <= t->state.end);
    if (p->open_from != PRODUCER_NOT_OPEN) assert(p->open_from < end);
}

static bool lists_open(const struct topic_producers *all, u64 offset)
{
    for (u32 i = 0; i < all->open_count; i++)
        if (all->open[i] == offset) return true;
    return false;
}

static void check_producers(const struct topic *t)
{
    const struct topic_producers *all = &t->producers;
    u32 live = 0, open = 0;

    for (u32 i = 0; i < all->count; i++) {
        const struct topic_producer *p = &all->items[i];
        if (i) assert(p->id > p[-1].id);
        if (p->is_expired) assert(p->id < all->expired_end);
        live += !p->is_expired;
        check_batches(t, p);
        if (p->open_from == PRODUCER_NOT_OPEN) continue;
        assert(p->serial);
        assert(!p->is_expired);
        assert(lists_open(all, p->open_from));
        open++;
    }
    assert(live == all->live);
    assert(open == all->open_count);
    for (u32 i = 1; i < open; i++) assert(all->open[i] > all->open[i - 1]);
}

/* A fetch stops its search at a range's `stable`, so no later range may begin below that. */
static void check_aborted(const struct topic *t)
{
    u64 stable = 0;

    for (u32 i = 0; i < t->aborted.count; i++) {
        const struct aborted_range *range = &t->aborted.items[i];
        assert((range->marker < t->state.start) == (i < t->aborted.dropped));
        if (i) assert(range->marker > range[-1].marker);
        assert(range->first >= stable);
        assert(range->first < range->marker);
        assert(range->marker < t->state.end);
        assert(range->stable >= stable);
        stable = range->stable;
    }
    assert(stable <= topic_producers_oldest_open(&t->producers, t->state.end));
}

static u64 overlap(const struct queue_range *r, u64 first, u64 end)
{
    return r->first < end && first < r->end ? u64_min(r->end, end) - u64_max(r->first, first) : 0;
}

static void check_queue(const struct topic *t, const struct topic_queue *q)
{
    u64 in_state[QUEUE_STATES] = {0}, end = 0, letters = 0;

    for (u32 i = 0; i < q->ranges.count; i++) {
        const struct queue_range *r = &q->ranges.at[i];
        assert(r->first >= end);
        assert(r->first < r->end);
        assert((r->state == QUEUE_LOCKED) == (r->member != 0));
        assert(r->state == QUEUE_AVAILABLE || r->deliveries);
        in_state[r->state] += r->end - r->first;
        if (r->state >= QUEUE_REJECTED)
            letters += overlap(r, q->dead.first, q->dead.first + q->dead.count);
        end = r->end;
    }
    assert(end <= q->next);
    assert(q->next <= t->state.end);
    assert(letters == q->dead.count);
    assert(in_state[QUEUE_AVAILABLE] == q->counts.ready + q->counts.delayed);
    assert(in_state[QUEUE_LOCKED] == q->counts.locked);
    assert(in_state[QUEUE_REJECTED] + in_state[QUEUE_EXHAUSTED] == q->counts.dead);
}

static void check_queues(const struct topic *t)
{
    u32 live = 0;

    for (u32 i = 0; i < t->queues.count; i++) {
        const struct topic_queue *q = &t->queues.items[i];
        if (i) assert(str_compare(q->group, q[-1].group) > 0);
        if (q->is_deleted) continue;
        check_queue(t, q);
        live++;
    }
    assert(live == t->queues.live);
}

err topic_check(struct machine *base)
{
    const struct topic *t = CONTAINER_OF(base, struct topic, base);

    assert(t->state.start <= t->state.end);
    check_files(t);
    check_epochs(t);
    if (t->state.is_restoring) return OK; /* rows may arrive before their batches */
    check_producers(t);
    check_aborted(t);
    check_queues(t);
    return OK;
}
