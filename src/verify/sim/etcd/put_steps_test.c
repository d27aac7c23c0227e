/* Whole Puts on a one-node cluster, for tests/tooling/instructions: 16 at once on one connection, with values
 * of 256 bytes. step_etcd_put is the node's event loop, as in sim/command_steps_test.c. */
#include "base/testing/test.h"
#include "replica/part/status.h"
#include "server/host/parts.h"
#include "server/node/node.h"
#include "server/node/node_calls.h"
#include "verify/sim/cluster.h"
#include "verify/sim/etcd/session.h"
#include "verify/sim/run.h"

#include <stdio.h>

enum { REQUESTS = 1600, STREAMS = 16, PORT = 2379 };

static struct grpc_client *grpc;
static u32 wanted, sent, answered;
static u64 iterations; /* keeps the call of node_turn from becoming a jump */

__attribute__((noinline)) bool step_etcd_put(struct host *h);
bool step_etcd_put(struct host *h)
{
    bool more = node_turn(h->node);

    iterations++;
    return more;
}

static u16 port(const struct world *w, u32 node) { return (void)w, (void)node, PORT; }

static void on_connected(struct client *c)
{
    grpc = grpc_client_new(&(struct grpc_client_config){.authority = "node"});
    grpc_client_flush(grpc, &c->stream.out);
}

static struct client_message decode(struct client *c, str input)
{
    (void)c;
    CHECK_OK(grpc_client_receive(grpc, input));
    return (struct client_message){.kind = MESSAGE_UNSOLICITED, .bytes = input.len};
}

static void on_input(struct client *c, const void *body)
{
    (void)body;
    for (struct grpc_client_event event; grpc_client_next(grpc, &event);) {
        if (event.kind != GRPC_CLIENT_END) continue;
        CHECK_EQ(event.status.code, GRPC_OK);
        answered++;
    }
    grpc_client_flush(grpc, &c->stream.out);
}

static void send_batch(struct client *c)
{
    static const u8 value[256];
    const struct grpc_client_request method = {.path = "/etcdserverpb.KV/Put",
                                               .response = &etcdserverpb__put_response__descriptor};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    char key[32];

    c->next_at = client_now(c) + NANOS_MS / 100;
    if (sent > answered) return;
    for (u32 i = 0; i < STREAMS && sent < wanted; i++) {
        (void)snprintf(key, sizeof key, "key:%012u", sent++ * 7919 % REQUESTS);
        put.key = protobuf_bytes(str_of(key));
        put.value = protobuf_bytes(str_from(value, sizeof value));
        grpc_client_call(grpc, &method, &put.base);
    }
    grpc_client_flush(grpc, &c->stream.out);
}

static void run(struct world *w)
{
    wanted += REQUESTS;
    for (nanos end = w->now + 60 * NANOS_SEC; answered < wanted && w->now < end;)
        world_run(w, w->now + NANOS_MS);
    CHECK_EQ(answered, wanted);
}

TEST(steps, puts_are_answered)
{
    static const struct client_protocol protocol = {.name = "counted",
                                                    .port = port,
                                                    .on_connected = on_connected,
                                                    .decode = decode,
                                                    .on_unsolicited = on_input};
    static const struct workload workload = {
        .name = "counted", .protocol = &protocol, .turn = send_batch};
    struct sim_options o;

    sim_options_defaults(&o);
    o.cluster = o.calm = o.plain = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = o.founders = 1;
    struct world *w = run_begin(&o, 1);
    struct host *h = w->hosts[0];
    h->config.value_bytes_max = 64 * KIB; /* valgrind is slow to fill large files */
    h->config.wal_segment_bytes = 2 * MIB;
    h->config.reserve_bytes = 128 * KIB;
    h->config.etcd_count = 1;
    h->config.etcd[0] = (struct node_etcd_listener){.keyspace = "etcd", .port = PORT};
    (void)snprintf(h->config.etcd[0].host, sizeof h->config.etcd[0].host, "%s", h->config.host);
    host_start_at(h, 0); /* the world's own clients stay down */
    world_run(w, 5 * NANOS_SEC);
    struct client *c = client_new(w, w->client_count + 1, &workload, NANOS_MS / 100);
    w->clients[w->client_count++] = c;
    client_start(c);
    run(w); /* creates the keyspace and the keys */
    struct parts *parts = node_parts(h->node);
    for (u32 i = 0; i < parts_count(parts); i++) /* the checkers' digests would be counted */
        part_observe(parts_at(parts, i)->part, NULL, NULL);
    h->turn = step_etcd_put;
    run(w);
    CHECK(iterations > 0);
    run_end(w);
    grpc_client_free(grpc);
}

TEST_MAIN(RUN(steps, puts_are_answered))
