/* What the files of this folder call in each other. */
#pragma once

#include "runtime/env/run_queue.h"
#include "server/admission/admission.h"
#include "server/gateway/routes.h"
#include "server/self/self.h"

/* A quarter of the budget is closed to the large requests of unknown clients. Eviction frees twice
 * as much. */
#define RESERVE_DIVISOR 4u

/* The connection after `c` among those of all frontends; the first for NULL; NULL after the last. */
struct admission_conn *admission_next(struct admission *a, const struct admission_conn *c);

static inline struct admission_progress progress_of(const struct admission_conn *c)
{
    return c->frontend->ops->progress(c);
}

u32 scheduler_keyspace(const struct admission_conn *c);
void scheduler_join(struct admission_conn *c, u32 keyspace);
void scheduler_leave(struct admission_conn *c);
/* Resumes the blocked connections that have room now, and sheds load where they wait too long. */
void scheduler_resume(struct admission *a);
void scheduler_serve(struct admission *a);

void input_rebalance(struct admission *a);     /* after a connection opened or closed */
bool input_grant_waiting(struct admission *a); /* true: a connection still waits */

void memory_reclaim(struct admission *a, bool has_waiters);
