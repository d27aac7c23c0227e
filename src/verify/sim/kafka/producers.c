/* Producers. Both kinds have up to five requests in flight, each with batches of several logs. */
#include "verify/sim/kafka/broker_client.h"
#include "verify/sim/swarm/swarm.h"

enum {
    IN_FLIGHT_MAX = 5,
    MOVE_ONE_IN = 12,
    STALE_LEADER_ONE_IN = 10, /* turns that also send to logs which this broker does not lead */
    NEW_IDENTITY_ONE_IN = 25,
    SKIP_FIRST_ONE_IN = 10,
    REPEAT_ONE_IN = 8,
    ONE_WAY_ONE_IN = 30,
};

struct queued_batch {
    u32 batch;
    i32 sequence;
    bool is_acked;
    bool is_zombie; /* of an earlier epoch; it is sent once */
    bool must_send;
};

struct log_queue {
    struct queued_batch batches[IN_FLIGHT_MAX]; /* request i carries batches[i] */
    u32 count;
    u32 previous; /* the latest batch, plus 1; 0: none */
    i32 next_sequence;
    struct {
        u32 previous; /* as above, of the epoch before */
        i32 next_sequence;
    } old;
};

struct producer {
    bool has_id;
    i64 id;
    i32 epoch;
    struct log_queue logs[SIM_LOGS];
};

/* ---- Produce ---- */

static void send_request(struct client *c, kafka_log_set logs, u32 place, i16 acks)
{
    const struct producer *p = c->state;
    struct kafka_produce_request request = {.acks = acks, .timeout_ms = 3000};
    i16 version = broker_version(c, KAFKA_API_PRODUCE, 0);

    request.topic_data = KAFKA_NEW_ARRAY(broker_arena(c), topic_produce_data, SIM_LOGS);
    request.topic_data.count = 0;
    SIM_EACH_LOG(log, logs)
    {
        const struct queued_batch *q = &p->logs[log].batches[place];
        if (place >= p->logs[log].count || !q->must_send) continue;
        struct kafka_topic_produce_data *t = &request.topic_data.at[request.topic_data.count++];
        t->name = sim_topic_of(c, log)->name;
        t->topic_id = sim_topic_of(c, log)->id;
        t->partition_data = KAFKA_NEW_ARRAY(broker_arena(c), partition_produce_data, 1);
        t->partition_data.at->index = sim_partition_of(log);
        t->partition_data.at->records = sim_batch_encode(c, q->batch, q->sequence);
    }
    if (!request.topic_data.count) return;
    if (acks)
        broker_send(c, KAFKA_API_PRODUCE, version, place, &request);
    else
        broker_send_one_way(c, KAFKA_API_PRODUCE, version, &request);
}

/* The logs that get new batches in this turn. */
static kafka_log_set choose_logs(struct client *c)
{
    const struct sim_kafka *k = sim_kafka_of(c);
    const struct broker_client *b = broker_of(c);

    if (k->phase != SIM_KAFKA_RUNNING) return b->led_here & ~k->progress.written;
    if (chance_one_in(&c->chance, STALE_LEADER_ONE_IN)) return b->known;
    return b->led_here;
}

static bool may_refuse(const struct producer *p, u32 log, u32 place, i16 error)
{
    const struct log_queue *queue = &p->logs[log];

    if (queue->batches[place].is_zombie) return error == KAFKA_INVALID_PRODUCER_EPOCH;
    for (u32 i = 0; i < place && p->has_id; i++)
        if (!queue->batches[i].is_acked)
            return error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER ||
                   error == KAFKA_UNKNOWN_PRODUCER_ID;
    return false;
}

