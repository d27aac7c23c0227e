/* Consumers outside groups. One follows the ends of all logs with incremental fetches. The other
 * scans one replica at a time. */
#include "verify/sim/kafka/broker_client.h"

enum {
    FETCH_WITH_RACK = 11,
    CONSUMER_MOVES_ONE_IN = 10,
    SCAN_PASSES = 2, /* of a compacted log: check/kafka/gaps.c needs two to prove a revival */
    SCAN_FETCHES_MAX = 6,
};

static struct kafka_fetch_request *new_fetch(struct client *c, bool is_in_rack)
{
    struct kafka_fetch_request *request = KAFKA_NEW(broker_arena(c), fetch_request);

    request->topics = KAFKA_NEW_ARRAY(broker_arena(c), fetch_topic, SIM_LOGS);
    request->topics.count = 0;
    request->isolation_level = (i8)prng_below(&c->chance, 2);
    if (is_in_rack) request->rack_id = str_of(c->host->world->hosts[c->node - 1]->config.rack);
    return request;
}

static struct kafka_fetch_partition *add_log(struct client *c, struct kafka_fetch_request *request,
                                             u32 log, i64 offset)
{
    struct kafka_fetch_topic *t = &request->topics.at[request->topics.count++];

    t->topic = sim_topic_of(c, log)->name;
    t->topic_id = sim_topic_of(c, log)->id;
    t->partitions = KAFKA_NEW_ARRAY(broker_arena(c), fetch_partition, 1);
    t->partitions.at->partition = sim_partition_of(log);
    t->partitions.at->fetch_offset = offset;
    t->partitions.at->partition_max_bytes = 256 << prng_below(&c->chance, 10);
    return t->partitions.at;
}

/* ---- the consumer at the end of the logs ---- */

struct fetch_session {
    bool is_open; /* the fields below are drawn */
    bool is_in_rack;
    i16 version;
    i32 id, epoch;
    kafka_log_set logs;
    i64 offsets[SIM_LOGS]; /* as the broker knows them */
};

struct consumer {
    i64 positions[SIM_LOGS];
    struct fetch_session session;
};

static kafka_log_set unread_logs(struct client *c)
{
    const struct consumer *s = c->state;
    struct sim_kafka *k = sim_kafka_of(c);

    SIM_EACH_LOG(log, k->progress.listed)
    if (s->positions[log] >= k->end[log]) k->progress.consumed |= BIT(log);
    return broker_of(c)->known & ~k->progress.consumed;
}

static void consumer_turn(struct client *c)
{
    struct consumer *s = c->state;
    struct fetch_session *session = &s->session;
    const struct broker_client *b = broker_of(c);
    kafka_log_set unread = unread_logs(c);

    if (!session->is_open) {
        *session = (struct fetch_session){.is_open = true,
                                          .version = broker_version(c, KAFKA_API_FETCH, 0)};
        session->is_in_rack = session->version >= FETCH_WITH_RACK && chance_one_in(&c->chance, 2);
    }
    kafka_log_set logs = unread & (session->is_in_rack ? b->known : b->led_here);
    if (!logs || chance_one_in(&c->chance, CONSUMER_MOVES_ONE_IN)) {
        if (unread) broker_move_to(c, b->leaders[broker_any_log(c, unread)]);
        return;
    }
    struct kafka_fetch_request *request = new_fetch(c, session->is_in_rack);
    request->max_wait_ms = (i32)prng_below(&c->chance, 300);
    request->min_bytes = chance_one_in(&c->chance, 4) ? 2000 : 1;
    request->max_bytes = 1024 << prng_below(&c->chance, 10);
    request->session_id = session->id;
    request->session_epoch = session->id ? ++session->epoch : 0;
    if (!session->id) session->logs = 0;
    SIM_EACH_LOG(log, logs | session->logs)
    {
        if (session->logs & BIT(log) && session->offsets[log] == s->positions[log]) continue;
        struct kafka_fetch_partition *p = add_log(c, request, log, s->positions[log]);
        if (chance_one_in(&c->chance, 4)) p->current_leader_epoch = b->leader_epochs[log];
        session->offsets[log] = s->positions[log];
    }
    session->logs |= logs;
    broker_send(c, KAFKA_API_FETCH, session->version, 0, request);
}

static void consumer_response(struct client *c, const struct broker_response *r)
{
    const struct kafka_fetch_response *response = r->body;
    struct consumer *s = c->state;

    if (response->error_code && response->error_code != KAFKA_FETCH_SESSION_ID_NOT_FOUND)
        broker_fail(c, r, response->error_code);
    s->session.id = response->error_code ? 0 : response->session_id;
    if (!s->session.id) s->session.epoch = 0;
    for (u32 i = 0; i < response->responses.count; i++) {
        const struct kafka_fetchable_topic_response *t = &response->responses.at[i];
        for (u32 k = 0; k < t->partitions.count; k++) {
            const struct kafka_partition_data *data = &t->partitions.at[k];
            u32 log = broker_log_named(c, t->topic, t->topic_id, data->partition_index);
            s->positions[log] = sim_note_fetched(c, r, log, s->positions[log], data);
        }
    }
}

