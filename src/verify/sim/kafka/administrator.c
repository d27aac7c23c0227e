/* The administrator configures the cluster, creates the topics and adds partitions. Meanwhile it
 * asks for offsets, and deletes records. */
#include "verify/sim/kafka/broker_client.h"
#include "wire/kafka/messages/admin.h"

#define ADMIN_TIMEOUT_MS 2000

enum { RESOURCE_BROKER = 4, LATEST = -1, EARLIEST = -2, CONFIGS_MAX = 8 };
enum { LIST_WITH_EPOCH = 4 };
enum { GROW_ONE_IN = 20, DELETE_ONE_IN = 8, MOVE_ONE_IN = 6, OLD_EPOCH_ONE_IN = 8 };

struct administrator {
    u32 log;         /* of the requests of this turn */
    nanos timestamp; /* of the search */
};

enum list_tag { LIST_END, LIST_START, LIST_BY_TIME, LIST_IN_OLD_EPOCH };

/* ---- settings and topics ---- */

static void configure_cluster(struct client *c)
{
    struct kafka_incremental_alterable_config configs[] = {
        {.name = STR("group.min.session.timeout.ms"), .value = STR("1000")},
        {.name = STR("group.initial.rebalance.delay.ms"), .value = STR("100")},
        {.name = STR("group.consumer.heartbeat.interval.ms"), .value = STR("200")},
        {.name = STR("group.consumer.session.timeout.ms"),
         .value = kafka_printf(broker_arena(c), "%d", SIM_MEMBER_TIMEOUT_MS)}};
    struct kafka_incremental_alter_configs_resource cluster = {
        RESOURCE_BROKER, STR(""), {configs, ARRAY_LEN(configs)}};
    const struct kafka_incremental_alter_configs_request request = {.resources = {&cluster, 1}};

    broker_send(c, KAFKA_API_INCREMENTAL_ALTER_CONFIGS,
                broker_version(c, KAFKA_API_INCREMENTAL_ALTER_CONFIGS, 0), 0, &request);
}

static void add_config(struct kafka_creatable_topic *t, const char *name, str value)
{
    assert(t->configs.count < CONFIGS_MAX);
    t->configs.at[t->configs.count++] = (struct kafka_creatable_topic_config){str_of(name), value};
}

static str limit_text(struct client *c, u64 limit)
{
    return limit ? kafka_printf(broker_arena(c), "%llu", (unsigned long long)limit) : STR("-1");
}

void sim_create_topic(struct client *c, u32 log, u32 partitions)
{
    const struct sim_kafka *k = sim_kafka_of(c);
    const struct kafka_log_rules *rules = &k->history.logs[log];
    struct kafka_creatable_topic t = {.name = sim_topic_of(c, log)->name,
                                      .num_partitions = (i32)partitions,
                                      .replication_factor = (i16)k->replicas};
    const struct kafka_create_topics_request request = {{&t, 1}, .timeout_ms = ADMIN_TIMEOUT_MS};

    t.configs = KAFKA_NEW_ARRAY(broker_arena(c), creatable_topic_config, CONFIGS_MAX);
    t.configs.count = 0;
    add_config(&t, "segment.bytes", limit_text(c, KIB << prng_below(&c->chance, 7)));
    add_config(&t, "segment.ms", limit_text(c, prng_between(&c->chance, 300, 5000)));
    /* The operator sets a retention that waits for groups: sim_kafka_operate. */
    add_config(&t, "retention.ms",
               limit_text(c, rules->retains_for ? 0 : rules->retention / NANOS_MS));
    add_config(&t, "retention.bytes", limit_text(c, rules->retention_bytes));
    if (rules->compacts) {
        add_config(&t, "cleanup.policy", STR("compact"));
        add_config(&t, "delete.retention.ms", limit_text(c, rules->delete_retention / NANOS_MS));
        add_config(&t, "min.cleanable.dirty.ratio",
                   chance_one_in(&c->chance, 2) ? STR("0.05") : STR("0.3"));
    }
    broker_send(c, KAFKA_API_CREATE_TOPICS, broker_version(c, KAFKA_API_CREATE_TOPICS, 0), 0,
                &request);
}

