/* A second protocol is one row in the table of doors: the lines "set KEY VALUE" and "get KEY", each answered by a line, beside
 * the doors that there are, in a cluster of three whose leader dies. */
#include "base/mem.h"
#include "base/testing/test.h"
#include "replica/machine/entry.h"
#include "feature/features.h"
#include "server/gateway/gateway.h"
#include "server/gateway/routes.h"
#include "server/node/node.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/run.h"

#include <stdio.h>

#define FIRST_LINE_PORT 9379

/* ---- the door ---- */

struct line_door {
    struct node *node;
    struct env *env;
    struct routes *routes;
    struct keyspace_routes *keyspace;
    struct listener listener;
    struct stream stream; /* one client at a time */
    struct gateway_request request;
    struct gateway *gateway;
    bool is_connected, is_asked;
};

static void *line_make(struct node *n, u32 kind)
{
    struct line_door *d = mem_zalloc(sizeof *d);

    d->node = n;
    d->env = node_self(n)->env;
    d->routes = routes_new(node_map(n), node_parts(n));
    d->keyspace = routes_hold(d->routes, CORE_KEYSPACE_DEFAULT);
    d->listener = (struct listener){.kind = kind, .owner = d};
    d->stream.kind = kind;
    buf_init(&d->stream.in, 0);
    buf_init(&d->stream.out, 0);
    return d;
}

static err line_open(void *door, char *problem, size_t size)
{
    struct line_door *d = door;
    const struct node_config *c = &node_self(d->node)->config;

    (void)problem, (void)size;
    return d->env->ops->listen(d->env, c->host, (u16)(FIRST_LINE_PORT + c->self - 1), &d->listener);
}

static void line_free(void *door)
{
    struct line_door *d = door;

    if (d->is_asked) gateway_cancel(d->gateway, &d->request);
    d->env->ops->unlisten(d->env, &d->listener);
    buf_done(&d->stream.in);
    buf_done(&d->stream.out);
    routes_release(d->keyspace);
    routes_free(d->routes);
    mem_free(d);
}

static void on_done(struct gateway_request *request, const struct gateway_reply *reply)
{
    struct line_door *d = CONTAINER_OF(request, struct line_door, request);

    d->is_asked = false;
    buf_append_text(&d->stream.out, reply->failed ? "failed " : "done ");
    outcome_say(&reply->outcome, &d->stream.out);
    for (size_t i = 0; i < reply->bytes.len; i++) /* the machine's reply, on one line */
        if (reply->bytes.at[i] > ' ') buf_append_u8(&d->stream.out, reply->bytes.at[i]);
    buf_append_u8(&d->stream.out, '\n');
}

static void take_line(struct line_door *d, str line)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND};
    struct buf out = {0};
    str words[3];
    u32 count = 0;
    u64 part;

    for (size_t at = 0, from = 0; at <= line.len && count < 3; at++) {
        if (at < line.len && line.at[at] != ' ') continue;
        words[count++] = str_from(line.at + from, at - from);
        from = at + 1;
    }
    entry_encode_command(0, words, count, &out);
    e.body = buf_str(&out);
    routes_look(d->routes);
    d->gateway = routes_find(d->routes, d->keyspace, words[1], &part)->gateway;
    d->request = (struct gateway_request){.kind = count == 3 ? GATEWAY_WRITE : GATEWAY_READ,
                                          .entry = entry_make(&e),
                                          .done = on_done};
    d->is_asked = true;
    gateway_submit(d->gateway, &d->request);
    buf_done(&out);
}

static void line_on_event(void *door, const struct env_event *ev)
{
    struct line_door *d = door;

    if (ev->kind == ENV_ACCEPTED) {
        d->is_connected = true;
        d->env->ops->accept(d->env, ev->pending, &d->stream);
    }
    if (ev->kind == ENV_ENDED) env_close(d->env, &d->stream, false);
    if (ev->kind == ENV_CLOSED) d->is_connected = false;
}

