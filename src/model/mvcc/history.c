/* The versions of a key: finding one through the links (rows.h), adding one, and removing those
 * that a compaction has made unreachable. Only this file writes keys, changes and values. */
#include "base/mutant.h"
#include "model/mvcc/mvcc_internal.h"

/* ---- Reading ---- */

static bool is_sound(struct mvcc *m, err decoded)
{
    if (decoded) m->failed = ERR_CORRUPT;
    return !decoded;
}

bool mvcc_key_parse(struct mvcc *m, str value, struct mvcc_key_row *out)
{
    return is_sound(m, mvcc_key_row_decode(value, out));
}

bool mvcc_change_parse(struct mvcc *m, const struct mvcc_cursor *c, struct mvcc_change *out)
{
    return is_sound(m, mvcc_change_decode(c->key, c->value, out));
}

bool mvcc_key_get(struct mvcc *m, str key, struct mvcc_key_row *out)
{
    str value;

    return mvcc_table_get(m, MVCC_TABLE_KEYS, key, &value) && mvcc_key_parse(m, value, out);
}

/* A row that a link names. */
static bool get_linked(struct mvcc *m, enum mvcc_table table, str key, str *value)
{
    if (mvcc_table_get(m, table, key, value)) return true;
    if (!m->failed && !m->state.has_lost_rows) m->failed = ERR_CORRUPT;
    return false;
}

static bool get_change(struct mvcc *m, struct mvcc_position at, struct mvcc_change *out)
{
    struct mvcc_position_key room;
    str key = mvcc_position_key(at, &room), value;

    return get_linked(m, MVCC_TABLE_CHANGES, key, &value) &&
           is_sound(m, mvcc_change_decode(key, value, out));
}

static bool get_value(struct mvcc *m, struct mvcc_position at, str *out)
{
    struct mvcc_position_key room;

    return get_linked(m, MVCC_TABLE_VALUES, mvcc_position_key(at, &room), out);
}

bool mvcc_change_load(struct mvcc *m, struct mvcc_change *change)
{
    return !(change->self.flags & MVCC_HAS_VALUE_ROW) ||
           get_value(m, change->self.at, &change->row.value);
}

bool mvcc_link_load(struct mvcc *m, struct mvcc_link link, struct mvcc_row *out)
{
    struct mvcc_change change;

    if (!get_change(m, link.at, &change) || !mvcc_change_load(m, &change)) return false;
    *out = change.row;
    return true;
}

bool mvcc_version_load(struct mvcc *m, struct mvcc_version *version)
{
    struct mvcc_change change;

    if (version->link.flags & MVCC_HAS_VALUE_ROW)
        return get_value(m, version->link.at, &version->row.value);
    if (!get_change(m, version->link.at, &change)) return false;
    version->row.value = change.row.value;
    return true;
}

/* Every change above a readable revision exists, so the walk meets nothing that was swept. */
bool mvcc_change_after(struct mvcc *m, str links, u64 revision, struct mvcc_change *out)
{
    do {
        u32 oldest = 0;
        while (oldest + 1 < mvcc_link_count(links) &&
               mvcc_link_at(links, oldest + 1).at.revision > revision)
            oldest++;
        if (!get_change(m, mvcc_link_at(links, oldest).at, out)) return false;
        links = out->links;
    } while (links.len && mvcc_link_at(links, 0).at.revision > revision);
    return true;
}

static bool find_older(struct mvcc *m, str links, u64 revision, struct mvcc_version *out)
{
    struct mvcc_change change;

    if (!mvcc_change_after(m, links, revision, &change) || !change.links.len) return false;
    out->link = mvcc_link_at(change.links, 0);
    if ((out->link.flags & MVCC_IS_DELETE) || !get_change(m, out->link.at, &change)) return false;
    out->row = change.row;
    out->row.value = STR("");
    return true;
}

