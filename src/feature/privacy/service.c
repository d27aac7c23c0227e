/* The state of this feature on a node. There is no background work. */
#include "feature/privacy/feature.h"

#include "feature/privacy/privacy.h"
#include "frontend/redis/door_state.h"

struct privacy *privacy_of(const struct redis_door *d)
{
    return node_door(d->node, &privacy_service);
}

static void *privacy_new(struct node *n, u32 kind)
{
    struct privacy *p = mem_zalloc(sizeof *p);

    (void)kind;
    p->redis = node_door(n, &redis_door_ops);
    return p;
}

const struct door_ops privacy_service = {.make = privacy_new, .free = mem_free};
