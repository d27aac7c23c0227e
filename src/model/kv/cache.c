/* A keyspace as a cache: its settings, uses of its keys, and EVICT entries. */
#include "model/kv/cache.h"

#include "base/mutant.h"
#include "model/kv/images.h"
#include "model/kv/origin.h"
#include "model/kv/subject.h"
#include "model/txn/prepared.h"
#include "replica/machine/feed.h"

static struct ages *ages_of(const struct kv *kv)
{
    return kv->cache && cache_minds_uses(kv->cache->set.policy) ? &kv->cache->ages : NULL;
}

static void forget_candidates(struct kv_cache *c)
{
    for (u32 i = 0; i < CANDIDATES_MAX; i++) buf_done(&c->candidates[i].key);
    c->candidate_count = 0;
}

void kv_cache_free(struct kv *kv)
{
    if (!kv->cache) return;
    forget_candidates(kv->cache);
    ages_done(&kv->cache->ages);
    buf_done(&kv->cache->pinned_windows);
    mem_free(kv->cache);
    kv->cache = NULL;
}

void kv_set_cache(struct kv *kv, const struct cache *set, u64 now_us)
{
    if (!set->bytes_max && set->policy == CACHE_NOEVICTION) {
        kv_cache_free(kv);
        return;
    }
    if (!kv->cache) {
        kv->cache = mem_zalloc(sizeof *kv->cache);
        prng_init(&kv->cache->chance, now_us, 2);
    }
    struct kv_cache *c = kv->cache;
    bool minds = cache_minds_uses(set->policy), counts = cache_counts_uses(set->policy);
    if (!minds) ages_done(&c->ages);
    if (minds && (!c->ages.began_us || c->ages.counts != counts))
        ages_begin(&c->ages, counts, u64_max(now_us, 1));
    if (set->policy != c->set.policy) {
        forget_candidates(c);
        c->news.count = 0;
        c->news.score = 0;
    }
    c->set = *set;
}

const struct cache *kv_cache_settings(const struct kv *kv)
{
    return kv->cache ? &kv->cache->set : NULL;
}

/* ---- uses ---- */

/* A leader that drops keys tells others of reads, of which they hear nothing
 * else: but only where a key would come to look to them like one that goes soon. */
static void note_read(struct kv_cache *c, u64 hash, u64 now_us, u64 keys)
{
    u32 before = ages_tell(&c->ages, hash);

    ages_touch(&c->ages, hash, now_us, keys);
    if (c->news.score && c->news.count < NEWS_MAX &&
        ages_is_news(&c->ages, before, ages_tell(&c->ages, hash), c->news.score))
        c->news.hashes[c->news.count++] = hash;
}

void kv_note_use(struct view *v, u8 db, str key, bool is_new)
{
    struct ages *a = ages_of(v->kv);
    u64 hash = kv_use_hash(db, key), keys = kv_key_count(v->kv);

    if (!a || (v->last_use == hash && !is_new)) return;
    v->last_use = hash;
    if (is_new)
        ages_create(a, hash, v->now_us, keys);
    else if (v->applying)
        ages_touch(a, hash, v->now_us, keys);
    else
        note_read(v->kv->cache, hash, v->now_us, keys);
}

void kv_set_use(struct view *v, u8 db, str key, u64 idle_us, u8 count)
{
    struct ages *a = ages_of(v->kv);
    u64 used_us = v->now_us - u64_min(idle_us, v->now_us);

    if (a) ages_set(a, kv_use_hash(db, key), used_us, count, v->now_us, kv_key_count(v->kv));
}

bool kv_idle_us(struct view *v, u8 db, str key, u64 *out)
{
    struct ages *a = ages_of(v->kv);

    if (!a || a->counts) return false;
    *out = ages_idle_us(a, kv_use_hash(db, key), v->now_us);
    return true;
}

bool kv_use_count(struct view *v, u8 db, str key, u8 *out)
{
    struct ages *a = ages_of(v->kv);

    if (!a || !a->counts) return false;
    *out = ages_count(a, kv_use_hash(db, key), v->now_us);
    return true;
}

/* ---- an EVICT entry ----
 *
 * count:u32 | count * (db:u8 | mod_ver:u64 | len:u32 | key) | uses:u32 | uses * (hash:u64 | known:u32) */

static void is_gone(struct kv *kv, u64 hash)
{
    struct kv_cache *c = kv->cache;
    u8 *named = c ? &c->under_way[hash % UNDER_WAY] : NULL;

    if (!named || !*named) return;
    --*named;
    c->under_way_count--;
}

/* Who changed the key since the leader chose it wants to keep it. */
static void evict(struct view *v, u8 db, str key, u64 mod_ver)
{
    struct kv_row row;

    if (!kv_has_key(v->kv, key) || kv_lock_holder(v->kv->txns, key, true)) return;
    if (v->kv->is_mirror) return;
    if (v->kv->has_subjects && db == SUBJECT_DB) return;
    if (v->kv->origin && origin_pins(v, db, key)) return;
    if (!view_find(v, db, key, &row)) return;
    if (row.head.mod_ver != mod_ver && !MUTANT(evicted_though_changed)) return;
    /* The mistake of asking what only this replica knows. */
    if (MUTANT(eviction_minds_own_reads) && v->kv->cache && v->kv->cache->news.score) return;
    if (origin_reserves(v->kv, db)) {
        origin_remove_row(v, db, key);
        return;
    }
    if (v->kv->images) v->kv->images->event = "evicted";
    view_remove(v, db, key, &row);
    v->kv->counts.evicted++;
    view_tell_gone(v, FEED_EVICTED, db, key);
}

static void hear_uses(struct view *v, struct reader *r)
{
    struct ages *a = ages_of(v->kv);
    u64 keys = kv_key_count(v->kv);

    for (u32 count = reader_u32(r); count && !r->bad; count--) {
        u64 hash = reader_u64(r);
        u32 known = reader_u32(r);
        if (a && !r->bad) ages_hear(a, hash, known, v->now_us, keys);
    }
}

err view_evict(struct view *v, str body)
{
    struct reader r = reader_of(body);

    for (u32 count = reader_u32(&r); count; count--) {
        u8 db = reader_u8(&r);
        u64 mod_ver = reader_u64(&r);
        str key = reader_str(&r, reader_u32(&r));
        if (r.bad || db >= KV_DATABASES) return ERR_MALFORMED;
        is_gone(v->kv, kv_use_hash(db, key));
        evict(v, db, key, mod_ver);
    }
    hear_uses(v, &r);
    if (r.bad || reader_left(&r)) return ERR_MALFORMED;
    return v->failed;
}
