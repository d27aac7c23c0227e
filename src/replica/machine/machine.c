/* See machine.h. */
#include "replica/machine/machine.h"

#include "replica/machine/files.h"

/* The first `bytes` of a table are pointers to functions. */
static bool is_absent_or_whole(const void *table, size_t bytes)
{
    void (*operation)(void);

    for (size_t at = 0; table && at < bytes; at += sizeof operation) {
        memcpy(&operation, (const u8 *)table + at, sizeof operation);
        if (!operation) return false;
    }
    return true;
}

/* Optional operations come last in a table, so a new operation is required by default. */
void machine_ops_check(const struct machine_ops *ops)
{
    assert(is_absent_or_whole(ops, offsetof(struct machine_ops, local_rows)));
    assert(is_absent_or_whole(ops->files, offsetof(struct machine_files, backup_type)));
    assert(is_absent_or_whole(ops->local_rows, sizeof *ops->local_rows));
    assert(is_absent_or_whole(ops->txn, offsetof(struct machine_txn_ops, not_before_us)));
    assert(is_absent_or_whole(ops->long_entries, sizeof *ops->long_entries));
    assert(is_absent_or_whole(ops->long_reads, sizeof *ops->long_reads));
    assert(is_absent_or_whole(ops->history, offsetof(struct machine_history_ops, ends_us)));
    assert(is_absent_or_whole(ops->feed, sizeof *ops->feed));
    assert(is_absent_or_whole(ops->expiry, sizeof *ops->expiry));
    assert(is_absent_or_whole(ops->maintenance, offsetof(struct machine_maintenance_ops, due_us)));
    assert(is_absent_or_whole(ops->eviction, sizeof *ops->eviction));
    assert(is_absent_or_whole(ops->sharding, sizeof *ops->sharding));
    assert(is_absent_or_whole(ops->backup, offsetof(struct machine_backup_ops, script)));
    assert(!ops->expiry || !ops->maintenance);
}
