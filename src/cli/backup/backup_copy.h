/* Copies the partitions of a cut, several at a time: first all rows, then the blobs of buckets. */
#pragma once

#include "cli/backup/blobs.h"

struct backup_copy {
    struct backup_blobs *blobs; /* has the directory, the cut and the progress */
    struct buf *manifest;       /* gains the elements of `groups` */

    u32 format;                     /* the lowest that the files allow */
    u64 bytes, base_bytes, missing; /* of all row files */
    bool wants_new_cut;
    char problem[BACKUP_PROBLEM_MAX];
};

bool backup_copy_groups(struct backup_copy *copy);
