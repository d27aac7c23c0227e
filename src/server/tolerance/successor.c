/* See successor.h. */
#include "server/tolerance/successor.h"

bool successor_is_self(const struct self *self, const struct core *map)
{
    bool has_orphans = false;
    u32 count, newest = 0;

    if (!map || !self->identity.has_joined || self->identity.boot > 1) return false;
    const struct core_node *const *nodes = core_nodes(map, &count);
    for (u32 i = 0; i < count; i++) {
        if (nodes[i]->state == CORE_REMOVED)
            has_orphans |= nodes[i]->replicas > 0;
        else
            newest = nodes[i]->id;
    }
    return has_orphans && newest == self->config.self;
}

const struct owner_verdict *successor_awaited_owner(const struct tolerance *t)
{
    for (const struct owner_verdict *o = t->owners; o < t->owners + t->owner_count; o++)
        EACH_GROUP (g, t, o)
            if (g->removed && g->can_rebuild && o->stop.nodes < 1) return o;
    return NULL;
}
