/* DescribeTransactions and ListTransactions. A client asks every broker for its list, so a broker
 * lists only the transactions that it coordinates. */
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/transactions/transactions_internal.h"
#include "model/coordinator/regex.h"

/* ---- DescribeTransactions ---- */

static void describe_topics(struct kafka_call *call, str set,
                            struct kafka_described_transaction *out)
{
    const struct core *map = kafka_map(call->frontend);

    out->topics = KAFKA_NEW_ARRAY(&call->arena, transaction_topic, kafka_set_count_topics(set));
    out->topics.count = 0;
    while (map && set.len) {
        struct kafka_uuid id;
        struct kafka_i32_array partitions = kafka_set_take_topic(call, &set, &id);
        const struct core_keyspace *k = core_topic_with_id(map, id.bytes);
        if (k && kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TOPIC, core_str(&k->name)))
            out->topics.at[out->topics.count++] = (struct kafka_transaction_topic){
                kafka_copy_str(&call->arena, core_str(&k->name)), partitions};
    }
}

static void on_described(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_described_transaction *out = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, out->transactional_id, reply);
    struct transaction t;

    out->error_code = (i16)(a.reply.status == COORDINATOR_UNKNOWN_PRODUCER
                                ? KAFKA_TRANSACTIONAL_ID_NOT_FOUND
                                : a.error);
    if (!out->error_code) out->error_code = kafka_group_reserve(call, reply->bytes.len);
    if (out->error_code || !transaction_next(&a.reply.body, &t)) return;
    out->transaction_state = str_of(transaction_state_name(t.state));
    out->transaction_timeout_ms = (i32)t.timeout_ms;
    out->transaction_start_time_ms = t.serial && t.state ? (i64)(t.began_us / 1000) : -1;
    out->producer_id = t.producer.id;
    out->producer_epoch = t.producer.epoch;
    describe_topics(call, t.partitions, out);
}

static bool describe(struct kafka_call *call, u32 index)
{
    const struct kafka_describe_transactions_request *r = call->request;
    struct kafka_describe_transactions_response *response = call->response;
    struct kafka_described_transaction *out = &response->transaction_states.at[index];
    struct coordinator_request read = {COORDINATOR_DESCRIBE_TRANSACTION,
                                       .group = r->transactional_ids.at[index]};

    kafka_init(KAFKA_TYPE(described_transaction), out);
    out->transactional_id = read.group;
    if (!kafka_authorize(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TRANSACTIONAL_ID, read.group))
        out->error_code = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else if (!read.group.len || read.group.len > COORDINATOR_NAME_BYTES_MAX)
        out->error_code = KAFKA_INVALID_REQUEST;
    else
        out->error_code = kafka_group_submit(call, KAFKA_GROUP_READ, &read, on_described, out);
    return !out->error_code;
}

void kafka_handle_describe_transactions(struct kafka_call *call)
{
    const struct kafka_describe_transactions_request *r = call->request;
    struct kafka_describe_transactions_response *response = call->response;
    u32 count = r->transactional_ids.count;

    if (count > KAFKA_DECODED_BYTES_MAX / sizeof *response->transaction_states.at) {
        kafka_disconnect(call, "DescribeTransactions names too many ids");
        return;
    }
    response->transaction_states = KAFKA_UNINIT_ARRAY(call, described_transaction, count);
    kafka_group_each(call, count, describe, kafka_respond_owned);
}

/* ---- ListTransactions ---- */

#define PRODUCER_FILTERS_MAX 1000

static bool is_wanted(struct kafka_call *call, const struct transaction *t)
{
    const struct kafka_list_transactions_request *r = call->request;
    struct kafka_txn_listing *listing = call->state;
    bool has_producer = !r->producer_id_filters.count;

    for (u32 i = 0; i < r->producer_id_filters.count; i++)
        has_producer |= r->producer_id_filters.at[i] == t->producer.id;
    if (r->duration_filter >= 0 &&
        (!transaction_is_unfinished(t) ||
         kafka_txn_age_us(call->frontend, t) / 1000 <= (u64)r->duration_filter))
        return false;
    return has_producer && listing->states & BIT(t->state) &&
           kafka_is_allowed(call, KAFKA_OP_DESCRIBE, KAFKA_ON_TRANSACTIONAL_ID, t->id);
}

/* On a worker. */
static void match_page(void *context)
{
    struct kafka_txn_listing *listing = context;
    struct reader page = reader_of(buf_str(&listing->page));
    struct buf matches = {0};
    struct transaction t;

    while (topic_regex_work(listing->pattern) <= TOPIC_REGEX_WORK_MAX &&
           transaction_next(&page, &t))
        if (topic_regex_matches(listing->pattern, t.id)) transaction_append(&t, &matches);
    buf_done(&listing->page);
    listing->page = matches;
}

static void read_page(struct kafka_call *call);

