/* The keyspace that a restore loads: an empty keyspace, or a hidden copy that then replaces the
 * original in one step. A false result means that the failure was reported.
 *
 * With --no-staging, an empty and guarded placeholder first replaces the original, which is deleted.
 * `default` can be neither copied nor deleted, so that keyspace is guarded, flushed and loaded in place.
 *
 *     restore_target_init(&t, call, &cluster, name);
 *     ok = restore_target_check(&t, &has_keys) && restore_target_begin(&t, topic_id) && load(t.loaded);
 *     ok = restore_target_end(&t, ok); */
#pragma once

#include "cli/backup/restore_client.h"
#include "cli/common/verbs.h"

struct restore_cluster { /* is read once, at the start of a restore */
    bool has_hidden;     /* hidden keyspaces, numbers and lineages: format level 4 */
    bool may_inherit;
    u64 next_id; /* of a keyspace; follows this restore's creations */
};

struct restore_target {
    struct verb_call *call;
    const struct restore_cluster *cluster;
    str name;         /* borrowed */
    char loaded[256]; /* the name that takes the data */
    bool replaces;
    bool is_guarded;  /* the old data is gone, and clients are refused during the load */
    bool is_unfenced; /* reported: the copy is in place, but some nodes may serve the original */
    bool is_dry_run;  /* for the clients that are opened */
    u64 original;     /* the id of the keyspace that is replaced, once the copy exists */
    u64 guard;        /* of a load in place: the map epoch at which its requests are valid */
};

void restore_target_init(struct restore_target *t, struct verb_call *call,
                         const struct restore_cluster *cluster, str name);
/* For a keyspace that exists, without --replace. *has_keys: the restore must be refused. A keyspace
 * that has only the traces of deleted keys will be replaced. */
bool restore_target_check(struct restore_target *t, bool *has_keys);
/* Will restore_target_begin delete the old data? */
bool restore_target_deletes_first(const struct restore_target *t);
bool restore_target_begin(struct restore_target *t, str topic_id);
/* Call this after the last change of the keyspace's row. No earlier request takes effect afterwards. */
bool restore_target_renew_guard(struct restore_target *t);
/* Opens a client for `loaded`. The client has the reason of a failure, and must be closed. */
bool restore_target_open(const struct restore_target *t, struct restore_client *out);
/* Puts a complete copy in the original's place, and deletes an incomplete copy. */
bool restore_target_end(struct restore_target *t, bool is_complete);

bool restore_cluster_read(struct verb_call *call, struct restore_cluster *out);
bool restore_count_nodes_up(struct verb_call *call, u64 *out);
/* `quorate restore resume`. Returns the exit status. */
int restore_resume(struct verb_call *call);
