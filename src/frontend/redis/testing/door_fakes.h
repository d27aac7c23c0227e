/* For the tests of this folder: a door between clients made of buffers and gateways that only take
 * notes. The functions of the node, its partitions and their gateways are replaced at link time by
 * the ones below; a `struct node *` and a `struct parts *` are the fixture itself. There is one
 * partition, PART_DEFAULT, and no map, unless the test founds a cluster (door_cluster.h). Requests
 * wait until the test answers them (fixture_answer), in any order, or until a real keyspace in
 * memory does (fixture_serve). */
#pragma once

#include "server/cluster/fence.h"
#include "replica/part/status.h"
#include "server/cluster/cluster.h"
#include "server/node/members.h"
#include "server/node/node_calls.h"
#include "server/peers/degraded.h"
#include "server/txn/txn.h"
#include "frontend/redis/dispatch.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/prepare.h"
#include "server/gateway/on_demand.h"

#include <stdio.h>

#define FIXTURE_CONNECTIONS 1100
#define FIXTURE_REQUESTS    4096
#define FIXTURE_PARTS       128

struct far_end {           /* the client's side of a connection */
    struct stream *stream; /* NULL after the door was told that it is gone */
    struct buf got;        /* what the door has sent */
    bool asked_to_close, flushed_first, refused;
    bool reads_nothing; /* flushed bytes stay in out */
};

struct fixture;
struct fake_gateway {
    struct fixture *fixture;
    struct partition partition;
    struct store *store; /* fixture_open_keyspace */
    struct machine *machine;
    bool is_silent; /* it does not tell changes yet */
    bool is_ring;   /* of an eventual keyspace */
};

struct fixture {
    struct env env;
    struct self self;
    struct node_view view;
    struct redis_door *door;
    struct latencies latencies;
    struct kv_script_watch script_watch;
    struct sample sample;
    struct traces traces;
    struct admission admission;
    struct access *access;
    struct txns *txns;
    u32 other_keyspace; /* whose model is other_model, not Redis; 0: none */
    const struct txn_model *other_model;
    nanos least_delay, answered_at; /* of each gateway */
    nanos copies_end_at;            /* nobody tells changes any more then; 0: never */
    u64 wall_us, chance;
    u64 wall_ahead_us; /* of the machine, which is wrong */
    bool gateway_full;
    bool has_no_leader;            /* requests wait at their gateways */
    u32 checkpoints;               /* that were asked for */
    bool behind[GATEWAY_WAIT + 1]; /* by kind: every gateway has as much as ends in time */

    struct far_end ends[FIXTURE_CONNECTIONS];
    u32 end_count;
    struct gateway_request *requests[FIXTURE_REQUESTS]; /* in order of submission; NULL: answered */
    u64 asked_part[FIXTURE_REQUESTS];
    struct fake_gateway *parts[FIXTURE_PARTS]; /* by id */
    u32 part_count;
    u64 parts_changes;
    const struct core *map; /* NULL: not founded */
    u64 unreachable;        /* a node that is not connected */
    bool core_is_lost;      /* no leader of the core is heard of */
    u32 request_count, cancelled;
    char log_line[512];

    node_id others[4]; /* nodes that are connected: fixture_carry takes frames to them */
    u32 other_count;
    struct peers_stats peers;
    struct buf frames;
    size_t frame_at, queued;
    nanos silence; /* of all of them */

    struct kvs_image *image; /* fixture_open_keyspace */
    struct kvs *kvs;
    struct machine *machine; /* of the first partition */
    u64 index;
};

static inline struct fixture *fixture_of(struct env *env)
{
    return CONTAINER_OF(env, struct fixture, env);
}

/* --- the node's and the gateway's functions --- */

struct self *node_self(const struct node *n) { return &((struct fixture *)(void *)n)->self; }
static const char
    *fixture_busy_with; /* "script": it keeps all partitions busy. A test that sets it clears it */
