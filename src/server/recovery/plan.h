/* The plan of a forced recovery: the new cluster map, and the source of each partition. A plan is a
 * pure function of the survivors' reports, so all survivors compute the same plan. */
#pragma once

#include "base/problem.h"
#include "server/recovery/report.h"
#include "server/self/config.h"

enum recovery_option {
    RECOVERY_EMPTY_LOST = BIT(0),  /* what no survivor has continues empty, not unavailable */
    RECOVERY_USE_DAMAGED = BIT(1), /* a newer replica wins although rows are lost */
};

enum planned_state { PLANNED_KEPT, PLANNED_EMPTY, PLANNED_UNAVAILABLE };

struct planned_part {
    struct core_part row; /* borrows its keys */
    enum planned_state state;
    const struct reported_replica *source;   /* of a kept Raft group; may have a wider span */
    const struct reported_replica *rejected; /* newer than the source, but damaged; or NULL */
    bool has_diverged;                       /* a replica of another timeline is deleted */
    u32 store_id_min;    /* other partitions use the ids of this partition's block below this id */
    bool accepts_damage; /* without a leader: too few replicas are intact for a repair */
};

struct committed_transaction {
    u64 producer, serial;
};

struct recovery_plan {
    u8 options;
    struct recovery_report reports[NODE_MEMBERS_MAX]; /* by node */
    struct buf report_bytes[NODE_MEMBERS_MAX];
    struct core *own_maps[NODE_MEMBERS_MAX]; /* of each report, or NULL; one is `old_map` */
    u32 report_count;
    const struct reported_replica **replicas; /* of all reports, by keyspace and partition */
    u32 replica_count;

    const struct recovery_report *map_source; /* gets the metadata service */
    struct core *old_map, *map;
    struct core_cluster cluster; /* of the new map */
    struct timeline timeline;
    u64 term, time_us;
    u32 fresh_replica;          /* above all replica numbers */
    struct planned_part *parts; /* by keyspace and span */
    u32 part_count, part_cap;
    struct committed_transaction *committed; /* Kafka's, sorted */
    u32 committed_count, committed_cap;
};

/* request := options:u8 | (len:u32 | a report's file)*
 * `out` is zero, and needs recovery_plan_done also after a failure. */
bool recovery_plan_make(str request, const struct master_keys *keys, struct recovery_plan *out,
                        struct problem *problem);
void recovery_plan_done(struct recovery_plan *plan);

const struct recovery_report *plan_report_of(const struct recovery_plan *plan,
                                             u32 node); /* or NULL */
/* The node's report lacks this partition of a topic, although the node is a member, or the partition
 * is newer than every map. */
bool plan_lacks_topic_index(const struct recovery_plan *plan, u32 node, u64 part);
/* Of a keyspace that the map lacks. False: the keyspace may be newer than the map. */
bool plan_is_dropped(const struct recovery_plan *plan, u32 keyspace);
/* The newest map is older than the replica's partition. */
bool plan_quarantines(const struct recovery_plan *plan, const struct reported_replica *r);
/* For the models' recovery.h. The context is the plan. */
struct coordinator_partition;
bool plan_has_committed(const void *context, u64 producer, u64 serial);
u64 plan_topic_end(const void *context, const struct core_keyspace *k, u32 index);
u64 plan_end_offset(const void *context, const struct coordinator_partition *p);

/* sources.c: adds the partitions of a keyspace. */
void recovery_plan_keyspace(struct recovery_plan *plan, const struct core_keyspace *k);

/* losses.c: calls `tell` with a sentence for each thing that is or may be lost. */
typedef void (*plan_loss_fn)(void *context, const char *kind, str text);
void plan_each_loss(const struct recovery_plan *plan, plan_loss_fn tell, void *context);
