/* Groups, members and offsets. Rows, replies and backups share these encodings
 * (docs/formats/coordinator.md). Decoded strings are borrowed, and times are those of the log. */
#pragma once

#include "model/coordinator/partitions.h"

enum coordinator_group_type {
    COORDINATOR_CLASSIC,
    COORDINATOR_CONSUMER, /* KIP-848 */
    COORDINATOR_SHARE,    /* KIP-932 */
    COORDINATOR_GROUP_TYPES
};

enum coordinator_phase {
    COORDINATOR_EMPTY,
    COORDINATOR_STABLE,
    COORDINATOR_JOINING,     /* classic: waits for the members to join again */
    COORDINATOR_SYNCING,     /* classic: waits for the leader's assignment */
    COORDINATOR_ASSIGNING,   /* KIP-848: the target assignment is older than the group's epoch */
    COORDINATOR_RECONCILING, /* KIP-848: some member has not reached its target */
    COORDINATOR_PHASES
};

struct coordinator_group {
    str id;
    u8 type, phase;
    i32 epoch;         /* classic: the generation */
    u64 phase_us;      /* when the phase began */
    str protocol_type; /* empty: the group has never had a member */
    str protocol;      /* KIP-848: the assignor */

    /* Classic. */
    str leader;
    u64 delay_until_us; /* the first rebalance waits for further members; 0: it does not */

    /* KIP-848. */
    i32 assignment_epoch;
    u64 roster;      /* changes when a member id changes its meaning without a new epoch */
    u64 topics_hash; /* of the topics for which the target assignment was computed, */
    u64 map_epoch;   /* and the cluster map that had them */
};

#define COORDINATOR_EPOCH_LEAVE (-1)
#define COORDINATOR_EPOCH_AWAY  (-2) /* a static member has left, and keeps its partitions */

struct coordinator_member {
    str id, instance; /* no instance: a dynamic member */
    str client_id, host;
    u32 session_ms, rebalance_ms;
    i32 epoch;      /* classic: the generation that it has last joined for */
    u64 changed_us; /* of this record */

    /* Classic. Metadata and assignments are opaque. */
    bool is_pending; /* it was given its id, and has not used it yet */
    str protocols;   /* pairs of name and metadata, in the member's order of preference */
    str assignment;

    /* KIP-848. The last four are sets of partitions. */
    i32 previous_epoch;
    u64 revoking_us; /* when it was told to revoke */
    str rack, assignor;
    str topics, regex; /* the subscription; `topics` is a list of names */
    str target, assigned, revoking;
    str gained; /* assigned to it in its present epoch */
};

/* From level 4, a KIP-848 group can have classic members too (mixed.c). */
static inline bool coordinator_is_classic(const struct coordinator_member *m)
{
    return m->protocols.len;
}

#define COORDINATOR_METADATA_BYTES_MAX 4096

struct coordinator_offset {
    struct coordinator_partition partition;
    i64 offset;
    i32 leader_epoch;
    str metadata;
    /* Set by the machine. */
    u64 committed_us, retention_ms;
    u64 map_epoch; /* a cluster map that had the topic */
};

/* What is kept of a share group beside its members. Settings may precede the group, and outlive it. */
struct coordinator_share {
    str group;
    str settings; /* pairs of name and value; opaque here */
    str topics;   /* whose partitions may have a queue of the group: a set, with index 0 for each */
};

void coordinator_share_append(const struct coordinator_share *s, struct buf *out);
bool coordinator_share_next(struct reader *r, struct coordinator_share *out);

void coordinator_group_append(const struct coordinator_group *g, struct buf *out);
void coordinator_member_append(const struct coordinator_member *m, struct buf *out);
void coordinator_offset_append(const struct coordinator_offset *o, struct buf *out);

/* False: the reader is at its end, or it is bad. */
bool coordinator_group_next(struct reader *r, struct coordinator_group *out);
bool coordinator_member_next(struct reader *r, struct coordinator_member *out);
bool coordinator_offset_next(struct reader *r, struct coordinator_offset *out);

/* A list is a run of strings, each `len:u32 bytes`. A list of pairs has an even number of them. */
void coordinator_list_append(str item, struct buf *list);
bool coordinator_list_next(struct reader *list, str *out);
bool coordinator_pair_next(struct reader *pairs, str *name, str *value);
bool coordinator_pair_find(str pairs, str name, str *value); /* the first of that name */
