/* How rows are found, written and removed: view.h. */
#include "model/kv/view.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "model/kv/cache.h"
#include "model/kv/changed.h"
#include "model/kv/hash.h"
#include "model/kv/history.h"
#include "model/kv/images.h"
#include "model/kv/notes.h"
#include "model/kv/origin.h"
#include "model/kv/pieces.h"
#include "model/txn/prepared.h"
#include "model/kv/segments.h"
#include "model/kv/undo.h"
#include "replica/machine/feed.h"

_Static_assert((KV_DELETE_BUCKETS & (KV_DELETE_BUCKETS - 1)) == 0, "buckets are picked by a mask");

#define STEP_BYTES     1024 /* writing so many bytes is one step more */
#define PAGE_UNITS     2500 /* for the meter: a walk over the elements of a page */
#define PAGE_STEPS     20   /* finding a page, and the search in it */
#define KEPT_BYTES_MAX MIB  /* of scratch memory, between two views */

void view_begin_entry(struct view *v, struct kv *kv, u64 hlc, u64 ver, u64 seed)
{
    u64 ver_before = kv->applied_ver, clock_before = kv->clock, ver_base_before = kv->ver_base;

    ver += kv->ver_base;
    assert(ver > kv->applied_ver);
    kv->applied_ver = ver;
    /* Time does not go back, whatever a leader stamped, unless it says so: then it was never that
     * late. */
    kv->clock = u64_max(kv->clock, hlc);
    *v = (struct view){.kv = kv,
                       .applying = true,
                       .now_us = kv_time_us(kv),
                       .ver = ver,
                       .seed = seed,
                       .ver_before = ver_before,
                       .clock_before = clock_before,
                       .ver_base_before = ver_base_before};
    v->steps_max = kv->options.step_budget ? kv->options.step_budget : UINT64_MAX;
}

void view_begin_again(struct view *v)
{
    *v = (struct view){.kv = v->kv,
                       .applying = true,
                       .now_us = v->now_us,
                       .ver = v->ver,
                       .seed = v->seed,
                       .old_rules = v->old_rules,
                       .has_rules_3 = v->has_rules_3,
                       .stream_nodes = v->stream_nodes,
                       .recuts = v->recuts,
                       .ver_before = v->ver_before,
                       .clock_before = v->clock_before,
                       .ver_base_before = v->ver_base_before};
}

void view_pass_version(struct view *v, u64 number)
{
    struct kv *kv = v->kv;

    assert(v->applying);
    if (number <= kv->applied_ver) return;
    kv->ver_base += number - kv->applied_ver;
    kv->applied_ver = number;
}

void view_unbegin(const struct view *v)
{
    v->kv->applied_ver = v->ver_before;
    v->kv->ver_base = v->ver_base_before;
    v->kv->clock = v->clock_before;
}

void view_begin_read(struct view *v, struct kv *kv, u64 now_us, u64 seed)
{
    *v = (struct view){
        .kv = kv, .now_us = u64_max(now_us, kv_time_us(kv)), .seed = seed, .steps_max = UINT64_MAX};
    if (UNLIKELY(kv->past)) v->now_us = hlc_us(kv->past) - kv->ahead_us;
}

void view_end(struct view *v)
{
    if (v->applying) { /* else the notes are those of an entry that ends a resting reader */
        if (UNLIKELY(v->kv->undo.len)) undo_forget(v);
        if (UNLIKELY(v->kv->undo.cap > KEPT_BYTES_MAX)) buf_done(&v->kv->undo);
        if (UNLIKELY(v->kv->noted != NULL)) undo_forget_pages(v);
    }
    if (UNLIKELY(v->kv->kept.cap > KEPT_BYTES_MAX)) buf_done(&v->kv->kept);
}

bool view_settle(struct view *v)
{
    if (undo_covers_databases(v)) return true;
    if (v->is_short) return v->is_long = true, false;
    if (v->kv->has_history) history_take(v, v->kv->clock); /* it needs the notes, and their pages */
    undo_forget(v);
    v->settles++;
    return true;
}

u64 *kv_delete_bucket(struct kv *kv, u32 keyspace, str key)
{
    u64 hash = hash_mix(hash64(key.at, key.len), keyspace);
    return &kv_deletes(kv)[hash & (KV_DELETE_BUCKETS - 1)];
}

