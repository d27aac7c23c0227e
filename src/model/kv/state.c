/* The state besides rows: a checkpoint's marker carries it (docs/formats/marker.md). */
#include "model/kv/state.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "model/kv/changed.h"
#include "model/kv/cache.h"
#include "model/kv/head.h"
#include "model/kv/history.h"
#include "model/kv/origin.h"
#include "model/kv/number.h"
#include "model/kv/pieces.h"
#include "model/txn/prepared.h"
#include "model/kv/segments.h"

#define STATE_FMT       2
#define STATE_FMT_AHEAD 3 /* the same, and stamps are ahead of the time they tell */
#define STATE_FMT_TXNS  4 /* the same, ahead or not, and transactions over several partitions at the end */
#define STATE_FMT_WHOLE 1 /* of before splits: one keyspace id for all slots, no counts by slot */

/* A partition at rest has deleted nothing, and there may be thousands. */
u64 *kv_deletes(struct kv *kv)
{
    if (!kv->deletes) kv->deletes = mem_zalloc_array(KV_DELETE_BUCKETS, sizeof *kv->deletes);
    return kv->deletes;
}

static void reset(struct kv *kv)
{
    kv->clock = kv->ahead_us = 0;
    kv->applied_ver = 0;
    u32 first = kv->options.keyspace_first;
    kv->ver_base = 0;
    kv->generation = 0;
    span_copy(&kv->span, &kv->options.span);
    kv->next_keyspace = first + KV_DATABASES;
    mem_free(kv->deletes);
    kv->deletes = NULL;
    kv_txns_free(kv->txns);
    kv->txns = NULL;
    history_free(kv->history);
    kv->history = NULL;
    kv->has_history = false;
    for (u32 i = 0; i < KV_DATABASES; i++) {
        kv_db_done(&kv->dbs[i]);
        kv_db_cover(&kv->dbs[i], &kv->span, first + i);
    }
    kv->sweep.db = 0;
    kv->sweep.cursor = 0;
    kv_meter_begin(kv);
    kv_note_all_changed(kv);
}

struct kv *kv_new(struct store *store, const struct kv_options *options)
{
    struct kv *kv = mem_zalloc(sizeof *kv);

    kv->store = store;
    kv->work = store_meter(store);
    store_set_heads(store, &kv_heads);
    kv->options = *options;
    if (!kv->options.keyspace_count) {
        kv->options.keyspace_first = 1;
        kv->options.keyspace_count = UINT32_MAX - 1;
    }
    assert(kv->options.keyspace_count >= KV_DATABASES);
    if (kv->options.span.by_key)
        kv->options.span = (struct span){.by_key = true, .from = STR(""), .to = STR("")};
    else if (!kv->options.span.slot_last)
        kv->options.span.slot_last = SLOTS - 1;
    assert(kv->options.span.slot_first <= kv->options.span.slot_last);
    buf_init(&kv->kept, 0);
    buf_init(&kv->undo, 0);
    reset(kv);
    return kv;
}

void kv_free(struct kv *kv)
{
    if (!kv) return;
    buf_done(&kv->kept);
    buf_done(&kv->awaited);
    buf_done(&kv->recorded.bytes);
    buf_done(&kv->notes);
    buf_done(&kv->undo);
    mem_free(kv->noted);
    kv_cache_free(kv);
    span_done(&kv->span);
    for (u32 i = 0; i < KV_DATABASES; i++) kv_db_done(&kv->dbs[i]);
    mem_free(kv->deletes);
    kv_txns_free(kv->txns);
    history_free(kv->history);
    origin_attach(kv, NULL);
    mem_free(kv);
}

const struct kv_options *kv_options(const struct kv *kv) { return &kv->options; }

/* The slots that have keys: how far behind the one before, and how many. */
static void encode_counts(const struct kv *kv, const struct kv_db *d, struct buf *out)
{
    u32 slots = (u32)(kv->span.slot_last - kv->span.slot_first) + 1, used = 0, before = 0;

    for (u32 i = 0; d->slots && i < slots; i++) used += d->slots[i].keys > 0;
    buf_append_u32(out, used);
    for (u32 i = 0; used && i < slots; i++) {
        if (!d->slots[i].keys) continue;
        put_number(out, i - before);
        put_number(out, d->slots[i].keys);
        put_number(out, d->slots[i].expires);
        before = i;
    }
}

