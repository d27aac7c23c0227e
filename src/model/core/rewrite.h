/* Changes of the cluster map that no command may make, for a forced recovery (server/recovery).
 * `c` is a copy without rows. Call the first three in order. */
#pragma once

#include "model/core/core.h"

/* Replaces the cluster's row, and marks all nodes as removed. */
void core_rewrite_begin(struct core *c, const struct core_cluster *cluster);
/* The node is up. `peer` counts only for a node that the map lacks. */
void core_rewrite_survivor(struct core *c, u32 id, const struct core_uuid *incarnation, str peer);
/* Replaces all partitions by copies of these. ERR_CORRUPT: the result is no valid map. */
MUST_USE err core_rewrite_parts(struct core *c, const struct core_part *parts, u32 count);

/* Appends a page of the whole map `c`, which stays as it is. `edit` returns false to leave an object
 * out, and may append another row for the object to the empty `row`. */
typedef bool (*core_edit_fn)(void *context, const struct core_object *o, struct buf *row);
void core_rewrite_page(const struct core *c, core_edit_fn edit, void *context, struct buf *out);

/* Puts all rows of the map into the empty store of a metadata replica. */
void core_write_rows(const struct core *c, struct store *store);
