/* How many bytes a keyspace has. By key that is part of the state. By slot each change adds what it
 * brings, and nothing of it outlives the process: then, and after a split, rows are looked at from
 * the first on, and changes count where that has been already. Until its end the rest is taken for
 * as large as what was seen. */
#include "model/kv/cache.h"
#include "model/kv/segments.h"

#define ROW_BYTES       112  /* beside key and value: docs/design/storage.md */
#define EMPTY_BYTES     4096 /* of a keyspace without keys */
#define KEY_BYTES_GUESS 64   /* of key and value, while none was seen */

void kv_meter_begin(struct kv *kv)
{
    kv->meter.is_partial = !kv->span.by_key && kv_key_count(kv) > 0;
    kv->meter.db = 0;
    kv->meter.cursor = kv->meter.keys = 0;
    if (!kv->span.by_key)
        for (u32 i = 0; i < KV_DATABASES; i++) kv->dbs[i].bytes = 0;
}

bool kv_meter_has_seen(const struct kv *kv, const struct kv_db *d, str key)
{
    u32 db = (u32)(d - kv->dbs);

    if (db != kv->meter.db) return db < kv->meter.db;
    return kv->meter.cursor && store_position(key) < kv->meter.cursor;
}

struct measuring {
    struct kv *kv;
    bool is_corrupt;
};

static bool measure_row(void *context, str key, str value)
{
    struct measuring *m = context;
    struct kv_row row;

    if (!head_decode(value, &row)) {
        m->is_corrupt = true;
        return false;
    }
    m->kv->dbs[m->kv->meter.db].bytes += key.len + head_value_bytes(&row);
    m->kv->meter.keys++;
    return true;
}

err kv_measure(struct kv *kv, u32 rows, bool *more)
{
    struct measuring m = {.kv = kv};
    u64 before = kv->meter.keys;

    while (kv->meter.is_partial && kv->meter.keys - before < rows) {
        u64 next;
        err e = kv_scan_db(kv, kv->meter.db, kv->meter.cursor, rows, measure_row, &m, &next);
        if (e || m.is_corrupt) return e ? e : ERR_CORRUPT;
        kv->meter.cursor = next;
        if (!next) kv->meter.is_partial = ++kv->meter.db < KV_DATABASES;
    }
    *more = kv->meter.is_partial;
    return OK;
}

bool kv_is_measured(const struct kv *kv) { return !kv->meter.is_partial; }

/* In proportion, or many partitions would take all of a small limit. */
static u64 empty_bytes(const struct kv *kv)
{
    u64 slots = (u64)(kv->span.slot_last - kv->span.slot_first) + 1;

    return kv->span.by_key ? 1 : u64_max(EMPTY_BYTES * slots / SLOTS, 1);
}

u64 kv_used_bytes(const struct kv *kv)
{
    u64 bytes = kv_bytes(kv), keys = kv_key_count(kv);

    if (kv->meter.is_partial) {
        u64 seen = u64_min(kv->meter.keys, keys), each = seen ? bytes / seen : KEY_BYTES_GUESS;
        bytes += (keys - seen) * each;
    }
    return empty_bytes(kv) + bytes + keys * ROW_BYTES;
}

u64 kv_row_bytes(str key, const struct kv_row *row)
{
    return key.len + head_value_bytes(row) + ROW_BYTES;
}
