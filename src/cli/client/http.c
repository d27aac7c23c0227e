#include "cli/client/http.h"

#include "base/assert.h"
#include "base/percent.h"
#include "cli/client/dial.h"
#include "cli/client/who.h"
#include "wire/http/parser.h"
#include "wire/http/writer.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

enum { HEAD_BYTES_MAX = 16 * 1024, REDIRECTS_MAX = 4, LOCATION_BYTES_MAX = 2048, BODY_BYTES_MAX = 256 << 20 };

static bool send_all(struct line *l, str bytes, u32 timeout_ms)
{
    while (bytes.len) {
        if (!line_ready(l, POLLOUT, timeout_ms)) return false;
        ssize_t part = line_send(l, bytes.at, bytes.len);
        if (part < 0 && (errno == EAGAIN || errno == EINTR)) continue;
        if (part <= 0) return false;
        bytes = str_from(bytes.at + part, bytes.len - (size_t)part);
    }
    return true;
}

static err write_request(const struct http_request *q, struct buf *out)
{
    struct buf credentials = {0};
    bool is_for_node = !q->own_fields.text.len;
    struct http_field field;
    struct http_writer w;

    http_write_request_line(&w, out, str_of(q->method), str_of(q->path));
    if (is_for_node) http_write_host(&w, q->place.host, q->place.port);
    for (struct http_fields rest = q->own_fields; http_fields_next(&rest, &field);)
        http_write_field(&w, field.name, field.value);
    if (!q->session) http_write_field(&w, STR("Connection"), STR("close"));
    if (is_for_node) who_put(&credentials);
    if (credentials.len) http_write_field(&w, STR("Authorization"), buf_str(&credentials));
    buf_done(&credentials);
    if (q->body.len || strcmp(q->method, "GET") != 0) {
        if (is_for_node) http_write_field(&w, STR("Content-Type"), STR("application/x-www-form-urlencoded"));
        http_write_framing(&w, q->body.len);
    }
    err e = http_write_head_end(&w);
    if (!e) http_write_body(&w, q->body);
    return e;
}

/* Callers repeat a request without an answer, so an invalid one gets the 400 of a server. */
static void refuse_invalid(struct http_answer *out)
{
    static const char reason[] = "a name, the address or the token contains a space or a control character";

    out->status = 400;
    out->whole = true;
    buf_printf(&out->body, "{\"error\":\"INVALID\",\"reason\":\"%s\"}\n", reason);
}

/* 1: more bytes; 0: the end; -1: too late or broken. */
static int receive(struct line *l, struct buf *in, u32 timeout_ms)
{
    for (;;) {
        if (!line_ready(l, POLLIN, timeout_ms)) return -1;
        ssize_t part = line_receive(l, buf_reserve(in, 64 * 1024), 64 * 1024);
        if (part > 0) {
            buf_extend(in, (size_t)part);
            return 1;
        }
        if (part == 0) return 0;
        if (errno != EAGAIN && errno != EINTR) return -1;
    }
}

static bool is_streamed(const struct http_request *q, const struct http_answer *out)
{
    return q->take && out->status == 200;
}

/* False: the response has ended or failed, or the caller wants no more of it. */
static bool take_input(struct http_parser *parser, struct buf *in, bool is_last,
                       const struct http_request *q, struct http_answer *out)
{
    for (;;) {
        struct http_event event = http_parse(parser, buf_str(in), is_last);
        if (event.kind == HTTP_EVENT_HEAD) {
            out->status = http_parser_head(parser)->status;
            if (is_streamed(q, out)) http_parser_limit_body(parser, UINT64_MAX);
        } else if (event.kind == HTTP_EVENT_BODY && is_streamed(q, out)) {
            if (!q->take(q->context, event.body)) return false;
        } else if (event.kind == HTTP_EVENT_BODY) {
            buf_append_str(&out->body, event.body);
        }
        buf_consume(in, event.used);
        out->whole = event.kind == HTTP_EVENT_END;
        if (event.kind != HTTP_EVENT_HEAD && event.kind != HTTP_EVENT_BODY)
            return event.kind == HTTP_EVENT_NEED_INPUT;
    }
}

static void read_answer(struct line *l, const struct http_request *q, struct http_answer *out,
                        char location[LOCATION_BYTES_MAX])
{
    const struct http_limits limits = {.head_bytes = HEAD_BYTES_MAX, .body_bytes = BODY_BYTES_MAX};
    struct http_parser *parser = http_parser_new(HTTP_PARSE_RESPONSES, limits);
    struct buf in = {0};
    int more;

    do more = receive(l, &in, q->timeout_ms);
    while (more >= 0 && take_input(parser, &in, more == 0, q, out));
    str to = out->status && !q->own_fields.text.len ? http_fields_get(http_parser_head(parser)->fields, "location") : (str){0};
    if (to.len && to.len < LOCATION_BYTES_MAX) snprintf(location, LOCATION_BYTES_MAX, "%.*s", STR_ARG(to));
    http_parser_free(parser);
    if (!out->status)
        snprintf(out->problem, sizeof out->problem, "no HTTP answer from %s:%u within %u ms", q->place.host, q->place.port,
            q->timeout_ms);
    else if (!out->whole)
        snprintf(out->problem, sizeof out->problem, "the answer of %s:%u is incomplete", q->place.host, q->place.port);
    buf_done(&in);
}

