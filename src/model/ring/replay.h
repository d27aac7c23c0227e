/* A salvaged replica (salvage.h) replays its log before its clock shrinks.
 *
 * A command on intact keys makes the same dots as at first. The number of dots of a command on a lost
 * key is unknown, and so the dots of all later commands are unknown. Other replicas may have those
 * dots. So the replay of commands ends there, and the later writes return from the other replicas.
 *
 * A partition's only replica continues instead, and renumbers the later writes. The replica counts all
 * dots that it may have used as seen, and makes dots above those. So no dot gets a second meaning. */
#pragma once

#include "algorithms/crdt/leaf.h"

struct machine;
struct ring;
struct ring_call;

void ring_replay_as_only_replica(struct machine *m); /* before the replica boots */

/* Precedes each command of the replay, and may end the replay. False: the command must not run. */
bool ring_replay_admits(struct ring_call *c);
/* The logged changes of other replicas name the original dots. Applies their removals to the
 * renumbered writes in `mine`. `theirs` is empty for the removal of a key. */
void ring_replay_remove_seen(const struct ring *r, struct leaf *mine, const struct leaf *theirs,
                             const struct dots *seen);
u64 ring_count_changes(const struct dots *dots); /* without the dots that a replay has skipped */
