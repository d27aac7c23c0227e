/* The links of the chain in S3, Kafka and etcd: archive.h. Each round has its own object, sequence
 * number, group and key, so a repeated or late write changes nothing. */
#include "cli/sim/archive.h"

#include "model/core/topics.h"
#include "server/map/map.h"
#include "server/node/node_calls.h"
#include "verify/sim/churn.h"
#include "verify/sim/kafka/broker_client.h"
#include "verify/sim/s3/s3_internal.h"
#include "wire/kafka/batch.h"
#include "wire/kafka/messages/groups.h"
#include "wire/kafka/messages/security.h"

#include <stdio.h>

#define TIMEOUT     (3 * NANOS_SEC)
#define PRODUCER_ID ((i64)1 << 40) /* above those that the cluster gives out */

enum { FIELDS_MAX = 8, LATEST_OFFSET = -1 };
enum { KAFKA_VERSION = 8 }; /* names topics, and fetches the offsets of several groups */

bool link_kind_is_used(const struct world *w, enum link_kind kind)
{
    return kind == LINK_OBJECT     ? w->options->s3
           : kind == LINK_ETCD_KEY ? w->options->etcd
                                   : w->options->kafka;
}

static bool ask_http(struct program *p, const char *host, u16 port, struct http_client_request q)
{
    q.deadline = program_now(p) + TIMEOUT;
    return port && program_ask_http(p, host, port, &q) == 200;
}

/* ---- Objects. Each is small enough to be stored inline ---- */

static bool ask_s3(struct program *p, const struct node_config *node, struct s3_message m)
{
    struct http_field fields[FIELDS_MAX];
    struct buf text = {0};
    u32 count = 0;
    char host[NODE_HOST_MAX + 8];

    (void)snprintf(host, sizeof host, "%s:%u", node->s3_host, node->s3_port);
    s3_sign(&m, host, program_now(p), &text);
    for (struct http_fields rest = {buf_str(&text)}; http_fields_next(&rest, &fields[count]);)
        count++;
    bool ok = ask_http(p, node->s3_host, node->s3_port,
                       (struct http_client_request){.method = str_of(m.method),
                                                    .target = m.target,
                                                    .fields = {fields + 1, count - 1}, /* no Host */
                                                    .body = m.body});
    buf_done(&text);
    return ok;
}

/* The first digit spreads the names over the partitions. */
static bool put_object(struct program *p, const struct node_config *node, u32 round)
{
    char target[64];

    (void)snprintf(target, sizeof target, "/" ARCHIVE_BUCKET_NAME "/link-%u-%u", round % 6, round);
    return ask_s3(p, node, (struct s3_message){"PUT", str_of(target), .body = STR("link")});
}

static bool count_objects(struct program *p, const struct node_config *node, i64 *out)
{
    const str size = STR("<Size>4</Size>");

    if (!ask_s3(p, node, (struct s3_message){"GET", .target = STR("/" ARCHIVE_BUCKET_NAME)}))
        return false;
    *out = 0;
    for (size_t at = 0; at < p->reply.len; at++)
        *out += str_begins(str_from(p->reply.at + at, p->reply.len - at), size);
    return true;
}

/* ---- Records and offsets ---- */

/* Returns the number of requests. The scratch node has no users. */
static u32 append_login(struct program *p, const struct node_config *node, struct buf *out)
{
    const struct sim_archive *s = tool_of(p)->shared;
    const struct core *map = p->is_cancelled ? NULL : churn_map(p->world);

    if (!map || node == &s->scratch->config || !core_user_named(map, false, STR(CLIENT_USER)))
        return 0;
    kafka_encode_request(&(struct kafka_request_header){KAFKA_API_SASL_HANDSHAKE, .api_version = 1},
                         &(struct kafka_sasl_handshake_request){STR("PLAIN")}, out);
    kafka_encode_request(
        &(struct kafka_request_header){KAFKA_API_SASL_AUTHENTICATE, .api_version = 1},
        &(struct kafka_sasl_authenticate_request){STR("\0" CLIENT_USER "\0" CLIENT_PASSWORD)}, out);
    return 2;
}

/* The response is in the arena. NULL: there is none. */
static const void *ask_kafka(struct program *p, const struct node_config *node,
                             enum kafka_api_key key, const void *request, struct mem_arena *arena)
{
    const struct kafka_request_header header = {(i16)key, KAFKA_VERSION, 1, STR("chain")};
    struct buf frame = {0};
    void *response = NULL;

    u32 count = append_login(p, node, &frame) + 1;
    kafka_encode_request(&header, request, &frame);
    bool ok = node->kafka_port &&
              program_ask_framed(p, node->kafka_host, node->kafka_port, buf_str(&frame), count,
                                 TIMEOUT) &&
              !kafka_decode_response(&header, p->reply, arena, &response);
    buf_done(&frame);
    return ok ? response : NULL;
}

static bool produce(struct program *p, const struct node_config *node, u32 round,
                    struct mem_arena *arena)
{
    struct kafka_batch_builder builder = {
        .header = {.producer_id = PRODUCER_ID, .base_sequence = (i32)round}};
    struct buf batch = {0};

    kafka_batch_add(&builder, &(struct kafka_record){.timestamp = sim_timestamp_ms(program_now(p)),
                                                     .value = STR("link")});
    kafka_batch_finish(&builder, &batch);
    struct kafka_partition_produce_data data = {.records = buf_str(&batch)};
    struct kafka_topic_produce_data topic = {STR(ARCHIVE_TOPIC_NAME), .partition_data = {&data, 1}};
    const struct kafka_produce_response *r = ask_kafka(
        p, node, KAFKA_API_PRODUCE,
        &(struct kafka_produce_request){.acks = -1, .timeout_ms = 2000, .topic_data = {&topic, 1}},
        arena);
    buf_done(&batch);
    return r && !r->responses.at->partition_responses.at->error_code;
}

