/* Connections that speak TLS. conn.c moves bytes between the socket and tls.h's session, which stands between them and the owner's `in`
 * and `out`; the owner cannot tell. Handshakes are computed by libuv's pool, as an RSA signature takes a millisecond:
 *
 *     accepted --> its first bytes tell --> plain, or closed with a word where the door's mode forbids it
 *                      |
 *                      v
 *                  waiting, while too many of that door are under way
 *                      |
 *     dialled ---------+--> shaking --> open: what follows is encrypted a piece at a time
 *                               |
 *                               +--> late, or not trusted: closed, and the log says why
 *
 * Who says nothing costs what an idle client costs, and is the door's business.
 * While the pool has a session, the loop neither reads nor writes its connection. */
#include "runtime/env/real.h"

#include "base/assert.h"
#include "base/hash.h"
#include "security/tls/roles.h"

#include <stdio.h>

#define SHAKING_TIME (10 * NANOS_SEC)
#define SAID_EVERY   (10 * NANOS_SEC) /* one failure of each kind of door; the others are counted */

enum {
    PIECE_BYTES = 64 * KIB, /* encrypted at once: four records */
    ROUND_BYTES = 1 * MIB,  /* of one connection, before others have their turn */
    LATE_LOOK_MS = 500,
};
#define MOVED ((u64)1 << 63) /* marks a session among sockets that are only numbers */

struct secure {
    struct conn *conn;
    struct tls *tls; /* NULL: it waits */
    bool at_work, said_end;
    struct buf
        held; /* taken from `out`, and not encrypted yet; of one that waits, its first bytes */
    struct buf name; /* of the stranger that is dialled: what its certificate must say */
    u16 port;
    nanos until; /* while waiting or shaking */
    struct list link;
    uv_work_t work;
    int fd; /* while it moves to another reactor */
};

static const char no_tls[] =
    "-ERR this port does not speak TLS; connect without it, or start the node with --tls\r\n";

static enum env_tls_mode mode_of(const struct real_env *r, enum side side)
{
    const struct env_tls_options *o = &r->security.options;
    const enum env_tls_mode modes[SIDES] = {o->clients, o->admins, o->nodes,
                                            o->strangers ? ENV_TLS_ON : ENV_TLS_OFF};

    return modes[side];
}

static enum side side_of(const struct listener *l)
{
    if (l->is_for_nodes) return SIDE_NODES;
    return l->is_for_admins ? SIDE_ADMINS : SIDE_CLIENTS;
}

static enum env_tls_mode listener_mode(const struct real_env *r, const struct listener *l)
{
    const struct env_tls_options *o = &r->security.options;

    for (u32 i = 0; i < o->port_count; i++)
        if (o->ports[i].port == l->port) return o->ports[i].mode;
    return mode_of(r, side_of(l));
}

bool secure_hears_plain(struct real_env *r, const struct listener *l)
{
    return listener_mode(r, l) != ENV_TLS_ON;
}

/* ---- the end of what cannot go on ---- */

static void say_failure(const struct conn *c, const char *why)
{
    static const char *const doors[SIDES] = {"redis", "admin", "peers", "none, it was called"};
    struct security *all = &c->env->security;
    nanos now = env_mono(&c->env->env);
    char peer[64];

    if (all->said_at[c->side] && now < all->said_at[c->side] + SAID_EVERY) return;
    all->said_at[c->side] = now;
    conn_peer_name(&c->env->env, c->stream, peer, sizeof peer);
    env_log(&c->env->env, LOG_WARN, "TLS failed with %s door=%s reason=\"%s\"", peer,
            c->protocol ? c->protocol : doors[c->side], why);
}

static void fail(struct conn *c, const char *why, str last_words)
{
    c->env->security.stats.failed++;
    say_failure(c, why);
    conn_refuse(c, last_words);
}

static void stop_shaking(struct conn *c)
{
    if (list_is_empty(&c->secure->link)) return;
    list_remove(&c->secure->link);
    if (c->secure->tls) c->env->security.count[c->side]--;
}

