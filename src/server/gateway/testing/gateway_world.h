/* For the tests of this folder: a gateway on node 1, which has a replica, and in place of all others a list of what left the gateway.
 * Node 2 leads, unless the test says otherwise. */
#pragma once

#include "base/testing/test.h"
#include "replica/machine/entry.h"
#include "replica/part/preempt.h"
#include "replica/part/scans.h"
#include "replica/part/status.h"
#include "server/gateway/gateway_internal.h"

#include <stdio.h>

enum { ASKED_MAX = 64 };

struct asked { /* what left the gateway */
    node_id at;
    u8 kind;
    u64 number, floor, after;
    struct level level;
    u64 index;
    struct rcbuf *entry; /* NULL: it has none */
};

static struct world {
    struct env env;
    struct self self;
    struct partition partition;
    struct gateway *g;
    node_id leader, near;
    const struct core *map;           /* NULL: none has come yet */
    u32 away, at_level_3, slow_disks; /* nodes, as bits */
    struct asked asked[ASKED_MAX];
    u32 count;
    struct frame frame; /* being sent */
    node_id to;
    struct buf body;
    u8 *part; /* something to point to */
    struct machine *machine;
    void (*on_submitted)(const struct asked *a); /* to the replica here */
} w;

struct op { /* a request and what came of it */
    struct gateway_request req;
    u32 done;
    bool failed;
    char reply[256];
};

/* ---- in place of the node, its peers and its partition ---- */

u32 peers_level(const struct peers *p, node_id of)
{
    return (void)p, w.at_level_3 & BIT(of) ? 3 : 2;
}
struct machine *part_machine(struct part *p)
{
    static const struct machine_ops none;
    static struct machine some = {.ops = &none};
    return (void)p, w.machine ? w.machine : &some;
}
u64 part_age_us(struct part *p, u64 hlc)
{
    u64 now = env_wall_us(&w.env);
    return (void)p, now - u64_min(now, hlc_us(hlc));
}
nanos peers_silence(const struct peers *p, node_id of) { return (void)p, (void)of, 0; }
double peers_phi(const struct peers *p, node_id of) { return (void)p, (void)of, 0; }
const u8 *peers_incarnation(const struct peers *p, node_id of) { return (void)p, (void)of, NULL; }
u64 peers_marks(const struct peers *p, node_id of)
{
    return (void)p, w.slow_disks & BIT(of) ? STATUS_DISK_SLOW : 0;
}
const struct core *map_newest(const struct map *m) { return (void)m, w.map; }
u64 map_epoch(const struct map *m) { return (void)m, w.map ? core_cluster(w.map)->epoch : 0; }
node_id map_core_leader(const struct map *m) { return (void)m, 1; }
void parts_touch(struct parts *ps, struct partition *h) { (void)ps, (void)h; }
u64 parts_time_us(const struct parts *ps) { return (void)ps, env_wall_us(&w.env); }
node_id partition_leader(const struct partition *h) { return (void)h, w.leader; }
node_id nearby_replica(struct gateway *g) { return (void)g, w.near; }
bool peers_is_connected(const struct peers *p, node_id to) { return (void)p, !(w.away & BIT(to)); }

struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop)
{
    (void)p, (void)may_drop;
    w.frame = *f;
    w.to = to;
    buf_clear(&w.body);
    return &w.body;
}

static inline void note(struct asked a)
{
    CHECK(w.count < ASKED_MAX);
    w.asked[w.count++] = a;
}

void peers_end(struct peers *p)
{
    struct forward f;
    struct level level;

    (void)p;
    CHECK_OK(forward_decode(buf_str(&w.body), &f));
    CHECK(level_from_u64(f.level, &level));
    note((struct asked){w.to, f.kind, w.frame.req, f.floor, f.after, level, f.index,
                        f.entry.len ? rcbuf_from(f.entry) : NULL});
}

