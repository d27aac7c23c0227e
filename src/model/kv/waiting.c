/* Elements that somebody waits for: who is told, and how many there are. A subject is type:u8 db:u8 len:u32 key, and of a stream
 * behind it what is wanted:u8 and an id, a group's name, or idle_ms:u64 and a group's name. */
#include "model/kv/waiting.h"

#include "model/kv/view.h"
#include "model/kv/state.h"
#include "model/kv/stream_groups.h"
#include "model/txn/prepared.h"
#include "replica/machine/feed.h"

#define COMMIT_WITHIN_US 4000000

void kv_listen(struct kv *kv, struct feed *feed) { kv->feed = feed; }

void kv_subject(u8 type, u8 db, str key, struct buf *out)
{
    buf_append_u8(out, type);
    buf_append_u8(out, db);
    buf_append_u32(out, (u32)key.len);
    buf_append_str(out, key);
}

enum { AFTER_AN_ID = 1, OF_A_GROUP, OF_A_CLAIM };

void kv_subject_after(struct stream_id id, struct buf *out)
{
    u8 bytes[STREAM_ID_BYTES];

    stream_put_id(id, bytes);
    buf_append_u8(out, AFTER_AN_ID);
    buf_append(out, bytes, sizeof bytes);
}

void kv_subject_of_group(str group, struct buf *out)
{
    buf_append_u8(out, OF_A_GROUP);
    buf_append_str(out, group);
}

void kv_subject_of_claim(str group, u64 idle_ms, struct buf *out)
{
    buf_append_u8(out, OF_A_CLAIM);
    buf_append_u64(out, idle_ms);
    buf_append_str(out, group);
}

/* Nothing lies at the key any more. */
void view_tell_free(struct view *v, u8 db, str key)
{
    struct feed *feed = v->kv->feed;
    struct buf subject = {0};

    if (!feed_wants(feed, FEED_ELEMENTS)) return;
    kv_subject(KV_NOTHING, db, key, &subject);
    feed_add(feed, &(struct feed_event){FEED_ELEMENTS, 1, buf_str(&subject)});
    buf_done(&subject);
}

void view_event(struct view *v, u8 db, str key, u64 elements)
{
    static const u8 types[] = {HEAD_TYPE_LIST, HEAD_TYPE_ZSET, HEAD_TYPE_STREAM};
    struct feed *feed = v->kv->feed;
    struct buf subject = {0};

    for (u32 i = 0; feed_wants(feed, FEED_ELEMENTS) && i < ARRAY_LEN(types); i++) {
        buf_clear(&subject);
        kv_subject(types[i], db, key, &subject);
        feed_add(feed, &(struct feed_event){FEED_ELEMENTS, elements, buf_str(&subject)});
    }
    buf_done(&subject);
}

void view_tell_change(struct view *v, str key)
{
    struct feed *feed = v->kv->feed;

    if (feed_wants(feed, FEED_CHANGED))
        feed_add(feed, &(struct feed_event){.kind = FEED_CHANGED, .subject = key});
}

void view_tell_gone(struct view *v, enum feed_kind kind, u8 db, str key)
{
    struct feed *feed = v->kv->feed;
    struct buf subject = {0};

    if (!feed_wants(feed, kind)) return;
    kv_subject(0, db, key, &subject);
    feed_add(feed, &(struct feed_event){(u8)kind, 1, buf_str(&subject)});
    buf_done(&subject);
}

/* ---- streams ---- */

/* Whoever waits should look: they take nothing from each other, or there is an error for them. */
#define FOR_ALL (UINT64_MAX / 2)

static err count_after(struct value *x, struct stream_id id, u32 *count)
{
    u32 place = 0;
    bool found;
    err e = stream_id_next(&id) ? stream_find(x, id, &place, &found) : OK;

    *count = stream_count(x) - place;
    return e;
}

/* Adds the entries that CLAIM would take. Only a command extends the index, so one has to run while
 * that is incomplete. */
static err count_idle(struct value *x, const struct stream_group *g, u64 idle_ms, u64 *count,
                      u64 *due_us)
{
    struct stream_rows later;
    struct stream_pending next;
    u64 now_ms = x->view->now_us / 1000, idle = 1;
    err e = OK;

    if (idle_ms > now_ms) return OK;
    if (stream_index_is_complete(g)) e = stream_index_split(x, g, now_ms - idle_ms, &idle, &later);
    *count += idle;
    if (e || !stream_index_is_complete(g) || !later.left) return e;
    e = stream_next_indexed(&later, &next);
    if (!e && __builtin_mul_overflow(next.given_ms + idle_ms, 1000, due_us)) *due_us = 0;
    return e;
}

