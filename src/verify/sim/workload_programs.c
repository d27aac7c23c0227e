/* See workload_programs.h. */
#include "verify/sim/workload_programs.h"

#include "base/assert.h"
#include "verify/sim/client.h"
#include "verify/sim/reserved_keyspaces.h"

#define FINISH_MAX  (120 * NANOS_SEC) /* a circuit breaker stays open for up to 30 s */
#define FINISH_STEP (100 * NANOS_MS)

void workload_programs_start(struct world *w)
{
    const struct workload_programs *const *rows = w->options->programs;

    for (u32 i = 0; rows && rows[i]; i++) {
        assert(i < WORKLOAD_PROGRAMS_MAX);
        if (workload_has_clients(w, rows[i]->workload)) w->programs[i] = rows[i]->start(w);
    }
}

void workload_programs_finish(struct world *w)
{
    for (u32 i = 0; i < WORKLOAD_PROGRAMS_MAX; i++) {
        if (!w->programs[i]) continue;
        const struct workload_programs *row = w->options->programs[i];
        nanos end = w->now + FINISH_MAX;
        const char *awaited;
        while ((awaited = row->finish(w->programs[i])) && !w->stopped && w->now < end)
            world_run(w, w->now + FINISH_STEP);
        if (awaited && !w->stopped)
            world_violation(w, "liveness: after healing, the workload %s still waits for %s",
                            row->workload->name, awaited);
    }
}

void workload_programs_free(struct world *w)
{
    for (u32 i = 0; i < WORKLOAD_PROGRAMS_MAX; i++)
        if (w->programs[i]) w->options->programs[i]->destroy(w->programs[i]);
}
