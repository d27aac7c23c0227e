/* The object store in the node's turn. */
#include "server/objects/objects_internal.h"

#include "server/gateway/routes.h"
#include "server/self/memory_budget.h"
#include "server/tasks/tasks.h"
#include "storage/chunks/root.h"
#include "wire/peer/frame.h"

struct objects *objects_new(const struct objects_node *node)
{
    struct objects *o = mem_zalloc(sizeof *o);

    o->node = *node;
    o->self = node->self;
    EACH_CHUNK_DISK(disk, node->disks)
    {
        o->upkeep.had_root |= chunk_root_exists(o->self->env, disk->path);
    }
    o->routes = routes_new(node->map, node->parts);
    coroutines_init(&o->coroutines, o->self);
    wishes_init(&o->wishes, o->self);
    list_init(&o->calls.all);
    list_init(&o->members.all);
    list_init(&o->memory.waiting);
    for (u32 kind = 0; kind < MEMORY_KINDS; kind++)
        o->memory.limit[kind] = memory_ceiling(&o->self->config, kind);
    return o;
}

void objects_free(struct objects *o)
{
    if (!o) return;
    coroutines_done(&o->coroutines);
    if (o->collector.tasks) tasks_free(o->collector.tasks);
    members_free(o);
    hash_table_done(&o->calls.by_number);
    routes_free(o->routes);
    mem_free(o);
}

/* Without buckets and requests. The collector and the wishes come only with coroutines. */
static bool is_idle(const struct objects *o) { return list_is_empty(&o->coroutines.running); }

bool objects_turn(struct objects *o)
{
    if (is_idle(o)) return false;
    if (o->collector.tasks) {
        tasks_follow_map(o->collector.tasks, o->self->full_nodes.since); /* a full disk wakes all */
        tasks_turn(o->collector.tasks);
    }
    wishes_look(&o->wishes);
    return coroutines_turn(&o->coroutines);
}

nanos objects_deadline(const struct objects *o)
{
    if (is_idle(o)) return NANOS_NEVER;
    nanos at = u64_min(coroutines_deadline(&o->coroutines), wishes_deadline(&o->wishes));

    return o->collector.tasks ? u64_min(at, tasks_deadline(o->collector.tasks)) : at;
}

err objects_on_frame(struct objects *o, node_id from, const struct frame *f, str body)
{
    struct chunk_request request;

    if (f->type == FRAME_CHUNK_REPLY)
        chunk_calls_on_reply(o, from, f->req, body);
    else if (chunk_request_decode(body, &request))
        serve_request(o, (struct chunk_caller){from, f->src_boot, f->req}, &request);
    else
        return ERR_MALFORMED;
    return OK;
}

void objects_on_peer_lost(struct objects *o, node_id peer)
{
    chunk_calls_on_lost(o, peer);
    serve_on_lost(o, peer);
    upkeep_schedule_all(o, 2 * NANOS_SEC); /* it may have ended a chunk at only some members */
}

/* ---- For frontends ---- */

bool objects_are_in_use(const struct objects *o) { return o->upkeep.scheduler != NULL; }

struct coroutine *objects_start(struct objects *o, coroutine_fn run, void *context)
{
    return coroutine_start(&o->coroutines, run, context);
}

const struct core *objects_newest_map(const struct objects *o)
{
    const struct core *map = map_newest(o->node.map);

    return map && core_cluster(map) ? map : NULL;
}

const struct core *objects_map(const struct coroutine *co)
{
    return objects_newest_map(objects_of(co));
}

void objects_random(const struct coroutine *co, void *out, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += sizeof(u64)) {
        u64 value = env_random(objects_of(co)->self->env);
        mem_copy((u8 *)out + at, &value, size_min(sizeof value, bytes - at));
    }
}

nanos objects_garbage_delay(const struct coroutine *co)
{
    u64 settings[CORE_CLUSTER_SETTINGS];
    const struct core *map = objects_map(co);

    if (map) return core_cluster(map)->settings[CORE_GARBAGE_DELAY_S] * NANOS_SEC;
    core_settings_default(settings);
    return settings[CORE_GARBAGE_DELAY_S] * NANOS_SEC;
}

void objects_set_caches(struct objects *o, struct object_caches *caches) { o->caches = caches; }

struct object_caches *objects_caches(const struct objects *o) { return o->caches; }
