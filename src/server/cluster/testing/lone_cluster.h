/* For the tests of this folder: a cluster's own files over a map that the test commands, without a node, connections or
 * replicas behind them. What they call is replaced at link time by the functions below, which take notes. Node 1 is
 * the test's; three nodes founded the cluster; keyspace "orders" has partition 3. */
#pragma once

#include "base/testing/test.h"
#include "replica/part/new_group.h"
#include "server/cluster/cluster_internal.h"
#include "server/gateway/gateway.h"
#include "server/map/testing/lone_map.h"
#include "server/peers/status.h"
#include "server/self/founder.h"

#define LONE_NOTES 16

static struct lone {
    struct cluster c;
    struct self self;
    struct replica_host host;
    struct map copy;
    struct replica_row rows[LONE_NOTES];
    u8 founders[LONE_NOTES][512]; /* theirs */
    struct partition partitions[LONE_NOTES]; /* ways and replicas, as they become known */
    u32 partition_count;

    struct replica_row started[LONE_NOTES];
    u32 started_count, erased, saves, touches;
    bool started_unsaved; /* before the catalog was saved */
    struct core_command proposed[LONE_NOTES];
    u32 proposed_count;
    struct raft_config target;             /* that members were to change to */
    u32 changes;
    struct buf sent;                       /* the latest frame's body */
    u16 sent_type;
    u8 founder;      /* the first byte of the incarnation that founder_note kept */
    bool has_leftover;
    bool is_cut_off; /* no frame leaves */
    bool follows;    /* another node leads the core */
    struct partition *core; /* its replica here; NULL: none */
    struct peer_view heard[2]; /* nodes 2 and 3, as they were heard */
} lone;

/* ---- the map ---- */

static inline const struct core_part *lone_part(void) { return core_part(lone_map.core, ORDERS); }

/* Of ORDERS: a step of whatever is under way there. */
static inline void lone_step(u8 op, u8 step)
{
    LONE_DO(.op = op, .part = ORDERS, .epoch = lone_part()->epoch, .step = step);
}

/* A replica of ORDERS goes from one node to another, as far as its SWAP. */
static inline void lone_begin_move(u32 to, u32 out)
{
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MOVE, .part = ORDERS, .epoch = lone_part()->epoch, .node = to,
            .replica = out);
    lone_step(CORE_PART_STEP, CORE_STEP_PREPARED);
    lone_step(CORE_PART_STEP, CORE_STEP_SWAP);
}

static inline void lone_use_up_partition_ids(void)
{
    ((struct core_cluster *)(uintptr_t)core_cluster(lone_map.core))->next_part = CORE_PART_IDS_END;
}

static inline void lone_join_node_4(void)
{
    LONE_DO(.op = CORE_NODE_JOIN, .nodes = {lone_node(4)});
    LONE_DO(.op = CORE_NODE_UPDATE, .node = 4, .mask = CORE_UPDATE_READY, .nodes = {lone_node(4)});
}

static inline u32 lone_replica_on(u32 node)
{
    u32 found = 0;
    for (u32 i = 0; i < lone_part()->member_count; i++)
        if (lone_part()->members[i].node == node) found = lone_part()->members[i].replica;
    return found;
}

static inline void lone_log(struct env *e, enum log_level level, const char *line) { (void)e, (void)level, (void)line; }

static inline struct cluster *lone_open(void)
{
    static const struct env_ops ops = {.log = lone_log};
    static struct env env = {.ops = &ops};

    lone = (struct lone){.self = {.env = &env, .config.self = 1, .identity.incarnation = {1, 0xAA}}};
    lone_map_open();
    lone.host.replicas.rows = lone.rows;
    lone.host.self = lone.copy.self = &lone.self;
    lone.self.now = NANOS_SEC;
    lone.c = (struct cluster){.self = &lone.self, .env = &env, .host = &lone.host, .replicas = &lone.host.replicas,
                              .map = &lone.copy, .now = NANOS_SEC};
    lone.c.placement.look_again_at = NANOS_NEVER;
    return &lone.c;
}

static inline void lone_close(void)
{
    mem_free(lone.c.controller.groups);
    mem_free(lone.c.placement.ops);
    mem_free(lone.c.placement.births);
    mem_free(lone.c.reports.groups);
    buf_done(&lone.c.reports.body);
    buf_done(&lone.sent);
    core_free(lone.copy.copy);
    core_free(lone.copy.next);
    lone_map_close();
}

/* ---- in place of map.c, host.c, founder.c and changes.c ---- */

const struct core *map_newest(const struct map *m) { return m->copy ? m->copy : lone_map.core; }
struct core *map_core_here(const struct map *m) { return (void)m, lone.core ? lone_map.core : NULL; }
u64 map_epoch(const struct map *m) { return core_cluster(map_newest(m))->epoch; }
bool map_is_founded(const struct map *m) { return (void)m, true; }
bool map_leads_core(const struct map *m) { return (void)m, !lone.follows; }
struct partition *map_core_partition(const struct map *m) { return (void)m, lone.core; }
node_id map_core_leader(const struct map *m) { return (void)m, 2; }

bool founder_is_noted(const struct self *s) { return lone.founder == s->identity.incarnation[0]; }
err founder_note(const struct self *s) { return lone.founder = s->identity.incarnation[0], OK; }

