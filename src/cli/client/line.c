/* See dial.h: a socket, and a session of TLS over it where that is wanted. */
#include "base/assert.h"
#include "cli/client/dial.h"
#include "cli/client/profile.h"
#include "runtime/env/env_real.h"
#include "security/tls/tls.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PIECE_BYTES = 64 * 1024 };

/* ---- places ---- */

bool place_split(str text, char host[NODE_HOST_MAX], u16 *port)
{
    char digits[8];
    const char *all = (const char *)text.at, *colon = memrchr(all, ':', text.len);

    if (!colon) return false;
    size_t host_len = (size_t)(colon - all), port_len = text.len - host_len - 1;
    if (host_len >= 2 && all[0] == '[' && all[host_len - 1] == ']') { /* [::1]:7379 */
        all++;
        host_len -= 2;
    } else if (memchr(all, ':', host_len)) {
        return false; /* an IPv6 address wants its brackets */
    }
    if (host_len == 0 || host_len >= NODE_HOST_MAX || port_len >= sizeof digits) return false;
    memcpy(digits, colon + 1, port_len);
    digits[port_len] = 0;
    u64 number = strtoul(digits, NULL, 10);
    if (digits[strspn(digits, "0123456789")] || !number || number > UINT16_MAX) return false;
    memcpy(host, all, host_len);
    host[host_len] = 0;
    *port = (u16)number;
    return true;
}

bool place_parse(const char *text, struct http_place *out)
{
    static const struct {
        const char *scheme;
        enum place_tls tls;
    } schemes[] = {{"redis://", PLACE_TLS_NEVER},
                   {"http://", PLACE_TLS_NEVER},
                   {"rediss://", PLACE_TLS_ALWAYS},
                   {"https://", PLACE_TLS_ALWAYS}};

    out->tls = PLACE_TLS_AS_SET;
    out->is_foreign = false;
    for (size_t i = 0; i < ARRAY_LEN(schemes); i++) {
        size_t len = strlen(schemes[i].scheme);
        if (strncmp(text, schemes[i].scheme, len) != 0) continue;
        out->tls = schemes[i].tls;
        text += len;
        break;
    }
    return place_split(str_of(text), out->host, &out->port);
}

/* ---- settings of the process ---- */

static const char *const variables[][2] = {{"--tls", "QUORATE_TLS"},
                                           {"--tls-ca", "QUORATE_TLS_CA"},
                                           {"--tls-cert", "QUORATE_TLS_CERT"},
                                           {"--tls-key", "QUORATE_TLS_KEY"}};

static const char *variable_of(const char *flag, size_t len)
{
    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        if (strlen(variables[i][0]) == len && memcmp(flag, variables[i][0], len) == 0)
            return variables[i][1];
    return NULL;
}

/* False: the text is no value of --tls. */
static bool read_tls_mode(const char *text, bool *is_on)
{
    enum { OFF_WORDS = 4 };
    static const char *const words[] = {"off",     "no",       "false",  "0",      "on",
                                        "yes",     "true",     "1",      "y",      "optional",
                                        "require", "required", "always", "enable", "enabled"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        *is_on = i >= OFF_WORDS;
        if (str_is_word(str_of(text), words[i])) return true;
    }
    return false;
}

int dial_take_flags(int argc, char **argv)
{
    int left = 0;
    bool has_ended = false; /* the arguments after -- are another program's */

    for (int i = 0; i < argc; i++) {
        has_ended |= strcmp(argv[i], "--") == 0;
        size_t len = strcspn(argv[i], "=");
        const char *variable = variable_of(argv[i], len), *value = argv[i] + len + 1;
        if (!variable || has_ended) {
            argv[left++] = argv[i];
            continue;
        }
        if (!argv[i][len]) value = ++i < argc ? argv[i] : "";
        if (!*value) {
            fprintf(stderr, "quorate: %.*s needs a value\n", (int)len,
                    argv[i < argc ? i : argc - 1]);
            return -1;
        }
        bool is_on;
        if (!strcmp(variable, "QUORATE_TLS") && !read_tls_mode(value, &is_on)) {
            fprintf(stderr, "quorate: --tls must be on or off, not %s\n", value);
            return -1;
        }
        setenv(variable, value, 1);
    }
    argv[left] = NULL;
    return left;
}

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value && *value ? value : otherwise;
}

static const char *tls_file(const struct http_place *to, const char *name, enum profile_field field)
{
    return variable(name, to->is_foreign ? NULL : profile_value(field));
}

bool place_wants_tls(const struct http_place *to, struct tls_options *out)
{
    const char *mode = variable("QUORATE_TLS", NULL);
    bool is_on;

    *out = (struct tls_options){.cert = tls_file(to, "QUORATE_TLS_CERT", PROFILE_TLS_CERT),
                                .key = tls_file(to, "QUORATE_TLS_KEY", PROFILE_TLS_KEY),
                                .ca = tls_file(to, "QUORATE_TLS_CA", PROFILE_TLS_CA)};
    if (to->tls != PLACE_TLS_AS_SET) return to->tls != PLACE_TLS_NEVER;
    if (mode) return !read_tls_mode(mode, &is_on) || is_on;
    return out->ca || out->cert;
}

void place_sets_others(const struct http_place *p)
{
    if (p->tls != PLACE_TLS_AS_SET)
        setenv("QUORATE_TLS", p->tls == PLACE_TLS_ALWAYS ? "on" : "off", 1);
}

/* ---- moving bytes ---- */

