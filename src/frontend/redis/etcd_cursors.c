/* See etcd_cursors.h. Cursors are consecutive numbers from a random start. */
#include "frontend/redis/etcd_cursors.h"

#include "frontend/redis/dispatch.h"

#define CURSORS_MAX      4096
#define CURSOR_BYTES_MAX (8 * MIB)

struct etcd_cursors {
    u64 oldest, next;
    size_t bytes;
    struct cursor {
        u32 keyspace;
        str key; /* owned */
    } ring[CURSORS_MAX];
};

static void drop_oldest_cursor(struct etcd_cursors *all)
{
    struct cursor *oldest = &all->ring[all->oldest++ % CURSORS_MAX];

    all->bytes -= oldest->key.len;
    str_free(&oldest->key);
}

u64 redis_etcd_cursor_add(struct redis_door *d, u32 keyspace, str key)
{
    if (!d->etcd_cursors) {
        d->etcd_cursors = mem_zalloc(sizeof *d->etcd_cursors);
        /* Below 2^53, for clients that count in doubles. */
        d->etcd_cursors->oldest = d->etcd_cursors->next = (env_random(d->env) >> 12) + 1;
    }
    struct etcd_cursors *all = d->etcd_cursors;
    while (all->oldest < all->next &&
           (all->next - all->oldest == CURSORS_MAX || all->bytes + key.len > CURSOR_BYTES_MAX))
        drop_oldest_cursor(all);
    all->ring[all->next % CURSORS_MAX] = (struct cursor){keyspace, str_copy(key)};
    all->bytes += key.len;
    return all->next++;
}

str redis_etcd_cursor_find(const struct client *c, u64 number)
{
    const struct etcd_cursors *all = c->door->etcd_cursors;

    if (!all || number < all->oldest || number >= all->next) return (str){0};
    const struct cursor *cursor = &all->ring[number % CURSORS_MAX];
    return cursor->keyspace == c->keyspace->id ? cursor->key : (str){0};
}

void redis_etcd_cursors_free(struct etcd_cursors *cursors)
{
    while (cursors && cursors->oldest < cursors->next) drop_oldest_cursor(cursors);
    mem_free(cursors);
}
