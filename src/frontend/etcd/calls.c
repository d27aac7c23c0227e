/* The handler of the gRPC server: it holds a call until the keyspace exists, identifies the client,
 * and passes the call's events to its method. */
#include "frontend/etcd/frontend.h"

#include "base/mem.h"
#include "base/slab.h"
#include "frontend/etcd/client.h"
#include "frontend/etcd/permissions.h"
#include "server/admission/admission.h"
#include "server/gateway/routes.h"

static struct etcd_call *call_of(struct grpc_call *grpc)
{
    return CONTAINER_OF(grpc, struct etcd_call, grpc);
}

static nanos now_of(const struct etcd_call *call) { return call->endpoint->frontend->self->now; }

void etcd_call_fail(struct etcd_call *call, enum etcd_error error)
{
    struct grpc_status status = etcd_error_status(error);

    grpc_call_finish(&call->grpc, status.code, status.message);
}

void etcd_call_reply_header(struct etcd_call *call, u64 revision)
{
    u8 header[ETCD_HEADER_BYTES_MAX];
    u8 *end = etcd_encode_header(header, call->endpoint, revision);

    assert(call->method->grpc.response->fields[0].descriptor ==
           &etcdserverpb__response_header__descriptor);
    grpc_call_send_encoded(&call->grpc, (str[]){str_from(header, (size_t)(end - header))}, 1);
    grpc_call_finish(&call->grpc, GRPC_OK, NULL);
}

/* ---- the life of a call ---- */

static size_t call_bytes(const struct etcd_method *method)
{
    return size_max(method->call_bytes, sizeof(struct etcd_call));
}

static struct grpc_call *new_call(struct grpc_conn *conn, const struct grpc_method *grpc)
{
    const struct etcd_method *method = grpc ? grpc->data : &etcd_get_method;
    struct etcd_frontend *f = grpc_conn_server_data(conn);
    struct etcd_call *call = slab_alloc(f->slabs, call_bytes(method));

    memset(call, 0, call_bytes(method));
    call->method = method;
    call->endpoint = grpc_conn_tag(conn);
    list_push(&call->endpoint->calls, &call->link);
    list_init(&call->held_link);
    list_init(&call->timer_link);
    return &call->grpc;
}

bool etcd_is_within_quota(struct etcd_call *call)
{
    struct etcd_endpoint *e = call->endpoint;

    if (!e->route) return true;
    struct admission_conn *conn = grpc_conn_admission(call->grpc.conn);
    struct etcd_client *c = etcd_client_of(call);
    struct quota of_keyspace = routes_fresh(e->frontend->routes, e->route)->quota;
    struct quota of_user = access_quota(c->access, &c->principal);
    if (LIKELY(!quota_is_set(of_keyspace) && !quota_is_set(of_user) && !conn->seat)) return true;
    struct quota_request r = quota_request_of(now_of(call), e->keyspace, of_keyspace,
                                              principal_name(&c->principal), of_user);
    struct quota_refusal why = (call->method->ignores_rates ? quotas_take_seat : quotas_admit)(
        &conn->admission->quotas, &conn->seat, &r);
    if (why.limit)
        grpc_call_refuse(&call->grpc, why);
    else if (!call->method->ignores_rates)
        (void)quotas_charge(&conn->admission->quotas, &r, 1);
    return !why.limit;
}

void etcd_sample_key(struct etcd_call *call, ProtobufCBinaryData key)
{
    struct hot_keys *h = &grpc_conn_admission(call->grpc.conn)->admission->hot_keys;

    if (hot_keys_is_due(h))
        hot_keys_note(h, call->endpoint->keyspace, 0, str_from(key.data, key.len), now_of(call));
}

/* A stream has no span: it may last as long as its connection. */
static void begin_trace(struct etcd_call *call)
{
    const struct grpc_method *method = call->grpc.method;

    if (method->client_streams || method->server_streams || call->method->is_public) return;
    call->trace = traces_begin(call->endpoint->frontend->traces,
                               grpc_call_metadata(&call->grpc, TRACE_HEADER));
    call->request.trace = call->trace;
}

static void end_trace(struct etcd_call *call)
{
    enum grpc_code code = call->grpc.code;

    traces_end(call->endpoint->frontend->traces, &call->trace,
               &(struct traced_request){.protocol = "etcd",
                                        .name = call->method->grpc.path + 1,
                                        .keyspace = call->endpoint->name,
                                        .error = str_of(code ? grpc_code_name(code) : "")});
}

