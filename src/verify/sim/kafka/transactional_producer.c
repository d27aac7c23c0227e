/* Transactional producers. Two clients share each transactional id, and fence each other. Each new
 * instance draws its protocol: KIP-890 with a new epoch for each transaction, or the older one.
 *
 * The older protocol cannot tell a delayed request from one of the next transaction. So such a
 * producer raises its epoch after any request with an unknown outcome. */
#include "verify/sim/kafka/transactions.h"
#include "wire/kafka/batch.h"
#include "wire/kafka/messages/transactions.h"

#define TIMEOUT_MS_MAX 4000u
#define FENCED_PAUSE   (6 * NANOS_SEC) /* at most; the other client works meanwhile */

/* The first versions of KIP-890, and others that matter. */
enum { PRODUCE_NEW = 12, OFFSET_COMMIT_NEW = 5, END_NEW = 5 };
enum { INIT_WITH_ID = 3, ADD_PARTITIONS_OF_BROKERS = 4 };
enum { ABORT_ONE_IN = 4, PAUSE_ONE_IN = 50, RESTART_ONE_IN = 60, LATE_ONE_IN = 8, KEY_WINDOW = 3 };
enum request_tag { CURRENT, LATE };

struct attempt { /* a transaction, as its producer sees it */
    u32 number;  /* in the history, plus 1; 0: none */
    i16 epoch;
    kafka_log_set unwritten, added;
    bool lacks_offset, has_added_group;
    bool commits;
    u32 record; /* that is not acknowledged yet, plus 1; 0: none */
};

struct instance {
    nanos since; /* 0: it has no producer id yet */
    i64 producer_id;
    i16 epoch;
    bool is_new_protocol, needs_epoch;
    struct attempt now, former;
    i32 sequences[SIM_LOGS], former_sequences[SIM_LOGS]; /* of the next batch */
};

struct transactional_producer {
    u32 number; /* from 1. The first SIM_TRANSACTIONAL_IDS go on after healing */
    u32 sent_record;
    bool awaits_response;
    struct instance is;
};

static struct instance *instance_of(const struct client *c)
{
    return &((struct transactional_producer *)c->state)->is;
}

static u32 id_of(const struct client *c)
{
    return (((const struct transactional_producer *)c->state)->number - 1) % SIM_TRANSACTIONAL_IDS;
}

static str name_of(struct client *c) { return kafka_printf(broker_arena(c), "id%u", id_of(c)); }

static struct kafka_sent_transaction *history_of(struct client *c, const struct attempt *a)
{
    return &sim_kafka_of(c)->history.transactions.at[a->number - 1];
}

static bool is_running(const struct client *c)
{
    return sim_kafka_of(c)->phase == SIM_KAFKA_RUNNING;
}

/* ---- requests ---- */

static void send(struct client *c, enum kafka_api_key key, i16 version, u32 tag, const void *body)
{
    ((struct transactional_producer *)c->state)->awaits_response = true;
    broker_send(c, key, version, tag, body);
}

static i16 version_below(struct client *c, enum kafka_api_key key, i16 end)
{
    return (i16)prng_between(&c->chance, (u64)kafka_schema_of(key)->version_min, (u64)end - 1);
}

static i16 version_of_protocol(struct client *c, enum kafka_api_key key, i16 new_since)
{
    if (instance_of(c)->is_new_protocol) return broker_version(c, key, new_since);
    return version_below(c, key, new_since);
}

static void initialise(struct client *c)
{
    const struct instance *p = instance_of(c);
    u64 timeout_ms = is_running(c) ? TIMEOUT_MS_MAX >> prng_below(&c->chance, 5)
                                   : 2 * TIMEOUT_MS_MAX;
    const struct kafka_init_producer_id_request request = {name_of(c), (i32)timeout_ms,
                                                           p->since ? p->producer_id : -1,
                                                           (i16)(p->since ? p->epoch : -1)};

    send(c, KAFKA_API_INIT_PRODUCER_ID,
         broker_version(c, KAFKA_API_INIT_PRODUCER_ID, p->since ? INIT_WITH_ID : 0), CURRENT,
         &request);
}

