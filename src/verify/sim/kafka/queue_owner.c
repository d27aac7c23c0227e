/* Creates the topics and the settings of the work queue. In the end it reads all jobs, waits until the
 * group has finished them, and reads the dead letters. */
#include "verify/sim/kafka/queues.h"
#include "wire/kafka/batch.h"
#include "wire/kafka/messages/admin.h"
#include "wire/kafka/messages/share.h"

enum { RESOURCE_TOPIC = 2, RESOURCE_GROUP = 32, OFFSETS_WITH_LAG = 1 };

struct queue_owner {
    bool takes_dead_letters;
    i64 letters_end;
};

u32 sim_job_named(struct client *c, str text)
{
    i64 job;

    if (str_to_i64(text, &job) && (u64)job < sim_queue_of(c)->jobs.count) return (u32)job;
    world_violation(c->host->world, "kafka: nobody has written the job '%.*s'", STR_ARG(text));
    return 0;
}

void sim_each_record(struct client *c, str batches, sim_record_fn fn, const void *context)
{
    struct kafka_records records;
    struct kafka_record r;
    struct kafka_batch batch;
    struct buf scratch = {0};
    bool is_valid = true;

    while (batches.len && is_valid) {
        is_valid = !kafka_batch_next(&batches, &batch) && kafka_batch_crc_is_valid(&batch) &&
                   !kafka_records_open(&batch, KAFKA_RECORDS_BYTES_MAX, &scratch, &records);
        while (is_valid && kafka_records_next(&records, &r)) fn(c, &r, context);
    }
    if (!is_valid) world_violation(c->host->world, "kafka: n%u returns a damaged batch", c->node);
    buf_done(&scratch);
}

/* ---- settings ---- */

static void configure(struct client *c, bool is_of_group)
{
    struct mem_arena *arena = broker_arena(c);
    u64 seed = c->host->world->seed;
    struct kafka_incremental_alterable_config topic[] = {
        {.name = STR("errors.deadletterqueue.group.enable"), .value = STR("true")}};
    struct kafka_incremental_alterable_config group[] = {
        {.name = STR("share.auto.offset.reset"), .value = STR("earliest")},
        {.name = STR("share.record.lock.duration.ms"),
         .value = kafka_printf(arena, "%d", SIM_SHARE_LOCK_MS)},
        {.name = STR("share.delivery.count.limit"),
         .value = kafka_printf(arena, "%u", sim_queue_of(c)->deliveries_max)},
        {.name = STR("share.partition.max.record.locks"),
         .value = seed % 3 ? STR("8") : STR("500")},
        {.name = STR("errors.deadletterqueue.topic.name"), .value = STR("failed")},
        {.name = STR("errors.deadletterqueue.copy.record.enable"),
         .value = seed % 2 ? STR("true") : STR("false")}};
    struct kafka_incremental_alter_configs_resource resources[] = {
        {RESOURCE_TOPIC, STR("failed"), {topic, ARRAY_LEN(topic)}},
        {RESOURCE_GROUP, SIM_SHARE_GROUP, {group, ARRAY_LEN(group)}}};

    broker_send(c, KAFKA_API_INCREMENTAL_ALTER_CONFIGS,
                broker_version(c, KAFKA_API_INCREMENTAL_ALTER_CONFIGS, 0), is_of_group,
                &(struct kafka_incremental_alter_configs_request){
                    .resources = {&resources[is_of_group], 1}});
}

static void on_configured(struct client *c, const struct broker_response *r)
{
    struct queue_owner *s = c->state;
    i16 error = ((const struct kafka_incremental_alter_configs_response *)r->body)
                    ->responses.at->error_code;

    *(r->tag ? &sim_kafka_of(c)->has_share_group : &s->takes_dead_letters) = !error;
    if (r->tag && error == KAFKA_INVALID_CONFIG)
        broker_move_to(c, 0); /* this node's map lacks the topic's setting */
    else if (error && !sim_transaction_retries(c, error))
        sim_on_cluster_changed(c, r, error);
}

/* ---- the last reads ---- */

static void fetch(struct client *c, u32 log, i64 offset)
{
    struct kafka_fetch_request *request = KAFKA_NEW(broker_arena(c), fetch_request);

    if (!(broker_of(c)->led_here & BIT(log))) {
        broker_move_to(c, broker_of(c)->leaders[log]);
        return;
    }
    request->topics = KAFKA_NEW_ARRAY(broker_arena(c), fetch_topic, 1);
    struct kafka_fetch_topic *t = request->topics.at;
    t->topic = sim_topic_of(c, log)->name;
    t->topic_id = sim_topic_of(c, log)->id;
    t->partitions = KAFKA_NEW_ARRAY(broker_arena(c), fetch_partition, 1);
    t->partitions.at->fetch_offset = offset;
    t->partitions.at->partition_max_bytes = MIB;
    broker_send(c, KAFKA_API_FETCH, broker_version(c, KAFKA_API_FETCH, 0), log, request);
}

