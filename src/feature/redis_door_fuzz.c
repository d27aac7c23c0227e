/* Bytes from several clients, in pieces, answered late and in any order, while the gateway fills
 * up, clients stop reading and hang up: the door must not trip, every request must be answered or
 * cancelled, and what is sent must be whole RESP values. Every second input begins in a keyspace of
 * several partitions. The features' commands run too, but not their background tasks. */
#include "feature/consumers/feature.h"
#include "feature/links/bucket.h"
#include "feature/links/feature.h"
#include "feature/links/links.h"
#include "feature/origins/feature.h"
#include "feature/privacy/feature.h"
#include "feature/sagas/post.h"
#include "feature/sagas/sagas_door.h"
#include "frontend/redis/testing/door_cluster.h"
#include "server/stored/stored.h"

#include <strings.h>

enum { CLIENTS = 3 };

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static const struct door_ops *const service_ops[] = {&privacy_service, &origins_service,
                                                     &links_service};
static void *services[ARRAY_LEN(service_ops)];

void *node_door(const struct node *n, const struct door_ops *ops)
{
    for (u32 i = 0; i < ARRAY_LEN(services); i++)
        if (service_ops[i] == ops) return services[i];
    return ((const struct fixture *)(const void *)n)->door;
}

/* This node may call no address. */
struct outbound_pool *sagas_http_pool(const struct node *n)
{
    static struct outbound_pool pool;

    return (void)n, &pool;
}

/* This node has no replicas and no objects. */
u32 parts_count(const struct parts *ps) { return (void)ps, 0; }
struct partition *parts_at(struct parts *ps, u32 i) { return (void)ps, (void)i, NULL; }
u64 parts_turns(const struct parts *ps) { return (void)ps, 0; }
bool stored_has_subscription(const struct node *n, const struct core_keyspace *k, str prefix)
{
    return (void)n, (void)k, (void)prefix, false;
}
static bool refuse_bucket(struct job *job, const struct core_keyspace *k, bool is_source)
{
    return (void)k, (void)is_source, job_fail(job, "ERR no bucket");
}
const struct link_mode link_mode_bucket = {
    .name = "cache", .kind = CORE_LINK, .check_keyspace = refuse_bucket};

/* features_register would link the other frontends, and with them the real node. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc, (void)argv;
    redis_commands_register(&consumer_commands);
    redis_commands_register(&privacy_commands);
    redis_commands_register(&origin_commands);
    redis_commands_register(&link_commands);
    redis_policy_register(&view_policy);
    redis_policy_register(&origin_policy);
    redis_policy_register(&link_policy);
    redis_hooks_register(&consumer_hooks);
    redis_hooks_register(&origin_hooks);
    return 0;
}

/* Something the gateway could say to this kind of request. */
static str answer_for(const struct gateway_request *req, u8 chance)
{
    static const char *const replies[] = {
        "+OK\r\n",
        "$-1\r\n",
        "$5\r\nhello\r\n",
        "-NOQUORUM no leader\r\n",
        "*-1\r\n",
        "*0\r\n",
        ":7\r\n",
        "*2\r\n+OK\r\n$1\r\nx\r\n",
        "*1\r\n$3\r\nabc\r\n",
        "-ERR x\r\n",
        "_\r\n",
        "*3\r\n:1\r\n*1\r\n:2\r\n_\r\n",
    };
    static const u8 seen[9 * 16];

    if (req->kind == GATEWAY_VERSIONS && chance & 1) {
        struct reader r = reader_of(str_from(req->entry->data + ENTRY_HEADER_BYTES + 1, 4));
        u32 keys = reader_u32(&r);
        if (keys <= 16) return str_from(seen, keys * 9);
    }
    if (req->kind == GATEWAY_BLOCK && chance & 1)
        return str_from(seen, 4); /* the first key has something */
    return str_of(replies[chance % ARRAY_LEN(replies)]);
}

static void check_output(struct far_end *e)
{
    str rest = buf_str(&e->got);

    while (rest.len) {
        size_t len = resp_value_length(rest);
        assert(len);
        rest = str_from(rest.at + len, rest.len - len);
    }
    buf_clear(&e->got);
}

