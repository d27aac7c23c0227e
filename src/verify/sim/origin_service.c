/* See origin_service.h. */
#include "verify/sim/origin_service.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "verify/sim/faults.h"
#include "verify/sim/net.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

enum { PORT = 9379, LARGE_VALUE_BYTES = 3000, STALL_ONE_IN = 100 };
#define STALL_MEAN      NANOS_SEC
#define OUTAGE_MEAN     (600 * NANOS_MS)
#define OUTAGE_GAP_MEAN (10 * NANOS_SEC)
#define AUDIT_MAX       (60 * NANOS_SEC) /* a circuit breaker stays open for up to 30 s */
#define AUDIT_STEP      (100 * NANOS_MS)

enum method { METHOD_GET, METHOD_PUT, METHOD_PATCH, METHOD_DELETE, METHOD_POST };

struct request {
    enum method method;
    u32 key, write;
    u64 version;

    /* Of a PATCH. */
    u64 series;
    bool has_base;
    u32 base; /* a write, or WRITE_NIL */

    struct received_call call; /* of a POST */
};

struct connection {
    struct list link;
    struct stream stream;
    bool is_closing, is_closed;
    enum { READING, EXECUTING, RESPONDING } phase;
    nanos due_at; /* the end of the phase, except of READING */
    struct request request;
    struct buf response; /* empty: the connection closes in its place */
};

/* ---- Faults ---- */

static bool is_healthy(const struct sim_origin *o) { return faults_are_over(o->host->world); }

static nanos draw_delay(struct sim_origin *o)
{
    if (is_healthy(o)) return NANOS_MS;
    return chance_exponential(&o->chance,
                              chance_one_in(&o->chance, STALL_ONE_IN) ? STALL_MEAN : o->delay_mean);
}

static bool draw_failure(struct sim_origin *o)
{
    nanos now = host_now(o->host);

    while (now >= o->outage_until) {
        o->outage_from = o->outage_until + chance_exponential(&o->chance, OUTAGE_GAP_MEAN);
        o->outage_until = o->outage_from + chance_exponential(&o->chance, OUTAGE_MEAN);
    }
    return !is_healthy(o) && (now >= o->outage_from || prng_chance(&o->chance, o->failure_ppm));
}

/* ---- Requests ---- */

static enum method method_of(str head)
{
    if (str_begins(head, STR("GET "))) return METHOD_GET;
    if (str_begins(head, STR("PUT "))) return METHOD_PUT;
    if (str_begins(head, STR("POST "))) return METHOD_POST;
    return str_begins(head, STR("PATCH ")) ? METHOD_PATCH : METHOD_DELETE;
}

static const u8 *find_text(str head, const char *text)
{
    return memmem(head.at, head.len, text, strlen(text));
}

/* The decimal number that follows `label`, or 0. */
static u64 number_after(str head, const char *label)
{
    const u8 *at = find_text(head, label);
    u64 number = 0;

    if (!at) return 0;
    for (at += strlen(label); at < head.at + head.len && *at >= '0' && *at <= '9'; at++)
        number = 10 * number + (u64)(*at - '0');
    return number;
}

static struct received_call parse_call(str head, str body)
{
    const u8 *key = find_text(head, "\nIdempotency-Key: ");

    assert(key);
    const u8 *end = memchr(key, '\r', (size_t)(head.at + head.len - key));
    return (struct received_call){
        .key = (u32)number_after(body, "\"key\":\"" CALL_KEY_PREFIX),
        .value = number_after(body, "\"after\":{\"type\":\"string\",\"value\":\""),
        .idempotency_key = hash64(key, (size_t)(end - key))};
}

