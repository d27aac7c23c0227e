/* The user's invariants: SQL statements that must be true at every snapshot. */
#pragma once

#include "cli/chaos/control.h"
#include "cli/sql/client.h"

#include <pthread.h>

struct chaos_invariant_result {
    u64 held, skipped; /* skipped: no snapshot could be read */
    bool is_violated;
    char snapshot[32]; /* of the violation, for `quorate sql --at` */
};

struct chaos_invariants { /* the results may be read while no thread runs */
    const struct chaos_options *options;
    struct redis_nodes nodes;
    struct chaos_invariant_result results[CHAOS_INVARIANTS_MAX];
    char problem[1024]; /* of the latest statement that was skipped */
    char error[1024];   /* the first that no fault explains, such as a result without a row */

    pthread_t thread;
    bool is_watching;
    atomic_bool is_stopping;
    atomic_uint rounds_begun, last_complete_round; /* of the thread, counted from 1 */
};

void chaos_invariants_init(struct chaos_invariants *v, const struct chaos_control *c,
                           const struct chaos_options *o);

/* Evaluates each invariant that is not violated yet. False: one was skipped. */
bool chaos_invariants_check(struct chaos_invariants *v);
/* The first violated invariant; NULL: there is none. */
const struct chaos_invariant *chaos_invariants_violated(const struct chaos_invariants *v);

/* A thread repeats the check between these calls. Stopping twice is harmless. */
void chaos_invariants_watch(struct chaos_invariants *v);
void chaos_invariants_stop(struct chaos_invariants *v);
