/* Admission of a leader's long queries. A query holds back entries while it collects candidates,
 * and checkpoints until it ends. So queries begin one at a time, in arrival order, and entries are
 * applied between any two. A query's connection sends nothing behind it, so any later state will do. */
#pragma once

#include "replica/part/part_internal.h"

/* Values of queued.aside. A waiting query is in read.aside, but the machine has forgotten it. */
#define QUERY_WAITS    UINT64_MAX
#define QUERY_ADMITTED (UINT64_MAX - 1)

bool queries_hold_apply(const struct part *p);
/* For the read that the machine has just suspended. True: the read now waits. */
bool queries_defer(struct part *p, struct queued *q);
bool queries_may_admit(struct part *p);
void queries_admit(struct part *p, struct queued *q);
