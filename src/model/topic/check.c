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

static bool lists_open(const struct topic_producers *all, const struct topic_producer *p)
{
    for (u32 i = 0; i < all->open_count; i++) {
        const struct open_transaction *o = &all->open[i];
        if (o->producer_id == p->id)
            return o->first == p->open_from && o->serial == p->serial && o->epoch == p->epoch;
    }
    return false;
}

static void check_producers(struct topic *t)
{
    const struct topic_producers *all = &t->producers;
    struct topic_producers indexed = {.rows = &t->rows};
    struct row_cursor c = topic_rows_from(&t->rows, TOPIC_PRODUCER_ROW, 0);
    struct topic_producer p;
    u64 count = 0, open = 0;

    for (; row_cursor_next(&c) && !topic_producer_decode(c.key, c.value, &p); count++) {
        check_batches(t, &p);
        if (p.open_from == PRODUCER_NOT_OPEN) continue;
        assert(lists_open(all, &p));
        open++;
    }
    row_cursor_close(&c);
    assert(count == all->count);
    assert(open == all->open_count);
    for (u32 i = 1; i < open; i++) assert(all->open[i].first > all->open[i - 1].first);
    topic_producers_read_index(&indexed);
    assert(indexed.open_count == (t->rows.is_paged ? open : 0));
    topic_producers_clear(&indexed);
}

/* A fetch stops its search at a range's `stable`, so no later range may begin below that. */
static void check_aborted(struct topic *t)
{
    struct row_cursor c = topic_rows_from(&t->rows, TOPIC_ABORTED_ROW, 0);
    struct aborted_range range = {0};
    u64 count = 0;

    for (u64 stable = 0; topic_aborted_next(&c, &range); stable = range.stable, count++) {
        assert(count || range.marker == t->aborted.first);
        assert(range.marker >= t->state.start || t->rows.is_paged);
        assert(range.first >= stable);
        assert(range.marker < t->state.end);
        assert(range.stable >= stable);
    }
    row_cursor_close(&c);
    assert(count == t->aborted.count);
    assert(range.marker == t->aborted.last);
    assert(range.stable <= topic_producers_oldest_open(&t->producers, t->state.end));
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

static void check_queues(struct topic *t)
{
    struct topic_queues stored = {.rows = &t->rows};
    struct row_cursor c = topic_rows_from(&t->rows, TOPIC_PAGE_ROW, 0);
    u64 pages = 0;

    topic_queues_read(&stored);
    assert(stored.count == t->queues.count);
    for (u32 i = 0; i < t->queues.count; i++) {
        const struct topic_queue *q = &t->queues.items[i];
        assert(str_equal(q->group, stored.items[i].group));
        assert(q->ranges.count == stored.items[i].ranges.count);
        assert(q->page_count == stored.items[i].page_count);
        check_queue(t, q);
        pages += q->page_count;
    }
    while (row_cursor_next(&c)) pages--;
    assert(!pages);
    row_cursor_close(&c);
    topic_queues_clear(&stored);
}

err topic_check(struct machine *base)
{
    struct topic *t = CONTAINER_OF(base, struct topic, base);

    assert(t->state.start <= t->state.end);
    check_files(t);
    check_epochs(t);
    if (t->state.is_restoring) return OK; /* rows may arrive before their batches */
    check_producers(t);
    check_aborted(t);
    check_queues(t);
    return t->rows.table.failed;
}
