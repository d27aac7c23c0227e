/* Checks the replicas of ledgers. The history checker judges what their clients saw. */
#pragma once

#include "base/buf.h"
#include "verify/sim/world.h"

struct core;

/* A dropped ledger whose rows this host keeps until it is told to forget them; 0: none. */
u64 ledgers_dropped_on(const struct host *h, const struct core *map);

/* True if all members of each ledger have run the same number of batches; else `why` says which
 * have not. Members with the same number and a different state are a violation. */
bool ledgers_converged(struct world *w, const struct core *map, char *why, size_t size);

struct ledger_permit {
    u32 keyspace;
    str members; /* the reply of Q.LEDGER MEMBERS */
    str name, code;
};

/* As `quorate ledger permit` does for a random member: appends the next configuration, and the
 * signature. False: a library is approved already, or that member's node is down. */
bool ledgers_sign_permit(const struct world *w, struct prng *p, const struct ledger_permit *permit,
                         struct buf *config, struct buf *signature);
