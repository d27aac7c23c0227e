/* See history.h. What is kept, and when it goes, follows from the entries alone. */
#include "model/kv/history_rows.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "model/kv/state.h"
#include "model/kv/undo.h"

enum { FMT = 1, HEAD_LEN = 49, NAME_MIN = 13, LIFE_LEN = 24 };
#define PIECES_OF_WINDOW 8   /* at least: so finely the floor rises */
#define DROPS_OF_ENTRY   16  /* pieces: no turn is long */
#define ROW_COSTS        64  /* beside its bytes, and those of its name in the index */
#define PAGE_COSTS       64  /* of a value that is gone: it lies on the disk */

/* ---- old rows in their pieces ---- */

bool old_row_next(struct reader *r, struct old_row *out)
{
    const u8 *from = r->at;

    if (!reader_left(r)) return false;
    out->until = reader_u64(r);
    out->what = reader_u8(r);
    u32 name = reader_u32(r), len = reader_u32(r);
    out->name = reader_str(r, name);
    out->bytes = reader_str(r, len);
    out->all = str_from(from, (size_t)(r->at - from));
    return !r->bad;
}

bool old_row_at(const struct history *h, struct past_place place, struct old_row *out)
{
    str entries;

    if (!kept_log_find(&h->log, place.piece, &entries) || place.at >= entries.len) return false;
    struct reader r = reader_of(str_from(entries.at + place.at, entries.len - place.at));
    return old_row_next(&r, out);
}

struct old_life {
    u32 keyspace;
    struct store_life life;
    u64 pages;
};

static struct old_life life_of(const struct old_row *row)
{
    struct reader r = reader_of(row->bytes);
    struct old_life l = {.keyspace = reader_u32(&r), .life.key = row->name};

    l.life.ver = reader_u64(&r);
    l.life.n = reader_u32(&r);
    l.pages = reader_u64(&r);
    return l;
}

static u64 cost_of(const struct old_row *row)
{
    u64 pages = row->what == OLD_LIFE ? life_of(row).pages : 0;
    return ROW_COSTS + row->all.len + row->name.len + pages * PAGE_COSTS;
}

/* ---- the index ---- */

/* The last `until` of a name, if it is after `until`; else `until`. */
static u64 last_until(const struct history *h, str name, u64 until)
{
    struct past_place place;
    struct old_row later;

    while (past_find(&h->index, name, until, &place) && old_row_at(h, place, &later))
        until = later.until;
    return until;
}

/* False: the index has a row of that name and stamp, and keeps it. */
static bool index_add(struct history *h, const struct old_row *row, struct past_place place)
{
    u64 last = row->until < h->newest ? last_until(h, row->name, row->until) : row->until;

    if (last > row->until) (void)past_add(&h->damaged, row->name, last, place);
    h->newest = u64_max(h->newest, row->until);
    h->disorder = u64_max(h->disorder, h->newest - row->until);
    return past_add(&h->index, row->name, row->until, place);
}

static void index_remove(struct history *h, const struct old_row *row)
{
    past_remove(&h->index, row->name, row->until);
    if (UNLIKELY(h->damaged.rows)) past_remove(&h->damaged, row->name, row->until);
}

static void index_done(struct history *h)
{
    past_done(&h->index);
    past_done(&h->damaged);
}

bool kv_history_is_damaged(const struct kv *kv)
{
    return kv->history && kv->history->damaged.rows;
}

/* ---- the head ---- */

static void put_head(struct history *h)
{
    struct buf head = {0};

    buf_append_u8(&head, FMT);
    buf_append_u64(&head, h->set.window_us);
    buf_append_u64(&head, h->set.bytes_max);
    buf_append_u64(&head, h->set.changed);
    buf_append_u64(&head, h->floor);
    buf_append_u64(&head, h->ahead_us);
    buf_append_u64(&head, h->log.latest_number);
    kept_put(&h->log.rows, STR("h"), buf_str(&head));
    buf_done(&head);
}

static struct history *history_of(struct kv *kv)
{
    if (!kv->history) {
        kv->history = mem_zalloc(sizeof *kv->history);
        kv->history->log.letter = 'h';
    }
    return kv->history;
}

void history_free(struct history *h)
{
    if (!h) return;
    kept_log_done(&h->log);
    index_done(h);
    buf_done(&h->row);
    mem_free(h);
}

/* ---- what goes ---- */

/* Of a split's other half the pages are the other half's to free. */
static void free_life(struct kv *kv, const struct old_row *row)
{
    struct old_life l = life_of(row);

    if (kv_has_key(kv, l.life.key) && !MUTANT(history_keeps_pages))
        store_drop_life(kv->store, l.keyspace, &l.life, l.pages);
}

