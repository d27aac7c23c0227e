/* A replica of an eventual or causal keyspace logs the delta of each write that it executes
 * (replica/machine/logged_deltas.h), and holds the answer until that delta is on disk. A replica that
 * applies entries ahead of its disk (ahead.c) stages the command and the delta in the same turn.
 *
 * A delta is left out if the log has no room, because the write has already taken effect. */
#pragma once

#include "replica/part/part.h"

#define DELTAS_PENDING UINT64_MAX /* in place of the index of a TICK that is not proposed yet */

/* Returns the index that must be durable before this answer to a write leaves. */
u64 deltas_note_answer(struct part *p, const struct part_answer *a);
void deltas_propose(struct part *p, bool *more); /* if deltas.tick is DELTAS_PENDING */