bool mvcc_version_at(struct mvcc *m, str key, const struct mvcc_key_row *row, u64 revision,
                     struct mvcc_version *out)
{
    out->link = mvcc_link_at(row->links, 0);
    if (out->link.at.revision > revision) return find_older(m, row->links, revision, out);
    out->row = (struct mvcc_row){.key = key,
                                 .create_revision = row->create_revision,
                                 .mod_revision = out->link.at.revision,
                                 .version = row->version,
                                 .lease = row->lease};
    /* After a loss, a key whose value is gone must not be counted or compared either. */
    if (UNLIKELY(m->state.has_lost_rows) && mvcc_key_is_live(row)) {
        struct mvcc_version probe = *out;
        return mvcc_version_load(m, &probe);
    }
    return mvcc_key_is_live(row);
}

/* ---- Writing ---- */

static u64 key_row_bytes(str key, const struct mvcc_key_row *row)
{
    return key.len + 36 + row->links.len;
}

/* The counts may be too low after an accepted loss. */
static void subtract(u64 *count, u64 amount) { *count -= u64_min(*count, amount); }

static void write_change(struct mvcc *m, const struct mvcc_change *change)
{
    struct mvcc_position_key room;
    str key = mvcc_position_key(change->self.at, &room);
    bool is_inline = !(change->self.flags & MVCC_HAS_VALUE_ROW);

    buf_clear(&m->scratch);
    mvcc_change_encode(change, &m->scratch);
    mvcc_table_put(m, MVCC_TABLE_CHANGES, key, buf_str(&m->scratch),
                   is_inline ? change->row.value : STR(""));
    if (!is_inline) mvcc_table_put(m, MVCC_TABLE_VALUES, key, change->row.value, STR(""));
    m->state.changes++;
    m->state.bytes += mvcc_change_bytes(change);
}

static void remove_change(struct mvcc *m, struct mvcc_link link, u32 bytes)
{
    struct mvcc_position_key room;
    str key = mvcc_position_key(link.at, &room);

    mvcc_table_delete(m, MVCC_TABLE_CHANGES, key);
    if (link.flags & MVCC_HAS_VALUE_ROW && !MUTANT(etcd_sweep_keeps_value_row))
        mvcc_table_delete(m, MVCC_TABLE_VALUES, key);
    subtract(&m->state.changes, 1);
    subtract(&m->state.bytes, bytes);
}

/* A row with version 0 is a delete. `old` may lie in the store, so it is copied before any write. */
static void append(struct mvcc *m, const struct mvcc_key_row *old, const struct mvcc_row *row,
                   u32 sub)
{
    static const struct mvcc_key_row none;
    u8 old_bytes[64 * MVCC_LINK_BYTES];
    struct mvcc_key_row before = old ? *old : none;
    struct mvcc_change change = {
        .self.at = {row->mod_revision, sub}, .row = *row, .previous_bytes = before.change_bytes};

    mem_copy(old_bytes, before.links.at, before.links.len);
    if (!row->version) change.self.flags = MVCC_IS_DELETE;
    if (row->value.len > MVCC_INLINE_BYTES_MAX) change.self.flags = MVCC_HAS_VALUE_ROW;
    u64 number = before.change_count + 1;
    u32 levels = (u32)__builtin_ctzll(number) + 1;
    change.links = str_from(old_bytes,
                            size_min((size_t)levels * MVCC_LINK_BYTES, before.links.len));
    write_change(m, &change);

    buf_clear(&m->scratch);
    mvcc_key_row_encode(&(struct mvcc_key_row){.create_revision = row->create_revision,
                                               .version = row->version,
                                               .lease = row->lease,
                                               .change_count = number,
                                               .change_bytes = mvcc_change_bytes(&change)},
                        &m->scratch);
    for (u32 i = 0; i < levels; i++) mvcc_link_encode(change.self, &m->scratch);
    buf_append(&m->scratch, old_bytes + change.links.len, before.links.len - change.links.len);
    mvcc_table_put(m, MVCC_TABLE_KEYS, row->key, buf_str(&m->scratch), STR(""));
    m->state.bytes += row->key.len + m->scratch.len;
    if (old) subtract(&m->state.bytes, key_row_bytes(row->key, &before));
    m->state.keys += row->version != 0;
    subtract(&m->state.keys, mvcc_key_is_live(&before));
    mvcc_lease_attach(m, row->key, before.lease, row->lease);
}