static void drop_piece(struct kv *kv, const struct kept_piece *piece)
{
    struct history *h = kv->history;
    struct reader r = reader_of(piece->entries);
    struct old_row row;

    while (old_row_next(&r, &row)) {
        h->floor = u64_max(h->floor, row.until);
        h->bytes -= cost_of(&row);
        if (row.what == OLD_LIFE)
            free_life(kv, &row);
        else
            index_remove(h, &row);
    }
    kept_log_drop(&h->log, piece->number);
}

/* The stamp up to which a piece has rows. */
static u64 end_of(const struct history *h, const struct kept_piece *piece)
{
    struct reader r = reader_of(piece->entries);
    struct old_row row;
    u64 end = 0;

    if (piece->number == h->log.latest_number) return h->latest;
    while (old_row_next(&r, &row)) end = u64_max(end, row.until);
    return end;
}

/* The first row of a piece is its oldest: when that is over, it is worth a look at all of them. */
static bool is_over(const struct history *h, const struct kept_piece *piece, u64 clock)
{
    u64 window = hlc_from_us(h->set.window_us);

    if (h->bytes > h->set.bytes_max) return true;
    return get_u64(piece->entries.at) + window < clock && end_of(h, piece) + window < clock;
}

static void prune(struct kv *kv)
{
    struct history *h = kv->history;
    u64 floor = h->floor;

    for (u32 n = 0; n < DROPS_OF_ENTRY; n++) {
        struct kept_piece oldest;
        u32 at = 0;
        if (!kept_log_next(&h->log, &at, &oldest) || !is_over(h, &oldest, kv->clock)) break;
        drop_piece(kv, &oldest);
    }
    if (h->floor != floor) put_head(h);
}

u64 history_ends_us(const struct kv *kv)
{
    const struct history *h = kv->history;
    struct kept_piece oldest;
    u32 at = 0;

    if (!h || !kept_log_next(&h->log, &at, &oldest)) return 0;
    if (is_over(h, &oldest, kv->clock)) return kv_time_us(kv); /* one entry drops no more than so many */
    return hlc_us(kv_told(kv, end_of(h, &oldest) + hlc_from_us(h->set.window_us)));
}

void history_forget(struct kv *kv)
{
    struct history *h = kv->history;
    struct kept_piece piece;
    struct old_row row;

    if (LIKELY(!h) || !h->set.window_us) return;
    index_done(h);
    for (u32 at = 0; kept_log_next(&h->log, &at, &piece); at = 0) {
        struct reader r = reader_of(piece.entries);
        while (old_row_next(&r, &row))
            if (row.what == OLD_LIFE) free_life(kv, &row);
        kept_log_drop(&h->log, piece.number);
    }
    h->bytes = 0;
    h->floor = kv->clock;
    h->ahead_us = kv->ahead_us;
    put_head(h);
}

void history_say(const struct kv *kv, const struct keep_past *set, struct buf *body)
{
    static const struct keep_past none;
    const struct keep_past *now = kv->history ? &kv->history->set : &none;

    if (set->changed <= now->changed) return;
    if (set->window_us == now->window_us && (!set->window_us || set->bytes_max == now->bytes_max)) return;
    buf_append_u64(body, set->window_us);
    buf_append_u64(body, set->bytes_max);
    buf_append_u64(body, set->changed);
}

err history_set(struct kv *kv, str body)
{
    struct reader r = reader_of(body);
    struct keep_past set = {.window_us = reader_u64(&r)};

    set.bytes_max = reader_u64(&r);
    set.changed = reader_u64(&r);
    if (reader_end(&r)) return ERR_MALFORMED;
    struct history *h = history_of(kv);
    if (set.changed <= h->set.changed) return OK; /* of a leader with an older map */
    if (!set.window_us) history_forget(kv);
    if (!h->set.window_us) { /* it begins now */
        h->floor = kv->clock;
        h->ahead_us = kv->ahead_us;
    }
    h->set = set;
    kv->has_history = set.window_us != 0;
    put_head(h);
    return OK;
}

/* ---- what comes ---- */

