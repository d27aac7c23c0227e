/* The access check of every Kafka handler.
 *
 *     if (!kafka_authorize(call, KAFKA_OP_WRITE, KAFKA_ON_TOPIC, topic->name))
 *         partition->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
 *
 * Check before looking a name up, so that a refusal does not show whether the resource exists.
 * Check each topic or group once for a request, not for each partition. A background call
 * is allowed nothing. While the cluster has no users, everything is allowed.
 *
 *   Produce                             WRITE topic
 *   Fetch                               READ topic, again before a waiting fetch is answered
 *   Metadata, DescribeTopicPartitions,  DESCRIBE topic; a list of all topics omits the others
 *   ListOffsets, OffsetForLeaderEpoch
 *   CreateTopics, creation on first use kafka_authorize_create
 *   InitProducerId                      kafka_authorize_idempotence
 *   DeleteTopics, DeleteRecords         DELETE topic
 *   CreatePartitions                    ALTER topic
 *   DescribeProducers                   READ topic
 *   DescribeConfigs, AlterConfigs       DESCRIBE_CONFIGS, ALTER_CONFIGS topic, group or cluster
 *   ElectLeaders, reassignments         ALTER cluster; DESCRIBE cluster to list them or log dirs
 *   FindCoordinator, DescribeGroups     DESCRIBE group
 *   ListGroups                          DESCRIBE cluster, or else only the groups with DESCRIBE
 *   joins, heartbeats, leaves           READ group; DESCRIBE for each topic of an assignment
 *   OffsetCommit                        READ group and READ topic
 *   OffsetFetch                         DESCRIBE group and DESCRIBE topic
 *   DeleteGroups, OffsetDelete          DELETE group; OffsetDelete also READ topic
 *   requests of a transaction           WRITE transactional id, beside the right to each topic or group
 *   DescribeTransactions and the list   DESCRIBE transactional id
 *   WriteTxnMarkers                     ALTER cluster and DESCRIBE topic */
#pragma once

#include "security/auth/acl.h"

struct kafka_call;
struct kafka_conn;

/* A refusal is counted and written to the audit log. The cluster's name is KAFKA_CLUSTER_NAME. */
bool kafka_authorize(struct kafka_call *call, enum kafka_operation op, enum kafka_resource type,
                     str name);
/* The same verdict without a record, to filter a list. */
bool kafka_is_allowed(struct kafka_call *call, enum kafka_operation op, enum kafka_resource type,
                      str name);

static inline bool kafka_authorize_cluster(struct kafka_call *call, enum kafka_operation op)
{
    return kafka_authorize(call, op, KAFKA_ON_CLUSTER, KAFKA_CLUSTER_NAME);
}

/* CREATE on the cluster or on the topic. */
bool kafka_authorize_create(struct kafka_call *call, str topic);
/* IDEMPOTENT_WRITE on the cluster, or WRITE on at least one topic. */
bool kafka_authorize_idempotence(struct kafka_call *call);
/* DESCRIBE or ALTER on the cluster, for a request about ACLs or credentials. */
bool kafka_authorize_users(struct kafka_call *call, enum kafka_operation op);

/* A hash of the name of the connection's user; 0 while the cluster has no users. */
u64 kafka_user_key(struct kafka_conn *c);

/* The value of an authorized_operations field that the client did not ask for. */
#define KAFKA_OPERATIONS_OMITTED INT32_MIN
i32 kafka_authorized_operations(struct kafka_call *call, enum kafka_resource type, str name);