static void close_late(struct real_env *r, struct list *oldest_first)
{
    nanos now = env_mono(&r->env);
    struct list *at;

    while ((at = list_first(oldest_first))) {
        struct secure *s = CONTAINER_OF(at, struct secure, link);
        if (now < s->until) return;
        r->security.stats.late++;
        say_failure(s->conn, "the handshake took too long");
        conn_close(s->conn, ERR_TIMEOUT);
    }
}

static void admit(struct real_env *r);

static void on_late_look(uv_timer_t *timer)
{
    struct real_env *r = timer->data;
    struct security *all = &r->security;
    bool any = false;

    close_late(r, &all->shaking);
    admit(r); /* whoever waited for these has his turn before his own time is looked at */
    for (u32 i = 0; i < SIDES; i++) close_late(r, &all->waiting[i]);
    for (u32 i = 0; i < SIDES; i++) any |= all->count[i] > 0;
    if (!any) uv_timer_stop(timer); /* nobody waits either */
}

/* ---- handshakes ---- */

static struct secure *secure_new(struct conn *c)
{
    struct secure *s = mem_zalloc(sizeof *s);

    s->conn = c;
    s->work.data = s;
    s->until = env_mono(&c->env->env) + SHAKING_TIME;
    list_init(&s->link);
    c->secure = s;
    return s;
}

static void begin(struct secure *s, struct tls *tls)
{
    struct security *all = &s->conn->env->security;

    s->tls = tls;
    list_push(&all->shaking, &s->link);
    all->count[s->conn->side]++;
    if (!uv_is_active((uv_handle_t *)&all->late))
        uv_timer_start(&all->late, on_late_look, LATE_LOOK_MS, LATE_LOOK_MS);
}

static void on_computed(uv_work_t *work, int status);

static void compute(uv_work_t *work) { tls_shake(((struct secure *)work->data)->tls); }

static void shake(struct conn *c)
{
    c->secure->at_work = true;
    conn_stop_reading(c);
    uv_queue_work(&c->env->loop, &c->secure->work, compute, on_computed);
}

/* Those who wait, as far as there is room. */
static void admit(struct real_env *r)
{
    struct security *all = &r->security;
    struct list *at;

    for (u32 side = 0; side < SIDES; side++) {
        while (all->count[side] < SHAKING_MAX && (at = list_first(&all->waiting[side]))) {
            struct secure *s = CONTAINER_OF(at, struct secure, link);
            list_remove(at);
            s->until = env_mono(&r->env) + SHAKING_TIME;
            begin(s, tls_accept(all->contexts[side]));
            if (s->conn->offers_http2) tls_offer_http2(s->tls);
            buf_append_str(tls_in(s->tls), buf_str(&s->held));
            buf_done(&s->held);
            shake(s->conn);
        }
    }
}

static void deliver(struct conn *c);

/* Another authority may vouch for anybody; between nodes the certificate itself must name one. */
static bool may_pass(const struct conn *c)
{
    if (c->side != SIDE_NODES) return true;
    return role_is_fellow(tls_names(c->secure->tls),
                          tls_context_names(c->env->security.contexts[SIDE_NODES]));
}

static void become_open(struct conn *c)
{
    stop_shaking(c);
    if (!may_pass(c)) {
        fail(c, "its certificate names no node of this cluster", STR(""));
        return;
    }
    c->guessed = 0;
    c->stream->is_encrypted = true;
    c->env->security.stats.opened++;
    if (c->side == SIDE_STRANGERS)
        expiry_note_server(c->env, (const char *)buf_bytes(&c->secure->name), c->secure->port,
                           tls_peer_life(c->secure->tls));
    if (c->is_dialled) conn_post(c, ENV_CONNECTED);
    secure_send(c); /* its own last flight, and what was flushed meanwhile */
    if (c->state == CONN_OPEN) deliver(c);
}

static void on_computed(uv_work_t *work, int status)
{
    struct secure *s = work->data;
    struct conn *c = s->conn;

    (void)status; /* nobody cancels it */
    s->at_work = false;
    if (c->state != CONN_OPEN) {
        conn_free_if_over(c);
        return; /* on_late_look admits the next */
    }
    switch (tls_state(s->tls)) {
    case TLS_OPEN: become_open(c); break;
    case TLS_SHAKES: secure_send(c); break;
    default: fail(c, tls_problem(s->tls), buf_str(tls_out(s->tls))); /* that says why, too */
    }
    conn_resume_reading(c);
    admit(c->env);
}