static void settle(struct view *v, struct kv_db *d, str key)
{
    if (LIKELY(!d->pieces) || v->failed) return;
    u32 before = d->piece_count;
    v->failed = pieces_settle(v->kv, d, key);
    v->recuts |= d->piece_count != before;
}

void view_end_life(struct view *v, u8 db, const struct store_life *life, u64 next_page)
{
    undo_drop_later(v, kv_keyspace_of(&v->kv->dbs[db], life->key), life, next_page);
}

/* The pages of a value that goes. */
static void end_life(struct view *v, u8 db, str key, const struct kv_row *row)
{
    u64 next_page;
    struct store_life life = head_life(row, key, &next_page);

    view_end_life(v, db, &life, next_page);
}

static void note_change(struct view *v, u8 db, str key)
{
    if (UNLIKELY(v->kv->changed.is_on)) kv_note_changed(v->kv, db, key);
    if (UNLIKELY(v->kv->feed)) view_tell_change(v, key);
}

/* Who waits for a group's entries hears that there is no group any more. */
static void tell_groups(struct view *v, u8 db, str key) { view_event(v, db, key, 1); }

static void forget_row(struct view *v, u8 db, str key, const struct kv_row *row, u64 bucket_ver,
                       bool pages_too, const char *event)
{
    struct kv_db *d = &v->kv->dbs[db];
    u32 keyspace = kv_keyspace_of(d, key);
    u64 *bucket = kv_delete_bucket(v->kv, keyspace, key);

    assert(v->applying);
    if (UNLIKELY(v->marks.on)) undo_note_head(v, db, key, row);
    if (UNLIKELY(v->kv->images != NULL)) images_before(v, db, key, row);
    if (UNLIKELY(row->head.flags & HEAD_PAGES) && pages_too) end_life(v, db, key, row);
    if (UNLIKELY(row->head.type == HEAD_TYPE_STREAM)) tell_groups(v, db, key);
    struct kv_change by = {-1, -(i64)head_expires(&row->head),
                           -(i64)(key.len + head_value_bytes(row))};
    kv_count(v->kv, d, key, by);
    *bucket = u64_max(*bucket, bucket_ver);
    note_change(v, db, key);
    if (UNLIKELY(v->kv->feed)) view_tell_free(v, db, key);
    store_delete(v->kv->store, keyspace, key);
    if (UNLIKELY(v->kv->images != NULL)) images_after(v, db, key, event);
    settle(v, d, key);
}

static void note_gone(struct view *v, enum note_kind kind, u8 db, str key)
{
    if (LIKELY(!kv_tells(v->kv))) return;
    if (v->is_settling) notes_add(v, &(struct note){.kind = NOTE_SETTLED, .db = db, .key = key});
    notes_add(v,
              &(struct note){.kind = (u8)kind, .db = db, .is_settled = v->is_settling, .key = key});
}

void view_remove(struct view *v, u8 db, str key, const struct kv_row *row)
{
    note_gone(v, NOTE_REMOVED, db, key);
    forget_row(v, db, key, row, v->ver, true, NULL);
}

void view_remove_head(struct view *v, u8 db, str key, const struct kv_row *row)
{
    note_gone(v, NOTE_REMOVED, db, key);
    forget_row(v, db, key, row, v->ver, false, NULL);
}

bool view_row_is_live(struct view *v, const struct kv_head *head)
{
    if (LIKELY(head->expire_us == 0)) return true;
    if (v->applying) return head->expire_us > v->now_us;
    if (MUTANT(expired_key_served)) return true;
    if (head->expire_us > v->now_us) return true; /* first: a reader that rests is behind the log */
    if (head->expire_us <= kv_time_us(v->kv)) return false;
    /* The reader's clock says gone, the log does not say so yet. Answering either would let the
     * next reader, on another node or with another clock, see the key go or come back. */
    if (MUTANT(expiry_by_the_readers_clock)) return false;
    view_meet_unlogged_expiry(v);
    return false;
}

bool view_find_any(struct view *v, u8 db, str key, struct kv_row *row)
{
    str bytes;
    bool found;

    if (UNLIKELY(v->failed)) return false;
    err e = store_get(v->kv->store, kv_keyspace_of(&v->kv->dbs[db], key), key, &bytes, &found);
    if (UNLIKELY(e)) {
        v->failed = e;
        return false;
    }
    if (!found) {
        if (UNLIKELY(v->kv->lacks != NULL)) v->kv->lacks(v->kv->lacks_context, db, key);
        return false;
    }
    if (LIKELY(head_decode(bytes, row))) return true;
    v->failed = ERR_CORRUPT;
    return false;
}

