/* See routes.h. */
#include "server/gateway/routes.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "model/core/definitions.h"
#include "model/core/hidden.h"
#include "model/core/topics.h"
#include "replica/machine/entry.h"
#include "server/gateway/on_demand.h"

struct routes *routes_new(const struct map *map, struct parts *parts)
{
    struct routes *r = mem_zalloc(sizeof *r);

    r->map = map;
    r->parts = parts;
    r->version = 1;
    list_init(&r->keyspaces);
    routes_look(r);
    return r;
}

void routes_free(struct routes *r)
{
    if (!r) return;
    assert(list_is_empty(&r->keyspaces));
    mem_free(r);
}

const struct core *routes_map(const struct routes *r)
{
    const struct core *map = map_newest(r->map);
    return map && core_cluster(map) ? map : NULL;
}

bool routes_map_is_awaited(const struct routes *r)
{
    const struct core *map = map_newest(r->map);
    return map && (!core_cluster(map) || !map_core_leader(r->map));
}

void routes_look(struct routes *r)
{
    const struct core *map = routes_map(r);
    u64 map_epoch = map ? core_cluster(map)->epoch : 0; /* 0: before the founding */
    u64 parts_epoch = parts_changes(r->parts);

    if (map_epoch == r->map_epoch && parts_epoch == r->parts_epoch) return;
    r->map_epoch = map_epoch;
    r->parts_epoch = parts_epoch;
    r->version++;
}

u32 routes_numbered(const struct routes *r, u32 number)
{
    const struct core *map = routes_map(r);

    if (number == CORE_KEYSPACE) return 0; /* the cluster's own */
    if (!map) return number == CORE_KEYSPACE_DEFAULT ? number : 0;
    const struct core_keyspace *k = core_keyspace_numbered(map, number);
    return k ? k->id : 0;
}

u32 routes_named(const struct routes *r, str name)
{
    const struct core *map = routes_map(r);

    if (!map) return str_equal(name, STR("default")) ? CORE_KEYSPACE_DEFAULT : 0;
    const struct core_keyspace *k = core_keyspace_named(map, name);
    return k && k->id != CORE_KEYSPACE && core_keyspace_model(k)->serves_redis ? k->id : 0;
}

/* ---- the table of a keyspace ---- */

static void set_count(struct keyspace_routes *k, u32 count)
{
    if (count > k->count) k->items = mem_resize_array(k->items, count, sizeof *k->items);
    k->count = count;
    for (u32 i = 0; i < count; i++) k->items[i] = (struct route){0};
}

static void make_alone(struct keyspace_routes *k)
{
    bool is_default = k->id == CORE_KEYSPACE_DEFAULT;

    set_count(k, is_default);
    k->is_range = false;
    k->name = (struct core_text){0};
    if (!is_default) return;
    k->items[0].part = PART_DEFAULT;
    k->name.len = 7;
    memcpy(k->name.bytes, "default", 7);
}

static const u8 conflict_flags[CORE_CONFLICTS] = {[CORE_CONFLICT_LWW] = ENTRY_LATEST, [CORE_CONFLICT_SIBLINGS] = ENTRY_SIBLINGS};

