/* For the tests and the fuzzer of this folder: a server with real admission control, one connection
 * in memory, and a handler that serves four methods with etcd's message types. */
#pragma once

#include "server/admission/admission.h"
#include "server/gateway/routes.h"
#include "server/grpc/server.h"
#include "server/self/self.h"
#include "wire/etcd/messages.h"
#include "server/gateway/on_demand.h"

#define FIXTURE_BUDGET (16 * MIB)

/* A node without a cluster map, whose only partition is full when the test says so. */
static struct partition fixture_partition = {.id = PART_DEFAULT,
                                             .gateway = (struct gateway *)&fixture_partition};
static bool fixture_is_overloaded;

const struct core *map_newest(const struct map *m) { return (void)m, NULL; }
node_id map_core_leader(const struct map *m) { return (void)m, 0; }
node_id partition_leader(const struct partition *h) { return (void)h, 0; }
u64 parts_changes(const struct parts *ps) { return (void)ps, 0; }
struct partition *gateway_on_demand(const struct map *m, u64 part)
{
    return (void)m, (void)part, NULL;
}
struct partition *parts_way(struct parts *ps, u64 id)
{
    return (void)ps, (void)id, &fixture_partition;
}
enum limit_id gateway_full(const struct gateway *g)
{
    return (void)g, fixture_is_overloaded ? LIMIT_GATEWAY_WRITES : LIMIT_NONE;
}
nanos gateway_answered_at(const struct gateway *g) { return (void)g, 0; }
nanos gateway_least_delay(const struct gateway *g) { return (void)g, NANOS_MS; }
u64 gateway_room(const struct gateway *g, enum gateway_kind kind)
{
    return (void)g, (void)kind, UINT64_MAX;
}

enum { FIXTURE_PUT, FIXTURE_TXN, FIXTURE_WATCH, FIXTURE_LOCK };

static const struct grpc_method fixture_methods[] = {
    [FIXTURE_PUT] = {.path = "/test.KV/Put",
                     .json_paths = {"/v3/put"},
                     .request = &etcdserverpb__put_request__descriptor,
                     .response = &etcdserverpb__put_response__descriptor},
    [FIXTURE_TXN] = {.path = "/test.KV/Txn",
                     .json_paths = {"/v3/txn"},
                     .request = &etcdserverpb__txn_request__descriptor,
                     .response = &etcdserverpb__txn_response__descriptor},
    [FIXTURE_WATCH] = {.path = "/test.KV/Watch",
                       .json_paths = {"/v3/watch"},
                       .request = &mvccpb__key_value__descriptor,
                       .response = &mvccpb__key_value__descriptor,
                       .client_streams = true,
                       .server_streams = true},
    [FIXTURE_LOCK] = {.path = "/test.KV/Lock",
                      .json_paths = {"/v3/lock"},
                      .request = &v3lockpb__lock_request__descriptor,
                      .response = &v3lockpb__lock_response__descriptor},
};

struct fixture {
    struct env env;
    struct self self;
    struct admission admission;
    struct grpc_server *server;
    struct stream *stream; /* the server's end; NULL: closed */
    struct buf to_server, to_client;
    size_t step;     /* bytes for the server in one iteration */
    bool is_stalled; /* the socket takes no output */
    bool is_blocked, is_closing;
    u32 writes;
    struct grpc_call *latest; /* NULL after its on_close */
    u32 calls_open, calls, messages, half_closes, writables;
};

static inline struct fixture *fixture_of(const struct grpc_call *call)
{
    return grpc_conn_server_data(call->conn);
}

struct fixture_call {
    struct grpc_call call;
    struct fixture *fixture;
};

static struct grpc_call *fixture_new_call(struct grpc_conn *conn, const struct grpc_method *method)
{
    struct fixture_call *call = mem_zalloc(sizeof *call);
    struct fixture *f = call->fixture = grpc_conn_server_data(conn);

    (void)method;
    f->calls++;
    f->calls_open++;
    return f->latest = &call->call;
}

/* Returns the request's key and value. With the metadata `fail`, fails with that text. */
static inline void fixture_put(struct grpc_call *call, const Etcdserverpb__PutRequest *request)
{
    Etcdserverpb__PutResponse response = ETCDSERVERPB__PUT_RESPONSE__INIT;
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    str failure = grpc_call_metadata(call, "fail");
    struct buf text = {0};

    kv.key = request->key;
    kv.value = request->value;
    response.prev_kv = &kv;
    if (!failure.at) grpc_call_reply(call, &response.base);
    buf_printf(&text, "%.*s%c", (int)failure.len, failure.at ? (const char *)failure.at : "", 0);
    grpc_call_finish(call, GRPC_NOT_FOUND, (const char *)buf_bytes(&text));
    buf_done(&text);
}

/* Watch echoes each message, from two encoded pieces. Lock never answers. */
static void fixture_on_message(struct grpc_call *call, const ProtobufCMessage *message,
                               size_t bytes)
{
    Etcdserverpb__TxnResponse txn = ETCDSERVERPB__TXN_RESPONSE__INIT;
    struct buf encoded = {0};

    (void)bytes;
    fixture_of(call)->messages++;
    switch (call->method - fixture_methods) {
    case FIXTURE_PUT: fixture_put(call, (const Etcdserverpb__PutRequest *)message); break;
    case FIXTURE_TXN: grpc_call_reply(call, &txn.base); break;
    case FIXTURE_WATCH:
        protobuf_encode(message, &encoded);
        const u8 *at = buf_reserve(&encoded, 1) - encoded.len;
        const str pieces[] = {str_from(at, encoded.len / 2),
                              str_from(at + encoded.len / 2, encoded.len - encoded.len / 2)};
        grpc_call_send_encoded(call, pieces, 2);
        buf_done(&encoded);
        break;
    default: break;
    }
}

