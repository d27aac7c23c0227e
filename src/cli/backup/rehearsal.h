/* `quorate backup verify --rehearse`: restores a backup into a scratch node, backs that node up, and
 * compares the two backups. */
#pragma once

#include "cli/backup/backup_file.h"

/* For a verified backup. Sets totals->compared. False: the failure was reported. */
bool backup_rehearse(struct verb_call *call, const struct backup_keys *keys,
                     struct backup_totals *totals);

/* For `restore --one-node`: removes the settings that a single node cannot meet, and the limits that
 * would delete or refuse data there. False: the refusal was reported. */
bool backup_manifest_fit_one_node(struct verb_call *call, struct json *manifest, u32 root);
