/* See usage.h. */
#include "model/kv/redis/usage.h"

#include "model/kv/history.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/rounds.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/state.h"
#include "model/search/indexes.h"

struct kv_usage kv_machine_usage(const struct machine *base)
{
    if (!kv_machine_kv(base)) return (struct kv_usage){0};
    const struct kv_machine *m = kv_machine_of(base);
    struct kv_usage usage = {.history = m->kv->history ? m->kv->history->bytes : 0,
                             .feed = changes_log_bytes(&m->changes),
                             .indexes = search_indexes_bytes(m->indexes),
                             .scripts = m->kept.bytes,
                             .private_rows = kv_private_bytes(base)};

    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++)
        usage.backlogs += changes_log_bytes(&m->subscriptions->all[i]->log);
    return usage;
}

u64 kv_pinned_bytes(const struct machine *base)
{
    struct kv_usage u = kv_machine_usage(base);

    return u.history + u.feed + u.backlogs + u.scripts + u.private_rows;
}
