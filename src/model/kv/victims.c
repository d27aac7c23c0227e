/* Which keys of a cache should go: some rows are drawn by lot, those that are worst by its policy stay
 * candidates, and the worst of them goes. Source: Redis's approximation of LRU, which keeps 16. */
#include "model/kv/cache.h"
#include "model/kv/origin.h"
#include "model/kv/pieces.h"

#include "base/search.h"
#include "model/kv/subject.h"

#define TRIES     16   /* draws of a slot or piece before all are looked at, and of rows in vain */
#define ROWS_MAX  1000 /* looked at for those that expire */
#define NAMES_MAX (256 * KIB) /* of an entry, but for the last: a log takes two values and a MiB */
#define KEPT_KEY  KIB         /* of memory, once it is another key's */
#define TOLD_MORE 16

/* ---- a place by lot: each row has the same chance ---- */

struct draw {
    u8 db;
    u32 at; /* slot of the span, or piece */
};

static u32 places_of(const struct kv *kv, const struct kv_db *d)
{
    if (d->pieces) return d->piece_count;
    return d->slots ? (u32)(kv->span.slot_last - kv->span.slot_first) + 1 : 0;
}

static u32 rows_of(const struct kv_db *d, u32 at, bool expiring)
{
    if (d->pieces) return expiring ? d->pieces[at].expires : d->pieces[at].keys;
    return expiring ? d->slots[at].expires : d->slots[at].keys;
}

static u64 all_rows(const struct kv_db *d, bool expiring)
{
    return expiring ? d->expires : d->keys;
}

/* Most have nearly as many rows as the largest one, so a few throws are enough. */
static bool throw_dice(struct kv *kv, const struct kv_db *d, bool expiring, u32 *largest, u32 *at)
{
    struct prng *p = &kv->cache->chance;
    u32 places = places_of(kv, d);

    for (u32 i = 0; i < TRIES && *largest; i++) {
        *at = (u32)prng_below(p, places);
        u32 rows = rows_of(d, *at, expiring);
        if (rows > *largest) return false;
        if (prng_below(p, *largest) < rows) return true;
    }
    return false;
}

static void count_off(struct kv *kv, const struct kv_db *d, bool expiring, u32 *largest, u32 *at)
{
    u64 left = prng_below(&kv->cache->chance, all_rows(d, expiring));
    u32 places = places_of(kv, d);
    bool found = false;

    *largest = 0;
    for (u32 i = 0; i < places; i++) {
        u32 rows = rows_of(d, i, expiring);
        if (rows > *largest) *largest = rows;
        if (!found && left < rows) {
            *at = i;
            found = true;
        }
        left -= found ? 0 : rows;
    }
    assert(found);
}

static bool draw_place(struct kv *kv, bool expiring, struct draw *out)
{
    u64 all = 0;

    for (u32 i = 0; i < KV_DATABASES; i++) all += all_rows(&kv->dbs[i], expiring);
    if (!all) return false;
    u64 left = prng_below(&kv->cache->chance, all);
    for (out->db = 0; left >= all_rows(&kv->dbs[out->db], expiring); out->db++)
        left -= all_rows(&kv->dbs[out->db], expiring);
    const struct kv_db *d = &kv->dbs[out->db];
    u32 *largest = &kv->cache->largest[out->db];
    if (!throw_dice(kv, d, expiring, largest, &out->at))
        count_off(kv, d, expiring, largest, &out->at);
    return true;
}

/* ---- open windows ---- */

void kv_pin_windows(struct kv_cache *c, str list, str prefix, u64 hop_ms)
{
    buf_append_u32(&c->pinned_windows, (u32)list.len);
    buf_append_str(&c->pinned_windows, list);
    buf_append_u32(&c->pinned_windows, (u32)prefix.len);
    buf_append_str(&c->pinned_windows, prefix);
    buf_append_u64(&c->pinned_windows, hop_ms);
}

