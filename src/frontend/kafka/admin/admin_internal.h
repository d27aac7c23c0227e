/* What the handlers of this folder share. */
#pragma once

#include "frontend/kafka/admin/admin.h"
#include "frontend/kafka/audit.h"
#include "frontend/kafka/authorize.h"
#include "model/core/topics.h"
#include "wire/kafka/messages/admin.h"

enum kafka_config_resource_type {
    KAFKA_CONFIG_TOPIC = 2,
    KAFKA_CONFIG_BROKER = 4,
    KAFKA_CONFIG_BROKER_LOGGER = 8,
    KAFKA_CONFIG_CLIENT_METRICS = 16,
    KAFKA_CONFIG_GROUP = 32,
};

/* Room for `count` structs of a response, which the caller appends. It touches no memory yet. */
#define KAFKA_ROOM_FOR(call, name, count)                                                          \
    mem_arena_alloc(&(call)->arena, (count) * sizeof(struct kafka_##name))

/* ---- change.c ---- */

/* Where the outcome for one topic, partition or resource goes in the response. */
struct kafka_admin_item {
    struct kafka_call *call;
    i16 *error_code;
    str *error_message;
};
#define KAFKA_ADMIN_ITEM(call, result)                                                             \
    ((struct kafka_admin_item){(call), &(result)->error_code, &(result)->error_message})

/* Returns false. */
bool kafka_admin_fail(struct kafka_admin_item item, enum kafka_error error, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* The topic, if the client may do `op` with it and it exists. Otherwise the item has failed.
 * Only an `op` that describes or concerns settings can get the internal topic of listed.h. */
const struct core_keyspace *kafka_admin_topic(struct kafka_admin_item item, enum kafka_operation op,
                                              str name);

enum kafka_error kafka_admin_error_of(enum core_topic_refusal refusal);

/* False: this node's map refuses the change, and the item has failed. */
bool kafka_admin_check(struct kafka_admin_item item, const struct core_topic_change *change);
/* Starts a step that carries out a change which passed that check. `subject` is for the audit log. */
void kafka_admin_submit(struct kafka_admin_item item, const struct core_topic_change *change,
                        str subject);

/* For `count` structs of `stride` bytes with a str at `first`: which of the strs occur twice. */
const bool *kafka_admin_find_repeats(struct kafka_call *call, const str *first, size_t stride,
                                     u32 count);

/* Appends a partition's nodes to an assignment. All partitions must have `each` of them. */
bool kafka_admin_add_nodes(struct kafka_admin_item item, struct kafka_i32_array nodes, u32 each,
                           struct buf *assignment);

/* ---- configs_alter.c, configs_describe.c ---- */

bool kafka_admin_wants_setting(const struct kafka_describe_configs_resource *resource,
                               const char *name);
/* Puts name=value into `config`. False: the item has failed. */
bool kafka_admin_take_setting(struct kafka_admin_item item, enum core_topic_scope scope, str name,
                              str value, struct core_topic_config *config);
struct kafka_creatable_topic_configs_array
kafka_admin_topic_configs(struct kafka_call *call, const struct core_keyspace *topic);

#define KAFKA_NO_THROTTLE                                                                          \
    "replication has no throttle rate; the cluster settings moves-per-node and moves-at-once "     \
    "pace moves"

/* ---- configs_static.c ---- */

#define KAFKA_STATIC_SETTINGS_MAX 24
/* Appends the read-only settings of the broker that `resource` names. `out` has room for them. */
void kafka_admin_static_settings(struct kafka_call *call,
                                 const struct kafka_describe_configs_resource *resource,
                                 struct kafka_describe_configs_resource_result_array *out);

/* ---- the handlers ---- */

void kafka_admin_init(struct kafka_frontend *f); /* first_use.c */
void kafka_admin_done(struct kafka_frontend *f);

struct kafka_admin_topics { /* call->state of the next three */
    const bool *repeats;    /* for each topic of the request */
};
void kafka_handle_create_topics(struct kafka_call *call); /* topics.c */
void kafka_handle_delete_topics(struct kafka_call *call);
void kafka_handle_create_partitions(struct kafka_call *call);

void kafka_handle_alter_configs(struct kafka_call *call); /* configs_alter.c */
void kafka_handle_incremental_alter_configs(struct kafka_call *call);

void kafka_handle_describe_configs(struct kafka_call *call); /* configs_describe.c */
void kafka_handle_list_config_resources(struct kafka_call *call);

void kafka_handle_describe_cluster(struct kafka_call *call); /* describe.c */
void kafka_handle_describe_topic_partitions(struct kafka_call *call);
void kafka_handle_describe_log_dirs(struct kafka_call *call);

void kafka_handle_describe_quorum(struct kafka_call *call); /* quorum.c */

void kafka_handle_elect_leaders(struct kafka_call *call); /* elections.c */

void kafka_handle_alter_reassignments(struct kafka_call *call); /* reassignments.c */
void kafka_handle_list_reassignments(struct kafka_call *call);
