/* What a manifest says about the cluster, its keyspaces and the files (docs/formats/backup.md). */
#pragma once

#include "cli/backup/backup_cut.h"

/* Appends the first members of the manifest. Returns the lowest format that they allow. */
u32 backup_manifest_put_head(struct buf *out, const struct backup_cut *c);

struct backup_entry { /* of a finished row file */
    char file[40];
    u64 rows, row_bytes, bytes, base_bytes, missing;
    u32 crc;
    bool has_newer_types;
};

struct backup_entry backup_entry_of(const struct backup_writer *w);
/* Appends an element to the array that `out` ends in. */
void backup_manifest_put_entry(struct buf *out, const struct backup_group *g,
                               const struct backup_entry *e);