static void add_partition(struct client *c, u32 log)
{
    struct kafka_create_partitions_topic t = {.name = sim_topic_of(c, log)->name,
                                              .count = sim_partition_of(log) + 1};
    const struct kafka_create_partitions_request request = {{&t, 1},
                                                            .timeout_ms = ADMIN_TIMEOUT_MS};

    broker_send(c, KAFKA_API_CREATE_PARTITIONS, broker_version(c, KAFKA_API_CREATE_PARTITIONS, 0),
                0, &request);
}

/* False: no change is due. */
static bool change_cluster(struct client *c)
{
    struct sim_kafka *k = sim_kafka_of(c);
    kafka_log_set missing = sim_kafka_all_logs(k) & ~broker_of(c)->known;

    k->is_complete |= k->is_configured && !missing;
    if (!k->is_configured) {
        configure_cluster(c);
        return true;
    }
    SIM_EACH_LOG(log, missing)
    if (sim_partition_of(log) == 0) sim_create_topic(c, log, 1);
    if (!c->pending_count && missing &&
        (k->phase != SIM_KAFKA_RUNNING || chance_one_in(&c->chance, GROW_ONE_IN)))
        add_partition(c, broker_any_log(c, missing));
    return c->pending_count;
}

/* The metadata may be old, and an earlier attempt may have succeeded. */
void sim_on_cluster_changed(struct client *c, const struct broker_response *r, i16 error)
{
    world_say(c->host->world, c->host, "kafka: %s at n%u: %s", kafka_schema_of(r->key)->name,
              c->node, kafka_error_name(error));
    broker_of(c)->stage = BROKER_NEEDS_METADATA;
    if (!error || error == KAFKA_TOPIC_ALREADY_EXISTS || error == KAFKA_INVALID_PARTITIONS) return;
    if (error != KAFKA_NOT_CONTROLLER && error != KAFKA_INVALID_REPLICATION_FACTOR &&
        !broker_retries(c, error))
        broker_fail(c, r, error);
    broker_move_to(c, 0);
}

/* ---- offsets ---- */

static void list_offset(struct client *c, enum list_tag tag, i64 timestamp)
{
    u32 log = ((const struct administrator *)c->state)->log;
    bool is_old = tag == LIST_IN_OLD_EPOCH;
    i32 epoch = is_old ? broker_of(c)->leader_epochs[log] - 1 : -1;
    struct kafka_list_offsets_partition p = {sim_partition_of(log), epoch, timestamp};
    struct kafka_list_offsets_topic t = {sim_topic_of(c, log)->name, {&p, 1}};
    const struct kafka_list_offsets_request request = {
        .replica_id = -1, .topics = {&t, 1}, .timeout_ms = ADMIN_TIMEOUT_MS};

    broker_send(c, KAFKA_API_LIST_OFFSETS,
                broker_version(c, KAFKA_API_LIST_OFFSETS, is_old ? LIST_WITH_EPOCH : 0), tag,
                &request);
}

static void on_listed(struct client *c, const struct broker_response *r)
{
    const struct administrator *a = c->state;
    struct sim_kafka *k = sim_kafka_of(c);
    const struct kafka_list_offsets_partition_response *p =
        ((const struct kafka_list_offsets_response *)r->body)->topics.at->partitions.at;

    world_say(c->host->world, c->host, "kafka: list offset %u of %s at n%u: %s, %lld", r->tag,
              k->history.logs[a->log].name, c->node, kafka_error_name(p->error_code),
              (long long)p->offset);
    if (p->error_code) {
        if (!broker_retries(c, p->error_code)) broker_fail(c, r, p->error_code);
    } else if (r->tag == LIST_IN_OLD_EPOCH) {
        world_violation(c->host->world, "kafka: %s: n%u serves a leader epoch older than its own",
                        k->history.logs[a->log].name, c->node);
    } else if (r->tag == LIST_BY_TIME) {
        KAFKA_HISTORY_ADD(k->history.searches,
                          (struct kafka_time_search){a->log, a->timestamp, p->offset, true,
                                                     r->sent_at, client_now(c)});
        list_offset(c, LIST_START, EARLIEST); /* the checker needs it to judge the search */
    } else {
        broker_note_bounds(c, (struct kafka_bounds){.log = a->log,
                                                    .start = r->tag == LIST_START ? p->offset : -1,
                                                    .end = r->tag == LIST_END ? p->offset : -1,
                                                    .is_current = true,
                                                    .invoked = r->sent_at});
        if (r->tag == LIST_END && k->phase == SIM_KAFKA_READING) k->progress.listed |= BIT(a->log);
    }
}

