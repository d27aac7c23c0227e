/* Inside the cluster's files: one struct, each part of it written by the file named beside it. */
#pragma once

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "server/cluster/cluster.h"
#include "server/cluster/move_progress.h"
#include "server/host/replicas.h"
#include "server/peers/join.h"
#include "wire/peer/join.h"
#include "wire/peer/map.h"

#define JOINS_MAX        16
#define SPLIT_MERGES_MAX 16 /* splits and merges that one node carries out at once */
#define CHANGES_MAX      64 /* commands of the controller under way */
#define OBSTACLES_MAX    64 /* operations that do not go on, of which a node tells */

struct change { /* a command of the controller or of a group's leader, on its way */
    struct cluster_request request;
    struct cluster *cluster;
    struct list link; /* among the busy or the free ones */
    u64 part;         /* whose; 0: no partition's */
    nanos asked_at;
};

struct birth { /* the upper half of a split, durable here */
    u64 parent, child;
};

struct joining { /* a stranger whose NODE_JOIN is under way */
    struct cluster_request request;
    struct cluster *cluster;
    u64 ticket; /* 0: a free place */
    char peer[NODE_HOST_MAX + 8];
};

struct obstacle {    /* what keeps an operation of a group that is led here */
    u64 part, begun; /* part 0: none */
    u8 step;
    nanos since, seen_at;
    bool is_told;
    char text[PART_CHANGE_TEXT_MAX];
};

struct op_age { /* since when, as far as this node saw, an operation has been at its step */
    u64 part, begun;
    u8 step;
    nanos since;
};

struct group_told {           /* a group with a replica here */
    struct group_report told; /* to the leader of the core; term 0: nothing */
    u64 requests, load;       /* counted so far, and per second */
    bool is_counted;          /* since it is led here: there is something to count from */
    nanos middle_at;          /* the middle of a range that is to be split is told again */
};

struct group_seen { /* what the leader of a group told last */
    struct group_report report;
    node_id from;
    struct buf middle; /* a key that halves it; empty: not told */
    u64 middle_epoch;  /* of the partition at that time: the key is void after a split or merge */
    u64 transfer_term; /* with transfer_to: the latest transfer of leadership that has an event */
    u32 transfer_to;
};

struct map_save { /* a job that writes the file `map`; job.run NULL: none is under way */
    struct env_job job;
    struct env *env;
    struct buf bytes;
    u64 epoch, users_epoch;
    u32 key, backup_keys;
};

struct cluster {
    struct self *self;
    struct env *env;
    struct replica_host *host;
    struct parts *parts;
    struct replicas *replicas;
    struct peers *peers;
    struct map *map;
    nanos now, started_at;

    struct {       /* placement.c: the replicas and ways that this node holds for the map */
        u64 epoch; /* of the map that was carried out */
        const struct core *map;
        u32 map_restarts;            /* as it was then */
        struct core_cluster cluster; /* its row in that map */
        nanos next_at;
        u64 *ops; /* partitions with an operation under way and a replica here */
        u32 op_count, op_cap;
        struct birth *births; /* of splits: their replicas do not run yet */
        u32 birth_count, birth_cap;
        nanos look_again_at;
        bool has_noted; /* replicas are in the catalog that do not run yet */
        bool has_noted_to_retire;
        bool starts_unsaved; /* replicas were started and the catalog does not say so yet */
        u64 started_lsn;
        nanos save_at, save_again_at; /* the latter: there was no space */
        bool has_founder_file;
        u32 keyspace_without_ids; /* the latest that was logged */
        nanos standins_at;        /* placement_standins.c */
    } placement;

    struct {             /* node_list.c */
        bool is_unsaved; /* there was no space */
        nanos rack_told_at;
    } node_list;

    struct { /* changes.c: commands under way */
        struct change slots[CHANGES_MAX];
        struct list busy, free;
        nanos paused_until;
    } changes;

    struct { /* membership.c */
        struct joining joins[JOINS_MAX];
        nanos next_at;
        nanos tell_doors_at;   /* addresses.c */
        nanos tell_missing_at; /* forming.c */
        bool told_ids, noted_past;
    } membership;

    struct { /* readiness.c */
        struct gateway_request request;
        bool is_reading;
        nanos read_at;
        u64 start_epoch; /* of the cluster map at some moment after this start; 0: not read yet */
    } readiness;

    struct {                /* saved_map.c */
        struct core *found; /* in the file at the start, until `use_at` */
        nanos use_at, save_at;
        bool has_file;
        u64 epoch, users_epoch;         /* of the file */
        u64 fence_epoch, scanned_epoch; /* the newest fence of a replica here, as of that map */
        u32 key;                        /* that encrypts it; 0: none */
        u32 backup_keys;                /* a checksum of those in the file */
        struct map_save save;
    } saved_map;

    struct { /* group_ops.c */
        nanos next_at;
    } ops;
    nanos remake_at; /* remaking.c */

    struct obstacle obstacles[OBSTACLES_MAX]; /* obstacles.c */

    struct {                  /* op_ages.c */
        struct op_age *items; /* by part */
        struct core_op_fact *facts;
        u32 count, cap;
    } ages;

    struct split_merge { /* split_merge.c: a split or merge that this node is at work on */
        u64 part, begun; /* of the left; the map's epoch then. part 0: a free place */
        u8 asked;        /* what was asked of a partition and not answered */
        nanos asked_at, freezing_since;
        bool is_frozen, gives_up, is_cancelled;
        struct log_pos final; /* of the right */
    } split_merges[SPLIT_MERGES_MAX];

