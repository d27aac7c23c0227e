#include "verify/sim/workload/table.h"

#define CACHE   FEATURE_BIT(FEATURE_CACHE)
#define MEMORY  FEATURE_BIT(FEATURE_MEMORY)
#define HISTORY FEATURE_BIT(FEATURE_HISTORY)

const struct workload workload_recovery = {.name = "recovery"};
const struct workload workload_replacement = {.name = "replacement"};
const struct workload workload_archive = {.name = "archive"};

static const struct {
    const struct workload *workload;
    struct workload_needs needs;
    bool is_on_request;
} rows[] = {
    {&workload_registers, {0, 2}, false},
    {&workload_counters, {0, 2}, false},
    {&workload_transfers, {0, 2}, false},
    {&workload_watchers, {0, 2}, false},
    {&workload_pipelines, {0, 1}, false},
    {&workload_expiry, {0, 1}, false},
    {&workload_plain, {0, 1}, false},
    {&workload_mixture, {0, 2}, false},
    {&workload_wide, {0, 1}, false},
    {&workload_spread, {KINDS_LINEARIZABLE, 1}, false},
    {&workload_levels, {KINDS_RAFT | CACHE, 1}, false},
    {&workload_collections, {0, 2}, false},
    {&workload_queues, {0, 2}, false},
    {&workload_lists, {0, 2}, false},
    {&workload_scripts, {0, 2}, false},
    {&workload_copies, {KINDS_RAFT, 2}, false},
    {&workload_messages, {0, 2}, false},
    {&workload_locks, {0, 2}, false},
    {&workload_feed, {0, 2}, false},
    {&workload_carts, {KINDS_EVENTUAL, 3}, false},
    {&workload_sagas, {0, 2}, false},
    {&workload_bank, {KINDS_RAFT, 2}, false},
    {&workload_appends, {KINDS_RAFT, 2}, false},
    {&workload_tokens, {KINDS_RAFT, 3}, false},
    {&workload_persist, {KINDS_RAFT, 2}, true},
    {&workload_flags, {KINDS_LINEARIZABLE, 2}, true},
    {&workload_past, {HISTORY, 2}, true},
    {&workload_flushes, {KINDS_RAFT, 3}, true},
    {&workload_across, {KINDS_RAFT & ~MEMORY, 2}, true},
    {&workload_pairs, {KINDS_RAFT, 3}, true},
    {&workload_batches, {KINDS_RAFT | CACHE, 3}, true},
    {&workload_conditions, {KINDS_LINEARIZABLE, 3}, true},
    {&workload_indexes, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_consumers, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_origins, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_projections, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_snapshots, {HISTORY, 3}, true},
    {&workload_recovery, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_budgets, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_sums, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_subjects, {KINDS_RAFT & ~MEMORY, 3}, true},
    {&workload_disk_quota, {KINDS_RAFT & ~MEMORY, 4}, true},
    {&workload_replacement, {KINDS_RAFT & ~MEMORY, 4}, true},
    {&workload_subscriptions, {KINDS_RAFT & ~MEMORY, 4}, true},
    {&workload_retries, {KINDS_RAFT & ~MEMORY, 4}, true},
    {&workload_ordered, {KINDS_RAFT & ~MEMORY, 4}, true},
    {&workload_calls, {KINDS_RAFT & ~MEMORY, 4}, true},
    {&workload_contracts, {FEATURE_BIT(FEATURE_LEDGER), 4}, true},
    {&workload_archive, {KINDS_RAFT, 4}, true},
};

const struct workload *workload_at(u32 row)
{
    return row < ARRAY_LEN(rows) ? rows[row].workload : NULL;
}
struct workload_needs workload_needs(u32 row) { return rows[row].needs; }
bool workload_is_on_request(u32 row) { return rows[row].is_on_request; }

u32 workload_row(const struct workload *k)
{
    u32 row = 0;
    while (row < ARRAY_LEN(rows) && rows[row].workload != k) row++;
    return row;
}
