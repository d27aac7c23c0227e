/* Kafka's admin APIs for topics, settings and the cluster, and the creation of what clients use
 * without having created it. */
#pragma once

#include "frontend/kafka/call.h"

extern const struct kafka_service kafka_admin_service;

/* Starts to create a topic that the cluster map lacks, with the cluster's defaults. The caller has
 * authorized the client. Returns the topic's error for this response: KAFKA_LEADER_NOT_AVAILABLE
 * while the creation is under way, else why there is none. */
enum kafka_error kafka_create_on_use(struct kafka_frontend *f, str name);

/* The same for the group coordinator. Returns KAFKA_COORDINATOR_NOT_AVAILABLE while the creation is
 * under way. */
enum kafka_error kafka_create_coordinator(struct kafka_frontend *f);