static bool count_records(struct program *p, const struct node_config *node,
                          struct mem_arena *arena, i64 *out)
{
    struct kafka_list_offsets_partition first = {0, -1, LATEST_OFFSET};
    struct kafka_list_offsets_topic topic = {STR(ARCHIVE_TOPIC_NAME), {&first, 1}};
    const struct kafka_list_offsets_response *r = ask_kafka(
        p, node, KAFKA_API_LIST_OFFSETS,
        &(struct kafka_list_offsets_request){.replica_id = -1, .topics = {&topic, 1}}, arena);

    if (!r || r->topics.at->partitions.at->error_code) return false;
    *out = r->topics.at->partitions.at->offset;
    return true;
}

static str group_of(struct mem_arena *arena, u32 round)
{
    return kafka_printf(arena, "chain-%u", round);
}

static bool commit_offset(struct program *p, const struct node_config *node, u32 round,
                          struct mem_arena *arena)
{
    struct kafka_offset_commit_request_partition first = {0, round + 1,
                                                          .committed_leader_epoch = -1};
    struct kafka_offset_commit_request_topic topic = {STR(ARCHIVE_TOPIC_NAME),
                                                      .partitions = {&first, 1}};
    const struct kafka_offset_commit_response *r = ask_kafka(
        p, node, KAFKA_API_OFFSET_COMMIT,
        &(struct kafka_offset_commit_request){.group_id = group_of(arena, round),
                                              .generation_id_or_member_epoch = -1,
                                              .topics = {&topic, 1}},
        arena);

    return r && !r->topics.at->partitions.at->error_code;
}

/* The cluster creates the coordinator for its first group. */
static bool count_offsets(struct program *p, const struct host *h, u32 rounds,
                          struct mem_arena *arena, i64 *out)
{
    struct kafka_offset_fetch_request request = {
        .groups = KAFKA_NEW_ARRAY(arena, offset_fetch_request_group, rounds)};

    *out = 0;
    if (!h->node) return false;
    if (!core_coordinator(map_newest(node_map(h->node)))) return true;
    for (u32 i = 0; i < rounds; i++)
        request.groups.at[i] = (struct kafka_offset_fetch_request_group){
            .group_id = group_of(arena, i)};
    const struct kafka_offset_fetch_response *r = ask_kafka(p, &h->config, KAFKA_API_OFFSET_FETCH,
                                                            &request, arena);
    for (u32 i = 0; r && i < r->groups.count; i++) {
        const struct kafka_offset_fetch_response_group *g = &r->groups.at[i];
        if (g->error_code) return false;
        *out += g->topics.count && g->topics.at->partitions.at->committed_offset == i + 1;
    }
    return r;
}

/* ---- etcd keys, through the JSON gateway ---- */

static bool ask_etcd(struct program *p, const struct node_config *node, const char *path,
                     const char *body)
{
    if (!node->etcd_count) return false;
    const struct node_etcd_listener *own = &node->etcd[node->etcd_count - 1];
    return ask_http(p, own->host, own->port,
                    (struct http_client_request){
                        .method = STR("POST"), .target = str_of(path), .body = str_of(body)});
}

static bool put_etcd_key(struct program *p, const struct node_config *node, u32 round)
{
    char body[32];

    (void)snprintf(body, sizeof body, "{\"key\":\"%08u\"}", round); /* valid base64 */
    return ask_etcd(p, node, "/v3/kv/put", body);
}

static bool count_etcd_keys(struct program *p, const struct node_config *node, i64 *out)
{
    struct json j = {0};
    bool ok = ask_etcd(p, node, "/v3/kv/range",
                       "{\"key\":\"AA==\",\"range_end\":\"AA==\",\"count_only\":true}") &&
              json_parse(&j, p->reply) == OK;

    *out = 0;
    if (ok && json_get(&j, 0, "count")) ok = str_to_i64(json_get_str(&j, 0, "count"), out);
    json_done(&j);
    return ok;
}

/* ---- All kinds ---- */

bool link_write(struct tool *t, const struct node_config *node, enum link_kind kind, u32 round)
{
    struct program *p = &t->program;
    struct mem_arena arena = {0};
    bool ok = kind == LINK_OBJECT   ? put_object(p, node, round)
              : kind == LINK_RECORD ? produce(p, node, round, &arena)
              : kind == LINK_OFFSET ? commit_offset(p, node, round, &arena)
                                    : put_etcd_key(p, node, round);

    mem_arena_done(&arena);
    if (!p->is_cancelled)
        world_say(p->world, p->host, "archive: link %u of round %u at %s %s", kind, round,
                  node->host, ok ? "is acknowledged" : "fails");
    return ok;
}

bool link_count(struct tool *t, const struct host *h, enum link_kind kind, u32 rounds_max, i64 *out)
{
    struct program *p = &t->program;
    struct mem_arena arena = {0};
    bool ok = kind == LINK_OBJECT   ? count_objects(p, &h->config, out)
              : kind == LINK_RECORD ? count_records(p, &h->config, &arena, out)
              : kind == LINK_OFFSET ? count_offsets(p, h, rounds_max, &arena, out)
                                    : count_etcd_keys(p, &h->config, out);

    mem_arena_done(&arena);
    return ok;
}
