/* What one partition can be given so that it ends in time: a pace for writes, which wait for disks, and one for all else. */
#include "server/gateway/gateway_internal.h"

/* WAIT and BLOCK take as long as their client says. */
static struct pace *pace_of(struct gateway *g, enum gateway_kind kind)
{
    if (kind == GATEWAY_WAIT || kind == GATEWAY_BLOCK || kind == GATEWAY_TRACK) return NULL;
    return kind == GATEWAY_WRITE ? &g->writes_pace : &g->others_pace;
}

void gateway_pace_begin(struct gateway *g, const struct gateway_request *r, size_t bytes)
{
    struct pace *p = pace_of(g, r->kind);

    if (p) pace_begin(p, r->asked_at, bytes);
}

void gateway_pace_end(struct gateway *g, const struct gateway_request *r, size_t bytes,
                      enum pace_end how)
{
    struct pace *p = pace_of(g, r->kind);
    const struct pace_request ended = {.bytes = bytes,
                                       .began = r->asked_at,
                                       .least = gateway_is_write(r) ? delay_least(&g->delay)
                                                                    : NANOS_NEVER,
                                       .time_max = g->self->config.request_timeout};

    const struct gateway_slot *s = r->number ? gateway_slot_of(g, r->number) : NULL;
    if (!p || (s && s->awaits_lock)) return;
    if (r->kind == GATEWAY_READ && !level_is_leaders(r->level))
        how = PACE_NO_MATTER; /* its replica may have waited for news */
    pace_end(p, g->self->now, &ended, how);
}

u64 gateway_room(const struct gateway *g, enum gateway_kind kind)
{
    struct gateway *near = UNLIKELY(g->engine) ? g->engine->ops->nearest(g->engine) : NULL;
    if (near) g = near;
    const struct pace *p = pace_of((struct gateway *)(void *)g, kind);

    if (!p || MUTANT(all_is_taken_in)) return UINT64_MAX;
    return pace_is_full(p) ? 0 : pace_bytes(p) - p->under_way;
}
