/* Takes the objects and uploaded parts whose blobs are unreadable out of a bucket's row file. */
#pragma once

#include "cli/backup/blobs.h"

/* Replaces the group's file by intact-ID.rows, which names what b->lost has cost.
 * False: out->problem. */
bool lost_objects_remove(struct backup_blobs *b, const struct backup_group *g,
                         struct backup_writer *out);