static bool is_pinned_window(const struct kv_cache *c, u8 db, str key, const struct kv_head *head)
{
    i64 start_ms = 0;

    if (LIKELY(!c->pinned_windows.len) || db || head->expire_us || !key.len) return false;
    const u8 *colon = head->type == HEAD_TYPE_HASH ? memrchr(key.at, ':', key.len) : NULL;
    bool has_start =
        colon && str_to_i64(str_from(colon + 1, key.len - (size_t)(colon + 1 - key.at)), &start_ms);
    for (struct reader r = reader_of(buf_str(&c->pinned_windows)); reader_left(&r);) {
        str list = reader_str(&r, reader_u32(&r));
        str prefix = reader_str(&r, reader_u32(&r));
        i64 hop_ms = (i64)reader_u64(&r);
        if (str_equal(key, list) ||
            (has_start && str_begins(key, prefix) && hop_ms && !(start_ms % hop_ms)))
            return true;
    }
    return false;
}

/* ---- candidates ---- */

struct looking {
    struct kv *kv;
    u64 now_us;
    u32 skip, wanted, seen;
    u8 db;
    bool is_corrupt;
};

static u64 score_of(struct looking *l, u64 hash, const struct kv_head *head)
{
    struct kv_cache *c = l->kv->cache;

    if (cache_minds_uses(c->set.policy)) return ages_score(&c->ages, hash, l->now_us);
    if (c->set.policy == CACHE_VOLATILE_TTL) return UINT64_MAX - head->expire_us;
    return prng_next(&c->chance) >> 1;
}

/* The worst one is the last; the first makes room. */
static void add_candidate(struct kv_cache *c, const struct candidate *new, str key)
{
    struct candidate *all = c->candidates;
    u32 at = 0;

    for (u32 i = 0; i < c->candidate_count; i++)
        if (all[i].hash == new->hash) return;
    while (at < c->candidate_count && all[at].score < new->score) at++;
    if (c->candidate_count == CANDIDATES_MAX && at == 0) return;
    bool full = c->candidate_count == CANDIDATES_MAX;
    struct buf room = all[full ? 0 : c->candidate_count].key;
    if (full) {
        memmove(&all[0], &all[1], --at * sizeof *all);
    } else {
        memmove(&all[at + 1], &all[at], (c->candidate_count - at) * sizeof *all);
        c->candidate_count++;
    }
    all[at] = *new;
    all[at].key = room;
    if (room.cap > KEPT_KEY) buf_done(&all[at].key);
    buf_clear(&all[at].key);
    buf_append_str(&all[at].key, key);
}

static bool look_at(void *context, str key, str value)
{
    struct looking *l = context;
    struct kv_cache *c = l->kv->cache;
    struct kv_row row;

    if (l->skip) return l->skip--, true;
    if (!head_decode(value, &row)) {
        l->is_corrupt = true;
        return false;
    }
    if (cache_is_volatile(c->set.policy) && !row.head.expire_us) return ++l->seen < ROWS_MAX;
    if (is_pinned_window(c, l->db, key, &row.head)) return ++l->seen < ROWS_MAX;
    u64 hash = kv_use_hash(l->db, key);
    if (!c->under_way[hash % UNDER_WAY]) {
        struct candidate new = {.hash = hash, .mod_ver = row.head.mod_ver, .db = l->db};
        new.score = score_of(l, hash, &row.head);
        new.bytes = kv_row_bytes(key, &row);
        add_candidate(c, &new, key);
    }
    return --l->wanted && ++l->seen < ROWS_MAX;
}

/* Neighbours in the order of hashes have nothing to do with each other. Those in the order of keys
 * may, but there is no cheaper way to more of them. */
static err look_around(struct kv *kv, u64 now_us, const struct draw *from)
{
    struct kv_cache *c = kv->cache;
    const struct kv_db *d = &kv->dbs[from->db];
    struct looking l = {.kv = kv, .now_us = now_us, .wanted = c->set.samples, .db = from->db};
    u64 next, slot = (u64)(kv->span.slot_first + from->at) << 48,
              behind = prng_next(&c->chance) >> 16;
    err e;

    if (d->pieces) {
        struct buf go_on = {0};
        bool more;
        u32 rows = d->pieces[from->at].keys;
        if (!cache_is_volatile(c->set.policy)) l.skip = (u32)prng_below(&c->chance, rows);
        e = kv_scan_range(kv, from->db, pieces_start(kv, d, from->at), STR(""), ROWS_MAX, look_at,
                          &l, &go_on, &more);
        buf_done(&go_on);
    } else {
        e = kv_scan_db(kv, from->db, slot | behind, ROWS_MAX, look_at, &l, &next);
        /* Behind the last one it goes on at the first. */
        if (!e && !l.is_corrupt && l.wanted == c->set.samples)
            e = kv_scan_db(kv, from->db, slot, ROWS_MAX, look_at, &l, &next);
    }
    return l.is_corrupt ? ERR_CORRUPT : e;
}

