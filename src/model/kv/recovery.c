/* See recovery.h. */
#include "model/kv/recovery.h"

#include "model/kv/segments.h"
#include "model/txn/prepared.h"

#define PARTITION_LABELS ((u64)1 << 32)

void kv_recovery_set_span(struct kv *kv, const struct span *span)
{
    if (spans_equal(&kv->span, span)) return;
    if (span->by_key)
        span_copy(&kv->span, span);
    else
        (void)kv_set_slots(kv, span->slot_first, span->slot_last);
    kv_own(kv, false);
}

static bool relabel(struct kv *kv, u64 first, u64 end)
{
    bool has_changed = false;

    for (struct kv_db *d = kv->dbs; kv->span.by_key && d < kv->dbs + KV_DATABASES; d++) {
        if (d->pieces[0].label == first && d->label_end == end) continue;
        for (u32 i = 0; i < d->piece_count; i++)
            d->pieces[i].label = d->pieces[i].label_max = first + i;
        d->label_end = end;
        has_changed = true;
    }
    return has_changed;
}

void kv_recovery_allow_split(struct kv *kv)
{
    relabel(kv, 0, KV_LABELS);
    if (!kv_txns_are_open(kv->txns)) return;
    kv_txns_free(kv->txns);
    kv->txns = NULL;
}

bool kv_recovery_fit(struct kv *kv, struct kv_neighbours neighbours)
{
    u64 first = neighbours.before * PARTITION_LABELS;
    bool has_changed = relabel(kv, first, neighbours.after ? first + PARTITION_LABELS : KV_LABELS);

    if (kv->next_keyspace >= neighbours.keyspace_end) return has_changed;
    kv->next_keyspace = neighbours.keyspace_end;
    kv_own(kv, false);
    return true;
}
