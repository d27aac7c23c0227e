/* Q.TOPIC ADD. Alone it is one entry of the topic's partition. In a transaction, transaction.c queues
 * it, and the partition takes part in two-phase commit. */
#include "frontend/redis/commands/topic.h"

#include "base/utf8.h"
#include "frontend/redis/admission.h"
#include "frontend/redis/commands/acl_log.h"
#include "frontend/redis/place.h"
#include "frontend/redis/quotas.h"
#include "frontend/redis/rights.h"
#include "model/topic/participant.h"
#include "model/topic/reply.h"
#include "server/access/bindings.h"
#include "server/gateway/live_leader.h"
#include "wire/kafka/compression.h"
#include "wire/kafka/partitioner.h"

enum { TOPIC_AT = 2, KEY_AT, VALUE_AT, OPTIONS_AT };

const struct core_keyspace *redis_topic_find(struct client *c, enum kafka_operation op, str name,
                                             struct resp_writer *w)
{
    struct access *a = c->door->access;
    const struct core *map = routes_map(c->door->routes);
    struct auth_acl_question q = {op, KAFKA_ON_TOPIC, .name = name};
    struct auth_verdict v;

    if (!core_topic_name_is_valid(name)) {
        resp_error(w, "ERR the name of the topic is invalid");
        return NULL;
    }
    bool is_restricted = !access_is_open(a) && (!c->job || c->job->user.len);
    if (map && is_restricted && !access_binding_allows(a, redis_principal(c), &q, &v)) {
        access_binding_refused(a, &c->principal, &q, &v);
        acl_log_add_topic(c, name);
        resp_errorf(w, "NOPERM this user has no permissions to %s topic '%.*s'",
                    auth_operation_name(op), STR_ARG(name));
        return NULL;
    }
    const struct core_keyspace *topic = map ? core_topic_named(map, name) : NULL;
    if (!topic && routes_map_is_awaited(c->door->routes))
        resp_error(w, redis_absent_text);
    else if (!topic)
        resp_errorf(w, "ERR there is no topic '%.*s'; create it with `quorate topic create`",
                    STR_ARG(name));
    return topic;
}

const struct core_part *redis_topic_partition(const struct core_keyspace *topic, str number,
                                              struct resp_writer *w)
{
    i64 index;

    if (str_to_i64(number, &index) && index >= 0 && index < topic->part_count)
        return core_topic_partition(topic, (i32)index);
    resp_errorf(w, "ERR the partitions of topic '%.*s' are 0 to %u",
                STR_ARG(core_str(&topic->name)), topic->part_count - 1);
    return NULL;
}

struct slot *redis_topic_ask(struct call *call, const struct core_part *p, const struct entry *e,
                             void (*finish)(struct slot *s, const struct gateway_reply *reply))
{
    struct partition *h = parts_way(node_parts(call->door->node), p->id);

    if (admission_is_shed(&call->client->admission)) {
        redis_put_shed(call->client, &call->w);
        return NULL;
    }
    if (!h || !h->gateway) {
        resp_error(&call->w, redis_absent_text);
        return NULL;
    }
    call->waits = redis_must_wait(call, h);
    call->later = call->waits || redis_quota_admits_topic(call->client, p, NULL, &call->w);
    if (call->waits || !call->later) return NULL;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    s->call.command = call->command;
    s->finish = finish;
    s->ask.is_of_topic = true;
    s->tracking.keeps = false;
    s->req.level = (struct level){.kind = LEVEL_LEASE};
    if (e->op == ENTRY_EXEC) redis_slot_expect_short(s);
    redis_slot_ask(s, h, e->op == ENTRY_EXEC ? GATEWAY_WRITE : GATEWAY_READ, entry_make(e));
    return s;
}

void redis_topic_put_refusal(u8 status, struct resp_writer *w)
{
    bool passes = status == TOPIC_RESTORING || status == TOPIC_UNREADABLE;

    resp_errorf(w, "%s %s; nothing was done", passes ? "TRYAGAIN" : "ERR",
                topic_status_text(status));
}

/* ---- Q.TOPIC ADD topic key value [PARTITION n] [NOKEY] [TOMBSTONE] [HEADER name value]... ---- */

struct addition {
    const struct core_keyspace *topic;
    const struct core_part *part; /* NULL: the key decides */
    struct kafka_record record;
    str routing_key; /* chooses the partition and names the lock: the record's key, or random bytes */
    struct buf headers;
    struct record_use *use;
    bool knows_time; /* else the record takes the time of the partition's log */
};

/* An empty argument is not null. */
static str bytes_of(str argument) { return argument.at ? argument : STR(""); }

/* False: the error is written. */
static bool read_options(const str *argv, u32 argc, struct addition *a, struct resp_writer *w)
{
    for (u32 at = OPTIONS_AT; at < argc; at++) {
        if (str_is_word(argv[at], "partition") && at + 1 < argc && !a->part) {
            a->part = redis_topic_partition(a->topic, argv[++at], w);
            if (!a->part) return false;
        } else if (str_is_word(argv[at], "header") && at + 2 < argc) {
            if (!utf8_is_valid(argv[at + 1])) { /* some consumers would fail */
                resp_error(w, "ERR the name of a header must be UTF-8");
                return false;
            }
            kafka_header_append(&a->headers, bytes_of(argv[at + 1]), bytes_of(argv[at + 2]));
            a->record.header_count++;
            at += 2;
        } else if (str_is_word(argv[at], "nokey") && !argv[KEY_AT].len) {
            a->record.key = (str){0};
        } else if (str_is_word(argv[at], "tombstone") && !argv[VALUE_AT].len) {
            a->record.value = (str){0};
        } else {
            resp_error(w, "ERR syntax error");
            return false;
        }
    }
    a->record.headers = buf_str(&a->headers);
    return true;
}

