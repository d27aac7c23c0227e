/* See origin.h. */
#include "model/kv/origin.h"

#include "base/mutant.h"
#include "base/hash.h"
#include "model/kv/images.h"

#define HINTS_BYTES_MAX  (64 * KIB) /* a key beyond it is not refreshed, and expires */
#define HINTS_PER_WINDOW 8          /* of one key, between its refresh time and its expiry */

enum { FMT = 1 };
enum { DROPS_REFUSED = 1, IS_CONDITIONAL = 2 }; /* flags of the settings */
enum { IS_DELETE = 1, IS_INVALIDATED = 2 };     /* of a pending write */

/* ---- Settings ---- */

void origin_settings_encode(const struct origin_settings *s, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u64(out, s->epoch);
    buf_append_u32(out, s->keyspace);
    buf_append_u64(out, s->generation);
    buf_append_u8(out, s->type);
    buf_append_u8(out, s->write_mode);
    buf_append_u8(out, s->refresh_percent);
    buf_append_u8(out, (u8)(s->drops_refused * DROPS_REFUSED | s->is_conditional * IS_CONDITIONAL));
    buf_append_u64(out, s->ttl_us);
    buf_append_u64(out, s->miss_ttl_us);
    buf_append_u64(out, s->pending_max);
    buf_append_str(out, s->prefix);
}

bool origin_settings_decode(str bytes, struct origin_settings *out)
{
    struct reader r = reader_of(bytes);
    u8 fmt = reader_u8(&r);

    out->epoch = reader_u64(&r);
    out->keyspace = reader_u32(&r);
    out->generation = reader_u64(&r);
    out->type = reader_u8(&r);
    out->write_mode = reader_u8(&r);
    out->refresh_percent = reader_u8(&r);
    u8 flags = reader_u8(&r);
    out->drops_refused = flags & DROPS_REFUSED;
    out->is_conditional = flags & IS_CONDITIONAL;
    out->ttl_us = reader_u64(&r);
    out->miss_ttl_us = reader_u64(&r);
    out->pending_max = reader_u64(&r);
    out->prefix = reader_str(&r, reader_left(&r));
    return !r.bad && fmt == FMT && out->write_mode <= ORIGIN_WRITE_BEHIND &&
           out->refresh_percent < 100;
}

void origin_attach(struct kv *kv, const struct origin_settings *s)
{
    struct kv_origin *o = kv->origin;

    if (o) str_free(&o->settings.prefix);
    if (!s || !s->type) {
        if (o) buf_done(&o->hints);
        mem_free(o);
        kv->origin = NULL;
        return;
    }
    if (!o) o = kv->origin = mem_zalloc(sizeof *o);
    o->settings = *s;
    o->settings.prefix = str_copy(s->prefix);
}

/* ---- Rows ---- */

bool origin_find_row(struct view *v, u8 db, str key, struct kv_row *row)
{
    bool notes_uses = v->notes_uses;

    if (!v->kv->dbs[db].keys) return false;
    v->notes_uses = false;
    bool found = view_find(v, db, key, row);
    v->notes_uses = notes_uses;
    return found;
}

void origin_put_row(struct view *v, u8 db, str key, str value, u64 expire_us)
{
    size_t notes = v->kv->notes.len;
    struct kv_row old;
    bool found = view_find_any(v, db, key, &old);

    if (v->failed) return;
    view_put(v, db, key, found ? &old : NULL, value, 0, expire_us);
    buf_truncate(&v->kv->notes, notes);
}

void origin_remove_row(struct view *v, u8 db, str key)
{
    size_t notes = v->kv->notes.len;
    struct kv_row row;

    if (!v->kv->dbs[db].keys || !view_find_any(v, db, key, &row)) return;
    view_remove(v, db, key, &row);
    buf_truncate(&v->kv->notes, notes);
}

static bool is_of_this_entry(const struct view *v, const struct kv_row *row)
{
    return v->applying && row->head.mod_ver == v->ver;
}

enum origin_entry_kind origin_find_entry(struct view *v, str key, str *text)
{
    struct kv_row row;

    *text = STR("");
    if (!origin_find_row(v, ORIGIN_DB_ENTRIES, key, &row) || !row.value.len)
        return ORIGIN_ENTRY_NONE;
    u8 kind = row.value.at[0];
    if (kind > ORIGIN_ENTRY_BASE || (kind == ORIGIN_ENTRY_DELETED && !is_of_this_entry(v, &row)))
        return ORIGIN_ENTRY_NONE;
    *text = str_from(row.value.at + 1, row.value.len - 1);
    return (enum origin_entry_kind)kind;
}

