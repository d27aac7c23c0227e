/* What the transactional producers and their reader share. They have topics of their own. */
#pragma once

#include "verify/sim/kafka/broker_client.h"

#define SIM_TRANSACTIONAL_IDS 2
#define SIM_TRANSACTION_GROUP STR("transactional")

/* Each id commits the offsets of one partition of `orders`. */
#define SIM_OFFSET_LOG(id) (SIM_TOPIC_ORDERS * SIM_TOPIC_PARTITIONS + (id))
#define SIM_BALANCES_LOG   (SIM_TOPIC_BALANCES * SIM_TOPIC_PARTITIONS)
#define SIM_TRANSACTION_LOGS                                                                       \
    ((kafka_log_set)(BIT(SIM_OFFSET_LOG(0)) | BIT(SIM_OFFSET_LOG(1)) | BIT(SIM_BALANCES_LOG)))

/* Like broker_retries, with the errors of a coordinator. The request may have taken effect. */
static inline bool sim_transaction_retries(struct client *c, i16 error)
{
    if (error != KAFKA_NOT_COORDINATOR && error != KAFKA_COORDINATOR_NOT_AVAILABLE &&
        error != KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
        return broker_retries(c, error);
    broker_move_to(c, 0);
    return true;
}

extern const struct broker_workload broker_transactional_producer, broker_committed_reader;