static void consumer_lost(struct client *c)
{
    ((struct consumer *)c->state)->session.is_open = false;
}

const struct broker_workload broker_consumer = {
    BROKER_WORKLOAD("kafka-consumer", struct consumer, consumer_lost), consumer_turn,
    consumer_response};

/* ---- the scanner ---- */

struct scanner {
    kafka_log_set rest; /* to scan on this connection; the first is under way */
    bool is_planned, is_final;
    i64 position;
    u32 passes, fetches;
};

static void begin_scan(struct client *c)
{
    struct scanner *s = c->state;
    const struct sim_kafka *k = sim_kafka_of(c);

    s->passes = s->fetches = 0;
    if (!s->rest) return;
    u32 log = sim_first_log(s->rest);
    s->position = k->start[log];
    if (!s->is_final && !k->history.logs[log].compacts && k->end[log] > k->start[log])
        s->position += (i64)prng_below(&c->chance, (u64)(k->end[log] - k->start[log]));
}

static void next_log(struct client *c)
{
    struct scanner *s = c->state;

    s->rest &= s->rest - 1;
    begin_scan(c);
}

static void plan_scans(struct client *c)
{
    struct scanner *s = c->state;
    const struct sim_kafka *k = sim_kafka_of(c);

    s->is_planned = true;
    s->is_final = k->progress.listed == sim_kafka_all_logs(k);
    s->rest = broker_of(c)->known;
    if (!s->is_final) s->rest &= (u32)prng_next(&c->chance);
    SIM_EACH_LOG(log, s->rest)
    if (k->progress.scanned[log] & BIT(c->node - 1)) s->rest &= ~BIT(log);
    begin_scan(c);
}

/* The last scans visit the hosts in turn. */
static void leave_host(struct client *c)
{
    const struct world *w = c->host->world;
    u32 next = c->node;

    if (!((struct scanner *)c->state)->is_final) {
        broker_move_to(c, 0);
        return;
    }
    sim_kafka_of(c)->progress.hosts_visited |= BIT(c->node - 1);
    do next = next % w->nodes + 1;
    while (w->hosts[next - 1]->parked && next != c->node);
    broker_move_to(c, next);
}

static void scanner_turn(struct client *c)
{
    struct scanner *s = c->state;

    if (!s->is_planned) plan_scans(c);
    if (!s->rest) {
        leave_host(c);
        return;
    }
    struct kafka_fetch_request *request = new_fetch(c, true);
    struct kafka_fetch_partition *p = add_log(c, request, sim_first_log(s->rest), s->position);
    if (s->is_final || s->fetches) p->partition_max_bytes = 1 << 20;
    s->fetches++;
    broker_send(c, KAFKA_API_FETCH, broker_version(c, KAFKA_API_FETCH, FETCH_WITH_RACK), 0,
                request);
}

static void on_scanned(struct client *c, u32 log)
{
    struct scanner *s = c->state;
    struct sim_kafka *k = sim_kafka_of(c);

    s->position = k->start[log];
    if (k->history.logs[log].compacts && ++s->passes < SCAN_PASSES) return;
    if (s->is_final) k->progress.scanned[log] |= BIT(c->node - 1);
    next_log(c);
}

/* A last scan insists, unless the host has no replica. */
static void scanner_response(struct client *c, const struct broker_response *r)
{
    const struct kafka_fetch_response *response = r->body;
    struct scanner *s = c->state;
    u32 log = sim_first_log(s->rest);

    if (response->responses.count != 1 || response->responses.at->partitions.count != 1) {
        broker_fail(c, r, response->error_code);
        return;
    }
    const struct kafka_partition_data *data = response->responses.at->partitions.at;
    s->position = sim_note_fetched(c, r, log, s->position, data);
    if (!data->error_code &&
        s->position >= (s->is_final ? sim_kafka_of(c)->end[log] : data->high_watermark))
        on_scanned(c, log);
    else if (data->error_code == KAFKA_NOT_LEADER_OR_FOLLOWER ||
             (!s->is_final && s->fetches >= SCAN_FETCHES_MAX))
        next_log(c);
}

static void scanner_lost(struct client *c) { *(struct scanner *)c->state = (struct scanner){0}; }

const struct broker_workload broker_scanner = {
    BROKER_WORKLOAD("kafka-scanner", struct scanner, scanner_lost), scanner_turn, scanner_response};