/* A candidate may be older than a split. The store would cache the other partition's row, and after a
 * merge that copy would hide later changes. */
static bool is_spared(struct kv *kv, u64 now_us, const struct candidate *c)
{
    struct view v;

    if (kv->has_subjects && c->db == SUBJECT_DB) return true;
    if (!kv->origin) return false;
    if (!kv_has_key(kv, buf_str(&c->key))) return true;
    view_begin_read(&v, kv, now_us, 0);
    bool pins = origin_pins(&v, c->db, buf_str(&c->key));
    view_end(&v);
    return pins;
}

/* The worst one that was not used since. False: there is none at hand. */
static bool take_worst(struct kv *kv, u64 now_us, struct candidate *out)
{
    struct kv_cache *c = kv->cache;

    while (c->candidate_count) {
        *out = c->candidates[--c->candidate_count];
        bool used = cache_minds_uses(c->set.policy) &&
                    ages_score(&c->ages, out->hash, now_us) < out->score;
        if (!used && !c->under_way[out->hash % UNDER_WAY] && !is_spared(kv, now_us, out))
            return true;
    }
    return false;
}

/* ---- an EVICT entry ---- */

static void name_victim(struct kv_cache *c, const struct candidate *v, struct buf *body,
                        struct victims *found)
{
    buf_append_u8(body, v->db);
    buf_append_u64(body, v->mod_ver);
    buf_append_u32(body, (u32)v->key.len);
    buf_append_str(body, buf_str(&v->key));
    c->under_way[v->hash % UNDER_WAY]++;
    c->under_way_count++;
    if (cache_minds_uses(c->set.policy))
        c->news.score = c->news.score ? (7 * c->news.score + v->score) / 8 : u64_max(v->score, 1);
    found->bytes += v->bytes;
    found->count++;
}

/* The latest reads that others should know of, in measure. */
static void tell_uses(struct kv_cache *c, u32 victims, struct buf *body)
{
    u32 most = 4 * victims + TOLD_MORE, count = c->news.count < most ? c->news.count : most;

    buf_append_u32(body, count);
    for (; count; count--) {
        u64 hash = c->news.hashes[--c->news.count];
        buf_append_u64(body, hash);
        buf_append_u32(body, ages_tell(&c->ages, hash));
    }
}

err kv_find_victims(struct kv *kv, u64 now_us, const struct victims *wanted, bool is_first,
                    struct buf *body, struct victims *found)
{
    struct kv_cache *c = kv->cache;
    size_t count_at = body->len;
    struct draw from;
    struct candidate worst;

    *found = (struct victims){0};
    if (is_first && c->under_way_count) { /* those of an earlier leader, or of before a snapshot */
        memset(c->under_way, 0, sizeof c->under_way);
        c->under_way_count = 0;
    }
    buf_append_u32(body, 0);
    for (u32 tries = 0;
         found->count < wanted->count && found->bytes < wanted->bytes && tries < TRIES;) {
        if (kv->is_mirror) break; /* it would ignore the entry */
        if (!draw_place(kv, cache_is_volatile(c->set.policy), &from)) break;
        err e = look_around(kv, now_us, &from);
        if (e) return e;
        bool any = take_worst(kv, now_us, &worst);
        tries = any ? 0 : tries + 1;
        if (any) name_victim(c, &worst, body, found);
        if (body->len - count_at > NAMES_MAX) break;
    }
    put_u32(buf_bytes(body) + count_at, found->count);
    tell_uses(c, found->count, body);
    return OK;
}
