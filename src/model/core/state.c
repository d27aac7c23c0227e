/* The objects in memory, in order, over their rows in the store. Rows are read once, by core_load;
 * after that the memory answers and the store is written through. */
#include "model/core/core_internal.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/search.h"
#include "model/core/rewrite.h"
#include "model/core/topics.h"

struct core *core_new(struct store *store)
{
    struct core *c = mem_zalloc(sizeof *c);

    c->store = store;
    c->changes = mem_zalloc_array(CORE_CHANGES_KEPT, sizeof *c->changes);
    buf_init(&c->row, 0);
    return c;
}

void core_part_free(struct core_part *p)
{
    core_part_done(p);
    mem_free(p);
}

void core_node_free(struct core_node *n)
{
    listeners_done(&n->listeners);
    mem_free(n);
}

void core_keyspace_free(struct core_keyspace *k)
{
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++) str_free(&k->texts[s]);
    mem_free(k->parts);
    mem_free(k);
}

void core_empty(struct core *c)
{
    for (u32 i = 0; i < c->node_count; i++) core_node_free(c->nodes[i]);
    for (u32 i = 0; i < c->keyspace_count; i++) core_keyspace_free(c->keyspaces[i]);
    for (u32 i = 0; i < c->part_count; i++) core_part_free(c->parts[i]);
    for (u32 i = 0; i < c->user_count; i++) core_user_free(c->users[i]);
    for (u32 i = 0; i < c->definition_count; i++) core_definition_free(c->definitions[i]);
    while (c->kept_key_count) mem_free(c->kept_keys[--c->kept_key_count]);
    while (c->deleted_name_count) mem_free(c->deleted_names[--c->deleted_name_count]);
    c->node_count = c->keyspace_count = c->part_count = c->user_count = c->definition_count = 0;
    hash_table_done(&c->keyspace_names);
    hash_table_done(&c->topic_ids);
    c->keyspace_names = c->topic_ids = (struct hash_table){0};
    c->is_linked = false;
    c->users_epoch = 0;
    c->founded = false;
    c->cluster = (struct core_cluster){0};
    c->change_first = c->change_count = 0;
    c->changes_after = 0;
}

void core_free(struct core *c)
{
    if (!c) return;
    core_empty(c);
    mem_free(c->nodes);
    mem_free(c->keyspaces);
    mem_free(c->parts);
    mem_free((void *)c->users);
    mem_free((void *)c->definitions);
    mem_free((void *)c->kept_keys);
    mem_free((void *)c->deleted_names);
    mem_free(c->changes);
    buf_done(&c->row);
    mem_free(c);
}

/* ---- finding: each array is sorted by id, and new ids are the greatest ---- */

#define FIND_BY_ID(items, count, wanted)                                                           \
    u32 low;                                                                                       \
    LOWER_BOUND(low, count, (items)[low]->id < (wanted));                                          \
    return low < (count) && (items)[low]->id == (wanted) ? (items)[low] : NULL

struct core_node *core_find_node(const struct core *c, u32 id)
{
    FIND_BY_ID(c->nodes, c->node_count, id);
}

struct core_keyspace *core_find_keyspace(const struct core *c, u32 id)
{
    FIND_BY_ID(c->keyspaces, c->keyspace_count, id);
}

struct core_kept_key *core_find_kept_key(const struct core *c, u64 id)
{
    FIND_BY_ID(c->kept_keys, c->kept_key_count, id);
}

struct core_deleted_name *core_find_deleted_name(const struct core *c, u64 id)
{
    FIND_BY_ID(c->deleted_names, c->deleted_name_count, id);
}

void core_index_keyspace(struct core *c, struct core_keyspace *k)
{
    hash_table_add(&c->keyspace_names, &k->by_name, core_name_hash(core_str(&k->name)));
    if (core_is_topic(k))
        hash_table_add(&c->topic_ids, &k->by_topic_id, hash64(&k->topic_id, sizeof k->topic_id));
}

void core_unindex_keyspace(struct core *c, struct core_keyspace *k)
{
    hash_table_remove(&c->keyspace_names, &k->by_name);
    if (core_is_topic(k)) hash_table_remove(&c->topic_ids, &k->by_topic_id);
}

const struct core_keyspace *core_keyspace_named(const struct core *c, str name)
{
    struct hash_link *l = hash_table_find(&c->keyspace_names, core_name_hash(name));

    for (; l; l = hash_table_next(l)) {
        const struct core_keyspace *k = CONTAINER_OF(l, struct core_keyspace, by_name);
        if (str_equal(core_str(&k->name), name) && !k->hidden && !core_keyspace_model(k)->is_internal) return k;
    }
    return NULL;
}

struct core_part *core_find_part(const struct core *c, u64 id)
{
    FIND_BY_ID(c->parts, c->part_count, id);
}

int core_span_compare(const struct core_part *a, const struct core_part *b)
{
    assert(a->is_range == b->is_range);
    if (a->is_range) return str_compare(a->from, b->from);
    return (a->slot_first > b->slot_first) - (a->slot_first < b->slot_first);
}

