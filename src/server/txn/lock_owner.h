/* The coordinator's side of two-phase locking (docs/design/locking.md). An owner takes its locks by
 * transactions with txn_spec.acquires_locks. A transaction that names the owner passes its locks.
 * The last reference releases the locks. */
#pragma once

#include "base/str.h"

struct lock_owner;
struct txns;

/* The leaders release the locks by themselves at `until`. The youngest owner loses a deadlock. */
struct lock_owner *lock_owner_new(struct txns *ts, str name, u64 started_us, nanos until);
void lock_owner_unref(struct lock_owner *o); /* NULL is accepted */
