/* Committed offsets: fencing of commits, fetches, and the three ways in which an offset goes. */
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

#define FORGET_OFFSETS 8192 /* more than a page of a list has before its last group */
#define EMPTY_GROUP_US (600000 * MICROS_MS) /* a group without members and offsets stays so long */

static enum coordinator_status check_classic(const struct coordinator_call *call)
{
    const struct coordinator_group *g = &call->group->is;
    struct member *m;
    enum coordinator_status status = coordinator_identify(call, COORDINATOR_CLASSIC, &m);

    if (status) return status;
    if (call->request->epoch != coordinator_generation_of(call->group, m))
        return COORDINATOR_WRONG_GENERATION;
    bool waits = g->phase == COORDINATOR_SYNCING && call->request->kind == COORDINATOR_COMMIT;
    return waits ? COORDINATOR_REBALANCING : COORDINATOR_OK;
}

/* KIP-1251: a commit may cross the heartbeat that raises the member's epoch. */
static bool commits_kept_partitions(const struct coordinator_request *r,
                                    const struct coordinator_member *m)
{
    struct coordinator_offset o;

    if (r->kind == COORDINATOR_FETCH || r->epoch <= 0 || r->epoch != m->previous_epoch)
        return false;
    for (struct reader offsets = reader_of(r->commit.offsets);
         coordinator_offset_next(&offsets, &o);) {
        bool holds = coordinator_set_has(m->assigned, &o.partition) ||
                     coordinator_set_has(m->revoking, &o.partition);
        if (!holds || coordinator_set_has(m->gained, &o.partition)) return false;
    }
    return true;
}

static enum coordinator_status check_consumer(const struct coordinator_call *call)
{
    struct member *m;
    enum coordinator_status status = coordinator_identify(call, COORDINATOR_CONSUMER, &m);

    if (status) return status;
    if (m->is.epoch == COORDINATOR_EPOCH_AWAY) return COORDINATOR_STALE_EPOCH;
    bool is_current = call->request->epoch == m->is.epoch ||
                      commits_kept_partitions(call->request, &m->is);
    return is_current ? COORDINATOR_OK : COORDINATOR_STALE_EPOCH;
}

/* A client that is no member may commit only while the group has none, or in a transaction: older
 * producers do not name the member, and rely on their transactional id for fencing. */
static enum coordinator_status check_committer(const struct coordinator_call *call)
{
    const struct coordinator_request *r = call->request;
    const struct group *g = call->group;

    if (r->epoch < 0 && (!g || !g->members.count)) return COORDINATOR_OK;
    if (r->epoch < 0 && r->kind != COORDINATOR_COMMIT && !r->member.len && !r->instance.len)
        return COORDINATOR_OK;
    if (!g) return COORDINATOR_NO_GROUP;
    if (MUTANT(group_commit_not_fenced)) return COORDINATOR_OK;
    if (g->is.type == COORDINATOR_CLASSIC) return check_classic(call);
    const struct member *m = coordinator_member_find(&g->members, r->member);
    if (m && coordinator_is_classic(&m->is)) return check_classic(call);
    enum coordinator_status status = check_consumer(call);
    if (status == COORDINATOR_UNKNOWN_MEMBER || r->commit.has_member_epochs) return status;
    return COORDINATOR_NEEDS_MEMBER_EPOCH;
}

static u64 growth_by(const struct coordinator_call *call, str offsets)
{
    struct reader r = reader_of(offsets);
    struct coordinator_offset o;
    u64 bytes = 0;

    while (coordinator_offset_next(&r, &o)) {
        const struct coordinator_offset *old =
            call->group ? coordinator_offset_find(call->group, &o.partition) : NULL;
        bytes += old ? o.metadata.len - size_min(o.metadata.len, old->metadata.len)
                     : coordinator_offset_bytes(call->request->group, &o);
    }
    return bytes;
}

enum coordinator_status coordinator_check_commit(const struct coordinator_call *call)
{
    enum coordinator_status status = check_committer(call);

    return status ? status : coordinator_room(call, growth_by(call, call->request->commit.offsets));
}

struct group *coordinator_group_for_offsets(struct coordinator_call *call)
{
    if (!call->group)
        call->group = coordinator_group_put(
            call->c,
            &(struct coordinator_group){.id = call->request->group, .phase_us = call->time_us});
    return call->group;
}

enum coordinator_status coordinator_commit(struct coordinator_call *call)
{
    const struct coordinator_commit *commit = &call->request->commit;
    struct reader offsets = reader_of(commit->offsets);
    struct coordinator_offset o;
    enum coordinator_status status = coordinator_check_commit(call);

