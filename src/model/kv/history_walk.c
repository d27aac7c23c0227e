/* Rows in order, as they were: those of the store, and in between and in their place those that are not now what they were. */
#include "model/kv/history_rows.h"

#include "base/assert.h"
#include "model/kv/segments.h"

#define LOOKS_PER_ROW                                                                              \
    16 /* at names that have changed since, but not since then; as the store does with deleted rows */
#define LOOKS_MIN   1024
#define LOOKS_AHEAD 16 /* of the store's rows: the next scan would look at further names again */

struct walk {
    const struct kv *kv;
    store_visit_fn visit;
    void *context;
    u64 wanted, seen, looks;
    struct buf from, end;  /* where the index goes on, and ends */
    enum past_found found; /* the next old row, or the next name that was not looked at: */
    struct old_row old;
    u64 position; /* of the latest row visited */
    bool enough, stopped;
    u64 next;             /* where to go on, if it was stopped, */
    struct buf *next_key; /* or this, by key */
};

static int compare(const struct store_spot *a, const struct store_spot *b)
{
    if (a->position != b->position) return a->position < b->position ? -1 : 1;
    return str_compare(a->key, b->key);
}

static void look(struct walk *w)
{
    const struct history *h = w->kv->history;
    struct past_place place;
    u64 allowed = u64_min(w->looks, LOOKS_AHEAD), left = allowed;

    w->found = PAST_END;
    if (h->newest < w->kv->past) return; /* nothing has changed since */
    w->found = past_next(&h->index, w->kv->past, &w->from, buf_str(&w->end), &left, &place);
    w->looks -= allowed - left;
    if (w->found == PAST_END) return;
    bool is_there = old_row_at(h, place, &w->old);
    assert(is_there); /* the index was made from it */
}

/* A cursor by position names no place between rows that share one. */
static bool may_stop(const struct walk *w, const struct store_spot *at)
{
    return w->next_key || at->position != w->position;
}

/* Whoever goes on there finds this row and what follows. */
static bool stop(struct walk *w, const struct store_spot *at)
{
    w->stopped = true;
    w->next = at->position;
    if (w->next_key) buf_append_str(w->next_key, at->key);
    return false;
}

/* False: no more is wanted, and this was not told. */
static bool tell(struct walk *w, const struct store_spot *at, str value)
{
    if (w->enough && may_stop(w, at)) return stop(w, at);
    w->position = at->position;
    w->enough |= !w->visit(w->context, at->key, value);
    w->enough |= ++w->seen >= w->wanted;
    return true;
}

/* What was before this spot, and is not there now or has changed. NULL: all that is left. False: no more is wanted. */
static bool tell_old(struct walk *w, const struct store_spot *before)
{
    while (w->found != PAST_END) {
        struct store_spot at = store_spot_of_head(w->old.name);
        int order = before ? compare(&at, before) : -1;
        if (order > 0 || (order == 0 && w->found == PAST_ROW)) return true;
        if (w->found == PAST_ROW) {
            if (w->old.what == OLD_ROW && !tell(w, &at, w->old.bytes)) return false;
        } else if (!w->looks) {
            if (may_stop(w, &at)) return stop(w, &at);
            w->looks = LOOKS_MIN;
        }
        look(w);
    }
    return true;
}

static bool visit_now(void *context, str key, str value)
{
    struct walk *w = context;
    struct store_spot at = {w->next_key ? 0 : store_position(key), key};

    if (w->stopped || !tell_old(w, &at)) return false;
    if (w->found != PAST_ROW) return tell(w, &at, value);
    struct store_spot old = store_spot_of_head(w->old.name);
    if (compare(&old, &at)) return tell(w, &at, value);
    if (w->old.what == OLD_ROW && !tell(w, &at, w->old.bytes)) return false; /* in its place */
    look(w);
    return true;
}

