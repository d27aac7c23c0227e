/* The cluster's metadata as a partition's state machine. Its commands are entries like any other, so sessions, retries
 * and answers are those of every partition; their bodies are docs/formats/core.md's. */
#include "base/assert.h"
#include "base/mem.h"
#include "model/core/buckets.h"
#include "model/core/core.h"
#include "model/core/definitions.h"
#include "model/core/hidden.h"
#include "model/core/topics.h"
#include "replica/machine/machine.h"

struct core_machine {
    struct machine base;
    struct core *core;
    u64 clock; /* highest applied hlc */
};

static struct core_machine *mine(const struct machine *m)
{
    return CONTAINER_OF(m, struct core_machine, base);
}

static void machine_free(struct machine *m)
{
    core_free(mine(m)->core);
    mem_free(mine(m));
}

static void state_encode(const struct machine *m, struct buf *out)
{
    buf_append_u64(out, mine(m)->clock);
}

static err state_decode(struct machine *m, str bytes)
{
    struct reader r = reader_of(bytes);

    mine(m)->clock = bytes.len ? reader_u64(&r) : 0;
    err e = reader_end(&r);
    return e ? e : core_load(mine(m)->core);
}

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    (void)ver;
    mine(m)->clock = u64_max(mine(m)->clock, e->hlc);
    if (e->op == ENTRY_TICK) return OK;
    if (e->op != ENTRY_COMMAND) return ERR_UNSUPPORTED;
    core_set_time(mine(m)->core, hlc_us(e->hlc));
    return core_apply(mine(m)->core, e->body, out);
}

static bool newer(const struct machine *m, const struct entry *e, struct buf *name)
{
    struct core_command cmd;

    (void)m;
    if (e->op != ENTRY_COMMAND || core_command_decode(e->body, &cmd) != ERR_UNSUPPORTED) return false;
    buf_printf(name, "command %u of the cluster's metadata", e->body.len > 1 ? e->body.at[1] : 0);
    return true;
}

static enum machine_growth growth_of_topic(str encoded)
{
    struct core_topic_change change;

    if (core_topic_change_decode(encoded, &change)) return GROWTH_ADDS;
    switch (change.action) {
    case CORE_TOPIC_CREATE:
    case CORE_TOPIC_IMPORT:
    case CORE_TOPIC_CREATE_ON_USE: return GROWTH_ADDS;
    case CORE_TOPIC_ALTER: return change.partitions ? GROWTH_ADDS : GROWTH_FREES;
    case CORE_TOPIC_CREATE_COORDINATOR: return GROWTH_BOUNDED;
    default: return GROWTH_FREES;
    }
}

/* The map is small. Only commands that lead to new data add bytes. An operator makes room by drops,
 * by settings and by new nodes, and the planner by moves. */
static enum machine_growth growth(const struct machine *m, const struct entry *e)
{
    struct core_command cmd;

    (void)m;
    if (e->op != ENTRY_COMMAND || core_command_decode(e->body, &cmd)) return GROWTH_ADDS;
    switch (cmd.op) {
    case CORE_KS_CREATE: return GROWTH_ADDS;
    case CORE_TOPIC: return growth_of_topic(cmd.key);
    case CORE_BUCKET: return cmd.kind < CORE_BUCKET_DROP ? GROWTH_ADDS : GROWTH_FREES;
    case CORE_DEFINE:
        if (cmd.flags & CORE_UNDEFINE) return GROWTH_FREES;
        return cmd.kind == CORE_SCHEDULE ? GROWTH_BOUNDED : GROWTH_ADDS; /* backups must go on */
    case CORE_HIDDEN: return cmd.kind == CORE_HIDDEN_STAGE ? GROWTH_ADDS : GROWTH_FREES;
    case CORE_KS_DROP:
    case CORE_KS_SET:
    case CORE_SETTINGS:
    case CORE_NODE_JOIN:
    case CORE_NODE_UPDATE: return GROWTH_FREES;
    default: return GROWTH_BOUNDED;
    }
}

/* Whoever reads wants to know how new the map is; the map itself is read where it lies. */
static err read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out,
                bool *need_tick)
{
    const struct core_cluster *c = core_cluster(mine(m)->core);

    (void)e, (void)now_us, (void)seed;
    *need_tick = false;
    buf_append_u64(out, c ? c->epoch : 0);
    return OK;
}

static u64 clock_hlc(const struct machine *m)
{
    return mine(m)->clock;
}

static err digest(struct machine *m, u64 *out)
{
    return core_digest(mine(m)->core, out);
}

static const struct machine_ops core_ops = {
    .free = machine_free,
    .state_encode = state_encode,
    .state_decode = state_decode,
    .digest = digest,
    .clock_hlc = clock_hlc,
    .apply = apply,
    .read = read,
    .growth = growth,
    .requests.newer = newer,
};

struct machine *core_machine_new(struct core *core)
{
    struct core_machine *m = mem_zalloc(sizeof *m);

    m->base.ops = &core_ops;
    m->core = core;
    return &m->base;
}

struct core *core_machine_core(struct machine *m)
{
    return m->ops == &core_ops ? mine(m)->core : NULL;
}
