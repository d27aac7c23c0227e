/* The invariants of the state (README.md), for tests and the simulator. */
#include "model/coordinator/coordinator_internal.h"

/* ---- The memory equals what a restart would load from the rows ---- */

static void compare_members(const struct members *kept, const struct members *loaded)
{
    assert(kept->count == loaded->count);
    for (u32 i = 0; i < kept->count; i++)
        assert(str_equal(kept->at[i]->record, loaded->at[i]->record));
}

static void compare_offsets(const struct group *kept, const struct group *loaded)
{
    struct buf kept_offsets = {0}, loaded_offsets = {0};

    assert(kept->offset_count == loaded->offset_count);
    for (u32 i = 0; i < kept->offset_count; i++) {
        coordinator_offset_append(&kept->offsets[i], &kept_offsets);
        coordinator_offset_append(&loaded->offsets[i], &loaded_offsets);
    }
    assert(str_equal(buf_str(&kept_offsets), buf_str(&loaded_offsets)));
    buf_done(&kept_offsets);
    buf_done(&loaded_offsets);
}

static void compare_group(const struct group *kept, const struct group *loaded)
{
    assert(str_equal(kept->record, loaded->record));
    compare_members(&kept->members, &loaded->members);
    compare_members(&kept->pending, &loaded->pending);
    compare_offsets(kept, loaded);
    assert(kept->bytes == loaded->bytes);
    assert(kept->is_active == loaded->is_active);
}

static void compare_row(const struct transaction_row *kept, const struct transaction_row *loaded)
{
    assert(str_equal(kept->key, loaded->key));
    assert(str_equal(kept->value, loaded->value));
}

static void compare(const struct coordinator *kept, struct coordinator *loaded)
{
    for (u32 i = 0; i < kept->group_count; i++) {
        const struct group *stored = coordinator_group_find(loaded, kept->groups[i]->is.id);
        assert(stored);
        compare_group(kept->groups[i], stored);
    }
    assert(kept->row_count == loaded->row_count);
    for (u32 i = 0; i < kept->row_count; i++) compare_row(&kept->rows[i], &loaded->rows[i]);
    assert(kept->backup_rows == loaded->backup_rows);
    assert(kept->bytes == loaded->bytes);
    assert(kept->active_bytes == loaded->active_bytes);
    assert(kept->cached_bytes == loaded->cached_bytes);
}

/* ---- Groups ---- */

static void check_classic(const struct group *g)
{
    if (g->is.phase != COORDINATOR_SYNCING && g->is.phase != COORDINATOR_STABLE) return;
    assert(coordinator_member_find(&g->members, g->is.leader));
    for (u32 i = 0; i < g->members.count; i++) {
        const struct coordinator_member *m = &g->members.at[i]->is;
        assert(m->epoch == g->is.epoch || m->instance.len);
        assert(coordinator_pair_find(m->protocols, g->is.protocol, &(str){0}));
    }
}

static void check_consumer(const struct group *g)
{
    struct buf held = {0};

    assert(g->is.assignment_epoch <= g->is.epoch);
    for (u32 i = 0; i < g->members.count; i++) {
        const struct coordinator_member *m = &g->members.at[i]->is;
        assert(m->epoch <= g->is.assignment_epoch);
        assert(m->epoch != COORDINATOR_EPOCH_AWAY || m->instance.len);
        buf_append_str(&held, m->assigned);
        buf_append_str(&held, m->revoking);
    }
    size_t with_duplicates = held.len;
    coordinator_set_sort(&held);
    assert(held.len == with_duplicates);
    buf_done(&held);
}

static void check_group(const struct group *g)
{
    assert((g->is.phase == COORDINATOR_EMPTY) == !g->members.count);
    assert(g->is.phase == COORDINATOR_JOINING || !g->is.delay_until_us);
    for (u32 i = 0; i < g->members.count; i++) {
        const struct member *m = g->members.at[i];
        assert(!coordinator_member_find(&g->pending, m->is.id));
        assert(!m->is.instance.len || coordinator_instance_find(g, m->is.instance) == m);
    }
    if (g->is.type == COORDINATOR_CLASSIC) check_classic(g);
    if (g->is.type == COORDINATOR_CONSUMER) check_consumer(g);
}

/* ---- Transactions, staged offsets and share records ---- */

static void check_transaction(struct transaction t)
{
    assert(transaction_is_unfinished(&t) || (!t.partitions.len && !t.groups.len));
    if (t.state != TRANSACTION_ONGOING) return;
    assert(t.writer.id == t.producer.id);
    assert(t.writer.epoch == t.producer.epoch);
}

static void check_row(struct coordinator *c, const struct transaction_row *row)
{
    struct reader r = reader_of(row->value);
    struct staged_offsets staged;
    struct coordinator_share share;
    u8 kind = row->key.at[0];

    if (kind == COORDINATOR_ROW_TRANSACTION) check_transaction(coordinator_transaction_of(row));
    if (kind == COORDINATOR_ROW_STAGED && staged_offsets_next(&r, &staged) && staged.offsets.len)
        assert(staged.state == TRANSACTION_ONGOING);
    if (kind == COORDINATOR_ROW_SHARE && coordinator_share_next(&r, &share) && share.topics.len) {
        const struct group *g = coordinator_group_find(c, share.group);
        assert(g && g->is.type == COORDINATOR_SHARE);
    }
}

err coordinator_check(struct machine *base)
{
    const struct coordinator *c = CONTAINER_OF(base, struct coordinator, base);
    struct machine *restarted = coordinator_machine_new(c->table.store, c->options);
    struct coordinator *loaded = CONTAINER_OF(restarted, struct coordinator, base);
    struct row_cursor rows = row_cursor_open(&loaded->table, (struct row_range){STR(""), 0, 1024});

    err e = coordinator_load(loaded, true);
    if (!e) compare(c, loaded);
    if (!e && c->is_paged && !(e = coordinator_load(loaded, false))) compare(c, loaded);
    while (row_cursor_next(&rows)) {
        if (rows.key.at[0] == COORDINATOR_ROW_GROUP)
            check_group(coordinator_group_at(loaded, &rows));
        check_row(loaded, &(struct transaction_row){rows.key, rows.value});
    }
    row_cursor_close(&rows);
    restarted->ops->free(restarted);
    return e;
}
