/* One TCP connection of the real env: reading straight into the owner's `in`, sending from its
 * `out`, and the one CLOSED at its end. Callbacks record events in conn.pending, in the order of
 * enum env_event_kind, which is also the order in which a connection can see them. */
#include "runtime/env/real.h"

#include "base/assert.h"
#include "base/mem.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum { KEEPALIVE_SECONDS = 60, DISCARD_BYTES_MAX = 1024 * 1024 };

err err_from_uv(int status)
{
    assert(status < 0);
    switch (status) {
    case UV_EOF: return ERR_CLOSED;
    case UV_ECANCELED: return ERR_CANCELLED;
    case UV_EAI_AGAIN:
    case UV_EAI_FAIL:
    case UV_EAI_NODATA:
    case UV_EAI_NONAME: return ERR_NOT_FOUND;
    case UV_EADDRNOTAVAIL: return ERR_INVALID;
    default: return err_from_errno(-status);
    }
}

void conn_post(struct conn *c, enum env_event_kind kind)
{
    c->pending |= BIT(kind);
    if (list_is_empty(&c->ready)) list_push(&c->env->ready, &c->ready);
}

static void conn_touch(struct conn *c)
{
    if (list_is_empty(&c->touched)) list_push(&c->env->touched, &c->touched);
}

struct conn *conn_new(struct real_env *r)
{
    struct conn *c = mem_zalloc(sizeof *c);

    c->env = r;
    c->read_bytes = READ_BYTES_MIN;
    list_init(&c->ready);
    list_init(&c->touched);
    list_init(&c->in_lookup);
    list_push(&r->conns, &c->all);
    r->conn_count++;
    uv_tcp_init(&r->loop, &c->tcp);
    c->tcp.data = c;
    return c;
}

void conn_adopt(struct conn *c, struct stream *s)
{
    assert(!c->stream);
    assert(!s->impl);
    c->stream = s;
    s->impl = c;
}

/* --- reading --- */

bool conn_has_room(const struct conn *c)
{
    const struct buf *in = &c->stream->in;
    return !in->limit || in->len < in->limit;
}

static void on_room(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct conn *c = handle->data;
    struct buf *in = &c->stream->in;

    (void)suggested;
    if (c->secure) {
        conn_touch(c);
        secure_room(c, out);
        return;
    }
    *out = uv_buf_init(NULL, 0);
    if (!conn_has_room(c)) return; /* its owner has lowered the limit: on_read is told UV_ENOBUFS */
    spare_lend(&c->env->spare, in);
    spare_lend(&c->env->spare, &c->stream->out); /* an answer is likely */
    conn_touch(c);
    size_t wanted = size_min(c->read_bytes, buf_room(in));
    out->base = (char *)buf_reserve(in, wanted);
    out->len = wanted;
}

void conn_stop_reading(struct conn *c)
{
    if (!c->reading) return;
    uv_read_stop((uv_stream_t *)&c->tcp);
    c->reading = false;
}

/* Large requests are read in large steps, small ones do not make every buffer large. */
void conn_adapt_reads(struct conn *c, size_t offered, size_t got)
{
    if (got == offered) c->read_bytes = size_min(c->read_bytes * 2, READ_BYTES_MAX);
    else if (got < c->read_bytes / 4) c->read_bytes = size_max(c->read_bytes / 2, READ_BYTES_MIN);
}

static void on_read(uv_stream_t *handle, ssize_t got, const uv_buf_t *room)
{
    struct conn *c = handle->data;

    if (got == 0) return;
    if (got == UV_ENOBUFS) {
        c->full = true;
        conn_stop_reading(c);
        return;
    }
    if (got > 0 && c->secure) {
        secure_received(c, room->len, (size_t)got);
        return;
    }
    if (got == UV_EOF && c->secure) {
        secure_cut(c);
        return;
    }
    if (got == UV_EOF) { /* perhaps only of its direction: shutdown(2), `nc -N` */
        c->ended = true;
        conn_stop_reading(c);
        conn_post(c, ENV_ENDED);
        return;
    }
    if (got < 0) {
        conn_close(c, err_from_uv((int)got));
        return;
    }
    buf_extend(&c->stream->in, (size_t)got);
    conn_adapt_reads(c, room->len, (size_t)got);
    c->guessed = 0;
    if (c->is_unheard && !(proxied_admits_first_bytes(c) && secure_hears(c))) return;
    conn_post(c, ENV_RECEIVED);
    if (conn_has_room(c)) return;
    c->full = true;
    conn_stop_reading(c);
}

