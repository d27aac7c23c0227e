/* Redis clients behind the proxy, while nodes crash and connections are reset. Each client appends
 * unique numbers to a list in database 3: alone, in pipelines, and twice within MULTI. */
#include "verify/sim/testing/proxy_world.h"
#include "wire/resp/resp.h"

enum { CLIENTS = 4, WRITES_MAX = 20000, PIPELINE_MAX = 4, LARGE_BYTES = 100000 };
enum step { SELECTING, NAMING, WRITING, ECHOING, MULTI, QUEUE_FIRST, QUEUE_SECOND, EXEC, AUDIT };

static struct write {
    u32 copies, found;
    bool is_acknowledged, is_refused;
} writes[WRITES_MAX];

static struct caller {
    struct host *host;
    struct resp_client resp;
    enum step step;
    u32 id; /* of the write that the next reply is about */
    nanos next_at;
    bool is_silent;
} callers[CLIENTS];

static u32 write_count, unknowns, acknowledgements, reconnects;
static enum { WORKING, RESTING, AUDITING, AUDITED } phase;
static nanos timeout; /* a node that restarts after a power cut resets no waiting connection */
static u8 large[LARGE_BYTES];

static void send_words(struct caller *c, enum step step, const str *words, u32 count)
{
    struct buf out = {0};
    struct resp_writer w = {&out, 2};

    resp_array(&w, count);
    for (u32 i = 0; i < count; i++) resp_bulk(&w, words[i]);
    c->step = step;
    resp_client_send(&c->resp, buf_str(&out), 1, timeout, host_now(c->host));
    buf_done(&out);
}

static void send_push(struct caller *c, enum step step, u32 id)
{
    u8 digits[RESP_I64_TEXT];

    send_words(c, step,
               (str[]){STR("RPUSH"), STR("list"), str_from(digits, resp_format_i64(id, digits))},
               3);
}

static u32 new_write(u32 copies)
{
    CHECK(write_count < WRITES_MAX);
    writes[write_count] = (struct write){.copies = copies};
    return write_count++;
}

static void begin_work(struct caller *c)
{
    u64 kind = prng_below(&rig.chance, 20);

    c->id = write_count;
    if (kind == 0) {
        send_words(c, ECHOING, (str[]){STR("ECHO"), str_from(large, sizeof large)}, 2);
    } else if (kind < 3) {
        send_words(c, NAMING, (str[]){STR("CLIENT"), STR("INFO")}, 2);
    } else if (kind < 8) {
        (void)new_write(2);
        send_words(c, MULTI, &STR("MULTI"), 1);
    } else {
        for (u64 n = prng_between(&rig.chance, 1, PIPELINE_MAX); n; n--)
            send_push(c, WRITING, new_write(1));
    }
}

static void send_next(struct caller *c)
{
    if (c->step == MULTI || c->step == QUEUE_FIRST)
        send_push(c, c->step + 1, c->id);
    else if (c->step == QUEUE_SECOND)
        send_words(c, EXEC, &STR("EXEC"), 1);
    else if (phase == WORKING)
        begin_work(c);
    else if (phase == AUDITING && c == callers)
        send_words(c, AUDIT, (str[]){STR("LRANGE"), STR("list"), STR("0"), STR("-1")}, 4);
}

static void audit(str rest)
{
    str whole, text;
    i64 number;

    CHECK(resp_take_number(rest, '*', &number, &rest));
    while (resp_take_bulk(&rest, &whole, &text) && str_to_i64(text, &number))
        writes[number].found++;
    for (const struct write *w = writes; w < writes + write_count; w++)
        if (w->found ? w->found != w->copies || w->is_refused : w->is_acknowledged)
            world_violation(rig.w, "write %u is in the list %u times", (u32)(w - writes), w->found);
    phase = AUDITED;
}

