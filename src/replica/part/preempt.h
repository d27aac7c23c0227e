/* Preemption of a replica's turn. The turn runs on a fiber. Inside the state machine, the turn is
 * suspended when its time slice ends, or while a worker reads the disk for it. The event loop then
 * serves other replicas.
 *
 * The replica cannot tell a suspended turn from a slow one: requests, frames, news of peers and
 * finished jobs wait in an inbox, and every other call that changes the replica first finishes the turn. Others may
 * read the replica's counters meanwhile, but not its store; the meter asserts that. */
#pragma once

#include "replica/part/part.h"

struct preemption;

/* Runs the rest of a suspended turn now, and empties the inbox. */
void part_finish_turn(struct part *p);
bool part_try_finish_turn(struct part *p, nanos until); /* false: the turn is suspended again */
/* False: no turn is suspended. True: `call` is in the inbox, and gets the partition's id. */
bool part_defer_call(struct part *p, void (*call)(void *context, u64 part), void *context);
/* Before the node is freed: a suspended turn ends without another answer or frame. */
void part_cancel_turn(struct part *p);
bool part_is_suspended(const struct part *p);
void preemption_free(struct preemption *t); /* of part_host.spare_preemption; accepts NULL */

/* ---- For replica/part ---- */

MUST_USE err preempt_turn(struct part *p, err (*turn)(struct part *p, bool *more), bool *more);

/* The turn may be suspended between these two calls, which enclose no call of the host.
 * preempt_end returns `result`, or ERR_CANCELLED, upon which the turn must return at once. */
void preempt_begin(struct part *p);
MUST_USE err preempt_end(struct part *p, err result);

/* While p->preempt.defers is set. */
void preempt_defer_request(struct part *p, const struct part_request *req);
void preempt_defer_frame(struct part *p, node_id from, const struct frame *f, str body);
void preempt_defer_support(struct part *p, node_id peer);
void preempt_defer_loss(struct part *p, node_id peer, bool restarted);
bool preempt_hides_loss(const struct part *p, node_id peer); /* then no frame may go to the peer */
bool preempt_takes_job(struct part *p, struct env_job *job); /* at any time */

/* The inbox ends in these. */
void submit_request(struct part *p, struct part_request *req);
bool members_take_support(struct part *p, node_id node);
void part_take_loss(struct part *p, node_id peer, bool restarted);
MUST_USE err part_take_frame(struct part *p, node_id from, const struct frame *f, str body);
MUST_USE err part_take_job(struct part *p, struct env_job *job);