/* ---- who begins with what ---- */

/* Nodes that took the connection and never answered to TLS, or never without it, are dialled the other way next time. */
static u64 *guess_of(struct real_env *r, u64 place)
{
    return &r->security.plain_nodes[place % ARRAY_LEN(r->security.plain_nodes)];
}

void secure_dials(struct conn *c, const char *host, u16 port)
{
    c->side = c->stream->is_to_stranger ? SIDE_STRANGERS : SIDE_NODES;
    c->is_dialled = true;
    if (c->side == SIDE_NODES && mode_of(c->env, SIDE_NODES) == ENV_TLS_OPTIONAL)
        c->guessed = hash_mix(hash64(host, strlen(host)), port) | 1;
    if (c->side == SIDE_NODES || !c->stream->by_tls) return;
    assert(mode_of(c->env, SIDE_STRANGERS) == ENV_TLS_ON);
    buf_append_text(&secure_new(c)->name, host);
    buf_append_u8(&c->secure->name, 0);
    c->secure->port = port;
}

/* With whom a connection that stands now begins; NULL: plainly. */
static struct secure *fellow_of(struct conn *c, const char **name)
{
    *name = NULL; /* of nodes may_pass looks at it */
    if (c->side == SIDE_STRANGERS) {
        if (c->secure) *name = (const char *)buf_bytes(&c->secure->name);
        return c->secure;
    }
    if (mode_of(c->env, SIDE_NODES) == ENV_TLS_OFF) return NULL;
    return c->guessed && *guess_of(c->env, c->guessed) == c->guessed ? NULL : secure_new(c);
}

bool secure_on_dialled(struct conn *c)
{
    const char *name;
    struct secure *s = fellow_of(c, &name);

    if (!s) return false;
    s->until = env_mono(&c->env->env) + SHAKING_TIME;
    const struct security *all = &c->env->security;
    bool logs_in = c->side == SIDE_STRANGERS && all->login && !c->stream->is_anonymous;
    struct tls_context *context = logs_in ? all->login : all->contexts[c->side];
    begin(s, tls_dial(c->stream->by_link_ca && all->links ? all->links : context, name));
    shake(c);
    return true;
}

void secure_on_accepted(struct conn *c, const struct listener *l)
{
    enum env_tls_mode mode = listener_mode(c->env, l);

    c->side = side_of(l);
    c->is_unheard = true;
    c->needs_tls = mode == ENV_TLS_ON;
    c->refuses_tls = mode == ENV_TLS_OFF;
    c->wants_tls = l->wants_tls;
    c->protocol = l->protocol;
    c->offers_http2 = l->offers_http2;
}

/* Of one that begins as it must not here. */
static bool turn_away(struct conn *c, const char *why, const char *last_words)
{
    buf_clear(&c->stream->in);
    fail(c, why, last_words ? str_of(last_words) : STR(""));
    return false;
}

bool secure_hears(struct conn *c)
{
    struct security *all = &c->env->security;
    struct buf *in = &c->stream->in;
    enum tls_guess guess = tls_guess(buf_str(in));
    bool is_off = c->refuses_tls;

    if (guess == TLS_MAY_BE) return false;
    c->is_unheard = false;
    if (guess == TLS_IS_NOT && c->needs_tls)
        return turn_away(c, "the connection does not use TLS, which this port requires",
                         c->wants_tls);
    if (guess == TLS_IS_NOT) {
        all->stats.plain += !is_off;
        return true;
    }
    if (is_off)
        return turn_away(c, "the connection uses TLS, which is off on this port",
                         c->side == SIDE_NODES ? NULL : no_tls);
    struct secure *s = secure_new(c);
    buf_append_str(&s->held, buf_str(in));
    buf_clear(in);
    list_push(&all->waiting[c->side], &s->link);
    conn_stop_reading(c);
    admit(c->env);
    return false;
}

/* ---- reading ---- */