const char *node_busy_with(const struct partition *p) { return (void)p, fixture_busy_with; }
void node_set_busy_after(struct node *n, nanos after) { (void)n, (void)after; }
struct parts *node_parts(const struct node *n) { return (struct parts *)(void *)n; }
/* Two nodes, and the older one is gone. */
void node_members(const struct node *n, struct members_view *out)
{
    (void)n;
    *out = (struct members_view){.count = 2, .oldest = 2, .duties = 2, .fence = 7};
    out->all[0] = (struct member_info){.id = 1, .state = "dead", .phi = 100};
    out->all[1] = (struct member_info){
        .id = 2, .state = "alive", .phi = 0.25, .load = 10, .map_epoch = 5};
}
struct peers *node_peers(const struct node *n) { return (struct peers *)(void *)n; }
struct admission *node_admission(const struct node *n)
{
    struct fixture *f = (struct fixture *)(void *)n;

    /* The door asks once, when the test has set the configuration. */
    admission_init(&f->admission, &f->self, node_map(n), node_parts(n));
    return &f->admission;
}
struct audit *node_audit(const struct node *n) { return (void)n, NULL; }
struct gateway *gateway_of_replica(struct gateway *g, node_id node)
{
    return (void)g, (void)node, NULL;
}
struct access *node_access(const struct node *n)
{
    struct fixture *f = (struct fixture *)(void *)n;

    if (!f->access) f->access = access_new(&f->self, node_map(n));
    return f->access;
}
static const struct kv_txns *fixture_left_open; /* in every partition; NULL: each has its own */
static const struct kv_txns *fixture_open_txns(const struct partition *h)
{
    const struct machine *m = CONTAINER_OF(h, struct fake_gateway, partition)->machine;

    return fixture_left_open || !m ? fixture_left_open : m->ops->txn->table(m);
}
static const struct txn_model *fixture_txn_model(const void *context, u32 keyspace)
{
    const struct fixture *f = context;

    return keyspace == f->other_keyspace ? f->other_model : &kv_txn_model;
}
static node_id fixture_silent; /* 0: all are in reach */
static bool fixture_is_silent(const void *f, node_id node)
{
    return (void)f, node == fixture_silent;
}
static u64 fixture_time_us(const void *f) { return ((const struct fixture *)f)->wall_us; }
struct txns *node_txns(const struct node *n)
{
    struct fixture *f = (struct fixture *)(void *)n;

    struct txns_calls calls = {.open = fixture_open_txns,
                               .model = fixture_txn_model,
                               .time_us = fixture_time_us,
                               .is_silent = fixture_is_silent,
                               .context = f};
    if (!f->txns) f->txns = txns_new(&f->self, node_map(n), node_parts(n), &calls);
    return f->txns;
}
struct sample *node_sample(const struct node *n) { return &((struct fixture *)(void *)n)->sample; }
struct traces *node_traces(const struct node *n) { return &((struct fixture *)(void *)n)->traces; }
bool node_knows_time(const struct node *n) { return (void)n, true; }
u64 node_time_us(const struct node *n) { return ((struct fixture *)(void *)n)->wall_us; }
/* The core answers at once, and every node knows. */
struct cluster *node_cluster(const struct node *n) { return (struct cluster *)(void *)n; }
bool fence_is_needed(const struct cluster *c, const struct core_command *cmd)
{
    return (void)c, (void)cmd, false;
}
bool fence_is_confirmed(struct cluster *c, u64 epoch) { return (void)c, (void)epoch, true; }
bool cluster_has_settled(const struct cluster *c, u64 epoch, u32 keyspace)
{
    return (void)c, (void)epoch, (void)keyspace, true;
}
void cluster_cancel(struct cluster *c, struct cluster_request *r) { (void)c, (void)r; }
void cluster_ask(struct cluster *c, struct cluster_request *r, const struct core_command *cmd,
                 nanos deadline)
{
    struct core *core = (struct core *)(void *)((struct fixture *)(void *)c)->map;
    struct buf payload = {0}, out = {0};
    struct core_reply reply;

    (void)deadline;
    core_command_encode(cmd, &payload);
    err e = core_apply(core, buf_str(&payload), &out);
    if (!e) e = core_reply_decode(buf_str(&out), &reply);
    assert(!e);
    r->done(r, &reply, NULL);
    buf_done(&payload);
    buf_done(&out);
}
struct map *node_map(const struct node *n) { return (struct map *)(void *)n; }
const struct core *map_newest(const struct map *m)
{
    return ((const struct fixture *)(const void *)m)->map;
}
node_id map_core_leader(const struct map *m)
{
    return ((const struct fixture *)(const void *)m)->core_is_lost ? 0 : 1;
}
bool degraded_is_reported(const struct peers *p, node_id reporter, u64 part, node_id node)
{
    return (void)p, (void)reporter, (void)part, (void)node, false;
}
bool peers_is_connected(const struct peers *p, node_id to)
{
    return ((struct fixture *)(void *)p)->unreachable != to;
}
__attribute__((weak)) u32 peers_level(const struct peers *p, node_id of)
{
    return (void)p, (void)of, 4;
}