bool host_clock_is_wrong(const struct replica_host *h) { return (void)h, false; }
bool host_has_slow_disk(const struct replica_host *h) { return (void)h, false; }
bool host_is_blank(const struct replica_host *h) { return (void)h, false; }
void host_place_of(u64 part, u32 *first, u32 *count)
{
    assert(part < PARTITIONS_MAX || part >= CORE_TOPIC_PART_IDS_FIRST);
    *first = (u32)part;
    *count = 1;
}
void host_erase(struct replica_host *h, const struct replica_row *row)
{
    (void)h, (void)row;
    lone.erased++;
}
bool host_has_leftover(struct replica_host *h, const struct replica_row *row) { return (void)h, (void)row, lone.has_leftover; }
err host_start(struct replica_host *h, const struct replica_row *row)
{
    lone.started[lone.started_count++] = *row;
    lone.started_unsaved |= h->replicas.dirty;
    return OK;
}

bool changes_has_room(const struct cluster *c) { return (void)c, true; }
bool changes_is_busy(const struct cluster *c, u64 part) { return (void)c, (void)part, false; }
void changes_propose(struct cluster *c, const struct core_command *cmd)
{
    (void)c;
    lone.proposed[lone.proposed_count++] = *cmd;
}

/* ---- in place of peers.c ---- */

struct buf *peers_begin(struct peers *p, node_id to, const struct frame *f, bool may_drop)
{
    (void)p, (void)to, (void)may_drop;
    if (lone.is_cut_off) return NULL;
    buf_clear(&lone.sent);
    lone.sent_type = f->type;
    return &lone.sent;
}
void peers_end(struct peers *p) { (void)p; }
node_id peers_ahead_of(struct peers *p, u32 epoch) { return (void)p, (void)epoch, 0; }
u32 peers_view(const struct peers *p, struct peer_view *out, u32 max)
{
    (void)p;
    assert(max >= ARRAY_LEN(lone.heard));
    memcpy(out, lone.heard, sizeof lone.heard);
    return ARRAY_LEN(lone.heard);
}

/* ---- in place of replicas.c ---- */

struct replica_row *replicas_find(const struct replicas *r, u64 part)
{
    for (u32 i = 0; i < r->count; i++)
        if (r->rows[i].part == part) return &r->rows[i];
    return NULL;
}
void replicas_add(struct replicas *r, const struct replica_row *row)
{
    u8 *founders = lone.founders[r->count];
    struct replica_row *kept = &r->rows[r->count++];

    for (; kept > r->rows && kept[-1].part > row->part; kept--) kept[0] = kept[-1]; /* by part */
    assert(row->founders.len <= sizeof lone.founders[0]);
    *kept = *row;
    mem_copy(founders, row->founders.at, row->founders.len);
    kept->founders.at = founders;
    r->dirty = true;
}
void replicas_remove(struct replicas *r, u64 part) { (void)r, (void)part; }
bool replicas_has_siblings(const struct replica_row *row) { return (void)row, true; }
err replicas_save(struct replicas *r)
{
    lone.saves += r->dirty;
    r->dirty = false;
    return OK;
}

/* ---- in place of parts.c and the partitions ---- */

bool gateway_is_idle(const struct gateway *g) { return (void)g, true; }
bool gateway_has_caught_up(struct gateway *g, u64 fence) { return (void)g, (void)fence, false; }
bool gateway_may_leave(struct gateway *g) { return (void)g, true; }
bool gateway_needs_rebuild(struct gateway *g) { return (void)g, false; }
bool gateways_need_node(struct parts *parts, node_id node) { return (void)parts, (void)node, false; }
static struct list lone_worked;
struct list *parts_worked(struct parts *ps)
{
    (void)ps;
    if (!lone_worked.next) list_init(&lone_worked);
    return &lone_worked;
}
void parts_note_worked(struct parts *ps, struct partition *h) { (void)ps, (void)h; }
void parts_hold(struct parts *ps, const struct partition *h) { (void)ps, (void)h; }
struct partition *parts_find(struct parts *ps, u64 part)
{
    (void)ps;
    for (u32 i = 0; i < lone.partition_count; i++)
        if (lone.partitions[i].id == part) return &lone.partitions[i];
    return NULL;
}
struct partition *parts_add_remote(struct parts *ps, u64 part)
{
    (void)ps;
    lone.partitions[lone.partition_count] = (struct partition){.id = part};
    return &lone.partitions[lone.partition_count++];
}
u32 parts_count(const struct parts *ps) { return (void)ps, lone.partition_count; }
struct partition *parts_at(struct parts *ps, u32 i) { return (void)ps, &lone.partitions[i]; }
void parts_forget(struct parts *ps, struct partition *h) { (void)ps, (void)h; }
void parts_retire(struct parts *ps, struct partition *h) { (void)ps, h->retiring = true; }
bool parts_take_erased(struct parts *ps) { return (void)ps, false; }
void part_boot_new_group(struct part *p, nanos node_started_at, bool campaigns_first) { (void)p, (void)node_started_at, (void)campaigns_first; }
/* These two give way in a test that links a real replica. */
__attribute__((weak)) bool part_defer_call(struct part *p, void (*call)(void *, u64), void *context)
{
    return (void)p, (void)call, (void)context, false;
}
__attribute__((weak)) bool part_is_suspended(const struct part *p) { return (void)p, false; }
void part_set_first_term(struct part *p, u64 term) { (void)p, (void)term; }
void parts_touch(struct parts *ps, struct partition *h) { (void)ps, (void)h, lone.touches++; }
node_id partition_leader(const struct partition *h) { return h->leader_hint; }
