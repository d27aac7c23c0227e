/* What a manifest says about the cluster and its keyspaces (docs/formats/backup.md). */
#pragma once

#include "cli/backup/backup_cut.h"

/* Appends the first members of the manifest. Returns the lowest format that they allow. */
u32 backup_manifest_put_head(struct buf *out, const struct backup_cut *c);