/* False: the error is written. */
static bool put_command(const struct core *map, const struct addition *a, struct buf *out,
                        struct resp_writer *w)
{
    struct kafka_batch_builder builder = {.header = KAFKA_BATCH_NO_PRODUCER};
    size_t bytes_max = core_topic_batch_bytes_max(map, a->topic);
    struct buf batch = {0}, scratch = {0};

    kafka_batch_add(&builder, &a->record);
    kafka_batch_finish(&builder, &batch);
    struct kafka_batch_rules rules = {
        bytes_max,
        .needs_keys = core_topic_setting(map, a->topic, CORE_TOPIC_CLEANUP_POLICY) &
                      CORE_CLEANUP_COMPACT,
        .delay_ms_max = core_topic_lifetime_ms(map, a->topic)};
    struct kafka_batch_verdict verdict = kafka_batch_validate(buf_str(&batch), &rules, &scratch);
    if (!verdict.error) {
        if (a->use->is_sent)
            kafka_batch_shrink(&batch, core_topic_codec(map, a->topic), &a->use->shrink_budget);
        size_t at = out->len;
        buf_append_u32(out, a->topic->id);
        buf_append_u32(out, 0);
        topic_command_encode(
            &(struct topic_command){
                (u32)core_topic_partition_index(a->part), a->routing_key,
                !a->knows_time || core_topic_setting(map, a->topic, CORE_TOPIC_LOG_APPEND_TIME),
                buf_str(&batch)},
            out);
        put_u32(buf_bytes(out) + at + sizeof(u32), (u32)(out->len - at - 2 * sizeof(u32)));
    } else if (verdict.error != KAFKA_MESSAGE_TOO_LARGE) {
        resp_errorf(w, "ERR %s", verdict.problem);
    } else {
        resp_errorf(w,
                    "TOOBIG the record is over the topic's limit of %zu bytes "
                    "(max.message.bytes); nothing was done",
                    bytes_max);
    }
    buf_done(&batch);
    buf_done(&scratch);
    return !verdict.error;
}

/* False: the error is written. */
static bool has_min_insync(struct redis_door *d, const struct addition *a, struct resp_writer *w)
{
    const struct core *map = routes_map(d->routes);
    const struct core_part *p = a->part;
    u32 needed = core_topic_copies_needed(map, a->topic, p), in_sync = 0;

    if (!needed) return true;
    const struct peers *peers = node_peers(d->node);
    node_id leader = live_leader(peers, d->config->self, p, parts_way(node_parts(d->node), p->id));
    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++)
        in_sync += leader && member_is_in_sync(peers, map, p, leader, m) &&
                   (m->node == d->config->self || peers_is_connected(peers, m->node));
    if (in_sync < needed)
        resp_errorf(
            w, "TRYAGAIN topic '%.*s' has fewer than min.insync.replicas in sync; nothing was done",
            STR_ARG(core_str(&a->topic->name)));
    return in_sync >= needed;
}

const struct core_part *redis_topic_make_record(struct client *c, const str *argv, u32 argc,
                                                struct record_use *use, struct buf *out,
                                                struct resp_writer *w)
{
    struct addition a = {.topic = redis_topic_find(c, KAFKA_OP_WRITE, argv[TOPIC_AT], w),
                         .record = {.timestamp = (i64)(node_time_us(c->door->node) / 1000),
                                    .key = bytes_of(argv[KEY_AT]),
                                    .value = bytes_of(argv[VALUE_AT])},
                         .knows_time = node_knows_time(c->door->node)};
    bool is_valid = a.topic && read_options(argv, argc, &a, w);

    a.use = use;
    u8 random[sizeof(u64)];
    if (!a.record.key.at) put_u64(random, env_random(c->door->self->env));
    a.routing_key = a.record.key.at ? a.record.key : str_from(random, sizeof random);
    if (is_valid && !a.part)
        a.part = core_topic_partition(
            a.topic, (i32)kafka_partition_for_key(a.routing_key, a.topic->part_count));
    is_valid = is_valid && (!use->is_sent || has_min_insync(c->door, &a, w)) &&
               put_command(routes_map(c->door->routes), &a, out, w);
    buf_done(&a.headers);
    return is_valid ? a.part : NULL;
}

static void finish_add(struct slot *s, const struct gateway_reply *reply)
{
    struct buf out = {0};
    struct resp_writer w = {&out, s->client->settings.proto};
    struct reader r = reader_of(reply->bytes);
    u8 status = reader_u8(&r);

    if (reply->failed || reply->outcome.kind)
        buf_append_str(&out, reply->bytes);
    else if (status)
        redis_topic_put_refusal(status, &w);
    else
        resp_integer(&w, reader_u32(&r));
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

/* The record's keyspace and length make way for the two counts of an EXEC. */
void door_q_topic_add(struct call *call)
{
    struct buf exec = {0};
    const struct core_part *p = redis_topic_make_record(
        call->client, call->argv, call->argc,
        &(struct record_use){.is_sent = true, .shrink_budget = KAFKA_SHRINK_BUDGET}, &exec,
        &call->w);

    if (p) {
        put_u32(buf_bytes(&exec), 0);
        put_u32(buf_bytes(&exec) + sizeof(u32), 1);
        redis_topic_ask(
            call, p,
            &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_EXEC, .body = buf_str(&exec)},
            finish_add);
    }
    buf_done(&exec);
}
