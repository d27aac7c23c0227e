/* See owners.h. */
#include "runtime/env/owners.h"

#include "base/mem.h"
#include "runtime/env/byte_window.h"
#include "runtime/env/run_queue.h"

const char *owner_builtin_name(u32 id)
{
    switch (id) {
    case OWNER_CONNECTIONS: return "(connections)";
    case OWNER_SYSTEM: return "(system)";
    case OWNER_BACKGROUND: return "(background)";
    case OWNER_UNAUTHENTICATED: return "(unauthenticated)";
    default: return NULL;
    }
}

struct owner *owner_find(const struct env *env, u32 id)
{
    struct hash_link *l = env->owners ? hash_table_find(&env->owners->by_id, id) : NULL;

    return l ? CONTAINER_OF(l, struct owner, by_id) : NULL;
}

struct owner *owner_next(const struct env *env, const struct owner *o)
{
    if (!env->owners) return NULL;
    struct list *next = o ? o->link.next : env->owners->all.next;
    return next == &env->owners->all ? NULL : CONTAINER_OF(next, struct owner, link);
}

static struct owner *add_owner(struct env *env, u32 id)
{
    struct owner *o = mem_zalloc(sizeof *o);

    if (!env->owners) {
        env->owners = mem_zalloc(sizeof *env->owners);
        list_init(&env->owners->all);
        env->owners->run.clock = FAIR_CLOCK_START;
    }
    o->env = env;
    o->id = id;
    o->weight = id == OWNER_BACKGROUND ? OWNER_WEIGHT_BACKGROUND : OWNER_WEIGHT_DEFAULT;
    o->is_high = id == OWNER_SYSTEM;
    o->is_tenant = !owner_builtin_name(id);
    for (u32 s = 0; s < RUN_STAGES; s++)
        fair_lane_init(&o->run.lanes[s], &env->owners->run.stages[s], o);
    list_push(&env->owners->all, &o->link);
    hash_table_add(&env->owners->by_id, &o->by_id, id);
    return o;
}

struct owner *owner_hold(struct env *env, u32 id)
{
    struct owner *o = owner_find(env, id);

    if (!o) o = add_owner(env, id);
    o->holders++;
    return o;
}

void owner_release(struct owner *o)
{
    if (!o || --o->holders) return;
    struct env *env = o->env;
    if (env->owners->run.solo == o) run_queue_end_solo(&env->owners->run);
    if (o->holders) return; /* its queued items hold it now */
    list_remove(&o->link);
    hash_table_remove(&env->owners->by_id, &o->by_id);
    byte_lanes_free(o);
    mem_free(o);
    if (!list_is_empty(&env->owners->all)) return;
    for (u32 s = 0; s < RUN_STAGES; s++) fair_queue_done(&env->owners->run.stages[s]);
    byte_windows_free(env->owners);
    hash_table_done(&env->owners->by_id);
    mem_free(env->owners);
    env->owners = NULL;
}

void owner_assign(struct env *env, struct owner **held, u32 id)
{
    struct owner *before = *held;

    *held = owner_hold(env, id);
    owner_release(before);
}

void owners_charge_job(const struct env *env, struct env_job *job)
{
    const struct owner *o = owner_running(env);

    if (!o || job->weight) return;
    job->charged_to = o->id;
    job->weight = o->weight;
}
