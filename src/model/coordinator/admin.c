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

enum coordinator_status coordinator_list(struct coordinator_call *call)
{
    const struct coordinator *c = call->c;
    u32 at = coordinator_group_place(c, call->request->group);
    struct buf offsets = {0};

    for (; at < c->group_count && call->body.len < COORDINATOR_PAGE_BYTES; at++) {
        const struct group *g = c->groups[at];
        buf_clear(&offsets);
        for (u32 i = 0; call->request->with_offsets && i < g->offset_count; i++) {
            struct coordinator_offset bare = g->offsets[i];
            bare.metadata = STR("");
            coordinator_offset_append(&bare, &offsets);
        }
        coordinator_listed_append(
            &(struct coordinator_listed){described(g), g->members.count, buf_str(&offsets)},
            &call->body);
    }
    buf_done(&offsets);
    if (at == c->group_count) return COORDINATOR_OK;
    call->flags |= COORDINATOR_HAS_MORE;
    buf_append_str(&call->member, c->groups[at]->is.id);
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
