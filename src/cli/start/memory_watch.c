/* See memory_watch.h. */
#include "cli/start/memory_watch.h"

#include "server/node/memory.h"
#include "server/node/node.h"
#include "server/node/node_calls.h"

#define LOOK_EVERY          (50 * NANOS_MS)
#define LOOK_STRICTLY_EVERY (5 * NANOS_MS)
#define TRIM_PART           20 /* of the time, at most, goes into returning memory under pressure */
#define PERIOD              NANOS_SEC
#define IDLE_PART           50 /* an idle event loop is busy for less than this part of a period */

static void end_period(struct memory_watch *w, struct env *env, nanos now)
{
    bool is_idle = (env->ops->busy_us(env) - w->busy_us) * 1000 <
                   (now - w->period_began) / IDLE_PART;

    if (is_idle) heap_rest(&w->heap, w->has_worked);
    w->has_worked = !is_idle;
    w->period_began = now;
    w->busy_us = env->ops->busy_us(env);
}

/* Evicted rows lower the resident memory only when the allocator returns their pages. */
static void trim(struct memory_watch *w, struct env *env, struct node *node)
{
    nanos began = env_mono(env);

    heap_rest(&w->heap, true);
    w->trim_at = began + u64_min(TRIM_PART * (env_mono(env) - began), PERIOD);
    w->unexplained = node_set_resident(node, heap_resident());
}

void memory_watch_turn(struct memory_watch *w, struct env *env, struct node *node)
{
    nanos now = env_mono(env);

    heap_turn(&w->heap);
    if (LIKELY(now < w->look_at) || !node_parts(node)) return;
    const struct node_config *c = &node_self(node)->config;
    w->look_at = now + (c->is_memory_strict ? LOOK_STRICTLY_EVERY : LOOK_EVERY);
    if (now >= w->period_began + PERIOD) end_period(w, env, now);
    u64 resident = heap_resident(), unexplained = node_set_resident(node, resident);
    w->unexplained = u64_min(w->unexplained, unexplained);
    if (resident > memory_trim_level(c) && now >= w->trim_at &&
        unexplained > w->unexplained + c->memory_bytes / 16)
        trim(w, env, node);
}
