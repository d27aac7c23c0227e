/* See queries.h. */
#include "replica/part/queries.h"

#include "replica/machine/long_reads.h"
#include "replica/part/derived.h"
#include "storage/store/derived.h"

enum { SLICES_BEFORE_YIELD = 4 }; /* a shorter read does not begin a queue */

static size_t count(struct fifo *reads, enum query_state state)
{
    size_t found = 0;

    for (size_t i = 0; i < reads->count; i++)
        found += ((const struct queued *)fifo_at(reads, i))->query == state;
    return found;
}

static bool has_free_snapshot(struct part *p)
{
    return p->read.aside.count - count(&p->read.aside, QUERY_WAITS) < MACHINE_ASIDE_MAX &&
           store_has_free_moment(p->store);
}

static bool is_stalled(const struct part *p)
{
    return (p->apply.stalled || cut_holds_apply(p)) && p->apply.applied < p->apply.target;
}

/* Each step of a split or a merge needs a store without readers, and writes wait for those steps. */
static bool is_resharding(const struct part *p)
{
    return p->split.waits || p->split.child || p->merge.right ||
           (p->merge.waits && !p->merge.lost_right);
}

/* Beside a running checkpoint one query may run, or a long build would exclude all queries. */
static bool delays_checkpoint(const struct part *p)
{
    if (!derived_wants_checkpoint(p) && !is_stalled(p)) return false;
    return store_has_moments(p->store) || (!p->checkpoint.running && !p->checkpoint.no_space);
}

static bool has_admitted(struct fifo *reads)
{
    for (size_t i = 0; i < reads->count; i++) {
        const struct queued *q = fifo_at(reads, i);
        if (q->query == QUERY_ADMITTED || q->has_yielded) return true;
    }
    return false;
}

static bool has_room(struct part *p)
{
    return has_free_snapshot(p) && !delays_checkpoint(p) && !queries_stall_writes(p) &&
           !has_admitted(&p->read.ready) && !has_admitted(&p->follow.reads);
}

u64 queries_running(struct part *p) { return count(&p->read.aside, QUERY_ADMITTED); }

bool queries_hold_apply(const struct part *p)
{
    const struct derived_owner *o = store_derived(p->store);

    return p->read.walking && o && o->has_query;
}

static void enqueue(struct part *p, const struct queued *q, bool was_admitted)
{
    p->stats.queries_deferred++;
    read_forget_walk(p);
    *(struct queued *)(was_admitted ? fifo_push_front : fifo_push)(&p->read.aside) = *q;
}

bool queries_defer(struct part *p, struct queued *q)
{
    if (!queries_hold_apply(p)) return false;
    bool is_admitted = q->query == QUERY_ADMITTED;
    q->has_yielded = false; /* it has turned out to be a query */
    bool goes_on = is_admitted ? has_free_snapshot(p)
                               : p->apply.applied >= p->apply.target &&
                                     !count(&p->read.aside, QUERY_WAITS) && has_room(p);
    q->query = goes_on ? QUERY_ADMITTED : QUERY_WAITS;
    store_derived(p->store)->has_waiting_queries = !goes_on || count(&p->read.aside, QUERY_WAITS);
    if (!goes_on) enqueue(p, q, is_admitted);
    return !goes_on;
}

/* Whether all later requests of the read's connection are reads in read.ready. */
static bool has_only_reads_behind(struct part *p, const struct queued *q)
{
    for (size_t i = 0; i < p->submit.pending.count; i++) {
        const struct pending *write = fifo_at(&p->submit.pending, i);
        if (queued_is_from(q, write->waiter.node, write->connection)) return false;
    }
    return !queue_has_connection(&p->submit.queue, q) &&
           !queue_has_connection(&p->follow.reads, q) && !locked_has_connection(p, q);
}

static void hold_behind(struct part *p, const struct queued *q)
{
    *(struct queued *)fifo_push(&p->read.behind) = (struct queued){
        .req = q->req, .arrived = q->arrived, .was_behind = true};
}

/* The connection's next reads take the same queue, and so stay behind this one. */
static void resubmit(struct part *p, const struct queued *q)
{
    submit_count(p, &q->req);
    *(struct queued *)fifo_push(submit_is_near(&q->req) ? &p->follow.reads : &p->submit.queue) = *q;
}

/* Takes the requests of q's connection out of a queue, in order. */
static void take_connection(struct part *p, const struct queued *q, struct fifo *queue,
                            void (*take)(struct part *p, const struct queued *q))
{
    for (size_t left = queue->count; left; left--) {
        const struct queued next = *(struct queued *)fifo_first(queue);
        fifo_pop(queue);
        if (queued_is_from(&next, q->req.from.node, q->req.connection))
            take(p, &next);
        else
            *(struct queued *)fifo_push(queue) = next;
    }
}

bool queries_yield(struct part *p, struct queued *q)
{
    if (has_free_snapshot(p)) return false;
    if (p->apply.applied < p->apply.target && q->slices < SLICES_BEFORE_YIELD) q->slices++;
    if (q->slices < SLICES_BEFORE_YIELD && !count(&p->read.aside, QUERY_WAITS)) return false;
    if (!q->req.connection || q->query != QUERY_NONE || !has_only_reads_behind(p, q)) return false;
    const struct queued waiting = {
        .req = q->req, .arrived = q->arrived, .query = QUERY_WAITS, .has_yielded = true};
    enqueue(p, &waiting, q->has_yielded);
    take_connection(p, q, &p->read.ready, hold_behind);
    return true;
}

void queries_release_pipeline(struct part *p, const struct queued *q)
{
    take_connection(p, q, &p->read.behind, resubmit);
}

static void submit_again(struct part *p, struct queued *q)
{
    q->query = QUERY_NONE;
    resubmit(p, q);
    queries_release_pipeline(p, q);
}

void queries_on_request(struct part *p, const struct part_request *req)
{
    struct fifo *aside = &p->read.aside;

    for (size_t i = 0; i < aside->count;) {
        struct queued *q = fifo_at(aside, i++);
        bool waits = q->has_yielded && q->query == QUERY_WAITS;
        if (!waits || !queued_is_from(q, req->from.node, req->connection)) continue;
        submit_again(p, q);
        for (i--; i; i--) mem_copy(fifo_at(aside, i), fifo_at(aside, i - 1), sizeof *q);
        fifo_pop(aside);
    }
}

/* A replica changes its reactor only with an empty read.aside. Its queries then queue up again. */
bool queries_may_admit(struct part *p)
{
    return p->read.no_more || (!p->read.walking && has_room(p));
}

void queries_admit(struct part *p, struct queued *q)
{
    if (q->has_yielded) {
        submit_again(p, q);
        return;
    }
    q->query = p->read.no_more ? QUERY_NONE : QUERY_ADMITTED;
    if (q->is_near) {
        *(struct queued *)fifo_push(&p->follow.reads) = *q;
        return;
    }
    q->target = p->apply.applied;
    q->ceiling = u64_max(q->ceiling, q->target);
    read_admit(p, q);
}

bool queries_stall_writes(const struct part *p)
{
    return (is_stalled(p) || is_resharding(p)) && !p->checkpoint.running && !p->checkpoint.no_space;
}

void queries_preempt(struct part *p)
{
    for (size_t i = 0; i < p->read.aside.count; i++) {
        struct queued *q = fifo_at(&p->read.aside, i);
        if (q->query != QUERY_ADMITTED) continue;
        p->machine->ops->long_reads->drop(p->machine, q->aside);
        q->query = QUERY_WAITS;
    }
}
