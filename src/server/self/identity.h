/* Whose a directory is: its files `identity`, `boot` and `members` (docs/formats/identity.md). */
#pragma once

#include "server/self/disk_keys.h"
#include "server/self/timeline.h"

struct identity {
    u8 cluster_id[16], incarnation[16];
    node_id node;       /* 0: asks to join */
    u32 boot;           /* of this start; durable before anything is served */
    bool blank;         /* the directory was made at this start */
    bool has_joined;    /* its members were told to it: it is no founder's directory */
    bool is_found;      /* the directory had one before this start */
    bool is_named;      /* the cluster's id was given, not guessed */
    bool is_encrypted;  /* files of the directory need its keys */
    bool is_recovering; /* `quorate recover apply` has begun, and not finished */
    struct timeline timeline;
    struct disk_keys disk_keys;
};

struct join_outcome { /* what a node that asked to join was told */
    bool done;
    u8 cluster_id[16];
    struct timeline timeline;
    node_id node;
    u32 member_count;
    struct node_member members[NODE_MEMBERS_MAX];
    struct secrets secrets; /* the cluster's; none: it has none, or did not give it */
    char refusal[256];      /* not empty: the cluster will not have this node, and says why */
};

/* Locks the directory, reads or writes its identity, raises the boot epoch, and completes `config` by what the
 * directory knows. On an error `problem` holds one sentence with the remedy. */
MUST_USE err identity_open(struct env *env, struct node_config *config, char *problem,
                           size_t problem_size, struct identity *out);

/* Only reads the file `identity`: the cluster, the node, the incarnation and is_encrypted. */
MUST_USE err identity_read(struct env *env, struct identity *out);

/* As identity_open, but writes nothing. `boot` is that of the latest start. */
MUST_USE err identity_open_stopped(struct env *env, struct node_config *config, char *problem,
                                   size_t problem_size, struct identity *out);
MUST_USE err identity_write(struct env *env, const struct identity *id);

/* The cluster has answered: from now on the directory is this member's. */
MUST_USE err identity_settle(struct env *env, struct node_config *config,
                             const struct join_outcome *o, struct identity *id);

/* A new directory belongs to another cluster than was guessed. */
MUST_USE err identity_learn(struct env *env, struct identity *id, const u8 cluster_id[16]);

/* The next start has a number above this one. */
MUST_USE err identity_skip_boots(struct env *env, u32 upto);

/* Addresses that were named on the command line replace those of the same nodes here. */
void identity_use_named(const struct node_config *c, struct node_member *members, u32 count);
MUST_USE err identity_write_members(struct env *env, const struct node_member *m, u32 count);