static void answer_one(struct fixture *f, u8 which, u8 chance)
{
    for (u32 i = 0; i < f->request_count; i++) {
        u32 at = (which + i) % f->request_count;
        if (!f->requests[at]) continue;
        fixture_answer_index(f, at, answer_for(f->requests[at], chance), chance);
        return;
    }
    f->request_count = 0; /* none is left */
}

/* Two bytes say what happens next, the second often how much. Returns how many bytes of data it
 * took. */
static size_t step(struct fixture *f, const u8 *data, size_t size)
{
    struct far_end *e = &f->ends[f->end_count - 1 - data[0] / 16 % CLIENTS];
    u8 amount = data[1];

    switch (data[0] % 16) {
    case 0: answer_one(f, amount, amount); break;
    case 1: f->gateway_full = amount & 1; break;
    case 2: e->reads_nothing = amount & 1; break;
    case 3: f->self.now += amount * NANOS_SEC / 4; break;
    case 4:
        if (f->end_count + CLIENTS > FIXTURE_CONNECTIONS || amount > 16) break;
        if (e->stream) fixture_hang_up(f, e);
        fixture_connect(f);
        break;
    default: { /* bytes from a client */
        size_t bytes = size_min(size - 2, amount);
        if (!e->stream || e->asked_to_close) return 2;
        bytes = size_min(bytes, buf_room(&e->stream->in));
        fixture_deliver(f, e, str_from(data + 2, bytes));
        if (amount % 4) fixture_turn(f);
        return 2 + bytes;
    }
    }
    fixture_turn(f);
    return 2;
}

static bool has_word(const u8 *data, size_t size, const char *word)
{
    for (size_t i = 0; i + strlen(word) <= size; i++)
        if (strncasecmp((const char *)data + i, word, strlen(word)) == 0) return true;
    return false;
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    char problem[256];

    if (size < 4) return 0;
    /* As in Redis, inside MULTI CLIENT REPLY leaves EXEC's array without an element that it counts, and SUBSCRIBE puts one
     * in for each channel. */
    if (has_word(data, size, "multi") &&
        (has_word(data, size, "reply") || has_word(data, size, "subscribe")))
        return 0;
    struct cluster_fixture cf = cluster_new_at(data[0] & 0x40 ? QUORATE_LEVEL_MAX : 2);
    struct fixture *f = cf.f;
    bool in_many = data[0] & 0x80;
    f->self.config.value_bytes_max = (size_t)16 << (data[0] % 12);
    f->self.config.memory_bytes = 0;
    f->door = redis_door_new((struct node *)(void *)f, NODE_DOORS);
    for (u32 i = 0; i < ARRAY_LEN(services); i++)
        services[i] = service_ops[i]->make((struct node *)(void *)f, NODE_DOORS + 1 + i);
    err failed = redis_door_open(f->door, problem, sizeof problem);
    assert(failed == OK);
    for (u32 i = 0; i < CLIENTS; i++) {
        struct far_end *e = fixture_connect(f);
        if (in_many)
            fixture_deliver(f, e, i ? STR("SELECT 16\r\n") : STR("SELECT 16\r\nCLUSTER SLOTS\r\n"));
    }
    fixture_turn(f);
    for (size_t at = 1;
         at + 2 <= size && f->request_count + 2 * PIPELINE_DEPTH_MAX < FIXTURE_REQUESTS;)
        at += step(f, data + at, size - at);
    f->gateway_full = false;
    for (u32 i = 0; i < f->end_count; i++) f->ends[i].reads_nothing = false;
    for (u32 i = 0; f->request_count; i++) answer_one(f, (u8)i, (u8)i);
    redis_door_flush(f->door);
    for (u32 i = 0; i < f->end_count; i++) {
        if (f->ends[i].stream && f->ends[i].stream->impl) fixture_flush(&f->env, f->ends[i].stream);
        check_output(&f->ends[i]);
    }
    redis_door_free(f->door);
    for (u32 i = 0; i < ARRAY_LEN(services); i++) service_ops[i]->free(services[i]);
    txns_free(f->txns);
    access_free(f->access);
    for (u32 i = 0; i < f->request_count; i++) assert(!f->requests[i]);
    fixture_done(f);
    cluster_done(&cf);
    return 0;
}
