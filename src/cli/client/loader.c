#include "cli/client/loader.h"

#include "base/assert.h"
#include "base/mem.h"
#include "cli/client/dial.h"
#include "cli/client/who.h"
#include "wire/resp/error_texts.h"
#include "wire/resp/resp.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    WINDOW_BYTES = 8 << 20,
    OUT_BYTES = 256 << 10, /* that wait for the socket */
    READ_BYTES = 256 << 10,
    PATIENCE = 150 /* slices: 30 s */,
    AGAIN_MS = 30,
    TOGETHER = 256, /* requests; on a busy machine each call of the system may cost a turn */
    DIAL_MS = 1000,
};

enum request_state { WAITING, SENT, DONE, AGAIN };
enum login_state { LOGIN_DONE, LOGIN_SENT, LOGIN_ASKS_USERS, LOGIN_ASKS_NEED };

void loader_open(struct loader *l, const struct loader_target *t)
{
    *l = (struct loader){.place_count = t->place_count ? t->place_count : 1,
                         .has_own_login = t->has_own_login,
                         .tls_files = t->tls_files,
                         .begins_in_db0 = t->begins_in_db0,
                         .patience_max = PATIENCE};
    assert(l->place_count <= LOADER_PLACES_MAX);
    mem_copy(l->places, t->places, l->place_count * sizeof *l->places);
    l->ring = mem_zalloc_array(LOADER_WINDOW, sizeof *l->ring);
    if (t->keyspace.at) loader_select(l, t->keyspace);
    if (!t->has_own_login)
        who_ask();
    else if (t->password.at && t->user.at)
        loader_words(&l->auth, WORDS(STR("AUTH"), t->user, t->password));
    else if (t->password.at)
        loader_words(&l->auth, WORDS(STR("AUTH"), t->password));
}

static struct loader_request *request_at(struct loader *l, u64 at)
{
    return &l->ring[at % LOADER_WINDOW];
}

void loader_words(struct buf *out, const str *words, u32 count)
{
    buf_printf(out, "*%u\r\n", count);
    for (u32 i = 0; i < count; i++) {
        buf_printf(out, "$%zu\r\n", words[i].len);
        buf_append_str(out, words[i]);
        buf_append_text(out, "\r\n");
    }
}

const char *loader_error(const struct loader *l)
{
    if (l->failure == LOADER_NO_KEYSPACE) return "NOSUCH";
    return l->failure == LOADER_REJECTED || l->refused ? "REFUSED" : "UNREACHABLE";
}

/* ---- connections ---- */

/* All that is not answered is sent from the first one on. */
static void rewind_all(struct loader *l)
{
    for (u64 at = l->head; at < l->tail; at++)
        if (request_at(l, at)->state != DONE) request_at(l, at)->state = WAITING;
    l->send_at = l->reply_at = l->head;
    l->flying = l->again = 0;
}

static void hang_up(struct loader *l)
{
    line_close(&l->line);
    buf_clear(&l->in);
    buf_clear(&l->out);
    rewind_all(l);
    l->place = (l->place + 1) % l->place_count;
}

void loader_reset(struct loader *l)
{
    for (; l->head < l->tail; l->head++) buf_done(&request_at(l, l->head)->bytes);
    hang_up(l);
    l->bytes = l->patience = 0;
    l->refused = l->was_answered = false;
    l->problem[0] = 0;
}

void loader_select(struct loader *l, str keyspace)
{
    loader_reset(l);
    l->place = 0;
    l->has_keyspace = true;
    snprintf(l->keyspace, sizeof l->keyspace, "%.*s", STR_ARG(keyspace));
}

static void enter(struct loader *l)
{
    buf_append_str(&l->out, buf_str(&l->auth));
    if (l->has_keyspace) loader_words(&l->out, WORDS(STR("SELECT"), str_of(l->keyspace)));
    l->entering = (u32)(l->auth.len > 0) + l->has_keyspace;
    l->login = LOGIN_DONE;
}

