/* `quorate sim --commit 3pc`: why transactions are not committed in three phases. Five nodes without logs or leaders, one fault, and both
 * protocols as their papers have them; the product's own is in server/txn. */
#pragma once

#include "base/buf.h"

struct sim_options;

enum commit_protocol { COMMIT_TWO_PHASES, COMMIT_THREE_PHASES };

enum commit_fault {
    COMMIT_CUT,   /* the network is cut for a moment, and is whole again */
    COMMIT_CRASH, /* the coordinator stops for good, and its undelivered messages are lost */
};

struct commit_end {                 /* a bit for each node */
    u32 committed, aborted, unsure; /* none: it was never asked, or crashed undecided */
    nanos locked;                   /* how long the last of them did not know whether to commit */
};

/* One transaction. What happens is told to `story`, if it is not NULL. */
struct commit_end commit_run(enum commit_protocol protocol, enum commit_fault fault, u64 seed,
                             struct buf *story);

int commit_main(const struct sim_options *o);