static void make_of_map(struct keyspace_routes *k, const struct core_keyspace *from)
{
    set_count(k, from ? from->part_count : 0);
    if (!from) return; /* dropped: the name stays, to be told */
    k->is_range = from->settings[CORE_PARTITIONS] == 0;
    k->is_numbered = core_is_topic(from);
    k->name = from->name;
    k->fence = from->settings[CORE_FENCE];
    k->quota = routes_quota_of(from);
    k->orders_pipelines = from->settings[CORE_PIPELINES];
    k->is_mvcc = from->settings[CORE_MODEL] == CORE_MODEL_ETCD;
    u64 defaults[CORE_KEYSPACE_SETTINGS], bytes_max = from->settings[CORE_VALUE_BYTES_MAX];
    core_keyspace_settings_default(defaults);
    k->value_bytes_max = bytes_max == defaults[CORE_VALUE_BYTES_MAX] ? 0 : bytes_max;
    if (!level_from_u64(from->settings[CORE_LEVEL], &k->level)) k->level = (struct level){0}; /* strongest */
    const struct engine_traits *traits = core_engine_traits(from);
    k->merges_writes = traits->merges_writes;
    k->self_governed = traits->self_governed || from->settings[CORE_MODEL] == CORE_MODEL_LEDGER_COPY;
    k->single_key = !traits->multi_key || k->self_governed;
    u64 conflict = from->settings[CORE_CONFLICT];
    k->entry_flags = conflict < CORE_CONFLICTS ? conflict_flags[conflict] : 0;
    for (u32 i = 0, near = 0; i < k->count; i++) {
        const struct core_part *p = from->parts[i];
        k->items[i] = (struct route){.part = p->id, .slot_first = p->slot_first};
        if (k->is_range) continue;
        for (; near < ARRAY_LEN(k->near) && near * 64 <= p->slot_last; near++)
            k->near[near] = (u16)i;
    }
}

static struct partition *find(const struct routes *r, u64 part)
{
    struct partition *h = parts_way(r->parts, part);
    return h && h->gateway ? h : gateway_on_demand(r->map, part);
}

void routes_refresh(struct routes *r, struct keyspace_routes *k)
{
    if (k->version == r->version) return;
    if (MUTANT(routes_outlive_their_map) && k->count) return;
    const struct core *map = routes_map(r);
    const struct core_keyspace *row = map ? core_keyspace(map, k->id) : NULL;
    if (map)
        make_of_map(k, row && row->hidden && !r->reaches_hidden ? NULL : row);
    else
        make_alone(k);
    bool is_view = map && core_view_of(map, k->id);
    if (is_view) k->entry_flags |= ENTRY_KNOWS_VIEW;
    const struct core_definition *origin = map ? core_origin_of(map, k->id) : NULL;
    k->has_origin = origin != NULL;
    k->origin_is_restored = origin && !origin->owner.len;
    k->has_link = map && core_owning_link_of(map, k->id);
    if (k->has_link) k->entry_flags |= ENTRY_KNOWS_VIEW; /* a cache has the guard of a view */
    k->has_residency = row && row->settings[CORE_RESIDENCY];
    k->has_subjects = row && row->settings[CORE_SUBJECTS];
    k->is_guarded = core_is_guarded(row);
    if (k->has_subjects) k->entry_flags |= ENTRY_HAS_SUBJECTS;
    k->policies = map && r->policies_of ? r->policies_of(map, k) : 0;
    k->checks_commands = k->policies || quota_is_set(k->quota);
    k->checks_submits = k->is_mvcc || k->fence;
    k->only = k->count == 1 ? find(r, k->items[0].part) : NULL;
    k->version = r->version;
}

struct keyspace_routes *routes_hold(struct routes *r, u32 id)
{
    LIST_EACH(at, &r->keyspaces)
    {
        struct keyspace_routes *k = CONTAINER_OF(at, struct keyspace_routes, link);
        if (k->id != id) continue;
        k->holders++;
        return k;
    }
    struct keyspace_routes *k = mem_zalloc(sizeof *k);
    k->id = id;
    k->holders = 1;
    list_push(&r->keyspaces, &k->link);
    routes_refresh(r, k);
    return k;
}

void routes_release(struct keyspace_routes *k)
{
    if (!k || --k->holders) return;
    list_remove(&k->link);
    mem_free(k->items);
    mem_free(k);
}

u32 routes_count(struct routes *r, struct keyspace_routes *k)
{
    routes_refresh(r, k);
    return k->count;
}

struct partition *routes_at(struct routes *r, struct keyspace_routes *k, u32 at, u64 *part)
{
    routes_refresh(r, k);
    assert(at < k->count);
    struct route *route = &k->items[at];
    *part = route->part;
    if (UNLIKELY(!route->partition)) {
        /* A replica that a start finds on disk gets its gateway later, without a new version. */
        route->partition = find(r, route->part);
        if (k->count == 1) k->only = route->partition;
    }
    return route->partition;
}

