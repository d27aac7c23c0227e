/* What a replica that was started with options.accepts_loss has done about the loss. */
#pragma once

#include "algorithms/raft/raft.h"

struct part;

struct part_loss {          /* lost_rows.c */
    bool is_damaged;        /* rows are lost, and the log has not rebuilt the rows */
    bool has_partial_state; /* a lost range meets the rows that the replica loads at its start */
    u64 skipped_entries;
    struct log_pos replayed; /* the entry before the skipped entries */
};

/* False: the machine has to learn of the loss (machine_ops.loss.note), and that entry is not yet
 * durable and applied. */
bool part_has_logged_loss(struct part *p);