static void on_partition(struct client *c, const struct broker_response *r, u32 log,
                         const struct kafka_partition_produce_response *result)
{
    struct producer *p = c->state;
    struct sim_kafka *k = sim_kafka_of(c);
    struct queued_batch *q = &p->logs[log].batches[r->tag];
    i16 error = result->error_code;

    world_say(c->host->world, c->host, "kafka: batch %u to %s at n%u: %s, offset %lld", q->batch,
              k->history.logs[log].name, c->node, kafka_error_name(error),
              (long long)result->base_offset);
    if (error) {
        k->history.batches.at[q->batch].refusals += error != KAFKA_REQUEST_TIMED_OUT;
        if (result->base_offset != -1 ||
            !(broker_retries(c, error) || may_refuse(p, log, r->tag, error)))
            broker_fail(c, r, error);
        return;
    }
    KAFKA_HISTORY_ADD(k->history.acks,
                      (struct kafka_ack){q->batch, result->base_offset, client_now(c)});
    broker_note_bounds(c, (struct kafka_bounds){log, result->log_start_offset, .end = -1});
    k->unanswered_batches -= p->has_id && !q->is_acked && !q->is_zombie;
    q->is_acked = true;
    if (k->phase != SIM_KAFKA_RUNNING) k->progress.written |= BIT(log);
    swarm_reach(c->host->world, FEATURE_KAFKA);
}

static void on_produce(struct client *c, const struct broker_response *r)
{
    const struct kafka_produce_response *response = r->body;

    for (u32 i = 0; i < response->responses.count; i++) {
        const struct kafka_topic_produce_response *t = &response->responses.at[i];
        for (u32 k = 0; k < t->partition_responses.count; k++) {
            const struct kafka_partition_produce_response *result = &t->partition_responses.at[k];
            on_partition(c, r, broker_log_named(c, t->name, t->topic_id, result->index), result);
        }
    }
}

static void enqueue(struct client *c, u32 log)
{
    struct producer *p = c->state;
    struct log_queue *queue = &p->logs[log];
    u32 batch = sim_batch_new(
        c, (struct kafka_sent_batch){.log = log,
                                     .previous = queue->previous - 1,
                                     .producer_id = p->has_id ? p->id : -1,
                                     .producer_epoch = p->has_id ? p->epoch : -1});

    queue->batches[queue->count++] = (struct queued_batch){
        batch, p->has_id ? queue->next_sequence : -1, .must_send = true};
    queue->previous = batch + 1;
    queue->next_sequence += (i32)sim_kafka_of(c)->history.batches.at[batch].record_count;
    sim_kafka_of(c)->unanswered_batches += p->has_id;
}

static void fill_queue(struct client *c, u32 log)
{
    struct producer *p = c->state;
    u64 count = chance_one_in(&c->chance, 3) ? prng_between(&c->chance, 2, IN_FLIGHT_MAX) : 1;

    for (p->logs[log].count = 0; count; count--) enqueue(c, log);
}

/* Goes to a leader of `wanted` when there is no work here, and sometimes without a reason. */
static bool moves(struct client *c, kafka_log_set wanted)
{
    const struct sim_kafka *k = sim_kafka_of(c);
    const struct broker_client *b = broker_of(c);

    if (!wanted) wanted = k->phase == SIM_KAFKA_RUNNING ? b->known : ~k->progress.written;
    wanted &= b->known;
    if (wanted & b->led_here && !chance_one_in(&c->chance, MOVE_ONE_IN)) return false;
    if (wanted)
        broker_move_to(c, b->leaders[broker_any_log(c, wanted)]);
    else if (chance_one_in(&c->chance, MOVE_ONE_IN))
        broker_move_to(c, 0);
    return true;
}

/* ---- without idempotence: each batch is sent once ---- */

static void plain_turn(struct client *c)
{
    if (moves(c, 0)) return;
    kafka_log_set logs = choose_logs(c);
    bool is_one_way = sim_kafka_of(c)->phase == SIM_KAFKA_RUNNING &&
                      chance_one_in(&c->chance, ONE_WAY_ONE_IN);
    i16 acks = (i16)(is_one_way ? 0 : chance_one_in(&c->chance, 2) ? 1 : -1);

    SIM_EACH_LOG(log, logs) fill_queue(c, log);
    for (u32 place = 0; place < IN_FLIGHT_MAX; place++) send_request(c, logs, place, acks);
}

static void plain_lost(struct client *c) { *(struct producer *)c->state = (struct producer){0}; }

const struct broker_workload broker_plain_producer = {
    BROKER_WORKLOAD("kafka-producer", struct producer, plain_lost), plain_turn, on_produce};

/* ---- with idempotence: a batch is sent until it is acknowledged, and sometimes after that ---- */

static kafka_log_set unanswered_logs(const struct producer *p)
{
    kafka_log_set logs = 0;

    for (u32 log = 0; log < SIM_LOGS; log++)
        for (u32 i = 0; i < p->logs[log].count; i++)
            if (!p->logs[log].batches[i].is_acked && !p->logs[log].batches[i].is_zombie)
                logs |= BIT(log);
    return logs;
}

