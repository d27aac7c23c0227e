#include "verify/sim/kafka/broker_client.h"

#include "model/core/core.h"
#include "verify/sim/churn.h"
#include "verify/sim/reserved_keyspaces.h"
#include "wire/kafka/messages/security.h"
#include "wire/kafka/numbers.h"

#define METADATA_MAX_AGE NANOS_SEC

enum { METADATA_WITH_IDS = 10 };

static const struct broker_workload *workload_of(const struct client *c)
{
    return (const struct broker_workload *)c->workload;
}

/* ---- requests ---- */

i16 broker_version(struct client *c, enum kafka_api_key key, i16 least)
{
    const struct kafka_schema *schema = kafka_schema_of(key);

    if (least < schema->version_min) least = schema->version_min;
    return (i16)prng_between(&c->chance, (u64)least, (u64)schema->version_max);
}

void broker_send_one_way(struct client *c, enum kafka_api_key key, i16 version, const void *body)
{
    const struct kafka_request_header header = {(i16)key, version, ++broker_of(c)->correlation_id,
                                                STR("sim")};

    kafka_encode_request(&header, body, &c->stream.out);
}

/* The id of a pending request holds its header. */
void broker_send(struct client *c, enum kafka_api_key key, i16 version, u32 tag, const void *body)
{
    broker_send_one_way(c, key, version, body);
    client_expect(c, (u64)broker_of(c)->correlation_id << 32 | (u64)key << 16 | (u64)version, tag,
                  NO_PLACE);
}

static struct kafka_request_header header_of(const struct client_request *request)
{
    return (struct kafka_request_header){.api_key = (i16)(request->id >> 16),
                                         .api_version = (i16)request->id,
                                         .correlation_id = (i32)(request->id >> 32)};
}

void broker_move_to(struct client *c, u32 host)
{
    c->next_node = host;
    client_hang_up(c);
}

u32 broker_host_of_port(i32 port) { return (u32)(port - SIM_KAFKA_PORT + 1); }

u32 broker_any_log(struct client *c, kafka_log_set logs)
{
    for (u64 skip = prng_below(&c->chance, (u64)__builtin_popcount(logs)); skip; skip--)
        logs &= logs - 1;
    return sim_first_log(logs);
}

/* ---- responses ---- */

u32 broker_log_named(struct client *c, str topic, struct kafka_uuid id, i32 partition)
{
    for (u32 i = 0; i < SIM_ALL_TOPICS; i++) {
        const struct sim_topic_info *t = &sim_kafka_of(c)->topics[i];
        bool is_named = kafka_uuid_is_zero(id) ? str_equal(topic, t->name)
                                               : kafka_uuid_equal(id, t->id);
        if (is_named && (u32)partition < t->partitions)
            return i * SIM_TOPIC_PARTITIONS + (u32)partition;
    }
    world_violation(c->host->world, "kafka: client %u is told of a partition that nobody created",
                    c->number);
    return 0;
}

bool broker_retries(struct client *c, i16 error)
{
    switch (error) {
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_LEADER_NOT_AVAILABLE:
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_UNKNOWN_LEADER_EPOCH:
    case KAFKA_OFFSET_NOT_AVAILABLE:
    case KAFKA_NOT_ENOUGH_REPLICAS:
    case KAFKA_STORAGE_ERROR:
    case KAFKA_REQUEST_TIMED_OUT: broker_of(c)->stage = BROKER_NEEDS_METADATA; return true;
    default: return false;
    }
}

void broker_fail(struct client *c, const struct broker_response *r, i16 error)
{
    world_violation(c->host->world, "kafka: client %u (%s): n%u answers %s version %d with %s",
                    c->number, c->workload->name, c->node, kafka_schema_of(r->key)->name,
                    r->version, kafka_error_name(error));
}

void broker_note_bounds(struct client *c, struct kafka_bounds bounds)
{
    struct sim_kafka *k = sim_kafka_of(c);

    bounds.returned = client_now(c);
    if (!bounds.is_current && bounds.start <= k->start[bounds.log] &&
        bounds.end <= k->end[bounds.log])
        return;
    KAFKA_HISTORY_ADD(k->history.bounds, bounds);
    if (bounds.start > k->start[bounds.log]) k->start[bounds.log] = bounds.start;
    if (bounds.end > k->end[bounds.log]) k->end[bounds.log] = bounds.end;
}

/* ---- login and metadata ---- */

static void log_in(struct client *c)
{
    const struct core *map = churn_map(c->host->world);
    const struct kafka_sasl_handshake_request handshake = {STR("PLAIN")};
    const struct kafka_sasl_authenticate_request plain = {
        STR("\0" CLIENT_USER "\0" CLIENT_PASSWORD)};

    broker_of(c)->stage = BROKER_NEEDS_METADATA;
    if (!map || !core_user_named(map, false, STR(CLIENT_USER))) return;
    broker_send(c, KAFKA_API_SASL_HANDSHAKE, 1, 0, &handshake);
    broker_send(c, KAFKA_API_SASL_AUTHENTICATE, broker_version(c, KAFKA_API_SASL_AUTHENTICATE, 0),
                0, &plain);
}

