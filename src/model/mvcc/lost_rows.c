/* After an accepted loss of rows. Each remaining key has its value, its lease and its attachment,
 * so the key expires, backs up and restores. The history may keep gaps: the loss compacts it. */
#include "model/mvcc/mvcc_internal.h"
#include "storage/store/gaps.h"

static void repair_key(struct mvcc *m, str key, const struct mvcc_key_row *row)
{
    struct mvcc_version current = {.link = mvcc_link_at(row->links, 0)};

    if (!mvcc_version_load(m, &current) || (row->lease && !mvcc_lease_find(m, row->lease)))
        mvcc_history_erase(m, row, key);
    else
        mvcc_lease_attach(m, key, 0, row->lease);
}

void mvcc_repair(struct mvcc *m)
{
    struct mvcc_cursor c;
    struct mvcc_key_row row;

    m->state.has_lost_rows = true;
    mvcc_table_put(m, MVCC_TABLE_LEASES, MVCC_ANCHOR_KEY, STR(""), STR(""));
    for (mvcc_cursor_open(&c, m, MVCC_TABLE_ATTACHMENTS, STR(""), STR("")); mvcc_cursor_next(&c);)
        mvcc_table_delete(m, MVCC_TABLE_ATTACHMENTS, c.key);
    mvcc_cursor_close(&c);
    for (mvcc_cursor_open(&c, m, MVCC_TABLE_KEYS, STR(""), STR("")); mvcc_cursor_next(&c);) {
        if (mvcc_key_parse(m, c.value, &row)) repair_key(m, c.key, &row);
        store_trim(m->store);
    }
    mvcc_cursor_close(&c);
    mvcc_recount(m);
}
