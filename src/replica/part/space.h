/* Which writes a replica takes while disks are full (docs/design/storage.md#a-full-disk), or while
 * its keyspace is above the disk quota. */
#pragma once

#include "replica/machine/outcome.h"

struct part;

struct part_space {
    bool has_quota, is_over_quota;
    bool has_full_voter;
    bool lacks_quorum; /* the voters with space are no quorum */
    bool is_exhausted; /* this node has used half of its working space */
    bool is_spared; /* exhausted, and the others commit without this replica: it takes no entries */
};
bool part_set_space(struct part *p,
                    struct part_space space);      /* true: a change, which needs a turn */
bool part_refuses_for_space(const struct part *p); /* full disks refuse writes that add data */
u64 part_usage(const struct part *p);              /* as machine_ops.usage */
/* For --memory-strict. `delays`: writes wait while a checkpoint runs. `refuses`: as above a quota. */
void part_set_memory_pressure(struct part *p, bool delays, bool refuses);

/* ---- For the other files of this folder ---- */

bool space_is_short(const struct part *p); /* writes that add bytes are refused */
err space_count_usage(struct part *p, bool *more);
struct outcome space_refusal(const struct part *p);
/* While space is short: may the write enter the log? A script is marked so that it can only delete. */
bool space_admits(const struct part *p, struct rcbuf *entry);
/* Did that mark end the write, without any effect? */
bool space_has_stopped(const struct part *p, str reply);
/* The log has no next file: may the write use the rest of the last file? */
bool space_admits_to_reserve(const struct part *p, struct rcbuf *entry);
