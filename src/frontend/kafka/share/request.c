/* ShareFetch and ShareAcknowledge: from a request to a struct share_call, and from that to the
 * response. fetch.c does the work between. */
#include "base/search.h"
#include "frontend/kafka/groups/groups_internal.h"
#include "frontend/kafka/quota.h"
#include "frontend/kafka/share/share_internal.h"

#define EPOCH_CLOSES       (-1)
#define SETTINGS_TIME      (2 * NANOS_SEC) /* a session keeps them so long */
#define RESPONSE_BYTES_MAX (4 * MIB)
#define ACKS_MAX           (2 * SHARE_WINDOW_MAX) /* of one partition */

/* ---- Responses ---- */

static bool is_listed(const struct share_part *p)
{
    return p->is_named || p->error || p->delivered.len;
}

/* How many partitions of one topic are listed, from this one on. */
static u32 run_length(const struct share_call *s, u32 first, u32 *listed)
{
    u32 end = first;

    *listed = 0;
    for (; end < s->count && mem_equal(s->parts[end].key.topic, s->parts[first].key.topic, 16);
         end++)
        *listed += is_listed(&s->parts[end]);
    return end - first;
}

static struct kafka_share_leader leader_hint(struct kafka_call *call, const struct share_part *p,
                                             enum kafka_error error,
                                             struct kafka_node_endpoint_array *endpoints)
{
    struct kafka_leader_id_and_epoch leader = {-1, -1};

    kafka_hint_leader(call, share_find_part(kafka_map(call->frontend), &p->key), error, &leader,
                      endpoints);
    return (struct kafka_share_leader){leader.leader_id, leader.leader_epoch};
}

static struct kafka_share_fetched_partition fetched(struct kafka_call *call,
                                                    const struct share_part *p)
{
    struct kafka_share_fetch_response *response = call->response;
    struct kafka_share_fetched_partition out = {
        .partition_index = (i32)get_u32be(p->key.index),
        .error_code = p->error,
        .acknowledge_error_code = (i16)(p->has_acks ? p->ack_error : KAFKA_NONE),
        .current_leader = leader_hint(call, p, p->error, &response->node_endpoints),
        .records = p->records.len ? buf_str(&p->records) : STR("")};
    struct share_acquired range;
    u32 count = 0;

    for (struct reader r = reader_of(buf_str(&p->delivered)); share_acquired_next(&r, &range);)
        count++;
    out.acquired_records = KAFKA_NEW_ARRAY(&call->arena, acquired_records, count);
    struct reader r = reader_of(buf_str(&p->delivered));
    for (u32 i = 0; share_acquired_next(&r, &range); i++) {
        out.acquired_records.at[i] = (struct kafka_acquired_records){
            (i64)range.first, (i64)range.end - 1, (i16)range.deliveries};
        call->frontend->shares->delivered += range.end - range.first;
    }
    call->record_bytes += p->records.len;
    if (p->records.len) kafka_charge_topic(call, p->id);
    return out;
}

static void respond_to_fetch(struct kafka_call *call)
{
    struct kafka_share_fetch_response *response = call->response;
    const struct share_call *s = call->state;
    struct kafka_share_fetched_topic_array *topics = &response->responses;

    *topics = KAFKA_NEW_ARRAY(&call->arena, share_fetched_topic, s->count);
    topics->count = 0;
    for (u32 first = 0, length, listed; first < s->count; first += length) {
        length = run_length(s, first, &listed);
        if (!listed) continue;
        struct kafka_share_fetched_topic *topic = &topics->at[topics->count++];
        mem_copy(topic->topic_id.bytes, s->parts[first].key.topic, sizeof topic->topic_id.bytes);
        topic->partitions = KAFKA_NEW_ARRAY(&call->arena, share_fetched_partition, listed);
        for (u32 i = first, at = 0; i < first + length; i++)
            if (is_listed(&s->parts[i])) topic->partitions.at[at++] = fetched(call, &s->parts[i]);
    }
    response->acquisition_lock_timeout_ms = (i32)s->settings.policy.lock_ms;
    call->frontend->stats.fetched_bytes += call->record_bytes;
    kafka_respond(call);
}

