/* See program.h. */
#include "verify/sim/program.h"

#include "base/fiber.h"
#include "verify/sim/faults.h"
#include "verify/sim/standstill.h"
#include "wire/resp/resp.h"

#define CONNECT_TIMEOUT (500 * NANOS_MS)
#define REPLY_BYTES_MAX (16 * MIB)

enum { RESP_STREAM, HTTP_STREAM, FRAMED_STREAM };

/* ---- The host ---- */

static struct program *program_of(const struct env *env)
{
    return CONTAINER_OF(env, struct host, env)->program;
}

static void on_reply(struct resp_client *c, str reply)
{
    struct program *p = program_of(c->config.env);

    buf_append_str(&p->received, reply);
    if (!c->awaited) p->wake_at = 0;
}

static void on_closed(struct resp_client *c) { program_of(c->config.env)->wake_at = 0; }

static void on_response(struct http_client_conn *c, enum http_fault fault)
{
    struct program *p = program_of(c->config.env);

    CONTAINER_OF(c, struct program_http, conn)->fault = fault;
    p->wake_at = 0;
}

static void on_framed_event(struct program *p, const struct env_event *event)
{
    if (event->kind == ENV_CONNECTED && event->result == OK) env_flush(&p->host->env, &p->framed);
    if (event->kind == ENV_ENDED || event->kind == ENV_CLOSED) p->is_framed_open = false;
    p->wake_at = 0;
}

static void resume(struct program *p)
{
    p->wake_at = NANOS_NEVER;
    if (!p->fiber || fiber_resume(p->fiber)) return;
    fiber_free(p->fiber);
    p->fiber = NULL;
}

static bool turn(struct host *h)
{
    struct program *p = h->program;
    struct env_event event;

    while (env_next_event(&h->env, &event)) {
        if (event.stream->kind == HTTP_STREAM)
            http_client_on_event(event.stream->owner, &event);
        else if (event.stream->kind == FRAMED_STREAM)
            on_framed_event(p, &event);
        else
            resp_client_on_event(event.stream->owner, &event);
    }
    if (program_now(p) >= p->wake_at) resume(p);
    nanos wake_at = NANOS_NEVER;
    for (struct program_http *i = p->http; i < p->http + ARRAY_LEN(p->http); i++) {
        if (!i->key) continue;
        http_client_flush(&i->conn, program_now(p));
        wake_at = u64_min(wake_at, http_client_deadline(&i->conn));
    }
    wake_at = u64_min(wake_at, p->wake_at);
    for (u32 i = 0; i < PROGRAM_CONNECTIONS; i++) {
        resp_client_flush(&p->connections[i], program_now(p));
        wake_at = u64_min(wake_at, resp_client_deadline(&p->connections[i]));
    }
    env_wake_at(&h->env, wake_at);
    return false;
}

static void run_on_fiber(void *context)
{
    struct program *p = context;

    p->run(p);
}

void program_start(struct program *p, struct world *w, u64 stream, void (*run)(struct program *p))
{
    p->world = w;
    p->run = run;
    prng_init(&p->chance, w->seed, stream);
    p->host = host_new(w, w->host_count + 1, false);
    w->hosts[w->host_count++] = p->host;
    p->host->program = p;
    p->host->turn = turn;
    p->host->up = true;
    p->fiber = fiber_new(4 * FIBER_STACK); /* SQLite recurses */
    fiber_begin(p->fiber, run_on_fiber, p);
    host_turn_by(p->host, w->now);
}

void program_done(struct program *p)
{
    p->is_cancelled = true;
    resume(p);
    for (u32 i = 0; i < PROGRAM_CONNECTIONS; i++) resp_client_done(&p->connections[i]);
    for (size_t i = 0; i < ARRAY_LEN(p->http); i++) http_client_done(&p->http[i].conn);
    buf_done(&p->framed.in);
    buf_done(&p->framed.out);
    buf_done(&p->received);
}

/* ---- On the fiber ---- */

/* Returns at that time, or after an event. */
static bool wait_until(struct program *p, nanos at)
{
    p->wake_at = at;
    if (!p->is_cancelled) fiber_pause(p->fiber);
    return !p->is_cancelled;
}

bool program_sleep(struct program *p, nanos duration)
{
    for (nanos until = program_now(p) + duration; program_now(p) < until;)
        if (!wait_until(p, until)) return false;
    return !p->is_cancelled;
}

bool program_pause(struct program *p, nanos mean)
{
    return program_sleep(p, 1 + prng_below(&p->chance, 2 * mean));
}

bool program_may_read_old(const struct program *p, nanos since)
{
    return faults_skew_clocks(p->world) || standstill_may_be_old(p->world, since, program_now(p));
}

bool program_is_connected(const struct program *p, u32 connection)
{
    return resp_client_is_open(&p->connections[connection]);
}