static bool dial(struct loader *l)
{
    const struct http_place *p = &l->places[l->place];
    struct tls_options usual;
    const struct tls_options *tls = l->tls_files ? l->tls_files : &usual;

    l->failure = LOADER_UNREACHABLE;
    l->refusal = RESP_ERROR_NONE;
    if (!line_dial_with(&l->line, p, place_wants_tls(p, &usual) ? tls : NULL, false, DIAL_MS,
                        l->problem, sizeof l->problem)) {
        if (l->line.is_rejected) l->failure = LOADER_REJECTED;
        return false;
    }
    l->conn_db = l->begins_in_db0 ? 0 : UINT64_MAX;
    l->entering = l->has_own_login ? 0 : who_enter(&l->out);
    l->login = LOGIN_SENT;
    /* Scripts set a token for the admin port, and rely on a certificate or on `default` here. */
    if (!l->has_own_login && who_token()) {
        loader_words(&l->out, WORDS(STR("HELLO")));
        l->entering = 1;
        l->login = LOGIN_ASKS_NEED;
    }
    if (!l->entering) enter(l);
    return true;
}

/* ---- sending ---- */

static void send_waiting(struct loader *l)
{
    char number[24];

    if (l->entering) return; /* after a failed AUTH or SELECT they would run in the wrong place */
    for (; l->send_at < l->tail && !l->again && l->out.len < OUT_BYTES; l->send_at++) {
        struct loader_request *r = request_at(l, l->send_at);
        if (r->state != WAITING) continue;
        r->selects = r->db != l->conn_db;
        if (r->selects) {
            int len = snprintf(number, sizeof number, "%lu", r->db);
            buf_printf(&l->out, "*2\r\n$6\r\nSELECT\r\n$%d\r\n%s\r\n", len, number);
            l->conn_db = r->db;
        }
        buf_append_str(&l->out, buf_str(&r->bytes));
        r->state = SENT;
        l->flying++;
    }
}

/* ---- answers ---- */

static void say_answer(struct loader *l, str reply)
{
    const struct http_place *p = &l->places[l->place];

    snprintf(l->problem, sizeof l->problem, "%s:%u answers %.*s", p->host, p->port,
             STR_ARG(resp_line(reply)));
}

static enum loader_verdict judge(struct loader *l, const struct loader_request *r, str reply)
{
    if (l->take) return l->take(l->context, r, reply);
    if (reply.at[0] != '-') return LOADER_DONE;
    if (resp_is_transient(reply, LOADER_RETRIES)) return LOADER_AGAIN;
    say_answer(l, reply);
    return LOADER_FAILED;
}

static bool take_reply(struct loader *l, str reply)
{
    struct loader_request *r;

    while ((r = request_at(l, l->reply_at))->state != SENT) l->reply_at++;
    if (r->selects) {
        r->selects = false;
        if (reply.at[0] == '+') return true;
        if (resp_is_transient(reply, LOADER_RETRIES)) {
            hang_up(l); /* what follows would go to another database */
            return true;
        }
        l->refusal = resp_error_of(reply);
        say_answer(l, reply);
        return false;
    }
    l->reply_at++;
    l->flying--;
    l->was_answered = true;
    l->patience = 0;
    enum loader_verdict v = judge(l, r, reply);
    r->state = v == LOADER_AGAIN ? AGAIN : DONE;
    l->again += v == LOADER_AGAIN;
    l->refused = v == LOADER_FAILED;
    if (l->refused && !l->problem[0]) say_answer(l, reply);
    for (; l->head < l->tail && request_at(l, l->head)->state == DONE; l->head++) {
        l->bytes -= request_at(l, l->head)->bytes.len;
        buf_done(&request_at(l, l->head)->bytes);
    }
    return v != LOADER_FAILED;
}

static bool reject(struct loader *l, str error)
{
    const struct http_place *p = &l->places[l->place];
    bool needs_login = !l->has_own_login && resp_error_of(error) == RESP_ERROR_NOAUTH;

    l->refusal = resp_error_of(error);
    l->failure = LOADER_REJECTED;
    snprintf(l->problem, sizeof l->problem, "%s:%u refuses: %.*s%s", p->host, p->port,
             STR_ARG(resp_line_text(error)),
             needs_login ? " Log in to the Redis port with --user NAME and --password-file FILE, "
                           "QUORATE_USER and QUORATE_PASSWORD, or a client certificate"
                         : "");
    if (!l->has_own_login && str_begins(error, STR("-" RESP_TEXT_NOT_INTEGER))) {
        l->failure = LOADER_NO_KEYSPACE;
        snprintf(l->problem, sizeof l->problem, "there is no keyspace %s", l->keyspace);
    }
    return false;
}

