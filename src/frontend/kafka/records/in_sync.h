/* min.insync.replicas above a majority. Raft commits a batch with a majority, so the leader's
 * broker then delays the response until enough followers have the batch too. */
#pragma once

#include "frontend/kafka/call.h"

/* This node leads the partition, and so many replicas are in sync. */
bool kafka_has_in_sync(struct kafka_frontend *f, u64 part, u32 needed);

/* These need kafka_has_in_sync. */
u64 kafka_applied_index(struct kafka_frontend *f, u64 part);
u32 kafka_count_copies(struct kafka_frontend *f, u64 part, u64 index);
