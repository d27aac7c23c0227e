/* A replica that has lost a range of rows (replica/machine/salvage.h).
 *
 * A dot in the clock without its row would tell other replicas that the row was deleted. So the clock
 * keeps only the indexed changes outside the range. All members had the stable dots, and anti-entropy
 * brings those dots back. Then the replica sends the changes that other members lack. */
#pragma once

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

/* In place of the sum of its rows: the replica has rows that its clock does not show yet. */
#define RING_SUM_AWAITS_ROWS UINT64_MAX

struct machine;
struct ring_call;

MUST_USE err ring_salvage_begin(struct machine *m); /* loss.recount */
/* The clock shrinks only when no more commands of the log run (replay.h). */
bool ring_salvage_awaits_replay(const struct machine *m);
MUST_USE err ring_salvage_end_replay(struct machine *m);
bool ring_salvage_awaits_rows(const struct machine *m);
/* Rows that have not come back by now are given up. */
void ring_salvage_end(struct ring_call *c);
