/* The program order of one connection, whose requests are of two kinds: a look asks several replicas, perhaps more than once, and must see
 * every change sent before it and none sent later. Some are both. So a request that may not begin yet is held. */
#pragma once

#include "base/list.h"
#include "server/gateway/gateway.h"

struct order_queues { /* apart from the order, as an idle connection has to be small */
    struct list held;
    /* copies_order.c: requests that wait to be executed, and those that one replica executes */
    struct list queued;
    u32 queued_count, executing;
    u64 executed;
};

struct turn {
    struct gateway_order *order; /* NULL: it minds no others */
    bool looks, changes, is_held;
    struct list link; /* with is_held */
};

bool turn_begin(struct turn *t);                 /* false: it is held, until turn_next has it */
void turn_end(struct turn *t);                   /* also of one that never began */
struct turn *turn_next(struct gateway_order *o); /* who was held, and begins now; NULL: nobody */

/* A request that waits behind others of its connection does not time out while those succeed, however long the pipeline is. Returns its
 * deadline, given the one that it had when it was submitted. */
static inline nanos turn_deadline(const struct gateway_order *o, nanos deadline, nanos timeout)
{
    return o ? u64_max(deadline, o->answered_at + timeout) : deadline;
}

static inline void turn_note_reply(struct gateway_order *o, const struct gateway_reply *reply,
                                   nanos now)
{
    if (o && !reply->failed) o->answered_at = now;
}
