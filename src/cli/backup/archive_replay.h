/* Turns a chosen recovery point into an ordinary backup. The archive is replayed into the directory
 * of a scratch node, and that node finishes the open transactions and is backed up. So all that a
 * restore can do with a backup, it can do with a point. */
#pragma once

#include "cli/backup/archive_choice.h"
#include "cli/backup/scratch_node.h"

struct archive_replay { /* zero to begin */
    struct scratch_node node;
    char backup_dir[BACKUP_DIR_MAX], keys_file[BACKUP_DIR_MAX];
    u64 stamp; /* no entry beyond the point has an earlier one */
};

/* `call` has the operator's flags. False: the failure was reported. */
bool archive_replay_run(struct archive_replay *r, struct verb_call *call,
                        const struct archive_choice *choice);
/* The keys of that backup, with all erasures of `real`, and with its master key for the cluster. */
bool archive_replay_keys(const struct archive_replay *r, struct verb_call *call,
                         const struct backup_keys *real, struct backup_keys *out);
void archive_replay_done(struct archive_replay *r); /* deletes the backup */

/* The scratch node is of another cluster and knows no real address, so it can disturb no node. */
struct scratch_map {
    const struct archive_choice *choice;
    struct core_uuid cluster;
    const char *peer, *admin; /* the scratch node's addresses */
};
/* For core_rewrite_page, on the point's map. Only the chosen keyspaces stay, and no user. */
bool scratch_map_edit(void *scratch_map, const struct core_object *o, struct buf *row);

/* ---- archive_feed.c ---- */

struct replay;
/* Gives the replay the images and all entries up to the point. */
bool archive_feed(const struct archive_choice *choice, struct replay *replay,
                  struct problem *problem);
