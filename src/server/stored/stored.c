/* See stored.h. */
#include "server/stored/stored.h"

#include "model/core/buckets.h"
#include "model/core/definitions.h"

static bool has_definition(const struct core *map, u32 keyspace, u32 kinds)
{
    u32 count = 0;
    const struct core_definition *const *all = map ? core_definitions(map, keyspace, &count) : NULL;

    for (u32 i = 0; i < count; i++)
        if (kinds & BIT(all[i]->kind)) return true;
    return false;
}

bool stored_is_in(const struct stored_kind *kind, const struct core *map,
                  const struct core_keyspace *k)
{
    if (kind->place != STORED_ON_NODE &&
        (k->id == CORE_KEYSPACE) != (kind->place == STORED_IN_METADATA))
        return false;
    return kind->models & BIT(k->settings[CORE_MODEL]) &&
           kind->engines & BIT(core_engine_traits(k)->engine) &&
           (kind->definitions == STORED_ALWAYS || has_definition(map, k->id, kind->definitions));
}

const struct core_keyspace *stored_holder(const struct stored_kind *kind, const struct core *map,
                                          const struct core_keyspace *k)
{
    if (kind->place == STORED_ON_NODE || !stored_is_in(kind, map, k)) return NULL;
    return kind->place == STORED_IN_POOL && core_is_bucket(k) ? core_pool_of(map, k) : k;
}

bool stored_has_members(const struct stored_kind *kind)
{
    return kind->place == STORED_IN_REPLICAS || kind->place == STORED_IN_POOL ||
           kind->place == STORED_IN_METADATA;
}

bool stored_measure(const struct stored_kind *kind, const struct node *n,
                    const struct core_part *group, struct stored_copy *out)
{
    *out = (struct stored_copy){.disk_bytes = STORED_UNMEASURED, .memory_bytes = STORED_UNMEASURED};
    return kind->measure(n, group, out);
}

u64 stored_add_bytes(u64 a, u64 b)
{
    return a == STORED_UNMEASURED || b == STORED_UNMEASURED ? STORED_UNMEASURED : a + b;
}
