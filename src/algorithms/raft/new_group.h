/* The first election of a new group needs no timeout. */
#pragma once

#include "base/types.h"

struct raft;

/* Directly after raft_boot_done, for a founding member that has not run since `node_started_at`.
 * Whatever an earlier life has promised counts from then, and not from the replica's boot.
 *
 * The host chooses one member that `campaigns_first`. The others keep their timeouts, in case that
 * member is down. No effect on a replica that is impaired, or has a term. */
void raft_boot_new_group(struct raft *r, nanos node_started_at, bool campaigns_first);
/* Until its next boot, the replica campaigns for no lower term, and leads in no lower term. */
void raft_set_first_term(struct raft *r, u64 term);