static err of_stream(struct value *x, struct reader *wanted, u64 *count, u64 *due_us)
{
    struct stream_group g;
    u32 entries = 0;
    u8 kind = reader_u8(wanted);
    u64 idle_ms = kind == OF_A_CLAIM ? reader_u64(wanted) : 0;
    bool found;

    if (kind == AFTER_AN_ID) {
        str id = reader_str(wanted, STREAM_ID_BYTES);
        if (wanted->bad) return ERR_MALFORMED;
        err e = count_after(x, stream_get_id(id.at), &entries);
        *count = entries ? FOR_ALL : 0;
        return e;
    }
    err e = stream_group_find(x, reader_str(wanted, reader_left(wanted)), &g, &found);
    if (!e && found) e = count_after(x, g.last, &entries);
    *count = found ? entries : FOR_ALL;
    return e || !found || kind != OF_A_CLAIM ? e : count_idle(x, &g, idle_ms, count, due_us);
}

static err in_stream(struct view *v, u8 db, str key, const struct kv_row *row, struct reader wanted,
                     u64 *count, u64 *due_us)
{
    struct value x;

    *count = wanted.at < wanted.end && *wanted.at >= OF_A_GROUP ? FOR_ALL : 0;
    if (!row) return OK;
    if (row->head.type != HEAD_TYPE_STREAM) {
        if (!*count) *count = MACHINE_NOT_THIS;
        return OK;
    }
    err e = value_open(&x, v, db, key, row, HEAD_TYPE_STREAM);
    if (!e) e = of_stream(&x, &wanted, count, due_us);
    value_close(&x);
    return e;
}

/* ---- keys that are in the way ---- */

#define AWAITED_BYTES_MAX (64 * KIB) /* the others are found as all expired keys are */

static bool next_awaited(struct reader *r, u8 *db, str *key)
{
    if (!reader_left(r)) return false;
    *db = reader_u8(r);
    *key = reader_str(r, reader_u32(r));
    return true;
}

static void put_awaited(struct buf *out, u8 db, str key)
{
    buf_append_u8(out, db);
    buf_append_u32(out, (u32)key.len);
    buf_append_str(out, key);
}

static void note_awaited(struct kv *kv, u8 db, str key)
{
    struct reader r = reader_of(buf_str(&kv->awaited));
    u8 other_db;
    str other;

    while (next_awaited(&r, &other_db, &other))
        if (other_db == db && str_equal(other, key)) return;
    if (kv->awaited.len + key.len < AWAITED_BYTES_MAX) put_awaited(&kv->awaited, db, key);
}

void kv_find_awaited(struct kv *kv, u64 now_us, struct buf *tick_body, u32 *found)
{
    struct reader r = reader_of(buf_str(&kv->awaited));
    struct buf left = {0};
    struct kv_row row;
    struct view v;
    u8 db;
    str key;

    view_begin_read(&v, kv, now_us, 0);
    while (next_awaited(&r, &db, &key)) {
        if (!kv_has_key(kv, key) || !view_find_any(&v, db, key, &row) || !row.head.expire_us)
            continue;
        put_awaited(&left, db, key); /* until it is gone */
        if (row.head.expire_us > now_us) continue;
        put_awaited(tick_body, db, key);
        ++*found;
    }
    view_end(&v);
    buf_done(&kv->awaited);
    kv->awaited = left;
}

err kv_available(struct kv *kv, str subject, u64 *count, u64 *due_us)
{
    struct reader r = reader_of(subject);
    u8 type = reader_u8(&r), db = reader_u8(&r);
    str key = reader_str(&r, reader_u32(&r));
    struct kv_row row;
    struct view v;
    err e = OK;

    *count = *due_us = 0;
    if (r.bad || db >= KV_DATABASES) return ERR_MALFORMED;
    bool only_reads = type == HEAD_TYPE_STREAM && reader_left(&r) && *r.at == AFTER_AN_ID;
    if (kv->is_mirror && !only_reads) { /* the write is to run, and to be refused */
        *count = FOR_ALL;
        return OK;
    }
    view_begin_read(&v, kv, 0, 0);
    bool found = view_find(&v, db, key, &row);
    if (type == KV_NOTHING) {
        *count = !found;
        if (found && row.head.expire_us) note_awaited(kv, db, key);
    } else if (type == HEAD_TYPE_STREAM)
        e = in_stream(&v, db, key, found ? &row : NULL, r, count, due_us);
    else if (found)
        *count = row.head.type == type ? row.head.count : MACHINE_NOT_THIS;
    /* A move over partitions is answered, and ends its reservation, before its commit removes the element. */
    if (found && row.head.type == HEAD_TYPE_LIST && type == HEAD_TYPE_LIST &&
        kv_lock_holder(kv->txns, key, false)) {
        --*count;
        *due_us = kv_time_us(kv) + COMMIT_WITHIN_US;
    }
    view_end(&v);
    return e ? e : v.failed;
}