static void encode_deletes(const struct kv *kv, struct buf *out)
{
    u32 first = 0;

    while (kv->deletes && first < KV_DELETE_BUCKETS && !kv->deletes[first]) first++;
    bool none = !kv->deletes || first == KV_DELETE_BUCKETS;
    buf_append_u32(out, none ? 0 : KV_DELETE_BUCKETS);
    for (u32 i = 0; !none && i < KV_DELETE_BUCKETS; i++) buf_append_u64(out, kv->deletes[i]);
}

const struct kv_txns *kv_txns(const struct kv *kv) { return kv->txns; }

void kv_state_encode(const struct kv *kv, struct buf *out)
{
    bool has_txns = kv_txns_have_state(kv->txns, kv->clock);

    buf_append_u8(out, has_txns ? STATE_FMT_TXNS : kv->ahead_us ? STATE_FMT_AHEAD : STATE_FMT);
    if (kv->ahead_us || has_txns) buf_append_u64(out, kv->ahead_us);
    buf_append_u64(out, kv->clock);
    buf_append_u64(out, kv->applied_ver);
    buf_append_u32(out, kv->next_keyspace);
    buf_append_u64(out, kv->ver_base);
    buf_append_u64(out, kv->generation);
    buf_append_u8(out, kv->span.by_key);
    if (kv->span.by_key) {
        buf_append_u16(out, (u16)kv->span.from.len);
        buf_append_str(out, kv->span.from);
        buf_append_u16(out, (u16)kv->span.to.len);
        buf_append_str(out, kv->span.to);
    } else {
        buf_append_u16(out, kv->span.slot_first);
        buf_append_u16(out, kv->span.slot_last);
    }
    for (u32 i = 0; i < KV_DATABASES; i++) {
        const struct kv_db *d = &kv->dbs[i];
        buf_append_u64(out, d->created_ver);
        buf_append_u64(out, d->gone_ver);
        if (d->pieces) {
            pieces_encode(d, out);
            continue;
        }
        buf_append_u16(out, (u16)d->segment_count);
        for (u32 j = 0; j < d->segment_count; j++) {
            buf_append_u32(out, d->segments[j].keyspace);
            buf_append_u16(out, d->segments[j].last);
        }
        encode_counts(kv, d, out);
    }
    encode_deletes(kv, out);
    if (has_txns) kv_txns_encode(kv->txns, kv->clock, out);
}

bool kv_ids_are_apart(const struct kv *x, const struct kv *y)
{
    struct kv_place a, b;

    for (u8 i = 0; i < KV_DATABASES; i++)
        for (u8 j = 0; j < KV_DATABASES; j++)
            for (u32 at = 0; i != j && kv_db_place(x, i, &at, &a);)
                for (u32 other = 0; kv_db_place(y, j, &other, &b);)
                    if (a.keyspace == b.keyspace) return false;
    return true;
}

/* Those of its own block were given out. */
static bool ids_are_given_out(const struct kv *kv)
{
    const struct kv_options *o = &kv->options;

    struct kv_place p;
    for (u8 db = 0; db < KV_DATABASES; db++)
        for (u32 at = 0; kv_db_place(kv, db, &at, &p);)
            if (p.keyspace - o->keyspace_first < o->keyspace_count &&
                p.keyspace >= kv->next_keyspace)
                return false;
    return true;
}

static bool ids_are_good(const struct kv *kv)
{
    return ids_are_given_out(kv) && kv->next_keyspace >= kv->options.keyspace_first &&
           kv->next_keyspace - kv->options.keyspace_first <= kv->options.keyspace_count &&
           kv_ids_are_apart(kv, kv);
}

