#include "verify/sim/levels.h"

#include "base/bytes.h"
#include "replica/machine/entry.h"
#include "server/cluster/cluster.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/host.h"
#include "wire/peer/frame.h"

enum { AT_TYPE = 4, AT_DST = 32, AT_DST_BOOT = 36 }; /* docs/formats/peer.md */
enum { PONG_BYTES = 20 };

u32 levels_old(const struct world *w)
{
    const u32 released = QUORATE_LEVEL_MAX - 1;

    return released - (u32)(w->seed % released);
}

/* The frames of 899dde3. */
static bool is_of_level_1(u16 type, const u8 *frame)
{
    if (type == FRAME_PONG) return get_u32(frame) <= FRAME_HEADER_BYTES + PONG_BYTES;
    return (type >= FRAME_HELLO && type <= FRAME_MIDDLE) || (type >= FRAME_PING && type <= FRAME_READ_INDEX_REPLY);
}

static bool has_trace_context(u16 type, const u8 *frame)
{
    enum { AT_FORWARD_FLAGS = FRAME_HEADER_BYTES + 1, IS_TRACED = 2 };

    return type == FRAME_TRACE || (type == FRAME_FORWARD && frame[AT_FORWARD_FLAGS] & IS_TRACED);
}

static const struct host *host_of(const struct world *w, u32 node)
{
    for (u32 i = 0; i < w->nodes; i++)
        if (w->hosts[i]->node && node_self(w->hosts[i]->node)->config.self == node) return w->hosts[i];
    return NULL;
}

void levels_frame(struct world *w, const u8 *frame)
{
    u16 type = get_u16(frame + AT_TYPE);
    bool is_traced = has_trace_context(type, frame);

    if (!w->options->upgrade || (is_of_level_1(type, frame) && !is_traced) || type == FRAME_CLOCK_REPLY) return; /* nobody answers who did not ask */
    const struct host *to = host_of(w, get_u32(frame + AT_DST));
    bool is_meant = to && node_self(to->node)->identity.boot == get_u32(frame + AT_DST_BOOT); /* not for the life before */
    u32 level = is_meant ? node_level_max(&node_self(to->node)->config) : QUORATE_LEVEL_MAX;
    if (level < (type >= FRAME_ADDRESSES ? 4u : is_traced ? 3u : 2u))
        world_violation(w, "a frame of type %u leaves for n%u, whose program serves level %u", type, to->id, level);
}

void levels_turn(struct world *w, const struct host *h)
{
    const struct core *map = node_cluster(h->node) ? map_newest(node_map(h->node)) : NULL;

    if (map && core_cluster(map)) w->churn->level_seen = (u32)u64_max(w->churn->level_seen, core_cluster(map)->version);
}

/* The highest that any node has seen, also if that node is down now. */
static u32 level_of(struct world *w)
{
    for (u32 i = 0; i < w->nodes; i++)
        if (w->hosts[i]->node) levels_turn(w, w->hosts[i]);
    return (u32)u64_max(w->churn->level_seen, 1);
}

/* A TICK's keys, and nothing behind them. */
static bool is_plain_tick(str body)
{
    struct reader r = reader_of(body);

    for (u32 count = reader_u32(&r); count && !r.bad; count--) {
        reader_u8(&r);
        reader_str(&r, reader_u32(&r));
    }
    return reader_end(&r) == OK;
}

void levels_entry(struct world *w, str bytes)
{
    struct entry e;

    if (!bytes.len || entry_decode(bytes, &e)) return;
    if (!w->options->upgrade && e.op == ENTRY_PREPARE && e.apply_ver < ENTRY_APPLY_VER_MAX)
        world_violation(w, "a PREPARE has apply_ver %u in a cluster that was founded at the newest level", e.apply_ver);
    if (!w->options->upgrade) return;
    bool known = entry_op_level(e.op) <= 1 && (e.op != ENTRY_TICK || is_plain_tick(e.body));
    if (!known && level_of(w) < 2)
        world_violation(w, "an entry with operation %u is in a log, which a program of level 1 does not know", e.op);
    if (e.apply_ver > ENTRY_APPLY_VER && e.apply_ver > entry_apply_ver_at(level_of(w)))
        world_violation(w, "an entry with apply_ver %u is in a log at level %u", e.apply_ver, level_of(w));
}
