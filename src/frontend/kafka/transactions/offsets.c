/* TxnOffsetCommit. The transaction's coordinator gives the serial, and the offsets then wait under
 * that serial in the partition of their group. */
#include "frontend/kafka/transactions/transactions_internal.h"

#define ENLISTS_SINCE   5
#define TOPIC_IDS_SINCE 6

/* Gives the result to each partition that has no error of its own. */
static void end_commit(struct kafka_call *call, enum kafka_error error)
{
    struct kafka_txn_offset_commit_response *response = call->response;

    for (u32 t = 0; t < response->topics.count; t++) {
        struct kafka_txn_offset_commit_response_topic *topic = &response->topics.at[t];
        for (u32 i = 0; i < topic->partitions.count; i++)
            if (!topic->partitions.at[i].error_code) topic->partitions.at[i].error_code = error;
    }
    kafka_respond_owned(call);
}

static enum kafka_error translate(const struct kafka_call *call, enum kafka_error error)
{
    switch (error) {
    case KAFKA_GROUP_MAX_SIZE_REACHED:
    case KAFKA_MESSAGE_TOO_LARGE: return KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    case KAFKA_CONCURRENT_TRANSACTIONS: return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    case KAFKA_INVALID_TXN_STATE: return KAFKA_INVALID_PRODUCER_EPOCH; /* its marker came first */
    case KAFKA_GROUP_ID_NOT_FOUND:
    case KAFKA_STALE_MEMBER_EPOCH:
        return call->version < TOPIC_IDS_SINCE ? KAFKA_ILLEGAL_GENERATION : error;
    default: return error;
    }
}

static void on_staged(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct kafka_txn_offset_commit_request *r = call->request;

    (void)context;
    end_commit(call, translate(call, kafka_group_answer_of(call, r->group_id, reply).error));
}

static void on_enlisted(struct kafka_call *call, const struct kafka_group_answer *answer)
{
    struct kafka_txn_commit *s = call->state;
    struct reader body = answer->reply.body;
    enum kafka_error error = answer->error;

    s->stage.commit.serial = reader_u64(&body);
    if (!error)
        error = translate(call,
                          kafka_group_submit(call, KAFKA_GROUP_WRITE, &s->stage, on_staged, NULL));
    if (error) end_commit(call, error);
}

static void add_topic(struct kafka_call *call, void *context, struct kafka_slice *at)
{
    const struct kafka_txn_offset_commit_request *r = call->request;
    const struct kafka_txn_offset_commit_response *response = call->response;
    const struct kafka_txn_offset_commit_request_topic *in = &r->topics.at[at->outer];
    struct kafka_txn_offset_commit_response_topic *out = &response->topics.at[at->outer];
    const struct kafka_uuid *id = call->version >= TOPIC_IDS_SINCE ? &in->topic_id : NULL;
    struct kafka_collection *records = context;

    if (!at->inner) {
        at->error = records->error;
        *out = (struct kafka_txn_offset_commit_response_topic){
            in->name, in->topic_id,
            KAFKA_NEW_ARRAY(&call->arena, txn_offset_commit_response_partition,
                            in->partitions.count)};
    }
    const struct core_keyspace *k =
        at->error ? NULL : kafka_find_offset_topic(call, KAFKA_OP_READ, in->name, id, &at->error);
    for (u32 i; kafka_slice_next(at, in->partitions.count, &i);) {
        const struct kafka_txn_offset_commit_request_partition *p = &in->partitions.at[i];
        struct coordinator_offset offset = {.offset = p->committed_offset,
                                            .leader_epoch = p->committed_leader_epoch,
                                            .metadata = p->committed_metadata};
        out->partitions.at[i].partition_index = p->partition_index;
        out->partitions.at[i].error_code =
            (i16)(k ? kafka_add_offset(k, p->partition_index, offset, &records->bytes) : at->error);
    }
}

static void enlist(struct kafka_call *call)
{
    const struct kafka_txn_offset_commit_request *r = call->request;
    struct kafka_txn_commit *s = call->state;
    struct coordinator_transaction asked = {
        {r->producer_id, r->producer_epoch}, TRANSACTION_HAS_GROUP, .group = r->group_id};

    s->stage = (struct coordinator_request){
        COORDINATOR_STAGE_OFFSETS,
        r->group_id,
        r->member_id,
        r->group_instance_id,
        r->generation_id_or_member_epoch,
        .commit = {.offsets = kafka_copy_str(&call->arena, buf_str(&s->records.bytes)),
                   .retention_ms = kafka_offset_retention_ms(call),
                   .map_epoch = kafka_group_map_epoch(call),
                   .has_member_epochs = true,
                   .producer_id = r->producer_id}};
    buf_done(&s->records.bytes);
    if (call->version < ENLISTS_SINCE) asked.flags |= TRANSACTION_ONLY_VERIFIES;
    if (s->stage.commit.offsets.len)
        kafka_txn_enlist(call, r->transactional_id, asked, on_enlisted);
    else
        end_commit(call, s->records.error);
}

void kafka_handle_txn_offset_commit(struct kafka_call *call)
{
    const struct kafka_txn_offset_commit_request *r = call->request;
    struct kafka_txn_offset_commit_response *response = call->response;
    struct kafka_collection *records = call->state;

    records->error = kafka_txn_admit(call, r->transactional_id);
    if (!records->error && !kafka_authorize(call, KAFKA_OP_READ, KAFKA_ON_GROUP, r->group_id))
        records->error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    response->topics = KAFKA_UNINIT_ARRAY(call, txn_offset_commit_response_topic, r->topics.count);
    kafka_for_each_nested(call, r->topics.count, add_topic, records);
    kafka_then(call, enlist);
}
