/* Between the history's records and protobuf. Requests are encoded by field number, which is also
 * a second opinion on the .proto files. */
#include "verify/sim/etcd/session.h"

/* ---- requests ---- */

static void put_number(struct buf *out, u32 field, i64 value)
{
    u8 *at = buf_reserve(out, 2 * PROTOBUF_VARINT_BYTES_MAX);
    buf_extend(out, (size_t)(protobuf_put_number(at, field, (u64)value) - at));
}

static void put_bytes(struct buf *out, u32 field, str bytes)
{
    u8 *at = buf_reserve(out, 2 * PROTOBUF_VARINT_BYTES_MAX);
    buf_extend(out, (size_t)(protobuf_put_length(at, field, bytes.len) - at));
    buf_append_str(out, bytes);
}

/* Empties `message`. */
static void put_message(struct buf *out, u32 field, struct buf *message)
{
    put_bytes(out, field, buf_str(message));
    buf_done(message);
}

static void put_value(struct client *c, struct buf *out, u32 field, str value)
{
    struct buf padded = {0};

    if (value.len) (void)client_pad(c, history_intern(client_history(c), value), &padded);
    put_message(out, field, &padded);
}

static void encode_condition(struct client *c, const struct etcd_condition *k, struct buf *out)
{
    u32 target = k->field - ETCD_FIELD_VERSION, operand = 4 + target;

    put_number(out, 1, k->relation);
    put_number(out, 2, target);
    put_bytes(out, 3, k->span.key);
    if (k->field == ETCD_FIELD_VALUE)
        put_value(c, out, operand, k->value);
    else
        put_number(out, operand, k->number);
    put_bytes(out, 64, k->span.end);
}

static void encode_range(const struct etcd_step *s, struct buf *out)
{
    const i64 numbers[] = {s->limit,        s->revision,   s->descending ? 2 : 0, s->sort_by,
                           s->serializable, s->keys_only,  s->count_only,         s->mod_min,
                           s->mod_max,      s->create_min, s->create_max};

    put_bytes(out, 2, s->span.end);
    for (u32 i = 0; i < ARRAY_LEN(numbers); i++) put_number(out, 3 + i, numbers[i]);
}

static void encode_step(struct client *c, const struct etcd_step *s, struct buf *out);

static void encode_branch(struct client *c, struct etcd_steps steps, u32 field, struct buf *out)
{
    for (u32 i = 0; i < steps.count; i++) {
        struct buf request = {0}, operation = {0};
        encode_step(c, &steps.items[i], &request);
        put_message(&operation, 1 + steps.items[i].kind, &request);
        put_message(out, field, &operation);
    }
}

static void encode_step(struct client *c, const struct etcd_step *s, struct buf *out)
{
    if (s->kind != ETCD_STEP_TXN) put_bytes(out, 1, s->span.key);
    switch (s->kind) {
    case ETCD_STEP_RANGE: encode_range(s, out); break;
    case ETCD_STEP_PUT:
        put_value(c, out, 2, s->value);
        put_number(out, 3, s->lease);
        put_number(out, 4, s->prev_kv);
        put_number(out, 5, s->ignore_value);
        put_number(out, 6, s->ignore_lease);
        break;
    case ETCD_STEP_DELETE:
        put_bytes(out, 2, s->span.end);
        put_number(out, 3, s->prev_kv);
        break;
    case ETCD_STEP_TXN:
        for (u32 i = 0; i < s->condition_count; i++) {
            struct buf compare = {0};
            encode_condition(c, &s->conditions[i], &compare);
            put_message(out, 1, &compare);
        }
        encode_branch(c, s->success, 2, out);
        encode_branch(c, s->failure, 3, out);
        break;
    }
}

static void encode_unlock(const struct etcd_record *r, struct buf *out)
{
    struct buf leader = {0};

    if (!r->is_election) {
        put_bytes(out, 1, r->step.span.key);
        return;
    }
    put_bytes(&leader, 2, r->step.span.key);
    put_number(&leader, 3, r->leader_revision);
    put_message(out, 1, &leader);
}