static void decode_segments(struct kv *kv, struct kv_db *d, struct reader *r)
{
    u32 count = reader_u16(r), next = kv->span.slot_first;

    r->bad |= count == 0 || count > reader_left(r) / 6;
    if (r->bad) return;
    mem_free(d->segments);
    d->segments = mem_zalloc_array(count, sizeof *d->segments);
    d->segment_count = count;
    for (u32 i = 0; i < count; i++) {
        u32 keyspace = reader_u32(r);
        u16 last = reader_u16(r);
        d->segments[i] = (struct kv_segment){keyspace, (u16)next, last};
        r->bad |= last < next;
        next = (u32)last + 1;
    }
    r->bad |= next != (u32)kv->span.slot_last + 1;
}

static void decode_counts(struct kv *kv, struct kv_db *d, struct reader *r)
{
    u64 slot = kv->span.slot_first;

    for (u32 used = reader_u32(r); used && !r->bad; used--) {
        slot += read_number(r);
        u64 keys = read_number(r), expires = read_number(r);
        r->bad |= slot > kv->span.slot_last || keys == 0 || keys > UINT32_MAX || expires > keys;
        if (!r->bad) kv_count_slot(kv, d, (u16)slot, (i64)keys, (i64)expires);
    }
}

static err decode_state(struct kv *kv, struct reader *r)
{
    kv->clock = reader_u64(r);
    kv->applied_ver = reader_u64(r);
    kv->next_keyspace = reader_u32(r);
    kv->ver_base = reader_u64(r);
    kv->generation = reader_u64(r);
    if (reader_u8(r) != kv->options.span.by_key) return ERR_UNSUPPORTED;
    struct span span = {.by_key = kv->options.span.by_key, .from = STR(""), .to = STR("")};
    if (span.by_key) {
        span.from = reader_str(r, reader_u16(r));
        span.to = reader_str(r, reader_u16(r));
        if (r->bad || (span.to.len && str_compare(span.from, span.to) >= 0)) return ERR_CORRUPT;
    } else {
        span.slot_first = reader_u16(r);
        span.slot_last = reader_u16(r);
        if (span.slot_first > span.slot_last || span.slot_last >= SLOTS) return ERR_CORRUPT;
    }
    span_copy(&kv->span, &span);
    for (u32 i = 0; i < KV_DATABASES && !r->bad; i++) {
        struct kv_db *d = &kv->dbs[i];
        d->created_ver = reader_u64(r);
        d->gone_ver = reader_u64(r);
        if (span.by_key) {
            pieces_decode(kv, d, r);
            continue;
        }
        decode_segments(kv, d, r);
        if (!r->bad) decode_counts(kv, d, r);
        if (MUTANT(checkpoint_forgets_swapdb))
            d->segments[0].keyspace = kv->options.keyspace_first + i;
    }
    kv_meter_begin(kv);
    return r->bad ? ERR_CORRUPT : OK;
}

/* ---- counts taken from the rows ---- */

struct recount {
    struct kv *kv;
    struct kv_db *db;
    bool corrupt;
};

static bool count_row(void *context, str key, str value)
{
    struct recount *n = context;
    struct kv_row row;

    if (!head_decode(value, &row)) {
        n->corrupt = true;
        return false;
    }
    struct kv_change by = {.keys = 1,
                           .expires = head_expires(&row.head),
                           .bytes = (i64)(key.len + head_value_bytes(&row))};
    kv_count(n->kv, n->db, key, by);
    return true;
}

static void count_nothing(struct kv_db *d)
{
    mem_free(d->slots);
    d->slots = NULL;
    for (u32 i = 0; i < d->piece_count; i++)
        d->pieces[i].keys = d->pieces[i].expires = 0, d->pieces[i].bytes = 0;
    d->keys = d->expires = d->bytes = 0;
}

err kv_recount(struct kv *kv)
{
    err e = OK;

    kv->meter.is_partial = false; /* all are counted now */
    for (u8 i = 0; i < KV_DATABASES && !e; i++) {
        struct recount n = {.kv = kv, .db = &kv->dbs[i]};
        u64 next = 0;
        count_nothing(n.db);
        do e = kv_scan_db(kv, i, next, UINT64_MAX, count_row, &n, &next);
        while (!e && next);
        if (!e && n.corrupt) e = ERR_CORRUPT;
    }
    return e;
}