void conn_resume_reading(struct conn *c)
{
    if (c->state != CONN_OPEN || c->reading || c->ended) return;
    if (c->paused && !secure_is_shaking(c)) return; /* its owner has not been given a byte */
    if (!conn_has_room(c) || (c->secure && !secure_goes_on(c))) return;
    c->full = false;
    int status = uv_read_start((uv_stream_t *)&c->tcp, on_room, on_read);
    if (status < 0) conn_close(c, err_from_uv(status));
    else c->reading = true;
}

/* --- sending --- */

/* Closing a socket that holds unread bytes sends a reset, which can destroy the last reply on its
 * way. */
void conn_discard_unread(int fd)
{
    u8 scrap[16 * 1024];
    size_t total = 0;

    while (total < DISCARD_BYTES_MAX) {
        ssize_t got = recv(fd, scrap, sizeof scrap, MSG_DONTWAIT);
        if (got <= 0) return;
        total += (size_t)got;
    }
}

static void discard_unread(struct conn *c)
{
    int fd;

    if (uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0) conn_discard_unread(fd);
}

static void shut_output(struct conn *c)
{
    int fd;

    if (uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0) (void)shutdown(fd, SHUT_WR);
}

void conn_sent_all(struct conn *c)
{
    if (UNLIKELY(c->ends_output)) shut_output(c);
    if (c->state == CONN_FLUSHING) {
        discard_unread(c);
        conn_close(c, OK);
    } else if (c->blocked) {
        c->blocked = false;
        c->stream->unsent = 0;
        conn_post(c, ENV_DRAINED);
    }
}

static void send_out(struct conn *c);

static void on_written(uv_write_t *write, int status)
{
    struct conn *c = write->handle->data;

    c->writing = false;
    buf_clear(&c->in_flight);
    spare_return(&c->env->spare, &c->in_flight);
    if (c->state == CONN_CLOSING) return;
    if (status < 0) conn_close(c, err_from_uv(status));
    else send_out(c);
}

void conn_write_in_flight(struct conn *c)
{
    uv_buf_t rest = {(char *)buf_bytes(&c->in_flight), c->in_flight.len};

    c->blocked = c->writing = true;
    int status = uv_write(&c->write, (uv_stream_t *)&c->tcp, &rest, 1, on_written);
    if (status == 0) return;
    c->writing = false;
    conn_close(c, err_from_uv(status));
}

/* Hand `out` to the kernel. What it does not take becomes in_flight, and what the owner appends
 * meanwhile waits in a fresh `out` behind it, so libuv's bytes never move. */
static void send_out(struct conn *c)
{
    struct buf *out = &c->stream->out;

    assert(!c->writing);
    conn_touch(c);
    if (c->is_unheard && c->needs_tls) return; /* it leaves when it can be encrypted */
    if (c->secure) {
        secure_send(c);
        return;
    }
    if (out->len) {
        uv_buf_t bytes = uv_buf_init((char *)buf_bytes(out), (u32)size_min(out->len, INT32_MAX));
        int sent = uv_try_write((uv_stream_t *)&c->tcp, &bytes, 1);
        if (sent < 0 && sent != UV_EAGAIN) {
            conn_close(c, err_from_uv(sent));
            return;
        }
        buf_consume(out, sent > 0 ? (size_t)sent : 0);
    }
    if (out->len == 0) {
        conn_sent_all(c);
        return;
    }
    c->in_flight = *out;
    *out = (struct buf){.limit = c->in_flight.limit};
    conn_write_in_flight(c);
}

void conn_open(struct conn *c)
{
    c->state = CONN_OPEN;
    c->stream->is_encrypted = c->secure && !secure_is_shaking(c);
    uv_tcp_nodelay(&c->tcp, 1);
    uv_tcp_keepalive(&c->tcp, 1, KEEPALIVE_SECONDS);
    conn_resume_reading(c);
    if (c->state == CONN_OPEN && c->stream->out.len) send_out(c); /* flushed while connecting */
}

