/* What a restore needs for topics and the group coordinator, apart from their records. A manifest
 * lists them among the keyspaces, as topic:NAME and kafka:coordinator. `k` is such an element. A
 * false result has been reported. */
#pragma once

#include "cli/backup/restore_settings.h"
#include "cli/backup/restore_target.h"

/* The topic is missing, or has no record and can be replaced. */
bool restore_topic_is_empty(struct restore_target t);
/* With the id of the backup, unless --as renames the topic. */
bool restore_topic_create(const struct restore_target *t, const struct json *manifest, u32 k);
/* Before --replace: gives the topic in the call's answer enough partitions, and --keep-records. */
bool restore_topic_alter(const struct restore_target *t, const struct json *manifest, u32 k);
void restore_topic_warn_if_expired(const struct restore_target *t, const struct json *manifest,
                                   u32 root, u32 k);
bool restore_coordinator_create(struct verb_call *call); /* unless it exists */
/* Like restore_settings, for the cluster-wide Kafka settings. Adds to *changed. */
bool restore_kafka_settings(struct verb_call *call, const struct json *manifest, u32 root,
                            enum restore_settings_mode mode, u32 *changed);
