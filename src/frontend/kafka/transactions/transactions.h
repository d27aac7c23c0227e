/* Kafka's APIs for transactions, and what Produce, InitProducerId and TxnOffsetCommit need of them.
 * README.md has the reading order. */
#pragma once

#include "frontend/kafka/groups/coordinator.h"

extern const struct kafka_service kafka_transactions_service;

/* A request about a transactional id. It lives in the call's arena. */
struct kafka_txn_step {
    struct coordinator_request request;
    enum kafka_group_access access;
    /* `answer->error` is in the terms of the call's API and version. */
    void (*done)(struct kafka_call *call, const struct kafka_group_answer *answer);
};

/* Sends the request to the coordinator. If the markers of the previous transaction are in its way,
 * writes them and repeats the request. `done` may run inside this function. */
void kafka_txn_submit(struct kafka_call *call, struct kafka_txn_step step);

/* Makes partitions or a group part of the producer's transaction. The strings of `asked` must outlive
 * the step. The body of a successful answer is the serial. */
void kafka_txn_enlist(struct kafka_call *call, str id, struct coordinator_transaction asked,
                      void (*done)(struct kafka_call *call,
                                   const struct kafka_group_answer *answer));

/* KAFKA_NONE: the client may write with this transactional id. */
enum kafka_error kafka_txn_admit(struct kafka_call *call, str id);

void kafka_init_transactional_producer(struct kafka_call *call);
