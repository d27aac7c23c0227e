/* The division of --memory among the kinds of use, and of one kind among owners
 * (docs/design/memory.md). Pure functions. */
#pragma once

#include "base/memory_kinds.h"
#include "server/self/config.h"

struct memory_budget {
    u64 resident; /* of the process; 0: unknown, and the sum of `used` stands in */
    u64 used[MEMORY_KINDS];
    u64 limit[MEMORY_KINDS];
};

const char *memory_kind_name(enum memory_kind kind);
u64 memory_ceiling(const struct node_config *c, enum memory_kind kind); /* without pressure */
u64 memory_unexplained(const struct memory_budget *b); /* resident, and of no kind */
void memory_budget_divide(struct memory_budget *b, const struct node_config *c); /* sets `limit` */
/* Below these resident bytes, a busy node keeps its free heap memory: a trim blocks the loop while
 * it visits every free chunk, however little it returns. */
u64 memory_trim_level(const struct node_config *c);

struct memory_claim {
    u64 bytes, weight;
};

/* Weighted max-min fairness: the bytes for each unit of weight at which the claims fill `capacity`.
 * UINT64_MAX: all claims fit. Reorders the claims. */
u64 memory_fair_level(struct memory_claim *claims, u32 count, u64 capacity);