static u32 place_of_slot(const struct keyspace_routes *k, u16 slot)
{
    u32 at = k->near[slot / 64];

    while (at + 1 < k->count && k->items[at + 1].slot_first <= slot) at++;
    return at;
}

u32 routes_place_of_slot(struct routes *r, struct keyspace_routes *k, u16 slot)
{
    routes_refresh(r, k);
    assert(k->count && !k->is_range && slot < SLOTS);
    return place_of_slot(k, slot);
}

u32 routes_slot_after(struct routes *r, struct keyspace_routes *k, u16 slot)
{
    u32 at = routes_place_of_slot(r, k, slot) + 1;
    return at < k->count ? k->items[at].slot_first : SLOTS;
}

static struct partition *find_in_range(struct routes *r, struct keyspace_routes *k, str key, u64 *part)
{
    const struct core_part *p = core_lookup_key(map_newest(r->map), k->id, key);

    *part = p ? p->id : 0;
    return p ? find(r, p->id) : NULL;
}

static u32 number_in(str key) { return key.len >= sizeof(u32) ? get_u32be(key.at) : 0; }

struct partition *routes_find(struct routes *r, struct keyspace_routes *k, str key, u64 *part)
{
    routes_refresh(r, k);
    if (k->count == 1 && LIKELY(!k->is_numbered)) return routes_at(r, k, 0, part);
    *part = 0;
    if (k->is_numbered) return number_in(key) < k->count ? routes_at(r, k, number_in(key), part) : NULL;
    if (k->count == 0) return NULL;
    if (k->is_range) return find_in_range(r, k, key, part);
    return routes_at(r, k, place_of_slot(k, store_slot(key)), part);
}

bool routes_covers(const struct routes *r, u64 part, str key)
{
    const struct core *map = routes_map(r);
    const struct core_part *p = map ? core_part(map, part) : NULL;

    if (!map) return part == PART_DEFAULT;
    if (!p) return false;
    if (core_is_topic(core_keyspace(map, p->keyspace))) return number_in(key) == p->slot_first;
    struct span span = routes_span(p);
    return span_has(&span, key);
}

/* ---- all of them ---- */

static bool walk_range(struct routes *r, struct keyspace_routes *k, struct route_walk *w,
                       struct partition **out, u64 *part)
{
    const struct core_part *p = core_lookup_key(map_newest(r->map), k->id, buf_str(&w->key));

    if (!p) return false;
    *part = p->id;
    *out = find(r, p->id);
    w->ended = p->to.len == 0;
    buf_clear(&w->key);
    buf_append_str(&w->key, p->to);
    return true;
}

bool routes_walk(struct routes *r, struct keyspace_routes *k, struct route_walk *w,
                 struct partition **out, u64 *part)
{
    routes_refresh(r, k);
    if (w->ended || k->count == 0) return false;
    if (k->is_range) return walk_range(r, k, w, out, part);
    u32 at = k->count == 1 ? 0 : place_of_slot(k, (u16)w->slot);
    *out = routes_at(r, k, at, part);
    w->ended = at + 1 == k->count;
    if (!w->ended) w->slot = k->items[at + 1].slot_first;
    return true;
}

void routes_walk_done(struct route_walk *w)
{
    buf_done(&w->key);
}

node_id routes_leader(const struct routes *r, u64 part)
{
    const struct core *map = routes_map(r);
    const struct core_part *p = map ? core_part(map, part) : NULL;
    const struct partition *h = parts_way(r->parts, part);

    if (h && h->part && partition_leader(h)) return partition_leader(h);
    for (u32 i = 0; p && p->leader && i < p->member_count; i++)
        if (p->members[i].replica == p->leader) return p->members[i].node;
    return h ? partition_leader(h) : 0;
}
