/* Keeps the rows and log tails of all replicas within their memory limits. */
#include "replica/part/status.h"
#include "server/host/parts_internal.h"
#include "storage/segments/pool.h"

#define PRESS_EVERY (50 * NANOS_MS)

/* All stores together hold too much: each gives back what it can, also of partitions at rest. Dirty
 * rows are freed by checkpoints only, one store after the other, first where there are most. */
static void make_room(struct parts *ps, nanos now)
{
    struct partition *most = NULL;
    size_t bytes = 0, all = 0;

    ps->presses++;
    for (u32 i = 0; i < ps->count; i++) {
        struct partition *h = ps->items[i];
        if (h->lodging.at) continue;
        if (h->store) store_tidy(h->store, 64);
        if (!h->part) continue;
        if (store_is_evicting(h->store)) parts_touch(ps, h);
        all += store_dirty_bytes(h->store);
        if (store_dirty_bytes(h->store) <= bytes) continue;
        most = h;
        bytes = store_dirty_bytes(h->store);
    }
    if (!most || now < ps->pressed_at + PRESS_EVERY) return;
    if (!store_budget_needs_checkpoint(&ps->budget, all, bytes)) return;
    ps->pressed_at = now;
    part_checkpoint(most->part);
    parts_touch(ps, most);
}

static u64 tail_demand_at(const void *parts, u32 i)
{
    return ((const struct parts *)parts)->items[i]->tail_demand;
}

/* Replicas on other reactors learn the share with their next sight. */
static void share_tails(struct parts *ps, nanos now)
{
    if (!tail_budget_adjust(&ps->tails, now, ps->count, ps, tail_demand_at)) return;
    for (u32 i = 0; i < ps->count; i++)
        if (ps->items[i]->tail_demand > ps->tails.share / 2) parts_touch(ps, ps->items[i]);
}

void parts_memory_turn(struct parts *ps, nanos now)
{
    if (ps->budget.bytes > ps->budget.bytes_max) make_room(ps, now);
    share_tails(ps, now);
}

size_t parts_memory(struct parts *ps)
{
    size_t bytes = 0;
    for (u32 i = 0; i < ps->count; i++) {
        const struct partition *h = parts_at(ps, i);
        if (h->part) bytes += store_memory_bytes(h->store) + raft_tail_bytes(part_raft(h->part));
    }
    if (!ps->host.segment_pool) return bytes;
    const struct segment_pool_stats *s = segment_pool_stats(ps->host.segment_pool);
    return bytes + s->dirty_bytes + s->cache_bytes + s->index_bytes;
}

struct work_budget *parts_work_budget(struct parts *ps) { return &ps->work; }

void parts_memory_used(const struct parts *ps, u64 used[MEMORY_KINDS])
{
    used[MEMORY_ROWS] = ps->budget.bytes + annexes_budget_used(ps);
    used[MEMORY_WORK] = ps->work.bytes;
}

void parts_limit_memory(struct parts *ps, const u64 limit[MEMORY_KINDS])
{
    ps->work.bytes_max = limit[MEMORY_WORK];
    ps->tails.has_changed |= ps->tails.bytes_max != limit[MEMORY_LOG];
    ps->tails.bytes_max = limit[MEMORY_LOG];
    if (ps->annexes.items)
        annexes_set_budget(ps, limit[MEMORY_ROWS]);
    else
        ps->budget.bytes_max = limit[MEMORY_ROWS];
}

void parts_budget(const struct parts *ps, u64 *bytes_max, u64 *bytes, u64 *exceeded)
{
    *bytes_max = ps->annexes.items ? ps->annexes.budget : ps->budget.bytes_max;
    *bytes = ps->budget.bytes + annexes_budget_used(ps);
    *exceeded = ps->presses;
}

struct tail_budget *parts_tail_budget(struct parts *ps) { return &ps->tails; }
