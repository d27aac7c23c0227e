/* See owners.h. */
#include "runtime/env/owners.h"

#include "base/mem.h"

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
    }
    o->env = env;
    o->id = id;
    o->weight = id == OWNER_BACKGROUND ? OWNER_WEIGHT_BACKGROUND : OWNER_WEIGHT_DEFAULT;
    o->is_high = id == OWNER_SYSTEM;
    o->is_tenant = !owner_builtin_name(id);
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
    list_remove(&o->link);
    hash_table_remove(&env->owners->by_id, &o->by_id);
    mem_free(o);
    if (!list_is_empty(&env->owners->all)) return;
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
