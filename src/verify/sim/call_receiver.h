/* What the HTTP service of origin_service.h has accepted from the trigger of workload/calls.c.
 * The trigger's source has counters, so the values of a key must first arrive as 1, 2, 3, ... */
#pragma once

#include "base/str.h"
#include "verify/sim/world.h"

#define CALL_KEYS       6
#define CALL_KEY_PREFIX "count:"

struct received_call {
    u32 key;
    u64 value;
    u64 idempotency_key; /* its hash */
};

struct call_receiver {
    u64 acknowledged[CALL_KEYS]; /* the highest value that a client was told */
    u64 accepted[CALL_KEYS];
    struct received_call *calls; /* owned: the first arrival of each change */
    u32 count, cap;
};

void call_receiver_accept(struct world *w, struct call_receiver *r, struct received_call call);
/* After healing: runs the world until each acknowledged change has arrived. */
void call_receiver_finish(struct world *w, const struct call_receiver *r);