void session_encode(struct client *c, const struct etcd_record *r, struct buf *out)
{
    switch (r->method) {
    case ETCD_METHOD_KV: encode_step(c, &r->step, out); break;
    case ETCD_METHOD_COMPACT: put_number(out, 1, r->compact_revision); break;
    case ETCD_METHOD_GRANT:
        put_number(out, 1, r->ttl_sec);
        put_number(out, 2, r->lease);
        break;
    case ETCD_METHOD_RENEW:
    case ETCD_METHOD_TIME_TO_LIVE:
    case ETCD_METHOD_REVOKE: put_number(out, 1, r->lease); break;
    case ETCD_METHOD_LOCK:
        put_bytes(out, 1, r->lock);
        put_number(out, 2, r->lease);
        break;
    case ETCD_METHOD_UNLOCK: encode_unlock(r, out); break;
    }
}

struct grpc_client_request session_method(const struct etcd_record *r)
{
    static const struct method {
        const char *path;
        const ProtobufCMessageDescriptor *response;
    } steps[] = {
        {"/etcdserverpb.KV/Range", &etcdserverpb__range_response__descriptor},
        {"/etcdserverpb.KV/Put", &etcdserverpb__put_response__descriptor},
        {"/etcdserverpb.KV/DeleteRange", &etcdserverpb__delete_range_response__descriptor},
        {"/etcdserverpb.KV/Txn", &etcdserverpb__txn_response__descriptor},
    };
    static const struct method others[] = {
        [ETCD_METHOD_COMPACT] = {"/etcdserverpb.KV/Compact",
                                 &etcdserverpb__compaction_response__descriptor},
        [ETCD_METHOD_GRANT] = {"/etcdserverpb.Lease/LeaseGrant",
                               &etcdserverpb__lease_grant_response__descriptor},
        [ETCD_METHOD_RENEW] = {"/etcdserverpb.Lease/LeaseKeepAlive",
                               &etcdserverpb__lease_keep_alive_response__descriptor},
        [ETCD_METHOD_TIME_TO_LIVE] = {"/etcdserverpb.Lease/LeaseTimeToLive",
                                      &etcdserverpb__lease_time_to_live_response__descriptor},
        [ETCD_METHOD_REVOKE] = {"/etcdserverpb.Lease/LeaseRevoke",
                                &etcdserverpb__lease_revoke_response__descriptor},
        [ETCD_METHOD_LOCK] = {"/v3lockpb.Lock/Lock", &v3lockpb__lock_response__descriptor},
        [ETCD_METHOD_UNLOCK] = {"/v3lockpb.Lock/Unlock", &v3lockpb__unlock_response__descriptor},
    };
    struct method m = r->method == ETCD_METHOD_KV ? steps[r->step.kind] : others[r->method];

    if (r->is_streamed)
        m = (struct method){"/etcdserverpb.KV/RangeStream",
                            &etcdserverpb__range_stream_response__descriptor};
    if (r->is_election && r->method == ETCD_METHOD_LOCK)
        m = (struct method){"/v3electionpb.Election/Campaign",
                            &v3electionpb__campaign_response__descriptor};
    if (r->is_election && r->method == ETCD_METHOD_UNLOCK)
        m = (struct method){"/v3electionpb.Election/Resign",
                            &v3electionpb__resign_response__descriptor};
    return (struct grpc_client_request){.path = m.path, .response = m.response};
}

/* ---- replies ---- */

struct etcd_kv session_read_kv(struct client *c, const Mvccpb__KeyValue *kv)
{
    struct etcd_history *h = &session_shared(c)->history;

    if (!kv) return (struct etcd_kv){0};
    return (struct etcd_kv){etcd_history_text(h, protobuf_str(kv->key)),
                            etcd_history_text(h, client_unpad(c, protobuf_str(kv->value))),
                            kv->create_revision,
                            kv->mod_revision,
                            kv->version,
                            kv->lease};
}

struct reply_reader {
    struct client *client;
    struct buf text;
    str streamed; /* the rows of earlier messages */
    bool wrote;
};

static void add_kvs(struct reply_reader *r, Mvccpb__KeyValue *const *kvs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct etcd_kv kv = session_read_kv(r->client, kvs[i]);
        etcd_reply_add(&r->text, &kv);
    }
}

