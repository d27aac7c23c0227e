/* Whether this node has the fragments that the cluster map assigns to it.
 *
 * No file records that a directory is complete. After each start, every member is therefore unchecked
 * until a repair pass has compared its list with those of the group. That one rule covers a deleted
 * directory and a restart during a rebuild. The map itself shows the members of a replaced disk. */
#pragma once

#include "base/types.h"

struct core_member;
struct core_part;
struct objects;

struct objects_resync {
    u32 lost;        /* chunk groups whose member was on an earlier disk of this node */
    u32 incomplete;  /* other groups, whose member is unchecked or lacks fragments */
    bool is_awaited; /* one of all those can be completed without an operator */
};

struct objects_resync objects_resync(const struct objects *o);

/* This node's fragments of one chunk group, also those that a former member has yet to delete.
 * False: the node has neither a member nor a fragment. */
bool objects_measure(const struct objects *o, const struct core_part *p, u64 *bytes,
                     bool *is_intact);

struct fragments_state { /* of one member on this node */
    bool is_lost, is_full;
    u32 confirmed; /* a bit for each position that is known to have every chunk that this member has */
    u32 spare; /* of the weakest chunk that a member lacks; UINT32_MAX: no such chunk is known */
};

struct fragments_state objects_fragments_state(const struct objects *o, const struct core_part *p,
                                               const struct core_member *row);