/* False: the input has no whole request yet. */
static bool take_request(struct sim_origin *o, struct buf *in, struct request *out)
{
    str input = buf_str(in);
    const u8 *end = input.at ? memmem(input.at, input.len, "\r\n\r\n", 4) : NULL;

    if (!end) return false;
    str head = str_from(input.at, (size_t)(end - input.at) + 4);
    size_t body_bytes = (size_t)number_after(head, "\nContent-Length: ");
    if (input.len < head.len + body_bytes) return false;
    size_t base_bytes = (size_t)number_after(head, "\nQuorate-Base: ");
    const u8 *body = input.at + head.len;
    *out = (struct request){.method = method_of(head),
                            .key = (u32)number_after(head, " /"),
                            .version = number_after(head, "\nQuorate-Version: "),
                            .series = number_after(head, "\nQuorate-Series: "),
                            .has_base = base_bytes || find_text(head, "\nQuorate-Base: absent")};
    assert(out->key < MODEL_KEYS && base_bytes <= body_bytes);
    if (base_bytes) out->base = model_parse_body(&o->model, str_from(body, base_bytes));
    if (out->method == METHOD_PUT || out->method == METHOD_PATCH)
        out->write = model_parse_body(&o->model,
                                      str_from(body + base_bytes, body_bytes - base_bytes));
    if (out->method == METHOD_POST) out->call = parse_call(head, str_from(body, body_bytes));
    buf_consume(in, head.len + body_bytes);
    return true;
}

static void respond(struct buf *out, u32 status, u64 version, str body)
{
    buf_printf(out, "HTTP/1.1 %u Simulated\r\nContent-Length: %zu\r\n", status, body.len);
    if (version) buf_printf(out, "Quorate-Version: %llu\r\n", (unsigned long long)version);
    buf_append_text(out, "\r\n");
    buf_append_str(out, body);
}

static void execute_get(struct sim_origin *o, const struct request *r, struct buf *out)
{
    u32 write = o->rows[r->key].write;
    struct buf value = {0};

    o->loads++;
    if (write != WRITE_NIL) model_put_body(&o->model, write, &value);
    respond(out, write == WRITE_NIL ? 404 : 200, 0, buf_str(&value));
    buf_done(&value);
}

static bool conflicts(const struct origin_row *row, const struct request *r)
{
    return r->method == METHOD_PATCH && row->is_of_other_program && r->has_base &&
           r->base != row->write;
}

/* Without a conflict, the base of a new series is what the origin has. Only a delete or a SET replaces
 * a value without reading it. */
static void check_base(struct sim_origin *o, const struct request *r)
{
    const struct origin_row *row = &o->rows[r->key];
    bool may_be_blind = o->model.type == CACHE_STRING || model_key_may_be_deleted(r->key);

    if (r->series == row->series || (r->has_base ? r->base == row->write : may_be_blind)) return;
    world_violation(o->host->world, "origins: write %u of key %u is not based on write %u",
                    r->write, r->key, row->write);
}

/* A higher version must not bring an older write. */
static void store(struct sim_origin *o, const struct request *r)
{
    struct origin_row *row = &o->rows[r->key];

    if (!model_check(&o->model, "a new version at the origin", r->key, r->write, row->floor))
        return;
    if (r->method == METHOD_PATCH) check_base(o, r);
    o->writes++;
    row->version = r->version;
    row->series = r->series;
    row->write = r->write;
    row->is_of_other_program = false;
    if (r->write == WRITE_NIL) return;
    model_note_effect(&o->model, r->write);
    row->floor = u64_max(row->floor, model_write_at(&o->model, r->write)->began_at);
}

