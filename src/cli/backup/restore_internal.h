/* The state of `quorate restore`, and its steps. `k` is a keyspace of the manifest. A step that
 * returns false has reported the failure. */
#pragma once

#include "cli/backup/keyspace_row.h"
#include "cli/backup/restore_lineage.h"
#include "cli/backup/restore_users.h"
#include "cli/common/progress.h"

struct restore {
    bool is_unfenced; /* of any target: the restore goes on, and exits with 1 */
    struct verb_call *call;
    struct restore_cluster cluster;
    const char *dir, *shown; /* of the backup; as messages name it */
    str only_labels;         /* each followed by a NUL; empty: all keyspaces of the backup count */
    char snapshot_dir[BACKUP_DIR_MAX];
    struct json manifest;
    u32 root;
    struct backup_totals totals;
    struct progress progress;
    struct backup_keys secrets;
    struct restore_users users;
    bool is_whole; /* all of the backup, into a cluster that has no other keyspace */
    struct restore_counts counts;
    struct buf topic_ids; /* of the topics that are restored */
    char new_name[300];   /* by --as; longer than any valid name */
    u32 settings;         /* of the cluster, that were changed */
    u32 erased;           /* keyspaces whose key is nowhere */
};

struct restore_task { /* the restore of one keyspace */
    struct restore_target into;
    struct restore_source source;
    u64 rank;           /* for sorting */
    bool is_new;        /* this restore has created the keyspace */
    bool gets_settings; /* of the backup */
};

/* ---- restore_selection.c ---- */

bool restore_fail(const struct restore *r, const char *format, ...) PRINTF_LIKE(2, 3);
/* NULL: the keyspace's part of the backup is plain, or its key is missing. */
const struct backup_key *restore_key_of(const struct restore *r, u32 k);
bool restore_has_key(const struct restore *r, u32 k);   /* or needs no key */
bool restore_is_named(const struct restore *r, u32 k);  /* or the command line names no keyspace */
bool restore_is_wanted(const struct restore *r, u32 k); /* both */
bool restore_wants_only(const struct restore *r, const char *part);
/* Of --key or --object; NULL: whole keyspaces are restored. */
const char *restore_item_name(const struct verb_call *call);
str restore_name_of(const struct restore *r, u32 k); /* in the cluster, so after --as */
bool restore_row_of(const struct restore *r, u32 k,
                    struct core_keyspace *out); /* after --one-node */
struct restore_task restore_task_of(struct restore *r, u32 k);
bool restore_is_default(const struct restore_task *t);

/* ---- restore_load.c ---- */

bool restore_has_subject_keys(struct restore *r, u32 k);
bool restore_load(struct restore *r, struct restore_task *t);

/* ---- restore_keyspace.c ---- */

/* Can the keyspace of that name take the backup's data? The call's answer lists the keyspace. */
bool restore_settings_fit(struct restore *r, const struct restore_task *t);
/* Afterwards the keyspace exists, and is empty or will be replaced. */
bool restore_prepare(struct restore *r, struct restore_task *t);
bool restore_keyspace(struct restore *r, struct restore_task *t); /* settings and data */

/* ---- restore_parts.c ---- */

bool restore_can_track_copy(struct restore *r); /* under another name */
bool restore_one_item(struct restore *r, str keyspace);
bool restore_parts(struct restore *r);
