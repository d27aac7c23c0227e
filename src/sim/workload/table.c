#include "sim/workload/table.h"

static const struct workload *const rows[] = {
    &workload_registers, &workload_counters,  &workload_transfers, &workload_watchers,
    &workload_pipelines, &workload_expiry, &workload_plain, &workload_mixture, &workload_wide,
    &workload_spread, &workload_levels, &workload_collections, &workload_queues,
    &workload_lists,     &workload_scripts, &workload_copies,  &workload_messages, &workload_locks, &workload_feed,
    &workload_carts,     &workload_sagas,     &workload_bank, &workload_appends,
    &workload_tokens,    &workload_persist,
    &workload_flags,     &workload_past,      &workload_flushes,
};

const struct workload *workload_at(u32 row) { return row < ARRAY_LEN(rows) ? rows[row] : NULL; }
