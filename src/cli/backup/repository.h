/* The directory or S3 prefix of a schedule. Each run writes SCHEDULE-CLUSTER-TIME there, and expiry
 * considers only such names. So schedules and clusters, restored ones too, can share a repository. */
#pragma once

#include "cli/common/verbs.h"

#define ARCHIVE_DIR_SUFFIX "-archive" /* follows SCHEDULE-CLUSTER */

struct repository {
    char dir[BACKUP_DIR_MAX];
    char run[BACKUP_DIR_MAX];         /* the path of the current run */
    char oldest_kept[BACKUP_DIR_MAX]; /* runs with a lower path are past their retention */
    /* The newest run up to this path was the last to pass a rehearsal, and stays. May be empty. */
    char rehearsed[BACKUP_DIR_MAX];
};

/* `schedule` is an element of "schedules" in /v1/cluster. */
void repository_init(struct repository *r, const struct json *cluster, u32 schedule);

/* Prints the complete backups in `dir` to standard error, sorted by name. False: there is none. */
bool repository_print_backups(const char *dir);

/* The newest backup up to that time of the schedule whose archive this is. False: there is none. */
bool repository_find_preceding(const char *archive_dir, u64 unix_us, char out[BACKUP_DIR_MAX]);

/* Deletes interrupted and expired runs, but not the last complete backup of any of `keyspaces`
 * (/v1/keyspaces). Runs after the current one belong to a successor, and are ignored.
 *
 *   base   receives the path of the newest backup, or is empty
 *
 * False: some runs could not be read or deleted, and standard error names them. */
bool repository_expire(const struct repository *r, const struct json *keyspaces,
                       char base[BACKUP_DIR_MAX]);
