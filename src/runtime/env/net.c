/* Listening, accepting and dialling. Accepted connections wait as ENV_ACCEPTED until the node takes
 * or refuses them; a host name is resolved off the loop. */
#include "runtime/env/real.h"

#include "base/assert.h"
#include "base/mem.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { BACKLOG = 1024, ACCEPTS_MAX = 1024 /* in a row */, ACCEPT_AGAIN_MS = 100 };

/* A numeric address, or the name's; IPv4 first, because that is what `localhost` means to most. */
err tcp_address(const char *host, u16 port, struct sockaddr_storage *out)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *found, *best;
    char service[8];

    snprintf(service, sizeof service, "%u", port);
    if (getaddrinfo(host, service, &hints, &found)) return ERR_NOT_FOUND;
    best = found;
    for (struct addrinfo *a = found; a; a = a->ai_next) {
        if (a->ai_family != AF_INET) continue;
        best = a;
        break;
    }
    mem_copy(out, best->ai_addr, best->ai_addrlen);
    freeaddrinfo(found);
    return OK;
}

static bool address_is_numeric(const char *host, u16 port, struct sockaddr_storage *out)
{
    return uv_ip4_addr(host, port, (struct sockaddr_in *)(void *)out) == 0 ||
           uv_ip6_addr(host, port, (struct sockaddr_in6 *)(void *)out) == 0;
}

static u16 bound_port(int fd)
{
    struct sockaddr_storage address;
    socklen_t bytes = sizeof address;

    if (getsockname(fd, (struct sockaddr *)&address, &bytes)) return 0;
    if (address.ss_family == AF_INET6)
        return ntohs(((const struct sockaddr_in6 *)(const void *)&address)->sin6_port);
    return ntohs(((const struct sockaddr_in *)(const void *)&address)->sin_port);
}

/* --- listening ---
 *
 * Connections are accepted here and not by libuv, which closes them without a word when no descriptor is left, or tries for ever. */

static void refuse_now(int fd, const char *text)
{
    if (text) {
        ssize_t sent = send(fd, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT);
        (void)sent; /* it may have hung up */
        conn_discard_unread(fd);
    }
    close(fd);
}

static struct conn *arrived(struct listening *l, int fd) /* NULL: it did not */
{
    struct real_env *r = l->env;
    struct conn *c = conn_new(r);

    int status = uv_tcp_open(&c->tcp, fd);
    if (status < 0) {
        close(fd);
        conn_close(c, err_from_uv(status));
        return NULL;
    }
    c->state = CONN_ARRIVED;
    c->listening = l;
    if (l->path.len) {
        c->stands_for = mem_zalloc(sizeof *c->stands_for);
        snprintf(c->stands_for->name, sizeof c->stands_for->name, "127.0.0.1:0");
    }
    if (!proxied_awaits_header(c, l->listener)) list_push(&r->arrived, &c->ready);
    return c;
}

static bool hears_plain(const struct listening *l)
{
    return l->path.len || l->listener->is_raw || secure_hears_plain(l->env, l->listener);
}

static void on_arrival(uv_poll_t *poll, int status, int events);

static void on_again(uv_timer_t *again)
{
    struct listening *l = again->data;
    uv_poll_start(&l->poll, UV_READABLE, on_arrival);
}

/* Those who come wait in the kernel meanwhile. */
static void rest(struct listening *l)
{
    descriptors_ran_out(l->env);
    uv_poll_stop(&l->poll);
    uv_timer_start(&l->again, on_again, ACCEPT_AGAIN_MS, 0);
}

static void on_arrival(uv_poll_t *poll, int status, int events)
{
    struct listening *l = poll->data;

    (void)status, (void)events;
    for (u32 i = 0; i < ACCEPTS_MAX; i++) {
        int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            if (descriptors_allow(l->env, l->listener->is_for_nodes))
                arrived(l, fd);
            else
                refuse_now(fd, hears_plain(l) ? l->listener->refusal : NULL);
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            rest(l);
            return;
        } else if (errno != ECONNABORTED && errno != EINTR && errno != EPROTO) {
            return; /* no more have come */
        }
    }
}

static void on_unlistened(uv_handle_t *handle)
{
    struct listening *l = handle->data;
    if (++l->closed == 2) mem_free(l);
}

static err bind_and_listen(int fd, const struct sockaddr_storage *address)
{
    socklen_t bytes = address->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    int on = 1;

    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) || bind(fd, (const struct sockaddr *)address, bytes) ||
        listen(fd, BACKLOG))
        return err_from_uv(-errno);
    return OK;
}

