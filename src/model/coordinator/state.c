/* Groups, members and offsets in memory, and their rows:
 *
 *     'g' group id                         group record
 *     'm' group id:string  member id       group id:string  member record
 *     'o' group id:string  partition       group id:string  offset record
 *
 * A group is in memory whole or not at all. */
#include "base/mutant.h"
#include "base/search.h"
#include "model/coordinator/coordinator_internal.h"

#define LOAD_ROWS     4096
#define LIST_PAGES    16 /* a list without offsets takes this multiple of `page_groups` */
#define LATEST_CACHES 8  /* the latest group may take this multiple of `cache_bytes` */

/* ---- Lookups ---- */

static u32 group_place(const struct coordinator *c, str id)
{
    u32 at;

    LOWER_BOUND(at, c->group_count, str_compare(c->groups[at]->is.id, id) < 0);
    return at;
}

struct group *coordinator_group_in_memory(const struct coordinator *c, str id)
{
    u32 at = group_place(c, id);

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
    *(g->is_active ? &c->active_bytes : &c->cached_bytes) += added - removed;
}

static void set_active(struct coordinator *c, struct group *g, bool is_active)
{
    u64 bytes = g->bytes;

    account(c, g, 0, bytes);
    g->is_active = is_active;
    account(c, g, bytes, 0);
    list_remove(&g->link);
    list_push(is_active ? &c->active : &c->cached, &g->link);
}

u64 coordinator_limited_bytes(const struct coordinator *c)
{
    return c->is_paged && !MUTANT(abandoned_groups_count) ? c->active_bytes : c->bytes;
}

bool coordinator_lacks_room(const struct coordinator *c, u64 bytes)
{
    return coordinator_limited_bytes(c) + bytes > c->bytes_max;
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
    struct group *g = coordinator_group_in_memory(c, is->id);

    if (g) {
        account(c, g, 0, record_bytes(g->is.id, g->record.len));
    } else {
        u32 at = group_place(c, is->id);
        c->groups = mem_insert(c->groups, at, &c->group_count, &c->group_cap, sizeof(void *));
        g = c->groups[at] = mem_zalloc(sizeof *g);
        list_push(&c->cached, &g->link);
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
    if (!g->is_active) set_active(c, g, true);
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
        c->backup_rows++;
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
    list_remove(&g->link);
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
    c->active_bytes = c->cached_bytes = 0;
}

static void evict(struct coordinator *c, struct group *g)
{
    mem_remove(c->groups, group_place(c, g->is.id), &c->group_count, sizeof(void *));
    c->cached_bytes -= g->bytes;
    free_group(g);
}

void coordinator_trim_cache(struct coordinator *c)
{
    while (c->cached_bytes > c->options.cache_bytes) {
        struct group *g = CONTAINER_OF(c->cached.next, struct group, link);
        if (g->bytes == c->cached_bytes && g->bytes / LATEST_CACHES <= c->options.cache_bytes)
            return;
        evict(c, g);
    }
}

/* ---- Changes ---- */

static str key_of(struct coordinator *c, enum coordinator_row kind, str group, str rest)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, (u8)kind);
    if (kind != COORDINATOR_ROW_GROUP) coordinator_list_append(group, &c->key);
    buf_append_str(&c->key, rest);
    return buf_str(&c->key);
}

static void put_row(struct coordinator *c, enum coordinator_row kind, const struct group *g,
                    str rest, str record)
{
    str key = key_of(c, kind, g->is.id, rest);

    store_put(c->table.store, c->table.keyspace, key, str_from(key.at + 1, key.len - 1 - rest.len),
              record);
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

    row_table_delete(&c->table, key_of(c, COORDINATOR_ROW_MEMBER, g->is.id, m->is.id));
    mem_remove(table->at, member_place(table, m->is.id), &table->count, sizeof(void *));
    account(c, g, 0, record_bytes(g->is.id, m->record.len));
    free_member(m);
    if (!g->members.count && !g->pending.count && !MUTANT(empty_group_stays_occupied))
        set_active(c, g, false);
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
        row_table_delete(&c->table,
                         key_of(c, COORDINATOR_ROW_OFFSET, g->is.id, partition_bytes(o)));
        account(c, g, 0, coordinator_offset_bytes(g->is.id, o));
        str_free(&o->metadata);
        c->backup_rows--;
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
    row_table_delete(&c->table, key_of(c, COORDINATOR_ROW_GROUP, g->is.id, g->is.id));
    c->bytes -= g->bytes;
    evict(c, g);
}

/* ---- Loading ---- */

err coordinator_offset_row_decode(str value, str *group, struct coordinator_offset *out)
{
    struct reader r = reader_of(value);

    if (!coordinator_list_next(&r, group) || !coordinator_offset_next(&r, out))
        return ERR_MALFORMED;
    return reader_end(&r);
}

str coordinator_key(struct coordinator *c, enum coordinator_row kind, str id)
{
    buf_clear(&c->key);
    buf_append_u8(&c->key, (u8)kind);
    buf_append_str(&c->key, id);
    return buf_str(&c->key);
}

struct row_range coordinator_range(struct coordinator *c, enum coordinator_row kind, str from)
{
    return (struct row_range){coordinator_key(c, kind, from), 1,
                              LIST_PAGES * c->options.page_groups + 1};
}

struct row_cursor coordinator_rows_from(struct coordinator *c, enum coordinator_row kind, str from)
{
    return row_cursor_open(&c->table, coordinator_range(c, kind, from));
}