/* Its end is no change that WATCH would see: the key was absent from expire_us on. But one who saw it
 * absent before it was made must notice that it was there: hence its mod_ver. */
static void expire_row(struct view *v, u8 db, str key, const struct kv_row *row)
{
    if (origin_reserves(v->kv, db)) {
        forget_row(v, db, key, row, row->head.mod_ver, true, NULL);
        return;
    }
    note_gone(v, NOTE_EXPIRED, db, key);
    forget_row(v, db, key, row, row->head.mod_ver, true, "expired");
    v->kv->counts.expired++;
    view_tell_gone(v, FEED_EXPIRED, db, key);
}

/* A commit enters the history at the transaction's timestamp, which may be older than entries
 * applied since its PREPARE. So neither it nor those entries may change a key that they share. */
bool view_removes_expired(const struct view *v, str key)
{
    if (!v->applying || (v->kv->is_mirror && !MUTANT(mirror_expires_keys))) return false;
    return v->old_rules || MUTANT(expiry_under_read_lock) || !kv_lock_is_shared(v->kv->txns, key);
}

bool view_find(struct view *v, u8 db, str key, struct kv_row *row)
{
    assert(db < KV_DATABASES);
    if (!view_find_any(v, db, key, row)) return false;
    if (LIKELY(view_row_is_live(v, &row->head))) {
        if (UNLIKELY(v->notes_uses)) kv_note_use(v, db, key, false);
        if (LIKELY(!(row->head.flags & (HEAD_TIMED | HEAD_PARTIAL)))) return true;
        if (row->head.flags & HEAD_PARTIAL) return false;
        return hash_settle(v, db, key, row) && view_find_any(v, db, key, row);
    }
    if (view_removes_expired(v, key)) expire_row(v, db, key, row);
    return false;
}

void view_keep_value(struct view *v, struct kv_row *row)
{
    struct buf *keep = &v->kv->kept;

    buf_clear(keep);
    buf_reserve(keep, 1);
    buf_append_str(keep, row->value);
    row->value = buf_str(keep);
}

static void write_row(struct view *v, u8 db, str key, const struct kv_head *head, str value,
                      str body)
{
    u8 bytes[HEAD_BYTES_MAX + HEAD_PAGED_BYTES];

    assert(v->applying);
    assert(!body.len || value.len <= HEAD_PAGED_BYTES);
    str first = str_from(bytes, head_pack(head, bytes));
    if (body.len) { /* the store takes two parts */
        mem_copy(bytes + first.len, value.at, value.len);
        first.len += value.len;
        value = body;
    }
    store_put(v->kv->store, kv_keyspace_of(&v->kv->dbs[db], key), key, first, value);
    v->steps += value.len / STEP_BYTES;
    if (UNLIKELY(v->kv->images != NULL)) images_after(v, db, key, NULL);
}

static bool is_same_life(const struct kv_row *old, const struct kv_row *now)
{
    return now->head.flags & HEAD_PAGES && mem_equal(old->value.at, now->value.at, HEAD_LIFE_BYTES);
}

static void note_value(struct view *v, u8 db, str key, const struct kv_row *old,
                       const struct kv_head *as)
{
    struct note n = {.kind = old ? NOTE_CHANGED : NOTE_CREATED,
                     .db = db,
                     .ends = as->expire_us,
                     .more = (i64)as->count - (old ? (i64)old->head.count : 0),
                     .key = key};

    if (v->is_settling) n.kind = NOTE_SETTLED;
    notes_add(v, &n);
}