u32 peers_connected(const struct peers *p, u32 level, node_id out[NODE_MEMBERS_MAX])
{
    const struct fixture *f = (const struct fixture *)(const void *)p;

    if (node_level_max(&f->self.config) < level) return 0;
    mem_copy(out, f->others, f->other_count * sizeof *out);
    return f->other_count;
}
const struct peers_stats *peers_stats(const struct peers *p)
{
    return &((const struct fixture *)(const void *)p)->peers;
}
size_t peers_queued(const struct peers *p, node_id to)
{
    (void)to;
    return ((const struct fixture *)(const void *)p)->queued;
}
double peers_phi(const struct peers *p, node_id of) { return (void)p, (void)of, 0; }
nanos peers_silence(const struct peers *p, node_id of)
{
    (void)of;
    return ((const struct fixture *)(const void *)p)->silence;
}
struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop)
{
    struct fixture *x = (struct fixture *)(void *)p;
    struct frame full = *f;

    (void)may_drop;
    full.src_node = x->self.config.self;
    full.dst_node = to;
    x->frame_at = frame_begin(&x->frames, &full);
    return &x->frames;
}
void peers_end(struct peers *p)
{
    struct fixture *f = (struct fixture *)(void *)p;
    frame_end(&f->frames, f->frame_at);
}
u64 parts_changes(const struct parts *ps) { return ((struct fixture *)(void *)ps)->parts_changes; }
struct partition *gateway_on_demand(const struct map *m, u64 part)
{
    return (void)m, (void)part, NULL;
}
struct partition *parts_way(struct parts *ps, u64 id)
{
    struct fixture *f = (struct fixture *)(void *)ps;

    for (u32 i = 0; i < f->part_count; i++)
        if (f->parts[i]->partition.id == id) return &f->parts[i]->partition;
    return NULL;
}
struct partition *parts_find(struct parts *ps, u64 id) { return parts_way(ps, id); }
struct work_budget *parts_work_budget(struct parts *ps) { return (void)ps, NULL; }
void parts_hold(struct parts *ps, const struct partition *h) { (void)ps, (void)h; }
node_id partition_leader(const struct partition *h) { return h->leader_hint; }

static inline struct fake_gateway *fixture_add_part(struct fixture *f, u64 id)
{
    struct fake_gateway *g = mem_zalloc(sizeof *g);

    assert(f->part_count < FIXTURE_PARTS);
    g->fixture = f;
    g->partition.id = id;
    g->partition.gateway = (struct gateway *)(void *)g;
    f->parts[f->part_count++] = g;
    f->parts_changes++;
    return g;
}
struct latencies *node_latencies(const struct node *n)
{
    return &((struct fixture *)(void *)n)->latencies;
}
bool node_knows_map(const struct node *n)
{
    (void)n;
    return true;
}
struct kv_script_watch *node_script_watch(struct node *n)
{
    return &((struct fixture *)(void *)n)->script_watch;
}
u64 node_log_bytes(const struct node *n) { return (void)n, 4096; }
bool node_is_checkpointing(const struct node *n)
{
    return ((const struct fixture *)(const void *)n)->checkpoints;
}
bool node_checkpoint(struct node *n) { return !((struct fixture *)(void *)n)->checkpoints++; }
bool node_drop_cache(struct node *n) { return (void)n, true; }
void node_pause_sweep(struct node *n, bool pauses) { (void)n, (void)pauses; }
nanos node_log_write(const struct node *n, nanos *ended_at)
{
    (void)n;
    *ended_at = 0;
    return 0;
}
size_t node_memory_used(const struct node *n) { return (void)n, 1536; }
void node_view(const struct node *n, struct node_view *out)
{
    *out = ((struct fixture *)(void *)n)->view;
}

/* A `struct part *` is the partition's `struct partition`. */
u64 part_used_bytes(const struct part *p) { return (void)p, 4096; }
bool partition_lacks_memory(const struct partition *h) { return (void)h, false; }
struct machine *part_machine(struct part *p)
{
    return CONTAINER_OF((struct partition *)(void *)p, struct fake_gateway, partition)->machine;
}

