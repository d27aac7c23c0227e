/* What a producer sends to its coordinator: InitProducerId with a transactional id,
 * AddPartitionsToTxn, AddOffsetsToTxn and EndTxn. */
#include "frontend/kafka/records/records_internal.h"
#include "frontend/kafka/transactions/transactions_internal.h"

#define NEW_EPOCHS_SINCE 5 /* a version of EndTxn */
/* EndTxn waits so long for the markers, so that the client's next requests see their effect. */
#define MARKERS_TIME (100 * NANOS_MS)

static struct transaction_producer producer_in(const struct kafka_group_answer *answer)
{
    struct reader body = answer->reply.body;
    struct transaction t;

    return !answer->error && transaction_next(&body, &t) ? t.producer
                                                         : (struct transaction_producer){-1, -1};
}

/* ---- InitProducerId ---- */

static void on_initialised(struct kafka_call *call, const struct kafka_group_answer *answer)
{
    struct kafka_init_producer_id_response *response = call->response;
    struct transaction_producer producer = producer_in(answer);

    response->error_code = (i16)answer->error;
    response->producer_id = producer.id;
    response->producer_epoch = producer.epoch;
    kafka_respond(call);
}

static void initialise(struct kafka_call *call, i64 spare_id)
{
    const struct kafka_init_producer_id_request *r = call->request;

    if (spare_id < 0) {
        on_initialised(call,
                       &(struct kafka_group_answer){.error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS});
        return;
    }
    struct coordinator_transaction asked = {
        .producer = {r->producer_id, r->producer_epoch},
        .spare_id = spare_id,
        .timeout_ms = (u32)r->transaction_timeout_ms,
        .retention_ms = (u32)kafka_group_setting(call, CORE_TOPIC_TRANSACTIONAL_ID_EXPIRATION_MS)};
    kafka_txn_submit(call, (struct kafka_txn_step){{COORDINATOR_INIT_PRODUCER, r->transactional_id,
                                                    .transaction = asked},
                                                   KAFKA_GROUP_WRITE,
                                                   on_initialised});
}

void kafka_init_transactional_producer(struct kafka_call *call)
{
    const struct kafka_init_producer_id_request *r = call->request;
    enum kafka_error error = kafka_txn_admit(call, r->transactional_id);

    if (!error && (!r->transactional_id.len || (r->producer_id < 0) != (r->producer_epoch < 0)))
        error = KAFKA_INVALID_REQUEST;
    if (!error && (r->transaction_timeout_ms <= 0 ||
                   r->transaction_timeout_ms >
                       kafka_group_setting(call, CORE_TOPIC_TRANSACTION_MAX_TIMEOUT_MS)))
        error = KAFKA_INVALID_TRANSACTION_TIMEOUT;
    if (error)
        on_initialised(call, &(struct kafka_group_answer){.error = error});
    else
        kafka_take_producer_id(call, initialise);
}

/* ---- AddPartitionsToTxn ---- */

/* Gives the result to each partition that has no error of its own. */
static void on_partitions_added(struct kafka_call *call, const struct kafka_group_answer *answer)
{
    struct kafka_add_partitions_to_txn_response *response = call->response;

    for (u32 t = 0; t < response->results_by_topic_v3_and_below.count; t++) {
        struct kafka_add_partitions_to_txn_partition_result_array all =
            response->results_by_topic_v3_and_below.at[t].results_by_partition;
        for (u32 i = 0; i < all.count; i++)
            if (!all.at[i].partition_error_code) all.at[i].partition_error_code = answer->error;
    }
    kafka_respond_owned(call);
}

static void list_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_add_partitions_to_txn_request *r = call->request;
    const struct kafka_add_partitions_to_txn_response *response = call->response;
    const struct kafka_add_partitions_to_txn_topic *in = &r->v3_and_below_topics.at[at->outer];
    struct kafka_add_partitions_to_txn_topic_result *out =
        &response->results_by_topic_v3_and_below.at[at->outer];
    const enum kafka_error *refusal = context;
    struct kafka_collection *set = call->state;

    if (!at->inner) {
        at->error = *refusal;
        *out = (struct kafka_add_partitions_to_txn_topic_result){
            in->name, KAFKA_NEW_ARRAY(&call->arena, add_partitions_to_txn_partition_result,
                                      in->partitions.count)};
    }
    struct kafka_topic topic = kafka_topic_of_slice(call, KAFKA_OP_WRITE, in->name, at);
    for (u32 i; kafka_slice_next(at, in->partitions.count, &i);) {
        const struct core_part *p;
        i32 index = in->partitions.at[i];
        enum kafka_error error = kafka_find_partition(call, topic, index, KAFKA_ANY_EPOCH, &p);
        out->results_by_partition.at[i].partition_index = index;
        out->results_by_partition.at[i].partition_error_code = error;
        if (error) {
            set->error = error;
            continue;
        }
        struct coordinator_partition added = kafka_partition_key(topic.keyspace, index);
        buf_append(&set->bytes, &added, sizeof added);
    }
}

