/* The state of this feature on a node. */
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
    p->recorder.node = n;
    return p;
}

static void privacy_free(void *service)
{
    copy_recorder_done(&((struct privacy *)service)->recorder);
    mem_free(service);
}

static bool privacy_turn(void *service)
{
    copy_recorder_turn(&((struct privacy *)service)->recorder);
    return false;
}

static nanos privacy_deadline(const void *service)
{
    return copy_recorder_deadline(&((const struct privacy *)service)->recorder);
}

const struct door_ops privacy_service = {
    .make = privacy_new, .free = privacy_free, .turn = privacy_turn, .deadline = privacy_deadline};
