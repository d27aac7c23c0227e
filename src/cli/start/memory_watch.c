/* See memory_watch.h. */
#include "cli/start/memory_watch.h"

#include "server/host/parts.h"
#include "server/node/node.h"
#include "server/node/node_calls.h"

#define LOOK_EVERY (50 * NANOS_MS)
#define PERIOD     NANOS_SEC
#define IDLE_PART  50 /* an idle event loop is busy for less than this part of a period */

static void end_period(struct memory_watch *w, struct env *env, nanos now)
{
    bool is_idle = (env->ops->busy_us(env) - w->busy_us) * 1000 <
                   (now - w->period_began) / IDLE_PART;

    if (is_idle) heap_rest(&w->heap, w->has_worked);
    w->has_worked = !is_idle;
    w->period_began = now;
    w->busy_us = env->ops->busy_us(env);
}

void memory_watch_turn(struct memory_watch *w, struct env *env, struct node *node)
{
    nanos now = env_mono(env);
    struct parts *parts = node_parts(node);

    heap_turn(&w->heap);
    if (LIKELY(now < w->looked_at + LOOK_EVERY) || !parts) return;
    w->looked_at = now;
    if (now >= w->period_began + PERIOD) end_period(w, env, now);
    parts_lend_memory(parts, w->memory_bytes, heap_resident());
}