static void on_reply(struct resp_client *resp, str reply)
{
    struct caller *c = CONTAINER_OF(resp, struct caller, resp);
    bool is_error = reply.at[0] == '-', is_unknown = str_begins(reply, STR("-UNKNOWN"));
    char address[32];

    snprintf(address, sizeof address, " addr=10.0.0.%u:", c->host->id);
    if (is_error) world_say(rig.w, c->host, "gets %.*s", (int)reply.len - 2, reply.at);
    unknowns += is_unknown;
    c->next_at = host_now(c->host) + chance_exponential(&rig.chance, 40 * NANOS_MS);
    if (c->step == WRITING || c->step == EXEC) {
        writes[c->id].is_acknowledged = !is_error;
        writes[c->id++].is_refused = is_error && !is_unknown;
        acknowledgements += !is_error;
    } else if (is_error) {
        if (c->step != NAMING && c->step != ECHOING) resp_client_close(resp);
    } else if (c->step == AUDIT) {
        audit(reply);
    } else if (c->step == NAMING && !memmem(reply.at, reply.len, address, strlen(address))) {
        world_violation(rig.w, "a node does not see%s in %.*s", address, STR_ARG(reply));
    } else if (c->step == ECHOING) {
        CHECK(reply.len > sizeof large &&
              mem_equal(reply.at + reply.len - 2 - sizeof large, large, sizeof large));
    } else if (c->step > MULTI && !str_equal(reply, STR("+QUEUED\r\n"))) {
        world_violation(rig.w, "a command within MULTI ran at once");
    }
}

static void on_closed(struct resp_client *resp)
{
    struct caller *c = CONTAINER_OF(resp, struct caller, resp);

    world_say(rig.w, c->host, "loses its connection: %s", resp_fault_text(resp->fault));
    reconnects++;
    c->next_at = host_now(c->host) + 100 * NANOS_MS;
}

static bool caller_program(struct host *h)
{
    struct caller *c = h->program;
    nanos now = host_now(h);

    for (struct env_event e; env_next_event(&h->env, &e);) resp_client_on_event(&c->resp, &e);
    if (c->is_silent) {
        if (resp_client_is_closed(&c->resp)) resp_client_dial(&c->resp, STR(""), STR(""), now);
    } else if (now >= c->next_at && resp_client_is_closed(&c->resp)) {
        resp_client_dial(&c->resp, STR(""), STR(""), now);
        send_words(c, SELECTING, (str[]){STR("SELECT"), STR("3")}, 2);
    } else if (now >= c->next_at && resp_client_is_open(&c->resp) && !c->resp.awaited) {
        send_next(c);
    }
    resp_client_flush(&c->resp, now);
    env_wake_at(&h->env, u64_min(resp_client_deadline(&c->resp), now + 10 * NANOS_MS));
    return false;
}

static void begin(u64 seed)
{
    static const struct resp_client_handler handler = {on_reply, on_closed};

    begin_world(seed);
    for (size_t i = 0; i < sizeof large; i++) large[i] = (u8)prng_next(&rig.chance);
    write_count = reconnects = 0;
    timeout = 3 * NANOS_SEC;
    phase = WORKING;
    add_route(ROUTE_RESP, RESP_PORT, NODE_SERVICE "redis");
    start_proxy();
    run_for(NANOS_SEC);
    for (struct caller *c = callers; c < callers + CLIENTS; c++) {
        *c = (struct caller){.host = add_host(caller_program, c)};
        resp_client_init(&c->resp, &(struct resp_client_config){.env = &c->host->env,
                                                                .host = "proxy",
                                                                .port = RESP_PORT,
                                                                .connect_timeout = NANOS_SEC,
                                                                .reply_bytes_max = MIB,
                                                                .handler = &handler});
        switch_on(c->host);
    }
}