static void add_partition(struct client *c, u32 log)
{
    const struct instance *p = instance_of(c);
    i32 partition = sim_partition_of(log);
    struct kafka_add_partitions_to_txn_topic t = {sim_topic_of(c, log)->name, {&partition, 1}};
    const struct kafka_add_partitions_to_txn_request request = {
        .v3_and_below_transactional_id = name_of(c), p->producer_id, p->epoch, {&t, 1}};

    send(c, KAFKA_API_ADD_PARTITIONS_TO_TXN,
         version_below(c, KAFKA_API_ADD_PARTITIONS_TO_TXN, ADD_PARTITIONS_OF_BROKERS), CURRENT,
         &request);
}

static void add_group(struct client *c)
{
    const struct instance *p = instance_of(c);
    const struct kafka_add_offsets_to_txn_request request = {name_of(c), p->producer_id, p->epoch,
                                                             SIM_TRANSACTION_GROUP};

    send(c, KAFKA_API_ADD_OFFSETS_TO_TXN, broker_version(c, KAFKA_API_ADD_OFFSETS_TO_TXN, 0),
         CURRENT, &request);
}

/* A key is written for a while and then never again. */
static u32 new_record(struct client *c, const struct attempt *a, u32 log)
{
    struct sim_kafka *k = sim_kafka_of(c);

    k->first_key[log] += chance_one_in(&c->chance, KEY_WINDOW);
    u32 key = k->first_key[log] + (u32)prng_below(&c->chance, KEY_WINDOW);
    return KAFKA_HISTORY_ADD(k->history.transaction_records,
                             (struct kafka_transaction_record){a->number - 1, log, key, -1});
}

/* The batch has one record, whose value is its number with leading zeros. */
static void produce(struct client *c, u32 tag, i16 epoch, u32 record, i32 sequence)
{
    const struct kafka_transaction_record *r =
        &sim_kafka_of(c)->history.transaction_records.at[record];
    struct kafka_batch_builder builder = {.header = {.attributes = KAFKA_BATCH_TRANSACTIONAL,
                                                     .producer_id = instance_of(c)->producer_id,
                                                     .producer_epoch = epoch,
                                                     .base_sequence = sequence}};
    struct buf batch = {0};

    kafka_batch_add(
        &builder, &(struct kafka_record){.timestamp = sim_timestamp_ms(client_now(c)),
                                         .key = kafka_printf(broker_arena(c), "k%u", r->key),
                                         .value = kafka_printf(broker_arena(c), "%0*u",
                                                               (int)(record * 97 % 500), record)});
    kafka_batch_finish(&builder, &batch);
    struct kafka_partition_produce_data data = {sim_partition_of(r->log), buf_str(&batch)};
    struct kafka_topic_produce_data t = {
        sim_topic_of(c, r->log)->name, sim_topic_of(c, r->log)->id, {&data, 1}};
    ((struct transactional_producer *)c->state)->sent_record = record;
    send(c, KAFKA_API_PRODUCE, version_of_protocol(c, KAFKA_API_PRODUCE, PRODUCE_NEW), tag,
         &(struct kafka_produce_request){name_of(c), -1, 3000, {&t, 1}});
    buf_done(&batch);
}

/* The offset is the number of the transaction. */
static void commit_offset(struct client *c, u32 tag, const struct attempt *a)
{
    u32 log = history_of(c, a)->offset_log;
    struct kafka_txn_offset_commit_request_partition offset = {sim_partition_of(log), a->number - 1,
                                                               .committed_leader_epoch = -1};
    struct kafka_txn_offset_commit_request_topic t = {
        sim_topic_of(c, log)->name, sim_topic_of(c, log)->id, {&offset, 1}};
    const struct kafka_txn_offset_commit_request request = {
        name_of(c), SIM_TRANSACTION_GROUP, instance_of(c)->producer_id, a->epoch,
        -1,         .topics = {&t, 1}};

    send(c, KAFKA_API_TXN_OFFSET_COMMIT,
         version_of_protocol(c, KAFKA_API_TXN_OFFSET_COMMIT, OFFSET_COMMIT_NEW), tag, &request);
}

