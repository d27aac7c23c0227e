#include "algorithms/balance/rules.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"

#include <math.h>

static bool is_less_loaded(const struct balance_target *a, const struct balance_target *b)
{
    return (u64)a->latency.active * b->weight < (u64)b->latency.active * a->weight;
}

/* Each target earns its weight, and the richest pays for all. With `least`, targets that have
 * more load than that one take no part. */
static u32 by_round_robin(struct balance_target *const *targets, u32 count,
                          const struct balance_target *least)
{
    u32 best = count;
    i64 total = 0;

    for (u32 i = 0; i < count; i++) {
        if (least && is_less_loaded(least, targets[i])) continue;
        targets[i]->credit += targets[i]->weight;
        total += targets[i]->weight;
        if (best == count || targets[i]->credit > targets[best]->credit) best = i;
    }
    assert(best < count);
    targets[best]->credit -= total;
    return best;
}

static u32 by_load(struct balance_target *const *targets, u32 count)
{
    const struct balance_target *least = targets[0];

    for (u32 i = 1; i < count; i++)
        if (is_less_loaded(targets[i], least)) least = targets[i];
    return by_round_robin(targets, count, least);
}

/* Each target draws an exponential waiting time whose rate is its weight, and the shortest wins.
 * Source: Schindelhauer and Schomaker 2005, the logarithmic method. */
static u32 by_hash(struct balance_target *const *targets, u32 count, u64 key)
{
    double shortest = INFINITY;
    u32 best = 0;
    u8 pair[16];

    put_u64(pair, key);
    for (u32 i = 0; i < count; i++) {
        put_u64(pair + 8, targets[i]->id);
        double uniform = ((double)(hash64(pair, sizeof pair) >> 12) + 0.5) / 0x1p52;
        double time = -log(uniform) / targets[i]->weight;
        if (time >= shortest) continue;
        shortest = time;
        best = i;
    }
    return best;
}

static u32 by_latency(struct balance_target *const *targets, u32 count, u64 random, nanos now)
{
    u32 a = (u32)random % count, b = (a + 1 + (u32)(random >> 32) % (count - 1)) % count;
    u64 cost_a = latency_cost(&targets[a]->latency, now) / targets[a]->weight;
    u64 cost_b = latency_cost(&targets[b]->latency, now) / targets[b]->weight;

    return cost_b < cost_a ? b : a;
}

u32 balance_select(enum balance_rule rule, struct balance_target *const *targets, u32 count,
                   u64 key, nanos now)
{
    assert(count > 0);
    if (count == 1) return 0;
    switch (rule) {
    case BALANCE_ROUND_ROBIN: return by_round_robin(targets, count, NULL);
    case BALANCE_LEAST: return by_load(targets, count);
    case BALANCE_HASH: return by_hash(targets, count, key);
    case BALANCE_LATENCY: break;
    }
    return by_latency(targets, count, key, now);
}
