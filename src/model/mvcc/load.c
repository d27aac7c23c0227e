/* Loads, for restore and import. Until a client writes, every key has exactly one change, at the
 * revision that it had at the source. So a load replaces rows and leaves nothing to sweep. */
#include "model/mvcc/mvcc_internal.h"

static void finish(struct mvcc *m)
{
    if (m->state.is_loading) mvcc_leases_restart(m);
    m->state.is_loading = m->state.is_restoring = false;
}

void mvcc_mark_in_use(struct mvcc *m)
{
    m->state.in_use = true;
    finish(m);
}

/* Of the first `bytes` of the records: is the lease there after them? */
static bool lease_will_exist(const struct mvcc *m, str records, size_t bytes, i64 id)
{
    struct reader r = reader_of(str_from(records.at, bytes));
    struct mvcc_row row;
    bool exists = mvcc_lease_find(m, id) != NULL;

    for (u8 kind; mvcc_load_next(&r, &kind, &row);)
        if (row.lease == id && (kind == MVCC_LOAD_LEASE || kind == MVCC_LOAD_LEASE_DROP))
            exists = kind == MVCC_LOAD_LEASE;
    return exists;
}

static bool leases_exist(const struct mvcc *m, str records)
{
    struct reader r = reader_of(records);
    struct mvcc_row row;
    size_t lease_records_end = 0;

    for (u8 kind; mvcc_load_next(&r, &kind, &row);) {
        if (kind == MVCC_LOAD_LEASE || kind == MVCC_LOAD_LEASE_DROP)
            lease_records_end = records.len - reader_left(&r);
        if (kind == MVCC_LOAD_KEY && row.lease &&
            !lease_will_exist(m, records, lease_records_end, row.lease))
            return false;
    }
    return true;
}

static void load_key(struct mvcc *m, u8 kind, const struct mvcc_row *row)
{
    struct mvcc_key_row old;
    bool exists = mvcc_key_get(m, row->key, &old);

    if (exists && mvcc_link_at(old.links, 0).at.revision >= row->mod_revision) return;
    if (kind == MVCC_LOAD_KEY)
        mvcc_history_replace(m, exists ? &old : NULL, row);
    else if (exists)
        mvcc_history_erase(m, &old, row->key);
}

static void drop_lease(struct mvcc *m, i64 id)
{
    struct mvcc_lease *lease = mvcc_lease_find(m, id);

    if (lease && !mvcc_lease_has_keys(m, id)) mvcc_lease_revoke(m, lease);
}

enum mvcc_status mvcc_load(struct mvcc *m, str records)
{
    struct mvcc_state *state = &m->state;
    struct reader r = reader_of(records);
    struct mvcc_row row;

    if (state->in_use) return MVCC_IN_USE;
    if (!leases_exist(m, records)) return MVCC_LEASE_NOT_FOUND;
    mvcc_counts_clear(m);
    for (u8 kind; mvcc_load_next(&r, &kind, &row);) {
        state->is_loading = true;
        state->is_restoring |= kind == MVCC_LOAD_REVISION;
        if (kind == MVCC_LOAD_LEASE) {
            mvcc_lease_set(m, row.lease, row.version);
        } else if (kind == MVCC_LOAD_LEASE_DROP) {
            drop_lease(m, row.lease);
        } else {
            if (kind == MVCC_LOAD_KEY || kind == MVCC_LOAD_DELETE) load_key(m, kind, &row);
            state->revision = u64_max(state->revision, row.mod_revision);
            state->compacted = state->loaded = state->revision;
            state->sweep = (struct mvcc_position){state->revision, 0};
        }
        if (kind == MVCC_LOAD_FINISH) finish(m);
    }
    return MVCC_OK;
}
