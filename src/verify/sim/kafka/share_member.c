/* A member of the share group. It accepts, releases, rejects or forgets its records, pauses beyond their
 * locks, and acknowledges what an earlier connection has fetched. After healing it accepts all. */
#include "verify/sim/kafka/queues.h"
#include "wire/kafka/batch.h"
#include "wire/kafka/messages/share.h"

enum { HELD_MAX = 6, PAUSE_ONE_IN = 25, MOVE_ONE_IN = 25, ACKNOWLEDGE_ONE_IN = 4 };
enum { FORGET, ACCEPT, RELEASE, REJECT };

struct share_member {
    u32 connection; /* of the session. Its number is also the member id */
    i32 epoch;
    u32 held[HELD_MAX], held_count; /* ascending offsets */
    u32 first_ack, ack_count;       /* in the history: those of the pending request */
};

static i8 draw_verdict(struct client *c)
{
    static const i8 verdicts[] = {ACCEPT, ACCEPT, ACCEPT, ACCEPT, RELEASE, RELEASE, REJECT, FORGET};

    if (sim_kafka_of(c)->phase != SIM_KAFKA_RUNNING) return ACCEPT;
    return verdicts[prng_below(&c->chance, ARRAY_LEN(verdicts))];
}

static struct kafka_acknowledgement_batch_array take_acks(struct client *c)
{
    struct share_member *s = c->state;
    struct kafka_acknowledgement_batch_array acks = KAFKA_NEW_ARRAY(
        broker_arena(c), acknowledgement_batch, HELD_MAX);
    i8 *verdicts = mem_arena_alloc(broker_arena(c), HELD_MAX);

    acks.count = 0;
    s->first_ack = sim_queue_of(c)->acks.count;
    for (u32 i = 0; s->epoch && i < s->held_count; i++) {
        if ((verdicts[i] = draw_verdict(c)) == FORGET) continue;
        acks.at[acks.count++] = (struct kafka_acknowledgement_batch){
            s->held[i], s->held[i], {&verdicts[i], 1}};
        if (verdicts[i] != RELEASE)
            KAFKA_HISTORY_ADD(sim_queue_of(c)->acks,
                              (struct kafka_job_ack){s->held[i], .rejects = verdicts[i] == REJECT});
    }
    s->ack_count = sim_queue_of(c)->acks.count - s->first_ack;
    if (s->epoch) s->held_count = 0;
    return acks;
}

static void send_request(struct client *c)
{
    struct share_member *s = c->state;
    struct kafka_share_partition partition = {0, take_acks(c)};
    struct kafka_share_topic topic = {sim_topic_of(c, SIM_JOBS_LOG)->id, {&partition, 1}};
    str member = kafka_printf(broker_arena(c), "m%u", s->connection);

    if (s->epoch && chance_one_in(&c->chance, ACKNOWLEDGE_ONE_IN)) {
        broker_send(c, KAFKA_API_SHARE_ACKNOWLEDGE,
                    broker_version(c, KAFKA_API_SHARE_ACKNOWLEDGE, 0), 0,
                    &(struct kafka_share_acknowledge_request){SIM_SHARE_GROUP, member, s->epoch++,
                                                              .topics = {&topic, 1}});
        return;
    }
    struct kafka_share_fetch_request request = {SIM_SHARE_GROUP, member, s->epoch++,
                                                .topics = {&topic, 1}};
    request.max_wait_ms = (i32)prng_below(&c->chance, 400);
    request.max_bytes = 64 << prng_below(&c->chance, 8);
    request.max_records = (i32)prng_between(&c->chance, 1, HELD_MAX);
    broker_send(c, KAFKA_API_SHARE_FETCH, broker_version(c, KAFKA_API_SHARE_FETCH, 0), 0, &request);
}