void secure_room(struct conn *c, uv_buf_t *out)
{
    struct buf *in = tls_in(c->secure->tls);

    spare_lend(&c->env->spare, in);
    *out = uv_buf_init((char *)buf_reserve(in, c->read_bytes), (u32)c->read_bytes);
}

/* Room for what comes next: the rest of the buffer, where that is not too little. */
static size_t make_room(struct buf *in)
{
    size_t rest = in->data ? in->cap - in->start - in->len : 0;
    size_t wanted = rest >= KIB ? rest : SPARE_BLOCK_BYTES;

    wanted = size_min(wanted, buf_room(in));
    buf_reserve(in, wanted);
    return wanted;
}

static void deliver(struct conn *c)
{
    struct tls *tls = c->secure->tls;
    struct buf *in = &c->stream->in;
    size_t before = in->len;

    if (c->paused) { /* since the handshake */
        c->full = true;
        conn_stop_reading(c);
        return;
    }
    spare_lend(&c->env->spare, in);
    spare_lend(&c->env->spare, &c->stream->out); /* an answer is likely */
    while (conn_has_room(c)) {
        size_t room = make_room(in), got = tls_read(tls, buf_reserve(in, room), room);
        if (!got) break;
        buf_extend(in, got);
    }
    if (in->len > before) conn_post(c, ENV_RECEIVED);
    if (tls_out(tls)->len && !c->writing) secure_send(c); /* new keys were agreed */
    c->full = !conn_has_room(c);
    if (c->full) conn_stop_reading(c);
    if (tls_state(tls) == TLS_BROKEN && c->state == CONN_OPEN) {
        fail(c, tls_problem(tls), buf_str(tls_out(tls)));
    } else if (tls_state(tls) == TLS_ENDED && !c->ended) {
        c->ended = true;
        conn_stop_reading(c);
        conn_post(c, ENV_ENDED);
    }
}

void secure_received(struct conn *c, size_t offered, size_t got)
{
    struct secure *s = c->secure;

    buf_extend(tls_in(s->tls), got);
    conn_adapt_reads(c, offered, got);
    if (tls_state(s->tls) == TLS_SHAKES)
        shake(c);
    else
        deliver(c);
}

/* Who ends a session says so inside it; a connection that ends without that was cut, perhaps by somebody on the way. */
void secure_cut(struct conn *c) { conn_close(c, ERR_CLOSED); }

bool secure_goes_on(struct conn *c)
{
    if (!c->secure->tls || c->secure->at_work) return false;
    if (c->full) deliver(c);
    return c->state == CONN_OPEN && !c->ended && conn_has_room(c);
}

/* ---- sending ---- */

static void encrypt_piece(struct conn *c)
{
    struct secure *s = c->secure;
    struct buf *from = s->held.len ? &s->held : &c->stream->out;
    size_t bytes = size_min(from->len, PIECE_BYTES);

    if (!bytes) return;
    spare_lend(&c->env->spare, tls_out(s->tls));
    tls_write(s->tls, buf_bytes(from), bytes);
    buf_consume(from, bytes);
    spare_return(&c->env->spare, &s->held);
}

/* The next bytes for the wire. False: there are none. */
static bool fill_wire(struct conn *c)
{
    struct secure *s = c->secure;
    const struct buf *wire = tls_out(s->tls);

    if (!wire->len && tls_state(s->tls) != TLS_SHAKES) encrypt_piece(c);
    bool ends = c->state == CONN_FLUSHING || (c->ends_output && tls_state(s->tls) != TLS_SHAKES);
    if (!wire->len && ends && !s->said_end) {
        s->said_end = true;
        tls_end(s->tls);
    }
    return wire->len > 0;
}

