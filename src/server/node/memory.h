/* Keeps the node within --memory (docs/design/memory.md). The totals of each kind give the limits. A
 * periodic census of the replicas fills the owners' accounts, which decide who has to give way. No
 * request pays for either. */
#pragma once

#include "replica/machine/work_memory.h"
#include "server/self/memory_budget.h"

struct node;
struct owner;

struct node_memory { /* zero at first */
    struct memory_budget budget;
    nanos census_at;
    u32 census_next; /* the index of a partition */
    bool has_held_reactor;
    /* From the latest census: each owner's share, in bytes for a unit of weight. */
    u64 rows_level, dirty_level, index_level, pinned_level;
    u32 index_owners;
};

bool node_memory_turn(struct node *n); /* true: the census continues */
/* Only a real process knows its resident bytes. Returns those that no account explains. */
u64 node_set_resident(struct node *n, u64 bytes);
struct work_budget *node_work_budget(const struct node *n);
/* Pinned state exceeds its limit, and this owner is above its share of that limit. */
bool node_is_overdrawn_by(const struct node *n, const struct owner *o);
