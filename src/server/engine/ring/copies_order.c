/* The execution order of one connection's requests.
 *
 * One replica executes requests in the order in which they were sent to it; two replicas have no
 * order in common. So requests overlap only while they go to the same replica, and a request for
 * another replica waits until the earlier ones are answered. A removal first compares its keys with
 * other replicas. These digest reads overlap freely, and the removal keeps its place meanwhile.
 * After a change of replica they are repeated: the new one may have missed the earlier writes. */
#include "server/engine/ring/copies_calls.h"

/* The replica at which the call may overlap with others. 0: it may end up at any replica. */
static node_id replica_of(const struct call *k)
{
    return k->sees && !copies_sees_here(k->copies, k->turn.order) ? 0 : k->at->member.node;
}

static void execute(struct call *k)
{
    if (k->sees && !k->is_refused)
        call_see(k);
    else
        call_execute(k);
}

static void compare_again(struct call *k)
{
    k->stage = CALL_QUEUED;
    k->is_stale = k->agrees = false;
    k->want = k->copies->reads;
    k->other_count = 0;
    call_look(k);
}

static void repeat_comparisons(struct order_queues *q)
{
    LIST_EACH(l, &q->queued)
    {
        struct call *k = CONTAINER_OF(l, struct call, queue_link);
        k->is_stale = k->removes && !k->sees && !k->is_refused;
        if (k->is_stale && k->stage == CALL_READY) compare_again(k);
    }
}

static void execute_ready(struct gateway_order *o)
{
    while (o->queues->queued_count) {
        struct call *k = CONTAINER_OF(list_first(&o->queues->queued), struct call, queue_link);
        if (k->stage != CALL_READY) return;
        node_id replica = replica_of(k);
        bool is_same = (replica && replica == o->executes_at) ||
                       MUTANT(pipeline_spread_over_replicas);
        if (o->queues->executing && !is_same) return;
        if (!is_same) batches_send(k->copies); /* the deltas of earlier writes go ahead of it */
        if (!is_same && o->queues->executed) repeat_comparisons(o->queues);
        o->executes_at = replica;
        if (k->stage != CALL_READY) return;
        list_remove(&k->queue_link);
        o->queues->queued_count--;
        o->queues->executing++;
        k->stage = CALL_EXECUTING;
        k->serial = ++o->queues->executed;
        execute(k);
    }
}

void call_enqueue(struct call *k)
{
    struct gateway_order *o = k->turn.order;

    if (!o) return;
    o->queues->queued_count++;
    list_push(&o->queues->queued, &k->queue_link);
    k->stage = CALL_QUEUED;
}

void call_execute_in_order(struct call *k)
{
    if (k->stage != CALL_QUEUED) {
        execute(k);
        return;
    }
    if (k->is_stale) {
        compare_again(k);
        return;
    }
    k->stage = CALL_READY;
    execute_ready(k->turn.order);
}

bool call_may_change_replica(struct call *k)
{
    struct gateway_order *o = k->turn.order;

    if (k->stage != CALL_EXECUTING) return true;
    o->executes_at = 0;
    return k->serial == o->queues->executed;
}

void call_dequeue(struct call *k)
{
    struct gateway_order *o = k->turn.order;

    if (k->stage == CALL_UNORDERED) return;
    if (k->stage == CALL_EXECUTING) {
        o->queues->executing--;
    } else {
        list_remove(&k->queue_link);
        o->queues->queued_count--;
    }
    k->stage = CALL_UNORDERED;
    execute_ready(o);
}
