#include "frontend/proxy/pool.h"

#include "base/hash.h"

enum { EJECTED_RANK = 1000 };

void backend_release(struct backend *b)
{
    if (--b->refs == 0) mem_free(b);
}

static struct backend *backend_new(const struct instance *i)
{
    struct backend *b = mem_zalloc(sizeof *b);
    bool is_address = address_parse(str_of(i->address), b->host, &b->port);

    assert(is_address);
    b->target.id = hash64(i->address, strlen(i->address));
    b->refs = 1;
    list_init(&b->idle);
    return b;
}

static void remove_backend(struct backend *b, nanos now)
{
    b->removed_at = u64_max(now, 1);
    backend_release(b);
}

/* A node's listener may also be registered under another name. */
static bool is_node_address(const struct services *all, const char *address)
{
    for (u32 i = 0; i < all->count; i++)
        if (service_is_of_nodes(str_of(all->all[i].name)) && service_find(&all->all[i], address))
            return true;
    return false;
}

void pool_update(struct pool *p, const struct services *all, const char *datacentre, nanos now)
{
    const struct service *s = services_find(all, str_of(p->route->service));
    const struct service *outdated = services_find(all, STR(OUTDATED_SERVICE));
    u32 count = s ? s->count : 0, old = 0;
    struct backend **backends = mem_zalloc_array(count + 1, sizeof *backends);

    for (u32 k = 0; k < count; k++) {
        const struct instance *i = &s->instances[k];
        while (old < p->count && strcmp(p->backends[old]->instance.address, i->address) < 0)
            remove_backend(p->backends[old++], now);
        bool stays = old < p->count && !strcmp(p->backends[old]->instance.address, i->address);
        struct backend *b = backends[k] = stays ? p->backends[old++] : backend_new(i);
        b->instance = *i;
        b->target.weight = i->weight;
        b->is_node = b->is_node || is_node_address(all, i->address);
        b->is_outdated = outdated && service_find(outdated, i->address);
        b->is_local = !datacentre[0] || !strcmp(datacentre, i->datacentre);
    }
    while (old < p->count) remove_backend(p->backends[old++], now);
    mem_free(p->backends);
    p->backends = backends;
    p->count = count;
    p->candidates = mem_resize_array(p->candidates, count + 1, sizeof *p->candidates);
}

void pool_done(struct pool *p)
{
    for (u32 i = 0; i < p->count; i++) backend_release(p->backends[i]);
    mem_free(p->backends);
    mem_free(p->candidates);
    mem_free(p->route);
}

static bool is_ejected(const struct backend *b, nanos now)
{
    struct breaker copy = b->breaker;

    return !breaker_lets(&copy, now);
}

/* Lower is better. */
static u32 rank_of(const struct backend *b, const struct pool_request *r)
{
    u32 rank = (b->instance.is_draining ? 2U : 0) + !b->is_local;

    for (u32 i = 0; i < r->tried_count; i++) rank += r->tried[i] == b->target.id ? 4 : 0;
    return rank;
}

struct backend *pool_choose(struct pool *p, const struct pool_request *r, nanos now)
{
    u32 best = UINT32_MAX, count = 0;

    for (u32 i = 0; i < p->count; i++) {
        struct backend *b = p->backends[i];
        u32 rank = rank_of(b, r) + (is_ejected(b, now) ? EJECTED_RANK : 0);
        if (rank > best || b->is_outdated || (rank >= EJECTED_RANK && !b->is_last_resort)) continue;
        if (rank < best) count = 0;
        best = rank;
        p->candidates[count++] = &b->target;
    }
    if (!count) return NULL;
    u32 chosen = balance_select(p->route->rule, p->candidates, count, r->key, now);
    struct backend *b = CONTAINER_OF(p->candidates[chosen], struct backend, target);
    (void)breaker_lets(&b->breaker, now);
    return b;
}