/* The reply to a command that begins a connection. A cluster without users refuses AUTH in the
 * words of a wrong password, while its admin port ignores credentials. ACL USERS tells the two
 * cases apart. */
static bool take_greeting(struct loader *l, str reply)
{
    l->entering--;
    if (resp_is_transient(reply, LOADER_RETRIES)) {
        hang_up(l);
    } else if (l->login == LOGIN_ASKS_NEED && resp_error_of(reply) == RESP_ERROR_NOAUTH) {
        loader_words(&l->out, WORDS(STR("AUTH"), str_of(who_name()), str_of(who_token())));
        l->entering = 1;
        l->login = LOGIN_SENT;
    } else if (l->login == LOGIN_ASKS_USERS) {
        if (!str_equal(reply, STR("*1\r\n$7\r\ndefault\r\n"))) return false; /* AUTH's problem */
        l->failure = LOADER_UNREACHABLE;
        l->problem[0] = 0;
        l->refusal = RESP_ERROR_NONE;
        l->has_no_users = true;
        enter(l);
    } else if (reply.at[0] == '-') {
        reject(l, reply);
        if (l->login != LOGIN_SENT || l->refusal != RESP_ERROR_WRONGPASS) return false;
        loader_words(&l->out, (str[]){STR("ACL"), STR("USERS")}, 2);
        l->entering = 1;
        l->login = LOGIN_ASKS_USERS;
    } else if (l->login != LOGIN_DONE) {
        enter(l);
    }
    return true;
}

static bool take_replies(struct loader *l)
{
    while (l->line.is_open && l->in.len) {
        size_t len = resp_value_length(buf_str(&l->in));
        bool is_reply = memchr("+-:*$", buf_bytes(&l->in)[0], 5) && (l->flying || l->entering);
        if (!len && is_reply) return true;
        str reply = str_from(buf_bytes(&l->in), len);
        if (!is_reply) {
            snprintf(l->problem, sizeof l->problem, "%s:%u does not speak the Redis protocol",
                     l->places[l->place].host, l->places[l->place].port);
            return false;
        }
        if (!(l->entering ? take_greeting(l, reply) : take_reply(l, reply))) return false;
        if (l->line.is_open) buf_consume(&l->in, len);
    }
    return true;
}

/* ---- a step ---- */

/* -1: the connection is gone. */
static int move_bytes(struct loader *l, u32 wait_ms)
{
    bool sends = l->out.len || line_has_unsent(&l->line), has_bytes = line_has_bytes(&l->line);
    struct pollfd both[] = {{.fd = l->line.fd, .events = (short)(POLLIN | (sends ? POLLOUT : 0))},
                            {.fd = l->stop_fd ? l->stop_fd : -1, .events = POLLIN}};

    if (poll(both, 2, has_bytes ? 0 : (int)wait_ms) == 0 && !has_bytes)
        l->patience += wait_ms == LOADER_SLICE_MS;
    struct pollfd p = both[0];
    l->stopped |= both[1].revents != 0;
    if (l->out.len && p.revents & POLLOUT) {
        ssize_t sent = line_send(&l->line, buf_bytes(&l->out), l->out.len);
        if (sent > 0)
            buf_consume(&l->out, (size_t)sent);
        else if (errno != EAGAIN && errno != EINTR)
            return -1;
    }
    if (!has_bytes && !(p.revents & (POLLIN | POLLHUP | POLLERR)) && !line_has_unsent(&l->line))
        return 0;
    ssize_t got = line_receive(&l->line, buf_reserve(&l->in, READ_BYTES), READ_BYTES);
    if (got > 0)
        buf_extend(&l->in, (size_t)got);
    else if (got == 0 || (errno != EAGAIN && errno != EINTR))
        return -1;
    return 0;
}

static bool give_up(struct loader *l)
{
    const struct http_place *p = &l->places[l->place];

    if (l->stopped) {
        snprintf(l->problem, sizeof l->problem, "stopped");
        return true;
    }
    if (l->patience <= l->patience_max) return false;
    if (!l->problem[0])
        snprintf(l->problem, sizeof l->problem, "%s:%u has not answered for %u s", p->host, p->port,
                 l->patience_max * LOADER_SLICE_MS / 1000);
    return true;
}