static void add(struct history *h, const struct old_row *row)
{
    str latest = kept_log_latest(&h->log);
    bool is_full = latest.len >= KEPT_PIECE_BYTES ||
                   (latest.len && get_u64(latest.at) + hlc_from_us(h->set.window_us / PIECES_OF_WINDOW) < row->until);

    if (is_full) kept_log_close(&h->log);
    buf_clear(&h->row);
    buf_append_u64(&h->row, row->until);
    buf_append_u8(&h->row, row->what);
    buf_append_u32(&h->row, (u32)row->name.len);
    buf_append_u32(&h->row, (u32)row->bytes.len);
    buf_append_str(&h->row, row->name);
    buf_append_str(&h->row, row->bytes);
    struct old_row kept = *row;
    kept.all = buf_str(&h->row);
    latest = kept_log_latest(&h->log);
    struct past_place place = {latest.len ? h->log.latest_number : h->log.latest_number + 1,
                               (u32)latest.len};
    /* An entry may change a row again and again: the first time counts, and comes first. */
    if (row->what != OLD_LIFE && !index_add(h, row, place)) return;
    (void)kept_log_append(&h->log, kept.all);
    h->bytes += cost_of(&kept);
    h->latest = u64_max(place.at ? h->latest : 0, row->until);
    if (!place.at) put_head(h);
    if (h->row.cap > MIB) buf_done(&h->row);
}

struct taking {
    struct kv *kv;
    u64 until;
    struct buf name;
};

static void take(void *context, const struct undone *u)
{
    struct taking *t = context;
    struct store *store = t->kv->store;
    struct old_row row = {.until = t->until, .what = u->was ? OLD_ROW : OLD_ABSENT, .bytes = u->bytes};

    buf_clear(&t->name);
    if (u->kind == UNDO_HEAD) {
        store_head_name(store, u->keyspace, u->life.key, &t->name);
    } else if (u->kind == UNDO_PAGE && u->was) { /* no older head names a page that is new */
        store_page_name(store, u->keyspace, &u->life, u->page, &t->name);
    } else if (u->kind == UNDO_LIFE) {
        struct buf bytes = {0};
        buf_append_u32(&bytes, u->keyspace);
        buf_append_u64(&bytes, u->life.ver);
        buf_append_u32(&bytes, u->life.n);
        buf_append_u64(&bytes, u->page);
        row = (struct old_row){
            .until = t->until, .what = OLD_LIFE, .name = u->life.key, .bytes = buf_str(&bytes)};
        add(t->kv->history, &row);
        buf_done(&bytes);
        return;
    } else {
        return;
    }
    row.name = buf_str(&t->name);
    add(t->kv->history, &row);
}

void history_begin(struct view *v)
{
    if (!v->marks.on) (void)view_mark(v);
}

void history_take(struct view *v, u64 until)
{
    struct taking t = {.kv = v->kv, .until = until};

    if (v->kv->ahead_us != v->kv->history->ahead_us) { /* what stamps tell has changed */
        history_forget(v->kv);
    } else {
        undo_each(v, take, &t);
        v->drops = false; /* pages stay as long as this does */
        buf_done(&t.name);
    }
    undo_forget(v);
    prune(v->kv);
}

/* ---- readers ---- */

static bool read_row(void *context, str name, str *value, bool *found)
{
    const struct kv *kv = context;
    struct past_place place;
    struct old_row row;

    if (UNLIKELY(kv->history->damaged.rows) &&
        past_find(&kv->history->damaged, name, kv->past, &place)) {
        kv->history->met_damage = true;
        *found = false;
        return true;
    }
    if (!past_find(&kv->history->index, name, kv->past, &place)) return false;
    bool is_there = old_row_at(kv->history, place, &row);
    assert(is_there); /* the index was made from it */
    *found = row.what == OLD_ROW;
    if (*found) *value = row.bytes;
    return true;
}

enum history_verdict history_enter(struct kv *kv, u64 at)
{
    const struct history *h = kv->history;
    u64 stamp = at + hlc_from_us(kv->ahead_us);

    if (!kv->has_history) return HISTORY_NOT_KEPT;
    if (stamp > kv->clock && !MUTANT(past_before_its_end)) return HISTORY_TO_COME;
    if ((stamp < h->floor || kv->ahead_us != h->ahead_us) && !MUTANT(past_below_its_floor)) return HISTORY_GONE;
    kv->past = stamp;
    store_read_past(kv->store, read_row, kv);
    return HISTORY_HAS_IT;
}

void history_leave(struct kv *kv)
{
    kv->past = 0;
    store_read_past(kv->store, NULL, NULL);
}

u64 history_floor_us(const struct kv *kv)
{
    u64 us = kv->history ? hlc_us(kv->history->floor) : 0;
    return us - u64_min(us, kv->ahead_us);
}

/* ---- rows of the partition ---- */

void history_each(struct kv *kv, enum machine_rows which, machine_row_fn fn, void *context)
{
    if (kv->history) kept_log_each(&kv->history->log, which, fn, context);
}

u64 history_digest(struct kv *kv)
{
    return kv->history ? kept_log_digest(&kv->history->log) : 0;
}