static void fixture_on_half_close(struct grpc_call *call) { fixture_of(call)->half_closes++; }

static void fixture_on_writable(struct grpc_call *call) { fixture_of(call)->writables++; }

static void fixture_on_get(struct grpc_call *call, str path, str query)
{
    grpc_call_respond(call, str_equal(path, STR("/health")) ? 200 : 404, "text/plain", query);
}

static void fixture_on_close(struct grpc_call *call)
{
    struct fixture *f = CONTAINER_OF(call, struct fixture_call, call)->fixture;

    assert(!grpc_call_is_open(call));
    f->calls_open--;
    if (f->latest == call) f->latest = NULL;
    mem_free(call);
}

/* ---- the network ---- */

static inline struct fixture *fixture_of_env(struct env *e)
{
    return CONTAINER_OF(e, struct fixture, env);
}

static u64 fixture_random(struct env *e) { return (void)e, 7; }

static nanos fixture_mono(struct env *e) { return fixture_of_env(e)->self.now; }

static void fixture_accept(struct env *e, void *pending, struct stream *s)
{
    (void)pending;
    fixture_of_env(e)->stream = s;
    fixture_of_env(e)->is_closing = false;
}

static void fixture_flush(struct env *e, struct stream *s)
{
    struct fixture *f = fixture_of_env(e);

    if (!s->out.len) return;
    f->is_blocked |= f->is_stalled;
    if (f->is_stalled) return;
    f->writes++;
    buf_append_str(&f->to_client, buf_str(&s->out));
    buf_clear(&s->out);
}

static void fixture_close(struct env *e, struct stream *s, bool flush_first)
{
    if (flush_first) fixture_flush(e, s);
    fixture_of_env(e)->is_closing = true;
}

static inline void fixture_notify(struct fixture *f, enum env_event_kind kind)
{
    grpc_server_on_event(f->server, &(struct env_event){.kind = kind, .stream = f->stream});
    if (kind == ENV_CLOSED) f->stream = NULL;
}

/* One event-loop iteration. False: it had no event and no deadline. */
static inline bool fixture_turn(struct fixture *f)
{
    struct stream *s = f->stream;
    size_t bytes = s ? size_min(size_min(f->to_server.len, f->step), buf_room(&s->in)) : 0;

    if (s && f->is_closing) {
        fixture_notify(f, ENV_CLOSED);
    } else if (s && f->is_blocked && !f->is_stalled) {
        f->is_blocked = false;
        fixture_flush(&f->env, s);
        fixture_notify(f, ENV_DRAINED);
    } else if (bytes) {
        buf_append(&s->in, buf_bytes(&f->to_server), bytes);
        buf_consume(&f->to_server, bytes);
        fixture_notify(f, ENV_RECEIVED);
    } else if (u64_min(grpc_server_deadline(f->server), admission_deadline(&f->admission)) >
               f->self.now) {
        return false;
    }
    admission_turn(&f->admission);
    grpc_server_flush(f->server);
    return true;
}

static inline void fixture_connect(struct fixture *f)
{
    if (f->stream) fixture_notify(f, ENV_CLOSED);
    buf_clear(&f->to_server);
    buf_clear(&f->to_client);
    grpc_server_accept(f->server, NULL, CORE_KEYSPACE_DEFAULT, NULL);
}

static inline void fixture_init(struct fixture *f)
{
    static const struct env_ops ops = {.mono = fixture_mono,
                                       .random = fixture_random,
                                       .accept = fixture_accept,
                                       .flush = fixture_flush,
                                       .close = fixture_close};
    static const struct grpc_handler handler = {.new_call = fixture_new_call,
                                                .on_message = fixture_on_message,
                                                .on_half_close = fixture_on_half_close,
                                                .on_writable = fixture_on_writable,
                                                .on_get = fixture_on_get,
                                                .on_close = fixture_on_close};

    memset(f, 0, sizeof *f);
    fixture_is_overloaded = false;
    f->env.ops = &ops;
    f->step = SIZE_MAX;
    f->self.env = &f->env;
    f->self.now = 100 * NANOS_SEC;
    f->self.config.memory_bytes = 5 * FIXTURE_BUDGET;
    f->self.config.clients_max = 10;
    f->self.config.request_timeout = NANOS_SEC;
    admission_init(&f->admission, &f->self, NULL, NULL);
    f->server = grpc_server_new(
        &(struct grpc_server_config){.env = &f->env,
                                     .now = &f->self.now,
                                     .admission = &f->admission,
                                     .handler = &handler,
                                     .data = f,
                                     .methods = fixture_methods,
                                     .method_count = ARRAY_LEN(fixture_methods),
                                     .json_alias = {"/v3beta/", "/v3/"}});
    fixture_connect(f);
}

/* Also checks that every call was closed and all counted memory has come back. */
static inline void fixture_done(struct fixture *f)
{
    grpc_server_free(f->server);
    assert(f->calls_open == 0);
    assert(f->admission.bulkhead.room.bytes == 0);
    assert(f->admission.count + f->admission.rejected_count == 0);
    admission_done(&f->admission);
    buf_done(&f->to_server);
    buf_done(&f->to_client);
}