/* Sends the ACK that the kernel is delaying. If that fails, the ACK is only late. */
static void acknowledge(struct conn *c)
{
    int fd, on = 1;

    c->stream->wants_ack = false;
    if (uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

/* Of one that is closed when all is sent it tells how much that is still. */
void conn_flush(struct env *env, struct stream *s)
{
    struct conn *c = s->impl;

    (void)env;
    if (!c || (c->state != CONN_OPEN && c->state != CONN_FLUSHING)) return;
    if (UNLIKELY(s->wants_ack)) acknowledge(c);
    if (!c->writing && s->out.len) send_out(c);
    s->unsent = c->writing ? uv_stream_get_write_queue_size((const uv_stream_t *)&c->tcp) : 0;
    if (c->secure) s->unsent += secure_held(c);
    conn_touch(c);
    conn_resume_reading(c);
}

void conn_end_output(struct env *env, struct stream *s)
{
    struct conn *c = s->impl;

    (void)env;
    if (!c || c->state != CONN_OPEN || c->ends_output) return;
    c->ends_output = true;
    if (!c->writing) send_out(c);
}

void conn_pause(struct env *env, struct stream *s, bool paused)
{
    struct conn *c = s->impl;

    (void)env;
    if (!c || c->state == CONN_CLOSING || c->state == CONN_CLOSED) return;
    c->paused = paused;
    if (!paused) conn_resume_reading(c);
    else if (!secure_is_shaking(c)) conn_stop_reading(c);
}

/* --- the end --- */

void conn_free_if_over(struct conn *c)
{
    if (!c->handle_closed || c->stream || secure_is_at_work(c)) return;
    secure_conn_free(c);
    if (c->stands_for) {
        str_free(&c->stands_for->user);
        str_free(&c->stands_for->units);
        str_free(&c->stands_for->delegation);
    }
    mem_free(c->stands_for);
    buf_done(&c->in_flight);
    buf_done(&c->addresses);
    list_remove(&c->all);
    list_remove(&c->ready);
    list_remove(&c->touched);
    mem_free(c);
}

static void on_closed(uv_handle_t *handle)
{
    struct conn *c = handle->data;

    if (c->state == CONN_CONNECTING) { /* conn_redial */
        uv_tcp_init(&c->env->loop, &c->tcp);
        tcp_dial_next(c);
        return;
    }
    c->handle_closed = true;
    c->state = CONN_CLOSED;
    if (c->stream) conn_post(c, ENV_CLOSED);
    conn_free_if_over(c);
}

void conn_close(struct conn *c, err result)
{
    if (c->state == CONN_CLOSING || c->state == CONN_CLOSED) return;
    secure_conn_closes(c);
    c->reading = false;
    c->state = CONN_CLOSING;
    c->env->conn_count--; /* its descriptor is free when this returns */
    c->result = result;
    list_remove(&c->in_lookup);
    if (!uv_is_closing((uv_handle_t *)&c->tcp)) uv_close((uv_handle_t *)&c->tcp, on_closed);
}

void conn_redial(struct conn *c) { uv_close((uv_handle_t *)&c->tcp, on_closed); }

void conn_refuse(struct conn *c, str text)
{
    if (text.len) {
        uv_buf_t bytes = uv_buf_init((char *)(uintptr_t)text.at, (u32)text.len);
        uv_try_write((uv_stream_t *)&c->tcp, &bytes, 1); /* little was sent before: there is room */
        discard_unread(c);
    }
    conn_close(c, ERR_REFUSED);
}

void conn_close_stream(struct env *env, struct stream *s, bool flush_first)
{
    struct conn *c = s->impl;

    (void)env;
    if (!c || c->state == CONN_CLOSING || c->state == CONN_CLOSED) {
        if (c)
            c->pending &= BIT(ENV_CLOSED); /* what came before the close is not wanted any more */
        return;
    }
    c->pending = 0;
    list_remove(&c->ready);
    conn_stop_reading(c);
    if (!flush_first || (c->state != CONN_OPEN && c->state != CONN_FLUSHING) || secure_is_shaking(c)) {
        if (c->secure) secure_say_end(c);
        conn_close(c, OK);
        return;
    }
    bool already = c->state == CONN_FLUSHING;
    c->state = CONN_FLUSHING;
    if (!already && !c->writing) send_out(c);
}

u64 conn_detach(struct env *env, struct stream *s)
{
    struct real_env *r = real_of(env);
    struct conn *c = s->impl;
    int fd;

    if (!c || c->state != CONN_OPEN || c->stands_for || c->writing || c->pending || c->ended || s->out.len) return 0;
    if (c->is_unheard || (c->secure && !secure_is_idle(c))) return 0;
    if (uv_fileno((uv_handle_t *)&c->tcp, &fd)) return 0;
    int own = fcntl(fd, F_DUPFD_CLOEXEC, 0); /* libuv closes the one it has */
    if (own < 0) return 0;                   /* none is left */
    u64 socket = proxied_detach(c, c->secure ? secure_detach(c, own) : (u64)own + 1);
    spare_return(&r->spare, &s->in);
    spare_return(&r->spare, &s->out);
    s->impl = NULL;
    s->unsent = 0;
    c->stream = NULL;
    conn_close(c, OK);
    r->descriptors.others++;
    return socket;
}

void conn_attach(struct env *env, u64 socket, struct stream *s)
{
    struct conn *c = conn_new(real_of(env));

    socket = proxied_attach(c, socket);
    int fd = secure_attach(c, socket);
    if (fd < 0) fd = (int)(socket - 1);
    conn_adopt(c, s);
    int status = uv_tcp_open(&c->tcp, fd);
    if (status == 0) {
        conn_open(c);
        c->full = c->state == CONN_OPEN && !conn_has_room(c); /* its owner makes room later, and need not say so */
        conn_touch(c);
        return;
    }
    close(fd);
    conn_close(c, err_from_uv(status));
}

void conn_peer_name(struct env *env, struct stream *s, char *out, size_t size)
{
    struct conn *c = s->impl;
    struct sockaddr_storage address;
    int bytes = sizeof address;
    char host[INET6_ADDRSTRLEN] = "?";
    u16 port;

    (void)env;
    if (c && c->stands_for) {
        snprintf(out, size, "%s", c->stands_for->name);
    } else if (c && c->header.has_client) {
        ip_endpoint_print(&c->header.client, out, size);
    } else if (!c || c->state >= CONN_CLOSING ||
        uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&address, &bytes)) {
        snprintf(out, size, "?");
    } else if (address.ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)&address;
        uv_ip6_name(v6, host, sizeof host);
        port = ntohs(v6->sin6_port);
        snprintf(out, size, "[%s]:%u", host, port);
    } else {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)(const void *)&address;
        uv_ip4_name(v4, host, sizeof host);
        port = ntohs(v4->sin_port);
        snprintf(out, size, "%s:%u", host, port);
    }
}

