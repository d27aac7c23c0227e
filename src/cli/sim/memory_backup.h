/* The cut of `quorate backup` and the client of `quorate restore`, with the files in memory. */
#pragma once

#include "cli/backup/restore_client.h"
#include "cli/sim/tool.h"

#define MEMORY_BACKUP_FILES_MAX 128

struct memory_backup { /* zero is empty */
    struct memory_file {
        u32 keyspace; /* an index of the ids that were backed up */
        bool has_scripts;
        struct buf bytes;
    } files[MEMORY_BACKUP_FILES_MAX];
    u32 file_count;
};

/* One attempt. It cuts the whole cluster, and keeps the files of these keyspaces. */
bool memory_backup_take(struct memory_backup *b, struct tool *t, const u32 *ids, u32 count);
/* One attempt to load the files of one of those into the empty keyspace with this id. */
bool memory_backup_restore(const struct memory_backup *b, struct tool *t, u32 keyspace, u32 id);
/* One attempt, at any node. The client must be closed in any case. */
bool memory_backup_open_client(struct restore_client *c, struct tool *t, u32 id);
void memory_backup_done(struct memory_backup *b);