/* False: the connection is gone. */
static bool push(const struct line *l)
{
    struct buf *out = tls_out(l->tls);

    while (out->len) {
        ssize_t sent = send(l->fd, buf_bytes(out), out->len, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR) continue;
        if (sent < 0) return errno == EAGAIN;
        buf_consume(out, (size_t)sent);
    }
    return true;
}

/* As recv(2), into the session. */
static ssize_t pull(const struct line *l)
{
    struct buf *in = tls_in(l->tls);
    ssize_t got = recv(l->fd, buf_reserve(in, PIECE_BYTES), PIECE_BYTES, 0);

    if (got > 0) buf_extend(in, (size_t)got);
    return got;
}

bool line_has_unsent(const struct line *l) { return l->tls && tls_out(l->tls)->len > 0; }

bool line_has_bytes(const struct line *l)
{
    return l->tls && (tls_in(l->tls)->len > 0 || !tls_is_drained(l->tls));
}

bool line_ready(struct line *l, short events, u32 timeout_ms)
{
    nanos end = env_real_mono() + timeout_ms * NANOS_MS;

    if (!l->tls) return dial_ready(l->fd, events, timeout_ms);
    for (;;) {
        if (!push(l)) return true; /* the next call tells */
        bool waits = line_has_unsent(l);
        if ((events & POLLIN && line_has_bytes(l)) || (events & POLLOUT && !waits)) return true;
        nanos now = env_real_mono();
        struct pollfd p = {.fd = l->fd,
                           .events = (short)((events & POLLIN) | (waits ? POLLOUT : 0))};
        if (poll(&p, 1, (int)((end > now ? end - now : 0) / NANOS_MS)) != 1) return false;
        if (p.revents & ~POLLOUT) return true;
    }
}

ssize_t line_send(struct line *l, const void *from, size_t size)
{
    if (!l->tls) return send(l->fd, from, size, MSG_NOSIGNAL);
    if (!push(l)) return -1;
    if (line_has_unsent(l)) {
        errno = EAGAIN;
        return -1;
    }
    size_t piece = size_min(size, PIECE_BYTES);
    tls_write(l->tls, from, piece);
    return push(l) ? (ssize_t)piece : -1;
}

ssize_t line_receive(struct line *l, void *to, size_t size)
{
    if (!l->tls) return recv(l->fd, to, size, 0);
    for (;;) {
        size_t got = tls_read(l->tls, to, size);
        if (got) return (ssize_t)got;
        if (tls_state(l->tls) == TLS_ENDED) return 0;
        errno = ECONNRESET; /* forged, or cut before its end was said */
        if (tls_state(l->tls) != TLS_OPEN || !push(l)) return -1;
        ssize_t pulled = pull(l);
        if (pulled == 0) errno = ECONNRESET;
        if (pulled <= 0) return -1;
    }
}

/* ---- its life ---- */

static bool shake(struct line *l, const struct http_place *to, u32 timeout_ms, char *problem,
                  size_t size)
{
    nanos end = env_real_mono() + timeout_ms * NANOS_MS;
    bool alive = true;

    while (tls_shake(l->tls) == TLS_SHAKES && alive) {
        nanos now = env_real_mono();
        if (!push(l)) break;
        alive = now < end && dial_ready(l->fd, POLLIN, (u32)((end - now) / NANOS_MS) + 1) &&
                pull(l) > 0;
    }
    push(l); /* also the alert that says why */
    if (tls_state(l->tls) == TLS_OPEN) return true;
    snprintf(problem, size, "no TLS with %s:%u: %s", to->host, to->port,
             alive ? tls_problem(l->tls)
                   : "the server does not answer; is TLS enabled on that port?");
    return false;
}

static bool begin_tls(struct line *l, const struct http_place *to, const struct tls_options *o,
                      bool is_http2, u32 timeout_ms, char *problem, size_t size)
{
    struct tls_context *context;

    if (tls_context_new(o, &context, problem, size)) return false;
    l->tls = tls_dial(context, to->host);
    tls_context_free(context);
    if (is_http2) tls_offer_http2(l->tls);
    return shake(l, to, timeout_ms, problem, size);
}

bool line_dial_with(struct line *l, const struct http_place *to, const struct tls_options *tls,
                    bool is_http2, u32 timeout_ms, char *problem, size_t size)
{
    *l = (struct line){.fd = dial_to(to->host, to->port, timeout_ms, problem, size)};
    if (l->fd < 0) return false;
    l->is_open = true;
    if (!tls || begin_tls(l, to, tls, is_http2, timeout_ms, problem, size)) return true;
    bool is_rejected = !l->tls || tls_state(l->tls) == TLS_BROKEN;
    line_close(l);
    l->is_rejected = is_rejected;
    return false;
}

bool line_dial(struct line *l, const struct http_place *to, u32 timeout_ms, char *problem,
               size_t size)
{
    struct tls_options o;

    return line_dial_with(l, to, place_wants_tls(to, &o) ? &o : NULL, false, timeout_ms, problem,
                          size);
}

bool line_was_rejected(struct line *l, const struct http_place *to, char *problem, size_t size)
{
    u8 byte;

    if (!l->tls) return false;
    if (tls_state(l->tls) == TLS_OPEN && pull(l) > 0) (void)tls_read(l->tls, &byte, 1);
    if (tls_state(l->tls) != TLS_BROKEN) return false;
    snprintf(problem, size, "%s:%u refuses the TLS connection: %s (see --tls-cert and --tls-key)",
             to->host, to->port, tls_problem(l->tls));
    return true;
}

void line_close(struct line *l)
{
    if (!l->is_open) return;
    if (l->tls) {
        tls_end(l->tls);
        push(l);
        tls_free(l->tls);
    }
    close(l->fd);
    *l = (struct line){0};
}