static void ask_for_metadata(struct client *c)
{
    const struct kafka_metadata_request all_topics = {0};

    broker_send(c, KAFKA_API_METADATA, broker_version(c, KAFKA_API_METADATA, METADATA_WITH_IDS), 0,
                &all_topics);
}

static u32 host_of_broker(const struct kafka_metadata_response *m, i32 id)
{
    for (u32 i = 0; i < m->brokers.count; i++)
        if (m->brokers.at[i].node_id == id) return broker_host_of_port(m->brokers.at[i].port);
    return 0;
}

static enum sim_area area_of(u32 topic)
{
    return topic < SIM_TOPICS       ? SIM_RECORDS
           : topic < SIM_TOPIC_JOBS ? SIM_TRANSACTIONS
                                    : SIM_QUEUES;
}

static void note_topic(struct client *c, const struct kafka_metadata_response *m,
                       const struct kafka_metadata_response_topic *t)
{
    struct broker_client *b = broker_of(c);

    for (u32 i = 0; i < t->partitions.count; i++) {
        const struct kafka_metadata_response_partition *p = &t->partitions.at[i];
        u32 log = broker_log_named(c, t->name, (struct kafka_uuid){0}, p->partition_index);
        struct sim_topic_info *info = sim_topic_of(c, log);
        if (!kafka_uuid_is_zero(info->id) && !kafka_uuid_equal(info->id, t->topic_id))
            world_violation(c->host->world, "kafka: the id of %.*s has changed", STR_ARG(t->name));
        info->id = t->topic_id;
        if (area_of(log / SIM_TOPIC_PARTITIONS) != workload_of(c)->area) return;
        b->known |= BIT(log);
        b->leaders[log] = host_of_broker(m, p->leader_id);
        b->leader_epochs[log] = p->leader_epoch;
        if (b->leaders[log] == c->node) b->led_here |= BIT(log);
    }
}

static void on_metadata(struct client *c, const struct kafka_metadata_response *m)
{
    struct broker_client *b = broker_of(c);

    b->known = b->led_here = 0;
    for (u32 i = 0; i < m->topics.count; i++)
        if (!m->topics.at[i].is_internal &&
            !str_equal(m->topics.at[i].name, STR(PROJECTIONS_TOPIC_NAME)) &&
            !str_equal(m->topics.at[i].name, STR(ARCHIVE_TOPIC_NAME)))
            note_topic(c, m, &m->topics.at[i]);
    b->stage = BROKER_READY;
    b->metadata_at = client_now(c);
}

/* ---- the connection ---- */

void broker_turn(struct client *c)
{
    struct broker_client *b = broker_of(c);
    nanos now = client_now(c);

    c->next_at = now + 1 + chance_exponential(&c->chance, c->think_mean);
    if (now < b->paused_until) return;
    mem_arena_reset(&b->arena);
    if (b->stage == BROKER_CONNECTED) log_in(c);
    if (b->stage == BROKER_NEEDS_METADATA || now > b->metadata_at + METADATA_MAX_AGE)
        ask_for_metadata(c);
    else
        workload_of(c)->turn(c);
}

void broker_done(struct client *c) { mem_arena_done(broker_arena(c)); }

static u16 port(const struct world *w, u32 node)
{
    (void)w;
    return (u16)(SIM_KAFKA_PORT + node - 1);
}

static void on_connected(struct client *c)
{
    broker_of(c)->stage = BROKER_CONNECTED;
    broker_of(c)->connection = ++sim_kafka_of(c)->connection_count;
    sim_begin_sources(c);
}

static struct client_message decode(struct client *c, str input)
{
    struct reader r = reader_of(input);
    size_t bytes = (u32)kafka_read_i32(&r);
    void *body = NULL;

    if (r.bad || reader_left(&r) < bytes)
        return (struct client_message){.kind = MESSAGE_INCOMPLETE};
    if (c->pending_count) {
        struct kafka_request_header header = header_of(&c->pending[0]);
        mem_arena_reset(broker_arena(c));
        if (kafka_decode_response(&header, reader_str(&r, bytes), broker_arena(c), &body))
            return (struct client_message){.kind = MESSAGE_MALFORMED};
    }
    return (struct client_message){
        .kind = MESSAGE_REPLY_NEXT, .bytes = KAFKA_FRAME_PREFIX_BYTES + bytes, .body = body};
}

static void on_reply(struct client *c, const struct client_request *request, const void *body)
{
    struct kafka_request_header header = header_of(request);
    const struct broker_response r = {(enum kafka_api_key)header.api_key, header.api_version,
                                      request->tag, request->sent_at, body};

    if (r.key == KAFKA_API_METADATA) {
        on_metadata(c, body);
        if (!c->stopping) workload_of(c)->turn(c);
    } else if (r.key == KAFKA_API_SASL_AUTHENTICATE) { /* this node may not know the user yet */
        if (((const struct kafka_sasl_authenticate_response *)body)->error_code) client_hang_up(c);
    } else if (r.key != KAFKA_API_SASL_HANDSHAKE) {
        workload_of(c)->on_response(c, &r);
    }
}

const struct client_protocol broker_protocol = {.name = "a Kafka response",
                                                .state_bytes = sizeof(struct broker_client),
                                                .port = port,
                                                .on_connected = on_connected,
                                                .decode = decode,
                                                .on_reply = on_reply};
