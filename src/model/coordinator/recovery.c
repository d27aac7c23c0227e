/* See recovery.h. */
#include "model/coordinator/recovery.h"

#include "model/coordinator/coordinator_internal.h"

void coordinator_recovery_list(const struct machine *m, struct buf *out)
{
    const struct coordinator *c = CONTAINER_OF(m, struct coordinator, base);

    for (u32 i = 0; i < c->row_count; i++)
        if (c->rows[i]->key.at[0] == COORDINATOR_ROW_TRANSACTION)
            buf_append_str(out, c->rows[i]->value);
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

void coordinator_recover(struct machine *m, const struct coordinator_recovery *recovery)
{
    struct coordinator *c = CONTAINER_OF(m, struct coordinator, base);

    for (u32 i = 0; i < c->row_count; i++) {
        u8 kind = c->rows[i]->key.at[0];
        if (kind == COORDINATOR_ROW_TRANSACTION) fence_producer(c, c->rows[i]);
        if (kind == COORDINATOR_ROW_STAGED) end_staged(c, c->rows[i], recovery);
    }
    for (u32 i = 0; i < c->group_count; i++) clamp_offsets(c, c->groups[i], recovery);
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

    for (u32 i = 0; i < c->row_count; i++)
        if (c->rows[i]->key.at[0] == COORDINATOR_ROW_SHARE) repair_share_group(c, c->rows[i]);
    for (u32 i = 0; i < c->group_count; i++) remove_members(c, c->groups[i]);
    return OK;
}
