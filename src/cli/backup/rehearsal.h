/* `quorate backup verify --rehearse`: restores a backup into a scratch node, backs that node up, and
 * compares the two backups. */
#pragma once

#include "cli/backup/backup_file.h"

/* For a verified backup. Sets totals->compared. False: the failure was reported. */
bool backup_rehearse(struct verb_call *call, const struct backup_keys *keys,
                     const struct json *manifest, u32 root, struct backup_totals *totals);