void conn_forget_owners(struct real_env *r)
{
    LIST_EACH_SAFE(at, &r->conns)
    {
        struct conn *c = CONTAINER_OF(at, struct conn, all);
        bool over = c->handle_closed;
        conn_stop_reading(c);
        c->stream = NULL;
        if (over) conn_free_if_over(c);
        else conn_close(c, ERR_CANCELLED);
    }
}

/* --- the turn's side --- */

bool conn_next_event(struct real_env *r, struct env_event *out)
{
    struct list *at;

    while ((at = list_first(&r->ready))) {
        struct conn *c = CONTAINER_OF(at, struct conn, ready);
        if (c->pending == 0) {
            list_remove(&c->ready);
            continue;
        }
        enum env_event_kind kind = (enum env_event_kind)__builtin_ctz(c->pending);
        c->pending &= ~BIT(kind);
        if (!c->pending) list_remove(&c->ready);
        *out = (struct env_event){.kind = kind, .stream = c->stream};
        if (kind == ENV_CLOSED) {
            out->result = c->result;
            c->stream->impl = NULL;
            c->stream = NULL;
            conn_free_if_over(c);
        }
        return true;
    }
    return false;
}

static void give_back(struct real_env *r, const struct stream *s, struct buf *b)
{
    if (!s->keeps_buffers || b->cap > KEPT_BYTES_MAX) spare_return(&r->spare, b);
}

void conn_settle(struct real_env *r)
{
    LIST_EACH_SAFE(at, &r->touched)
    {
        struct conn *c = CONTAINER_OF(at, struct conn, touched);
        if (c->stream && c->state != CONN_CLOSED) {
            conn_resume_reading(c);
            give_back(r, c->stream, &c->stream->in);
            give_back(r, c->stream, &c->stream->out);
            if (c->secure) secure_rest(c);
        }
        if (!c->full) list_remove(&c->touched);
    }
}