static u32 next_sub(struct mvcc *m)
{
    if (!m->sub) {
        m->state.revision++;
        mvcc_mark_in_use(m);
    }
    return m->sub++;
}

void mvcc_history_put(struct mvcc *m, const struct mvcc_key_row *old, str key, str value, i64 lease)
{
    u32 sub = next_sub(m);
    bool exists = old && mvcc_key_is_live(old);
    struct mvcc_row row = {.key = key,
                           .value = value,
                           .create_revision = exists ? old->create_revision : m->state.revision,
                           .mod_revision = m->state.revision,
                           .version = exists ? old->version + 1 : 1,
                           .lease = lease};

    append(m, old, &row, sub);
}

void mvcc_history_delete(struct mvcc *m, const struct mvcc_key_row *old, str key)
{
    u32 sub = next_sub(m);

    assert(mvcc_key_is_live(old));
    append(m, old, &(struct mvcc_row){.key = key, .mod_revision = m->state.revision}, sub);
}

void mvcc_history_erase(struct mvcc *m, const struct mvcc_key_row *old, str key)
{
    struct mvcc_link current = mvcc_link_at(old->links, 0);

    subtract(&m->state.bytes, key_row_bytes(key, old));
    subtract(&m->state.keys, mvcc_key_is_live(old));
    remove_change(m, current, old->change_bytes);
    mvcc_lease_attach(m, key, old->lease, 0);
    mvcc_table_delete(m, MVCC_TABLE_KEYS, key);
}

void mvcc_history_replace(struct mvcc *m, const struct mvcc_key_row *old,
                          const struct mvcc_row *row)
{
    if (old) mvcc_history_erase(m, old, row->key);
    append(m, NULL, row, m->state.load_sub++);
}

/* A delete has removed itself when the sweep visited it. */
static bool has_previous_put(const struct mvcc_change *change)
{
    return change->links.len && change->previous_bytes &&
           !(mvcc_link_at(change->links, 0).flags & MVCC_IS_DELETE);
}

void mvcc_history_release(struct mvcc *m, struct mvcc_change change)
{
    struct mvcc_position_key room;

    if (!has_previous_put(&change)) return;
    struct mvcc_link previous = mvcc_link_at(change.links, 0);
    if (previous.at.revision == change.self.at.revision) return; /* an event itself */
    remove_change(m, previous, change.previous_bytes);
    change.previous_bytes = 0;
    buf_clear(&m->scratch);
    mvcc_change_encode(&change, &m->scratch);
    mvcc_table_put(m, MVCC_TABLE_CHANGES, mvcc_position_key(change.self.at, &room),
                   buf_str(&m->scratch),
                   change.self.flags & MVCC_HAS_VALUE_ROW ? STR("") : change.row.value);
}

void mvcc_history_sweep(struct mvcc *m, const struct mvcc_change *change)
{
    struct mvcc_key_row row;

    if (has_previous_put(change))
        remove_change(m, mvcc_link_at(change->links, 0), change->previous_bytes);
    if (!(change->self.flags & MVCC_IS_DELETE)) return;
    if (mvcc_key_get(m, change->row.key, &row)) {
        struct mvcc_position latest = mvcc_link_at(row.links, 0).at;
        if (latest.revision == change->self.at.revision && latest.sub == change->self.at.sub) {
            mvcc_history_erase(m, &row, change->row.key);
            return;
        }
    }
    remove_change(m, change->self, mvcc_change_bytes(change));
}
