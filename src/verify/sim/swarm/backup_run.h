/* The requests of `quorate backup` (docs/formats/backup.md) for the groups that one node leads.
 * The rows are read and discarded. cli/sim/recovery.c makes whole backups, and restores them. */
#pragma once

#include "base/buf.h"

struct backup_run { /* zeroed: none is under way */
    enum {
        BACKUP_NONE,
        BACKUP_DRAIN,
        BACKUP_HOLD,
        BACKUP_CUT,
        BACKUP_POLL,
        BACKUP_ROWS,
        BACKUP_END
    } step;
    u64 id, stamp, group;
    u32 polls;
};

void backup_run_begin(struct backup_run *b, u64 id);
/* Writes the target of the next request, and returns its method. */
const char *backup_run_request(const struct backup_run *b, char *target, size_t size);
/* Takes the body of a successful reply. An empty body stands for any failure. */
void backup_run_advance(struct backup_run *b, str body);