static void start(struct etcd_call *call)
{
    if (call->endpoint->keyspace) grpc_conn_set_keyspace(call->grpc.conn, call->endpoint->keyspace);
    if (!etcd_identify(call) || !(call->method->is_public || etcd_is_within_quota(call))) return;
    if (UNLIKELY(traces_are_on(call->endpoint->frontend->traces))) begin_trace(call);
    if (UNLIKELY(call->endpoint->is_elsewhere) && !call->method->needs_no_keyspace) {
        etcd_call_fail(call, ETCD_ELSEWHERE);
    } else if (call->method->on_start) {
        call->method->on_start(call);
    }
}

static void start_or_hold(struct etcd_call *call)
{
    if (etcd_endpoint_refresh(call->endpoint) || call->method->needs_no_keyspace) {
        start(call);
        return;
    }
    grpc_call_pause(&call->grpc);
    call->held_until = etcd_default_deadline(call->endpoint);
    list_push(&call->endpoint->held, &call->held_link);
}

static void on_keys_fetched(struct access_login *wait)
{
    struct etcd_call *call = CONTAINER_OF(wait, struct etcd_call, key_wait);

    if (!grpc_call_is_open(&call->grpc)) return;
    grpc_call_resume(&call->grpc);
    start_or_hold(call);
}

static void on_start(struct grpc_call *grpc)
{
    struct etcd_call *call = call_of(grpc);

    call->key_wait.done = on_keys_fetched;
    if (etcd_awaits_keys(call))
        grpc_call_pause(grpc);
    else
        start_or_hold(call);
}

void etcd_calls_turn(struct etcd_endpoint *e)
{
    for (struct list *at; (at = list_first(&e->held));) {
        struct etcd_call *call = CONTAINER_OF(at, struct etcd_call, held_link);
        if (!e->keyspace && !e->problem[0] && now_of(call) < call->held_until) return;
        list_remove(at);
        if (!grpc_call_is_open(&call->grpc)) continue;
        if (e->keyspace) {
            grpc_call_resume(&call->grpc);
            start(call);
        } else if (e->problem[0]) {
            grpc_call_finish(&call->grpc, GRPC_FAILED_PRECONDITION, e->problem);
        } else {
            etcd_call_fail(call, ETCD_NO_LEADER);
        }
    }
}

static void on_message(struct grpc_call *grpc, const ProtobufCMessage *message, size_t bytes)
{
    struct etcd_call *call = call_of(grpc);

    (void)etcd_endpoint_refresh(call->endpoint); /* ends the call if the keyspace is gone */
    call->message_bytes = bytes;
    if (bytes > call->endpoint->frontend->self->config.etcd_request_bytes_max)
        etcd_call_fail(call, ETCD_TOO_LARGE);
    if (grpc_call_is_open(grpc)) call->method->on_message(call, message);
}

static void on_half_close(struct grpc_call *grpc)
{
    if (call_of(grpc)->method->on_half_close) call_of(grpc)->method->on_half_close(call_of(grpc));
}

static void on_writable(struct grpc_call *grpc)
{
    if (call_of(grpc)->method->on_writable) call_of(grpc)->method->on_writable(call_of(grpc));
}

static void on_get(struct grpc_call *grpc, str path, str query)
{
    etcd_get(call_of(grpc), path, query);
}

static void free_call(struct etcd_call *call)
{
    etcd_request_cancel(&call->request);
    if (UNLIKELY(call->encoding != NULL)) offload_cancel(call->encoding);
    list_remove(&call->link);
    if (UNLIKELY(call->key_wait.name.len)) access_cancel(&call->key_wait);
    list_remove(&call->held_link);
    list_remove(&call->timer_link);
    if (call->method->on_close) call->method->on_close(call);
    etcd_permissions_close(call);
    if (UNLIKELY(call->trace != NULL)) end_trace(call);
    slab_free(call->endpoint->frontend->slabs, call, call_bytes(call->method));
}

static bool completes_write(const struct etcd_call *call)
{
    return call->completes_write && call->request.is_write;
}

static void on_close(struct grpc_call *grpc)
{
    struct etcd_call *call = call_of(grpc);

    if (!completes_write(call) || !call->request.entry) free_call(call);
}

void etcd_calls_done(struct etcd_endpoint *e)
{
    LIST_EACH_SAFE(at, &e->calls) free_call(CONTAINER_OF(at, struct etcd_call, link));
}