static void execute_write(struct sim_origin *o, const struct request *r, struct buf *out)
{
    const struct origin_row *row = &o->rows[r->key];
    bool has_value = r->write != WRITE_NIL && r->write != WRITE_INVALID;

    world_say(o->host->world, o->host, "the origin gets write %u of key %u with version %llu",
              r->write, r->key, (unsigned long long)r->version);
    if (!r->version || model_key_is_external(r->key)) {
        world_violation(o->host->world, "origins: a write of key %u has no version or no client",
                        r->key);
    } else if (has_value && model_write_at(&o->model, r->write)->is_refused) {
        respond(out, 422, 0, STR("refused"));
    } else if (r->version <= row->version) {
        o->old_versions++;
        bool is_repeat = o->is_conditional && r->version == row->version;
        respond(out, o->answers_412 && !is_repeat ? 412 : 204, row->version, STR(""));
    } else if (conflicts(row, r)) {
        o->conflicts++;
        respond(out, 412, 0, STR("conflict"));
    } else {
        store(o, r);
        respond(out, 204, 0, STR(""));
    }
}

static void execute_post(struct sim_origin *o, const struct request *r, struct buf *out)
{
    call_receiver_accept(o->host->world, &o->receiver, r->call);
    respond(out, 204, 0, STR(""));
}

static void execute(struct sim_origin *o, const struct request *r, struct buf *out)
{
    static const u32 failures[] = {408, 429, 500, 503};
    bool fails = draw_failure(o);

    if (o->holds_own_writes && r->key >= SHARED_KEYS && r->method != METHOD_GET) {
        respond(out, 503, 0, STR("held"));
        return;
    }
    if (!fails || chance_one_in(&o->chance, 3))
        (r->method == METHOD_GET    ? execute_get
         : r->method == METHOD_POST ? execute_post
                                    : execute_write)(o, r, out);
    if (!fails) return;
    o->failures++;
    buf_clear(out);
    if (chance_one_in(&o->chance, 3)) return;
    respond(out, failures[prng_below(&o->chance, ARRAY_LEN(failures))], 0, STR("failed"));
}

/* ---- Connections ---- */

static void close_connection(struct sim_origin *o, struct connection *c)
{
    if (!c->is_closing && !c->is_closed) env_close(&o->host->env, &c->stream, false);
    c->is_closing = true;
}

static void free_connection(struct connection *c)
{
    list_remove(&c->link);
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    buf_done(&c->response);
    mem_free(c);
}

static void on_event(struct sim_origin *o, const struct env_event *event)
{
    if (event->kind == ENV_ACCEPTED) {
        struct connection *c = mem_zalloc(sizeof *c);
        c->stream.owner = c;
        list_push(&o->connections, &c->link);
        net_accept(o->host, event->pending, &c->stream);
    } else if (event->kind == ENV_ENDED) {
        close_connection(o, event->stream->owner);
    } else if (event->kind == ENV_CLOSED) {
        ((struct connection *)event->stream->owner)->is_closed = true;
    }
}

static void serve(struct sim_origin *o, struct connection *c)
{
    nanos now = host_now(o->host);
    bool is_open = !c->is_closing && !c->is_closed;

    if (c->phase == RESPONDING && now >= c->due_at) {
        if (!c->response.len) close_connection(o, c);
        if (is_open) buf_append_str(&c->stream.out, buf_str(&c->response));
        buf_clear(&c->response);
        c->phase = READING;
    } else if (c->phase == EXECUTING && now >= c->due_at) {
        execute(o, &c->request, &c->response);
        c->phase = RESPONDING;
        c->due_at = now + draw_delay(o);
    }
    if (c->phase == READING && take_request(o, &c->stream.in, &c->request)) {
        c->phase = EXECUTING;
        c->due_at = now + draw_delay(o);
    }
    if (!c->is_closing && !c->is_closed) env_flush(&o->host->env, &c->stream);
}

static bool turn(struct host *h)
{
    struct sim_origin *o = h->program;
    nanos wake_at = NANOS_NEVER;

    for (struct env_event event; env_next_event(&h->env, &event);) on_event(o, &event);
    LIST_EACH_SAFE(at, &o->connections)
    {
        struct connection *c = CONTAINER_OF(at, struct connection, link);
        serve(o, c);
        if (c->phase != READING)
            wake_at = u64_min(wake_at, u64_max(c->due_at, host_now(h) + 1));
        else if (c->is_closed)
            free_connection(c);
    }
    env_wake_at(&h->env, wake_at);
    return false;
}

