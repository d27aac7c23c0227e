/* What all groups had at one instant, and the checks of an archive's copy against that. */
#pragma once

#include "storage/wal/tail.h"
#include "verify/sim/world.h"

struct part;

struct group_instant {
    u64 part;
    u64 applied; /* by any replica */
    u64 logged;  /* the longest log */
};

/* Appends a struct group_instant for each group. The states between the two indexes get digests. */
void groups_note_instant(struct world *w, struct buf *out);
/* The entry must be the one that the group has applied at that index. */
void groups_check_archived(struct world *w, const struct wal_tail_frame *f);
/* A point of that instant must end the partition between its two indexes. */
void groups_check_position(struct world *w, str instant, u64 part, u64 index);
/* The replica must have the state that the group had at that index. False: that is not known. */
bool groups_check_state(struct world *w, struct part *replica);
