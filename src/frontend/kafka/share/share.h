/* Kafka's APIs for share groups (KIP-932), and what other services need of them. README.md has the
 * reading order. */
#pragma once

#include "frontend/kafka/admin/admin_internal.h"
#include "frontend/kafka/groups/coordinator.h"

extern const struct kafka_service kafka_share_service;
extern const struct kafka_service kafka_finished_service; /* follows it in the table */

void kafka_share_limits(const void *frontend, struct limits_now *out); /* door_ops.limits */

/* ---- settings.c ---- */

/* Appends a change of one setting to `changes`; a null value resets it. False: the item has failed. */
bool kafka_share_change_setting(struct kafka_admin_item item, str name, str value,
                                struct buf *changes);
void kafka_share_reset_other_settings(struct buf *changes);
/* These two start a step. */
void kafka_share_save_settings(struct kafka_admin_item item, str group, str changes);
void kafka_share_describe_settings(struct kafka_call *call,
                                   const struct kafka_describe_configs_resource *resource,
                                   struct kafka_describe_configs_result *result);

/* ---- offsets.c ---- */

/* Deletes the group's queues in these topics, and then forgets the topics. `done` runs once. */
typedef void (*kafka_share_deleted_fn)(struct kafka_call *call, void *context,
                                       enum kafka_error error);
void kafka_share_delete_queues(struct kafka_call *call, str group, str topics,
                               kafka_share_deleted_fn done, void *context);