static void respond_to_acknowledge(struct kafka_call *call)
{
    struct kafka_share_acknowledge_response *response = call->response;
    const struct share_call *s = call->state;
    struct kafka_share_acknowledged_topic_array *topics = &response->responses;

    *topics = KAFKA_NEW_ARRAY(&call->arena, share_acknowledged_topic, s->count);
    topics->count = 0;
    for (u32 i = 0; i < s->count; i++) {
        const struct share_part *p = &s->parts[i];
        if (!p->is_named) continue;
        struct kafka_share_acknowledged_topic *topic = &topics->at[topics->count];
        if (topics->count &&
            mem_equal(topic[-1].topic_id.bytes, p->key.topic, sizeof p->key.topic)) {
            topic--;
        } else {
            u32 listed;
            run_length(s, i, &listed);
            mem_copy(topic->topic_id.bytes, p->key.topic, sizeof p->key.topic);
            topic->partitions.at = kafka_alloc(call, listed, sizeof *topic->partitions.at);
            topics->count++;
        }
        topic->partitions.at[topic->partitions.count++] =
            (struct kafka_share_acknowledged_partition){
                .partition_index = (i32)get_u32be(p->key.index),
                .error_code = p->ack_error,
                .current_leader = leader_hint(call, p, p->ack_error, &response->node_endpoints)};
    }
    response->acquisition_lock_timeout_ms = (i32)s->settings.policy.lock_ms;
    kafka_respond(call);
}

static void fail(struct kafka_call *call, enum kafka_error error)
{
    if (call->handler->key == KAFKA_API_SHARE_FETCH)
        ((struct kafka_share_fetch_response *)call->response)->error_code = error;
    else
        ((struct kafka_share_acknowledge_response *)call->response)->error_code = error;
    kafka_respond(call);
}

/* ---- The group's settings and topics ---- */

/* Nothing has been done, and the client repeats the request after these errors. */
static void fail_partitions(struct kafka_call *call, enum kafka_error error)
{
    struct share_call *s = call->state;

    if (error != KAFKA_GROUP_ID_NOT_FOUND && error != KAFKA_GROUP_MAX_SIZE_REACHED)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    for (u32 i = 0; i < s->count; i++)
        if (s->parts[i].id) s->parts[i].error = s->parts[i].ack_error = error;
    s->respond(call);
}

/* Marks the added partitions. Returns the fetched topics that the group's record lacks. */
static str compare_topics(struct kafka_call *call, str known)
{
    const struct share_call *s = call->state;
    const struct core *map = kafka_map(call->frontend);
    struct buf *set = kafka_body(call);

    for (u32 i = 0; i < s->count; i++) {
        struct share_part *p = &s->parts[i];
        const struct coordinator_partition *found = coordinator_set_topic(known, p->key.topic);
        const struct core_keyspace *topic = map ? core_topic_with_id(map, p->key.topic) : NULL;
        p->is_added = found && get_u32be(p->key.index) >= get_u32be(found->index);
        if (found || !topic || !p->is_fetched) continue;
        struct coordinator_partition entry = share_topic_entry(topic);
        buf_append(set, &entry, sizeof entry);
    }
    coordinator_set_sort(set);
    return kafka_copy_str(&call->arena, buf_str(set));
}

/* The coordinator learns of a topic before a queue exists there, so that it can delete all queues. */
static void on_config(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct share_call *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, s->group, reply);
    struct share_session *session = share_session_find(call->frontend, s->group, s->member);
    struct coordinator_share share = {0};

    coordinator_share_next(&a.reply.body, &share);
    struct coordinator_request add = {COORDINATOR_SHARE_CHANGE, s->group,
                                      .share.topics = compare_topics(call, share.topics)};
    if (!a.error && add.share.topics.len) {
        a.error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &add, on_config, s);
        if (!a.error) return;
    }
    if (a.error) {
        fail_partitions(call, a.error);
        return;
    }
    s->settings = share_settings_of(share.settings);
    s->may_create = true;
    if (session) session->settings = s->settings;
    if (session && s->records_max)
        session->settings_until = call->frontend->self->now + SETTINGS_TIME;
    share_begin_round(call);
}

