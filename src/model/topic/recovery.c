/* See recovery.h. */
#include "model/topic/recovery.h"

#include "model/topic/topic_internal.h"

static struct topic *topic_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct topic, base);
}

u64 topic_recovery_end(const struct machine *m) { return topic_of(m)->state.end; }

u32 topic_recovery_open_transactions(const struct machine *m)
{
    return topic_of(m)->producers.open_count;
}

err topic_recover(struct machine *m, u64 term,
                  bool (*has_committed)(const void *context, u64 producer, u64 serial),
                  const void *context)
{
    struct topic *t = topic_of(m);

    if (t->state.is_restoring) return OK;
    t->producers.expired_end = UINT64_MAX;
    for (u32 i = t->producers.open_count; i-- > 0;) {
        const struct open_transaction *o = &t->producers.open[i];
        struct topic_marker marker = {o->producer_id, o->serial, o->epoch,
                                      .commits = has_committed(context, o->producer_id, o->serial)};
        (void)topic_end_transaction(t, &marker, term);
    }
    return t->rows.table.failed;
}