/* ---- The run ---- */

u32 sim_origin_change(struct sim_origin *o, u32 key, bool is_delete)
{
    u32 number = model_begin_write(&o->model, key, is_delete);

    model_note_effect(&o->model, number);
    o->rows[key].write = is_delete ? WRITE_NIL : number;
    o->rows[key].is_of_other_program = model_key_is_contended(key) && o->is_defined[CACHE_THROUGH];
    return number;
}

void sim_origin_make(struct world *w)
{
    bool recovers = workload_has_clients(w, &workload_recovery);
    bool receives = workload_has_clients(w, &workload_calls);

    if (!recovers && !receives && !workload_has_clients(w, &workload_origins)) return;
    struct sim_origin *o = w->origin = mem_zalloc(sizeof *o);
    struct host *h = o->host = host_new(w, w->host_count + 1, false);

    w->hosts[w->host_count++] = h;
    h->program = o;
    h->turn = turn;
    h->up = true;
    list_init(&o->connections);
    err e = net_listen(h, PORT, &o->listener);
    assert(!e);
    for (u32 i = 0; i < w->nodes; i++)
        snprintf(w->hosts[i]->config.origin_http, sizeof h->config.origin_http, SIM_ORIGIN_ADDRESS);
    for (u32 i = 0; receives && i < w->nodes; i++)
        (void)snprintf(w->hosts[i]->config.saga_http, sizeof h->config.saga_http,
                       SIM_ORIGIN_ADDRESS);

    prng_init(&o->chance, w->seed, 1000 + h->id);
    o->delay_mean = chance_between(&o->chance, NANOS_MS, 30 * NANOS_MS);
    o->failure_ppm = (u32)prng_between(&o->chance, 10000, 80000);
    o->answers_412 = !chance_one_in(&o->chance, 3);
    o->is_conditional = w->seed % 2 == 0;
    o->model.world = w;
    o->model.value_bytes = chance_one_in(&o->chance, 3) ? LARGE_VALUE_BYTES : 0;
    o->model.type = (enum cache_type)prng_below(&o->chance, CACHE_TYPES);
    for (u32 key = 0; key < (recovers ? MODEL_KEYS : SHARED_KEYS); key++)
        model_complete_write(&o->model, sim_origin_change(o, key, false));
}

void sim_origin_finish(struct world *w)
{
    struct sim_origin *o = w->origin;
    u32 first = 0;

    call_receiver_finish(w, &o->receiver);
    if (!workload_has_clients(w, &workload_origins)) return;
    while (w->clients[first]->workload != &workload_origins) first++;
    struct client *auditor = w->clients[first];
    o->is_auditing = true;
    auditor->stopping = false;
    host_turn_by(auditor->host, w->now);
    for (nanos end = w->now + AUDIT_MAX; !w->stopped && !o->is_audited && w->now < end;)
        world_run(w, w->now + AUDIT_STEP);
    auditor->stopping = true;
    if (!w->stopped && !o->is_audited)
        world_violation(w, "origins: after healing, writes stay pending or keys cannot be read");
    world_say(
        w, o->host,
        "the origin had %llu loads, %llu writes, %llu old versions, %llu conflicts, %llu failures",
        (unsigned long long)o->loads, (unsigned long long)o->writes,
        (unsigned long long)o->old_versions, (unsigned long long)o->conflicts,
        (unsigned long long)o->failures);
}

void sim_origin_free(struct world *w)
{
    struct sim_origin *o = w->origin;

    if (!o) return;
    LIST_EACH_SAFE(at, &o->connections)
    {
        free_connection(CONTAINER_OF(at, struct connection, link));
    }
    buf_done(&o->model.writes);
    mem_free(o->receiver.calls);
    mem_free(o);
}