bool loader_step(struct loader *l, u32 wait_ms)
{
    if (!l->line.is_open && !dial(l)) {
        if (l->failure == LOADER_REJECTED && !l->was_answered) return false;
        l->patience += DIAL_MS / LOADER_SLICE_MS;
        l->place = (l->place + 1) % l->place_count;
        l->stopped |= dial_ready(l->stop_fd ? l->stop_fd : -1, POLLIN, LOADER_SLICE_MS);
        return !give_up(l);
    }
    if (l->again && !l->flying) { /* refused for now: all of them again, a little later */
        tool_sleep_ms(NULL, AGAIN_MS);
        l->patience++;
        rewind_all(l);
    }
    send_waiting(l);
    if (move_bytes(l, wait_ms)) {
        if (!l->was_answered &&
            line_was_rejected(&l->line, &l->places[l->place], l->problem, sizeof l->problem)) {
            l->failure = LOADER_REJECTED;
            return false;
        }
        hang_up(l);
        l->patience++;
    }
    if (!take_replies(l)) return false;
    if (!l->patience && !l->entering) l->problem[0] = 0;
    return !give_up(l);
}

bool loader_put_tagged(struct loader *l, struct buf *command, u64 tag)
{
    while (l->tail - l->head >= LOADER_WINDOW || (l->tail > l->head && l->bytes > WINDOW_BYTES))
        if (!loader_step(l, LOADER_SLICE_MS)) return false;
    l->bytes += command->len;
    *request_at(l, l->tail++) = (struct loader_request){.bytes = *command, .db = l->db, .tag = tag};
    *command = (struct buf){0};
    /* Now and then, so that the server has something to do meanwhile. */
    return l->tail % TOGETHER || loader_step(l, 0);
}

bool loader_put(struct loader *l, struct buf *command) { return loader_put_tagged(l, command, 0); }

bool loader_put_words(struct loader *l, const str *words, u32 count, u64 tag)
{
    struct buf command = {0};

    loader_words(&command, words, count);
    bool ok = loader_put_tagged(l, &command, tag);
    buf_done(&command);
    return ok;
}

bool loader_drain(struct loader *l)
{
    while (!loader_is_idle(l))
        if (!loader_step(l, LOADER_SLICE_MS)) return false;
    return true;
}

static enum loader_verdict keep_reply(void *context, const struct loader_request *r, str reply)
{
    struct buf *out = context;

    (void)r;
    if (resp_is_transient(reply, RESP_RETRY_FOREIGN)) return LOADER_AGAIN;
    buf_clear(out);
    buf_append_str(out, reply);
    return LOADER_DONE;
}

bool loader_ask(struct loader *l, struct buf *command, struct buf *reply)
{
    enum loader_verdict (*take)(void *, const struct loader_request *, str) = l->take;
    void *context = l->context;

    if (!loader_drain(l)) return false;
    l->take = keep_reply;
    l->context = reply;
    bool ok = loader_put(l, command) && loader_drain(l);
    l->take = take;
    l->context = context;
    return ok;
}

bool loader_ask_words(struct loader *l, const str *words, u32 count, struct buf *reply)
{
    struct buf command = {0};

    loader_words(&command, words, count);
    bool ok = loader_ask(l, &command, reply);
    buf_done(&command);
    return ok;
}

void loader_close(struct loader *l)
{
    line_close(&l->line);
    for (; l->ring && l->head < l->tail; l->head++) buf_done(&request_at(l, l->head)->bytes);
    mem_free(l->ring);
    l->ring = NULL;
    buf_done(&l->in);
    buf_done(&l->out);
    buf_done(&l->auth);
}

bool loader_count_keys(struct loader *l, u64 db, u64 *out)
{
    struct buf reply = {0};
    i64 count = 0;

    l->db = db;
    bool ok = loader_ask_words(l, WORDS(STR("DBSIZE")), &reply);
    if (ok && buf_bytes(&reply)[0] == '-')
        snprintf(l->problem, sizeof l->problem, "%.*s", STR_ARG(resp_line_text(buf_str(&reply))));
    ok = ok && resp_line_integer(buf_str(&reply), &count);
    buf_done(&reply);
    *out = (u64)count;
    return ok;
}