void view_put_value(struct view *v, u8 db, str key, const struct kv_row *old,
                    const struct kv_head *as, str head, str body)
{
    struct kv_db *d = &v->kv->dbs[db];
    struct kv_row row = {.head = *as, .value = head};

    row.head.create_ver = old ? old->head.create_ver : v->ver;
    row.head.mod_ver = v->ver;
    row.head.version = old ? old->head.version + 1 : 1;
    if (UNLIKELY(v->marks.on)) undo_note_head(v, db, key, old);
    if (UNLIKELY(v->kv->images != NULL)) images_before(v, db, key, old);
    if (old && UNLIKELY(old->head.flags & HEAD_PAGES) && !is_same_life(old, &row))
        end_life(v, db, key, old);
    if (old && UNLIKELY(old->head.type == HEAD_TYPE_STREAM) && as->type != HEAD_TYPE_STREAM)
        tell_groups(v, db, key);

    i64 expires = (i64)head_expires(as) - (old && head_expires(&old->head));
    i64 bytes = (i64)(head_value_bytes(&row) + body.len) -
                (old ? (i64)head_value_bytes(old) : -(i64)key.len);
    kv_count(v->kv, d, key, (struct kv_change){!old, expires, bytes});
    if (!old) d->created_ver = v->ver;
    if (UNLIKELY(kv_tells(v->kv))) note_value(v, db, key, old, as);
    if (UNLIKELY(v->kv->changed.is_on) && !old) kv_note_created(v->kv, db, key);
    note_change(v, db, key);
    if (UNLIKELY(v->notes_uses) && !old) kv_note_use(v, db, key, true);
    write_row(v, db, key, &row.head, head, body);
    if (!old) settle(v, d, key);
}

void view_put(struct view *v, u8 db, str key, const struct kv_row *old, str value, u16 flags,
              u64 expire_us)
{
    struct kv_head as = {.type = HEAD_TYPE_STRING, .flags = flags, .expire_us = expire_us};

    view_put_value(v, db, key, old, &as, value, (str){0});
}

void view_put_expiry(struct view *v, u8 db, str key, struct kv_row *row, u64 expire_us)
{
    struct kv_db *d = &v->kv->dbs[db];
    struct kv_head head = row->head;

    if (UNLIKELY(v->marks.on)) undo_note_head(v, db, key, row);
    if (UNLIKELY(v->kv->images != NULL)) images_before_expiry(v, db, key, row);
    head.expire_us = expire_us;
    i64 expires = (i64)head_expires(&head) - head_expires(&row->head);
    if (expires) kv_count(v->kv, d, key, (struct kv_change){.expires = expires});
    head.mod_ver = v->ver;
    head.version++;
    note_change(v, db, key);
    if (UNLIKELY(kv_tells(v->kv)))
        notes_add(v, &(struct note){.kind = NOTE_TIMED, .db = db, .ends = expire_us, .key = key});
    view_keep_value(v, row);
    write_row(v, db, key, &head, row->value, (str){0});
}

struct store_life view_life(struct view *v, str key)
{
    assert(v->applying);
    if (!MUTANT(values_of_an_entry_share_pages)) v->lives++;
    return (struct store_life){.key = key, .ver = v->ver, .n = v->lives};
}

static err find_page(struct view *v, u32 keyspace, const struct store_life *life, u64 page,
                     str *out, bool *found)
{
    view_tire(v, PAGE_STEPS);
    view_work(v, PAGE_UNITS);
    return v->failed ? v->failed : store_page_get(v->kv->store, keyspace, life, page, out, found);
}

err view_page(struct view *v, u8 db, const struct store_life *life, u64 page, str *out)
{
    bool found;
    u32 keyspace = kv_keyspace_of(&v->kv->dbs[db], life->key);
    err e = find_page(v, keyspace, life, page, out, &found);

    return e || found ? e : ERR_CORRUPT;
}

static err note_page(struct view *v, u32 keyspace, const struct store_life *life, u64 page,
                     size_t *bytes_before)
{
    bool found;
    str old = {0};

    assert(v->applying);
    err e = find_page(v, keyspace, life, page, &old, &found);
    if (e) return e;
    if (v->marks.on) undo_note_page(v, keyspace, life, page, found, found ? old : (str){0});
    *bytes_before = found ? old.len : 0;
    return OK;
}

err view_put_page(struct view *v, u8 db, const struct store_life *life, u64 page, str head,
                  str body, size_t *bytes_before)
{
    u32 keyspace = kv_keyspace_of(&v->kv->dbs[db], life->key);
    err e = note_page(v, keyspace, life, page, bytes_before);

    if (!e) store_page_put(v->kv->store, keyspace, life, page, head, body);
    return e;
}

