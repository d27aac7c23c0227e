/* What the clients of the work queue share. Redis clients commit each job to a key and to the topic
 * `jobs`. A share group works on the jobs, and its dead letters go to the topic `failed`. */
#pragma once

#include "verify/sim/kafka/transactions.h"

#define SIM_JOBS_LOG      (SIM_TOPIC_JOBS * SIM_TOPIC_PARTITIONS)
#define SIM_FAILED_LOG    (SIM_TOPIC_FAILED * SIM_TOPIC_PARTITIONS)
#define SIM_SHARE_GROUP   STR("workers")
#define SIM_SHARE_LOCK_MS 1000
#define SIM_ALL_JOB_KEYS  (BIT(KAFKA_JOB_KEYS) - 1)

static inline struct kafka_queue_history *sim_queue_of(const struct client *c)
{
    return &sim_kafka_of(c)->history.queue;
}

/* Any other text is a violation, and gives job 0. */
u32 sim_job_named(struct client *c, str text);

struct kafka_record;
typedef void (*sim_record_fn)(struct client *c, const struct kafka_record *r, const void *context);
/* A damaged batch is a violation. */
void sim_each_record(struct client *c, str batches, sim_record_fn fn, const void *context);

extern const struct workload workload_outbox;
extern const struct broker_workload broker_queue_owner, broker_share_member;
