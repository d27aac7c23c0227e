/* Compares a backup with a backup of the node into which it was restored. */
#pragma once

#include "cli/backup/backup_file.h"

struct backup_side {
    const char *dir;
    const struct backup_keys *keys;
    struct json manifest;
    u32 root;
};

struct backup_comparison {
    struct backup_side original, restored;
    str own_user; /* of the rehearsal */
    u64 bytes;    /* of the original */

    u64 equal;       /* items */
    u32 differences; /* whatever could not be compared counts too */
};

/* Names each difference and each keyspace with unchecked records on standard error. */
void backup_compare(struct backup_comparison *c);
