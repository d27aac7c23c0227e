#include "sim/workload/table.h"

#define CACHE   FEATURE_BIT(FEATURE_CACHE)
#define MEMORY  FEATURE_BIT(FEATURE_MEMORY)
#define HISTORY FEATURE_BIT(FEATURE_HISTORY)

static const struct {
    const struct workload *workload;
    struct workload_needs needs;
} rows[] = {
    {&workload_registers, {0, 2}},
    {&workload_counters, {0, 2}},
    {&workload_transfers, {0, 2}},
    {&workload_watchers, {0, 2}},
    {&workload_pipelines, {0, 1}},
    {&workload_expiry, {0, 1}},
    {&workload_plain, {0, 1}},
    {&workload_mixture, {0, 2}},
    {&workload_wide, {0, 1}},
    {&workload_spread, {KINDS_LINEARIZABLE, 1}},
    {&workload_levels, {KINDS_RAFT | CACHE, 1}},
    {&workload_collections, {0, 2}},
    {&workload_queues, {0, 2}},
    {&workload_lists, {0, 2}},
    {&workload_scripts, {0, 2}},
    {&workload_copies, {KINDS_RAFT, 2}},
    {&workload_messages, {0, 2}},
    {&workload_locks, {0, 2}},
    {&workload_feed, {0, 2}},
    {&workload_carts, {KINDS_EVENTUAL, 3}},
    {&workload_sagas, {0, 2}},
    {&workload_bank, {KINDS_RAFT, 2}},
    {&workload_appends, {KINDS_RAFT, 2}},
    {&workload_tokens, {KINDS_RAFT, 3}},
    {&workload_persist, {KINDS_RAFT, 2}},
    {&workload_flags, {KINDS_LINEARIZABLE, 2}},
    {&workload_past, {HISTORY, 2}},
    {&workload_flushes, {KINDS_RAFT, 3}},
    {&workload_across, {KINDS_RAFT & ~MEMORY, 2}},
    {&workload_pairs, {KINDS_RAFT, 3}},
    {&workload_batches, {KINDS_RAFT | CACHE, 3}},
};

const struct workload *workload_at(u32 row) { return row < ARRAY_LEN(rows) ? rows[row].workload : NULL; }
struct workload_needs workload_needs(u32 row) { return rows[row].needs; }

u32 workload_row(const struct workload *k)
{
    u32 row = 0;
    while (rows[row].workload != k) row++;
    return row;
}
