/* Requests about a transactional id, and their errors in the terms of each API. */
#include "frontend/kafka/transactions/transactions_internal.h"

/* So long a request waits for the previous transaction before the client has to repeat it. */
#define COMPLETING_TIME NANOS_SEC

/* The first version of each API whose clients know an error. */
static const struct {
    enum kafka_api_key key;
    i32 fenced_since, abortable_since;
} known_errors[] = {
    {KAFKA_API_PRODUCE, INT32_MAX, 11},           {KAFKA_API_TXN_OFFSET_COMMIT, INT32_MAX, 4},
    {KAFKA_API_INIT_PRODUCER_ID, 4, INT32_MAX},   {KAFKA_API_ADD_PARTITIONS_TO_TXN, 2, INT32_MAX},
    {KAFKA_API_ADD_OFFSETS_TO_TXN, 2, INT32_MAX}, {KAFKA_API_END_TXN, 2, INT32_MAX},
};

static enum kafka_error translate(const struct kafka_call *call, enum kafka_error error)
{
    enum kafka_api_key key = call->handler->key;

    for (size_t i = 0; i < ARRAY_LEN(known_errors); i++) {
        if (known_errors[i].key != key) continue;
        if (error == KAFKA_PRODUCER_FENCED && call->version < known_errors[i].fenced_since)
            return KAFKA_INVALID_PRODUCER_EPOCH;
        if (error == KAFKA_INVALID_TXN_STATE && call->version >= known_errors[i].abortable_since)
            return KAFKA_TRANSACTION_ABORTABLE;
    }
    switch (error) {
    case KAFKA_INVALID_GROUP_ID: return KAFKA_INVALID_REQUEST;
    case KAFKA_GROUP_MAX_SIZE_REACHED: return KAFKA_POLICY_VIOLATION;
    case KAFKA_NOT_COORDINATOR:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_CONCURRENT_TRANSACTIONS: /* these two APIs did not go to the id's coordinator */
        if (key == KAFKA_API_PRODUCE) return KAFKA_NOT_ENOUGH_REPLICAS;
        return key == KAFKA_API_TXN_OFFSET_COMMIT ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : error;
    default: return error;
    }
}

void kafka_txn_await_markers(struct kafka_call *call, const struct kafka_group_answer *answer,
                             nanos until, kafka_step_fn next, void *context)
{
    struct kafka_frontend *f = call->frontend;
    struct reader body = answer->reply.body;
    struct transaction t;
    bool is_decided = transaction_next(&body, &t) && transaction_is_decided(&t);
    const struct core *map = kafka_map(f);
    const struct core_part *p = is_decided && map ? core_coordinator_partition(map, t.id) : NULL;

    kafka_await(call, p ? kafka_txn_complete(f, p->id, &t) : NULL,
                is_decided ? until : f->self->now, next, context);
}

static void send_step(struct kafka_call *call, void *context);

static void on_reply(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_txn_step *step = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, step->request.group, reply);
    nanos until = call->began_at + COMPLETING_TIME;

    if (a.reply.status == COORDINATOR_NEEDS_WRITE) {
        step->access = KAFKA_GROUP_WRITE;
        send_step(call, step);
    } else if (a.reply.status == COORDINATOR_COMPLETING && call->frontend->self->now < until) {
        kafka_txn_await_markers(call, &a, until, send_step, step);
    } else {
        a.error = translate(call, a.error);
        step->done(call, &a);
    }
}

static void send_step(struct kafka_call *call, void *context)
{
    struct kafka_txn_step *step = context;
    enum kafka_error error = kafka_group_submit(call, step->access, &step->request, on_reply, step);

    if (error) step->done(call, &(struct kafka_group_answer){.error = translate(call, error)});
}

void kafka_txn_submit(struct kafka_call *call, struct kafka_txn_step step)
{
    struct kafka_txn_step *kept = kafka_alloc(call, 1, sizeof *kept);

    *kept = step;
    send_step(call, kept);
}

void kafka_txn_enlist(struct kafka_call *call, str id, struct coordinator_transaction asked,
                      void (*done)(struct kafka_call *call,
                                   const struct kafka_group_answer *answer))
{
    asked.map_epoch = kafka_group_map_epoch(call);
    kafka_txn_submit(call, (struct kafka_txn_step){{COORDINATOR_ENLIST, id, .transaction = asked},
                                                   KAFKA_GROUP_READ,
                                                   done});
}

enum kafka_error kafka_txn_admit(struct kafka_call *call, str id)
{
    return id.at && kafka_authorize(call, KAFKA_OP_WRITE, KAFKA_ON_TRANSACTIONAL_ID, id)
               ? KAFKA_NONE
               : KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

u64 kafka_txn_age_us(struct kafka_frontend *f, const struct transaction *t)
{
    u64 now_us = node_time_us(f->node);

    return now_us - u64_min(now_us, t->began_us);
}