bool program_dial(struct program *p, u32 connection, const struct node_config *node)
{
    static const struct resp_client_handler handler = {on_reply, on_closed};
    struct resp_client *c = &p->connections[connection];

    while (!resp_client_is_closed(c))
        if (!wait_until(p, NANOS_NEVER)) return false;
    if (p->is_cancelled) return false;
    resp_client_init(c, &(struct resp_client_config){.env = &p->host->env,
                                                     .kind = RESP_STREAM,
                                                     .host = node->host,
                                                     .port = node->redis_port,
                                                     .connect_timeout = CONNECT_TIMEOUT,
                                                     .reply_bytes_max = REPLY_BYTES_MAX,
                                                     .handler = &handler});
    resp_client_dial(c, STR(""), STR(""), program_now(p));
    return true;
}

void program_hang_up(struct program *p, u32 connection)
{
    if (!p->is_cancelled) resp_client_close(&p->connections[connection]);
}

bool program_exchange(struct program *p, u32 connection, str commands, u32 count, nanos timeout)
{
    struct resp_client *c = &p->connections[connection];

    p->reply = p->replies = STR("");
    if (p->is_cancelled || !resp_client_is_open(c)) return false;
    buf_clear(&p->received);
    resp_client_send(c, commands, count, timeout, program_now(p));
    while (c->awaited && !resp_client_is_closed(c))
        if (!wait_until(p, NANOS_NEVER)) return false;
    if (c->awaited) return false;
    p->reply = p->replies = buf_str(&p->received);
    for (size_t len; (len = resp_value_length(p->reply)) < p->reply.len;)
        p->reply = str_from(p->reply.at + len, p->reply.len - len);
    return true;
}

bool program_reply_has(const struct program *p, const char *text)
{
    return p->reply.len && memmem(p->reply.at, p->reply.len, text, strlen(text));
}

bool program_reply_is(const struct program *p, const char *beginning)
{
    return str_begins(p->reply, str_of(beginning));
}

bool program_take_number(str *rest, i64 *out)
{
    str whole, text, behind;

    if (resp_take_number(*rest, ':', out, rest)) return true;
    if (resp_take_bulk(rest, &whole, &text)) return str_to_i64(text, out);
    if (!resp_take_number(*rest, '$', out, &behind) || *out != -1) return false;
    *rest = behind;
    *out = 0;
    return true;
}

static bool find_frame(str input, u32 count, str *out)
{
    struct reader r = reader_of(input);

    while (count--) *out = reader_str(&r, __builtin_bswap32(reader_u32(&r)));
    return !r.bad;
}

bool program_ask_framed(struct program *p, const char *host, u16 port, str requests, u32 count,
                        nanos timeout)
{
    struct env *env = &p->host->env;
    struct stream *s = &p->framed;
    nanos until = program_now(p) + timeout;

    if (p->is_cancelled) return false;
    buf_done(&s->in);
    buf_done(&s->out);
    *s = (struct stream){.kind = FRAMED_STREAM, .is_to_stranger = true};
    buf_init(&s->in, REPLY_BYTES_MAX);
    buf_append_str(&s->out, requests);
    env->ops->dial(env, host, port, s);
    p->is_framed_open = true;
    while (p->is_framed_open && !find_frame(buf_str(&s->in), count, &p->reply) &&
           program_now(p) < until)
        if (!wait_until(p, until)) return false;
    if (s->impl) env_close(env, s, false);
    while (s->impl)
        if (!wait_until(p, NANOS_NEVER)) return false;
    return find_frame(buf_str(&s->in), count, &p->reply);
}

static struct program_http *find_http(struct program *p, const void *key)
{
    for (size_t i = 0; i < ARRAY_LEN(p->http); i++)
        if (p->http[i].key == key) return &p->http[i];
    return NULL;
}

void program_send_http(struct program *p, const void *key, const char *host, u16 port,
                       const struct http_client_request *request)
{
    static const struct http_client_handler handler = {.on_done = on_response};
    struct program_http *h = find_http(p, NULL);

    if (p->is_cancelled) return;
    assert(h);
    h->key = key;
    struct http_client_conn *c = &h->conn;
    http_client_done(c);
    http_client_init(c, &(struct http_client_config){
                            .env = &p->host->env,
                            .kind = HTTP_STREAM,
                            .host = host,
                            .port = port,
                            .handler = &handler,
                            .limits = {.head_bytes = 16 * KIB, .body_bytes = REPLY_BYTES_MAX},
                            .input_bytes = 64 * KIB});
    err e = http_client_send(c, request);
    assert(!e);
}

u32 program_await_http(struct program *p, const void *key)
{
    struct program_http *h = p->latest_http = find_http(p, key);

    while (!p->is_cancelled && http_client_is_busy(&h->conn)) (void)wait_until(p, NANOS_NEVER);
    if (p->is_cancelled) return 0;
    h->key = NULL;
    p->reply = buf_str(&h->conn.body);
    return h->fault ? 0 : http_client_head(&h->conn)->status;
}

u32 program_ask_http(struct program *p, const char *host, u16 port,
                     const struct http_client_request *request)
{
    program_send_http(p, request, host, port, request);
    return program_await_http(p, request);
}

str program_http_field(const struct program *p, const char *name)
{
    return http_fields_get(http_client_head(&p->latest_http->conn)->fields, name);
}