const struct grpc_handler etcd_handler = {.new_call = new_call,
                                          .on_start = on_start,
                                          .on_message = on_message,
                                          .on_half_close = on_half_close,
                                          .on_writable = on_writable,
                                          .on_get = on_get,
                                          .on_close = on_close,
                                          .free_conn_data = etcd_free_client};

/* ---- its request ---- */

static void on_done(struct etcd_request *r, enum etcd_error error, struct mvcc_reply *reply)
{
    struct etcd_call *call = CONTAINER_OF(r, struct etcd_call, request);

    if (!grpc_call_is_open(&call->grpc) && !completes_write(call)) return;
    if (!error)
        call->on_reply(call, reply);
    else if (call->on_error)
        call->on_error(call, error);
    else
        etcd_call_fail(call, error);
    if (!call->grpc.conn) free_call(call); /* on_close has left it for this reply */
}

static void submit(struct etcd_call *call, str body, etcd_reply_fn on_reply)
{
    nanos wanted = completes_write(call) ? NANOS_NEVER : call->grpc.deadline;

    call->on_reply = on_reply;
    call->request.deadline = u64_min(wanted, etcd_default_deadline(call->endpoint));
    call->request.conn = call->grpc.conn;
    call->request.done = on_done;
    etcd_request_submit(call->endpoint, &call->request, body);
}

void etcd_call_write(struct etcd_call *call, str body, etcd_reply_fn on_reply)
{
    if (etcd_defer_for_leases(call, body, on_reply)) return;
    call->request.is_write = true;
    submit(call, body, on_reply);
}

void etcd_call_read(struct etcd_call *call, str body, struct level level, etcd_reply_fn on_reply)
{
    call->request.is_write = false;
    call->request.level = level;
    submit(call, body, on_reply);
}

/* ---- timers ---- */

void etcd_call_set_timer(struct etcd_call *call, nanos delay, void (*on_timer)(struct etcd_call *))
{
    call->timer_at = now_of(call) + delay;
    call->on_timer = on_timer;
    list_remove(&call->timer_link);
    list_push(&call->endpoint->frontend->timers, &call->timer_link);
}

void etcd_timers_turn(struct etcd_frontend *f)
{
    struct list all;

    if (list_is_empty(&f->timers)) return;
    list_init(&all);
    list_splice(&all, &f->timers);
    for (struct list *at; (at = list_first(&all));) {
        struct etcd_call *call = CONTAINER_OF(at, struct etcd_call, timer_link);
        list_remove(at);
        if (call->timer_at > f->self->now)
            list_push(&f->timers, at);
        else if (grpc_call_is_open(&call->grpc))
            call->on_timer(call);
    }
}

nanos etcd_timers_deadline(const struct etcd_frontend *f)
{
    nanos earliest = NANOS_NEVER;

    for (struct list *at = f->timers.next; at != &f->timers; at = at->next)
        earliest = u64_min(earliest, CONTAINER_OF(at, struct etcd_call, timer_link)->timer_at);
    return earliest;
}

/* ---- Quorate's metadata ---- */

bool etcd_call_level(struct etcd_call *call, struct level *level)
{
    str text = grpc_call_metadata(&call->grpc, "quorate-level");

    if (!text.at || (level_parse(text, level) && !level_has_memory(*level))) return true;
    etcd_call_fail(call, ETCD_BAD_LEVEL);
    return false;
}

static bool parse_fence(str text, struct mvcc_guard *out)
{
    size_t end = text.len;
    i64 token;

    while (end > 0 && text.at[end - 1] != ':') end--;
    if (end < 2 || !str_to_i64(str_from(text.at + end, text.len - end), &token) || token <= 0)
        return false;
    out->lock = str_from(text.at, end - 1);
    out->token = (u64)token;
    return true;
}

bool etcd_call_begin_txn(struct etcd_call *call, struct buf *body)
{
    struct etcd_endpoint *e = call->endpoint;
    str text = grpc_call_metadata(&call->grpc, "quorate-fence");
    struct mvcc_guard guard = {0};
    struct buf required = {0};

    if (!e->route || (text.at && !parse_fence(text, &guard))) {
        etcd_call_fail(call, e->route ? ETCD_BAD_FENCE : ETCD_DROPPED);
        return false;
    }
    u64 lock = routes_fence(e->frontend->routes, e->route);
    if (lock) core_lock_name_print(lock, &required);
    guard.required = buf_str(&required);
    mvcc_encode_txn(&guard, body);
    buf_done(&required);
    return true;
}
