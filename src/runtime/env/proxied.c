/* The PROXY protocol on real connections.
 *
 * ENV_ACCEPTED of a connection from a trusted proxy waits for the connection's first bytes, because
 * owners read the peer's address when they accept. The header is optional there: a proxy may share
 * its address with local clients. Any header that this file has not consumed closes its connection,
 * so a client behind an untrusted proxy is never taken for that proxy. */
#include "runtime/env/real.h"

#include "base/mutant.h"
#include "wire/proxy_protocol/header.h"

#include <errno.h>
#include <sys/socket.h>

#define HEADER_WAIT  (3 * NANOS_SEC)
#define LOG_INTERVAL (10 * NANOS_SEC)

enum { SWEEP_MS = 250 };

static int fd_of(struct conn *c)
{
    int fd = -1;

    (void)uv_fileno((uv_handle_t *)&c->tcp, &fd);
    return fd;
}

static bool endpoint_of(struct conn *c, bool is_peer, struct ip_endpoint *out)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } a;
    int bytes = sizeof a;

    if ((is_peer ? uv_tcp_getpeername : uv_tcp_getsockname)(&c->tcp, &a.any, &bytes)) return false;
    if (a.any.sa_family == AF_INET) {
        ip_from_v4((const u8 *)&a.v4.sin_addr, out->address);
        out->port = ntohs(a.v4.sin_port);
    } else if (a.any.sa_family == AF_INET6) {
        memcpy(out->address, &a.v6.sin6_addr, sizeof out->address);
        out->port = ntohs(a.v6.sin6_port);
    }
    return a.any.sa_family == AF_INET || a.any.sa_family == AF_INET6;
}

static void refuse(struct conn *c, const char *reason)
{
    struct proxied *all = &c->env->proxied;
    nanos now = env_mono(&c->env->env);
    struct ip_endpoint peer = {0};
    char name[IP_TEXT_BYTES];

    if (!all->logged_at || now >= all->logged_at + LOG_INTERVAL) {
        all->logged_at = now;
        (void)endpoint_of(c, true, &peer);
        ip_endpoint_print(&peer, name, sizeof name);
        env_log(&c->env->env, LOG_WARN, "a PROXY header was refused from=%s reason=\"%s\"", name,
                reason);
    }
    conn_close(c, ERR_REFUSED);
}

/* ---- accepting ---- */