void gateway_submit(struct gateway *g, struct gateway_request *req)
{
    struct fake_gateway *fake = (struct fake_gateway *)(void *)g;
    struct fixture *f = fake->fixture;

    assert(f->request_count < FIXTURE_REQUESTS);
    f->asked_part[f->request_count] = fake->partition.id;
    f->requests[f->request_count++] = req;
    const struct core *map = routes_map(f->door->routes);
    if (req->kind == GATEWAY_WRITE && map)
        entry_raise_apply_ver(req->entry->data, entry_apply_ver_at(core_cluster(map)->version));
    if (!req->order) return;
    req->after = req->order->last_write;
    if (req->kind == GATEWAY_WRITE) req->order->last_write = f->request_count;
}

bool gateway_read_direct(struct gateway *g, const struct entry *e, struct gateway_order *order,
                         nanos now, struct buf *out)
{
    (void)g, (void)e, (void)order, (void)now, (void)out;
    return false;
}

void gateway_prefetch(struct gateway *g, const struct entry *e) { (void)g, (void)e; }

void gateway_hasten(struct gateway *g, struct gateway_request *req, nanos deadline)
{
    (void)g;
    req->deadline = u64_min(req->deadline, deadline);
}

void gateway_end_claim(struct gateway *g, u64 number) { (void)g, (void)number; }

void gateway_cancel(struct gateway *g, struct gateway_request *req)
{
    struct fixture *f = ((struct fake_gateway *)(void *)g)->fixture;

    for (u32 i = 0; i < f->request_count; i++) {
        if (f->requests[i] != req) continue;
        rcbuf_unref(req->entry);
        f->requests[i] = NULL;
        f->cancelled++;
        return;
    }
    panic("cancelled a request that is not under way");
}

bool gateway_may_be_done(const struct gateway *g, const struct gateway_request *req)
{
    (void)req;
    return !((const struct fake_gateway *)(const void *)g)->fixture->has_no_leader;
}

/* Changes are told by the test: fixture_change. */
void keeper_init(struct keeper *k, const struct keeper_ops *ops)
{
    *k = (struct keeper){.ops = ops, .prefixes_version = 1};
    list_init(&k->sessions);
}
void keeper_done(struct keeper *k) { buf_done(&k->prefixes); }
void keeper_leave(struct keeper *k) { (void)k; }
nanos keeper_look(struct keeper *k, nanos now)
{
    struct tracking *t = CONTAINER_OF(k, struct tracking, keeper);
    struct fixture *f = fixture_of(CONTAINER_OF(t, struct redis_door, tracking)->env);

    if (f->copies_end_at && now >= f->copies_end_at) {
        f->copies_end_at = 0;
        k->ops->lost(k, CORE_KEYSPACE_DEFAULT);
    }
    return f->copies_end_at ? f->copies_end_at : now + NANOS_SEC;
}
void gateway_keep(struct gateway *g, struct keeper *k, u32 keyspace)
{
    (void)g, (void)k, (void)keyspace;
}
bool gateway_is_kept(const struct gateway *g, u64 prefixes_version)
{
    return (void)prefixes_version, !((const struct fake_gateway *)(const void *)g)->is_silent;
}
bool gateway_tells_changes(const struct gateway *g, const struct gateway_request *r)
{
    return r->keeps && gateway_is_kept(g, 0);
}
struct gateway_request *gateway_request_at(struct gateway *g, u64 number)
{
    return number ? ((struct fake_gateway *)(void *)g)->fixture->requests[number - 1] : NULL;
}

enum limit_id gateway_full(const struct gateway *g)
{
    return ((const struct fake_gateway *)(const void *)g)->fixture->gateway_full
               ? LIMIT_GATEWAY_WRITES
               : LIMIT_NONE;
}

bool gateway_has_leader(const struct gateway *g)
{
    return !((const struct fake_gateway *)(const void *)g)->is_ring;
}

u64 gateway_room(const struct gateway *g, enum gateway_kind kind)
{
    return ((const struct fake_gateway *)(const void *)g)->fixture->behind[kind] ? 0 : UINT64_MAX;
}

