/* Where a replica's log is, for a recovery point (docs/design/archive.md).
 *
 * The hold stops no proposal and no replication. A leader only applies nothing beyond the end that
 * its log had, so no client sees a later entry. The hold merely makes a point likely: part_end_hold
 * tells what has really happened. */
#pragma once

#include "replica/part/part.h"

#define POSITION_VOTERS_MAX 7

enum position_flag {
    POSITION_IS_HELD = BIT(0),      /* this hold has seen the replica, so `held` is set */
    POSITION_IS_FENCED = BIT(1),    /* it led in the term of `held`, and has applied no more */
    POSITION_MAY_VOTE = BIT(2),     /* it has lost nothing that it acknowledged */
    POSITION_IS_RESHAPING = BIT(3), /* a split or merge is in the log, and not applied */
};

struct part_position {   /* sent as it is, so it has no padding */
    struct log_pos held; /* the log's end when the hold began */
    struct log_pos last; /* and now */
    struct log_pos safe; /* committed, and on this replica's disk */
    u64 loss_term;       /* of the latest accepted loss of entries; 0: none */
    u64 merged;          /* the right partition of the latest merge */
    u32 replica, flags;
    u32 voter_count; /* 0: the members are changing, or not known */
    u32 voters[POSITION_VOTERS_MAX];
};

/* Neither call finishes a suspended turn, so no tenant's long request prolongs a hold. */
void part_hold(struct part *p, u64 id, nanos until);
/* With another id, the call only reads the position. True: the replica needs a turn. */
bool part_end_hold(struct part *p, u64 id, struct part_position *out);
