/* From rows to objects, once after a start or an installed snapshot; and what must hold between
 * them. */
#include "model/core/core_internal.h"

#include "base/hash.h"

#include <stdlib.h>

struct loading {
    struct core *core;
    err failed;
};

err core_load_row(struct core *c, str key, str value)
{
    struct core_node node;
    struct core_keyspace ks;
    struct core_part part;
    struct core_user user;
    struct core_definition definition;
    struct core_kept_key kept;
    struct core_deleted_name name;
    err e;

    switch (key.len ? key.at[0] : 0) {
    case CORE_CLUSTER: c->founded = true; return core_cluster_decode(value, &c->cluster);
    case CORE_NODE:
        e = core_node_decode(value, &node);
        if (e) return e;
        node.listeners = listeners_copy(&node.listeners);
        c->nodes = mem_grow(c->nodes, c->node_count, &c->node_cap, sizeof *c->nodes);
        c->nodes[c->node_count++] = mem_copy_of(&node, sizeof node);
        return OK;
    case CORE_KS:
        e = core_keyspace_decode(value, &ks);
        if (e) return e;
        for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++) ks.texts[s] = str_copy(ks.texts[s]);
        c->keyspaces = mem_grow(c->keyspaces, c->keyspace_count, &c->keyspace_cap,
                                sizeof *c->keyspaces);
        c->keyspaces[c->keyspace_count++] = mem_copy_of(&ks, sizeof ks);
        core_index_keyspace(c, c->keyspaces[c->keyspace_count - 1]);
        return OK;
    case CORE_PART:
        e = core_part_decode(value, &part);
        if (e) return e;
        c->parts = mem_grow(c->parts, c->part_count, &c->part_cap, sizeof *c->parts);
        c->parts[c->part_count++] = mem_copy_of(&part, sizeof part);
        return OK;
    case CORE_USER:
        e = core_user_decode(value, &user);
        if (e) return e;
        user.rules = str_copy(user.rules);
        c->users = mem_grow((void *)c->users, c->user_count, &c->user_cap, sizeof *c->users);
        c->users[c->user_count++] = mem_copy_of(&user, sizeof user);
        return OK;
    case CORE_DEFINITION:
        e = core_definition_decode(value, &definition);
        if (e) return e;
        definition.text = str_copy(definition.text);
        c->definitions = mem_grow((void *)c->definitions, c->definition_count, &c->definition_cap,
                                  sizeof *c->definitions);
        c->definitions[c->definition_count++] = mem_copy_of(&definition, sizeof definition);
        return OK;
    case CORE_KEPT_KEY:
        e = core_kept_key_decode(value, &kept);
        if (e) return e;
        c->kept_keys = mem_grow((void *)c->kept_keys, c->kept_key_count, &c->kept_key_cap,
                                sizeof *c->kept_keys);
        c->kept_keys[c->kept_key_count++] = mem_copy_of(&kept, sizeof kept);
        return OK;
    case CORE_DELETED_NAME:
        e = core_deleted_name_decode(value, &name);
        if (e) return e;
        c->deleted_names = mem_grow((void *)c->deleted_names, c->deleted_name_count,
                                    &c->deleted_name_cap, sizeof *c->deleted_names);
        c->deleted_names[c->deleted_name_count++] = mem_copy_of(&name, sizeof name);
        return OK;
    default: return ERR_UNSUPPORTED;
    }
}

static bool visit_row(void *context, str key, str value)
{
    struct loading *l = context;

    l->failed = core_load_row(l->core, key, value);
    return l->failed == OK;
}

#define BY_ID(type, name)                                                                          \
    static int name(const void *a, const void *b)                                                  \
    {                                                                                              \
        const struct type *const *x = a, *const *y = b;                                            \
        return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);                                      \
    }
