/* See machines.h. */
#include "verify/sim/machines.h"

#include "base/mutant.h"
#include "replica/machine/machine.h"
#include "storage/store/store.h"

void machines_check(struct machine *m, struct store *store)
{
#ifdef QUORATE_MUTANTS
    if (mutant_active) return; /* an assertion would preempt the checker that the mutant proves */
#endif
    if (!m->ops->check) return;
    /* Simulated clients read /metrics, so the check's scans must not count. */
    struct store_stats *stats = (struct store_stats *)store_stats(store), before = *stats;
    (void)m->ops->check(m); /* the node meets a failed store by itself */
    stats->rows_scanned = before.rows_scanned;
}