static void end(void)
{
    /* A seed may draw disks with rare writes of seconds. One on the leader stops all progress until
     * the leader has handed over. */
    for (u32 i = 0; i < NODES; i++) disk_mend(rig.w->hosts[i]->disk);
    run_for(5 * NANOS_SEC);
    acknowledgements = 0;
    run_for(NANOS_SEC);
    CHECK(acknowledgements > 10);
    phase = RESTING;
    run_for(2 * NANOS_SEC);
    phase = AUDITING;
    run_for(2 * NANOS_SEC);
    CHECK_EQ(phase, AUDITED);
    end_world();
    for (u32 i = 0; i < CLIENTS; i++) resp_client_done(&callers[i].resp);
}

TEST(resp, each_write_runs_once_or_is_unknown_and_stays_in_its_transaction)
{
    unknowns = 0;
    for (u64 seed = first_seed(); seed <= last_seed(3); seed++) {
        begin(seed);
        for (u32 round = 0; round < 5; round++) {
            struct host *node = rig.w->hosts[prng_below(&rig.chance, NODES)];
            run_for(chance_between(&rig.chance, 500 * NANOS_MS, 1500 * NANOS_MS));
            node->restart_planned = true;
            host_crash(node, chance_one_in(&rig.chance, 4), "the test");
            run_for(chance_exponential(&rig.chance, NANOS_SEC));
            host_start_at(node, rig.w->now);
            (void)net_reset_any(rig.w->net);
        }
        end();
    }
    CHECK(unknowns > 0);
}

TEST(resp, a_write_is_not_sent_again_when_its_backend_is_reset)
{
    unknowns = 0;
    begin(1);
    for (u32 round = 0; round < 100; round++) {
        run_for(80 * NANOS_MS);
        net_reset_dialled_by(rig.host, &rig.chance);
    }
    end();
    CHECK(unknowns > 10);
}

TEST(resp, clients_leave_a_node_that_has_lost_power_without_closing_a_connection)
{
    begin(1); /* round robin: every node has a client */
    timeout = 60 * NANOS_SEC;
    run_for(NANOS_SEC);
    host_keep_down(rig.w->hosts[1]);
    run_for(12 * NANOS_SEC);
    for (u32 i = 0; i < CLIENTS; i++) CHECK(callers[i].next_at + NANOS_SEC > rig.w->now);
    end();
}

TEST(resp, a_connection_is_closed_where_a_move_would_weaken_its_reads)
{
    const struct core_command causal = {
        .op = CORE_KS_CREATE,
        .name = STR("chat"),
        .row_count = 2,
        .rows = {{STR("consistency"), STR("causal")}, {STR("partitions"), STR("hash:1")}}};

    begin(1);
    phase = RESTING;
    for (u32 closes = 0; closes < 2; closes++) {
        struct host *node = rig.w->hosts[closes + 1];
        if (closes) churn_ask(rig.w->churn, &causal, "chat", 0);
        run_for(3 * NANOS_SEC);
        node->restart_planned = true;
        host_crash(node, false, "the test");
        run_for(NANOS_SEC);
        CHECK_EQ(reconnects > 0, closes);
        host_start_at(node, rig.w->now);
        run_for(3 * NANOS_SEC);
    }
    phase = WORKING;
    end();
}

TEST(resp, a_client_that_never_sends_is_closed_and_an_idle_one_is_not)
{
    begin(1);
    phase = RESTING;
    callers[1].is_silent = true;
    run_for(29 * NANOS_SEC);
    CHECK_EQ(reconnects, 0);
    run_for(3 * NANOS_SEC);
    CHECK_EQ(reconnects, 1);
    phase = WORKING;
    end();
}

TEST_MAIN(RUN(resp, each_write_runs_once_or_is_unknown_and_stays_in_its_transaction),
          RUN(resp, a_write_is_not_sent_again_when_its_backend_is_reset),
          RUN(resp, clients_leave_a_node_that_has_lost_power_without_closing_a_connection),
          RUN(resp, a_connection_is_closed_where_a_move_would_weaken_its_reads),
          RUN(resp, a_client_that_never_sends_is_closed_and_an_idle_one_is_not))
