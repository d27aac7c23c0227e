/* The node itself, for the files that are it: node.c, boot.c, view.c. */
#pragma once

#include "model/kv/redis/machine.h"
#include "model/search/budget.h"
#include "server/access/access.h"
#include "server/admission/admission.h"
#include "server/node/archive.h"
#include "server/node/audit.h"
#include "server/cluster/cluster.h"
#include "server/node/door.h"
#include "server/node/encryption.h"
#include "server/node/latency.h"
#include "server/node/memory.h"
#include "server/node/node_calls.h"
#include "server/node/purge.h"
#include "server/node/sample.h"
#include "server/node/scripts.h"
#include "server/node/scrub.h"
#include "server/node/space.h"
#include "server/node/totals.h"
#include "server/node/traces.h"
#include "server/cluster/duties.h"
#include "server/disks/disks.h"
#include "server/host/sizes.h"
#include "server/objects/objects.h"
#include "server/peers/event_spread.h"
#include "server/peers/gossip.h"
#include "server/peers/join.h"
#include "server/series/recorder.h"
#include "server/txn/txn.h"

#define DOORS_MAX 32

struct node {
    struct self self;
    struct replica_host host;
    struct partition *main; /* the default keyspace's */
    struct peers *peers;
    struct gossip *gossip;
    struct event_spread *event_spread;
    struct duties *duties; /* NULL: its members are fixed */
    struct map map;
    struct scripts scripts;
    struct search_budget indexes;
    struct node_memory memory;
    struct txns *txns; /* over several partitions */
    struct objects *objects;
    struct cluster *cluster; /* NULL: its members are fixed */
    struct joiner *joiner;   /* until the cluster has answered; nothing else exists then */
    struct {
        const struct door_ops *ops;
        void *door;
    } doors[DOORS_MAX];
    const struct door_ops *const *door_table; /* NULL ends it */
    u32 door_count;                           /* made; none while it joins */
    struct latencies latencies;               /* of all doors */
    struct sample sample;                     /* likewise */
    struct traces traces;                     /* likewise */
    struct admission admission;               /* likewise */
    struct audit *audit;
    const char *audit_rules; /* node_audit_data; NULL: not called */
    struct access *access; /* likewise */
    nanos started_at, next_status_at, next_stop_look, next_log_look, next_degraded_scan;
    struct {
        nanos since;
        u64 busy_us;
        u16 thousandths;
    } load;          /* of the loop: node.c */
    nanos told_at;   /* the others, by STATUS, */
    u64 told_epoch;  /* which map this node has */
    bool is_exposed; /* the log has said that other hosts are served without credentials */
    struct buf unproven_remedy; /* of peers_say_unproven, at the latest STATUS */
    u64 told_connects; /* peers_stats then: a peer sends no request before it has heard this node */
    u64 log_looks; /* times the log was so long that all partitions were asked for a checkpoint */
    u64 alerts;    /* violations that a checker told */
    struct { /* the counters of replicas and gateways that have left: totals.h */
        struct node_totals totals;
        u64 limits_reached[LIMIT_COUNT];
    } retired;
    struct scrub scrub;
    struct space space;
    struct encryption encryption;
    struct purge purge;
    struct node_archive archive;
    struct tasks *reaper;
    struct sizes sizes;
    struct disks disks;
    nanos report_disks_at;
    struct series_recorder series;
    bool keeps_accept_loss; /* the file: alone_has_logged_loss */
    bool resigned, stopped;
    nanos stop_asked_at; /* 0: not asked */
};

/* status.c: the age of the first entry that a follower lacks, on the leader. */
u64 node_replica_lag_ms(struct part *p, u64 match, nanos now);
/* limits_now.c: adds the counts of a leaving replica to n->retired. */
void node_keep_limits_reached(struct node *n, struct partition *h);
/* view.c: live_leader of the partition. */
node_id node_live_leader(const struct node *n, const struct partition *h);