static void read_step(struct reply_reader *r, enum etcd_step_kind kind, const void *message)
{
    if (kind == ETCD_STEP_RANGE) {
        const Etcdserverpb__RangeResponse *m = message;
        etcd_reply_open(&r->text, kind, m->count, m->more);
        buf_append_str(&r->text, r->streamed);
        add_kvs(r, m->kvs, m->n_kvs);
    } else if (kind == ETCD_STEP_PUT) {
        const Etcdserverpb__PutResponse *m = message;
        etcd_reply_open(&r->text, kind, 0, false);
        add_kvs(r, &m->prev_kv, m->prev_kv != NULL);
        r->wrote = true;
    } else if (kind == ETCD_STEP_DELETE) {
        const Etcdserverpb__DeleteRangeResponse *m = message;
        etcd_reply_open(&r->text, kind, m->deleted, false);
        add_kvs(r, m->prev_kvs, m->n_prev_kvs);
        r->wrote |= m->deleted > 0;
    } else {
        const Etcdserverpb__TxnResponse *m = message;
        etcd_reply_open(&r->text, kind, m->succeeded, false);
        for (size_t i = 0; i < m->n_responses; i++) {
            /* The cases are numbered from 1 in the order of the steps, and share one pointer. */
            const Etcdserverpb__ResponseOp *op = m->responses[i];
            if (op->response_case)
                read_step(r, (enum etcd_step_kind)(op->response_case - 1), op->response_range);
        }
    }
    etcd_reply_close(&r->text);
}

static const Etcdserverpb__RangeResponse *range_in(const void *stream_response)
{
    return ((const Etcdserverpb__RangeStreamResponse *)stream_response)->range_response;
}

bool session_read_piece(struct client *c, const ProtobufCMessage *message, struct etcd_record *r)
{
    struct reply_reader reader = {.client = c};

    if (!r->is_streamed || range_in(message)->header) return false;
    buf_append_str(&reader.text, r->reply);
    add_kvs(&reader, range_in(message)->kvs, range_in(message)->n_kvs);
    r->reply = etcd_history_text(&session_shared(c)->history, buf_str(&reader.text));
    buf_done(&reader.text);
    return true;
}

void session_read_reply(struct client *c, const void *message, struct etcd_record *r)
{
    if (r->is_streamed) message = range_in(message);
    const ProtobufCMessageDescriptor *type = ((const ProtobufCMessage *)message)->descriptor;
    u32 offset = protobuf_c_message_descriptor_get_field_by_name(type, "header")->offset;
    const Etcdserverpb__ResponseHeader *header = *(
        Etcdserverpb__ResponseHeader *const *)((const u8 *)message + offset);

    if (!header || header->revision < 1) {
        world_violation(c->host->world, "etcd: a %s has no revision", type->short_name);
        return;
    }
    r->result = ETCD_RESULT_OK;
    r->revision = header->revision;
    if (r->method == ETCD_METHOD_KV) {
        struct reply_reader reader = {.client = c, .streamed = r->reply};
        read_step(&reader, r->step.kind, message);
        r->reply = etcd_history_text(&session_shared(c)->history, buf_str(&reader.text));
        r->wrote = reader.wrote;
        buf_done(&reader.text);
    } else if (r->method == ETCD_METHOD_GRANT) {
        r->ttl_sec = ((const Etcdserverpb__LeaseGrantResponse *)message)->ttl;
    } else if (r->method == ETCD_METHOD_RENEW) {
        const Etcdserverpb__LeaseKeepAliveResponse *m = message;
        if (m->id != r->lease) world_violation(c->host->world, "etcd: renewals are out of order");
        r->ttl_sec = m->ttl;
        if (m->ttl <= 0) r->result = ETCD_RESULT_NO_LEASE;
    } else if (r->method == ETCD_METHOD_TIME_TO_LIVE) {
        const Etcdserverpb__LeaseTimeToLiveResponse *m = message;
        if (!m->grantedttl) r->result = ETCD_RESULT_NO_LEASE;
    }
}