static void end(struct client *c, u32 tag, const struct attempt *a)
{
    struct kafka_sent_transaction *t = history_of(c, a);
    const struct kafka_end_txn_request request = {name_of(c), instance_of(c)->producer_id, a->epoch,
                                                  a->commits};

    if (a->commits && !t->commit_sends++) t->commit_invoked = client_now(c);
    send(c, KAFKA_API_END_TXN, version_of_protocol(c, KAFKA_API_END_TXN, END_NEW), tag, &request);
}

/* ---- a turn ---- */

static void begin(struct client *c)
{
    struct instance *p = instance_of(c);
    kafka_log_set logs = SIM_TRANSACTION_LOGS;
    struct kafka_sent_transaction t = {.id = id_of(c),
                                       .producer_since = p->since,
                                       .offset_log = SIM_OFFSET_LOG(id_of(c)),
                                       .commit_returned = NANOS_NEVER};

    if (is_running(c)) logs &= (u32)prng_next(&c->chance) | BIT(broker_any_log(c, logs));
    p->now = (struct attempt){1 + KAFKA_HISTORY_ADD(sim_kafka_of(c)->history.transactions, t),
                              p->epoch, .unwritten = logs};
    p->now.lacks_offset = !is_running(c) || chance_one_in(&c->chance, 2);
    p->now.commits = !is_running(c) || !chance_one_in(&c->chance, ABORT_ONE_IN);
}

/* A request of the transaction that has ended. */
static void send_late(struct client *c)
{
    struct instance *p = instance_of(c);
    kafka_log_set here = broker_of(c)->led_here;
    u64 choice = prng_below(&c->chance, 3);

    if (choice == 0 && here) {
        u32 log = broker_any_log(c, here);
        produce(c, LATE, p->former.epoch, new_record(c, &p->former, log),
                p->former_sequences[log]++);
        p->needs_epoch |= !p->is_new_protocol; /* the sequence number is used */
    } else if (choice == 1) {
        commit_offset(c, LATE, &p->former);
    } else {
        end(c, LATE, &p->former);
    }
}

static void write_record(struct client *c)
{
    struct instance *p = instance_of(c);
    struct attempt *a = &p->now;
    const struct broker_client *b = broker_of(c);

    if (!a->record) {
        kafka_log_set here = a->unwritten & b->led_here;
        u32 log = broker_any_log(c, here ? here : a->unwritten);
        a->record = 1 + new_record(c, a, log);
        p->sequences[log]++;
    }
    u32 log = sim_kafka_of(c)->history.transaction_records.at[a->record - 1].log;
    if (!p->is_new_protocol && !(a->added & BIT(log)))
        add_partition(c, log);
    else if (b->led_here & BIT(log))
        produce(c, CURRENT, a->epoch, a->record - 1, p->sequences[log] - 1);
    else
        broker_move_to(c, b->leaders[log]);
}

/* After healing one client of each id commits a transaction. It then leaves one more open, which
 * only its timeout can end. */
static bool rests(struct client *c)
{
    const struct transactional_producer *s = c->state;
    const struct sim_kafka *k = sim_kafka_of(c);

    if (k->phase == SIM_KAFKA_RUNNING) return false;
    return k->phase == SIM_KAFKA_READING || s->number > SIM_TRANSACTIONAL_IDS ||
           (k->progress.transacted & BIT(id_of(c)) && s->is.now.number && !s->is.now.unwritten &&
            !s->is.now.lacks_offset);
}