/* http://host:port/path: ask there instead, by TLS if it was so here. */
static bool follow(struct http_request *q, const char *location, char *path, size_t size)
{
    char host[NODE_HOST_MAX];
    u16 port;

    if (strncmp(location, "http", 4) == 0) location += strncmp(location, "https", 5) == 0 ? 5 : 4;
    if (!str_begins(str_of(location), STR("://"))) return false;
    location += strlen("://");
    size_t used = strcspn(location, "/?");
    if (!place_split(str_from(location, used), host, &port)) return false;
    if (snprintf(path, size, "%s", location + used) >= (int)size) return false;
    snprintf(q->place.host, sizeof q->place.host, "%s", host);
    q->place.port = port;
    q->path = path;
    return true;
}

static bool send_request(const struct http_request *q, struct line *l, str request, struct http_answer *out)
{
    out->reached = true;
    if (send_all(l, request, q->timeout_ms)) return true;
    snprintf(out->problem, sizeof out->problem, "%s:%u closed the connection", q->place.host, q->place.port);
    return false;
}

static void end_exchange(const struct http_request *q, struct line *l, struct http_answer *out)
{
    out->refused = out->status ? out->status == 401 || out->status == 403 || out->status == 429
                               : line_was_rejected(l, &q->place, out->problem, sizeof out->problem);
    if (!q->session || !out->whole || out->status / 100 == 3) line_close(l);
}

static void ask_once(struct http_request *q, struct buf *request, struct http_answer *out, char *location)
{
    struct line own = {0}, *l = q->session ? &q->session->line : &own;

    who_ask();
    buf_clear(request);
    if (write_request(q, request)) {
        refuse_invalid(out);
        return;
    }
    if (l->is_open && line_ready(l, POLLIN, 0)) line_close(l); /* the server has closed it */
    if (!l->is_open && !line_dial(l, &q->place, q->timeout_ms, out->problem, sizeof out->problem)) {
        out->refused = l->is_rejected;
        return;
    }
    if (send_request(q, l, buf_str(request), out)) read_answer(l, q, out, location);
    end_exchange(q, l, out);
}

void http_send(struct http_request *q, struct http_answer *out)
{
    struct line *l = &q->session->line;
    struct buf request = {0};

    *out = (struct http_answer){0};
    if (q->env)
        q->env->send_http(q->env, q);
    else if (l->is_open && (write_request(q, &request) || !send_request(q, l, buf_str(&request), out)))
        end_exchange(q, l, out);
    buf_done(&request);
}

void http_receive(const struct http_request *q, struct http_answer *out)
{
    char location[LOCATION_BYTES_MAX];

    if (q->env) q->env->receive_http(q->env, q, out);
    if (q->env || !q->session->line.is_open) return;
    read_answer(&q->session->line, q, out, location);
    end_exchange(q, &q->session->line, out);
}

void http_ask(struct http_request *q, struct http_answer *out)
{
    char path[LOCATION_BYTES_MAX];
    struct buf request = {0};

    *out = (struct http_answer){0};
    for (u32 i = 0; i <= REDIRECTS_MAX; i++) {
        char location[LOCATION_BYTES_MAX] = "";
        if (q->env)
            q->env->ask_http(q->env, q, out, location, sizeof location);
        else
            ask_once(q, &request, out, location);
        if ((out->status != 307 && out->status != 308) || !follow(q, location, path, sizeof path))
            break;
        http_answer_done(out);
        out->reached = out->whole = false;
    }
    buf_done(&request);
    q->path = NULL; /* it may be ours */
}

void http_answer_done(struct http_answer *a)
{
    buf_done(&a->body);
    a->status = 0;
}

const char *http_error(const struct http_answer *a)
{
    if (a->refused) return "REFUSED";
    return a->status ? "FAILED" : "UNREACHABLE";
}

bool url_put(char *out, size_t size, const char *word)
{
    struct buf text = {0};

    for (; *word && text.len + sizeof "%XX" <= size; word++) percent_append(&text, str_from(word, 1), "-_.:@");
    mem_copy(out, buf_bytes(&text), text.len);
    out[text.len] = 0;
    buf_done(&text);
    return !*word;
}

u32 http_get(const char *host, u16 port, const char *path, int timeout_ms, char *body, size_t size)
{
    struct http_request q = {.method = "GET", .path = path, .timeout_ms = (u32)timeout_ms};
    struct http_answer a;

    snprintf(q.place.host, sizeof q.place.host, "%s", host);
    q.place.port = port;
    http_ask(&q, &a);
    if (size) snprintf(body, size, "%.*s", STR_ARG(buf_str(&a.body)));
    u32 status = a.status;
    http_answer_done(&a);
    return status;
}
