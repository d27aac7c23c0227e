/* Share groups (KIP-932): their members, and the record of a group's settings and topics. Every member
 * may fetch from all partitions of its topics, so there is no assignment to keep. The delivery state
 * is in those partitions (model/topic/share.h). */
#include "model/coordinator/coordinator_internal.h"

/* An empty group without offsets may change its type. */
static bool has_other_type(const struct group *g)
{
    return g && g->is.type != COORDINATOR_SHARE && (g->members.count || g->offset_count);
}

static void open_group(struct coordinator_call *call, enum coordinator_phase phase)
{
    const struct group *g = call->group;

    if (g && g->is.type == COORDINATOR_SHARE && (g->members.count || phase == COORDINATOR_EMPTY))
        return;
    call->group = coordinator_group_put(call->c, &(struct coordinator_group){
                                                     .id = call->request->group,
                                                     .type = COORDINATOR_SHARE,
                                                     .phase = (u8)phase,
                                                     .epoch = g ? g->is.epoch : 0,
                                                     .phase_us = call->time_us,
                                                     .protocol_type = STR("share"),
                                                 });
}

/* ---- Members ---- */

static enum coordinator_status update(struct coordinator_call *call, struct member **m)
{
    const struct coordinator_request *r = call->request;
    struct coordinator_member next = *m ? (*m)->is : (struct coordinator_member){.id = r->member};

    coordinator_set_profile(&next, &r->heartbeat.profile);
    if (r->heartbeat.rack.len) next.rack = r->heartbeat.rack;
    if (r->heartbeat.flags & COORDINATOR_HAS_TOPICS) next.topics = r->heartbeat.topics;
    if (*m && str_equal(next.topics, (*m)->is.topics) && next.session_ms == (*m)->is.session_ms)
        return COORDINATOR_OK;
    enum coordinator_status status = coordinator_member_room(call, *m, &next);
    if (status) return status;
    if (!call->is_write) return COORDINATOR_NEEDS_WRITE;

    open_group(call, COORDINATOR_STABLE);
    next.previous_epoch = next.epoch;
    next.epoch = next_epoch(call->group->is.epoch);
    *m = coordinator_member_put(call->c, call->group, &next);
    coordinator_raise_epoch(call->c, call->group);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_share_heartbeat(struct coordinator_call *call)
{
    const struct coordinator_request *r = call->request;
    const struct group *g = call->group;
    struct member *m = g ? coordinator_member_find(&g->members, r->member) : NULL;

    if (!r->member.len || r->epoch < COORDINATOR_EPOCH_LEAVE) return COORDINATOR_MALFORMED;
    if (has_other_type(g)) return COORDINATOR_WRONG_TYPE;
    if (!m && r->epoch) return COORDINATOR_UNKNOWN_MEMBER;
    /* A pending member of this id would share the row. Only a read refuses, because an entry must
     * apply as at format level 3. */
    if (!m && g && !call->is_write && coordinator_member_find(&g->pending, r->member))
        return COORDINATOR_UNKNOWN_MEMBER;
    if (m && !call->is_write && (m->is_timing_out || r->epoch < 0)) return COORDINATOR_NEEDS_WRITE;
    call->epoch = r->epoch;
    if (r->epoch < 0) {
        coordinator_evict(call->c, call->group, m);
        return COORDINATOR_OK;
    }
    if (r->epoch && r->epoch != m->is.epoch && r->epoch != m->is.previous_epoch)
        return COORDINATOR_FENCED_EPOCH;
    enum coordinator_status status = update(call, &m);
    if (status) return status;
    m->heard_us = call->time_us;
    call->epoch = m->is.epoch;
    buf_append_str(&call->body, m->is.topics);
    return COORDINATOR_OK;
}

/* ---- Settings and topics ---- */

enum coordinator_status coordinator_share_config(struct coordinator_call *call)
{
    struct coordinator_share share = coordinator_share_find(call->c, call->request->group);

    coordinator_share_append(&share, &call->body);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_share_list(struct coordinator_call *call)
{
    struct row_cursor rows = coordinator_rows_from(call->c, COORDINATOR_ROW_SHARE,
                                                   call->request->group);
    struct coordinator_share share;

    for (u32 i = 0; coordinator_page_next(call, &rows, i); i++) {
        struct reader r = reader_of(rows.value);
        if (coordinator_share_next(&r, &share) && share.settings.len)
            coordinator_list_append(share.group, &call->body);
    }
    row_cursor_close(&rows);
    return COORDINATOR_OK;
}

/* An empty value removes a setting. */
static void merge_settings(str old, str changes, struct buf *out)
{
    str name, value, found;

    for (struct reader r = reader_of(old); coordinator_pair_next(&r, &name, &value);) {
        if (coordinator_pair_find(changes, name, &found)) continue;
        coordinator_list_append(name, out);
        coordinator_list_append(value, out);
    }
    for (struct reader r = reader_of(changes); coordinator_pair_next(&r, &name, &value);) {
        if (!value.len) continue;
        coordinator_list_append(name, out);
        coordinator_list_append(value, out);
    }
}

static void append_other_topics(str topics, str except, struct buf *out)
{
    for (u32 i = 0; i < coordinator_set_count(topics); i++) {
        const struct coordinator_partition *p = coordinator_set_at(topics, i);
        if (!coordinator_set_topic(except, p->topic)) buf_append(out, p, sizeof *p);
    }
}

enum coordinator_status coordinator_share_change(struct coordinator_call *call)
{
    const struct coordinator_share_change *change = &call->request->share;
    struct coordinator_share share = coordinator_share_find(call->c, call->request->group);
    const struct group *g = call->group;
    bool removes = change->flags & COORDINATOR_REMOVES_TOPICS;
    struct buf settings = {0}, topics = {0};

    if (!share.group.len) return COORDINATOR_MALFORMED;
    if (removes && (!g || g->is.type != COORDINATOR_SHARE)) return COORDINATOR_NO_GROUP;
    if (change->topics.len && has_other_type(g)) return COORDINATOR_WRONG_TYPE;
    if (change->flags & COORDINATOR_IF_EMPTY && g && g->members.count) return COORDINATOR_NOT_EMPTY;
    u64 growth = change->settings.len + (removes ? 0 : change->topics.len);
    if (growth && coordinator_lacks_room(call->c, growth)) return COORDINATOR_FULL;

    if (change->topics.len) open_group(call, COORDINATOR_EMPTY);
    bool keeps_settings = change->flags & COORDINATOR_IS_RESTORED &&
                          (share.settings.len || (share.topics.len && !change->topics.len));
    merge_settings(share.settings, keeps_settings ? STR("") : change->settings, &settings);
    share.settings = buf_str(&settings);
    if (removes) {
        append_other_topics(share.topics, change->topics, &topics);
    } else {
        buf_append_str(&topics, share.topics);
        append_other_topics(change->topics, share.topics, &topics);
        coordinator_set_sort(&topics);
    }
    share.topics = buf_str(&topics);
    coordinator_share_append(&share, &call->body);
    coordinator_share_put(call->c, &share);
    buf_done(&settings);
    buf_done(&topics);
    return COORDINATOR_OK;
}