void origin_put_entry(struct view *v, str key, enum origin_entry_kind kind, str text, u64 ttl_us)
{
    struct buf value = {0};

    buf_append_u8(&value, (u8)kind);
    buf_append_str(&value, text);
    origin_put_row(v, ORIGIN_DB_ENTRIES, key, buf_str(&value), ttl_us ? v->now_us + ttl_us : 0);
    buf_done(&value);
}

bool origin_pending_decode(str value, struct origin_pending *out)
{
    struct reader r = reader_of(value);
    u8 fmt = reader_u8(&r), flags = reader_u8(&r);

    *out = (struct origin_pending){.is_delete = flags & IS_DELETE,
                                   .is_invalidated = flags & IS_INVALIDATED};
    out->version = reader_u64(&r);
    out->generation = reader_u64(&r);
    out->expire_us = reader_u64(&r);
    out->retry_us = reader_u64(&r);
    out->id.time_us = reader_u64(&r);
    out->id.seed = reader_u64(&r);
    str error = reader_str(&r, reader_left(&r));
    if (r.bad || fmt != FMT || error.len > ORIGIN_ERROR_BYTES_MAX) return false;
    mem_copy(out->error, error.at, error.len);
    return true;
}

bool origin_find_pending(struct view *v, str key, struct origin_pending *out)
{
    struct kv_row row;

    if (origin_find_row(v, ORIGIN_DB_PENDING, key, &row) && origin_pending_decode(row.value, out)) {
        out->is_new = is_of_this_entry(v, &row);
        return true;
    }
    *out = (struct origin_pending){0};
    return false;
}

void origin_put_pending(struct view *v, str key, const struct origin_pending *p)
{
    struct buf value = {0};

    buf_append_u8(&value, FMT);
    buf_append_u8(&value, (u8)(p->is_delete * IS_DELETE | p->is_invalidated * IS_INVALIDATED));
    buf_append_u64(&value, p->version);
    buf_append_u64(&value, p->generation);
    buf_append_u64(&value, p->expire_us);
    buf_append_u64(&value, p->retry_us);
    buf_append_u64(&value, p->id.time_us);
    buf_append_u64(&value, p->id.seed);
    buf_append_text(&value, p->error);
    origin_put_row(v, ORIGIN_DB_PENDING, key, buf_str(&value), 0);
    buf_done(&value);
    if (!p->retry_us) v->kv->origin->events++;
}

bool origin_pins(struct view *v, u8 db, str key)
{
    struct kv_row row;

    if (db == 0 && MUTANT(pending_key_is_evicted)) return false;
    if (db != 0 && db != ORIGIN_DB_ENTRIES) return db > ORIGIN_DB_ENTRIES;
    return origin_find_row(v, ORIGIN_DB_PENDING, key, &row);
}

/* ---- Expiry and refresh ---- */

void origin_set_expiry(struct view *v, str key, u64 expire_us)
{
    size_t notes = v->kv->notes.len;
    struct kv_row row;

    if (!view_find_any(v, 0, key, &row) || row.head.expire_us == expire_us) return;
    if (v->kv->images) v->kv->images->is_muted = true;
    view_put_expiry(v, 0, key, &row, expire_us);
    if (v->kv->images) v->kv->images->is_muted = false;
    buf_truncate(&v->kv->notes, notes);
}

u64 origin_bound_expiry(const struct view *v, u64 expire_us)
{
    u64 latest = v->now_us + v->kv->origin->settings.ttl_us;

    return expire_us ? u64_min(expire_us, latest) : latest;
}

static u64 refresh_window_us(const struct origin_settings *s)
{
    return s->refresh_percent ? s->ttl_us / 100 * (100u - s->refresh_percent) : 0;
}

bool origin_is_due_for_refresh(const struct view *v, const struct kv_head *head)
{
    return head->expire_us &&
           head->expire_us <= v->now_us + refresh_window_us(&v->kv->origin->settings);
}

void origin_hint_refresh(struct view *v, str key)
{
    struct kv_origin *o = v->kv->origin;
    u64 period = v->now_us / (refresh_window_us(&o->settings) / HINTS_PER_WINDOW + 1);
    u64 hash = hash_mix(hash64(key.at, key.len), period);
    u32 *seen = &o->hinted[hash % ARRAY_LEN(o->hinted)], mark = (u32)(hash >> 32) | 1;

    if (*seen == mark || o->hints.len + key.len > HINTS_BYTES_MAX) return;
    *seen = mark;
    buf_append_u32(&o->hints, (u32)key.len);
    buf_append_str(&o->hints, key);
    o->events++;
}
