#include "cli/start/scratch.h"

#include "feature/features.h"
#include "frontend/admin/admin.h"

const struct door_ops *const *scratch_services_init(struct scratch_services *s)
{
    const struct door_ops *const *all = features_register();

    *s = (struct scratch_services){0};
    for (u32 i = 0; all[i]; i++) {
        assert(i < SCRATCH_SERVICES_MAX);
        struct door_ops *ops = &s->ops[i];
        *ops = *all[i];
        s->table[i] = ops;
        if (ops->make == admin_door_ops.make) continue;
        ops->open = NULL;
        ops->turn = NULL;
        ops->flush = NULL;
        ops->deadline = NULL;
    }
    return s->table;
}
