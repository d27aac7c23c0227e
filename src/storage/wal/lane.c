#include "storage/wal/wal_internal.h"

#include "base/mem.h"

struct wal *wal_lane_new(const struct wal_lane_ops *ops, void *context)
{
    struct wal *w = mem_zalloc(sizeof *w);

    w->lane = (struct wal_lane){.ops = ops, .context = context};
    return w;
}

bool wal_is_lane(const struct wal *w) { return w->lane.ops; }

u64 wal_lane_stage(struct wal *w, const struct wal_frame *f, const str *parts, u32 count)
{
    w->lane.used += WAL_FRAME_OVERHEAD;
    for (u32 i = 0; i < count; i++) w->lane.used += parts[i].len;
    w->lane.ops->stage(w->lane.context, f, parts, count);
    return ++w->units.staged;
}

u64 wal_lane_mark(struct wal *w) { return ++w->units.staged; }

/* What was staged since is on its way to who said this: the room may be a little less, and it waits there in memory. */
void wal_lane_set(struct wal *w, const struct wal_lane_state *s)
{
    assert(s->durable >= w->units.durable && s->durable <= w->units.staged);
    w->lane.told = *s;
    w->lane.used = 0;
    w->units.durable = s->durable;
    w->stats.full = s->full;
}

struct wal_lane_state wal_lane_view(const struct wal *w)
{
    return (struct wal_lane_state){.room = wal_room(w),
                                   .space = wal_space(w),
                                   .bytes_live = wal_bytes_live(w),
                                   .full = w->stats.full};
}
