/* What the handlers of records ask of the quotas. The guard charges each response. */
#pragma once

#include "frontend/kafka/call.h"

/* The bytes of records that a Fetch response should have at most: one second of the client's
 * rate, so that the wait after it stays short. SIZE_MAX: the client has no quota.
 *
 * 0: send no records. The client is over its quota, and this is the first Fetch of its connection,
 * which has not waited yet. */
size_t kafka_fetch_allowance(struct kafka_call *call);

/* Counts the request towards the quota of this partition's topic, whose excess delays the
 * connection's next request. Consecutive partitions of one topic count once. Every request that
 * moves records comes here, so the audit log hears of the access too. */
void kafka_charge_topic(struct kafka_call *call, u64 part);
