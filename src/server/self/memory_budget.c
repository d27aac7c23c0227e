/* See memory_budget.h. */
#include "server/self/memory_budget.h"

#include "base/mutant.h"

#include <stdlib.h>

#define ENGINE_BUFFERS (32 * MIB) /* of checkpoints and compactions, which may start at any time */
#define TRIM_MARGIN    (48 * MIB) /* free heap memory is returned this much before rows are evicted */
#define FLOOR_DIVISOR  4          /* pressure leaves each kind a quarter of its ceiling */

static const struct {
    const char *name;
    u32 times, divisor; /* the ceiling, as a fraction of --memory */
    u32 values_min;     /* no limit is below so many times --value-max */
    u64 bytes_min;
} kinds[MEMORY_KINDS] = {
    [MEMORY_CONNECTIONS] = {"connections", 1, 5, 3, MIB},
    [MEMORY_TRANSFERS] = {"transfers", 1, 8, 0, 0},
    [MEMORY_PARKED] = {"parked-transfers", 1, 4, 0, 4 * MIB},
    [MEMORY_FRAGMENTS] = {"fragments", 1, 4, 0, 0},
    [MEMORY_WORK] = {"work", 1, 4, 0, 4 * MIB},
    [MEMORY_PINNED] = {"pinned", 1, 1, 0, 16 * MIB},
    [MEMORY_LOG] = {"log", 1, 6, 3, 0},
    [MEMORY_INDEXES] = {"indexes", 1, 4, 0, 0},
    [MEMORY_ROWS] = {"rows", 2, 5, 0, 0},
};

static u64 minus(u64 a, u64 b) { return a - u64_min(a, b); }

const char *memory_kind_name(enum memory_kind kind) { return kinds[kind].name; }

static u64 part_of(const struct node_config *c, enum memory_kind kind, u64 memory)
{
    u64 least = u64_max(kinds[kind].bytes_min, kinds[kind].values_min * c->value_bytes_max);

    return u64_max(memory / kinds[kind].divisor * kinds[kind].times, least);
}

u64 memory_ceiling(const struct node_config *c, enum memory_kind kind)
{
    return part_of(c, kind, c->memory_bytes);
}

static u64 floor_of(const struct node_config *c, enum memory_kind kind)
{
    return part_of(c, kind, c->memory_bytes / FLOOR_DIVISOR);
}

static u64 bounded(const struct node_config *c, enum memory_kind kind, u64 bytes)
{
    return u64_min(u64_max(bytes, floor_of(c, kind)), memory_ceiling(c, kind));
}

static u64 sum_of(const struct memory_budget *b)
{
    u64 sum = 0;

    for (u32 kind = 0; kind < MEMORY_KINDS; kind++) sum += b->used[kind];
    return sum;
}

u64 memory_unexplained(const struct memory_budget *b) { return minus(b->resident, sum_of(b)); }

/* Eviction takes time, so requests get only memory that is free now: each kind half of that. */
static void limit_requests(struct memory_budget *b, const struct node_config *c, u64 total)
{
    u64 target = c->memory_bytes / 16 * 15;

    for (u32 kind = 0; kind < MEMORY_PINNED; kind++) {
        u64 bytes = minus(b->used[kind] + minus(target, total) / 2, minus(total, target));
        b->limit[kind] = bounded(c, kind, c->is_memory_strict ? bytes : UINT64_MAX);
    }
}

/* Each kind may displace the later kinds, down to their floors. */
static void limit_state(struct memory_budget *b, const struct node_config *c, u64 total, u64 target)
{
    for (u32 kind = MEMORY_ROWS; kind >= MEMORY_PINNED; kind--) {
        u64 others = minus(total, b->used[kind]);
        b->limit[kind] = bounded(c, kind, minus(target, others));
        total = others + u64_min(b->used[kind], floor_of(c, kind));
    }
}

/* Above this level the rest of --memory could not absorb a burst of requests. */
static u64 calm_level(const struct node_config *c, u64 margin)
{
    return u64_max(minus(c->memory_bytes / 5 * 4, ENGINE_BUFFERS + margin), c->memory_bytes / 2);
}

u64 memory_trim_level(const struct node_config *c)
{
    return c->is_memory_strict ? calm_level(c, TRIM_MARGIN) : c->memory_bytes;
}

void memory_budget_divide(struct memory_budget *b, const struct node_config *c)
{
    u64 total = b->resident && !MUTANT(unexplained_memory_is_free) ? b->resident : sum_of(b);
    u64 rows = b->used[MEMORY_ROWS];
    u64 calm = calm_level(c, 0);

    limit_requests(b, c, total);
    limit_state(b, c, total, c->is_memory_strict ? calm : c->memory_bytes);
    if (b->resident && rows >= memory_ceiling(c, MEMORY_ROWS) / 4 * 3) /* rows borrow the rest */
        b->limit[MEMORY_ROWS] = u64_max(b->limit[MEMORY_ROWS], minus(calm, minus(total, rows)));
}

static int compare_claims(const void *left, const void *right)
{
    const struct memory_claim *a = left, *b = right;
    u64 x = a->bytes * b->weight, y = b->bytes * a->weight;

    return (x > y) - (x < y);
}

u64 memory_fair_level(struct memory_claim *claims, u32 count, u64 capacity)
{
    u64 weight = 0;

    for (u32 i = 0; i < count; i++) weight += claims[i].weight;
    if (count) qsort(claims, count, sizeof *claims, compare_claims);
    for (u32 i = 0; i < count && weight; i++) {
        if (claims[i].bytes * weight > capacity * claims[i].weight) return capacity / weight;
        capacity -= claims[i].bytes;
        weight -= claims[i].weight;
    }
    return UINT64_MAX;
}
