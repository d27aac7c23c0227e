/* HTTP and TCP routes, registrations and discovery, on the simulated network. */
#include "frontend/proxy/registration.h"
#include "server/http/breaker.h"
#include "server/http/server.h"
#include "verify/sim/testing/proxy_world.h"

enum { BACKENDS = 3, CLIENTS = 4, FIRST_PORT = 7000, REQUESTS_MAX = 20000, LARGE_BYTES = 150000 };

static struct request {
    bool is_post, is_chunked, is_answered;
    u32 bytes, runs, status; /* each body has `bytes` */
} requests[REQUESTS_MAX];

static u32 request_count, failed_gets, successes;
static bool has_faults, has_large_bodies;
static u8 pattern[LARGE_BYTES + 256];

static str body_of(u32 id) { return str_from(pattern + id % 256, requests[id].bytes); }

/* ---- backends ---- */

static struct server {
    struct host *host, *registrar;
    struct listener listener;
    struct http_server http;
    nanos now;
    u32 served; /* by the HTTP route; a TCP connection stays with its backend */
    struct registration_config config;
    struct registration registration;
} servers[BACKENDS];

struct connection {
    struct http_conn http;
    struct buf body;
};

static struct connection *connection_of(struct http_conn *c)
{
    return CONTAINER_OF(c, struct connection, http);
}

static struct http_conn *new_conn(struct http_server *s)
{
    (void)s;
    return mem_zalloc(sizeof(struct connection));
}

static void free_conn(struct http_conn *c)
{
    buf_done(&connection_of(c)->body);
    mem_free(c);
}

static void ignore(struct http_conn *c) { (void)c; }
static void on_body(struct http_conn *c, str piece)
{
    buf_append_str(&connection_of(c)->body, piece);
}

static void on_head(struct http_conn *c, const struct http_head *head)
{
    (void)head;
    buf_clear(&connection_of(c)->body);
}

static void on_end(struct http_conn *c)
{
    str target = http_conn_head(c)->target;
    i64 id;

    CHECK(str_to_i64(str_from(target.at + 1, target.len - 1), &id));
    struct request *r = &requests[id];
    CHECK(str_equal(buf_str(&connection_of(c)->body), r->is_post ? body_of((u32)id) : STR("")));
    bool is_balanced = http_fields_get(http_conn_head(c)->fields, "x-forwarded-for").at;
    CONTAINER_OF(c->server, struct server, http)->served += is_balanced;
    if (++r->runs > 1 && r->is_post) world_violation(rig.w, "POST %lld ran twice", (long long)id);
    if (has_faults && chance_one_in(&rig.chance, 30)) {
        if (!chance_one_in(&rig.chance, 10)) http_conn_abort(c); /* else it never responds */
        return;
    }
    CHECK_OK(http_conn_respond(c, &(struct http_response){.status = 200,
                                                          .body = body_of((u32)id),
                                                          .is_streamed = r->is_chunked,
                                                          .length = HTTP_LENGTH_UNKNOWN}));
    if (!r->is_chunked) return;
    http_conn_write(c, body_of((u32)id));
    http_conn_end(c);
}

static bool server_program(struct host *h)
{
    struct server *s = h->program;

    s->now = env_mono(&h->env);
    for (struct env_event e; env_next_event(&h->env, &e);) http_server_on_event(&s->http, &e);
    http_server_flush(&s->http);
    env_wake_at(&h->env, http_server_deadline(&s->http));
    return false;
}

static bool registrar_program(struct host *h) { return registration_turn(h->program); }

static void start_server(struct server *s)
{
    static const struct http_handler handler = {new_conn, ignore, free_conn, on_head,
                                                on_body,  on_end, ignore};

    http_server_init(&s->http, &(struct http_server_config){.env = &s->host->env,
                                                            .now = &s->now,
                                                            .handler = &handler,
                                                            .connections_max = 1000,
                                                            .limits = {KIB, KIB, MIB},
                                                            .input_bytes = 8 * KIB,
                                                            .output_bytes = 8 * KIB,
                                                            .request_timeout = 10 * NANOS_SEC,
                                                            .idle_timeout = 10 * NANOS_SEC});
    CHECK_OK(net_listen(s->host, s->config.check.port, &s->listener));
    switch_on(s->host);
}

static void crash_server(struct server *s, bool is_silent)
{
    switch_off(s->host, is_silent);
    http_server_done(&s->http);
}

