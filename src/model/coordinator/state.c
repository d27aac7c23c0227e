/* Groups, members and offsets in memory, and their rows:
 *
 *     'g' group id                         group record
 *     'm' group id:string  member id       group id:string  member record
 *     'o' group id:string  partition       group id:string  offset record
 *
 * The rows are read only at a start and after a snapshot. */
#include "base/mutant.h"
#include "base/search.h"
#include "model/coordinator/coordinator_internal.h"
#include "storage/store/store.h"

#define LOAD_ROWS 4096

/* ---- Lookups ---- */

u32 coordinator_group_place(const struct coordinator *c, str id)
{
    u32 at;

    LOWER_BOUND(at, c->group_count, str_compare(c->groups[at]->is.id, id) < 0);
    return at;
}

struct group *coordinator_group_find(const struct coordinator *c, str id)
{
    u32 at = coordinator_group_place(c, id);

    return at < c->group_count && str_equal(c->groups[at]->is.id, id) ? c->groups[at] : NULL;
}

static u32 member_place(const struct members *members, str id)
{
    u32 at;

    LOWER_BOUND(at, members->count, str_compare(members->at[at]->is.id, id) < 0);
    return at;
}

struct member *coordinator_member_find(const struct members *members, str id)
{
    u32 at = member_place(members, id);

    return at < members->count && str_equal(members->at[at]->is.id, id) ? members->at[at] : NULL;
}

struct member *coordinator_instance_find(const struct group *g, str instance)
{
    for (u32 i = 0; instance.len && i < g->members.count; i++)
        if (str_equal(g->members.at[i]->is.instance, instance)) return g->members.at[i];
    return NULL;
}

static u32 offset_place(const struct group *g, const struct coordinator_partition *p)
{
    u32 at;

    LOWER_BOUND(at, g->offset_count,
                coordinator_partition_compare(&g->offsets[at].partition, p) < 0);
    return at;
}

struct coordinator_offset *coordinator_offset_find(const struct group *g,
                                                   const struct coordinator_partition *p)
{
    u32 at = offset_place(g, p);

    if (at == g->offset_count || coordinator_partition_compare(&g->offsets[at].partition, p))
        return NULL;
    return &g->offsets[at];
}

/* ---- Limits ---- */

static u64 record_bytes(str group, size_t len) { return COORDINATOR_ROW_BYTES + group.len + len; }

u64 coordinator_member_bytes(struct coordinator *c, str group, const struct coordinator_member *is)
{
    buf_clear(&c->value);
    coordinator_member_append(is, &c->value);
    return record_bytes(group, c->value.len);
}

u64 coordinator_offset_bytes(str group, const struct coordinator_offset *is)
{
    return record_bytes(group, is->metadata.len);
}

static void account(struct coordinator *c, struct group *g, u64 added, u64 removed)
{
    g->bytes += added - removed;
    c->bytes += added - removed;
}

enum coordinator_status coordinator_room(const struct coordinator_call *call, u64 bytes)
{
    const struct group *g = call->group;

    if (!bytes) return COORDINATOR_OK;
    if ((g ? g->bytes : 0) + bytes > COORDINATOR_GROUP_BYTES_MAX) return COORDINATOR_GROUP_FULL;
    return coordinator_lacks_room(call->c, bytes) ? COORDINATOR_FULL : COORDINATOR_OK;
}

enum coordinator_status coordinator_member_room(const struct coordinator_call *call,
                                                const struct member *old,
                                                const struct coordinator_member *is)
{
    const struct group *g = call->group;
    str id = call->request->group;
    u64 bytes = coordinator_member_bytes(call->c, id, is);

    if (!old && g && g->members.count + g->pending.count >= COORDINATOR_MEMBERS_MAX)
        return COORDINATOR_TOO_MANY_MEMBERS;
    if (old) bytes -= u64_min(bytes, record_bytes(id, old->record.len));
    return coordinator_room(call, bytes);
}

/* ---- Memory ---- */

static struct group *set_group(struct coordinator *c, const struct coordinator_group *is)
{
    struct group *g = coordinator_group_find(c, is->id);

    if (g) {
        account(c, g, 0, record_bytes(g->is.id, g->record.len));
    } else {
        u32 at = coordinator_group_place(c, is->id);
        c->groups = mem_insert(c->groups, at, &c->group_count, &c->group_cap, sizeof(void *));
        g = c->groups[at] = mem_zalloc(sizeof *g);
        list_init(&g->occupied);
    }
    buf_clear(&c->value);
    coordinator_group_append(is, &c->value);
    str_free(&g->record);
    g->record = str_copy(buf_str(&c->value));
    struct reader r = reader_of(g->record);
    coordinator_group_next(&r, &g->is);
    account(c, g, record_bytes(g->is.id, g->record.len), 0);
    return g;
}

