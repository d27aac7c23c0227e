/* The exclusive key locks of locking transactions, in the memory of a partition's leader
 * (docs/design/locking.md). The table is no part of the replicated state: a commit checks the
 * versions of its keys, so a lost lock costs at most a retry. */
#pragma once

#include "base/hash_table.h"
#include "base/list.h"
#include "replica/machine/lock_request.h"

struct lock_table { /* zero is an empty table */
    struct hash_table owners, keys;
    struct list all; /* owners */
    size_t bytes;
    nanos expires_at; /* no owner expires earlier */
};

struct lock_owner_id {
    u32 node, boot, number;
};

static inline bool lock_table_is_empty(const struct lock_table *t) { return !t->owners.count; }
void lock_table_done(struct lock_table *t); /* leaves an empty table */

/* Takes the keys in order. False: the owner has to wait for one, and keeps those before it. */
bool lock_table_acquire(struct lock_table *t, struct lock_owner_id id, const struct lock_request *r,
                        nanos until);
bool lock_table_has_owner(const struct lock_table *t, struct lock_owner_id id);
bool lock_table_is_held_by_other(const struct lock_table *t, struct lock_owner_id id, str key);

/* Publishes the owner's chain, and appends the reply to LOCK_PROBE. */
void lock_table_probe(struct lock_table *t, struct lock_owner_id id, str chain, nanos now,
                      struct buf *out);

void lock_table_release(struct lock_table *t, struct lock_owner_id id);
/* Releases, and lets the owner's requests succeed without a lock until that time. */
void lock_table_cancel(struct lock_table *t, struct lock_owner_id id, nanos until);
/* True: the time of some owner was up, and its keys are free. */
bool lock_table_expire(struct lock_table *t, nanos now);
