/* The memory of requests that take longer than an event-loop iteration: Lua heaps, undo records, the
 * rows of queries and unfinished replies. A request reports its bytes whenever it pauses. The budget
 * is the node's, and replicas on several threads use it. Each function accepts a NULL budget. */
#pragma once

#include "replica/machine/machine.h"

#include <stdatomic.h>

struct work_memory { /* of one request; zero at first */
    u64 bytes;
};

struct work_budget {
    _Atomic u64 bytes, bytes_max; /* UINT64_MAX unless --memory-strict */
    _Atomic u64 large_requests;
    _Atomic u64 refusals;
    _Atomic(const struct work_memory *) overdrawer;
};

void work_memory_count(struct work_budget *b, struct work_memory *w, u64 bytes); /* 0 at the end */
void machine_count_work(struct machine *m, struct work_memory *w,
                        u64 bytes); /* also for its owner */
/* The budget is exceeded, and this request holds at least an equal part. The caller ends it. */
bool work_memory_refuses(struct work_budget *b, const struct work_memory *w);
void work_memory_reply_refusal(struct buf *out); /* the RESP error of such a read */
/* For committed entries, which cannot fail locally. Above half of the budget, one large entry runs
 * and the others wait, so that they can neither deadlock nor overdraw together. */
bool work_memory_may_grow(struct work_budget *b, const struct work_memory *w);
void work_memory_let_others_grow(struct work_budget *b, const struct work_memory *w);
