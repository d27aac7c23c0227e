/* What a host needs to run the replicas of several owners on one event loop. */
#pragma once

#include "replica/part/part.h"

struct owner;

/* The Raft half of part_turn: log completions, held acknowledgements and votes, and timers. It runs
 * no request and applies no entry, so a part_turn must follow. Returns its next deadline. */
nanos part_control(struct part *p);

/* Borrowed until the next call or part_settle. NULL: the replica shares nothing. */
void part_set_owner(struct part *p, struct owner *o);
/* The latest turn asked for another one only to build indexes. */
bool part_has_only_background(const struct part *p);
/* False: the loss of this node's connection changes nothing in the replica. */
bool part_involves(const struct part *p, node_id node);
