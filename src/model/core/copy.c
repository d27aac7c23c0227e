/* A copy of the map at a node without a replica of the core: the same objects without rows, kept up
 * to date by deltas and pages (map.c).
 *
 * A delta costs work for the objects that it names and for their keyspaces, not for the whole map.
 * Pages, partial deltas and changes of nodes clear `is_linked`; core_copy_done then links and checks
 * every partition. */
#include "model/core/core_internal.h"

#include "base/search.h"

#include <stdlib.h>

struct touched { /* ids of the keyspaces that a delta changes; an id may repeat */
    u32 *ids;
    u32 count, cap;
};

static void touch(struct touched *t, u32 keyspace)
{
    t->ids = mem_grow(t->ids, t->count, &t->cap, sizeof *t->ids);
    t->ids[t->count++] = keyspace;
}

/* ---- one object ---- */

/* The place of this very partition among its keyspace's; part_count: it is not linked. Inside a
 * delta two partitions may begin at the same slot or key. */
static u32 span_place(const struct core_keyspace *k, const struct core_part *p)
{
    if (!k->part_count || k->parts[0]->is_range != p->is_range) return k->part_count;
    u32 at = core_span_index(k, p->is_range, p->slot_first, p->from);
    for (; at < k->part_count && core_span_compare(k->parts[at], p) == 0; at++)
        if (k->parts[at] == p) return at;
    return k->part_count;
}

static void unlink_part(struct core *c, struct core_part *p, struct touched *t)
{
    struct core_keyspace *k = core_find_keyspace(c, p->keyspace);
    u32 at = k ? span_place(k, p) : 0;

    if (!k || at == k->part_count) return; /* the same delta brought it */
    mem_remove((void *)k->parts, at, &k->part_count, sizeof *k->parts);
    core_count_replicas(c, p, -1);
    touch(t, k->id);
}

/* core_load_row has appended the object's new state, unless the object is gone. This moves it to
 * its place by id, and yields in `old` the state that it replaces, or NULL. */
#define REPLACE(items, count, object, old)                                                         \
    do {                                                                                           \
        u32 at;                                                                                    \
        void *fresh = (object)->gone ? NULL : (items)[--(count)];                                  \
        LOWER_BOUND(at, count, (items)[at]->id < (object)->id);                                    \
        (old) = at < (count) && (items)[at]->id == (object)->id ? (items)[at] : NULL;              \
        replace_at((void **)(items), &(count), at, (old) != NULL, fresh);                          \
    } while (0)

/* The array has room for `fresh`. */
static void replace_at(void **items, u32 *count, u32 at, bool has_old, void *fresh)
{
    if (has_old && !fresh) mem_remove((void *)items, at, count, sizeof *items);
    if (!fresh) return;
    if (!has_old)
        memmove((void *)&items[at + 1], (void *)&items[at], ((*count)++ - at) * sizeof *items);
    items[at] = fresh;
}

static void take_node(struct core *c, const struct core_object *o)
{
    struct core_node *old;

    REPLACE(c->nodes, c->node_count, o, old);
    if (old) core_node_free(old);
    c->is_linked = false; /* the validity of any partition may depend on it */
}

static void take_keyspace(struct core *c, const struct core_object *o, struct touched *t)
{
    struct core_keyspace *old;

    REPLACE(c->keyspaces, c->keyspace_count, o, old);
    touch(t, (u32)o->id);
    if (!old) return;
    struct core_keyspace *k = core_find_keyspace(c, old->id);
    if (k && k->settings[CORE_PARTITIONS] == old->settings[CORE_PARTITIONS]) {
        k->parts = old->parts;
        k->part_count = old->part_count;
        k->part_cap = old->part_cap;
        old->parts = NULL;
    } else if (old->part_count) {
        c->is_linked = false;
    }
    core_unindex_keyspace(c, old);
    core_keyspace_free(old);
}

static void take_part(struct core *c, const struct core_object *o, struct touched *t)
{
    struct core_part *old;

    REPLACE(c->parts, c->part_count, o, old);
    if (!old) return;
    if (c->is_linked) unlink_part(c, old, t);
    core_part_free(old);
}

static void take_user(struct core *c, const struct core_object *o)
{
    struct core_user *old;

    REPLACE(c->users, c->user_count, o, old);
    if (old) core_user_free(old);
    c->users_epoch = 0; /* that of the map when all is taken */
}

static void take_definition(struct core *c, const struct core_object *o)
{
    struct core_definition *old;

    REPLACE(c->definitions, c->definition_count, o, old);
    if (old) core_definition_free(old);
}

static void take_kept_key(struct core *c, const struct core_object *o)
{
    struct core_kept_key *old;

    REPLACE(c->kept_keys, c->kept_key_count, o, old);
    mem_free(old);
}

static void take_deleted_name(struct core *c, const struct core_object *o)
{
    struct core_deleted_name *old;

    REPLACE(c->deleted_names, c->deleted_name_count, o, old);
    mem_free(old);
}