static void add_server(struct server *s, u16 port)
{
    *s = (struct server){.config = {.access = rig.config.access,
                                    .service = "api",
                                    .instance = {.weight = 1, .lease = LEASE_DEFAULT},
                                    .check.port = port}};
    s->host = add_host(server_program, s);
    s->registrar = add_host(registrar_program, &s->registration);
    snprintf(s->config.instance.address, DOOR_TEXT_MAX, "10.0.0.%u:%u", s->host->id, port);
    start_server(s);
    registration_init(&s->registration, &s->registrar->env, &s->config);
    switch_on(s->registrar);
}

/* ---- clients ---- */

static struct caller {
    struct host *host;
    struct http_client_conn http;
    u32 id;
    nanos next_at;
} callers[CLIENTS];

static bool is_calling;

static void on_done(struct http_client_conn *http, enum http_fault fault)
{
    struct caller *c = CONTAINER_OF(http, struct caller, http);
    struct request *r = &requests[c->id];

    r->is_answered = true;
    r->status = fault ? 0 : http_client_head(http)->status;
    successes += r->status == 200;
    failed_gets += r->status != 200 && !r->is_post && http->config.port == HTTP_PORT;
    if (r->status == 200 && (!r->runs || !str_equal(buf_str(&http->body), body_of(c->id))))
        world_violation(rig.w, "request %u got another's response", c->id);
    c->next_at = host_now(c->host) + chance_exponential(&rig.chance, 60 * NANOS_MS);
}

static void call(struct caller *c, nanos now)
{
    struct request *r = &requests[request_count];
    bool is_large = has_large_bodies && chance_one_in(&rig.chance, 20);
    char target[16];

    CHECK(request_count < REQUESTS_MAX);
    *r = (struct request){.is_post = chance_one_in(&rig.chance, 2),
                          .is_chunked = has_large_bodies && chance_one_in(&rig.chance, 3),
                          .bytes = (u32)prng_below(&rig.chance, is_large ? LARGE_BYTES : 300)};
    snprintf(target, sizeof target, "/%u", request_count);
    const struct http_client_request request = {.method = r->is_post ? STR("POST") : STR("GET"),
                                                .target = str_of(target),
                                                .body = r->is_post ? body_of(request_count)
                                                                   : STR(""),
                                                .is_streamed = r->is_post && r->is_chunked,
                                                .length = HTTP_LENGTH_UNKNOWN,
                                                .deadline = now + 25 * NANOS_SEC};
    if (http_client_send(&c->http, &request)) return;
    c->id = request_count++;
    http_client_write(&c->http, request.body);
    http_client_end(&c->http);
}

static bool caller_program(struct host *h)
{
    struct caller *c = h->program;
    nanos now = host_now(h);

    for (struct env_event e; env_next_event(&h->env, &e);) http_client_on_event(&c->http, &e);
    if (is_calling && now >= c->next_at && !http_client_is_busy(&c->http)) call(c, now);
    http_client_flush(&c->http, now);
    env_wake_at(&h->env, u64_min(http_client_deadline(&c->http), now + 20 * NANOS_MS));
    return false;
}

/* ---- the run ---- */

static void begin(u64 seed)
{
    static const struct http_client_handler handler = {.on_done = on_done};

    begin_world(seed);
    for (size_t i = 0; i < sizeof pattern; i++) pattern[i] = (u8)prng_next(&rig.chance);
    request_count = failed_gets = successes = 0;
    has_faults = has_large_bodies = false;
    add_route(ROUTE_HTTP, HTTP_PORT, "api");
    add_route(ROUTE_TCP, TCP_PORT, "api");
    start_proxy();
    for (u32 i = 0; i < BACKENDS; i++) add_server(&servers[i], (u16)(FIRST_PORT + i));
    run_for(2 * NANOS_SEC);
    for (struct caller *c = callers; c < callers + CLIENTS; c++) {
        *c = (struct caller){.host = add_host(caller_program, c)};
        http_client_init(&c->http,
                         &(struct http_client_config){.env = &c->host->env,
                                                      .host = "proxy",
                                                      .port = c == callers ? TCP_PORT : HTTP_PORT,
                                                      .keep_alive = true,
                                                      .handler = &handler,
                                                      .limits = {0, KIB, MIB},
                                                      .input_bytes = 8 * KIB,
                                                      .output_bytes = 8 * KIB});
        switch_on(c->host);
    }
    is_calling = true;
}

static void pause_calls(void)
{
    is_calling = false;
    for (u32 i = 0; i < CLIENTS; i++)
        while (http_client_is_busy(&callers[i].http)) run_for(10 * NANOS_MS);
}

