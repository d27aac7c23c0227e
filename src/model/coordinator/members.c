/* What the two group protocols share: member ids, fencing by instance id, and leaving. */
#include "base/hash.h"
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

#define ID_PREFIX_BYTES_MAX 200

/* No two entries have the same clock, so no id is made twice. */
str coordinator_make_member_id(struct coordinator_call *call, str prefix)
{
    u64 high = hash_mix(call->seed, call->c->clock), low = call->c->clock;
    size_t len = size_min(prefix.len, ID_PREFIX_BYTES_MAX);

    while (len && len < prefix.len && (prefix.at[len] & 0xc0) == 0x80) len--; /* whole characters */
    buf_append(&call->member, prefix.at, len);
    buf_printf(&call->member, "%s%08x-%04x-%04x-%04x-%04x%08x", len ? "-" : "", (u32)(high >> 32),
               (u16)(high >> 16), (u16)high, (u16)(low >> 48), (u16)(low >> 32), (u32)low);
    return buf_str(&call->member);
}

static enum coordinator_status find(const struct group *g, str id, str instance,
                                    struct member **out)
{
    struct member *m = coordinator_member_find(&g->members, id);

    if (!m || (instance.len && !str_equal(m->is.instance, instance))) {
        m = coordinator_instance_find(g, instance);
        if (!m) return COORDINATOR_UNKNOWN_MEMBER;
        if (!MUTANT(group_instance_not_fenced)) return COORDINATOR_FENCED_INSTANCE;
    }
    *out = m;
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_identify(const struct coordinator_call *call,
                                             enum coordinator_group_type type, struct member **out)
{
    const struct group *g = call->group;

    bool may_be_mixed = g && g->is.type == COORDINATOR_CONSUMER;
    if (!g || (g->is.type != type && !(may_be_mixed && type == COORDINATOR_CLASSIC)))
        return COORDINATOR_UNKNOWN_MEMBER;
    enum coordinator_status status = find(g, call->request->member, call->request->instance, out);
    if (!status && may_be_mixed &&
        coordinator_is_classic(&(*out)->is) != (type == COORDINATOR_CLASSIC))
        return COORDINATOR_UNKNOWN_MEMBER;
    /* As in Kafka, a commit renews the session only in the classic protocol. */
    bool renews = type == COORDINATOR_CLASSIC ||
                  call->request->kind == COORDINATOR_CONSUMER_HEARTBEAT;
    if (!status && renews) (*out)->heard_us = call->time_us;
    return status;
}

struct member *coordinator_member_replace(struct coordinator *c, struct group *g,
                                          struct member *old, const struct coordinator_member *is)
{
    struct member *m = coordinator_member_put(c, g, is);

    if (m == old) return m;
    struct coordinator_group next = g->is;
    next.roster = c->clock;
    if (str_equal(next.leader, old->is.id)) next.leader = m->is.id;
    coordinator_group_put(c, &next);
    coordinator_member_delete(c, g, old);
    return m;
}

void coordinator_set_profile(struct coordinator_member *m, const struct coordinator_profile *p)
{
    m->client_id = p->client_id;
    m->host = p->host;
    m->session_ms = p->session_ms;
    if (p->rebalance_ms) m->rebalance_ms = p->rebalance_ms;
}

void coordinator_evict(struct coordinator *c, struct group *g, struct member *m)
{
    bool was_pending = m->is.is_pending;

    coordinator_member_delete(c, g, m);
    if (was_pending) return;
    if (g->is.type == COORDINATOR_CLASSIC)
        coordinator_rebalance(c, g);
    else
        coordinator_raise_epoch(c, g);
    if (g->is.type == COORDINATOR_CONSUMER) coordinator_downgrade_if_classic(c, g);
}

/* An administrator names a static member by its instance id alone. */
static enum coordinator_status find_leaving(const struct group *g, str id, str instance,
                                            struct member **out)
{
    if (!g) return COORDINATOR_UNKNOWN_MEMBER;
    *out = id.len ? coordinator_member_find(&g->pending, id)
                  : coordinator_instance_find(g, instance);
    if (*out) return COORDINATOR_OK;
    return find(g, id, instance, out);
}

enum coordinator_status coordinator_leave(struct coordinator_call *call)
{
    struct reader leaving = reader_of(call->request->leaving);

    for (str id, instance; coordinator_pair_next(&leaving, &id, &instance);) {
        struct member *m = NULL;
        enum coordinator_status status = find_leaving(call->group, id, instance, &m);
        if (!status) coordinator_evict(call->c, call->group, m);
        buf_append_u8(&call->body, (u8)status);
    }
    return COORDINATOR_OK;
}
