#include "algorithms/balance/latency.h"

#include "base/assert.h"

#define SAMPLE_MAX   (3600 * NANOS_SEC) /* keeps the products below within 64 bits */
#define ACTIVE_MAX   1000000            /* likewise */
#define SAMPLE_SHARE 8                  /* a sample moves a fresh average by one part in so many */
#define ONE          65536              /* of fixed-point weights */

/* What remains of ONE since the latest sample: it halves in each half-life, linearly in between. */
static u64 freshness(const struct latency *l, nanos now)
{
    u64 age = now > l->at ? now - l->at : 0;
    u64 halvings = age / LATENCY_HALF_LIFE, rest = age % LATENCY_HALF_LIFE;

    if (halvings > 16) return 0;
    return (ONE - ONE / 2 * rest / LATENCY_HALF_LIFE) >> halvings;
}

void latency_sample(struct latency *l, nanos took, nanos now)
{
    u64 sample = u64_min(u64_max(took, 1), SAMPLE_MAX);
    u64 kept = l->average ? freshness(l, now) * (SAMPLE_SHARE - 1) / SAMPLE_SHARE : 0;

    l->average = (l->average * kept + sample * (ONE - kept)) / ONE;
    l->at = now;
}

void latency_begin(struct latency *l) { l->active++; }

void latency_cancel(struct latency *l)
{
    assert(l->active > 0);
    l->active--;
}

void latency_end(struct latency *l, nanos took, nanos now)
{
    latency_cancel(l);
    latency_sample(l, took, now);
}

void latency_fail(struct latency *l, nanos took, nanos now)
{
    latency_end(l, u64_max(took, LATENCY_FAILURE), now);
}

u64 latency_cost(const struct latency *l, nanos now)
{
    if (l->active == 0) return l->average * freshness(l, now) / ONE;

    /* No decay here: a backend that hangs must not look better with time. */
    u64 average = l->average ? l->average : LATENCY_FAILURE;
    return average * (u64_min(l->active, ACTIVE_MAX) + 1);
}

u32 latency_choose(struct latency *const *candidates, u32 count, u64 random, nanos now)
{
    assert(count > 0);
    if (count == 1) return 0;

    u32 first = (u32)random % count;
    u32 second = (first + 1 + (u32)(random >> 32) % (count - 1)) % count;
    bool second_wins = latency_cost(candidates[second], now) < latency_cost(candidates[first], now);
    return second_wins ? second : first;
}