static void begin(struct walk *w, u64 position, u64 count)
{
    bool is_bounded = count < UINT64_MAX / LOOKS_PER_ROW - LOOKS_MIN;

    w->wanted = count;
    w->enough = count == 0;
    w->looks = is_bounded ? count * LOOKS_PER_ROW + LOOKS_MIN : UINT64_MAX;
    w->position = position;
    look(w);
}

static void done(struct walk *w)
{
    buf_done(&w->from);
    buf_done(&w->end);
}

err history_scan(const struct kv *kv, u32 keyspace, u64 from, u64 last, u64 count,
                 store_visit_fn visit, void *context, u64 *next)
{
    struct walk w = {.kv = kv, .visit = visit, .context = context};
    bool is_all = last == STORE_POSITION_MAX;

    past_head(keyspace, from, (str){0}, &w.from);
    past_head(keyspace + is_all, is_all ? 0 : last + 1, (str){0}, &w.end);
    begin(&w, from, count);
    err e = store_scan_to(kv->store, keyspace, from, last, count, visit_now, &w, next);
    if (!e && !w.stopped) {
        struct store_spot limit = {*next, (str){0}};
        (void)tell_old(&w, *next ? &limit : NULL);
    }
    if (w.stopped) *next = w.next;
    done(&w);
    return e;
}

err history_scan_keys(const struct kv *kv, u32 keyspace, str from, str to, u64 count,
                      store_visit_fn visit, void *context, struct buf *next, bool *more)
{
    struct buf stopped_at = {0}, now = {0};
    struct walk w = {.kv = kv, .visit = visit, .context = context, .next_key = &stopped_at};

    past_head(keyspace, 0, from, &w.from);
    past_head(keyspace + !to.len, 0, to, &w.end);
    begin(&w, 0, count);
    err e = store_scan_keys(kv->store, keyspace, from, to, count, visit_now, &w, &now, more);
    if (!e && !w.stopped) {
        struct store_spot limit = {0, buf_str(&now)};
        (void)tell_old(&w, *more ? &limit : NULL);
    }
    *more |= w.stopped;
    if (*more) buf_append_str(next, w.stopped ? buf_str(&stopped_at) : buf_str(&now));
    buf_done(&stopped_at);
    buf_done(&now);
    done(&w);
    return e;
}

/* Whether the row is what a key of the database was at the reader's moment. */
static bool is_old_head(const struct kv *kv, u8 db, const struct old_row *row, struct past_place at,
                        struct buf *name)
{
    str key = store_spot_of_head(row->name).key;
    struct past_place first;

    if (row->until < kv->past || !kv_has_key(kv, key)) return false;
    buf_clear(name);
    store_head_name(kv->store, kv_keyspace_of(&kv->dbs[db], key), key, name);
    return past_find(&kv->history->index, buf_str(name), kv->past, &first) &&
           first.piece == at.piece && first.at == at.at;
}

/* From the newest piece backwards, so that a recent moment costs little in a long history. */
void history_each_changed(struct view *v, u8 db, machine_key_fn fn, void *context)
{
    const struct kv *kv = v->kv;
    struct buf name = {0};
    struct old_row row;
    str entries;

    if (v->failed) return;
    bool has_more = kv->history->newest >= kv->past;
    for (u64 piece = kv->history->log.latest_number;
         has_more && !v->failed && kept_log_find(&kv->history->log, piece, &entries); piece--) {
        for (struct reader r = reader_of(entries); old_row_next(&r, &row);) {
            if (row.what == OLD_LIFE) continue;
            struct past_place at = {piece, (u32)(row.all.at - entries.at)};
            if (is_old_head(kv, db, &row, at, &name)) fn(context, store_spot_of_head(row.name).key);
            has_more &= row.until + kv->history->disorder >= kv->past;
            v->steps += row.until + kv->history->disorder >= kv->past;
        }
        view_rest(v);
    }
    buf_done(&name);
}