static void take_page(struct kafka_call *call, void *context)
{
    struct kafka_list_transactions_response *response = call->response;
    struct kafka_txn_listing *listing = context;
    struct reader page = reader_of(buf_str(&listing->page));

    if (topic_regex_work(listing->pattern) > TOPIC_REGEX_WORK_MAX)
        response->error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
    for (struct transaction t; !response->error_code && transaction_next(&page, &t);) {
        struct kafka_listed_transaction listed = {kafka_copy_str(&call->arena, t.id), t.producer.id,
                                                  str_of(transaction_state_name(t.state))};
        buf_append(&listing->found, &listed, sizeof listed);
        response->error_code = kafka_group_reserve(call, sizeof listed + t.id.len);
    }
    read_page(call);
}

static void on_page(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_list_transactions_response *response = call->response;
    struct kafka_txn_listing *listing = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, STR(""), reply);

    if (a.error) {
        response->error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        return;
    }
    buf_clear(&listing->page);
    for (struct transaction t; transaction_next(&a.reply.body, &t);)
        if (is_wanted(call, &t)) transaction_append(&t, &listing->page);
    buf_clear(&listing->next);
    buf_append_str(&listing->next, a.reply.member);
    if (!(a.reply.flags & COORDINATOR_HAS_MORE)) listing->parts++;
    if (listing->pattern)
        kafka_run_job(call, match_page, take_page, listing);
    else
        take_page(call, listing);
}

static void read_page(struct kafka_call *call)
{
    const struct kafka_list_transactions_response *response = call->response;
    struct kafka_txn_listing *listing = call->state;

    if (response->error_code || !*listing->parts) return;
    struct buf *body = kafka_body(call);
    coordinator_request_encode(&(struct coordinator_request){COORDINATOR_LIST_TRANSACTIONS,
                                                             .group = buf_str(&listing->next)},
                               body);
    kafka_read(call, *listing->parts, KAFKA_LEASE_READ, buf_str(body), on_page, listing);
}

static void respond_with_list(struct kafka_call *call)
{
    struct kafka_list_transactions_response *response = call->response;
    struct kafka_txn_listing *listing = call->state;
    void *found = buf_bytes(&listing->found);

    if (!response->error_code)
        response->transaction_states = (struct kafka_listed_transaction_array){
            found, (u32)(listing->found.len / sizeof(struct kafka_listed_transaction))};
    kafka_respond_owned(call);
}

/* Kafka has two further states, which no transaction has here. */
static void read_state_filters(struct kafka_call *call)
{
    const struct kafka_list_transactions_request *r = call->request;
    struct kafka_txn_listing *listing = call->state;
    struct kafka_str_array names = r->state_filters;
    struct kafka_list_transactions_response *response = call->response;
    struct kafka_str_array *unknown = &response->unknown_state_filters;
    u32 states = names.count ? 0 : UINT32_MAX;

    *unknown = kafka_new_str_array(&call->arena, names.count);
    unknown->count = 0;
    for (u32 i = 0; i < names.count; i++) {
        u32 state = 0;
        while (state < TRANSACTION_STATES &&
               !str_equal(names.at[i], str_of(transaction_state_name(state))))
            state++;
        states |= BIT(state);
        if (state == TRANSACTION_STATES && !str_equal(names.at[i], STR("Dead")) &&
            !str_equal(names.at[i], STR("PrepareEpochFence")))
            unknown->at[unknown->count++] = names.at[i];
    }
    listing->states = states;
}

static void start_listing(struct kafka_call *call)
{
    const struct kafka_list_transactions_request *r = call->request;
    struct kafka_list_transactions_response *response = call->response;
    struct kafka_txn_listing *listing = call->state;
    struct kafka_frontend *f = call->frontend;
    const struct core_keyspace *coordinator = core_coordinator(kafka_map(f));
    const char *problem;

    if (r->producer_id_filters.count > PRODUCER_FILTERS_MAX)
        response->error_code = KAFKA_INVALID_REQUEST;
    if (r->transactional_id_pattern.len &&
        !(listing->pattern = topic_regex_new(r->transactional_id_pattern, &problem)))
        response->error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
    listing->parts = kafka_alloc(call, coordinator ? coordinator->part_count + 1 : 1, sizeof(u64));
    for (u32 i = 0, own = 0; coordinator && i < coordinator->part_count && !response->error_code;
         i++) {
        node_id broker = kafka_broker_of(f, coordinator->parts[i]);
        if (!broker || !kafka_node_is_alive(f, broker))
            response->error_code = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        if (broker == f->self->identity.node) listing->parts[own++] = coordinator->parts[i]->id;
    }
    read_page(call);
    kafka_then(call, respond_with_list);
}

void kafka_handle_list_transactions(struct kafka_call *call)
{
    kafka_offload(call, kafka_is_large(call), read_state_filters, start_listing);
}

void kafka_release_list_transactions(struct kafka_call *call)
{
    struct kafka_txn_listing *listing = call->state;

    topic_regex_free(listing->pattern);
    buf_done(&listing->next);
    buf_done(&listing->page);
    buf_done(&listing->found);
}
