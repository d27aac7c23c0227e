/* Host names are resolved by getaddrinfo, which blocks and cannot be cancelled. Each name has its own
 * thread, so a slow name delays neither other names nor the end of the process. Connections to one
 * name share a lookup. */
#include "runtime/env/real.h"

#include "base/mem.h"

#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>

enum { LOOKUPS_MAX = 1024, ADDRESSES_MAX = 8 /* of each family */, STACK_BYTES = MIB };

struct lookup {
    struct list link;    /* in real_env.lookups */
    struct list waiters; /* conn.in_lookup */
    uv_async_t done;
    atomic_uint refs; /* of the loop and of the thread */

    pthread_mutex_t lock;
    bool is_closed;       /* the thread must not use `done` */
    struct buf addresses; /* struct sockaddr_storage */
    char host[];
};

static void release(struct lookup *l)
{
    if (atomic_fetch_sub(&l->refs, 1) > 1) return;
    pthread_mutex_destroy(&l->lock);
    buf_done(&l->addresses);
    mem_free(l);
}

static void add_addresses(const struct addrinfo *a, int family, struct buf *out)
{
    for (u32 count = 0; a && count < ADDRESSES_MAX; a = a->ai_next) {
        struct sockaddr_storage address = {0};
        if (a->ai_family != family) continue;
        mem_copy(&address, a->ai_addr, a->ai_addrlen);
        buf_append(out, &address, sizeof address);
        count++;
    }
}

/* IPv4 comes first, as for a listener (tcp_address). */
static void *resolve(void *lookup)
{
    struct lookup *l = lookup;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;

    if (getaddrinfo(l->host, NULL, &hints, &found)) found = NULL;
    pthread_mutex_lock(&l->lock);
    add_addresses(found, AF_INET, &l->addresses);
    add_addresses(found, AF_INET6, &l->addresses);
    if (!l->is_closed) uv_async_send(&l->done);
    pthread_mutex_unlock(&l->lock);
    if (found) freeaddrinfo(found);
    release(l);
    return NULL;
}

static void on_closed(uv_handle_t *done) { release(done->data); }

static void close_lookup(struct lookup *l)
{
    pthread_mutex_lock(&l->lock);
    l->is_closed = true;
    pthread_mutex_unlock(&l->lock);
    list_remove(&l->link);
    uv_close((uv_handle_t *)&l->done, on_closed);
}

static void on_done(uv_async_t *done)
{
    struct lookup *l = done->data;

    close_lookup(l);
    for (struct list *at; (at = list_first(&l->waiters));) {
        struct conn *c = CONTAINER_OF(at, struct conn, in_lookup);
        list_remove(at);
        buf_append_str(&c->addresses, buf_str(&l->addresses));
        /* Only the last attempt has no short timeout, and the first address may just be slow. */
        if (l->addresses.len > sizeof(struct sockaddr_storage))
            buf_append(&c->addresses, buf_bytes(&l->addresses), sizeof(struct sockaddr_storage));
        tcp_dial_next(c);
    }
}

static bool start_thread(struct lookup *l)
{
    pthread_attr_t attributes;
    pthread_t thread;

    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    bool has_started = !pthread_create(&thread, &attributes, resolve, l);
    pthread_attr_destroy(&attributes);
    return has_started;
}

/* NULL: there are too many lookups or threads. */
static struct lookup *find_or_start(struct real_env *r, const char *host)
{
    u32 count = 0;

    LIST_EACH(at, &r->lookups)
    {
        struct lookup *l = CONTAINER_OF(at, struct lookup, link);
        if (!strcmp(l->host, host)) return l;
        if (++count == LOOKUPS_MAX) return NULL;
    }
    struct lookup *l = mem_zalloc(sizeof *l + strlen(host) + 1);
    mem_copy(l->host, host, strlen(host));
    list_init(&l->waiters);
    list_push(&r->lookups, &l->link);
    pthread_mutex_init(&l->lock, NULL);
    uv_async_init(&r->loop, &l->done, on_done);
    l->done.data = l;
    l->refs = 2;
    if (start_thread(l)) return l;
    l->refs = 1;
    close_lookup(l);
    return NULL;
}

void resolver_begin(struct conn *c, const char *host)
{
    struct lookup *l = find_or_start(c->env, host);

    if (l)
        list_push(&l->waiters, &c->in_lookup);
    else
        conn_close(c, ERR_FULL);
}

void resolver_close_all(struct real_env *r)
{
    LIST_EACH_SAFE(at, &r->lookups) close_lookup(CONTAINER_OF(at, struct lookup, link));
}
