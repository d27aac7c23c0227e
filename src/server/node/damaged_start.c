/* See damaged_start.h. */
#include "server/node/damaged_start.h"

#include "model/core/flows.h"
#include "server/cluster/saved_map.h"

/* Only `quorate recover` rebuilds a damaged view, marks a lost cursor, and stops a mirror whose
 * subscription is lost. */
static bool has_copies(const struct core *map, u64 part)
{
    const struct core_part *p = core_part(map, part);
    u32 count = 0;
    const struct core_definition *const *all = p ? core_definitions(map, p->keyspace, &count)
                                                 : NULL;

    for (u32 i = 0; i < count; i++) {
        str name = core_str(&all[i]->name);
        bool is_link = str_begins(name, STR(COPY_OF_LINK)) ||
                       str_begins(name, STR(COPY_OF_ANY_LINK));
        if (all[i]->kind == CORE_VIEW || all[i]->kind == CORE_CONSUMER ||
            (all[i]->kind == CORE_COPY && is_link))
            return true;
    }
    return false;
}

enum loss_remedy damaged_start_remedy(const struct self *self, str parts)
{
    struct core *map = saved_map_read(self);
    enum loss_remedy remedy = !map && saved_map_exists(self) ? LOSS_NEEDS_RECOVERY
                                                             : LOSS_ANY_REMEDY;

    for (struct reader in = reader_of(parts); reader_left(&in);) {
        u64 part = reader_u64(&in);
        if (map && has_copies(map, part)) remedy = LOSS_NEEDS_RECOVERY;
        if (!map && part == PART_CORE) remedy = LOSS_OF_ALL_MAPS;
    }
    core_free(map);
    return remedy;
}