BY_ID(core_node, nodes_by_id)
BY_ID(core_keyspace, keyspaces_by_id)
BY_ID(core_part, parts_by_id)
BY_ID(core_user, users_by_id)
BY_ID(core_definition, definitions_by_id)
BY_ID(core_kept_key, kept_keys_by_id)
BY_ID(core_deleted_name, deleted_names_by_id)

/* Do the partitions of a keyspace follow each other without gap or overlap? */
static bool spans_are_whole(const struct core_keyspace *k)
{
    u32 slot = 0;
    str key = {0};

    if (k->part_count == 0) return false;
    for (u32 i = 0; i < k->part_count; i++) {
        const struct core_part *p = k->parts[i];
        if (p->is_range != (k->settings[CORE_PARTITIONS] == 0)) return false;
        if (p->is_range ? !str_equal(p->from, key) : p->slot_first != slot) return false;
        if (p->is_range && i + 1 < k->part_count && p->to.len == 0) return false;
        slot = (u32)p->slot_last + 1;
        key = p->to;
    }
    if (k->settings[CORE_MODEL] == CORE_MODEL_TOPIC) /* one slot for each partition */
        return slot == k->part_count && slot == k->settings[CORE_PARTITIONS];
    return k->settings[CORE_PARTITIONS] == 0 ? key.len == 0 : slot == SLOTS;
}

/* The one makes the other anew: parts.c. */
static bool are_one_place(const struct core_part *p, const struct core_member *a,
                          const struct core_member *b)
{
    u32 in = p->op.in, out = p->op.out;
    return p->op.kind == CORE_OP_MOVE &&
           ((a->replica == in && b->replica == out) || (a->replica == out && b->replica == in));
}

static bool part_is_good(const struct core *c, const struct core_part *p)
{
    const struct core_keyspace *k = core_find_keyspace(c, p->keyspace);

    if (!k || !core_has_given_part_id(&c->cluster, p->id)) return false;
    if (p->is_range != (k->settings[CORE_PARTITIONS] == 0)) return false;
    if (p->is_chunk_group != (k->settings[CORE_MODEL] == CORE_MODEL_POOL)) return false;
    bool may_have_observers = core_engine_traits(k)->has_leader &&
                              core_keyspace_model(k)->texts & BIT(CORE_OBSERVERS);
    if (!may_have_observers && core_part_observers(p)) return false;
    if (p->epoch > p->changed || p->changed > c->cluster.epoch) return false;
    for (u32 i = 0; i < p->member_count; i++) {
        if (!core_find_node(c, p->members[i].node)) return false;
        if (core_member_is_lost(c, &p->members[i])) continue;
        for (u32 j = 0; j < i; j++) {
            const struct core_member *m = &p->members[j];
            if (m->node == p->members[i].node && !core_member_is_lost(c, m) &&
                !are_one_place(p, m, &p->members[i]))
                return false;
        }
    }
    if (p->leader && !core_part_member(p, p->leader)) return false;
    if (p->op.in && !core_part_member(p, p->op.in)) return false;
    return !p->op.out || core_part_member(p, p->op.out);
}

bool core_link_part(struct core *c, struct core_part *p)
{
    c->parts_checked++;
    if (!part_is_good(c, p)) return false;
    core_span_add(core_find_keyspace(c, p->keyspace), p);
    core_count_replicas(c, p, 1);
    return true;
}

bool core_spans_are_whole(struct core *c, const struct core_keyspace *k)
{
    c->parts_checked += k->part_count;
    return spans_are_whole(k) && k->id < c->cluster.next_keyspace;
}

err core_link_all(struct core *c)
{
    for (u32 i = 0; i < c->keyspace_count; i++) c->keyspaces[i]->part_count = 0;
    for (u32 i = 0; i < c->node_count; i++) c->nodes[i]->replicas = 0;
    for (u32 i = 0; i < c->part_count; i++)
        if (!core_link_part(c, c->parts[i])) return ERR_CORRUPT;
    for (u32 i = 0; i < c->keyspace_count; i++)
        if (!core_spans_are_whole(c, c->keyspaces[i])) return ERR_CORRUPT;
    for (u32 i = 0; i < c->node_count; i++)
        if (c->nodes[i]->id >= c->cluster.next_node) return ERR_CORRUPT;
    c->is_linked = true;
    return OK;
}