static void set_low_water(struct conn *c, int bytes)
{
    (void)setsockopt(fd_of(c), SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
}

static void end_wait(struct conn *c)
{
    (void)uv_read_stop((uv_stream_t *)&c->tcp);
    if (c->header.peeked) set_low_water(c, 1);
    list_remove(&c->ready);
    list_push(&c->env->arrived, &c->ready);
}

static void refuse_waiting(struct conn *c, const char *reason)
{
    list_remove(&c->ready);
    refuse(c, reason);
}

static bool is_loopback(const u8 address[16])
{
    static const u8 v6[16] = {[15] = 1};

    return ip_is_v4(address) ? address[12] == 127 : mem_equal(address, v6, sizeof v6);
}

/* A loopback client of a proxy on another host is on that host, so it keeps the proxy's address. */
static void take_client(struct conn *c, const struct ip_endpoint *source)
{
    c->header.has_client = true;
    if (!is_loopback(source->address) || is_loopback(c->header.client.address))
        c->header.client = *source;
}

/* Without a buffer, libuv reports that the socket is readable and reads nothing. */
static void offer_no_room(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    (void)handle, (void)suggested;
    *out = uv_buf_init(NULL, 0);
}

/* Only the header leaves the socket. A partial one stays there, and the low-water mark keeps the
 * socket quiet until more bytes arrive or the connection ends. */
static void on_readable(uv_stream_t *handle, ssize_t status, const uv_buf_t *room)
{
    struct conn *c = handle->data;
    u8 bytes[PROXY_HEADER_BYTES_MAX];

    (void)status, (void)room;
    ssize_t got = recv(fd_of(c), bytes, sizeof bytes, MSG_PEEK | MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got <= c->header.peeked) {
        end_wait(c);
        return;
    }
    struct proxy_header h = proxy_header_parse(str_from(bytes, (size_t)got));
    if (h.status == PROXY_HEADER_UNDECIDED || h.status == PROXY_HEADER_INCOMPLETE) {
        c->header.peeked = (u16)got;
        set_low_water(c, (int)got + 1);
    } else if (h.status == PROXY_HEADER_INVALID ||
               (h.bytes && recv(fd_of(c), bytes, h.bytes, MSG_DONTWAIT) != (ssize_t)h.bytes)) {
        refuse_waiting(c, "the header must have version 2 and name a TCP client");
    } else {
        if (h.status == PROXY_HEADER_CLIENT) take_client(c, &h.source);
        end_wait(c);
    }
}

/* A silent connection goes on under its own address. A header that comes later closes it, except
 * on a raw listener. */
static void on_sweep(uv_timer_t *timer)
{
    struct real_env *r = timer->data;
    nanos now = env_mono(&r->env);

    for (struct list *at; (at = list_first(&r->proxied.waiting));) {
        struct conn *c = CONTAINER_OF(at, struct conn, ready);
        if (now < c->header.deadline) return;
        end_wait(c);
    }
    uv_timer_stop(timer);
}

/* Also records both endpoints for proxied_dial, because a socket has no peer after a reset. */
bool proxied_awaits_header(struct conn *c, const struct listener *l)
{
    struct proxied *all = &c->env->proxied;

    if (l->is_for_nodes || !endpoint_of(c, true, &c->header.client)) return false;
    (void)endpoint_of(c, false, &c->header.destination);
    if (!all->trusted.count) return false;
    if (!ip_networks_contain(&all->trusted, c->header.client.address) &&
        !MUTANT(untrusted_proxy_header_believed))
        return false;
    if (uv_read_start((uv_stream_t *)&c->tcp, offer_no_room, on_readable)) return false;
    c->header.deadline = env_mono(&c->env->env) + HEADER_WAIT;
    list_push(&all->waiting, &c->ready);
    if (!uv_is_active((uv_handle_t *)&all->sweep))
        uv_timer_start(&all->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
    return true;
}

bool proxied_admits_first_bytes(struct conn *c)
{
    enum proxy_header_status status = proxy_header_parse(buf_str(&c->stream->in)).status;

    if (status == PROXY_HEADER_ABSENT) return true;
    if (status == PROXY_HEADER_UNDECIDED) return false;
    buf_clear(&c->stream->in);
    refuse(c, "the sender is not in --trusted-proxies, or the header is late or repeated");
    return false;
}

void proxied_init(struct real_env *r)
{
    list_init(&r->proxied.waiting);
    uv_timer_init(&r->loop, &r->proxied.sweep);
    r->proxied.sweep.data = r;
}

/* ---- to another reactor ---- */

#define WITH_CLIENT ((u64)1 << 62) /* marks a pointer to struct moved */

struct moved {
    u64 socket;
    struct ip_endpoint client;
};

u64 proxied_detach(const struct conn *c, u64 socket)
{
    if (!c->header.has_client) return socket;
    return (uintptr_t)mem_copy_of(&(struct moved){socket, c->header.client}, sizeof(struct moved)) |
           WITH_CLIENT;
}

u64 proxied_attach(struct conn *c, u64 moved)
{
    if (!(moved & WITH_CLIENT)) return moved;
    struct moved *m = (struct moved *)(uintptr_t)(moved & ~WITH_CLIENT);
    u64 socket = m->socket;
    c->header.has_client = true;
    c->header.client = m->client;
    mem_free(m);
    return socket;
}

/* ---- dialling ---- */

void proxied_dial(struct env *env, const char *host, u16 port, struct stream *client,
                  struct stream *s)
{
    struct conn *from = client->impl;

    tcp_dial(env, host, port, s);
    struct conn *c = s->impl;
    c->header.is_due = from && from->header.destination.port;
    if (!c->header.is_due) {
        conn_close(c, ERR_CLOSED); /* without a header, the client would count as this process */
        return;
    }
    c->header.client = from->header.client;
    c->header.destination = from->header.destination;
}

bool proxied_send_header(struct conn *c)
{
    struct buf header = {0};

    if (!c->header.is_due) return true;
    proxy_header_write(&c->header.client, &c->header.destination, &header);
    uv_buf_t bytes = uv_buf_init((char *)buf_bytes(&header), (u32)header.len);
    bool is_sent = uv_try_write((uv_stream_t *)&c->tcp, &bytes, 1) == (int)header.len;
    buf_done(&header);
    if (!is_sent) conn_close(c, ERR_CLOSED); /* a new socket has room, so it was reset */
    return is_sent;
}
