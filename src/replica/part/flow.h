/* Flow control across replicas: a leader's claims on the node's byte windows
 * (runtime/env/byte_window.h). A proposal counts at the log's disk until it is durable here. An append
 * counts at its follower's node until it is acknowledged, which bounds that node's log backlog too.
 * Each follower has its own window, so a slow one does not hold back the quorum. */
#pragma once

#include "replica/part/part_internal.h"
#include "runtime/env/byte_window.h"

static inline bool flow_may_apply(const struct part *p)
{
    return UNLIKELY(p->owner && byte_windows_may_apply(p->env, p->now));
}

/* These two only if flow_may_apply. After false, the host wakes the replica when it may go on. */
u64 flow_batch_bytes(const struct part *p);
bool flow_may_propose(struct part *p, u64 bytes);
bool flow_may_append(void *part, replica_id to, u64 bytes); /* raft_liveness.may_append */

/* These five only if p->flow is set. */
void flow_on_refused(struct part *p); /* Raft has not taken the batch of flow_may_propose */
void flow_on_step(struct part *p);    /* gives back what is durable or acknowledged */
void flow_resume(struct part *p);     /* sends the appends whose wait is over */
void flow_give_way(struct part *p);   /* a long turn takes no acknowledgement and uses no grant */
void flow_end_turn(struct part *p);   /* after the proposals */

void flow_free(struct part *p);
