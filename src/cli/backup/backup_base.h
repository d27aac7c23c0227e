/* The backup of --base, and the choice of the file against which a partition is encoded. */
#pragma once

#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"

struct backup_base {
    const char *dir;
    struct json manifest;
    u32 root;
    u32 *files, file_count; /* items of the manifest, by group */
};

bool backup_base_open(struct backup_base *b, const char *dir, char problem[BACKUP_PROBLEM_MAX]);
void backup_base_done(struct backup_base *b);

/* Opens the group's row file: as a delta, with its base linked into `dir`, or else as a full file. */
bool backup_base_open_writer(const struct backup_cut *c, const struct backup_group *g,
                             const char *dir, struct backup_writer *out);