    struct {                       /* reports.c: what this node tells of the groups it leads */
        struct group_told *groups; /* by part */
        u32 group_count, group_cap;
        node_id to; /* was told */
        u64 to_term;
        nanos next_at, looked_at;
        struct buf body;
    } reports;

    struct {                       /* controller.c */
        struct group_seen *groups; /* by part */
        u32 group_count, group_cap;
        struct core_node_fact *node_facts;
        struct core_part_fact *part_facts;
        u32 node_cap, part_cap;
        struct core_facts facts;
        struct core_plan *plan;
        struct move_progress progress;
        bool leads, dirty;
        u64 unwritten_from; /* the map may lack the leaders of partitions from this id on */
        u64 term;           /* in which it leads the core; 0: it does not */
        u64 planned_epoch;
        nanos next_at, plan_by, disks_at;
        u64 disks_full;                  /* which were: a sum over the nodes */
        char said[CORE_PLAN_TEXT_BYTES]; /* the latest block that was told to the log */
    } controller;

    struct { /* disk_reports.c */
        struct disks_seen *seen;
        u32 count, cap;
    } disks;
};

/* disk_reports.c */
void disk_reports_take(struct cluster *c, node_id from, str body);
void disk_reports_see(const struct cluster *c, struct core_node_fact *f);
void disk_reports_free(struct cluster *c);

/* placement.c */
void placement_turn(struct cluster *c);
nanos placement_deadline(const struct cluster *c);
void placement_note_replica(struct cluster *c, const struct core_part *p,
                            const struct core_member *m);

bool placement_save_catalog(
    struct cluster *c); /* false: there is no space, and it is tried again */

/* first_election.c: for a replica that has just started */
void first_election_begin(struct cluster *c, const struct replica_row *row);

/* placement_gone.c */
struct part_list {
    const struct core_part **items;
    u32 count, cap;
};
/* The partitions that changed since the map that was carried out, by id. False: all have to be
 * visited. The caller frees out->items in either case. */
bool placement_list_changes(const struct cluster *c, const struct core *map, struct part_list *out);
void placement_look_again(struct cluster *c, nanos at);
u32 placement_keyspace_of(const struct replica_row *row);
void placement_retire(struct cluster *c, struct partition *h); /* notes it for the next function */
void placement_retire_noted(struct cluster *c);
void placement_forget_erased(struct cluster *c);
void placement_forget_gone(struct cluster *c, const struct core *map);

/* placement_standins.c */
bool placement_stands_in(const struct cluster *c, const struct core_part *p);
bool placement_note_standins(struct cluster *c);

/* node_list.c */
MUST_USE err node_list_carry_out(struct cluster *c, const struct core *map);
nanos node_list_watch_own_row(struct cluster *c, const struct core *map); /* when to look again */

/* changes.c */
void changes_init(struct cluster *c);
bool changes_has_room(const struct cluster *c);
bool changes_is_busy(const struct cluster *c, u64 part); /* one about it is under way */
void changes_propose(struct cluster *c, const struct core_command *cmd);

/* remaking.c */
void remaking_turn(struct cluster *c);

/* membership.c */
void membership_turn(struct cluster *c);
void membership_on_join(struct cluster *c, u64 ticket, str body);

/* forming.c: who is missing at the first start */
void forming_tell(struct cluster *c);
void forming_note_past(struct cluster *c);
void forming_tell_strangers(struct cluster *c); /* who is named and no member */

/* saved_map.c */
void saved_map_open(struct cluster *c);
void saved_map_turn(struct cluster *c);

/* readiness.c */
void readiness_turn(struct cluster *c);
nanos readiness_deadline(const struct cluster *c);

/* addresses.c: where this node is found */
bool addresses_match(const struct core_node *n, str peer, const struct listeners *listeners);
bool addresses_fit_level(const struct cluster *c, str peer, const struct listeners *listeners);
void addresses_turn(struct cluster *c);
void addresses_take(struct cluster *c, node_id from, str body); /* FRAME_DOORS */

/* group_ops.c */
void group_ops_turn(struct cluster *c);

/* obstacles.c: noted again as long as it lasts. */
void obstacles_note(struct cluster *c, const struct core_part *p, str why);

/* op_ages.c */
/* The facts are borrowed until the next call. */
void op_ages_see(struct cluster *c, const struct core *map, struct core_facts *facts);
void op_ages_free(struct cluster *c);

/* split_merge.c: splits and merges, by the leader of the (left) group */
void carry_split(struct cluster *c, const struct core_part *map, struct part *p);
void carry_merge(struct cluster *c, const struct core_part *map, struct part *left);

/* reports.c */
void reports_turn(struct cluster *c);
void reports_forget(struct cluster *c); /* everything has to be told anew */
bool reports_is_news(const u64 *settings, const struct group_report *g,
                     const struct group_report *told); /* settings: the cluster's */

/* controller.c */
void controller_turn(struct cluster *c);
void controller_take(struct cluster *c, node_id from, str body);
void controller_see(struct cluster *c, node_id from, const struct group_report *g);
void controller_see_middle(struct cluster *c, u64 part, str key);
nanos controller_deadline(const struct cluster *c);
void controller_free(struct cluster *c);
