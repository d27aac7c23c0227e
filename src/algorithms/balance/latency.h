/* Latency-aware choice of a backend: the better of two random candidates (Mitzenmacher 2001), by
 * the average latency times one more than the number of active requests.
 *
 *     u32 i = latency_choose(candidates, count, random, now);
 *     latency_begin(candidates[i]);
 *     latency_end(candidates[i], now - sent_at, now);       or latency_fail, or latency_cancel
 *
 * A failure counts as a slow answer; otherwise a backend that fails fast would attract all
 * requests. The cost of an idle backend decays, so a slow one is tried again, with one request at a
 * time. The arithmetic is in integers, so every machine makes the same choice. */
#pragma once

#include "base/types.h"

#define LATENCY_FAILURE   NANOS_SEC       /* a failure counts as at least this slow */
#define LATENCY_HALF_LIFE (2 * NANOS_SEC) /* of an average without new samples */

struct latency {   /* of one backend; zero to start */
    nanos average; /* 0: no sample yet */
    nanos at;      /* of the latest sample */
    u32 active;    /* requests that have begun and not ended */
};

/* Each begin needs exactly one end, fail or cancel. */
void latency_begin(struct latency *l);
void latency_end(struct latency *l, nanos took, nanos now);
void latency_fail(struct latency *l, nanos took, nanos now);
void latency_cancel(struct latency *l); /* the request says nothing about the backend */

/* A sample without a change of `active`, such as the time that a lasting connection took to open. */
void latency_sample(struct latency *l, nanos took, nanos now);

/* Lower is better. A backend without a sample costs nothing while idle, and counts as slow while
 * its first request is under way. */
u64 latency_cost(const struct latency *l, nanos now);

/* An index below `count`, which must be positive. `random` is 64 uniform bits. */
u32 latency_choose(struct latency *const *candidates, u32 count, u64 random, nanos now);
