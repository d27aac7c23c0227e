/* Whole requests on a one-node cluster, for tests/tooling/instructions. Each step_ function is the node's
 * event loop during one kind of load, so its count includes the work of idle subsystems. The
 * simulator makes the counts repeatable. */
#include "base/testing/test.h"
#include "replica/part/status.h"
#include "server/host/parts.h"
#include "server/node/node.h"
#include "server/node/node_calls.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/run.h"
#include "wire/resp/resp.h"

enum { REQUESTS = 1600, PIPELINE = 16, ELEMENTS = 4000 };

static u64 iterations; /* keeps each call of node_turn from becoming a jump */

#define STEP(name)                                                                                 \
    __attribute__((noinline)) bool step_##name(struct host *h);                                    \
    bool step_##name(struct host *h)                                                               \
    {                                                                                              \
        bool more = node_turn(h->node);                                                            \
        iterations += __LINE__; /* equal functions would be merged */                              \
        return more;                                                                               \
    }

STEP(get)
STEP(lone_get)
STEP(hgetall)
STEP(zadd)
STEP(lpush)
STEP(uncounted)

/* ---- the client ---- */

struct load {
    const char *words; /* with a number in place of each '#' */
    u32 count, pipeline, modulus;
    u32 sent, answered;
};

static struct load load_of(const char *words, u32 count, u32 pipeline, u32 modulus)
{
    return (struct load){.words = words, .count = count, .pipeline = pipeline, .modulus = modulus};
}

static u16 redis_port(const struct world *w, u32 node)
{
    return w->hosts[node - 1]->config.redis_port;
}

static struct client_message decode(struct client *c, str input)
{
    size_t bytes = resp_value_length(input);

    (void)c;
    if (!bytes) return (struct client_message){.kind = MESSAGE_INCOMPLETE};
    CHECK(input.at[0] != '-' && input.at[1] != '-');
    return (struct client_message){.kind = MESSAGE_REPLY_NEXT, .bytes = bytes};
}

static void on_reply(struct client *c, const struct client_request *request, const void *body)
{
    (void)request, (void)body;
    ((struct load *)c->state)->answered++;
}

static void put_request(struct load *l, struct buf *out)
{
    struct resp_writer w = {out, 2};
    struct buf word = {0};
    u32 count = 1, number = (u32)((u64)l->sent++ * 7919 % l->modulus);

    for (const char *at = l->words; *at; at++) count += *at == ' ';
    resp_array(&w, count);
    for (const char *at = l->words; count; at++) {
        if (*at == '#') {
            buf_printf(&word, "%012u", number);
        } else if (*at && *at != ' ') {
            buf_append_u8(&word, (u8)*at);
        } else {
            resp_bulk(&w, buf_str(&word));
            buf_clear(&word);
            count--;
        }
    }
    buf_done(&word);
}

static void send_batch(struct client *c)
{
    struct load *l = c->state;

    c->next_at = client_now(c) + NANOS_MS / 100;
    for (u32 i = 0; i < l->pipeline && l->sent < l->count; i++) {
        put_request(l, &c->stream.out);
        client_expect(c, 0, 0, NO_PLACE);
    }
}

static const struct client_protocol protocol = {
    .name = "counted", .port = redis_port, .decode = decode, .on_reply = on_reply};
static const struct workload workload = {.name = "counted",
                                         .protocol = &protocol,
                                         .state_bytes = sizeof(struct load),
                                         .turn = send_batch};

static void run(struct client *c, bool (*step)(struct host *h), struct load load)
{
    struct world *w = c->host->world;
    struct load *l = c->state;

    *l = load;
    w->hosts[0]->turn = step;
    for (nanos end = w->now + 60 * NANOS_SEC; l->answered < l->count && w->now < end;)
        world_run(w, w->now + NANOS_MS);
    CHECK_EQ(l->answered, l->count);
}

TEST(steps, reads_and_writes_of_collections_are_answered)
{
    struct sim_options o;

    sim_options_defaults(&o);
    o.cluster = o.calm = o.plain = true;
    o.faults = "none";
    o.workloads = "registers";
    o.nodes = o.founders = 1;
    struct world *w = run_begin(&o, 1);
    struct node_config *config = &w->hosts[0]->config;
    config->value_bytes_max = 64 * KIB; /* valgrind is slow to fill large files */
    config->wal_segment_bytes = 2 * MIB;
    config->reserve_bytes = 128 * KIB;
    host_start_at(w->hosts[0], 0); /* the world's own clients stay down */
    world_run(w, 5 * NANOS_SEC);
    struct client *c = client_new(w, w->client_count + 1, &workload, NANOS_MS / 100);
    w->clients[w->client_count++] = c;
    client_start(c);
    struct parts *parts = node_parts(w->hosts[0]->node);
    for (u32 i = 0; i < parts_count(parts); i++) /* the checkers' digests would be counted */
        part_observe(parts_at(parts, i)->part, NULL, NULL);

    run(c, step_uncounted, load_of("CONFIG SET slowlog-log-slower-than -1", 1, 1, 1));
    run(c, step_uncounted, load_of("SET key:# ########", REQUESTS, PIPELINE, REQUESTS));
    run(c, step_get, load_of("GET key:#", REQUESTS, PIPELINE, REQUESTS));
    run(c, step_lone_get, load_of("GET key:#", REQUESTS, 1, REQUESTS));
    run(c, step_uncounted, load_of("HSET hash field:# value:#", 10, 1, 10));
    run(c, step_hgetall, load_of("HGETALL hash", REQUESTS, PIPELINE, 1));
    run(c, step_uncounted, load_of("ZADD z 1# m:#", ELEMENTS, PIPELINE, ELEMENTS));
    run(c, step_zadd, load_of("ZADD z 2# m:#", REQUESTS, PIPELINE, ELEMENTS));
    run(c, step_uncounted, load_of("LPUSH l v:#", ELEMENTS, PIPELINE, ELEMENTS));
    run(c, step_lpush, load_of("LPUSH l v:#", REQUESTS, PIPELINE, ELEMENTS));
    CHECK(iterations > 0);
    run_end(w);
}

TEST_MAIN(RUN(steps, reads_and_writes_of_collections_are_answered))
