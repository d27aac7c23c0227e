#include "server/cluster/move_progress.h"

static void note_moving(struct move_progress *p, nanos now)
{
    if (!p->began_at) p->began_at = now;
    p->moving_at = now;
}

void move_progress_see_plan(struct move_progress *p, const struct core_plan *plan, nanos now)
{
    if (plan->moves_running) note_moving(p, now);
    if (now > p->moving_at + MOVE_PROGRESS_GAP) *p = (struct move_progress){0};
    /* Operators and earlier leaders start moves too, and partitions grow while they move. */
    p->started_bytes = u64_max(p->started_bytes, p->moved_bytes + plan->bytes_running);
    p->moved_bytes = p->started_bytes - plan->bytes_running;
}

void move_progress_start(struct move_progress *p, u64 bytes, nanos now)
{
    note_moving(p, now);
    p->started_bytes += bytes;
}
