/* See changed.h. Each key is len:u32 and its bytes. */
#include "model/kv/changed.h"

#include "model/kv/state.h"

#define KEYS_BYTES_MAX (64 * MIB) /* beyond this, all keys count as changed */
#define KEPT_BYTES_MAX (64 * KIB) /* of an empty buffer */

void kv_track_changes(struct kv *kv, bool is_on)
{
    kv->changed.is_on = is_on;
    if (is_on) return;
    kv->changed.is_all = false;
    buf_done(&kv->changed.keys);
}

void kv_note_all_changed(struct kv *kv)
{
    kv->changed.is_all = kv->changed.is_on;
    buf_done(&kv->changed.keys);
}

static bool is_latest(const struct kv *kv, str key)
{
    const struct buf *keys = &kv->changed.keys;

    return keys->len && kv->changed.latest_len == key.len &&
           mem_equal(buf_bytes(keys) + keys->len - key.len, key.at, key.len);
}

void kv_note_changed(struct kv *kv, u8 db, str key)
{
    if (db || kv->changed.is_all || is_latest(kv, key)) return;
    kv->changed.is_first_new &= kv->changed.keys.len > 0;
    buf_append_u32(&kv->changed.keys, (u32)key.len);
    buf_append_str(&kv->changed.keys, key);
    kv->changed.latest_len = key.len;
    if (kv->changed.keys.len > KEYS_BYTES_MAX) kv_note_all_changed(kv);
}

/* An earlier note of the same key may let the reader see the new row. */
void kv_note_created(struct kv *kv, u8 db, str key)
{
    if (kv->changed.keys.len) return;
    kv_note_changed(kv, db, key);
    kv->changed.is_first_new = true;
}

bool kv_next_change_is_new(const struct kv *kv) { return kv->changed.is_first_new; }

bool kv_has_changed(const struct kv *kv) { return kv->changed.is_all || kv->changed.keys.len; }

bool kv_has_all_changed(const struct kv *kv) { return kv->changed.is_all; }

bool kv_take_all_changed(struct kv *kv)
{
    bool is_all = kv->changed.is_all;

    kv->changed.is_all = false;
    return is_all;
}

bool kv_take_changed(struct kv *kv, str *key)
{
    struct buf *keys = &kv->changed.keys;

    if (!keys->len) {
        if (keys->cap > KEPT_BYTES_MAX) buf_done(keys);
        return false;
    }
    *key = str_from(buf_bytes(keys) + 4, get_u32(buf_bytes(keys)));
    kv->changed.is_first_new = false;
    buf_consume(keys, 4 + key->len);
    return true;
}

void kv_each_changed(const struct kv *kv, machine_key_fn fn, void *context)
{
    for (struct reader r = reader_of(buf_str(&kv->changed.keys)); reader_left(&r);)
        fn(context, reader_str(&r, reader_u32(&r)));
}