nanos gateway_answered_at(const struct gateway *g)
{
    return ((const struct fake_gateway *)(const void *)g)->fixture->answered_at;
}

nanos gateway_least_delay(const struct gateway *g)
{
    return ((const struct fake_gateway *)(const void *)g)->fixture->least_delay;
}

/* --- the world --- */

static inline struct far_end *end_of(struct fixture *f, const struct stream *s)
{
    for (u32 i = 0; i < f->end_count; i++)
        if (f->ends[i].stream == s) return &f->ends[i];
    panic("no such connection");
}

static inline nanos fixture_mono(struct env *env) { return fixture_of(env)->self.now; }
static inline u64 fixture_wall(struct env *env)
{
    return fixture_of(env)->wall_us + fixture_of(env)->wall_ahead_us;
}
static inline u64 fixture_random(struct env *env)
{
    return fixture_of(env)->chance += 0x1111111111111111;
}
static inline void fixture_unlisten(struct env *env, struct listener *l) { (void)env, (void)l; }

static inline err fixture_listen(struct env *env, const char *host, u16 port, struct listener *l)
{
    (void)env, (void)host;
    if (port == 1) return ERR_ADDRESS_IN_USE;
    l->port = port ? port : 50000;
    return OK;
}

static inline void fixture_accept(struct env *env, void *pending, struct stream *s)
{
    struct far_end *e = pending;

    (void)env;
    e->stream = s;
    s->impl = e;
}

static inline void fixture_refuse(struct env *env, void *pending, const char *text)
{
    struct far_end *e = pending;

    (void)env;
    e->refused = true;
    if (text) buf_append_text(&e->got, text);
}

static inline void fixture_flush(struct env *env, struct stream *s)
{
    struct far_end *e = end_of(fixture_of(env), s);

    if (e->reads_nothing) return;
    buf_append_str(&e->got, buf_str(&s->out));
    buf_clear(&s->out);
}

static inline void fixture_close(struct env *env, struct stream *s, bool flush_first)
{
    struct far_end *e = end_of(fixture_of(env), s);

    assert(!e->asked_to_close || (e->flushed_first && !flush_first));
    if (flush_first) fixture_flush(env, s);
    e->asked_to_close = true;
    e->flushed_first = flush_first;
}

static inline void fixture_peer_name(struct env *env, struct stream *s, char *out, size_t size)
{
    struct fixture *f = fixture_of(env);

    snprintf(out, size, "10.0.0.1:%u", 1000 + (u32)(end_of(f, s) - f->ends));
}

static inline void fixture_log(struct env *env, enum log_level level, const char *line)
{
    struct fixture *f = fixture_of(env);

    (void)level;
    snprintf(f->log_line, sizeof f->log_line, "%s", line);
}

static inline const struct env_ops *fixture_ops(void)
{
    static const struct env_ops ops = {
        .mono = fixture_mono,
        .wall_us = fixture_wall,
        .random = fixture_random,
        .listen = fixture_listen,
        .unlisten = fixture_unlisten,
        .accept = fixture_accept,
        .refuse = fixture_refuse,
        .flush = fixture_flush,
        .close = fixture_close,
        .peer_name = fixture_peer_name,
        .log = fixture_log,
    };
    return &ops;
}

/* --- driving it --- */

/* Everything but the door, which is free already. */
static inline void fixture_done(struct fixture *f)
{
    for (u32 i = 0; i < f->end_count; i++) buf_done(&f->ends[i].got);
    for (u32 i = 0; i < f->part_count; i++) {
        if (f->parts[i]->machine) f->parts[i]->machine->ops->free(f->parts[i]->machine);
        store_free(f->parts[i]->store);
        mem_free(f->parts[i]);
    }
    sample_done(&f->sample);
    buf_done(&f->frames);
    if (f->kvs) f->kvs->ops->close(f->kvs);
    if (f->image) kvs_image_free(f->image);
    admission_done(&f->admission);
    latencies_done(&f->latencies);
    mem_free(f);
}