static struct listening *listening_new(struct real_env *r, int fd, struct listener *l)
{
    struct listening *impl = mem_zalloc(sizeof *impl);

    *impl = (struct listening){.env = r, .listener = l, .fd = fd};
    uv_poll_init(&r->loop, &impl->poll, fd);
    uv_timer_init(&r->loop, &impl->again);
    impl->poll.data = impl->again.data = impl;
    uv_poll_start(&impl->poll, UV_READABLE, on_arrival);
    list_push(&r->listening, &impl->all);
    l->impl = impl;
    return impl;
}

err tcp_listen(struct env *env, const char *host, u16 port, struct listener *l)
{
    struct real_env *r = real_of(env);
    struct sockaddr_storage address;

    assert(!l->impl);
    err e = tcp_address(host, port, &address);
    if (e) return e;
    int fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return err_from_uv(-errno);
    e = bind_and_listen(fd, &address);
    if (e) {
        if (e != ERR_ADDRESS_IN_USE)
            env_log(env, LOG_ERROR, "listen failed host=%s port=%u reason=\"%s\"", host, port, err_text(e));
        close(fd);
        return e;
    }

    listening_new(r, fd, l);
    l->port = bound_port(fd);
    return OK;
}

/* A killed process leaves its socket's file. Any other file at the path stays, and bind fails. */
static void remove_stale_socket(const struct sockaddr_un *address)
{
    struct stat status;

    if (lstat(address->sun_path, &status) || !S_ISSOCK(status.st_mode)) return;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return;
    if (connect(fd, (const struct sockaddr *)address, sizeof *address) && errno == ECONNREFUSED)
        unlink(address->sun_path);
    close(fd);
}

err unix_listen(struct env *env, const char *path, u32 mode, struct listener *l)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t bytes = strlen(path) + 1;

    assert(!l->impl);
    if (bytes > sizeof address.sun_path) return ERR_TOO_BIG;
    mem_copy(address.sun_path, path, bytes);
    remove_stale_socket(&address);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return err_from_uv(-errno);
    bool is_bound = bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
    /* No client can connect before listen, so none meets other permissions. */
    if (!is_bound || chmod(path, mode) || listen(fd, BACKLOG)) {
        err e = err_from_uv(-errno);
        if (is_bound) unlink(path);
        close(fd);
        return e;
    }
    listening_new(real_of(env), fd, l)->path = str_copy(str_from(path, bytes));
    return OK;
}

static void close_unaccepted(struct list *conns, const struct listening *l)
{
    LIST_EACH_SAFE(at, conns)
    {
        struct conn *c = CONTAINER_OF(at, struct conn, ready);
        if (c->listening != l) continue;
        list_remove(&c->ready);
        conn_close(c, ERR_CANCELLED);
    }
}

static void listening_close(struct listening *l)
{
    close_unaccepted(&l->env->arrived, l);
    close_unaccepted(&l->env->proxied.waiting, l);
    if (l->path.len) unlink((const char *)l->path.at);
    str_free(&l->path);
    l->listener = NULL;
    list_remove(&l->all);
    uv_close((uv_handle_t *)&l->again, on_unlistened);
    uv_close((uv_handle_t *)&l->poll, on_unlistened);
    close(l->fd);
}

void tcp_unlisten(struct env *env, struct listener *l)
{
    (void)env;
    if (!l->impl) return;
    listening_close(l->impl);
    l->impl = NULL;
}

void tcp_close_all(struct real_env *r)
{
    LIST_EACH_SAFE(at, &r->listening) listening_close(CONTAINER_OF(at, struct listening, all));
}

bool tcp_next_event(struct real_env *r, struct env_event *out)
{
    struct list *at = list_first(&r->arrived);

    if (!at) return false;
    struct conn *c = CONTAINER_OF(at, struct conn, ready);
    list_remove(at);
    *out = (struct env_event){
        .kind = ENV_ACCEPTED, .listener = c->listening->listener, .pending = c};
    return true;
}

void tcp_accept(struct env *env, void *pending, struct stream *s)
{
    struct conn *c = pending;

    (void)env;
    assert(c->state == CONN_ARRIVED);
    const struct listener *l = c->listening->listener;
    c->listening = NULL;
    conn_adopt(c, s);
    if (!c->stands_for && !l->is_raw) secure_on_accepted(c, l);
    conn_open(c);
}

void tcp_refuse(struct env *env, void *pending, const char *text)
{
    struct conn *c = pending;

    (void)env;
    assert(c->state == CONN_ARRIVED);
    bool is_heard = text && hears_plain(c->listening);
    c->listening = NULL;
    conn_refuse(c, is_heard ? str_of(text) : STR(""));
}

