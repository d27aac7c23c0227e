/* The invariants of the state (README.md), for tests and the simulator. Each key claims its changes,
 * their values and its attachment, and no row may be left over. */
#include "model/mvcc/mvcc_internal.h"
#include "replica/machine/table_copy.h"

struct check {
    const struct mvcc *m;
    struct table_copy tables[MVCC_TABLES];
    u64 bytes, live_keys;
};

static bool precedes(struct mvcc_position a, struct mvcc_position b)
{
    return a.revision != b.revision ? a.revision < b.revision : a.sub < b.sub;
}

static bool is_same_link(struct mvcc_link a, struct mvcc_link b)
{
    return a.at.revision == b.at.revision && a.at.sub == b.at.sub && a.flags == b.flags;
}

static bool is_swept(const struct check *c, struct mvcc_link link)
{
    return precedes(link.at, c->m->state.sweep);
}

static struct mvcc_change claim_change(struct check *c, struct mvcc_link link, str key, u32 bytes)
{
    struct mvcc_position_key room;
    struct mvcc_change change;
    str at = mvcc_position_key(link.at, &room);
    err bad = mvcc_change_decode(at, table_copy_claim(&c->tables[MVCC_TABLE_CHANGES], at), &change);

    assert(!bad);
    if (link.flags & MVCC_HAS_VALUE_ROW)
        change.row.value = table_copy_claim(&c->tables[MVCC_TABLE_VALUES], at);
    assert(str_equal(change.row.key, key));
    assert(mvcc_change_bytes(&change) == bytes);
    assert(!change.row.version == (link.flags == MVCC_IS_DELETE));
    assert(change.row.version || !is_swept(c, link));
    return change;
}

static void check_successor(const struct mvcc_change *older, const struct mvcc_change *newer)
{
    assert(precedes(older->self.at, newer->self.at));
    assert(older->row.version || newer->row.version);
    if (!newer->row.version) return;
    assert(newer->row.version == older->row.version + 1);
    assert(newer->row.create_revision ==
           (older->row.version ? older->row.create_revision : newer->row.mod_revision));
}

/* Walks back from the key's current change. `next` has the pending link of each level (rows.h). */
static void check_history(struct check *c, const struct mvcc_key_row *row,
                          struct mvcc_change change)
{
    struct mvcc_link next[64] = {0};

    for (u32 i = 0; i < mvcc_link_count(row->links); i++) next[i] = mvcc_link_at(row->links, i);
    for (u64 number = row->change_count;; number--) {
        for (u32 i = 0; i <= (u32)__builtin_ctzll(number); i++) {
            assert(is_same_link(next[i], change.self));
            if (i < mvcc_link_count(change.links)) next[i] = mvcc_link_at(change.links, i);
        }
        if (number == 1 || !change.previous_bytes || is_swept(c, change.self)) return;
        if (next[0].flags & MVCC_IS_DELETE && is_swept(c, next[0])) return;
        struct mvcc_change older = claim_change(c, next[0], change.row.key, change.previous_bytes);
        check_successor(&older, &change);
        change = older;
    }
}

static str claim_of_lease(struct check *c, enum mvcc_table table, i64 lease, str suffix)
{
    struct buf key = {0};
    u8 id[MVCC_LEASE_KEY_BYTES];

    put_u64be(id, (u64)lease);
    buf_append(&key, id, sizeof id);
    buf_append_str(&key, suffix);
    str value = table_copy_claim(&c->tables[table], buf_str(&key));
    buf_done(&key);
    return value;
}

static void check_key(struct check *c, str key, str value)
{
    struct mvcc_key_row row;
    err bad = mvcc_key_row_decode(value, &row);

    assert(!bad);
    struct mvcc_change current = claim_change(c, mvcc_link_at(row.links, 0), key, row.change_bytes);
    assert(current.row.mod_revision <= c->m->state.revision);
    assert(current.row.create_revision == row.create_revision);
    assert(current.row.version == row.version);
    assert(current.row.lease == row.lease);
    check_history(c, &row, current);
    c->live_keys += mvcc_key_is_live(&row);
    if (!row.lease) return;
    assert(mvcc_key_is_live(&row));
    assert(mvcc_lease_find(c->m, row.lease));
    claim_of_lease(c, MVCC_TABLE_ATTACHMENTS, row.lease, key);
}

static void check_leases(struct check *c)
{
    const struct mvcc_leases *leases = &c->m->leases;

    assert(leases->by_id.count == leases->count);
    for (u32 i = 0; i < leases->count; i++) {
        const struct mvcc_lease *lease = leases->heap[i];
        str row = claim_of_lease(c, MVCC_TABLE_LEASES, lease->id, STR(""));
        u64 restarted_us = c->m->state.leases_restarted_us + lease->ttl_s * MICROS_SEC;
        assert(lease->ttl_s == get_u64(row.at));
        assert(lease->deadline_us == u64_max(get_u64(row.at + 8), restarted_us));
        assert(lease == mvcc_lease_find(c->m, lease->id));
        assert(lease->heap_index == i);
        if (i) assert(lease->deadline_us >= leases->heap[(i - 1) / 2]->deadline_us);
    }
}

static void check_rows(struct check *c)
{
    const struct table_copy *keys = &c->tables[MVCC_TABLE_KEYS];

    check_leases(c);
    for (u32 i = 0; i < keys->count; i++) check_key(c, keys->rows[i].key, keys->rows[i].value);
    assert(!c->tables[MVCC_TABLE_LEASES].unclaimed);
    assert(!c->tables[MVCC_TABLE_ATTACHMENTS].unclaimed);
    assert(!c->tables[MVCC_TABLE_CHANGES].unclaimed);
    assert(!c->tables[MVCC_TABLE_VALUES].unclaimed);
    assert(c->m->state.keys == c->live_keys);
    assert(c->m->state.changes == c->tables[MVCC_TABLE_CHANGES].count);
    assert(c->m->state.bytes == c->bytes);
}

void mvcc_check(struct mvcc *m)
{
    struct check c = {.m = m};
    struct mvcc_cursor rows;

    assert(m->state.loaded <= m->state.sweep.revision);
    assert(m->state.sweep.revision <= m->state.compacted);
    assert(m->state.compacted <= m->state.revision);
    assert(!m->state.in_use || !m->state.is_loading);
    if (m->state.has_lost_rows) return;
    for (enum mvcc_table table = 0; table < MVCC_TABLES; table++) {
        for (mvcc_cursor_open(&rows, m, table, STR(""), STR("")); mvcc_cursor_next(&rows);) {
            if (table == MVCC_TABLE_LEASES && str_equal(rows.key, MVCC_ANCHOR_KEY)) continue;
            table_copy_add(&c.tables[table], rows.key, rows.value);
            c.bytes += rows.key.len + rows.value.len;
        }
        mvcc_cursor_close(&rows);
    }
    if (!m->failed) check_rows(&c);
    for (u32 i = 0; i < MVCC_TABLES; i++) table_copy_done(&c.tables[i]);
}
