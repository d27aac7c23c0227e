/* Background scans of an engine over its replica's rows. They run in the replica's turn, which can
 * be suspended (preempt.h). The engine polls, so either may be freed first. */
#pragma once

#include "replica/part/part.h"

#define PART_SCAN_POLL (5 * NANOS_MS)

/* Appends its findings, and changes no row. */
typedef err part_scan_fn(struct machine *m, u64 time_us, struct buf *found);

/* ERR_WOULD_BLOCK: the scan has been requested; call again later. Otherwise returns the result of
 * the scan that an earlier call requested, and replaces `found`. Rows may have changed since. */
MUST_USE err part_scan(struct part *p, part_scan_fn *run, u64 time_us, struct buf *found);

/* ---- For replica/part ---- */

MUST_USE err scans_turn(struct part *p);
void scans_free(struct part *p);