/* A new epoch as in KIP-360, or a new id. */
static void change_identity(struct client *c)
{
    struct producer *p = c->state;

    if (chance_one_in(&c->chance, 2)) {
        *p = (struct producer){0};
        return;
    }
    p->epoch++;
    for (struct log_queue *q = p->logs; q < p->logs + SIM_LOGS; q++)
        *q = (struct log_queue){.old = {q->previous, q->next_sequence}};
}

/* The batch that the epoch before would have sent next. The new epoch has reached this log. */
static void enqueue_zombie(struct client *c, u32 log)
{
    struct producer *p = c->state;
    struct log_queue *queue = &p->logs[log];
    u32 batch = sim_batch_new(c, (struct kafka_sent_batch){.log = log,
                                                           .previous = queue->old.previous - 1,
                                                           .producer_id = p->id,
                                                           .producer_epoch = p->epoch - 1});

    queue->batches[0] = (struct queued_batch){batch, queue->old.next_sequence, .is_zombie = true,
                                              .must_send = true};
    queue->count = 1;
    queue->old.previous = 0;
}

static void plan_log(struct client *c, u32 log, bool is_unanswered)
{
    struct log_queue *queue = &((struct producer *)c->state)->logs[log];
    bool repeats = chance_one_in(&c->chance, REPEAT_ONE_IN);

    if (is_unanswered || (repeats && queue->count && !queue->batches[0].is_zombie)) {
        for (u32 i = 0; i < queue->count; i++)
            queue->batches[i].must_send = repeats || !queue->batches[i].is_acked;
    } else if (queue->old.previous && queue->previous) {
        enqueue_zombie(c, log);
    } else {
        fill_queue(c, log);
        /* As if the first was refused on its way: the others must not be stored. */
        if (chance_one_in(&c->chance, SKIP_FIRST_ONE_IN)) queue->batches[0].must_send = false;
    }
}

static void idempotent_turn(struct client *c)
{
    struct producer *p = c->state;
    kafka_log_set unanswered = unanswered_logs(p);

    if (!p->has_id) {
        if (broker_of(c)->known)
            broker_send(c, KAFKA_API_INIT_PRODUCER_ID,
                        broker_version(c, KAFKA_API_INIT_PRODUCER_ID, 0), 0,
                        KAFKA_NEW(broker_arena(c), init_producer_id_request));
        return;
    }
    if (!unanswered && chance_one_in(&c->chance, NEW_IDENTITY_ONE_IN)) {
        change_identity(c);
        return;
    }
    bool is_pressed = sim_kafka_of(c)->phase != SIM_KAFKA_RUNNING || chance_one_in(&c->chance, 4);
    if (moves(c, is_pressed ? unanswered : 0)) return;
    kafka_log_set logs = choose_logs(c) | (unanswered & broker_of(c)->led_here);
    SIM_EACH_LOG(log, logs) plan_log(c, log, unanswered & BIT(log));
    for (u32 place = 0; place < IN_FLIGHT_MAX; place++) send_request(c, logs, place, -1);
}

static void on_producer_id(struct client *c, const struct broker_response *r)
{
    const struct kafka_init_producer_id_response *response = r->body;
    const struct kafka_history *h = &sim_kafka_of(c)->history;

    if (response->error_code) {
        if (response->error_code != KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
            broker_fail(c, r, response->error_code);
        broker_move_to(c, 0);
        return;
    }
    *(struct producer *)c->state = (struct producer){
        .has_id = true, .id = response->producer_id, .epoch = response->producer_epoch};
    for (u32 i = 0; i < h->batches.count; i++)
        if (h->batches.at[i].producer_id == response->producer_id) {
            world_violation(c->host->world, "kafka: the producer id %lld is given out twice",
                            (long long)response->producer_id);
            return;
        }
}

static void idempotent_response(struct client *c, const struct broker_response *r)
{
    (r->key == KAFKA_API_PRODUCE ? on_produce : on_producer_id)(c, r);
}

const struct broker_workload broker_idempotent_producer = {
    BROKER_WORKLOAD("kafka-idempotent-producer", struct producer, NULL), idempotent_turn,
    idempotent_response};