static void enlist_partitions(struct kafka_call *call)
{
    const struct kafka_add_partitions_to_txn_request *r = call->request;
    struct kafka_collection *set = call->state;
    struct coordinator_transaction asked = {
        .producer = {r->v3_and_below_producer_id, r->v3_and_below_producer_epoch},
        .partitions = kafka_copy_str(&call->arena, buf_str(&set->bytes))};

    buf_done(&set->bytes);
    if (!set->error && asked.partitions.len)
        kafka_txn_enlist(call, r->v3_and_below_transactional_id, asked, on_partitions_added);
    else
        on_partitions_added(call,
                            &(struct kafka_group_answer){.error = KAFKA_OPERATION_NOT_ATTEMPTED});
}

static void sort_partitions(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), kafka_sort_collection, enlist_partitions);
}

void kafka_handle_add_partitions(struct kafka_call *call)
{
    const struct kafka_add_partitions_to_txn_request *r = call->request;
    struct kafka_add_partitions_to_txn_response *response = call->response;
    enum kafka_error *refusal = kafka_alloc(call, 1, sizeof *refusal);
    u32 count = r->v3_and_below_topics.count;

    *refusal = kafka_txn_admit(call, r->v3_and_below_transactional_id);
    response->results_by_topic_v3_and_below = KAFKA_UNINIT_ARRAY(
        call, add_partitions_to_txn_topic_result, count);
    kafka_for_each_nested(call, count, list_topic, refusal);
    kafka_then(call, sort_partitions);
}

/* ---- AddOffsetsToTxn ---- */

static void on_group_added(struct kafka_call *call, const struct kafka_group_answer *answer)
{
    struct kafka_add_offsets_to_txn_response *response = call->response;

    response->error_code = (i16)answer->error;
    kafka_respond(call);
}

void kafka_handle_add_offsets(struct kafka_call *call)
{
    const struct kafka_add_offsets_to_txn_request *r = call->request;
    enum kafka_error error = kafka_txn_admit(call, r->transactional_id);
    struct coordinator_transaction asked = {
        {r->producer_id, r->producer_epoch}, TRANSACTION_HAS_GROUP, .group = r->group_id};

    if (!error && !kafka_authorize(call, KAFKA_OP_READ, KAFKA_ON_GROUP, r->group_id))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (error)
        on_group_added(call, &(struct kafka_group_answer){.error = error});
    else
        kafka_txn_enlist(call, r->transactional_id, asked, on_group_added);
}

/* ---- EndTxn ---- */

static void on_ended(struct kafka_call *call, const struct kafka_group_answer *answer)
{
    struct kafka_end_txn_response *response = call->response;
    struct transaction_producer producer = producer_in(answer);

    response->error_code = (i16)answer->error;
    response->producer_id = producer.id;
    response->producer_epoch = producer.epoch;
    if (!answer->error)
        kafka_txn_await_markers(call, answer, call->frontend->self->now + MARKERS_TIME, NULL, NULL);
    kafka_then(call, kafka_respond);
}

static void end_transaction(struct kafka_call *call, i64 spare_id)
{
    const struct kafka_end_txn_request *r = call->request;
    struct coordinator_transaction asked = {{r->producer_id, r->producer_epoch},
                                            .spare_id = spare_id};

    if (r->committed) asked.flags |= TRANSACTION_COMMITS;
    if (call->version >= NEW_EPOCHS_SINCE) asked.flags |= TRANSACTION_RAISES_EPOCH;
    kafka_txn_submit(call, (struct kafka_txn_step){{COORDINATOR_END_TRANSACTION,
                                                    r->transactional_id, .transaction = asked},
                                                   KAFKA_GROUP_WRITE,
                                                   on_ended});
}

static void end_last_epoch(struct kafka_call *call, i64 spare_id)
{
    if (spare_id < 0)
        on_ended(call, &(struct kafka_group_answer){.error = KAFKA_COORDINATOR_LOAD_IN_PROGRESS});
    else
        end_transaction(call, spare_id);
}

void kafka_handle_end_txn(struct kafka_call *call)
{
    const struct kafka_end_txn_request *r = call->request;
    enum kafka_error error = kafka_txn_admit(call, r->transactional_id);

    if (error)
        on_ended(call, &(struct kafka_group_answer){.error = error});
    else if (call->version >= NEW_EPOCHS_SINCE && r->producer_epoch + 1 >= TRANSACTION_EPOCH_END)
        kafka_take_producer_id(call, end_last_epoch);
    else
        end_transaction(call, -1);
}