static void delete_records(struct client *c, u32 log)
{
    struct sim_kafka *k = sim_kafka_of(c);
    i64 before = k->start[log] +
                 (i64)prng_below(&c->chance, (u64)(k->end[log] - k->start[log]) / 2);
    struct kafka_delete_records_partition p = {sim_partition_of(log), before};
    struct kafka_delete_records_topic t = {sim_topic_of(c, log)->name, {&p, 1}};
    const struct kafka_delete_records_request request = {{&t, 1}, ADMIN_TIMEOUT_MS};

    u32 deletion = KAFKA_HISTORY_ADD(k->history.deletions,
                                     (struct kafka_deletion){log, before, client_now(c)});
    broker_send(c, KAFKA_API_DELETE_RECORDS, broker_version(c, KAFKA_API_DELETE_RECORDS, 0),
                deletion, &request);
}

static void on_deleted(struct client *c, const struct broker_response *r)
{
    const struct kafka_deletion *d = &sim_kafka_of(c)->history.deletions.at[r->tag];
    const struct kafka_delete_records_partition_result *p =
        ((const struct kafka_delete_records_response *)r->body)->topics.at->partitions.at;

    if (p->error_code ? !broker_retries(c, p->error_code) : p->low_watermark < d->before)
        broker_fail(c, r, p->error_code);
    if (!p->error_code)
        broker_note_bounds(c, (struct kafka_bounds){d->log, p->low_watermark, .end = -1});
}

/* ---- the workload ---- */

static void turn(struct client *c)
{
    struct administrator *a = c->state;
    const struct sim_kafka *k = sim_kafka_of(c);
    const struct broker_client *b = broker_of(c);
    kafka_log_set wanted = b->known & ~k->progress.listed;

    if (change_cluster(c) || !wanted) return;
    if (!(wanted & b->led_here) || chance_one_in(&c->chance, MOVE_ONE_IN)) {
        broker_move_to(c, b->leaders[broker_any_log(c, wanted)]);
        return;
    }
    a->log = broker_any_log(c, wanted & b->led_here);
    a->timestamp =
        prng_between(&c->chance, client_now(c) / NANOS_MS / 2, client_now(c) / NANOS_MS) * NANOS_MS;
    list_offset(c, LIST_END, LATEST);
    list_offset(c, LIST_BY_TIME, sim_timestamp_ms(a->timestamp));
    if (b->leader_epochs[a->log] > 0 && chance_one_in(&c->chance, OLD_EPOCH_ONE_IN))
        list_offset(c, LIST_IN_OLD_EPOCH, LATEST);
    if (k->phase == SIM_KAFKA_RUNNING && !k->history.logs[a->log].compacts &&
        k->end[a->log] > k->start[a->log] + 1 && chance_one_in(&c->chance, DELETE_ONE_IN))
        delete_records(c, a->log);
}

static void on_response(struct client *c, const struct broker_response *r)
{
    const struct kafka_incremental_alter_configs_response *configured = r->body;
    const struct kafka_create_topics_response *created = r->body;
    const struct kafka_create_partitions_response *grown = r->body;

    switch (r->key) {
    case KAFKA_API_INCREMENTAL_ALTER_CONFIGS:
        sim_kafka_of(c)->is_configured = !configured->responses.at->error_code;
        sim_on_cluster_changed(c, r, configured->responses.at->error_code);
        break;
    case KAFKA_API_CREATE_TOPICS:
        sim_on_cluster_changed(c, r, created->topics.at->error_code);
        break;
    case KAFKA_API_CREATE_PARTITIONS:
        sim_on_cluster_changed(c, r, grown->results.at->error_code);
        break;
    case KAFKA_API_DELETE_RECORDS: on_deleted(c, r); break;
    default: on_listed(c, r); break;
    }
}

const struct broker_workload broker_administrator = {
    BROKER_WORKLOAD("kafka-administrator", struct administrator, NULL), turn, on_response};