static void note_job(struct client *c, const struct kafka_record *r, const void *context)
{
    (void)context;
    if (r->offset != sim_queue_of(c)->stored.count)
        world_violation(c->host->world, "kafka: the offsets of the jobs have a gap");
    KAFKA_HISTORY_ADD(sim_queue_of(c)->stored,
                      (struct kafka_job_place){sim_job_named(c, r->value)});
}

static void note_letter(struct client *c, const struct kafka_record *r, const void *context)
{
    str headers = r->headers, name, value;
    i64 offset = -1;

    (void)context;
    while (kafka_header_next(&headers, &name, &value))
        if (str_equal(name, STR("__dlq.errors.offset"))) (void)str_to_i64(value, &offset);
    if (offset < 0) world_violation(c->host->world, "kafka: a dead letter names no offset");
    u32 job = r->value.at ? sim_job_named(c, r->value) : KAFKA_NO_INDEX;
    KAFKA_HISTORY_ADD(sim_queue_of(c)->letters, (struct kafka_dead_letter){(u32)offset, job});
    ((struct queue_owner *)c->state)->letters_end = r->offset + 1;
}

/* A commit may reach the topic later than its key. */
static bool has_listed_jobs(const struct kafka_queue_history *q)
{
    i64 missing[KAFKA_JOB_KEYS] = {0};

    for (u32 i = 0; i < q->listed.count; i++) missing[q->jobs.at[q->listed.at[i].job].key]++;
    for (u32 i = 0; i < q->stored.count; i++) missing[q->jobs.at[q->stored.at[i].job].key]--;
    for (u32 key = 0; key < KAFKA_JOB_KEYS; key++)
        if (missing[key] > 0) return false;
    return true;
}

static void on_fetched(struct client *c, const struct broker_response *r)
{
    const struct kafka_fetch_response *response = r->body;
    const struct kafka_partition_data *data = response->responses.at->partitions.at;
    struct sim_kafka *k = sim_kafka_of(c);
    const struct queue_owner *s = c->state;

    if (data->error_code) {
        if (!broker_retries(c, data->error_code)) broker_fail(c, r, data->error_code);
    } else if (r->tag == SIM_JOBS_LOG) {
        sim_each_record(c, data->records, note_job, NULL);
        k->progress.has_read_jobs = has_listed_jobs(&k->history.queue);
    } else {
        sim_each_record(c, data->records, note_letter, NULL);
        k->history.queue.is_complete = s->letters_end >= data->high_watermark;
    }
}

static void describe_queue(struct client *c)
{
    struct kafka_wanted_share_topic topic = {STR("jobs"), {&(i32){0}, 1}};
    struct kafka_wanted_share_group group = {SIM_SHARE_GROUP, {&topic, 1}};

    broker_send(c, KAFKA_API_DESCRIBE_SHARE_GROUP_OFFSETS, OFFSETS_WITH_LAG, 0,
                &(struct kafka_describe_share_group_offsets_request){{&group, 1}});
}

static void on_described(struct client *c, const struct broker_response *r)
{
    const struct kafka_share_group_offsets *g =
        ((const struct kafka_describe_share_group_offsets_response *)r->body)->groups.at;
    struct sim_kafka *k = sim_kafka_of(c);

    if (!g->error_code)
        k->progress.is_queue_empty = !g->topics.at->partitions.at->lag &&
                                     g->topics.at->partitions.at->start_offset >=
                                         k->history.queue.stored.count;
    else if (!sim_transaction_retries(c, g->error_code))
        broker_fail(c, r, g->error_code);
}

/* ---- the workload ---- */

static void turn(struct client *c)
{
    const struct sim_kafka *k = sim_kafka_of(c);
    const struct queue_owner *s = c->state;
    kafka_log_set missing = (BIT(SIM_JOBS_LOG) | BIT(SIM_FAILED_LOG)) & ~broker_of(c)->known;

    if (missing)
        sim_create_topic(c, sim_first_log(missing), 1);
    else if (!k->has_share_group)
        configure(c, s->takes_dead_letters);
    else if (k->progress.job_keys_read != SIM_ALL_JOB_KEYS || k->history.queue.is_complete)
        return;
    else if (!k->progress.has_read_jobs)
        fetch(c, SIM_JOBS_LOG, k->history.queue.stored.count);
    else if (!k->progress.is_queue_empty)
        describe_queue(c);
    else
        fetch(c, SIM_FAILED_LOG, s->letters_end);
}

static void on_response(struct client *c, const struct broker_response *r)
{
    const struct kafka_create_topics_response *created = r->body;

    switch (r->key) {
    case KAFKA_API_CREATE_TOPICS:
        sim_on_cluster_changed(c, r, created->topics.at->error_code);
        break;
    case KAFKA_API_INCREMENTAL_ALTER_CONFIGS: on_configured(c, r); break;
    case KAFKA_API_FETCH: on_fetched(c, r); break;
    default: on_described(c, r); break;
    }
}

const struct broker_workload broker_queue_owner = {
    BROKER_WORKLOAD("kafka-queue-owner", struct queue_owner, NULL), turn, on_response, SIM_QUEUES};
