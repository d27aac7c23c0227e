/* A restored keyspace inherits from the source the database number, the backup key, the copy
 * records, and the erasures of subjects. `k` is a keyspace of the manifest.
 * False: the failure was reported. */
#pragma once

#include "cli/backup/restore_target.h"

struct restore_source {
    const struct json *manifest;
    u32 root, k;
    struct backup_keys *keys;
    const struct backup_key *key; /* NULL: the backup is plain */
};

/* Keyspaces are created in this order, so that no new id takes the number of a later keyspace. */
u64 restore_creation_rank(const struct restore_source *s, u64 next_id);
/* Before a creation: raises the cluster's next keyspace id to the source's database number. */
bool restore_skip_ids(const struct restore_target *t, const struct restore_source *s);
/* `is_new`: no client knows the keyspace's number yet. A copy under another name takes only the lineage. */
bool restore_inherit(const struct restore_target *t, const struct restore_source *s, bool is_new);
bool restore_copy_records(const struct restore_target *t, const struct restore_source *s);
/* Reports a keyspace that has another database number than in the backup. `present` lists the keyspaces. */
void restore_report_number(const struct restore_target *t, const struct restore_source *s,
                           const struct json *present);
/* Marks the subjects that any keyspace of the lineage has erased since the backup.
 * *erased is the total of marked subjects. */
bool restore_find_erasures(const struct restore_target *t, const struct restore_source *s,
                           u32 *erased);