void view_add_page(struct view *v, u8 db, const struct store_life *life, u64 page, str head,
                   str body)
{
    u32 keyspace = kv_keyspace_of(&v->kv->dbs[db], life->key);

    assert(v->applying);
    view_tire(v, PAGE_STEPS);
    if (v->failed) return;
    if (v->marks.on) undo_note_page(v, keyspace, life, page, false, (str){0});
    store_page_put(v->kv->store, keyspace, life, page, head, body);
}

void view_edit_page(struct view *v, u8 db, const struct store_life *life, u64 page,
                    const struct edit *edit)
{
    u32 keyspace = kv_keyspace_of(&v->kv->dbs[db], life->key);

    assert(v->applying);
    view_tire(v, PAGE_STEPS);
    if (v->failed) return;
    if (v->marks.on) undo_note_edit(v, keyspace, life, page, edit);
    store_page_edit(v->kv->store, keyspace, life, page, edit);
}

err view_delete_page(struct view *v, u8 db, const struct store_life *life, u64 page,
                     size_t *bytes_before)
{
    u32 keyspace = kv_keyspace_of(&v->kv->dbs[db], life->key);
    err e = note_page(v, keyspace, life, page, bytes_before);

    if (!e) store_page_delete(v->kv->store, keyspace, life, page);
    return e;
}

/* What kv_watch gives for a key that exists: its mod_ver, told apart by keyspace, because SWAPDB
 * may bring another key with the same name and a mod_ver of the same EXEC. */
static u64 watch_token(const struct kv *kv, u8 db, str key, const struct kv_row *row)
{
    return row->head.mod_ver ^ (u64)kv_keyspace_of(&kv->dbs[db], key) << 40;
}

bool view_watch_holds(struct view *v, u8 db, bool exists, u64 ver, str key)
{
    struct kv_row row;
    const struct kv_db *d = &v->kv->dbs[db];
    bool found = view_find(v, db, key, &row);

    if (MUTANT(watch_not_checked)) return true;
    if (found != exists) return false;
    if (exists) return watch_token(v->kv, db, key, &row) == ver;
    /* Absent now as it was: but was it there in between? */
    if (v->kv->deletes && *kv_delete_bucket(v->kv, kv_keyspace_of(d, key), key) > ver) return false;
    return d->gone_ver <= ver;
}

err kv_watch(struct kv *kv, u8 db, str key, u64 now_us, bool *exists, u64 *ver)
{
    struct kv_row row;
    struct view v;

    view_begin_read(&v, kv, now_us, 0);
    *exists = view_find(&v, db, key, &row);
    *ver = *exists ? watch_token(kv, db, key, &row) : kv->applied_ver;
    view_end(&v);
    return v.failed;
}

static void cancel(struct view *v)
{
    v->is_long = true;
    v->failed = ERR_CANCELLED;
    v->rest = NULL;
}

static bool refuse_steps(struct view *v)
{
    cancel(v);
    v->is_short = true; /* so that no error is replied */
    return false;
}

void view_cancel_at_pause(struct view *v, u64 steps)
{
    v->rest = cancel;
    v->rest_at = steps;
}

void view_cancel_at_charge(struct view *v)
{
    enum { STEPS_MAX = 1000 };

    v->more = refuse_steps;
    v->steps_max = STEPS_MAX;
}

bool view_may_work(struct view *v, u64 units)
{
    return v->more != refuse_steps || view_charge(v, units / METER_STEP);
}

struct meter *view_meter(struct view *v) { return v->kv->work; }

void view_work(struct view *v, u64 units) { meter_work(v->kv->work, units); }

bool view_charge(struct view *v, u64 steps)
{
    view_work(v, u64_min(steps, UINT32_MAX) * METER_STEP);
    v->steps += steps;
    return LIKELY(v->steps <= v->steps_max) || v->is_settling || (v->more && v->more(v));
}

void kv_prefetch(struct kv *kv, u8 db, str key)
{
    /* A useless hint for a foreign key costs less than computing the slot of every key. */
    if (db < KV_DATABASES && (kv->dbs[db].segment_count == 1 || kv_has_key(kv, key)))
        store_prefetch(kv->store, kv_keyspace_of(&kv->dbs[db], key), key);
}

u64 kv_fetch(struct kv *kv, u8 db, str key)
{
    if (db >= KV_DATABASES || !kv_has_key(kv, key)) return 0;
    return store_fetch(kv->store, kv_keyspace_of(&kv->dbs[db], key), key);
}