static struct row_range groups_range(struct coordinator *c, str from)
{
    return (struct row_range){coordinator_key(c, COORDINATOR_ROW_GROUP, from), 1,
                              c->options.page_groups + 1};
}

struct row_cursor coordinator_groups_from(struct coordinator *c, str id)
{
    return row_cursor_open(&c->table, groups_range(c, id));
}

static struct row_range offsets_range(struct coordinator *c, str id)
{
    str prefix = key_of(c, COORDINATOR_ROW_OFFSET, id, STR(""));

    return (struct row_range){prefix, prefix.len,
                              COORDINATOR_GROUP_BYTES_MAX / COORDINATOR_ROW_BYTES};
}

/* The totals have counted these rows already. */
static struct group *load_group(struct coordinator *c, str id, str record)
{
    u64 bytes = c->bytes, backup_rows = c->backup_rows;
    struct reader r = reader_of(record);
    struct coordinator_group is;
    struct coordinator_offset offset;

    if (!row_table_require(&c->table, coordinator_group_next(&r, &is)))
        is = (struct coordinator_group){.id = id};
    struct group *g = set_group(c, &is);
    struct row_cursor rows = row_cursor_open(&c->table, offsets_range(c, id));
    while (!MUTANT(group_loaded_without_offsets) && row_cursor_next(&rows) &&
           row_table_require(&c->table, !coordinator_offset_row_decode(rows.value, &id, &offset)))
        set_offset(c, g, &offset);
    row_cursor_close(&rows);
    c->bytes = bytes;
    c->backup_rows = backup_rows;
    return g;
}

struct group *coordinator_group_find(struct coordinator *c, str id)
{
    struct group *g = coordinator_group_in_memory(c, id);
    str record;

    if (g && !g->is_active) set_active(c, g, false); /* it is evicted last */
    if (g || !row_table_get(&c->table, coordinator_key(c, COORDINATOR_ROW_GROUP, id), &record))
        return g;
    return load_group(c, id, record);
}

struct group *coordinator_group_at(struct coordinator *c, const struct row_cursor *at)
{
    coordinator_trim_cache(c);
    struct group *g = coordinator_group_in_memory(c, coordinator_id_of(at->key));
    if (g) return g;
    g = load_group(c, coordinator_id_of(at->key), at->value);
    list_remove(&g->link);
    list_push(c->cached.next, &g->link); /* before the first */
    return g;
}

u64 coordinator_group_fetch(struct coordinator *c, str id)
{
    if (coordinator_group_in_memory(c, id)) return 0;
    u64 ticket = row_table_fetch(&c->table, coordinator_key(c, COORDINATOR_ROW_GROUP, id));
    return u64_max(ticket, row_table_fetch_range(&c->table, offsets_range(c, id)));
}

u64 coordinator_groups_fetch(struct coordinator *c, str id)
{
    u64 ticket = row_table_fetch_range(&c->table, groups_range(c, id));

    if (ticket || !store_may_miss(c->table.store)) return ticket;
    struct row_cursor rows = coordinator_groups_from(c, id);
    for (u32 i = 0; i < c->options.page_groups && row_cursor_next(&rows); i++) {
        id = coordinator_id_of(rows.key);
        if (!coordinator_group_in_memory(c, id))
            ticket = u64_max(ticket, row_table_fetch_range(&c->table, offsets_range(c, id)));
    }
    row_cursor_close(&rows);
    return ticket;
}

/* A group lacks its own row only after an operator has accepted the loss of rows. */
static bool load_member(struct coordinator *c, str value)
{
    struct reader r = reader_of(value);
    struct coordinator_member member;
    u64 bytes = c->bytes;
    str id;

    if (!coordinator_list_next(&r, &id) || !coordinator_member_next(&r, &member)) return false;
    struct group *g = coordinator_group_find(c, id);
    set_member(c, g ? g : set_group(c, &(struct coordinator_group){.id = id}), &member);
    c->bytes = bytes;
    return true;
}

static bool count_row(struct coordinator *c, str key, str value)
{
    struct coordinator_offset offset;
    str id;

    switch (key.at[0]) {
    case COORDINATOR_ROW_ACTIVE: return true;
    case COORDINATOR_ROW_GROUP:
        c->bytes += record_bytes(coordinator_id_of(key), value.len);
        return true;
    case COORDINATOR_ROW_MEMBER:
        c->bytes += COORDINATOR_ROW_BYTES + value.len - sizeof(u32);
        return true;
    case COORDINATOR_ROW_OFFSET:
        if (coordinator_offset_row_decode(value, &id, &offset)) return false;
        c->bytes += coordinator_offset_bytes(id, &offset);
        c->backup_rows++;
        return true;
    default: return coordinator_transaction_row_count(c, key, value);
    }
}

static void recount(struct coordinator *c)
{
    struct row_cursor rows = row_cursor_open(&c->table, (struct row_range){STR(""), 0, LOAD_ROWS});

    c->bytes = c->backup_rows = 0;
    while (row_cursor_next(&rows))
        row_table_require(&c->table, rows.key.len && count_row(c, rows.key, rows.value));
    row_cursor_close(&rows);
}

err coordinator_load(struct coordinator *c, bool recounts)
{
    struct row_cursor rows = coordinator_rows_from(c, COORDINATOR_ROW_MEMBER, STR(""));

    coordinator_clear(c);
    while (row_cursor_next(&rows)) row_table_require(&c->table, load_member(c, rows.value));
    row_cursor_close(&rows);
    if (recounts)
        recount(c);
    else
        coordinator_transaction_rows_read_index(c);
    return c->table.failed;
}