static void sort_by_id(struct core *c)
{
    if (c->node_count) qsort((void *)c->nodes, c->node_count, sizeof(void *), nodes_by_id);
    if (c->keyspace_count)
        qsort((void *)c->keyspaces, c->keyspace_count, sizeof(void *), keyspaces_by_id);
    if (c->part_count) qsort((void *)c->parts, c->part_count, sizeof(void *), parts_by_id);
    if (c->user_count) qsort((void *)c->users, c->user_count, sizeof(void *), users_by_id);
    if (c->definition_count)
        qsort((void *)c->definitions, c->definition_count, sizeof(void *), definitions_by_id);
    if (c->kept_key_count)
        qsort((void *)c->kept_keys, c->kept_key_count, sizeof(void *), kept_keys_by_id);
    if (c->deleted_name_count)
        qsort((void *)c->deleted_names, c->deleted_name_count, sizeof(void *), deleted_names_by_id);
}

err core_load(struct core *c)
{
    struct loading l = {.core = c};
    u64 cursor = 0;

    core_empty(c);
    do {
        err e = store_scan(c->store, CORE_STORE_KEYSPACE, cursor, 1024, visit_row, &l, &cursor);
        if (e) return e;
        if (l.failed) return l.failed;
    } while (cursor);
    if (!c->founded)
        return c->node_count + c->keyspace_count + c->part_count + c->user_count ? ERR_CORRUPT : OK;
    sort_by_id(c);
    err e = core_link_all(c);
    c->changes_after = c->cluster.epoch;
    c->cluster_changed = c->users_epoch = c->cluster.epoch;
    return e;
}

/* ---- for tests ---- */

void core_check(const struct core *c)
{
    for (u32 i = 0; i < c->part_count; i++) {
        assert(i == 0 || c->parts[i - 1]->id < c->parts[i]->id);
        assert(part_is_good(c, c->parts[i]));
    }
    for (u32 i = 0; i < c->node_count; i++) {
        u32 replicas = 0;
        assert(i == 0 || c->nodes[i - 1]->id < c->nodes[i]->id);
        for (u32 j = 0; j < c->part_count; j++)
            for (u32 m = 0; m < c->parts[j]->member_count; m++)
                replicas += c->parts[j]->members[m].node == c->nodes[i]->id;
        assert(replicas == c->nodes[i]->replicas);
        assert(c->nodes[i]->id < c->cluster.next_node);
    }
    for (u32 i = 0; i < c->keyspace_count; i++) assert(spans_are_whole(c->keyspaces[i]));
    for (u32 i = 0; i < c->user_count; i++) {
        assert(i == 0 || c->users[i - 1]->id < c->users[i]->id);
        assert(c->users[i]->made <= c->users[i]->changed && c->users[i]->changed <= c->users_epoch);
    }
    assert(c->users_epoch <= c->cluster.epoch);
    for (u32 i = 0; i < c->definition_count; i++) {
        assert(i == 0 || c->definitions[i - 1]->id < c->definitions[i]->id);
        assert(core_find_keyspace(c, core_definition_keyspace(c->definitions[i]->id)));
    }
}

static bool digest_row(void *context, str key, str value)
{
    u64 *digest = context;

    *digest = hash_mix(*digest, hash64(key.at, key.len));
    *digest = hash_mix(*digest, hash64(value.at, value.len));
    return true;
}

err core_digest(struct core *c, u64 *out)
{
    u64 cursor = 0;

    *out = 0;
    do {
        err e = store_scan(c->store, CORE_STORE_KEYSPACE, cursor, 1024, digest_row, out, &cursor);
        if (e) return e;
    } while (cursor);
    return OK;
}
