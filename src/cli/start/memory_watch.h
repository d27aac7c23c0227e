/* Reports the resident memory of the process to the node's budget, and returns free memory to the
 * system when the node is idle or near --memory. */
#pragma once

#include "base/heap.h"
#include "runtime/env/env.h"

struct node;

struct memory_watch { /* zero to begin with */
    struct heap heap;
    nanos look_at, trim_at, period_began;
    u64 unexplained; /* the least since the latest trim */
    u64 busy_us;     /* of the event loop, when the period began */
    bool has_worked; /* since free memory was last returned */
};

/* After each iteration of the event loop. */
void memory_watch_turn(struct memory_watch *w, struct env *env, struct node *node);
