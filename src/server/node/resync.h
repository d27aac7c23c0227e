/* What operators must know of this node's replicas before they stop another node. */
#pragma once

#include "server/node/node.h"

/* It lost data that it had acknowledged, and does not count in quorums. */
bool resync_lacks_rows(struct part *part);
/* The same, or the replica belongs to an earlier disk, or is copying the whole state. */
bool resync_is_needed(const struct node *n, const struct partition *h);
/* Adds to `resyncing` and the fields behind it. Missing fragments give an `unready_reason`. */
void resync_count(const struct node *n, struct node_local *out);
void resync_metrics(const struct node *n, struct buf *out);
/* Whether the replica here may accept a loss. ERR_STALE: there is no need. ERR_WOULD_BLOCK: a silent
 * voter may have the data. ERR_UNSUPPORTED: the format level is too low. */
MUST_USE err resync_check_recovery(const struct node *n, u64 group);
