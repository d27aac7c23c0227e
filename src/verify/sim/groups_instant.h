/* What all groups had at one instant, and the checks of an archive's copy against that. */
#pragma once

#include "storage/wal/tail.h"
#include "verify/sim/world.h"

struct part;

struct group_instant {
    u64 part;
    u64 applied; /* by any replica */
    u64 logged;  /* the longest log */
    u64 applied_term;
    u64 loss_term; /* of the leader that has accepted the latest loss; 0: there was none */
};

/* Appends a struct group_instant for each group. The states between the two indexes get digests. */
void groups_note_instant(struct world *w, struct buf *out);
/* The entry must be the one that the group has applied at that index. */
void groups_check_archived(struct world *w, const struct wal_tail_frame *f);
/* A point of that instant must end the partition between its two indexes. */
void groups_check_position(struct world *w, str instant, u64 part, u64 index);
/* A partition of the keyspace that has accepted a loss between the two instants, or 0. */
u64 groups_loss_between(const struct world *w, u32 keyspace, str earlier, str later);
/* The replica must have the state that the group had at that index. False: that is not known. */
bool groups_check_state(struct world *w, struct part *replica);