/* As in conn.c: what the kernel does not take is libuv's, and what its owner had in `out` is held, so that it may append more. */
void secure_send(struct conn *c)
{
    struct secure *s = c->secure;
    struct buf *out = &c->stream->out;

    if (!s->tls || s->at_work || c->writing) return;
    struct buf *wire = tls_out(s->tls);
    for (size_t round = 0; fill_wire(c) && round < ROUND_BYTES;) {
        uv_buf_t bytes = uv_buf_init((char *)buf_bytes(wire), (u32)wire->len);
        int sent = uv_try_write((uv_stream_t *)&c->tcp, &bytes, 1);
        if (sent < 0 && sent != UV_EAGAIN) {
            conn_close(c, err_from_uv(sent));
            return;
        }
        buf_consume(wire, sent > 0 ? (size_t)sent : 0);
        round += sent > 0 ? (size_t)sent : 0;
        if (wire->len) break;
    }
    if (!wire->len) {
        if (tls_state(s->tls) != TLS_SHAKES) conn_sent_all(c);
        return;
    }
    if (!s->held.len && out->len && tls_state(s->tls) != TLS_SHAKES) {
        buf_done(&s->held);
        s->held = *out;
        *out = (struct buf){.limit = out->limit};
    }
    c->in_flight = *wire;
    *wire = (struct buf){0};
    conn_write_in_flight(c);
}

void secure_say_end(struct conn *c)
{
    struct secure *s = c->secure;

    if (!s->tls || s->at_work || c->writing || s->said_end) return;
    struct buf *wire = tls_out(s->tls);
    if (wire->len) return;
    tls_end(s->tls);
    uv_buf_t bytes = uv_buf_init((char *)buf_bytes(wire), (u32)wire->len);
    if (wire->len) uv_try_write((uv_stream_t *)&c->tcp, &bytes, 1);
}

/* ---- for conn.c ---- */

size_t secure_held(const struct conn *c) { return c->secure->tls ? c->secure->held.len : 0; }

bool secure_is_shaking(const struct conn *c)
{
    if (!c->secure) return c->is_unheard && c->needs_tls;
    return !c->secure->tls || c->secure->at_work || tls_state(c->secure->tls) == TLS_SHAKES;
}

bool secure_is_at_work(const struct conn *c) { return c->secure && c->secure->at_work; }

void secure_rest(struct conn *c)
{
    struct secure *s = c->secure;

    if (!s->tls || s->at_work) return;
    spare_return(&c->env->spare, tls_in(s->tls));
    spare_return(&c->env->spare, tls_out(s->tls));
}

void secure_conn_closes(struct conn *c)
{
    if (c->secure) stop_shaking(c);
    if (!c->guessed || (c->state != CONN_OPEN && c->state != CONN_FLUSHING)) return;
    u64 *guess = guess_of(c->env, c->guessed);
    *guess = *guess == c->guessed ? 0 : c->guessed;
}

void secure_conn_free(struct conn *c)
{
    struct secure *s = c->secure;

    if (!s) return;
    tls_free(s->tls);
    buf_done(&s->held);
    buf_done(&s->name);
    mem_free(s);
    c->secure = NULL;
}

struct env_proof secure_peer_proof(struct env *env, struct stream *s)
{
    const struct conn *c = s->impl;

    (void)env;
    if (c && c->stands_for)
        return (struct env_proof){.user = c->stands_for->user,
                                  .units = c->stands_for->units,
                                  .delegation = c->stands_for->delegation};
    if (!c || !c->secure || secure_is_shaking(c)) return (struct env_proof){0};
    const char *names = tls_names(c->secure->tls);
    struct role_of r = role_in(names);
    return (struct env_proof){.user = role_user(names),
                              .units = str_of(tls_units(c->secure->tls)),
                              .is_node = c->side == SIDE_NODES &&
                                         r.role == ROLE_NODE, /* may_pass */
                              .node = r.node};
}

/* ---- to another reactor ---- */

bool secure_is_idle(const struct conn *c)
{
    const struct secure *s = c->secure;
    return !s->at_work && !s->held.len && !c->full && tls_is_idle(s->tls);
}

u64 secure_detach(struct conn *c, int fd)
{
    struct secure *s = c->secure;

    secure_rest(c);
    s->fd = fd;
    s->conn = NULL;
    c->secure = NULL;
    return (u64)(uintptr_t)s | MOVED;
}

int secure_attach(struct conn *c, u64 moved)
{
    if (!(moved & MOVED)) return -1;
    c->secure = (struct secure *)(uintptr_t)(moved & ~MOVED);
    c->secure->conn = c;
    return c->secure->fd;
}
