/* See fixed_tables.h. */
#include "model/kv/redis/fixed_tables.h"

#include "model/kv/images.h"
#include "model/kv/state.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/scripts.h"
#include "model/kv/redis/subscriptions.h"

bool kv_machine_fixed_tables(const struct machine *m, struct kv_fixed_tables *out)
{
    const struct kv *kv = kv_machine_kv(m);

    if (!kv) return false;
    *out = (struct kv_fixed_tables){.script_bytes = scripts_pinned_bytes(&kv_machine_of(m)->kept),
                                    .subscriptions = kv->images ? kv->images->count : 0,
                                    .subscriptions_max = SUBSCRIPTIONS_MAX,
                                    .databases = kv->next_keyspace - kv->options.keyspace_first,
                                    .databases_max = kv->options.keyspace_count};
    return true;
}
