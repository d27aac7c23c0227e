/* What the locks of locking transactions mean for the requests at a leader. lock_table.h has the
 * locks, and locked.c the requests that wait (docs/design/locking.md). */
#pragma once

#include "replica/part/part_internal.h"

/* Answers a probe, a release, or a lock request beyond the limit. False: the caller queues `req`. */
bool key_locks_answer(struct part *p, struct part_request *req);
bool key_locks_is_acquire(const struct queued *q);
/* Takes the keys of a lock request. False: the request has to wait. */
bool key_locks_acquire(struct part *p, const struct queued *q);

/* Is this a write of a key that another transaction has locked? */
bool key_locks_block(struct part *p, const struct queued *q);
/* Does the request belong to a transaction that has locks here? */
bool key_locks_are_owned_by(const struct part *p, const struct queued *q);
bool key_locks_exist(const struct part *p);

/* A request begins or continues to wait. */
void key_locks_on_parked(struct part *p, struct queued *q);
/* The answer to a waiting request whose time is up, or that would hold up other clients.
 * PART_DONE: the request may go on waiting. */
enum part_status key_locks_refusal(struct part *p, const struct queued *q, str *reason);

/* True: keys have become free since the last call. */
bool key_locks_turn(struct part *p);
nanos key_locks_deadline(const struct part *p);
void key_locks_free(struct part *p);