u32 core_span_index(const struct core_keyspace *k, bool is_range, u16 slot, str key)
{
    struct core_part at = {.is_range = is_range, .slot_first = slot, .from = key};
    u32 low;

    LOWER_BOUND(low, k->part_count, core_span_compare(k->parts[low], &at) < 0);
    return low;
}

void core_add_node(struct core *c, struct core_node *n)
{
    assert(c->node_count == 0 || c->nodes[c->node_count - 1]->id < n->id);
    c->nodes = mem_grow(c->nodes, c->node_count, &c->node_cap, sizeof *c->nodes);
    c->nodes[c->node_count++] = n;
}

void core_add_keyspace(struct core *c, struct core_keyspace *k)
{
    assert(c->keyspace_count == 0 || c->keyspaces[c->keyspace_count - 1]->id < k->id);
    c->keyspaces = mem_grow(c->keyspaces, c->keyspace_count, &c->keyspace_cap,
                            sizeof *c->keyspaces);
    c->keyspaces[c->keyspace_count++] = k;
    core_index_keyspace(c, k);
}

void core_span_add(struct core_keyspace *k, struct core_part *p)
{
    u32 at = core_span_index(k, p->is_range, p->slot_first, p->from);

    k->parts = mem_insert(k->parts, at, &k->part_count, &k->part_cap, sizeof *k->parts);
    k->parts[at] = p;
}

void core_count_replicas(struct core *c, const struct core_part *p, i32 by)
{
    for (u32 i = 0; i < p->member_count; i++)
        core_find_node(c, p->members[i].node)->replicas += (u32)by;
}

/* Not always the greatest id: a split's upper half got its own when the split began. */
void core_add_part(struct core *c, struct core_part *p)
{
    u32 at = c->part_count;

    while (at > 0 && c->parts[at - 1]->id > p->id) at--;
    assert(at == 0 || c->parts[at - 1]->id != p->id);
    c->parts = mem_insert(c->parts, at, &c->part_count, &c->part_cap, sizeof *c->parts);
    c->parts[at] = p;
    core_span_add(core_find_keyspace(c, p->keyspace), p);
    core_count_replicas(c, p, 1);
}

/* ---- rows ---- */

static str row_key(u8 out[9], enum core_object_kind kind, u64 id)
{
    out[0] = (u8)kind;
    if (kind == CORE_CLUSTER) return str_from(out, 1);
    if (kind != CORE_NODE && kind != CORE_KS) {
        put_u64be(out + 1, id);
        return str_from(out, 9);
    }
    put_u32be(out + 1, (u32)id);
    return str_from(out, 5);
}

static void write_row(struct core *c, enum core_object_kind kind, u64 id)
{
    u8 key[9];

    if (c->store) /* a copy has none */
        store_put(c->store, CORE_STORE_KEYSPACE, row_key(key, kind, id), buf_str(&c->row), (str){0});
    if (c->row.cap > MIB) buf_done(&c->row);
}

void core_write_rows(const struct core *c, struct store *store)
{
    struct buf page = {0};
    struct core_map map;
    u8 key[9];

    core_page(c, 0, 0, 0, SIZE_MAX, &page);
    err e = core_map_decode(buf_str(&page), &map);
    assert(!e);
    for (struct core_object o; core_map_next(&map, &o);)
        store_put(store, CORE_STORE_KEYSPACE, row_key(key, o.kind, o.id), o.row, (str){0});
    buf_done(&page);
}

static void delete_row(struct core *c, enum core_object_kind kind, u64 id)
{
    u8 key[9];

    if (c->store) store_delete(c->store, CORE_STORE_KEYSPACE, row_key(key, kind, id));
}

void core_note_change(struct core *c, enum core_object_kind kind, u64 id)
{
    u32 at = (c->change_first + c->change_count) % CORE_CHANGES_KEPT;

    if (c->change_count == CORE_CHANGES_KEPT) {
        c->changes_after = c->changes[c->change_first].epoch;
        c->change_first = (c->change_first + 1) % CORE_CHANGES_KEPT;
    } else {
        c->change_count++;
    }
    c->changes[at] = (struct core_change){.epoch = c->cluster.epoch, .id = id, .kind = (u8)kind};
}

/* The first change of a command raises the map's epoch; all changes of one command share it. */
static void stamp(struct core_call *call)
{
    if (call->stamped) return;
    call->stamped = true;
    if (!MUTANT(core_epoch_not_raised)) call->core->cluster.epoch++;
}

void core_save_cluster(struct core_call *call)
{
    stamp(call); /* core_apply writes the row, which holds the epoch, after every change */
    call->core->cluster_changed = call->core->cluster.epoch;
    core_note_change(call->core, CORE_CLUSTER, 0);
}

void core_save_node(struct core_call *call, struct core_node *n)
{
    stamp(call);
    n->changed = call->core->cluster.epoch;
    buf_clear(&call->core->row);
    core_node_encode(n, &call->core->row);
    write_row(call->core, CORE_NODE, n->id);
    core_note_change(call->core, CORE_NODE, n->id);
}

