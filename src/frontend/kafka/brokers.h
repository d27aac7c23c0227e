/* The cluster as Kafka clients see it. A broker is a node with a Kafka listener, and its id is the
 * node's. A leader epoch is a Raft term. */
#pragma once

#include "frontend/kafka/call.h"

struct kafka_broker {
    i32 id, port;
    str host, rack; /* in the call's arena; `rack` is null if the node has none */
};

/* What `node` advertises for its listener with the name of `l`. Empty: it has no such listener. */
str kafka_advertised_address(struct kafka_frontend *f, struct kafka_listener *l,
                             const struct core_node *node);
/* False: the node is removed, or has no listener with the name of the client's listener. */
bool kafka_find_broker(struct kafka_call *call, node_id node, struct kafka_broker *out);
/* This node, or another that this node or its peers have heard from lately. */
bool kafka_node_is_alive(struct kafka_frontend *f, node_id node);
/* Just after this node's start, another may be neither alive nor down. */
bool kafka_node_is_down(struct kafka_frontend *f, node_id node);
/* This node hears no majority of the metadata service, so other brokers may know more. Clients keep
 * asking a broker to which they are connected, so it closes a connection that it cannot serve. */
bool kafka_is_cut_off(struct kafka_frontend *f);
/* The living brokers by id, in the call's arena. A node that is cut off lists all brokers, because
 * clients forget the others. */
u32 kafka_living_brokers(struct kafka_call *call, struct kafka_broker **out);
/* This node if it may change topics, or else one that may. */
i32 kafka_controller_id(struct kafka_call *call);
str kafka_cluster_id(struct kafka_call *call); /* 22 characters of base64url, as in Kafka */

struct kafka_leader {
    node_id node; /* 0: none is known */
    i32 epoch;
};
/* By this node's replica if there is one, because the cluster map lags behind an election. */
struct kafka_leader kafka_leader_of(struct kafka_frontend *f, const struct core_part *p);

/* The broker that clients should use for the partition. That is its leader, unless the leader has
 * no Kafka listener: then it is the first living broker, which forwards. 0: there is none. */
node_id kafka_broker_of(struct kafka_frontend *f, const struct core_part *p);

bool kafka_is_in_sync(struct kafka_frontend *f, const struct core_part *p, node_id leader,
                      const struct core_member *m);

/* The partition has no leader, but a majority that can elect a leader. */
bool kafka_is_electing(struct kafka_frontend *f, const struct core_part *p);

/* The replicas, with the preferred leader first; returns their number. Where the rebalancer chooses
 * the leader, `leader` is preferred, because the rebalancer may undo any other election. */
u32 kafka_replica_nodes(struct kafka_frontend *f, const struct core_part *p, node_id leader,
                        u32 out[CORE_MEMBERS_MAX]);

/* A partition as Metadata and DescribeTopicPartitions describe it. */
struct kafka_placement {
    enum kafka_error error; /* none, LEADER_NOT_AVAILABLE or LISTENER_NOT_FOUND */
    i32 leader_id, leader_epoch;
    u32 replica_count, in_sync_count, offline_count;
    /* In the call's arena. In sync: the living voters whose disks were not replaced. */
    i32 *replicas, *in_sync, *offline;
};
struct kafka_placement kafka_placement_of(struct kafka_call *call, const struct core_part *p);
