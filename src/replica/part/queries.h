/* Admission of long queries. A query holds back entries while it collects candidates, and checkpoints
 * until it ends. So queries begin one at a time, in arrival order, and entries are applied between
 * any two. A query's connection sends nothing behind the query, so any later state will do.
 *
 * Other long reads join the same queue when no snapshot is free, and the later reads of their
 * pipeline wait in read.behind. A read cannot wait once a later write of its connection is in the log. */
#pragma once

#include "replica/part/part_internal.h"

enum query_state {
    QUERY_NONE,  /* not known to be a long query */
    QUERY_WAITS, /* in read.aside; the machine has forgotten the query */
    QUERY_ADMITTED,
};

/* The limit that has delayed an expired read, or the empty string. */
static inline str queries_limit_of(const struct queued *q)
{
    bool has_waited = q->query != QUERY_NONE || q->has_yielded || q->was_behind;

    return str_of(has_waited ? "partition.queries" : "");
}

u64 queries_running(struct part *p);
bool queries_hold_apply(const struct part *p);
/* For the read that the machine has just suspended. True: the read now waits. */
bool queries_defer(struct part *p, struct queued *q);
/* The same for a read that is no query, and has got no snapshot. */
bool queries_yield(struct part *p, struct queued *q);
/* Submits a read again that has yielded, if this request follows it on its connection. */
void queries_on_request(struct part *p, const struct part_request *req);
/* Submits the reads again that have waited behind this read. */
void queries_release_pipeline(struct part *p, const struct queued *q);
bool queries_may_admit(struct part *p);
void queries_admit(struct part *p, struct queued *q);
/* Writes wait for a checkpoint, a split or a merge, which waits for the running queries. */
bool queries_stall_writes(const struct part *p);
void queries_preempt(struct part *p); /* the running queries wait, and will begin again */

bool submit_is_near(const struct part_request *r); /* submit.c: any replica may answer the read */
/* read.c: moves the suspended read to read.aside. False: the read has to continue in place. */
bool read_set_aside(struct part *p, struct queued *q);
void read_forget_walk(struct part *p);
/* follow.c: the end of a query with is_near. */
void follow_answer(struct part *p, struct queued *q, enum part_status status, str reply);
void follow_to_leader(struct part *p, struct queued *q);
