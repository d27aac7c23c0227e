/* A node: one reactor's worth of WAL, partition, peers, gateway and doors, on an env. The same
 * object runs in the real server and in the simulator; node_turn() is all of its work.
 *
 *   err e = node_new(env, &config, features_register(), problem, sizeof problem, &node);   boot: blocks, replays the log
 *   for (;;) { wait for an event or the wake time;  while (node_turn(node)) {}  }
 */
#pragma once

#include "algorithms/raft/raft.h"
#include "server/self/self.h"

struct access;
struct txns;
struct node;
struct partition;
struct admission;
struct gateway;
struct gossip;
struct door_ops;
struct duties;
struct latencies;
struct sample;
struct traces;

/* Boot. `doors` is ended by NULL, and outlives the node (feature/features.h has all there are). On failure *out is NULL and problem holds one sentence with the remedy. */
MUST_USE err node_new(struct env *env, const struct node_config *config, const struct door_ops *const *doors,
                      char *problem, size_t problem_size, struct node **out);

/* Take all events, do all work, submit and flush. true: call again at once (more is ready). */
bool node_turn(struct node *n);

/* Why the node must stop now (a failed disk, corruption); NULL while it is well. The process exits
 * with an error, the simulator crashes the node. */
const char *node_failure(const struct node *n);
/* The process frees the node and makes it anew, on the same directory: it has learned what only a start can heed. */
bool node_begins_again(const struct node *n);
bool node_wants_space(const struct node *n); /* that is why: it goes on when it is started anew */
bool node_is_joining(const struct node *n); /* it serves nothing yet */
bool node_is_stopping(const struct node *n);
bool node_stopped(const struct node *n); /* a clean stop (ENV_STOP) has finished */
void node_free(struct node *n);

/* A replica that lost what it promised stores entries but does not vote until it is refilled. */
enum node_health { HEALTH_UNKNOWN, HEALTH_OK, HEALTH_IMPAIRED };

struct node_peer_view { /* what this node knows of a member (itself included) */
    node_id id;
    bool alive;
    u32 role; /* enum raft_role */
    enum node_health health; /* a leader knows everybody's, others their own */
    u64 pid, term, commit, applied, boot;
    u16 redis_port;
    u64 other_value_max; /* not 0: it is refused, because its --value-max is this and not ours */
};

struct node_view { /* for INFO, ROLE, /cluster, /readyz */
    node_id self, leader;
    u8 cluster_id[16];
    u32 boot;
    bool serving; /* the node has the current cluster map, and a leader is known and reachable */
    const char *unready_reason; /* cluster_unready_reason */
    u32 member_count;
    struct node_peer_view members[NODE_MEMBERS_MAX];
    nanos started_at;
};
void node_view(const struct node *n, struct node_view *out);

/* What a node knows of itself and of the groups it has a replica of: status.c. */
struct node_local {
    str unproven_remedy; /* empty, unless other hosts can connect as members without the secret */
    node_id self;
    nanos uptime;
    u64 clients, commands, bytes_in, bytes_out, overloaded, unknown, noquorum;
    u64 memory_used, memory_bytes, log_bytes;
    u64 row_reads, row_misses; /* of its replicas; a miss is a read of the storage engine */
    u64 disk_free, disk_bytes; /* 0: not known */
    nanos log_write, log_write_age, log_write_max;
    bool disk_full; /* it leads only what no other can */
    bool disk_slow; /* host/slow_disk.h */
    bool clock_is_wrong, clock_is_disputed; /* clock/judge.h */
    bool clock_is_slow;                     /* its monotonic one, beyond what leases allow for ... */
    node_id clock_outrun_by;                /* ... or that of this node is fast; 0: neither */
    nanos clock_stood_still;                /* within the last hour: its monotonic clock, against another node's */
    i64 clock_offset_us;                    /* ahead of the cluster's time */
    u64 clock_error_us;                     /* clock_judge_error_us */
    bool clock_is_unsafe;                   /* part_clock_is_unsafe, of some partition that it leads */
    const char *damaged_file;               /* node_damaged_file */
    const char *unrepaired_file;            /* scrub.h; NULL: none */
    u32 standins; /* replicas that keep so many bytes for members that are away */
    u64 standins_bytes;
    const char *unready_reason; /* cluster_unready_reason */
    u32 resyncing;              /* replicas that lost acknowledged data and do not have it again yet */
    bool is_refilling;          /* and some of them get it without an operator: the node is not ready */
    u64 unconfirmed, conflicts, overwritten, repaired; /* of eventual replicas: struct ring_stats */
    u32 group_count;
};
struct node_group_peer { /* of a group that is led here */
    u32 replica;
    node_id node;
    u64 behind;        /* entries */
    u64 behind_ms;     /* the age of the oldest entry it lacks; 0: none is known */
    u64 snapshot_sent; /* bytes so far, of one under way */
    bool learner, impaired, snapshot;
};
struct node_group {
    u64 id;
    u32 role; /* enum raft_role */
    node_id leader;
    nanos leaderless_for; /* since it lost its leader; 0: it has one, or has never had one */
    u32 damaged_files;    /* segment files that wait for a repair */
    u64 term, commit, applied, last, bytes;
    u64 used_bytes; /* part_used_bytes */
    u64 proposed, reads, entries_applied; /* since the start */
    bool impaired;
    bool has_lease;  /* it leads, and a quorum stands by it now */
    bool full;       /* takes no writes: no space */
    u64 ahead_us;    /* a leader's: its log tells a time that is yet to come */
    u64 last_term;
    bool memory, abandoned; /* struct part_durability */
    bool recovering;        /* it does not vote: new, damaged, or */
    bool crashed;           /* stopped uncleanly while entries counted in memory */
    u64 executed;           /* of a ledger: batches */
    u64 sagas_parked;       /* a leader's */
    bool outside;           /* of a ledger: it is none of the members, whatever the map says */
    u64 loss_entries;                   /* a leader's: what a power cut everywhere would lose now */
    nanos loss_age;
    u32 recovery; /* enum raft_recovery_state, of what an operator asked for */
    u32 recovery_heard, recovery_of;
    const char *obstacle; /* cluster_obstacle; NULL: none */
    const char *start_holder; /* of a topic's leader: topic_holder_name; NULL: it is none */
    u64 start_offset, end_offset;
    u32 peer_count;
    struct node_group_peer peers[RAFT_MEMBERS_MAX];
};
void node_local(const struct node *n, struct node_local *out);
/* The i-th of group_count; false: it went, or there is only the way to it. */
bool node_group(const struct node *n, u32 i, struct node_group *out);

