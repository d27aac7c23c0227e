/* Follows the resident memory of the process: lends unused memory to the memtables, and returns free
 * memory to the system when the node is idle. */
#pragma once

#include "base/heap.h"
#include "runtime/env/env.h"

struct node;

struct memory_watch { /* zero to begin with */
    struct heap heap;
    u64 memory_bytes; /* --memory */
    nanos looked_at, period_began;
    u64 busy_us;     /* of the event loop, when the period began */
    bool has_worked; /* since free memory was last returned */
};

/* After each iteration of the event loop. */
void memory_watch_turn(struct memory_watch *w, struct env *env, struct node *node);
