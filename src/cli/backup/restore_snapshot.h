/* `quorate restore FILE [KEYSPACE]`, for a file that `etcdctl snapshot save` got from Quorate. */
#pragma once

#include "cli/common/verbs.h"

bool restore_is_snapshot(const char *path); /* a file, where a backup is a directory */
/* Verifies the file, and describes it as a backup in `dir` with this one keyspace. False: reported. */
bool restore_snapshot_open(struct verb_call *call, const char *keyspace, char dir[BACKUP_DIR_MAX],
                           struct json *manifest, u64 *bytes);
int restore_verify_snapshot(struct verb_call *call); /* `quorate backup verify FILE` */