    if (status) return status;
    while (coordinator_offset_next(&offsets, &o)) {
        o.committed_us = call->time_us;
        o.retention_ms = commit->retention_ms;
        o.map_epoch = commit->map_epoch;
        coordinator_offset_put(call->c, coordinator_group_for_offsets(call), &o);
    }
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_fetch(struct coordinator_call *call)
{
    const struct coordinator_request *r = call->request;
    const struct group *g = call->group;

    if (!MUTANT(transaction_staged_offsets_are_stable))
        coordinator_staged_partitions(call->c, r->group, &call->member);
    if (!g) return COORDINATOR_OK;
    if (g->is.type == COORDINATOR_CONSUMER && r->epoch >= 0) {
        enum coordinator_status status = check_consumer(call);
        if (status) return status;
    }
    for (u32 i = 0; i < g->offset_count; i++)
        if (r->fetch.wants_all ||
            coordinator_set_has(r->fetch.partitions, &g->offsets[i].partition))
            coordinator_offset_append(&g->offsets[i], &call->body);
    return COORDINATOR_OK;
}

/* ---- Deletion ---- */

static bool is_in_set(const struct coordinator_offset *o, const void *set)
{
    return coordinator_set_has(*(const str *)set, &o->partition);
}

/* The frontend has checked the subscriptions. They cannot change without a rebalance. */
enum coordinator_status coordinator_delete_offsets(struct coordinator_call *call)
{
    if (!call->group) return COORDINATOR_NO_GROUP;
    if (call->group->is.epoch != call->request->epoch) return COORDINATOR_CHANGED;
    coordinator_offsets_delete(call->c, call->group, is_in_set, &call->request->deleted);
    coordinator_staged_delete(call->c, call->request->group, is_in_set, &call->request->deleted);
    return COORDINATOR_OK;
}

/* A map that is older than a commit may lack the topic because it does not know it yet. */
static bool is_forgotten(const struct coordinator_offset *o, const void *request)
{
    const struct coordinator_request *r = request;

    return mem_equal(o->partition.topic, r->forget.topic, sizeof r->forget.topic) &&
           o->map_epoch < r->forget.map_epoch;
}

enum coordinator_status coordinator_forget_topic(struct coordinator_call *call)
{
    struct coordinator *c = call->c;
    struct row_cursor rows = coordinator_groups_from(c,
                                                     c->is_paged ? call->request->group : STR(""));

    for (u64 groups = 0, offsets = 0; row_cursor_next(&rows); groups++) {
        if (c->is_paged && (groups == c->options.page_groups || offsets >= FORGET_OFFSETS)) break;
        struct group *g = coordinator_group_at(c, &rows);
        offsets += g->offset_count;
        coordinator_offsets_delete(c, g, is_forgotten, call->request);
        coordinator_staged_delete(c, g->is.id, is_forgotten, call->request);
    }
    row_cursor_close(&rows);
    return COORDINATOR_OK;
}

/* ---- Expiry (KIP-211): the retention runs only while the group has no member ---- */

struct age {
    u64 empty_since_us, time_us;
};

static bool has_expired(const struct coordinator_offset *o, const void *context)
{
    const struct age *age = context;
    u64 since_us = u64_max(o->committed_us, age->empty_since_us);

    return age->time_us > since_us && (age->time_us - since_us) / MICROS_MS >= o->retention_ms;
}

static bool is_unused(struct coordinator *c, const struct group *g, u64 time_us)
{
    return !g->offset_count && !g->pending.count && time_us >= g->is.phase_us + EMPTY_GROUP_US &&
           (g->is.type != COORDINATOR_SHARE || !coordinator_share_find(c, g->is.id).topics.len);
}

bool coordinator_group_has_aged(struct coordinator *c, const struct group *g, u64 time_us)
{
    struct age age = {g->is.phase_us, time_us};

    if (g->members.count) return false;
    for (u32 i = 0; i < g->offset_count; i++)
        if (has_expired(&g->offsets[i], &age)) return true;
    return is_unused(c, g, time_us);
}

void coordinator_age_group(struct coordinator *c, struct group *g)
{
    struct age age = {g->is.phase_us, coordinator_time_us(c)};

    if (g->members.count) return;
    coordinator_offsets_delete(c, g, has_expired, &age);
    if (is_unused(c, g, age.time_us)) coordinator_group_delete(c, g);
}
