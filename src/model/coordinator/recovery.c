/* See recovery.h. */
#include "model/coordinator/recovery.h"

#include "model/coordinator/coordinator_internal.h"

#define BATCH_ROWS 1024

err coordinator_recovery_list(const struct machine *m, struct buf *out)
{
    struct coordinator *c = CONTAINER_OF(m, struct coordinator, base);
    struct row_cursor rows = coordinator_rows_from(c, COORDINATOR_ROW_TRANSACTION, STR(""));

    while (row_cursor_next(&rows)) buf_append_str(out, rows.value);
    row_cursor_close(&rows);
    return c->table.failed;
}

/* Topics may know later epochs of the producer. An exhausted epoch gives the next InitProducerId a
 * new producer id. */
static void fence_producer(struct coordinator *c, const struct transaction_row *row)
{
    struct transaction t = coordinator_transaction_of(row);

    if (t.state == TRANSACTION_ONGOING) t.state = TRANSACTION_ABORTING;
    if (t.producer.epoch != TRANSACTION_EPOCH_END) t.previous = t.producer;
    t.producer.epoch = TRANSACTION_EPOCH_END;
    coordinator_transaction_put(c, &t);
}

static void end_staged(struct coordinator *c, const struct transaction_row *row,
                       const struct coordinator_recovery *recovery)
{
    struct reader r = reader_of(row->value);
    struct staged_offsets s;

    if (!staged_offsets_next(&r, &s) || s.state != TRANSACTION_ONGOING) return;
    bool commits = recovery->has_committed(recovery->context, (u64)s.producer_id, s.serial);
    struct coordinator_request marker = {
        .kind = COORDINATOR_END_STAGED,
        .group = s.group,
        .transaction = {.producer.id = s.producer_id,
                        .serial = s.serial,
                        .flags = commits ? TRANSACTION_COMMITS : 0}};
    (void)coordinator_end_staged(
        &(struct coordinator_call){.c = c,
                                   .request = &marker,
                                   .group = coordinator_group_find(c, s.group),
                                   .is_write = true,
                                   .time_us = coordinator_time_us(c)});
}

/* New records reuse the lost offsets, and the group must not skip those records. */
static void clamp_offsets(struct coordinator *c, struct group *g,
                          const struct coordinator_recovery *recovery)
{
    for (u32 i = 0; i < g->offset_count; i++) {
        struct coordinator_offset o = g->offsets[i];
        u64 end = recovery->end_of(recovery->context, &o.partition);
        if (o.offset < 0 || (u64)o.offset <= end) continue;
        o.offset = (i64)end;
        o.leader_epoch = -1;
        coordinator_offset_put(c, g, &o);
    }
}

err coordinator_recover(struct machine *m, const struct coordinator_recovery *recovery)
{
    struct coordinator *c = CONTAINER_OF(m, struct coordinator, base);
    struct row_cursor rows = row_cursor_open(
        &c->table,
        (struct row_range){coordinator_key(c, COORDINATOR_ROW_STAGED, STR("")), 0, BATCH_ROWS});

    while (row_cursor_next(&rows)) {
        struct transaction_row row = {rows.key, rows.value};
        if (row.key.at[0] == COORDINATOR_ROW_TRANSACTION) fence_producer(c, &row);
        if (row.key.at[0] == COORDINATOR_ROW_STAGED) end_staged(c, &row, recovery);
    }
    row_cursor_close(&rows);
    for (rows = coordinator_groups_from(c, STR("")); row_cursor_next(&rows);)
        clamp_offsets(c, coordinator_group_at(c, &rows), recovery);
    row_cursor_close(&rows);
    return c->table.failed;
}

/* The row is of a member or an offset. */
static void repair_group_row(struct coordinator *c, str value)
{
    struct reader r = reader_of(value);
    str id;

    if (coordinator_list_next(&r, &id) &&
        !row_table_get(&c->table, coordinator_key(c, COORDINATOR_ROW_GROUP, id), &value))
        coordinator_group_put(c, &(struct coordinator_group){.id = id});
}

static void repair_share_group(struct coordinator *c, const struct transaction_row *row)
{
    struct reader r = reader_of(row->value);
    struct coordinator_share share;

    if (!coordinator_share_next(&r, &share) || !share.topics.len) return;
    const struct group *g = coordinator_group_find(c, share.group);
    if (g && g->is.type == COORDINATOR_SHARE) return;
    coordinator_group_put(
        c, &(struct coordinator_group){.id = share.group, .type = COORDINATOR_SHARE});
}

static void remove_members(struct coordinator *c, struct group *g)
{
    while (g->members.count) coordinator_member_delete(c, g, g->members.at[0]);
    while (g->pending.count) coordinator_member_delete(c, g, g->pending.at[0]);
    coordinator_group_put(c, &(struct coordinator_group){.id = g->is.id,
                                                         .type = g->is.type,
                                                         .phase = COORDINATOR_EMPTY,
                                                         .epoch = g->is.epoch,
                                                         .phase_us = coordinator_time_us(c),
                                                         .protocol_type = g->is.protocol_type,
                                                         .assignment_epoch = g->is.epoch,
                                                         .roster = g->is.roster + 1});
}

err coordinator_repair(struct machine *m)
{
    struct coordinator *c = CONTAINER_OF(m, struct coordinator, base);
    struct row_cursor rows = row_cursor_open(&c->table, (struct row_range){STR(""), 0, BATCH_ROWS});

    for (; row_cursor_next(&rows); coordinator_trim_cache(c)) {
        u8 kind = rows.key.at[0];
        if (kind == COORDINATOR_ROW_ACTIVE) row_table_delete(&c->table, rows.key);
        if (kind == COORDINATOR_ROW_MEMBER || kind == COORDINATOR_ROW_OFFSET)
            repair_group_row(c, rows.value);
        if (kind == COORDINATOR_ROW_SHARE)
            repair_share_group(c, &(struct transaction_row){rows.key, rows.value});
    }
    row_cursor_close(&rows);
    for (rows = coordinator_groups_from(c, STR("")); row_cursor_next(&rows);)
        remove_members(c, coordinator_group_at(c, &rows));
    row_cursor_close(&rows);
    err e = coordinator_load(c, true);
    coordinator_transaction_rows_write_index(c);
    return e;
}