static void turn(struct client *c)
{
    struct transactional_producer *s = c->state;
    struct instance *p = &s->is;
    struct attempt *a = &p->now;

    if (!s->number) s->number = ++sim_kafka_of(c)->transactional_producers;
    if (broker_of(c)->known != SIM_TRANSACTION_LOGS || rests(c)) return;
    if (is_running(c) && chance_one_in(&c->chance, RESTART_ONE_IN)) *p = (struct instance){0};
    if (is_running(c) && chance_one_in(&c->chance, PAUSE_ONE_IN)) {
        broker_of(c)->paused_until = client_now(c) +
                                     prng_below(&c->chance, TIMEOUT_MS_MAX + 1000) * NANOS_MS;
    } else if (!p->since || (p->needs_epoch && !a->number)) {
        initialise(c);
    } else if (p->former.number && chance_one_in(&c->chance, a->number ? LATE_ONE_IN : 2)) {
        send_late(c);
    } else {
        if (!a->number) begin(c);
        if (!p->is_new_protocol) p->former.number = 0;
        if (a->unwritten)
            write_record(c);
        else if (a->lacks_offset && !p->is_new_protocol && !a->has_added_group)
            add_group(c);
        else if (a->lacks_offset)
            commit_offset(c, CURRENT, a);
        else
            end(c, CURRENT, a);
    }
}

/* ---- responses ---- */

static void set_epoch(struct instance *p, i64 producer_id, i16 epoch)
{
    p->producer_id = producer_id;
    p->epoch = epoch;
    p->needs_epoch = false;
    memset(p->sequences, 0, sizeof p->sequences);
}

static void abort_soon(struct instance *p)
{
    p->now = (struct attempt){p->now.number, .epoch = p->now.epoch};
    p->needs_epoch |= !p->is_new_protocol;
}

/* The producer may give up the batch or the offset, which may then arrive after the marker. */
static void on_doubt(struct client *c)
{
    struct instance *p = instance_of(c);

    p->needs_epoch |= !p->is_new_protocol;
    if ((p->now.unwritten || p->now.lacks_offset) && chance_one_in(&c->chance, 3)) abort_soon(p);
}

static void on_refused(struct client *c, enum kafka_api_key key)
{
    struct instance *p = instance_of(c);

    if (key == KAFKA_API_INIT_PRODUCER_ID) {
        *p = (struct instance){0};
        if (is_running(c))
            broker_of(c)->paused_until = client_now(c) + prng_below(&c->chance, FENCED_PAUSE);
    } else if (key == KAFKA_API_END_TXN) {
        history_of(c, &p->now)->commit_refusals += p->now.commits;
        p->now = (struct attempt){0};
        p->needs_epoch = true;
    } else {
        abort_soon(p);
    }
}

static void on_initialised(struct client *c, const struct broker_response *r)
{
    const struct kafka_init_producer_id_response *response = r->body;
    struct instance *p = instance_of(c);

    if (!p->since) {
        KAFKA_HISTORY_ADD(sim_kafka_of(c)->history.producer_starts,
                          (struct kafka_producer_start){id_of(c), r->sent_at, client_now(c)});
        p->since = client_now(c);
        p->is_new_protocol = chance_one_in(&c->chance, 2);
    }
    set_epoch(p, response->producer_id, response->producer_epoch);
}

static void on_ended(struct client *c, const struct broker_response *r, const struct attempt *a)
{
    const struct kafka_end_txn_response *response = r->body;
    struct kafka_sent_transaction *t = history_of(c, a);
    struct instance *p = instance_of(c);

    if (a->commits) t->commit_returned = u64_min(t->commit_returned, client_now(c));
    if (r->tag == LATE) return;
    if (a->commits && !is_running(c)) sim_kafka_of(c)->progress.transacted |= BIT(id_of(c));
    p->former = p->now;
    p->now = (struct attempt){0};
    mem_copy(p->former_sequences, p->sequences, sizeof p->sequences);
    if (p->is_new_protocol) set_epoch(p, response->producer_id, response->producer_epoch);
}