/* Acknowledgements do not wait for the coordinator. */
static void start(struct kafka_call *call, struct share_session *session)
{
    struct share_call *s = call->state;
    struct coordinator_request read = {COORDINATOR_SHARE_CONFIG, .group = s->group};
    bool needs_settings = s->records_max ? call->frontend->self->now >= session->settings_until
                                         : !session->settings.policy.lock_ms;

    for (u32 i = 0; i < s->count; i++)
        needs_settings |= s->parts[i].is_fetched && !share_has_queue(&s->parts[i]);
    s->settings = session->settings;
    s->turn = session->turn++;
    if (s->closes) share_session_free(call->frontend, session);
    enum kafka_error error = needs_settings
                                 ? kafka_group_submit(call, KAFKA_GROUP_READ, &read, on_config, s)
                                 : KAFKA_NONE;
    if (error)
        fail_partitions(call, error);
    else if (!needs_settings)
        share_begin_round(call);
}

/* ---- Requests ---- */

static bool encode_batch(const struct kafka_acknowledgement_batch *b, u64 *end, struct buf *out)
{
    struct kafka_i8_array types = b->acknowledge_types;
    u64 first = (u64)b->first_offset, count = (u64)b->last_offset - first + 1;

    if (b->first_offset < 0 || first < *end || b->last_offset < b->first_offset ||
        (types.count != 1 && types.count != count))
        return false;
    *end = first + count;
    for (u32 i = 0, next; i < types.count; i = next) {
        for (next = i + 1; next < types.count && types.at[next] == types.at[i];) next++;
        if (types.at[i] < 0 || types.at[i] > SHARE_RENEW ||
            out->len > ACKS_MAX * sizeof(struct share_ack))
            return false;
        share_ack_append(&(struct share_ack){first + i, next < types.count ? first + next : *end,
                                             .verdict = (u8)types.at[i]},
                         out);
    }
    return true;
}

static void take_acks(struct kafka_call *call, struct kafka_acknowledgement_batch_array batches,
                      struct share_part *p)
{
    struct buf *acks = kafka_body(call);
    bool is_valid = !p->has_acks;
    u64 end = 0;

    p->is_named = true;
    if (!batches.count) return;
    p->has_acks = true;
    for (u32 i = 0; i < batches.count && is_valid; i++)
        is_valid = encode_batch(&batches.at[i], &end, acks);
    if (!is_valid) p->ack_error = KAFKA_INVALID_REQUEST;
    p->acks = p->ack_error ? (str){0} : kafka_copy_str(&call->arena, buf_str(acks));
}

/* Acknowledgements go to a partition through any broker. */
static void locate(struct kafka_call *call, struct share_part *p, struct kafka_topic topic,
                   bool is_in_session)
{
    struct share_call *s = call->state;
    const struct core_part *part;
    enum kafka_error error = kafka_find_led_partition(call, topic, (i32)get_u32be(p->key.index),
                                                      KAFKA_ANY_EPOCH, &part);

    p->id = part ? part->id : 0;
    p->releases = s->closes && !error;
    if (!part) {
        p->ack_error = error;
        s->wait_until = 0; /* no limit of the session bounds the number of such partitions */
    }
    if (is_in_session && s->records_max) {
        p->error = error;
        p->is_fetched = !error;
    }
}

/* The call gets the partitions of its session, and those that it names. */
static void list_parts(struct kafka_call *call, str session, str named,
                       struct kafka_share_topic_array topics)
{
    struct share_call *s = call->state;
    struct buf all = {0};
    str set = coordinator_set_union(session, named, &all);
    struct kafka_topic topic = {0};
    struct kafka_uuid id = {0};

    s->count = coordinator_set_count(set);
    s->parts = kafka_alloc(call, s->count, sizeof *s->parts);
    for (u32 i = 0; i < s->count; i++) {
        struct share_part *p = &s->parts[i];
        *p = (struct share_part){s, .key = *coordinator_set_at(set, i)};
        list_init(&p->acquiring);
        list_init(&p->watch.link);
        if (!i || !mem_equal(id.bytes, p->key.topic, sizeof id.bytes)) {
            mem_copy(id.bytes, p->key.topic, sizeof id.bytes);
            topic = kafka_topic_with_id(call, KAFKA_OP_READ, id);
        }
        locate(call, p, topic, coordinator_set_has(session, &p->key));
    }
    buf_done(&all);
    for (u32 t = 0; t < topics.count; t++) {
        for (u32 i = 0, at; i < topics.at[t].partitions.count; i++) {
            const struct kafka_share_partition *in = &topics.at[t].partitions.at[i];
            struct coordinator_partition key = coordinator_partition_of(topics.at[t].topic_id.bytes,
                                                                        (u32)in->partition_index);
            LOWER_BOUND(at, s->count, coordinator_partition_compare(&s->parts[at].key, &key) < 0);
            take_acks(call, in->acknowledgement_batches, &s->parts[at]);
        }
    }
}

