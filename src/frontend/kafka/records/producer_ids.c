/* InitProducerId. A producer id has two halves:
 *
 *     bits 62-32  the seconds since 2020
 *     bits 31-0   a number from the cluster's counter, plus a hash of the cluster's id
 *
 * The counter, which nodes take in blocks, makes ids unique within a cluster. The time and the hash
 * keep them apart from the ids that a restore brings from another cluster, whose counter is unknown
 * here. The time also makes new ids greater than expired ones, which lets a partition insist that a
 * new producer begins at sequence 0 (model/topic/producers.c). */
#include "base/hash.h"
#include "frontend/kafka/records/records_internal.h"

#define YEAR_2020_S 1577836800u
/* The low half repeats after four million blocks, which no cluster hands out in this time. */
#define BLOCK_LIFETIME (300 * NANOS_SEC)
#define WARN_EVERY     (60 * NANOS_SEC)

static void refuse(struct kafka_call *call, enum kafka_error error)
{
    struct kafka_init_producer_id_response *response = call->response;

    response->error_code = (i16)error;
    response->producer_epoch = -1;
}

static void give_id(struct kafka_call *call, u64 number)
{
    struct kafka_init_producer_id_response *response = call->response;
    const struct core *map = kafka_map(call->frontend);
    u64 now_s = env_wall_us(call->frontend->self->env) / 1000000;

    if (!map) {
        refuse(call, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
        return;
    }
    const struct core_uuid *cluster = &core_cluster(map)->uuid;
    u64 high = (now_s - u64_min(now_s, YEAR_2020_S)) & INT32_MAX;
    u32 low = (u32)(number + hash64(cluster->bytes, sizeof cluster->bytes));
    response->producer_id = (i64)(high << 32 | low);
}

static void on_block(struct kafka_call *call, void *context, const struct wish_answer *a)
{
    struct kafka_producer_ids *ids = context;

    if (!a->reply || a->reply->status != CORE_OK || a->reply->result.len != sizeof(u64)) {
        refuse(call, KAFKA_COORDINATOR_LOAD_IN_PROGRESS); /* clients try again */
        return;
    }
    ids->next = get_u64(a->reply->result.at);
    ids->end = ids->next + CORE_ID_BLOCK;
    ids->expires_at = call->began_at + BLOCK_LIFETIME;
    give_id(call, ids->next++);
}

/* Clients retry most errors until they time out, but all of them give up at this one. The response
 * has no field for a sentence, so the log has it. */
static void refuse_transactions(struct kafka_call *call)
{
    struct kafka_frontend *f = call->frontend;

    refuse(call, KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    if (f->self->now < f->producer_ids->warn_at) return;
    f->producer_ids->warn_at = f->self->now + WARN_EVERY;
    env_log(f->self->env, LOG_WARN,
            "the Kafka client at %s is refused: transactions are not supported, so a producer must "
            "not set transactional.id",
            call->conn->peer);
}

/* A producer that names its present id to raise the epoch gets a new id, as from Kafka. */
void kafka_handle_init_producer_id(struct kafka_call *call)
{
    const struct kafka_init_producer_id_request *request = call->request;
    struct kafka_producer_ids *ids = call->frontend->producer_ids;
    struct core_command take = {.op = CORE_ID_BLOCK_TAKE, .kind = CORE_IDS_PRODUCER};

    if (request->transactional_id.at)
        refuse_transactions(call);
    else if (!kafka_authorize_idempotence(call))
        refuse(call, KAFKA_CLUSTER_AUTHORIZATION_FAILED);
    else if (ids->next < ids->end && call->frontend->self->now < ids->expires_at)
        give_id(call, ids->next++);
    else
        kafka_change_map(call, &take, on_block, ids);
    kafka_then(call, kafka_respond);
}