u32 node_standins(const struct node *n, u64 *bytes); /* replicas here that keep so much for members that are away */
u64 node_replication_lag_ms(const struct node *n); /* of members of groups led here; 0: none is behind, or none is known */

bool node_is_forming(const struct node *n); /* the first start of a cluster, which needs all of its members */

struct kv_script_watch;
struct kv_script_watch *node_script_watch(struct node *n); /* for one door to fill in */
u64 node_log_bytes(const struct node *n);
nanos node_log_write(const struct node *n, nanos *ended_at); /* how long the log's latest write took; 0: there was none */

bool node_checkpoint(struct node *n); /* of all replicas here; false: that is under way */
bool node_is_checkpointing(const struct node *n);
/* Evicts every row that the store has on disk. False: some are in use; call it again. */
bool node_drop_cache(struct node *n);

struct self *node_self(const struct node *n);
struct map *node_map(const struct node *n);         /* NULL: the members are fixed, or it is joining */
struct cluster *node_cluster(const struct node *n); /* the same */
void node_pause_sweep(struct node *n, bool pauses);    /* part.h: pauses_sweep */
void node_set_busy_after(struct node *n, nanos after); /* part.h: busy_after */
const char *node_busy_with(const struct partition *p);  /* part_is_busy; NULL without a replica here */
struct parts *node_parts(const struct node *n);
struct peers *node_peers(const struct node *n);
struct support *node_support(const struct node *n);
struct duties *node_duties(const struct node *n); /* NULL: the members are fixed, or it is joining */
struct gossip *node_gossip(const struct node *n); /* who is there; NULL: it is joining */
struct part *node_part(const struct node *n);
struct wal *node_wal(const struct node *n);
struct latencies *node_latencies(const struct node *n); /* what requests cost lately, at all doors */
struct objects *node_objects(const struct node *n);
struct admission *node_admission(const struct node *n); /* limits and schedules the clients of all frontends */
struct audit *node_audit(const struct node *n);
struct txns *node_txns(const struct node *n);           /* over several partitions */
struct access *node_access(const struct node *n);       /* who may do what, at all doors */
struct sample *node_sample(const struct node *n);       /* those of some keys, told to a checker */
struct traces *node_traces(const struct node *n);       /* those that are traced, for a collector */
/* A node that is no founder knows neither keyspaces nor partitions until somebody has told it the map. */
bool node_knows_map(const struct node *n);
u64 node_time_us(const struct node *n); /* the cluster's, since 1970; its own wall clock's while that is not known */
bool node_knows_time(const struct node *n); /* a majority has agreed on it since this start */
size_t node_memory_used(const struct node *n);

/* A checker of live traffic found a violation: it is logged as an error, and counted. */
void node_alert(struct node *n, str text, str key, str level);
u64 node_alerts(const struct node *n);

struct encryption_view { /* of what this node stores */
    bool is_on, is_busy;
    char master[24]; /* name of the master key */
    u32 keys, newest, files_left; /* that lack the newest one */
    u64 newest_made_s;
    char problem[256]; /* why there is no new one */
};
void node_encryption(const struct node *n, struct encryption_view *out);
/* A new key for what is written from now on; the rest is written anew in time. Also takes a changed master key over. False: it is plain. */
bool node_renew_key(struct node *n);

/* Prometheus text of everything the node counts. */
void node_metrics(struct node *n, struct buf *out);