/* Before fixture_start the test may change f->self.config. */
static inline struct fixture *fixture_new(void)
{
    struct fixture *f = mem_zalloc(sizeof *f);

    f->env.ops = fixture_ops();
    f->self.env = &f->env;
    f->self.config.is_insecure = true; /* its clients have no address */
    f->sample.self = f->traces.self = &f->self;
    f->latencies = (struct latencies){.self = &f->self, .map = (struct map *)(void *)f};
    mem_copy(f->self.identity.cluster_id, (const u8[4]){0xc1, 0x05, 0x7e, 0x12}, 4);
    f->self.now = 100 * NANOS_SEC;
    f->wall_us = 1800000000123456;
    snprintf(f->self.config.host, sizeof f->self.config.host, "127.0.0.1");
    f->self.config.redis_port = 6379;
    f->self.config.memory_bytes = 1024 * MIB;
    f->self.config.value_bytes_max = 16 * MIB;
    f->self.config.clients_max = 1000;
    snprintf(f->self.config.redis_version, sizeof f->self.config.redis_version, REDIS_VERSION);
    f->self.config.request_timeout = 1500 * NANOS_MS;
    f->self.config.pid = 4711;
    f->self.config.debug_commands = true;
    f->view = (struct node_view){
        .self = 1, .leader = 2, .boot = 3, .serving = true, .member_count = 3};
    for (u32 i = 0; i < 3; i++)
        f->view.members[i] = (struct node_peer_view){
            .id = i + 1, .alive = true, .term = 7, .commit = 42, .applied = 41};
    fixture_add_part(f, PART_DEFAULT);
    return f;
}

static inline nanos fixture_deadline(const struct fixture *f)
{
    return u64_min(redis_door_deadline(f->door), admission_deadline(&f->admission));
}

static inline void fixture_turn(struct fixture *f)
{
    bool more;

    do {
        if (f->txns) txns_turn(f->txns);
        more = admission_turn(&f->admission);
        more |= redis_door_turn(f->door);
        redis_door_flush(f->door);
        more |= fixture_deadline(f) <= f->self.now;
        more |= f->txns && txns_deadline(f->txns) <= f->self.now;
    } while (more);
}

static inline struct far_end *fixture_connect(struct fixture *f)
{
    assert(f->end_count < FIXTURE_CONNECTIONS);
    struct far_end *e = &f->ends[f->end_count++];
    struct env_event ev = {.kind = ENV_ACCEPTED, .pending = e};

    redis_door_on_event(f->door, &ev);
    fixture_turn(f);
    return e;
}

static inline void fixture_deliver(struct fixture *f, struct far_end *e, str bytes)
{
    struct env_event ev = {.kind = ENV_RECEIVED, .stream = e->stream};

    assert(bytes.len <= buf_room(&e->stream->in));
    buf_append_str(&e->stream->in, bytes);
    redis_door_on_event(f->door, &ev);
}

static inline void fixture_end_input(struct fixture *f, struct far_end *e)
{
    struct env_event ev = {.kind = ENV_ENDED, .stream = e->stream};

    redis_door_on_event(f->door, &ev);
    fixture_turn(f);
}

static inline void fixture_hang_up(struct fixture *f, struct far_end *e)
{
    struct env_event ev = {.kind = ENV_CLOSED, .stream = e->stream};

    redis_door_on_event(f->door, &ev);
    e->stream = NULL;
    fixture_turn(f);
}

/* What came of request i is no reply of the machine. */
static inline void fixture_tell(struct fixture *f, u32 i, struct outcome o)
{
    struct gateway_request *req = f->requests[i];
    struct gateway_reply reply = {.outcome = o, .failed = o.kind != OUTCOME_OK};
    struct rcbuf *entry = req->entry;

    if (o.kind == OUTCOME_MOVED) reply.moved = entry;
    f->requests[i] = NULL;
    req->done(req, &reply);
    rcbuf_unref(entry);
    fixture_turn(f);
}

static inline void fixture_answer_index(struct fixture *f, u32 i, str bytes, u64 index)
{
    struct gateway_request *req = f->requests[i];
    bool failed = bytes.len > 1 && bytes.at[0] == '-' &&
                  ((bytes.at[1] == 'N' && bytes.at[3] != 'S') ||
                   bytes.at[1] == 'U' || /* not NOSCRIPT */
                   (bytes.at[1] == 'O' && bytes.at[2] == 'V'));
    struct gateway_reply reply = {.bytes = bytes, .index = index, .hlc = index, .failed = failed};

    assert(req);
    struct rcbuf *entry = req->entry;
    f->requests[i] = NULL;
    req->done(req, &reply);
    rcbuf_unref(entry);
    fixture_turn(f);
}