/* *has_acks is set if any has. */
static str named_partitions(struct kafka_call *call, struct kafka_share_topic_array topics,
                            bool *has_acks)
{
    struct buf *set = kafka_body(call);

    for (u32 t = 0; t < topics.count; t++) {
        for (u32 i = 0; i < topics.at[t].partitions.count; i++) {
            const struct kafka_share_partition *in = &topics.at[t].partitions.at[i];
            struct coordinator_partition key = coordinator_partition_of(topics.at[t].topic_id.bytes,
                                                                        (u32)in->partition_index);
            buf_append(set, &key, sizeof key);
            *has_acks |= in->acknowledgement_batches.count > 0;
        }
    }
    coordinator_set_sort(set);
    return kafka_copy_str(&call->arena, buf_str(set));
}

static enum kafka_error admit(struct kafka_call *call, str group, str member, i32 epoch, str named)
{
    struct share_call *s = call->state;

    s->call = call;
    s->group = group;
    s->member = share_member_key(call, group, member);
    s->closes = epoch == EPOCH_CLOSES;
    list_init(&s->signal.waiting);
    if (!kafka_authorize(call, KAFKA_OP_READ, KAFKA_ON_GROUP, group))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (!group.len || group.len > SHARE_GROUP_BYTES_MAX || !member.len ||
        coordinator_set_count(named) > CORE_PARTS_MAX)
        return KAFKA_INVALID_REQUEST;
    return KAFKA_NONE;
}

void kafka_handle_share_fetch(struct kafka_call *call)
{
    const struct kafka_share_fetch_request *r = call->request;
    struct share_call *s = call->state;
    struct kafka_frontend *f = call->frontend;
    struct share_session *session = NULL;
    bool has_acks = false;
    str named = named_partitions(call, r->topics, &has_acks);
    enum kafka_error error = admit(call, r->group_id, r->member_id, r->share_session_epoch, named);

    if (!error && has_acks && !r->share_session_epoch) error = KAFKA_INVALID_REQUEST;
    if (!error)
        error = share_session_enter(call, s->group, s->member, r->share_session_epoch, &session);
    if (!error)
        error = share_session_update(f, session, named,
                                     kafka_group_set_of(call, r->forgotten_topics_data));
    if (error) {
        fail(call, error);
        return;
    }
    s->respond = respond_to_fetch;
    if (!s->closes && !r->is_renew_ack && r->max_records > 0 && r->max_bytes > 0) {
        s->records_max = (u32)r->max_records;
        s->bytes_max = size_min((size_t)r->max_bytes,
                                size_min(RESPONSE_BYTES_MAX, f->self->config.memory_bytes / 64));
        s->wait_until = f->self->now + (r->max_wait_ms > 0 ? (nanos)r->max_wait_ms * NANOS_MS : 0);
    }
    list_parts(call, buf_str(&session->partitions), named, r->topics);
    start(call, session);
}

void kafka_handle_share_acknowledge(struct kafka_call *call)
{
    const struct kafka_share_acknowledge_request *r = call->request;
    struct share_call *s = call->state;
    struct share_session *session = NULL;
    str named = named_partitions(call, r->topics, &(bool){false});
    enum kafka_error error = admit(call, r->group_id, r->member_id, r->share_session_epoch, named);

    if (!error && !r->share_session_epoch) error = KAFKA_INVALID_SHARE_SESSION_EPOCH;
    if (!error)
        error = share_session_enter(call, s->group, s->member, r->share_session_epoch, &session);
    if (error) {
        fail(call, error);
        return;
    }
    s->respond = respond_to_acknowledge;
    list_parts(call, s->closes ? buf_str(&session->partitions) : STR(""), named, r->topics);
    start(call, session);
}
