/* For the tests of this folder: the cluster as a core over no store, that answers what it is asked
 * at once or, told so, not yet. A `struct cluster *` is the fake itself. */
#pragma once

#include "server/cluster/fence.h"
#include "server/node/resync.h"
#include "server/cluster/cluster.h"

#include "base/mem.h"

struct fake_cluster {
    struct core *core;
    struct core_facts facts;
    bool leads;
    enum outcome_kind failed; /* what asking fails with; OUTCOME_REPLY: it is applied */
    bool slow;                /* answers only at fake_cluster_answer */
    bool unsettled;           /* a node has not heard of the latest map */
    struct cluster_request *waiting;
    struct buf command;
    u32 asked;
    u64 handed_over; /* the group that was asked to */
    u64 recovered;
    err recover_fails;
};

static struct fake_cluster *fake_cluster_now; /* the one of the test that runs */

static inline struct fake_cluster *fake_of(const struct cluster *c)
{
    return (struct fake_cluster *)(uintptr_t)(const void *)c;
}

struct cluster *node_cluster(const struct node *n)
{
    (void)n;
    return (struct cluster *)(void *)fake_cluster_now;
}
struct map *node_map(const struct node *n)
{
    (void)n;
    return (struct map *)(void *)fake_cluster_now;
}
const struct core *map_newest(const struct map *m)
{
    return m ? ((const struct fake_cluster *)(const void *)m)->core : NULL;
}
const struct move_progress *cluster_move_progress(const struct cluster *c) { return (void)c, NULL; }
const struct core_facts *cluster_facts(struct cluster *c) { return &fake_of(c)->facts; }
bool map_leads_core(const struct map *m)
{
    return ((const struct fake_cluster *)(const void *)m)->leads;
}
node_id map_core_leader(const struct map *m) { return map_leads_core(m) ? 1 : 2; }

bool cluster_hand_over(struct cluster *c, u64 part, u32 replica)
{
    (void)replica;
    fake_of(c)->handed_over = part;
    return true;
}

err resync_check_recovery(const struct node *n, u64 group) { return (void)n, (void)group, OK; }
err cluster_recover(struct cluster *c, u64 part)
{
    fake_of(c)->recovered = part;
    return fake_of(c)->recover_fails;
}

err cluster_forget_replica(struct cluster *c, u64 part)
{
    return (void)c, (void)part, ERR_NOT_FOUND;
}

static inline void fake_cluster_answer(struct fake_cluster *f)
{
    struct cluster_request *r = f->waiting;
    struct buf bytes = {0};
    struct core_reply reply;

    f->waiting = NULL;
    if (f->failed) {
        r->done(r, NULL, &(struct outcome){.kind = f->failed});
        return;
    }
    err e = core_apply(f->core, buf_str(&f->command), &bytes);
    if (!e) e = core_reply_decode(buf_str(&bytes), &reply);
    assert(!e);
    r->done(r, &reply, NULL);
    buf_done(&bytes);
}

void cluster_ask(struct cluster *c, struct cluster_request *r, const struct core_command *cmd,
                 nanos deadline)
{
    struct fake_cluster *f = fake_of(c);

    (void)deadline;
    assert(!f->waiting);
    f->asked++;
    f->waiting = r;
    buf_clear(&f->command);
    core_command_encode(cmd, &f->command);
}

bool fence_is_needed(const struct cluster *c, const struct core_command *cmd)
{
    return (void)c, (void)cmd, false;
}
bool fence_is_confirmed(struct cluster *c, u64 epoch) { return (void)c, (void)epoch, true; }
bool cluster_has_settled(const struct cluster *c, u64 epoch, u32 keyspace)
{
    (void)epoch, (void)keyspace;
    return !fake_of(c)->unsettled;
}

void cluster_cancel(struct cluster *c, struct cluster_request *r)
{
    assert(fake_of(c)->waiting == r);
    fake_of(c)->waiting = NULL;
}

static inline void fake_cluster_apply(struct fake_cluster *f, const struct core_command *cmd)
{
    struct buf payload = {0}, bytes = {0};
    struct core_reply reply;

    core_command_encode(cmd, &payload);
    err e = core_apply(f->core, buf_str(&payload), &bytes);
    if (!e) e = core_reply_decode(buf_str(&bytes), &reply);
    assert(!e);
    assert(reply.status == CORE_OK);
    buf_done(&payload);
    buf_done(&bytes);
}

static inline struct core_node_spec fake_cluster_spec(u32 number)
{
    static const char *const addresses[] = {"h1:1", "h2:1", "h3:1", "h4:1", "h5:1"};
    str address = str_of(addresses[number - 1]);

    return (struct core_node_spec){.incarnation = {{(u8)number}},
                                   .peer = address,
                                   .listeners = listeners_fixed(address, address),
                                   .version_min = 1,
                                   .version_max = 1};
}

/* Founded with `count` nodes that are up, at h1:1, h2:1 and so on. */
static inline void fake_cluster_found(struct fake_cluster *f, u32 count)
{
    struct core_command cmd = {
        .op = CORE_FOUND, .uuid = {{0xab}}, .version = 1, .node_count = count};

    *f = (struct fake_cluster){.core = core_new(NULL), .leads = true};
    for (u32 i = 0; i < count; i++) cmd.nodes[i] = fake_cluster_spec(i + 1);
    fake_cluster_apply(f, &cmd);
    fake_cluster_now = f;
}

/* One more node, up. */
static inline void fake_cluster_join(struct fake_cluster *f, u32 number)
{
    struct core_command cmd = {
        .op = CORE_NODE_JOIN, .nodes = {fake_cluster_spec(number)}, .node_count = 1};

    fake_cluster_apply(f, &cmd);
    cmd.op = CORE_NODE_UPDATE;
    cmd.node = number;
    cmd.mask = CORE_UPDATE_READY;
    fake_cluster_apply(f, &cmd);
}

static inline void fake_cluster_done(struct fake_cluster *f)
{
    core_free(f->core);
    buf_done(&f->command);
    fake_cluster_now = NULL;
}
