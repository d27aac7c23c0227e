/* Describing, listing and deleting groups. */
#include "model/coordinator/coordinator_internal.h"

static struct coordinator_group described(const struct group *g)
{
    struct coordinator_group is = g->is;

    if (is.type == COORDINATOR_CONSUMER) is.phase = (u8)coordinator_consumer_phase(g);
    return is;
}

enum coordinator_status coordinator_describe(struct coordinator_call *call)
{
    const struct group *g = call->group;

    if (!g) return COORDINATOR_NO_GROUP;
    struct coordinator_group is = described(g);
    coordinator_group_append(&is, &call->body);
    for (u32 i = 0; i < g->members.count; i++)
        buf_append_str(&call->body, g->members.at[i]->record);
    return COORDINATOR_OK;
}

bool coordinator_page_next(struct coordinator_call *call, struct row_cursor *rows, u32 taken)
{
    if (!row_cursor_next(rows)) return false;
    if (taken + 1 < rows->rows && call->body.len < COORDINATOR_PAGE_BYTES) return true;
    call->flags |= COORDINATOR_HAS_MORE;
    buf_append_str(&call->member, coordinator_id_of(rows->key));
    return false;
}

enum coordinator_status coordinator_list(struct coordinator_call *call)
{
    struct coordinator *c = call->c;
    bool with_offsets = call->request->with_offsets;
    str from = call->request->group;
    struct row_cursor rows = with_offsets ? coordinator_groups_from(c, from)
                                          : coordinator_rows_from(c, COORDINATOR_ROW_GROUP, from);
    struct buf offsets = {0};

    for (u32 taken = 0; coordinator_page_next(call, &rows, taken); taken++) {
        const struct group *g = with_offsets
                                    ? coordinator_group_at(c, &rows)
                                    : coordinator_group_in_memory(c, coordinator_id_of(rows.key));
        struct reader record = reader_of(rows.value);
        struct group stored = {0};
        if (!g) {
            row_table_require(&c->table, coordinator_group_next(&record, &stored.is));
            g = &stored;
        }
        buf_clear(&offsets);
        for (u32 i = 0; with_offsets && i < g->offset_count; i++) {
            struct coordinator_offset bare = g->offsets[i];
            bare.metadata = STR("");
            coordinator_offset_append(&bare, &offsets);
        }
        coordinator_listed_append(
            &(struct coordinator_listed){described(g), g->members.count, buf_str(&offsets)},
            &call->body);
    }
    buf_done(&offsets);
    row_cursor_close(&rows);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_delete(struct coordinator_call *call)
{
    if (!call->group) return COORDINATOR_NO_GROUP;
    if (call->group->members.count) return COORDINATOR_NOT_EMPTY;
    struct coordinator_share share = coordinator_share_find(call->c, call->request->group);
    if (share.topics.len) {
        coordinator_share_append(&share, &call->body);
        return COORDINATOR_HAS_QUEUES;
    }
    coordinator_discard_staged(call->c, call->request->group);
    coordinator_group_delete(call->c, call->group);
    call->group = NULL;
    return COORDINATOR_OK;
}