static void turn(struct client *c)
{
    struct share_member *s = c->state;
    struct broker_client *b = broker_of(c);
    bool is_running = sim_kafka_of(c)->phase == SIM_KAFKA_RUNNING;

    if (!sim_kafka_of(c)->has_share_group) return;
    if (s->connection != b->connection) s->epoch = 0;
    s->connection = b->connection;
    if (!(b->led_here & BIT(SIM_JOBS_LOG)) ||
        (is_running && chance_one_in(&c->chance, MOVE_ONE_IN)))
        broker_move_to(c, b->leaders[SIM_JOBS_LOG]);
    else if (is_running && s->held_count && chance_one_in(&c->chance, PAUSE_ONE_IN))
        b->paused_until = client_now(c) + prng_below(&c->chance, 2 * SIM_SHARE_LOCK_MS * NANOS_MS);
    else
        send_request(c);
}

/* ---- responses ---- */

/* False: there is one. */
static bool has_no_error(struct client *c, const struct broker_response *r, i16 error)
{
    if (error && !sim_transaction_retries(c, error)) broker_fail(c, r, error);
    return !error;
}

static void note_acks(struct client *c, const struct broker_response *r, i16 error)
{
    const struct share_member *s = c->state;

    if (error != KAFKA_INVALID_RECORD_STATE && !has_no_error(c, r, error)) return;
    for (u32 i = 0; i < s->ack_count; i++) {
        struct kafka_job_ack *ack = &sim_queue_of(c)->acks.at[s->first_ack + i];
        ack->outcome = error ? KAFKA_JOB_REFUSED : KAFKA_JOB_DONE;
        ack->returned = client_now(c);
    }
}

static void note_record(struct client *c, const struct kafka_record *record, const void *context)
{
    const struct broker_response *r = context;
    struct kafka_acquired_records_array ranges =
        ((const struct kafka_share_fetch_response *)r->body)
            ->responses.at->partitions.at->acquired_records;
    struct share_member *s = c->state;

    for (u32 i = 0; i < ranges.count; i++) {
        if (record->offset < ranges.at[i].first_offset || record->offset > ranges.at[i].last_offset)
            continue;
        world_say(c->host->world, c->host, "kafka: m%u gets offset %lld of the jobs, delivery %d",
                  s->connection, (long long)record->offset, ranges.at[i].delivery_count);
        KAFKA_HISTORY_ADD(sim_queue_of(c)->deliveries,
                          (struct kafka_job_delivery){
                              (u32)record->offset, sim_job_named(c, record->value),
                              (u32)ranges.at[i].delivery_count, r->sent_at, client_now(c)});
        if (s->held_count == HELD_MAX)
            world_violation(c->host->world, "kafka: a share fetch exceeds its max_records");
        else
            s->held[s->held_count++] = (u32)record->offset;
    }
}

static void on_fetched(struct client *c, const struct broker_response *r)
{
    const struct kafka_share_fetched_partition *p =
        ((const struct kafka_share_fetch_response *)r->body)->responses.at->partitions.at;
    struct share_member *s = c->state;

    if (p->records.len) s->held_count = 0;
    sim_each_record(c, p->records, note_record, r);
    note_acks(c, r, p->acknowledge_error_code);
    has_no_error(c, r, p->error_code);
}

static void on_response(struct client *c, const struct broker_response *r)
{
    const struct kafka_share_fetch_response *fetched = r->body;
    const struct kafka_share_acknowledge_response *acked = r->body;
    bool is_fetch = r->key == KAFKA_API_SHARE_FETCH;

    if (!has_no_error(c, r, (i16)(is_fetch ? fetched->error_code : acked->error_code)))
        ((struct share_member *)c->state)->epoch = 0;
    else if (is_fetch && fetched->responses.count)
        on_fetched(c, r);
    else if (!is_fetch && acked->responses.count)
        note_acks(c, r, acked->responses.at->partitions.at->error_code);
}

const struct broker_workload broker_share_member = {
    BROKER_WORKLOAD("kafka-share-member", struct share_member, NULL), turn, on_response,
    SIM_QUEUES};
