/* A recovery point is a position in the log of each partition, which a simultaneous power failure
 * could have left. The point is a pure function of the nodes' reports and of the cluster map.
 * docs/design/archive.md has the argument. */
#pragma once

#include "model/core/core.h"
#include "server/archive/messages.h"

struct point_position {
    u64 part;
    struct log_pos at;
    /* Some replica has committed an entry of this term at or beyond `at`; 0: none has yet. If the
     * terms differ, only the log shows whether the entry `at` has survived. */
    u64 safe_term;
    u64 merged, loss_term; /* as in struct part_position */
    bool is_of_leader;
};

struct point_keyspace {
    u32 id;
    u32 first, count; /* its positions, by partition; none unless it is complete */
    bool is_complete;
    u64 erased, purged; /* the highest mark of any partition, and the lowest */
    u64 flushed_us;
};

struct point_node {
    u64 node;
    struct wal_cursor held; /* entries beyond the point lie behind this; zero: not known */
    u64 until;              /* and the entries of the point before this */
};

struct archive_point {
    /* The hold began on each node between these times, so the point has no later entry. */
    u64 early_us, time_us;
    u64 epoch, timeline;
    u64 value_bytes_max;              /* 0: the nodes disagree */
    struct point_keyspace *keyspaces; /* each with Raft logs, except `core`; by id */
    struct point_position *positions;
    struct point_node *nodes;
    u32 keyspace_count, position_count, node_count;
};

/* The newest epoch of any report. 0: the map has changed during the hold, or no report is of the hold. */
u64 point_epoch(const struct archive_report *reports, u32 count);
/* After a restart, all reporting nodes may have a map that is older than their replicas. */
bool point_map_is_outdated(const struct core *map, const struct archive_report *reports, u32 count);
/* `map` has that epoch. The reports are in the order of their nodes, and each node has answered
 * the hold before any was released. */
void point_make(const struct core *map, const struct archive_report *reports, u32 count,
                struct archive_point *out);
/* Learns from these or later reports which positions are committed. True: all are decided. */
bool point_confirm(struct archive_point *p, const struct archive_report *reports, u32 count);
/* The keyspaces with an undecided position become incomplete. */
void point_give_up(struct archive_point *p);
const struct point_keyspace *point_keyspace(const struct archive_point *p, u32 id); /* or NULL */
void point_done(struct archive_point *p);
