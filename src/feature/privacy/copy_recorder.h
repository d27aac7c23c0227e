/* Proposes copy records (model/core/flows.h) for two copies that only this node knows of:
 *
 *   - the key names in the audit log, which stay after a rule of --audit-data is removed;
 *   - the data of a link that is open when the cluster reaches format level 4. */
#pragma once

#include "server/cluster/cluster.h"

struct node;

struct copy_recorder { /* starts with `node`, and zeros */
    struct node *node;
    u64 checked_epoch;   /* of the latest map that was checked */
    bool is_below_level; /* that map cannot have copy records */
    nanos links_until;   /* the end of the search for links */
    bool is_proposing;
    nanos retry_at; /* 0: no retry is due */
    struct cluster_request proposal;
};

void copy_recorder_turn(struct copy_recorder *r);
nanos copy_recorder_deadline(const struct copy_recorder *r);
void copy_recorder_done(struct copy_recorder *r);
