/* This node's part in the cluster: the replicas that the map puts here, its commands to the
 * consistent core, and, while it leads the core, the controller that brings the cluster to where
 * the planner wants it. */
#pragma once

#include "model/core/core.h"
#include "model/core/planner.h"
#include "server/gateway/gateway.h"
#include "server/host/host.h"
#include "server/map/map.h"

struct cluster;
struct move_progress;

struct cluster *cluster_new(struct replica_host *host, struct peers *peers, struct map *map);
void cluster_free(struct cluster *c);
void cluster_turn(struct cluster *c, nanos now); /* before the partitions' turn */
nanos cluster_deadline(const struct cluster *c);
/* FRAME_MAP_PULL to FRAME_DOORS. */
void cluster_on_frame(struct cluster *c, node_id from, const struct frame *f, str body);
void cluster_on_join(struct cluster *c, u64 ticket, str body);
/* Of a group's own operations: the answer to what group_ops.c asked, and a split's upper half that
 * is durable here. */
#define CLUSTER_NUMBER (3ull << 61) /* no gateway counts so far */
struct part_answer;
void cluster_on_answer(struct cluster *c, const struct part_answer *a);
void cluster_on_born(struct cluster *c, u64 parent, u64 child);
void cluster_on_lost(struct cluster *c, node_id peer);           /* its latest frames may be lost */
bool cluster_map_file_has_key(const struct cluster *c, u32 key); /* or there is no such file */
bool cluster_has_all_replicas(const struct cluster *c); /* that the newest map wants on this node */

/* A command of the core, on its way to the core's leader. Embedded in the asker's object, which
 * must stay until done or cluster_cancel. */
struct cluster_request {
    struct gateway_request gateway; /* first */
    struct cluster *cluster;        /* set by cluster_ask */
    struct trace_context trace;
    /* `reply` is the core's answer; NULL: there is none, and `failed` says why. Borrowed for the
     * call. */
    void (*done)(struct cluster_request *r, const struct core_reply *reply,
                 const struct outcome *failed);
};
void cluster_ask(struct cluster *c, struct cluster_request *r, const struct core_command *cmd,
                 nanos deadline); /* 0: the node's request timeout */
void cluster_cancel(struct cluster *c, struct cluster_request *r);
/* Does every living node have the map of this epoch, and has each group of this keyspace (0: none)
 * a leader? Whoever is answered then finds it so at any of them. */
bool cluster_has_settled(const struct cluster *c, u64 epoch, u32 keyspace);

/* Ask the leader of a group to hand over to this replica. False: it is not known or not in reach.
 * It may decline. */
bool cluster_hand_over(struct cluster *c, u64 part, u32 replica);
/* An operator accepts what a crash took from memory: the replica here shall lead, if it has the
 * longest log. As part_recover; ERR_NOT_FOUND: there is no replica of it here. */
MUST_USE err cluster_recover(struct cluster *c, u64 part);
/* Proposes to remove this node's replica from its Raft group, so that the planner adds a new replica.
 * False: too many proposals are under way. */
bool cluster_rebuild_replica(struct cluster *c, const struct core_part *p, u32 replica);
/* The rows of a ledger whose keyspace was dropped. ERR_NOT_FOUND: this node has none of it; ERR_STALE: it was not dropped. */
MUST_USE err cluster_forget_replica(struct cluster *c, u64 part);

/* Why the operation under way on a group that is led here does not go on, for some seconds
 * already; NULL: nothing keeps it, or it is led elsewhere. */
const char *cluster_obstacle(const struct cluster *c, u64 part);

/* Tells the planner how many bytes a member of a chunk group has. The reports may be lost. */
struct group_report;
void cluster_report_chunk_groups(struct cluster *c, const struct group_report *reports, u32 count);

/* What is observed, as the planner is given it. Complete only on the core's leader; elsewhere what
 * this node sees. Borrowed until the next turn. */
const struct core_facts *cluster_facts(struct cluster *c);
/* Of the current rebalancing, as far as this node has led it. NULL: it does not lead the metadata service. */
const struct move_progress *cluster_move_progress(const struct cluster *c);
/* The first start of a cluster, which waits for all of its members. */
bool cluster_is_forming(const struct cluster *c);
/* NULL once this node has a cluster map (keyspaces, users, format level) at least as new as the
 * cluster's was when the node started. Until then, a sentence that says what the node waits for. */
const char *cluster_unready_reason(const struct cluster *c);
/* For a node that had users before it started: may clients be judged by the map now? */
bool cluster_knows_users(const struct cluster *c);

struct disk_report;
/* `rows` has the encoded rows of this node's displaced members (wire/peer/map.h). */
void cluster_report_disks(struct cluster *c, const struct disk_report *report, str rows);