static struct members *table_of(struct group *g, const struct coordinator_member *is)
{
    return is->is_pending ? &g->pending : &g->members;
}

static struct member *set_member(struct coordinator *c, struct group *g,
                                 const struct coordinator_member *is)
{
    struct members *table = table_of(g, is);
    struct member *m = coordinator_member_find(table, is->id);

    if (m) {
        account(c, g, 0, record_bytes(g->is.id, m->record.len));
    } else {
        u32 at = member_place(table, is->id);
        table->at = mem_insert(table->at, at, &table->count, &table->cap, sizeof(void *));
        m = table->at[at] = mem_zalloc(sizeof *m);
    }
    buf_clear(&c->value);
    coordinator_member_append(is, &c->value);
    str_free(&m->record);
    m->record = str_copy(buf_str(&c->value));
    struct reader r = reader_of(m->record);
    coordinator_member_next(&r, &m->is);
    account(c, g, record_bytes(g->is.id, m->record.len), 0);
    if (list_is_empty(&g->occupied)) list_push(&c->occupied, &g->occupied);
    return m;
}

static void set_offset(struct coordinator *c, struct group *g, const struct coordinator_offset *is)
{
    struct coordinator_offset *o = coordinator_offset_find(g, &is->partition);
    str metadata = str_copy(is->metadata);

    if (o) {
        account(c, g, 0, coordinator_offset_bytes(g->is.id, o));
        str_free(&o->metadata);
    } else {
        u32 at = offset_place(g, &is->partition);
        g->offsets = mem_insert(g->offsets, at, &g->offset_count, &g->offset_cap, sizeof *o);
        o = &g->offsets[at];
        c->offset_count++;
    }
    *o = *is;
    o->metadata = metadata;
    account(c, g, coordinator_offset_bytes(g->is.id, o), 0);
}

static void free_member(struct member *m)
{
    str_free(&m->record);
    mem_free(m);
}

static void free_members(struct members *members)
{
    for (u32 i = 0; i < members->count; i++) free_member(members->at[i]);
    mem_free(members->at);
}

static void free_group(struct group *g)
{
    free_members(&g->members);
    free_members(&g->pending);
    for (u32 i = 0; i < g->offset_count; i++) str_free(&g->offsets[i].metadata);
    mem_free(g->offsets);
    list_remove(&g->occupied);
    str_free(&g->record);
    mem_free(g);
}

void coordinator_clear(struct coordinator *c)
{
    for (u32 i = 0; i < c->group_count; i++) free_group(c->groups[i]);
    coordinator_transaction_rows_clear(c);
    mem_free(c->groups);
    c->groups = NULL;
    c->group_count = c->group_cap = 0;
    c->bytes = c->offset_count = 0;
}

/* ---- Changes ---- */

static str key_of(struct coordinator *c, enum coordinator_row kind, const struct group *g, str rest)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, (u8)kind);
    if (kind != COORDINATOR_ROW_GROUP) coordinator_list_append(g->is.id, &c->key);
    buf_append_str(&c->key, rest);
    return buf_str(&c->key);
}

static void put_row(struct coordinator *c, enum coordinator_row kind, const struct group *g,
                    str rest, str record)
{
    str key = key_of(c, kind, g, rest);

    store_put(c->store, c->keyspace, key, str_from(key.at + 1, key.len - 1 - rest.len), record);
}

static str partition_bytes(const struct coordinator_offset *o)
{
    return str_from(&o->partition, sizeof o->partition);
}

struct group *coordinator_group_put(struct coordinator *c, const struct coordinator_group *is)
{
    struct group *g = set_group(c, is);

    put_row(c, COORDINATOR_ROW_GROUP, g, g->is.id, g->record);
    return g;
}

struct member *coordinator_member_put(struct coordinator *c, struct group *g,
                                      const struct coordinator_member *is)
{
    struct coordinator_member stamped = *is;

    stamped.changed_us = coordinator_time_us(c);
    struct member *m = set_member(c, g, &stamped);
    put_row(c, COORDINATOR_ROW_MEMBER, g, m->is.id, m->record);
    return m;
}

void coordinator_offset_put(struct coordinator *c, struct group *g,
                            const struct coordinator_offset *is)
{
    buf_clear(&c->value);
    coordinator_offset_append(is, &c->value);
    if (!MUTANT(group_commit_not_stored) || !coordinator_offset_find(g, &is->partition))
        put_row(c, COORDINATOR_ROW_OFFSET, g, partition_bytes(is), buf_str(&c->value));
    set_offset(c, g, is);
}

