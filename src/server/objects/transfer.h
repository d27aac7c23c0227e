/* The memory of uploads, downloads and copies, for coroutines.
 *
 * An active transfer has a grant for the buffers of a batch. Grants share one limit, and are given in
 * order of arrival. A transfer that waits for its client frees those buffers and parks, so the wait
 * for a grant depends on the node's speed alone. What parked transfers still hold has a second limit,
 * which only keeps new transfers out. */
#pragma once

#include "server/objects/coroutine.h"

struct transfer { /* zero but for the first three fields */
    struct coroutine *co;
    u32 bucket;
    bool is_anonymous;   /* may begin only while half of the limit for parked transfers is free */
    struct owner *owner; /* held from begin to end */
    size_t granted_bytes, parked_bytes;
    nanos granted_at;
};

/* Waits for the first grant. False: the wait was too long, or too many transfers are parked. */
MUST_USE bool transfer_admit(struct transfer *t, size_t bytes);
void transfer_park(struct transfer *t, size_t held_bytes);
MUST_USE bool transfer_resume(struct transfer *t, size_t bytes); /* false: cancelled */
void transfer_end(struct transfer *t);                           /* in any state */

/* The transfer has a grant, and parked transfers use so little memory that it may park with a larger buffer. */
bool transfer_may_hold_more(const struct transfer *t);

bool transfer_has_waiters(const struct transfer *t);  /* others wait for a grant */
bool transfer_should_yield(const struct transfer *t); /* ... and this one has had its turn */
