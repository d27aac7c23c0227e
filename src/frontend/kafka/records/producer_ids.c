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
#include "frontend/kafka/transactions/transactions.h"

#define YEAR_2020_S 1577836800u
/* The low half repeats after four million blocks, which no cluster hands out in this time. */
#define BLOCK_LIFETIME (300 * NANOS_SEC)

static i64 id_of(struct kafka_frontend *f, u64 number)
{
    const struct core *map = kafka_map(f);
    u64 now_s = env_wall_us(f->self->env) / 1000000;

    if (!map) return -1;
    const struct core_uuid *cluster = &core_cluster(map)->uuid;
    u64 high = (now_s - u64_min(now_s, YEAR_2020_S)) & INT32_MAX;
    u32 low = (u32)(number + hash64(cluster->bytes, sizeof cluster->bytes));
    return (i64)(high << 32 | low);
}

bool kafka_producer_may_predate(i64 id, u64 unix_s)
{
    enum { CLOCK_SKEW_S = 60 };

    return id >= 0 && ((u64)id >> 32) + YEAR_2020_S <= unix_s + CLOCK_SKEW_S;
}

static void on_block(struct kafka_call *call, void *context, const struct wish_answer *a)
{
    struct kafka_producer_ids *ids = call->frontend->producer_ids;
    kafka_producer_id_fn *done = context;

    if (!a->reply || a->reply->status != CORE_OK || a->reply->result.len != sizeof(u64)) {
        (*done)(call, -1);
        return;
    }
    ids->next = get_u64(a->reply->result.at);
    ids->end = ids->next + CORE_ID_BLOCK;
    ids->expires_at = call->began_at + BLOCK_LIFETIME;
    (*done)(call, id_of(call->frontend, ids->next++));
}

void kafka_take_producer_id(struct kafka_call *call, kafka_producer_id_fn done)
{
    struct kafka_producer_ids *ids = call->frontend->producer_ids;
    struct core_command take = {.op = CORE_ID_BLOCK_TAKE, .kind = CORE_IDS_PRODUCER};

    if (ids->next < ids->end && call->frontend->self->now < ids->expires_at) {
        done(call, id_of(call->frontend, ids->next++));
        return;
    }
    kafka_producer_id_fn *kept = kafka_alloc(call, 1, sizeof *kept);
    *kept = done;
    kafka_change_map(call, &take, on_block, kept);
}

static void respond(struct kafka_call *call, enum kafka_error error, i64 id)
{
    struct kafka_init_producer_id_response *response = call->response;

    response->error_code = (i16)error;
    response->producer_id = id;
    response->producer_epoch = error ? -1 : 0;
    kafka_respond(call);
}

static void give_id(struct kafka_call *call, i64 id)
{
    respond(call, id < 0 ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : KAFKA_NONE, id);
}

/* An idempotent producer that names its present id to raise the epoch gets a new id, as from Kafka. */
void kafka_handle_init_producer_id(struct kafka_call *call)
{
    const struct kafka_init_producer_id_request *request = call->request;

    if (request->transactional_id.at)
        kafka_init_transactional_producer(call);
    else if (!kafka_authorize_idempotence(call))
        respond(call, KAFKA_CLUSTER_AUTHORIZATION_FAILED, -1);
    else
        kafka_take_producer_id(call, give_id);
}