static err restore_head(struct kv *kv, str value)
{
    struct history *h = history_of(kv);
    struct reader r = reader_of(value);

    if (value.len != HEAD_LEN) return ERR_CORRUPT;
    if (reader_u8(&r) != FMT) return ERR_UNSUPPORTED;
    h->set.window_us = reader_u64(&r);
    h->set.bytes_max = reader_u64(&r);
    h->set.changed = reader_u64(&r);
    h->floor = reader_u64(&r);
    h->ahead_us = reader_u64(&r);
    h->log.latest_number = reader_u64(&r);
    kv->has_history = h->set.window_us != 0;
    kept_restore(&h->log.rows, STR("h"), value);
    return OK;
}

/* What is read here is believed later without a second look. */
static bool is_good(const struct old_row *row)
{
    if (row->what > OLD_LIFE) return false;
    return row->what == OLD_LIFE ? row->bytes.len == LIFE_LEN : row->name.len >= NAME_MIN;
}

err history_restore(struct kv *kv, str key, str value)
{
    struct history *h = history_of(kv);
    struct old_row row;

    if (key.len == 1) return restore_head(kv, value);
    if (!kept_log_restore(&h->log, key, value)) return ERR_CORRUPT;
    str entries = kept_log_latest(&h->log);
    struct reader r = reader_of(entries);
    h->latest = 0;
    while (old_row_next(&r, &row)) {
        struct past_place place = {h->log.latest_number, (u32)(row.all.at - entries.at)};
        if (!is_good(&row)) return ERR_CORRUPT;
        if (row.what != OLD_LIFE) (void)index_add(h, &row, place);
        h->latest = u64_max(h->latest, row.until);
        h->bytes += cost_of(&row);
    }
    return r.bad || !entries.len ? ERR_CORRUPT : OK;
}

/* ---- two become one ---- */

struct side {
    const struct kv *kv;
    u32 at;
    struct reader r;
    struct old_row row;
    bool has;
};

/* Is it about a key that the side has? What it had of others before it was split is theirs to tell. */
static bool is_of(const struct side *s)
{
    const struct span *span = &s->kv->span;
    struct buf key = {0};

    if (s->row.what == OLD_LIFE) return kv_has_key(s->kv, s->row.name);
    struct store_spot at = store_spot_of(s->kv->store, s->row.name, &key);
    u64 slot = at.position >> 48;
    bool is_ours = span->by_key ? kv_has_key(s->kv, at.key)
                                : slot >= span->slot_first && slot <= span->slot_last;
    buf_done(&key);
    return is_ours;
}

static void step(struct side *s)
{
    struct kept_piece piece;

    do {
        while (!old_row_next(&s->r, &s->row)) {
            s->has = s->kv->history && kept_log_next(&s->kv->history->log, &s->at, &piece);
            if (!s->has) return;
            s->r = reader_of(piece.entries);
        }
    } while (!is_of(s));
}

struct history *history_unite(struct kv *left, const struct kv *right)
{
    struct side a = {.kv = left, .has = true}, b = {.kv = right, .has = true};

    if (!left->has_history && !right->has_history) return NULL;
    struct history *both = mem_zalloc(sizeof *both);
    const struct history *one = left->has_history ? left->history : right->history;
    both->log.letter = 'h';
    both->log.latest_number = left->history ? left->history->log.latest_number : 0;
    both->set = one->set;
    both->ahead_us = left->ahead_us;
    both->floor = u64_max(left->history ? left->history->floor : 0, right->history ? right->history->floor : 0);
    if (left->has_history != right->has_history || left->ahead_us != right->ahead_us)
        both->floor = UINT64_MAX; /* of one nothing is known */
    step(&a);
    step(&b);
    while (a.has || b.has) {
        struct side *next = !b.has || (a.has && a.row.until <= b.row.until) ? &a : &b;
        add(both, &next->row);
        step(next);
    }
    return both;
}

/* The store hears of all rows that were there, and of those that are. */
void history_replace(struct kv *kv, struct history *with)
{
    str key, value;

    if (!with) return;
    struct history *old = history_of(kv);
    (void)kept_log_digest(&with->log); /* all are rows */
    for (u32 at = 0; kept_next(&old->log.rows, &at, STR(""), &key, &value);) kept_remove(&old->log.rows, key);
    for (u32 at = 0; kept_next(&with->log.rows, &at, STR(""), &key, &value);)
        kept_put(&old->log.rows, key, value);
    struct kept rows = old->log.rows;
    old->log.rows = (struct kept){0};
    history_free(old);
    kept_done(&with->log.rows);
    with->log.rows = rows;
    kv->history = with;
    kv->has_history = true;
    if (with->floor == UINT64_MAX) history_forget(kv);
    put_head(with);
}
