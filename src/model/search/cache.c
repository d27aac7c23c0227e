/* See cache.h. */
#include "model/search/cache.h"

#include "base/hash.h"
#include "base/mutant.h"

#define SHARE_BYTES_MAX (SEARCH_CACHE_BYTES / 4)

struct cached {
    struct hash_link link;
    struct list by_use;
    u64 until_us;
    size_t request_len, share_len;
    u8 bytes[];
};

static size_t bytes_of(const struct cached *x) { return sizeof *x + x->request_len + x->share_len; }

static void drop(struct search_cache *c, struct cached *x)
{
    hash_table_remove(&c->by_request, &x->link);
    list_remove(&x->by_use);
    c->bytes -= bytes_of(x);
    mem_free(x);
}

void search_cache_init(struct search_cache *c)
{
    *c = (struct search_cache){0};
    list_init(&c->shares);
}

void search_cache_clear(struct search_cache *c)
{
    c->version++;
    if (LIKELY(!c->by_request.cap)) return;
    LIST_EACH_SAFE(at, &c->shares) mem_free(CONTAINER_OF(at, struct cached, by_use));
    list_init(&c->shares);
    hash_table_done(&c->by_request);
    c->by_request = (struct hash_table){0};
    c->bytes = 0;
}

static struct cached *find(const struct search_cache *c, str request)
{
    for (struct hash_link *l = hash_table_find(&c->by_request, hash64(request.at, request.len)); l;
         l = hash_table_next(l)) {
        struct cached *x = CONTAINER_OF(l, struct cached, link);
        if (str_equal(str_from(x->bytes, x->request_len), request)) return x;
    }
    return NULL;
}

bool search_cache_find(struct search_cache *c, str request, u64 now_us, str *share)
{
    struct cached *x = find(c, request);

    if (!x || (now_us >= x->until_us && !MUTANT(query_cache_outlives_expiry))) return false;
    list_remove(&x->by_use);
    list_push(&c->shares, &x->by_use);
    c->hits++;
    *share = str_from(x->bytes + x->request_len, x->share_len);
    return true;
}

void search_cache_put(struct search_cache *c, u64 version, str request, str share, u64 until_us)
{
    if (version != c->version || request.len + share.len > SHARE_BYTES_MAX) return;
    struct cached *old = find(c, request), *x = mem_alloc(sizeof *x + request.len + share.len);
    if (old) drop(c, old);
    *x = (struct cached){.until_us = until_us, .request_len = request.len, .share_len = share.len};
    mem_copy(x->bytes, request.at, request.len);
    mem_copy(x->bytes + request.len, share.at, share.len);
    c->bytes += bytes_of(x);
    LIST_EACH_SAFE(at, &c->shares)
    {
        if (c->bytes <= SEARCH_CACHE_BYTES) break;
        drop(c, CONTAINER_OF(at, struct cached, by_use));
    }
    hash_table_add(&c->by_request, &x->link, hash64(request.at, request.len));
    list_push(&c->shares, &x->by_use);
}