static bool line_turn(void *door)
{
    struct line_door *d = door;
    str in = buf_str(&d->stream.in);
    const u8 *end = in.len && !d->is_asked ? memchr(in.at, '\n', in.len) : NULL;

    if (!end) return false;
    take_line(d, str_from(in.at, (size_t)(end - in.at)));
    buf_consume(&d->stream.in, (size_t)(end - in.at) + 1);
    return true;
}

static void line_flush(void *door)
{
    struct line_door *d = door;
    if (d->is_connected) env_flush(d->env, &d->stream);
}

static const struct door_ops line_door_ops = {.name = "line",
                                              .make = line_make,
                                              .open = line_open,
                                              .free = line_free,
                                              .on_event = line_on_event,
                                              .turn = line_turn,
                                              .flush = line_flush};

/* ---- its client: one line at a time, sent again on a new connection if no answer comes ---- */

struct line_client {
    const char *line; /* NULL: nothing to ask */
    char answer[128];
};

static u16 line_port(const struct world *w, u32 node)
{
    (void)w;
    return (u16)(FIRST_LINE_PORT + node - 1);
}

static struct client_message line_decode(struct client *c, str input)
{
    struct line_client *l = c->state;
    const u8 *end = memchr(input.at, '\n', input.len);

    if (!end) return (struct client_message){.kind = MESSAGE_INCOMPLETE};
    snprintf(l->answer, sizeof l->answer, "%.*s", (int)(end - input.at), (const char *)input.at);
    return (struct client_message){.kind = MESSAGE_REPLY_NEXT,
                                   .bytes = (size_t)(end - input.at) + 1};
}

static void line_on_reply(struct client *c, const struct client_request *request, const void *body)
{
    struct line_client *l = c->state;

    (void)request, (void)body;
    l->line = NULL;
}

static void line_send(struct client *c)
{
    struct line_client *l = c->state;

    c->next_at = client_now(c) + 100 * NANOS_MS;
    if (!l->line) return;
    buf_append_text(&c->stream.out, l->line);
    client_expect(c, 0, 0, NO_PLACE);
}

static const struct client_protocol line_protocol = {
    .name = "lines", .port = line_port, .decode = line_decode, .on_reply = line_on_reply};
static const struct workload line_workload = {.name = "lines",
                                              .protocol = &line_protocol,
                                              .state_bytes = sizeof(struct line_client),
                                              .turn = line_send};

static void ask(struct world *w, struct line_client *c, const char *line, const char *answer)
{
    c->line = line;
    for (nanos end = w->now + 30 * NANOS_SEC; c->line && w->now < end;)
        world_run(w, w->now + 50 * NANOS_MS);
    CHECK(c->line == NULL);
    CHECK(strcmp(c->answer, answer) == 0);
}

TEST(line_door, a_second_protocol_is_one_row_in_the_table_of_doors)
{
    static const struct door_ops *doors[32] = {&line_door_ops};
    struct sim_options o;

    for (u32 i = 0; features_register()[i]; i++) doors[i + 1] = features_register()[i];
    sim_options_defaults(&o);
    o.doors = doors;
    o.cluster = o.calm = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = o.founders = 3;
    struct world *w = run_begin(&o, 3);
    struct client *c = client_new(w, w->client_count + 1, &line_workload, 100 * NANOS_MS);
    w->clients[w->client_count++] = c;
    cluster_start(w);

    ask(w, c->state, "set answer 42\n", "done +OK");
    host_crash(w->hosts[groups_leader(w, PART_DEFAULT) - 1], true, "the test wants it");
    ask(w, c->state, "get answer\n", "done $242");
    CHECK_EQ(w->violation_count, 0);
    run_end(w);
}

TEST_MAIN(RUN(line_door, a_second_protocol_is_one_row_in_the_table_of_doors))
