/* For a host that cannot take a step now. Without it, a short lapse of support would end in an
 * election whenever the leader's state machine is busy. */
#pragma once

#include "algorithms/raft/raft.h"

/* A leader asks each peer whose support has a new epoch to fortify it again. `out` is zeroed, and
 * gets only heartbeats in out->send. The host still owes the step RAFT_SUPPORT. */
void raft_refortify(struct raft *r, nanos now, struct raft_actions *out);
