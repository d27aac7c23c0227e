/* A salvaged replica (salvage.h) replays its log.
 *
 * A command on intact keys makes the same dots as at first. The number of dots of a command on a lost
 * key is unknown, and so the dots of all later commands are unknown. Other replicas may have those
 * dots. So the clock shrinks at that command, and no later command runs.
 *
 * Instead, the replica merges the logged deltas of those commands (replica/machine/logged_deltas.h),
 * as any other replica would. A delta has the original dots and whole rows, and merging is idempotent.
 * A write without a logged delta returns only from other replicas. */
#pragma once

#include "replica/machine/entry.h"

struct machine;
struct ring;
struct ring_call;

/* Precedes each command while the replica awaits the replay. False: the command must not run. */
bool ring_replay_admits(struct ring_call *c);
void ring_replay_skip_write(struct ring_call *c); /* of a client; replies */
MUST_USE err ring_replay_merge_deltas(struct ring *r, const struct entry *tick);
MUST_USE err ring_replay_end(struct machine *m); /* loss.end_replay; counts the lost writes */