static void on_accepted(struct client *c, const struct broker_response *r)
{
    struct transactional_producer *s = c->state;
    struct sim_kafka *k = sim_kafka_of(c);
    struct attempt *a = r->tag == LATE ? &s->is.former : &s->is.now;
    struct kafka_transaction_record *records = k->history.transaction_records.at;

    if (r->key == KAFKA_API_INIT_PRODUCER_ID) {
        on_initialised(c, r);
    } else if (r->key == KAFKA_API_END_TXN) {
        on_ended(c, r, a);
    } else if (r->key == KAFKA_API_ADD_PARTITIONS_TO_TXN) {
        a->added |= BIT(records[a->record - 1].log);
    } else if (r->key == KAFKA_API_ADD_OFFSETS_TO_TXN) {
        a->has_added_group = true;
    } else if (r->key == KAFKA_API_TXN_OFFSET_COMMIT) {
        history_of(c, a)->is_offset_acked = true;
        a->lacks_offset = false;
    } else {
        const struct kafka_produce_response *response = r->body;
        struct kafka_transaction_record *record = &records[s->sent_record];
        record->offset = response->responses.at->partition_responses.at->base_offset;
        if (record->offset >= k->end[record->log]) k->end[record->log] = record->offset + 1;
        if (!chance_one_in(&c->chance, 3)) a->unwritten &= ~BIT(record->log);
        a->record = 0;
    }
}

static i16 error_of(const struct broker_response *r)
{
    const struct kafka_init_producer_id_response *initialised = r->body;
    const struct kafka_add_partitions_to_txn_response *partitions = r->body;
    const struct kafka_add_offsets_to_txn_response *group = r->body;
    const struct kafka_txn_offset_commit_response *offsets = r->body;
    const struct kafka_end_txn_response *ended = r->body;
    const struct kafka_produce_response *produced = r->body;

    switch (r->key) {
    case KAFKA_API_INIT_PRODUCER_ID: return initialised->error_code;
    case KAFKA_API_ADD_PARTITIONS_TO_TXN:
        return partitions->results_by_topic_v3_and_below.at->results_by_partition.at
            ->partition_error_code;
    case KAFKA_API_ADD_OFFSETS_TO_TXN: return group->error_code;
    case KAFKA_API_TXN_OFFSET_COMMIT: return offsets->topics.at->partitions.at->error_code;
    case KAFKA_API_END_TXN: return ended->error_code;
    default: return produced->responses.at->partition_responses.at->error_code;
    }
}

static bool is_refusal(i16 error)
{
    return error == KAFKA_PRODUCER_FENCED || error == KAFKA_INVALID_PRODUCER_EPOCH ||
           error == KAFKA_INVALID_TXN_STATE || error == KAFKA_TRANSACTION_ABORTABLE ||
           error == KAFKA_INVALID_PRODUCER_ID_MAPPING;
}

static void on_response(struct client *c, const struct broker_response *r)
{
    struct transactional_producer *s = c->state;
    const struct attempt *a = r->tag == LATE ? &s->is.former : &s->is.now;
    i16 error = error_of(r);

    s->awaits_response = false;
    world_say(
        c->host->world, c->host, "kafka: %s%s v%d of id%u, epoch %d, transaction %d at n%u: %s",
        r->tag == LATE ? "late " : "", kafka_schema_of(r->key)->name, r->version, id_of(c),
        a->number ? a->epoch : s->is.epoch, (int)a->number - 1, c->node, kafka_error_name(error));
    if (!error) {
        on_accepted(c, r);
    } else if (sim_transaction_retries(c, error)) {
        on_doubt(c);
    } else if (is_refusal(error)) {
        if (r->tag == CURRENT) on_refused(c, r->key);
    } else if (error != KAFKA_CONCURRENT_TRANSACTIONS &&
               (r->tag == CURRENT || error != KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER)) {
        broker_fail(c, r, error);
    }
}

static void on_lost(struct client *c)
{
    struct transactional_producer *s = c->state;

    if (s->awaits_response) on_doubt(c);
    s->awaits_response = false;
}

const struct broker_workload broker_transactional_producer = {
    BROKER_WORKLOAD("kafka-transactional-producer", struct transactional_producer, on_lost), turn,
    on_response, SIM_TRANSACTIONS};
