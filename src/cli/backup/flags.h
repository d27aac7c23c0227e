/* The flags of `quorate backup`, `restore` and `export`. */
#pragma once

#include "cli/backup/backup_selection.h"
#include "cli/common/verbs.h"

struct master_keys;

struct backup_flags {
    const char *as, *key, *object, *at;
    bool replace, no_staging, lists;
    u64 bump_revision;
    const char *master_key_file, *master_key_command, *keys_file;
    const struct master_keys *simulated_masters; /* in place of a file or a command */
    const char *endpoint, *base, *datacentre, *only;
    bool keep_records;
    struct backup_selection selection;
    bool skip_damaged, rehearse, one_node;
    char remote_dirs[2][BACKUP_DIR_MAX + 1]; /* DIR and --base in S3, without a final slash */
};

extern const struct flag_table backup_take_flags, backup_check_flags, backup_keys_flags,
    restore_flags, export_flags;

static inline struct backup_flags *backup_flags(const struct verb_call *call)
{
    return call->flags;
}
