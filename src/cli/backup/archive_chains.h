/* The changes that a recovery point makes to the index. The caller holds the agent's lock. A change
 * of more than positions and the ends of ranges sets the agent's must_store_index. */
#pragma once

#include "cli/backup/archive_agent.h"

/* Follows the keyspaces of the point's map, and no others. Appends the ids of those that have gone. */
void chains_follow_map(struct archive_agent *a, const struct queued_point *q, struct buf *gone);
/* The keyspace's log has a hole, so its next point begins a chain that needs an image. */
void chain_break(struct archive_agent *a, struct archive_keyspace *k);
void chains_break_all(struct archive_agent *a);
/* All entries of the keyspace up to the point are in the archive, or the chain begins here. */
void chain_advance(struct archive_agent *a, struct archive_keyspace *k,
                   const struct archive_point *p);
/* Records the point itself, with the nodes' cursors. */
void chains_end_point(struct archive_agent *a, const struct queued_point *q);
void chains_add_event(struct archive_agent *a, u8 kind, u64 before_us,
                      const struct core_text *label);

/* From when on the nodes must keep their logs, if the index is stored as it is. The caller frees *out. */
u32 chains_oldest_cursors(const struct archive_index *x, struct archive_cursor **out);
/* Sets the agent's part of the status. */
void chains_summarise(struct archive_agent *a, const struct archive_index *x);
/* The number of keyspaces whose images keep failing. Expiry takes their points in the end. */
u32 chains_failing_images(const struct archive_agent *a);
