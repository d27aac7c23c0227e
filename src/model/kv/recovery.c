/* See recovery.h. */
#include "model/kv/recovery.h"

#include "model/kv/head.h"
#include "model/kv/segments.h"
#include "model/txn/prepared.h"
#include "storage/store/lost_pages.h"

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

struct page_check {
    struct kv *kv;
    u8 db;
    struct store_extents incomplete, referenced;
    err error;
};

static bool check_pages(void *context, str key, str value)
{
    struct page_check *c = context;
    struct kv_row row;
    u64 next_page;

    if (c->error || !head_decode(value, &row) || !(row.head.flags & HEAD_PAGES)) return true;
    struct store_life life = head_life(&row, key, &next_page);
    u32 keyspace = kv_keyspace_of(&c->kv->dbs[c->db], key);
    store_add_pages(c->kv->store, keyspace, &life, &c->referenced);
    c->error = store_check_pages(c->kv->store, keyspace, &life,
                                 head_value_bytes(&row) - row.value.len, &c->incomplete);
    return true;
}

err kv_recovery_delete_incomplete(struct kv *kv)
{
    struct page_check c = {.kv = kv};
    err e = OK;

    for (u64 next = 0; c.db < KV_DATABASES && !e;) {
        e = kv_scan_db(kv, c.db, next, UINT64_MAX, check_pages, &c, &next);
        if (!next) c.db++;
    }
    if (!e && !c.error) e = store_find_orphaned_pages(kv->store, &c.referenced, &c.incomplete);
    extents_done(&c.referenced);
    if (!e) e = c.error ? c.error : store_delete_incomplete(kv->store, &c.incomplete);
    extents_done(&c.incomplete);
    return e;
}