/* Returns the hash of everything that happened. */
static u64 end(void)
{
    pause_calls();
    for (u32 id = 0; id < request_count; id++) {
        CHECK(requests[id].is_answered);
        CHECK(requests[id].status != 503 || requests[id].runs == 0);
    }
    u64 hash = rig.w->trace_hash;
    end_world();
    for (u32 i = 0; i < CLIENTS; i++) http_client_done(&callers[i].http);
    for (struct server *s = servers; s < servers + BACKENDS; s++) {
        http_server_done(&s->http);
        registration_done(&s->registration);
    }
    return hash;
}

static u64 run_with_faults(u64 seed)
{
    begin(seed);
    has_faults = has_large_bodies = true;
    for (u32 round = 0; round < 20; round++) {
        struct server *s = &servers[prng_below(&rig.chance, BACKENDS)];
        if (!s->host->up)
            start_server(s);
        else if (chance_one_in(&rig.chance, 3))
            crash_server(s, chance_one_in(&rig.chance, 4));
        else
            (void)net_reset_any(rig.w->net);
        run_for(chance_exponential(&rig.chance, 500 * NANOS_MS));
    }
    has_faults = false;
    for (u32 i = 0; i < BACKENDS; i++)
        if (!servers[i].host->up) start_server(&servers[i]);
    pause_calls();
    run_for(BREAKER_REST_MAX / 2);
    is_calling = true;
    run_for(NANOS_SEC);
    failed_gets = successes = 0;
    run_for(NANOS_SEC);
    CHECK(successes > 10);
    CHECK_EQ(failed_gets, 0);
    return end();
}

TEST(http, no_post_runs_twice_and_a_503_has_not_run)
{
    for (u64 seed = first_seed(); seed <= last_seed(3); seed++) run_with_faults(seed);
}

TEST(http, a_seed_names_one_run) { CHECK_EQ(run_with_faults(4), run_with_faults(4)); }

TEST(http, no_get_fails_while_backends_are_killed_one_at_a_time)
{
    for (u64 seed = first_seed(); seed <= last_seed(2); seed++) {
        begin(seed);
        for (struct server *s = servers; s < servers + BACKENDS; s++) {
            run_for(2 * NANOS_SEC);
            crash_server(s, false);
            run_for(NANOS_SEC);
            start_server(s);
        }
        CHECK(successes > 200);
        CHECK_EQ(failed_gets, 0);
        end();
    }
}

static void cut_registrars(bool is_cut)
{
    for (u32 i = 0; i < BACKENDS; i++)
        for (u32 node = 1; node <= NODES; node++)
            net_cut(rig.w->net, servers[i].registrar->id, node, is_cut);
}

static bool gets_requests(const struct server *s)
{
    u32 before = s->served;

    run_for(2 * NANOS_SEC);
    return s->served > before;
}

TEST(discovery, the_list_survives_an_outage_and_a_restart_within_it)
{
    begin(1); /* round robin */
    for (u32 i = 0; i < NODES; i++) host_keep_down(rig.w->hosts[i]);
    cut_registrars(true);
    run_for(LEASE_DEFAULT);
    pause_calls();
    crash_proxy();
    start_proxy();
    run_for(NANOS_SEC);
    is_calling = true;
    run_for(2 * NANOS_SEC);

    for (u32 i = 0; i < NODES; i++) host_start_at(rig.w->hosts[i], rig.w->now);
    run_for(LEASE_DEFAULT * 2 / 3); /* the proxy reads an empty registry */
    switch_off(servers[0].registrar, true);
    cut_registrars(false);
    run_for(LEASE_DEFAULT + 2 * NANOS_SEC);
    CHECK_EQ(failed_gets, 0);
    CHECK(gets_requests(&servers[1]));
    CHECK(!gets_requests(&servers[0]));
    end();
}

TEST(registration, a_draining_instance_gets_no_requests_unless_it_is_the_last)
{
    begin(1);
    registration_drain(&servers[0].registration);
    run_for(NANOS_SEC);
    CHECK(!gets_requests(&servers[0]));
    for (u32 i = 1; i < BACKENDS; i++) registration_leave(&servers[i].registration);
    run_for(LEASE_DEFAULT);
    CHECK(gets_requests(&servers[0]) && !gets_requests(&servers[1]));
    CHECK_EQ(failed_gets, 0);
    end();
}

TEST_MAIN(RUN(http, no_post_runs_twice_and_a_503_has_not_run), RUN(http, a_seed_names_one_run),
          RUN(http, no_get_fails_while_backends_are_killed_one_at_a_time),
          RUN(discovery, the_list_survives_an_outage_and_a_restart_within_it),
          RUN(registration, a_draining_instance_gets_no_requests_unless_it_is_the_last))