void core_save_keyspace(struct core_call *call, struct core_keyspace *k)
{
    stamp(call);
    k->changed = call->core->cluster.epoch;
    buf_clear(&call->core->row);
    core_keyspace_encode(k, &call->core->row);
    write_row(call->core, CORE_KS, k->id);
    core_note_change(call->core, CORE_KS, k->id);
}

void core_save_leader(struct core_call *call, struct core_part *p)
{
    stamp(call);
    p->changed = call->core->cluster.epoch;
    buf_clear(&call->core->row);
    core_part_encode(p, &call->core->row);
    write_row(call->core, CORE_PART, p->id);
    core_note_change(call->core, CORE_PART, p->id);
}

void core_save_part(struct core_call *call, struct core_part *p)
{
    stamp(call);
    p->epoch = call->core->cluster.epoch;
    core_save_leader(call, p);
}

void core_save_user(struct core_call *call, struct core_user *u)
{
    stamp(call);
    u->changed = call->core->cluster.epoch;
    call->core->users_epoch = u->changed;
    buf_clear(&call->core->row);
    core_user_encode(u, &call->core->row);
    write_row(call->core, CORE_USER, u->id);
    core_note_change(call->core, CORE_USER, u->id);
}

void core_save_definition(struct core_call *call, struct core_definition *d)
{
    stamp(call);
    d->changed = call->core->cluster.epoch;
    buf_clear(&call->core->row);
    core_definition_encode(d, &call->core->row);
    write_row(call->core, CORE_DEFINITION, d->id);
    core_note_change(call->core, CORE_DEFINITION, d->id);
}

void core_save_kept_key(struct core_call *call, struct core_kept_key *kept)
{
    stamp(call);
    kept->changed = call->core->cluster.epoch;
    buf_clear(&call->core->row);
    core_kept_key_encode(kept, &call->core->row);
    write_row(call->core, CORE_KEPT_KEY, kept->id);
    core_note_change(call->core, CORE_KEPT_KEY, kept->id);
}

void core_save_deleted_name(struct core_call *call, struct core_deleted_name *name)
{
    stamp(call);
    name->changed = call->core->cluster.epoch;
    buf_clear(&call->core->row);
    core_deleted_name_encode(name, &call->core->row);
    write_row(call->core, CORE_DELETED_NAME, name->id);
    core_note_change(call->core, CORE_DELETED_NAME, name->id);
}

void core_note_gone(struct core_call *call, enum core_object_kind kind, u64 id)
{
    stamp(call);
    core_note_change(call->core, kind, id);
}

void core_write_cluster(struct core *c)
{
    buf_clear(&c->row);
    core_cluster_encode(&c->cluster, &c->row);
    write_row(c, CORE_CLUSTER, 0);
}

/* ---- taking away ---- */

static u32 index_of(void *const *items, u32 count, const void *item)
{
    for (u32 i = 0; i < count; i++)
        if (items[i] == item) return i;
    panic("core: an object is not in its list");
}

static void take_out(void **items, u32 *count, const void *item)
{
    mem_remove(items, index_of(items, *count, item), count, sizeof *items);
}

void core_forget_node(struct core *c, struct core_node *n)
{
    assert(n->replicas == 0);
    delete_row(c, CORE_NODE, n->id);
    take_out((void **)c->nodes, &c->node_count, n);
    core_node_free(n);
}

void core_drop_user(struct core *c, struct core_user *u)
{
    delete_row(c, CORE_USER, u->id);
    take_out((void **)c->users, &c->user_count, u);
    core_user_free(u);
}

void core_drop_definition(struct core *c, struct core_definition *d)
{
    delete_row(c, CORE_DEFINITION, d->id);
    take_out((void **)c->definitions, &c->definition_count, d);
    core_definition_free(d);
}

void core_drop_kept_key(struct core *c, struct core_kept_key *kept)
{
    delete_row(c, CORE_KEPT_KEY, kept->id);
    take_out((void **)c->kept_keys, &c->kept_key_count, kept);
    mem_free(kept);
}

void core_drop_part(struct core *c, struct core_part *p)
{
    struct core_keyspace *k = core_find_keyspace(c, p->keyspace);

    core_count_replicas(c, p, -1);
    delete_row(c, CORE_PART, p->id);
    take_out((void **)k->parts, &k->part_count, p);
    take_out((void **)c->parts, &c->part_count, p);
    core_part_free(p);
}

void core_drop_keyspace(struct core *c, struct core_keyspace *k)
{
    u32 kept = 0;

    for (u32 i = 0; i < c->part_count; i++) {
        struct core_part *p = c->parts[i];
        if (p->keyspace != k->id) {
            c->parts[kept++] = p;
            continue;
        }
        core_count_replicas(c, p, -1);
        delete_row(c, CORE_PART, p->id);
        core_part_free(p);
    }
    c->part_count = kept;
    delete_row(c, CORE_KS, k->id);
    core_unindex_keyspace(c, k);
    take_out((void **)c->keyspaces, &c->keyspace_count, k);
    core_keyspace_free(k);
}