void parts_hold(struct parts *ps, const struct partition *h) { (void)ps, (void)h; }
void parts_trace(struct partition *h, const struct part_trace *t) { (void)h, (void)t; }
void parts_submit(struct partition *h, struct part_request *r)
{
    (void)h;
    struct rcbuf *entry = r->entry ? rcbuf_from(rcbuf_str(r->entry)) : NULL;
    rcbuf_unref(r->entry);
    note((struct asked){1, (u8)r->kind, r->from.number, r->floor, r->after, r->level, r->index,
                        entry});
    if (w.on_submitted) w.on_submitted(&w.asked[w.count - 1]);
}

bool part_read_direct(struct part *p, const struct entry *e, nanos now, struct buf *out)
{
    return (void)p, (void)e, (void)now, (void)out, false;
}
u64 part_applied(const struct part *p) { return (void)p, 1; }
u64 part_durable(const struct part *p) { return (void)p, 1; }
u64 part_last_index(const struct part *p) { return (void)p, 1; }
__attribute__((weak)) bool part_is_suspended(const struct part *p) { return (void)p, false; }
__attribute__((weak)) err part_scan(struct part *p, part_scan_fn *run, u64 time_us,
                                    struct buf *found)
{
    buf_clear(found);
    return run(part_machine(p), time_us, found);
}
void part_set_ahead(struct part *p, bool ahead) { (void)p, (void)ahead; }
bool part_has_session(const struct part *p, u64 session) { return (void)p, session != 0; }

static inline u64 some_number(struct env *env) { return (void)env, 1u << 20; }
static inline u64 wall(struct env *env) { return (void)env, 1000000; }
static inline nanos mono(struct env *env) { return (void)env, w.self.now; }

static inline void world_open(void)
{
    static const struct env_ops ops = {.random = some_number, .wall_us = wall, .mono = mono};

    w = (struct world){
        .self = {.env = &w.env, .now = NANOS_SEC, .identity.boot = 1}, .leader = 2, .near = 1};
    w.env.ops = &ops;
    w.self.config = (struct node_config){.self = 1,
                                         .memory_bytes = 64 * MIB,
                                         .value_bytes_max = MIB,
                                         .request_timeout = 1500 * NANOS_MS};
    w.part = mem_zalloc(8);
    w.partition = (struct partition){.id = 7, .part = (struct part *)(void *)w.part};
    w.g = gateway_new(&w.self, NULL, NULL, NULL, &w.partition);
    gateway_turn(w.g, w.self.now);
}

static inline void world_close(void)
{
    gateway_free(w.g);
    for (u32 i = 0; i < w.count; i++) rcbuf_unref(w.asked[i].entry);
    buf_done(&w.body);
    mem_free(w.part);
}

static inline void turn(nanos after)
{
    w.self.now += after;
    gateway_turn(w.g, w.self.now);
}

static inline struct rcbuf *some_entry(void)
{
    return entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = STR("x")});
}

static inline void on_done(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct op *op = CONTAINER_OF(req, struct op, req);

    op->done++;
    op->failed = reply->failed;
    struct buf told = {0};
    outcome_say(&reply->outcome, &told); /* nothing, where the partition replied */
    snprintf(op->reply, sizeof op->reply, "%.*s%.*s", STR_ARG(buf_str(&told)),
             STR_ARG(reply->bytes));
    buf_done(&told);
}

static inline void submit(struct op *op, enum gateway_kind kind, const char *level,
                          struct gateway_order *order)
{
    *op = (struct op){0};
    op->req = (struct gateway_request){
        .kind = kind, .entry = some_entry(), .order = order, .done = on_done};
    CHECK(level_parse(str_of(level), &op->req.level));
    gateway_submit(w.g, &op->req);
}

static inline void answer(const struct asked *a, enum part_status status, u64 hlc,
                          const char *bytes)
{
    struct forward_reply r = {.status = (u8)status, .hlc = hlc, .reply = str_of(bytes)};
    struct part_answer p = {
        .to = {1, 1, a->number}, .status = status, .hlc = hlc, .reply = str_of(bytes)};
    struct frame f = {.req = a->number};
    struct buf b = {0};

    if (a->at == 1) {
        gateway_on_answer(w.g, &p);
    } else {
        forward_reply_encode(&r, &b);
        CHECK_OK(gateway_on_reply(w.g, a->at, &f, buf_str(&b)));
    }
    buf_done(&b);
}
