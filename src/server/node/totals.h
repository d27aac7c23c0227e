/* Sums over the replicas and gateways of a node. Counters include those that have left the node,
 * because Prometheus takes any decrease for a restart. */
#pragma once

#include "replica/part/status.h"
#include "server/gateway/gateway.h"

struct node;

struct node_totals { /* of the nested statistics, only the fields that the node reports */
    struct part_stats part;
    struct store_stats store;
    struct gateway_stats gateway;
    u64 stale_messages, sweep_reads;
    u64 replicas, leads, leaderless, full, dirty_bytes, memory_bytes, recovering;
    nanos loss_age; /* the greatest */
};

void node_totals(const struct node *n, struct node_totals *out);

/* For struct parts_ways. */
void node_keep_replica_counters(void *node, struct partition *h);
void node_keep_gateway_counters(void *node, const struct gateway *g);