/* The id in the row that core_load_row has just appended. */
static u64 id_of_last(const struct core *c, u8 kind)
{
    switch (kind) {
    case CORE_NODE: return c->nodes[c->node_count - 1]->id;
    case CORE_KS: return c->keyspaces[c->keyspace_count - 1]->id;
    case CORE_PART: return c->parts[c->part_count - 1]->id;
    case CORE_USER: return c->users[c->user_count - 1]->id;
    case CORE_DEFINITION: return c->definitions[c->definition_count - 1]->id;
    case CORE_KEPT_KEY: return c->kept_keys[c->kept_key_count - 1]->id;
    case CORE_DELETED_NAME: return c->deleted_names[c->deleted_name_count - 1]->id;
    default: return 0;
    }
}

static err take_object(struct core *c, const struct core_object *o, struct touched *t)
{
    err e = o->gone ? OK : core_load_row(c, str_from(&o->kind, 1), o->row);

    if (e) return e;
    if (!o->gone && id_of_last(c, o->kind) != o->id) return ERR_CORRUPT;
    switch (o->kind) {
    case CORE_NODE: take_node(c, o); break;
    case CORE_KS: take_keyspace(c, o, t); break;
    case CORE_PART: take_part(c, o, t); break;
    case CORE_USER: take_user(c, o); break;
    case CORE_DEFINITION: take_definition(c, o); break;
    case CORE_KEPT_KEY: take_kept_key(c, o); break;
    case CORE_DELETED_NAME: take_deleted_name(c, o); break;
    default: break;
    }
    return OK;
}

/* ---- a delta or a page ---- */

static int compare_ids(const void *a, const void *b)
{
    u32 x = *(const u32 *)a, y = *(const u32 *)b;
    return (x > y) - (x < y);
}

/* A partition may precede its keyspace in a delta, so this is a second pass. False: the result is
 * no valid map. */
static bool link_delta(struct core *c, struct core_map delta, struct touched *t)
{
    struct core_object o;

    for (u32 i = 0; i < delta.count && core_map_next(&delta, &o); i++) {
        struct core_part *p = o.kind == CORE_PART ? core_find_part(c, o.id) : NULL;
        if (!p) continue;
        const struct core_keyspace *k = core_find_keyspace(c, p->keyspace);
        if (k && span_place(k, p) < k->part_count) continue; /* the delta names it twice */
        if (!core_link_part(c, p)) return false;
        touch(t, p->keyspace);
    }
    if (t->count) qsort(t->ids, t->count, sizeof *t->ids, compare_ids);
    for (u32 i = 0; i < t->count; i++) {
        const struct core_keyspace *k = core_find_keyspace(c, t->ids[i]);
        if (i > 0 && t->ids[i] == t->ids[i - 1]) continue;
        if (k && !core_spans_are_whole(c, k)) return false;
    }
    return true;
}

/* The copy learns only that these objects changed by the delta's end. That is enough to answer
 * core_delta, which may then name an object that its caller has already. */
static void note_delta(struct core *c, struct core_map delta)
{
    struct core_object o;

    for (u32 i = 0; i < delta.count && core_map_next(&delta, &o); i++) {
        if (o.kind < CORE_CLUSTER || o.kind >= CORE_KINDS_END) continue;
        if (o.kind == CORE_CLUSTER) c->cluster_changed = c->cluster.epoch;
        core_note_change(c, o.kind, o.id);
    }
}

static err take_objects(struct core *c, struct core_map map, struct touched *t)
{
    struct core_object o;

    for (u32 i = 0; i < map.count; i++) {
        if (!core_map_next(&map, &o)) return ERR_MALFORMED;
        err e = take_object(c, &o, t);
        if (e) return e;
    }
    return OK;
}

err core_copy_take(struct core *c, str bytes)
{
    struct touched touched = {0};
    struct core_map map;

    err e = core_map_decode(bytes, &map);
    if (e) return e;
    bool is_page = map.flags & CORE_MAP_PAGE;
    if (!is_page && map.from != c->cluster.epoch) return ERR_STALE;
    if (is_page || (map.flags & CORE_MAP_MORE)) c->is_linked = false;
    e = take_objects(c, map, &touched);
    if (!e && !is_page) c->cluster.epoch = map.to;
    if (!e && c->is_linked) c->is_linked = link_delta(c, map, &touched);
    if (!e && c->is_linked) note_delta(c, map);
    mem_free(touched.ids);
    return e;
}

err core_copy_done(struct core *c)
{
    if (c->users_epoch == 0) c->users_epoch = c->cluster.epoch;
    if (c->is_linked) return OK;
    c->changes_after = c->cluster_changed = c->cluster.epoch; /* earlier changes were not noted */
    c->change_count = 0;
    return c->founded ? core_link_all(c) : OK;
}

struct core *core_copy_of(const struct core *c)
{
    struct core *copy;
    struct buf page;

    if (!c->founded) return NULL;
    copy = core_new(NULL);
    buf_init(&page, 0);
    core_page(c, 0, 0, 0, SIZE_MAX, &page);
    err e = core_copy_take(copy, buf_str(&page));
    if (!e) e = core_copy_done(copy);
    assert(!e); /* a map that could not be copied is no map */
    copy->changes_after = copy->cluster_changed = copy->cluster.epoch;
    buf_done(&page);
    return copy;
}
