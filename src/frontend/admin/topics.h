/* The routes for topics and for Kafka's cluster-wide settings. */
#pragma once

#include "frontend/admin/admin_internal.h"
#include "model/core/topics.h"
#include "model/topic/reply.h"

/* ---- topic_commands.c ---- */

/* The topic that the path names. NULL: the request is refused. */
const struct core_keyspace *admin_find_topic(struct admin_request *r, const struct core *map);

/* Adds a setting, as people write it, to the change. False: `reason` gains a sentence. */
bool admin_take_topic_setting(enum core_topic_scope scope, const struct admin_param *p,
                              struct core_topic_change *change, struct buf *reason);

bool admin_make_topic_create(struct admin_request *r, const struct core *map,
                             struct core_command *cmd);
bool admin_make_topic_alter(struct admin_request *r, const struct core *map,
                            struct core_command *cmd);
bool admin_make_topic_delete(struct admin_request *r, const struct core *map,
                             struct core_command *cmd);
bool admin_make_kafka_settings(struct admin_request *r, const struct core *map,
                               struct core_command *cmd);

/* ---- topic_reads.c ---- */

void admin_get_topic(struct admin_request *r);

struct partition_report {
    bool is_known; /* its leader has answered */
    struct topic_offsets offsets;
    struct topic_stats stats;
};

/* What the partitions and the coordinator have said about a topic. */
struct topic_report {
    struct partition_report *partitions;
    u32 partition_count;
    struct buf consumers; /* of struct coordinator_listed, each with this topic's offsets alone */
    struct buf transactions; /* of struct transaction: the unfinished ones in this topic */
    struct share_summary
        *queues; /* of each share group, summed over the partitions; own their ids */
    u32 queue_count, queue_cap;
    u64 now_us;
    bool lacks_consumers; /* a partition of the coordinator has not answered */
};

/* ---- topic_json.c ---- */

void admin_get_topics(struct admin_request *r);
void admin_get_kafka_settings(struct admin_request *r);
void admin_put_topic_report(struct admin_reply *reply, const struct core *map,
                            const struct core_keyspace *topic, const struct topic_report *report);