void coordinator_member_delete(struct coordinator *c, struct group *g, struct member *m)
{
    struct members *table = table_of(g, &m->is);

    store_delete(c->store, c->keyspace, key_of(c, COORDINATOR_ROW_MEMBER, g, m->is.id));
    mem_remove(table->at, member_place(table, m->is.id), &table->count, sizeof(void *));
    account(c, g, 0, record_bytes(g->is.id, m->record.len));
    free_member(m);
    if (!g->members.count && !g->pending.count && !MUTANT(empty_group_stays_occupied))
        list_remove(&g->occupied);
}

void coordinator_offsets_delete(struct coordinator *c, struct group *g,
                                bool (*is_dropped)(const struct coordinator_offset *, const void *),
                                const void *context)
{
    u32 kept = 0;

    for (u32 i = 0; i < g->offset_count; i++) {
        struct coordinator_offset *o = &g->offsets[i];
        if (!is_dropped(o, context)) {
            g->offsets[kept++] = *o;
            continue;
        }
        store_delete(c->store, c->keyspace,
                     key_of(c, COORDINATOR_ROW_OFFSET, g, partition_bytes(o)));
        account(c, g, 0, coordinator_offset_bytes(g->is.id, o));
        str_free(&o->metadata);
        c->offset_count--;
    }
    g->offset_count = kept;
}

static bool always(const struct coordinator_offset *o, const void *context)
{
    (void)o, (void)context;
    return true;
}

void coordinator_group_delete(struct coordinator *c, struct group *g)
{
    assert(!g->members.count);
    while (g->pending.count) coordinator_member_delete(c, g, g->pending.at[0]);
    coordinator_offsets_delete(c, g, always, NULL);
    store_delete(c->store, c->keyspace, key_of(c, COORDINATOR_ROW_GROUP, g, g->is.id));
    mem_remove(c->groups, coordinator_group_place(c, g->is.id), &c->group_count, sizeof(void *));
    c->bytes -= g->bytes;
    free_group(g);
}

/* ---- Loading ---- */

err coordinator_offset_row_decode(str value, str *group, struct coordinator_offset *out)
{
    struct reader r = reader_of(value);

    if (!coordinator_list_next(&r, group) || !coordinator_offset_next(&r, out))
        return ERR_MALFORMED;
    return reader_end(&r);
}

/* A group lacks its own row only after an operator has accepted the loss of rows. */
static struct group *group_for_row(struct coordinator *c, str id)
{
    struct group *g = coordinator_group_find(c, id);

    return g ? g : set_group(c, &(struct coordinator_group){.id = id});
}

static bool load_row(struct coordinator *c, str key, str value)
{
    u8 kind = key.at[0];
    struct reader r = reader_of(value);
    struct coordinator_group group;
    struct coordinator_member member;
    struct coordinator_offset offset;
    str id;

    if (kind == COORDINATOR_ROW_SHARE || kind == COORDINATOR_ROW_STAGED ||
        kind == COORDINATOR_ROW_TRANSACTION)
        return coordinator_transaction_row_load(c, key, value);
    if (kind == COORDINATOR_ROW_GROUP && coordinator_group_next(&r, &group))
        set_group(c, &group);
    else if (kind == COORDINATOR_ROW_MEMBER && coordinator_list_next(&r, &id) &&
             coordinator_member_next(&r, &member))
        set_member(c, group_for_row(c, id), &member);
    else if (kind == COORDINATOR_ROW_OFFSET && !coordinator_offset_row_decode(value, &id, &offset))
        set_offset(c, group_for_row(c, id), &offset);
    else
        return false;
    return true;
}

struct loader {
    struct coordinator *c;
    bool is_corrupt;
};

static bool visit_row(void *context, str key, str value)
{
    struct loader *loader = context;

    loader->is_corrupt |= !key.len || !load_row(loader->c, key, value);
    return true;
}

err coordinator_load(struct coordinator *c)
{
    struct loader loader = {.c = c};
    struct buf from = {0};
    err e = OK;

    coordinator_clear(c);
    for (bool has_more = true; has_more && !e;) {
        struct buf next = {0};
        e = store_scan_keys(c->store, c->keyspace, buf_str(&from), STR(""), LOAD_ROWS, visit_row,
                            &loader, &next, &has_more);
        buf_done(&from);
        from = next;
    }
    buf_done(&from);
    return !e && loader.is_corrupt ? ERR_CORRUPT : e;
}
