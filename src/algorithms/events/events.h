/* What happened in the cluster, in an order in which no effect stands before its cause: Lamport's clock (1978). Every
 * message between nodes carries the sender's clock, and who hears it is ahead of it from then on.
 *
 * Each node keeps the latest events of all: the greatest EVENTS_MAX by (stamp, node, boot). Two nodes that tell each other what they lack
 * have the same ones, so those of a node that died are with the others. */
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define EVENTS_MAX     1000
#define EVENT_TEXT_MAX 200
/* One rebalancing has thousands of steps. Only the latest few of those events are kept. */
#define EVENT_PLAN_PREFIX "plan: "
#define EVENTS_PLAN_MAX   100

struct cluster_event {
    u32 stamp;
    node_id node;
    u32 boot;
    u64 at_us; /* by the node's wall clock, since 1970: for people */
    u8 bytes;
    char text[EVENT_TEXT_MAX];
};

struct events { /* zero is empty */
    u32 clock;
    struct cluster_event *all; /* owned; in order */
    u32 count, cap;
    u64 version; /* one more at each change */
};

void events_done(struct events *e);
static inline void events_hear(struct events *e, u32 clock)
{
    if (clock > e->clock) e->clock = clock;
}
/* Longer texts are cut. */
void events_add(struct events *e, node_id node, u32 boot, u64 at_us, str text);

/* Between nodes, docs/formats/events.md. What this one has: of each life of each node the newest. */
void events_put_have(const struct events *e, struct buf *out);
/* What somebody lacks who said that, the oldest first, at most `bytes`. *lacks: it has some that are not here. */
MUST_USE err events_answer(const struct events *e, str have, size_t bytes, struct buf *out,
                           bool *lacks);
/* *fresh: how many of them were new here. */
MUST_USE err events_take(struct events *e, str body, u32 *fresh);
