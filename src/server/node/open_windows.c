/* See open_windows.h. */
#include "server/node/open_windows.h"

#include "model/consumer/definition.h"
#include "model/core/definitions.h"
#include "model/kv/cache.h"
#include "model/kv/redis/machine.h"

void node_pin_open_windows(struct machine *m, const struct core *map, const struct core_keyspace *k)
{
    struct kv *kv = kv_machine_kv(m);
    struct buf list = {0};
    u32 count;

    if (!kv || !kv->cache) return;
    const struct core_definition *const *all = core_definitions(map, k->id, &count);
    buf_clear(&kv->cache->pinned_windows);
    for (u32 i = 0; i < count; i++) {
        struct consumer_definition d;
        struct problem problem;
        if (all[i]->kind != CORE_CONSUMER || !consumer_parse(all[i]->text, &d, &problem) ||
            (!d.emit_topic.len && !d.emit_stream.len))
            continue;
        buf_clear(&list);
        buf_printf(&list, "%.*s" CONSUMER_OPEN_WINDOWS, STR_ARG(core_str(&all[i]->name)));
        kv_pin_windows(kv->cache, buf_str(&list), str_cut(&d.keys[0], '$'), (u64)d.hop_ms);
    }
    buf_done(&list);
}
