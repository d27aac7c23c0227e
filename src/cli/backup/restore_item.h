/* `restore --key` and `--object`: one item of a backup, written into a keyspace that is in use. */
#pragma once

#include "cli/backup/blobs.h"
#include "cli/backup/restore_lineage.h"

/* `blobs` has the backup's directory and the progress. The call's answer lists the keyspace.
 * False: the failure was reported. */
bool restore_item(const struct restore_target *t, const struct restore_source *s, str name,
                  struct backup_blobs *blobs, struct restore_counts *counts);