/* Once, at the first start of a program that counts by slot. */
static err decode_whole(struct kv *kv, struct reader *r)
{
    kv->clock = reader_u64(r);
    kv->applied_ver = reader_u64(r);
    kv->next_keyspace = reader_u32(r);
    for (u32 i = 0; i < KV_DATABASES; i++) {
        struct kv_db *d = &kv->dbs[i];
        u32 keyspace = reader_u32(r);
        if (!MUTANT(checkpoint_forgets_swapdb)) kv_db_cover(d, &kv->span, keyspace);
        u64 keys = reader_u64(r), expires = reader_u64(r);
        d->created_ver = reader_u64(r);
        d->gone_ver = reader_u64(r);
        bool is_ours = keyspace >= kv->options.keyspace_first && keyspace < kv->next_keyspace;
        if (r->bad || !is_ours || expires > keys) return ERR_CORRUPT;
        struct recount n = {.kv = kv, .db = d};
        u64 next;
        err e = store_scan(kv->store, keyspace, 0, UINT64_MAX, count_row, &n, &next);
        if (e) return e;
        if (n.corrupt || d->keys != keys || d->expires != expires) return ERR_CORRUPT;
    }
    return OK;
}

err kv_state_decode(struct kv *kv, str bytes)
{
    struct reader r = reader_of(bytes);

    reset(kv);
    if (bytes.len == 0) return OK;
    u8 fmt = reader_u8(&r);
    if (fmt < STATE_FMT_WHOLE || fmt > STATE_FMT_TXNS) return ERR_UNSUPPORTED;
    if (fmt >= STATE_FMT_AHEAD) kv->ahead_us = reader_u64(&r);
    err e = fmt == STATE_FMT_WHOLE ? decode_whole(kv, &r) : decode_state(kv, &r);
    if (!e && kv->ahead_us > hlc_us(kv->clock)) e = ERR_CORRUPT;
    if (e) return e;
    u32 buckets = reader_u32(&r);
    if (buckets != 0 && buckets != KV_DELETE_BUCKETS) return ERR_CORRUPT;
    for (u32 i = 0; i < buckets; i++) {
        u64 ver = reader_u64(&r);
        if (ver) kv_deletes(kv)[i] = ver;
    }
    if (fmt == STATE_FMT_TXNS) e = kv_txns_decode(&kv->txns, &r);
    if (e || r.bad || reader_left(&r)) return ERR_CORRUPT;
    return ids_are_good(kv) ? OK : ERR_CORRUPT;
}

bool kv_may_expire(const struct kv *kv)
{
    if (kv->is_mirror && !MUTANT(mirror_expires_keys)) return false;
    for (u32 i = 0; i < KV_DATABASES; i++)
        if (kv->dbs[i].expires) return true;
    return false;
}

u64 kv_clock_hlc(const struct kv *kv) { return kv->clock; }

u64 kv_ahead_us(const struct kv *kv) { return kv->ahead_us; }

void kv_db_stats(const struct kv *kv, u8 db, struct kv_db_stats *out)
{
    assert(db < KV_DATABASES);
    out->keys = kv->dbs[db].keys;
    out->expires = kv->dbs[db].expires;
}

u64 kv_bytes(const struct kv *kv)
{
    u64 bytes = 0;

    for (u8 db = 0; db < KV_DATABASES; db++) bytes += kv->dbs[db].bytes;
    return bytes;
}

const struct kv_counts *kv_counts(const struct kv *kv) { return &kv->counts; }

void kv_counts_lately(const struct kv *kv, struct kv_counts *out)
{
    *out = kv->counts;
    out->expired -= kv->reset_at.expired;
    out->evicted -= kv->reset_at.evicted;
    const struct store_stats *s = store_stats(kv->store);
    out->freeing = s->dropped - s->freed;
    out->freed = s->freed - kv->reset_at.freed;
}

void kv_counts_reset(struct kv *kv)
{
    kv->reset_at = kv->counts;
    kv->reset_at.freed = store_stats(kv->store)->freed;
}

u64 kv_key_count(const struct kv *kv)
{
    u64 keys = 0;

    for (u8 db = 0; db < KV_DATABASES; db++) keys += kv->dbs[db].keys;
    return keys;
}