/* --- dialling --- */

enum { SILENT_ADDRESS_MS = 1500 }; /* two SYNs, and less than the callers' timeouts */

/* 0: the system's timeout. */
static void set_tcp_timeout(struct conn *c, u32 ms)
{
    uv_os_fd_t fd;

    if (!uv_fileno((uv_handle_t *)&c->tcp, &fd))
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

static void on_dial_failed(struct conn *c, int status)
{
    if (!c->result) c->result = err_from_uv(status); /* the first address has the likeliest cause */
    if (c->addresses.len)
        conn_redial(c);
    else
        conn_close(c, c->result);
}

static void on_connected(uv_connect_t *connect, int status)
{
    struct conn *c = connect->handle->data;

    if (c->state != CONN_CONNECTING) return; /* closed meanwhile */
    if (status < 0) {
        on_dial_failed(c, status);
        return;
    }
    c->result = OK;
    if (c->addresses.len) set_tcp_timeout(c, 0);
    buf_done(&c->addresses);
    if (!proxied_send_header(c)) return;
    if (!secure_on_dialled(c)) conn_post(c, ENV_CONNECTED);
    conn_open(c);
}

static void dial_address(struct conn *c, const struct sockaddr *address)
{
    c->state = CONN_CONNECTING;
    int status = uv_tcp_connect(&c->connect, &c->tcp, address, on_connected);
    if (status < 0) on_dial_failed(c, status);
}

void tcp_dial_next(struct conn *c)
{
    union {
        struct sockaddr_storage all;
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } address;

    if (!c->addresses.len) {
        conn_close(c, err_from_uv(UV_EAI_NONAME));
        return;
    }
    mem_copy(&address, buf_bytes(&c->addresses), sizeof address.all);
    buf_consume(&c->addresses, sizeof address.all);
    *(address.any.sa_family == AF_INET ? &address.v4.sin_port : &address.v6.sin6_port) = htons(c->port);
    dial_address(c, &address.any);
    if (c->addresses.len) set_tcp_timeout(c, SILENT_ADDRESS_MS);
}

void tcp_dial(struct env *env, const char *host, u16 port, struct stream *s)
{
    struct real_env *r = real_of(env);
    struct conn *c = conn_new(r);
    struct sockaddr_storage address;
    char literal[64];

    if (sscanf(host, "[%63[^]]]", literal) == 1) host = literal; /* IPv6, as in a URL */
    conn_adopt(c, s);
    secure_dials(c, host, port);
    if (address_is_numeric(host, port, &address)) {
        dial_address(c, (const struct sockaddr *)&address);
        return;
    }
    c->state = CONN_RESOLVING;
    c->port = port;
    resolver_begin(c, host);
}

/* --- from this node to itself --- */

static struct listening *listening_at(struct real_env *r, u16 port)
{
    LIST_EACH(at, &r->listening)
    {
        struct listening *l = CONTAINER_OF(at, struct listening, all);
        if (l->listener->port == port) return l;
    }
    return NULL;
}

static void stand_in(struct conn *c, struct stream *whose, const char *delegation)
{
    struct env *env = &c->env->env;

    c->stands_for = mem_zalloc(sizeof *c->stands_for);
    conn_peer_name(env, whose, c->stands_for->name, sizeof c->stands_for->name);
    struct env_proof proof = secure_peer_proof(env, whose);
    c->stands_for->user = str_copy(proof.user);
    c->stands_for->units = str_copy(proof.units);
    if (delegation) c->stands_for->delegation = str_copy(str_of(delegation));
}

void tcp_dial_within(struct env *env, u16 port, struct stream *whose, const char *delegation,
                     struct stream *s)
{
    struct real_env *r = real_of(env);
    struct listening *l = listening_at(r, port);
    struct conn *c = conn_new(r), *other = NULL;
    int ends[2];

    conn_adopt(c, s);
    if (!l || socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends)) {
        conn_close(c, l ? err_from_uv(-errno) : ERR_REFUSED);
        return;
    }
    int status = uv_tcp_open(&c->tcp, ends[0]);
    if (status < 0) close(ends[0]);
    if (status == 0) other = arrived(l, ends[1]);
    else close(ends[1]);
    if (!other) {
        conn_close(c, status < 0 ? err_from_uv(status) : ERR_REFUSED);
        return;
    }
    stand_in(other, whose, delegation);
    conn_post(c, ENV_CONNECTED);
    conn_open(c);
}
