#include "server/survey/rebalancing.h"

#include "base/units.h"
#include "server/survey/moves.h"

#include <math.h>

enum { MEASURED_MS_MIN = 2000 };

/* The share of the open snapshots that has been sent. */
static double share_sent(struct survey *s)
{
    u32 groups = json_get(&s->groups, 0, "groups");
    struct survey_move move;
    u64 sent = 0, all = 0;

    for (u32 g = json_each(&s->groups, groups, 0); g; g = json_each(&s->groups, groups, g)) {
        if (!survey_move_of(s, g, &move) || (!move.by_snapshot && !move.behind)) continue;
        sent += move.sent;
        all += move.all;
    }
    return all ? (double)sent / (double)all : 0;
}

/* The planner counts a fixed cost for each replica as bytes. Progress is in the same measure, so
 * the estimate includes that cost and the limits on concurrent moves. */
static void say_time_left(struct survey *s, u64 running, u64 wanted, struct buf *out)
{
    double sent = share_sent(s) * (double)running, left = (double)(running + wanted) - sent;
    double moved = (double)json_get_u64(&s->plan, 0, "bytes-moved") + sent;
    double moving_ms = (double)json_get_u64(&s->plan, 0, "moving-ms");

    if (moved < 1 || moving_ms < MEASURED_MS_MIN)
        buf_append_text(out, "; no time estimate yet");
    else
        buf_printf(out, "; about %s left",
                   units_ms((u64)fmin(fmax(moving_ms * left / moved, 1000), 1e15)).at);
}

bool survey_say_rebalancing(struct survey *s, struct buf *out)
{
    u64 moves = json_get_u64(&s->plan, 0, "moves-running");
    u64 running = json_get_u64(&s->plan, 0, "bytes-running");
    u64 wanted = json_get_u64(&s->plan, 0, "bytes-wanted");

    if (!moves && !wanted) return false;
    if (moves)
        buf_printf(out, "%lu moves in progress, %s remaining", moves, units_bytes(running).at);
    if (wanted) buf_printf(out, "%s%s more to be moved", moves ? ", " : "", units_bytes(wanted).at);
    if (json_get(&s->plan, 0, "moving-ms") && !json_get_true(&s->plan, 0, "paused"))
        say_time_left(s, running, wanted, out);
    buf_append_text(out, "; see quorate rebalance status");
    return true;
}
