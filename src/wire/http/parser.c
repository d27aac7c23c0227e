/* The only file that knows llhttp. The callbacks pause llhttp after the head, after each chunk and
 * at the end of the message, so one run of llhttp yields at most one piece of the body. Each
 * message starts from a fresh llhttp state. */
#include "wire/http/parser.h"

#include "base/buf.h"
#include "base/mem.h"

#include <llhttp.h>

enum { CRLF = '\r' << 8 | '\n' };

struct message {
    struct http_head head;
    bool has_head, is_complete, expects_no_body;
    enum http_fault fault;
    size_t field_bytes; /* counted against limits.head_bytes */
    size_t name_start;  /* of the field that is arriving, in its buffer */
    u64 body_bytes, body_bytes_max;
    u16 last_two;              /* the latest bytes that llhttp used */
    u8 method[32], method_len; /* with allows_any_method */
    bool has_method;

    /* Results of one run of llhttp. */
    str piece;
    bool chunk_ended;
};

struct http_parser {
    llhttp_t llhttp;
    enum http_parser_kind kind;
    bool reports_interim, allows_any_method;
    struct http_limits limits;
    struct buf start_line; /* only its target or reason phrase */
    struct buf headers, trailers;
    struct message message;
};

/* ---- callbacks of llhttp ---- */

static int fail(struct http_parser *p, enum http_fault fault)
{
    if (!p->message.fault) p->message.fault = fault;
    return -1;
}

static int keep(struct http_parser *p, struct buf *to, const char *at, size_t bytes)
{
    p->message.field_bytes += bytes;
    if (p->message.field_bytes > p->limits.head_bytes) return fail(p, HTTP_FAULT_FIELDS_TOO_LARGE);
    buf_append(to, at, bytes);
    return 0;
}

static int on_target(llhttp_t *l, const char *at, size_t bytes)
{
    struct http_parser *p = l->data;

    if (p->start_line.len + bytes > p->limits.target_bytes)
        return fail(p, HTTP_FAULT_TARGET_TOO_LONG);
    return keep(p, &p->start_line, at, bytes);
}

static int on_reason(llhttp_t *l, const char *at, size_t bytes)
{
    struct http_parser *p = l->data;

    return keep(p, &p->start_line, at, bytes);
}

static struct buf *current_fields(struct http_parser *p)
{
    return p->message.has_head ? &p->trailers : &p->headers;
}

static int on_name(llhttp_t *l, const char *at, size_t bytes)
{
    return keep(l->data, current_fields(l->data), at, bytes);
}

/* llhttp 8 accepts spaces in a name. RFC 9112, section 5.1, forbids them. */
static int on_name_end(llhttp_t *l)
{
    struct http_parser *p = l->data;
    struct buf *fields = current_fields(p);
    size_t start = p->message.name_start;

    if (fields->len == start ||
        !http_is_token(str_from(buf_bytes(fields) + start, fields->len - start)))
        return fail(p, HTTP_FAULT_MALFORMED);
    buf_append_u8(fields, ':');
    return 0;
}

static int on_value(llhttp_t *l, const char *at, size_t bytes)
{
    struct http_parser *p = l->data;

    if (!http_is_field_value(str_from(at, bytes))) return fail(p, HTTP_FAULT_MALFORMED);
    return keep(p, current_fields(p), at, bytes);
}

static int on_value_end(llhttp_t *l)
{
    struct http_parser *p = l->data;
    struct buf *fields = current_fields(p);

    buf_append_u8(fields, '\n');
    p->message.name_start = fields->len;
    return 0;
}

/* RFC 9112, sections 6.1 and 6.3. */
static enum http_fault check_request_coding(const struct http_head *head)
{
    struct http_fields rest = head->fields;
    struct http_field field;
    u32 count = 0;
    bool is_only_chunked = false;

    while (http_fields_next(&rest, &field))
        if (str_is_word(field.name, "transfer-encoding"))
            is_only_chunked = ++count == 1 && str_is_word(field.value, "chunked");
    if (!count) return HTTP_FAULT_NONE;
    if (head->framing != HTTP_FRAMING_CHUNKED || head->minor_version != 1)
        return HTTP_FAULT_MALFORMED;
    return is_only_chunked ? HTTP_FAULT_NONE : HTTP_FAULT_UNKNOWN_CODING;
}

static enum http_framing framing_of(const llhttp_t *l)
{
    if (l->flags & F_SKIPBODY) return HTTP_FRAMING_NONE;
    if (l->flags & F_CHUNKED) return HTTP_FRAMING_CHUNKED;
    if (l->flags & F_CONTENT_LENGTH)
        return l->content_length ? HTTP_FRAMING_LENGTH : HTTP_FRAMING_NONE;
    return l->type == HTTP_REQUEST ? HTTP_FRAMING_NONE : HTTP_FRAMING_UNTIL_CLOSE;
}

static int on_head_end(llhttp_t *l)
{
    struct http_parser *p = l->data;
    struct message *m = &p->message;
    struct http_head *head = &m->head;

    l->upgrade = 0; /* neither Upgrade nor CONNECT leaves HTTP here */
    if (l->type == HTTP_RESPONSE && (m->expects_no_body || !http_status_has_body(l->status_code)))
        l->flags |= F_SKIPBODY;
    *head = (struct http_head){.minor_version = l->http_minor,
                               .fields = {buf_str(&p->headers)},
                               .framing = framing_of(l),
                               .keep_alive = llhttp_should_keep_alive(l)};
    if (head->framing == HTTP_FRAMING_LENGTH) head->length = l->content_length;

    if (l->type == HTTP_REQUEST) {
        enum http_fault fault = check_request_coding(head);
        if (fault) return fail(p, fault);
        head->method = m->has_method ? str_from(m->method, m->method_len)
                                     : str_of(llhttp_method_name(l->method));
        head->target = buf_str(&p->start_line);
        head->expects_continue = head->minor_version == 1 && head->framing != HTTP_FRAMING_NONE &&
                                 str_is_word(http_fields_get(head->fields, "expect"),
                                             "100-continue");
    } else {
        if (l->status_code < 100 || (l->status_code == 101 && !p->reports_interim))
            return fail(p, HTTP_FAULT_MALFORMED);
        head->status = l->status_code;
        head->reason = buf_str(&p->start_line);
    }
    m->has_head = true;
    m->is_complete = head->framing == HTTP_FRAMING_NONE;
    m->field_bytes = m->name_start = 0;
    return HPE_PAUSED;
}

/* The bytes up to the limit are delivered, so the result does not depend on how input is split. */
static int on_body(llhttp_t *l, const char *at, size_t bytes)
{
    struct http_parser *p = l->data;
    struct message *m = &p->message;

    if (!bytes) return 0;
    assert(!m->piece.len);
    m->piece = str_from(at, (size_t)u64_min(bytes, m->body_bytes_max - m->body_bytes));
    m->body_bytes += m->piece.len;
    return m->piece.len < bytes ? fail(p, HTTP_FAULT_BODY_TOO_LARGE) : 0;
}

static int on_chunk_end(llhttp_t *l)
{
    struct http_parser *p = l->data;

    p->message.chunk_ended = true;
    return HPE_PAUSED;
}

static int on_message_end(llhttp_t *l)
{
    struct http_parser *p = l->data;

    p->message.is_complete = true;
    return HPE_PAUSED;
}

static const llhttp_settings_t callbacks = {
    .on_url = on_target,
    .on_status = on_reason,
    .on_header_field = on_name,
    .on_header_field_complete = on_name_end,
    .on_header_value = on_value,
    .on_header_value_complete = on_value_end,
    .on_headers_complete = on_head_end,
    .on_body = on_body,
    .on_chunk_complete = on_chunk_end,
    .on_message_complete = on_message_end,
};

/* ---- the parser ---- */

static void wipe(struct buf *b)
{
    if (b->len) explicit_bzero(buf_bytes(b), b->len);
    buf_clear(b);
}

void http_parser_reset(struct http_parser *p)
{
    llhttp_init(&p->llhttp, p->kind == HTTP_PARSE_REQUESTS ? HTTP_REQUEST : HTTP_RESPONSE,
                &callbacks);
    p->llhttp.data = p;
    wipe(&p->start_line);
    wipe(&p->headers);
    wipe(&p->trailers);
    p->message = (struct message){.body_bytes_max = p->limits.body_bytes};
}

struct http_parser *http_parser_new(enum http_parser_kind kind, struct http_limits limits)
{
    struct http_parser *p = mem_zalloc(sizeof *p);

    p->kind = kind;
    p->limits = limits;
    http_parser_reset(p);
    return p;
}

void http_parser_free(struct http_parser *p)
{
    if (!p) return;
    http_parser_reset(p);
    buf_done(&p->start_line);
    buf_done(&p->headers);
    buf_done(&p->trailers);
    mem_free(p);
}

/* Runs llhttp until it pauses, fails or has used all input. Returns whether it used all input
 * without a pause or a fault. */
static bool run(struct http_parser *p, str input, size_t *used)
{
    struct message *m = &p->message;
    const char *from = input.len ? (const char *)input.at + *used : ""; /* never NULL */
    size_t bytes = input.len - *used;

    m->piece = (str){0};
    m->chunk_ended = false;
    llhttp_errno_t result = llhttp_execute(&p->llhttp, from, bytes);
    if (result == HPE_PAUSED) {
        bytes = (size_t)(llhttp_get_error_pos(&p->llhttp) - from);
        llhttp_resume(&p->llhttp);
    } else if (result != HPE_OK) {
        fail(p, HTTP_FAULT_MALFORMED);
    }
    *used += bytes;

    /* llhttp 8 skips the two bytes after a chunk's data without looking at them. */
    for (size_t i = bytes - size_min(bytes, 2); i < bytes; i++)
        m->last_two = (u16)(m->last_two << 8 | (u8)from[i]);
    if (m->chunk_ended && m->last_two != CRLF) fail(p, HTTP_FAULT_MALFORMED);
    return result == HPE_OK;
}

/* llhttp knows a fixed list of methods, and so gets PUT in place of the method. PRI begins the preface
 * of HTTP/2, which llhttp refuses. Returns the number of bytes used. */
static size_t read_method(struct http_parser *p, str input)
{
    struct message *m = &p->message;

    for (size_t i = 0; i < input.len; i++) {
        u8 c = input.at[i];
        bool is_letter = (c >= 'A' && c <= 'Z') || c == '-' || c == '_';
        if (is_letter && m->method_len < sizeof m->method) {
            m->method[m->method_len++] = c;
        } else if (m->method_len || (c != '\r' && c != '\n')) {
            bool is_preface = str_equal(str_from(m->method, m->method_len), STR("PRI"));
            m->has_method = true;
            if (!m->method_len || llhttp_execute(&p->llhttp, is_preface ? "PRI" : "PUT", 3))
                fail(p, HTTP_FAULT_MALFORMED);
            return i;
        }
    }
    return input.len;
}

static void skip_interim_response(struct http_parser *p)
{
    struct message before = p->message;

    http_parser_reset(p);
    p->message.expects_no_body = before.expects_no_body;
    p->message.body_bytes_max = before.body_bytes_max;
}

struct http_event http_parse(struct http_parser *p, str input, bool is_last)
{
    struct message *m = &p->message;
    size_t used = p->allows_any_method && !m->has_method ? read_method(p, input) : 0;

    if (m->head.length > m->body_bytes_max) fail(p, HTTP_FAULT_BODY_TOO_LARGE);
    while (!m->fault && !m->is_complete) {
        bool had_head = m->has_head;
        bool is_drained = run(p, input, &used);

        if (m->piece.len) return (struct http_event){HTTP_EVENT_BODY, used, .body = m->piece};
        if (m->has_head && !had_head) {
            if (p->kind == HTTP_PARSE_REQUESTS || m->head.status >= 200 || p->reports_interim)
                return (struct http_event){.kind = HTTP_EVENT_HEAD, .used = used};
            skip_interim_response(p);
        }
        if (!is_drained) continue;
        if (!is_last) return (struct http_event){.kind = HTTP_EVENT_NEED_INPUT, .used = used};
        m->is_complete = m->head.framing == HTTP_FRAMING_UNTIL_CLOSE;
        if (!m->is_complete) fail(p, HTTP_FAULT_TRUNCATED);
    }
    return (struct http_event){m->fault ? HTTP_EVENT_FAILED : HTTP_EVENT_END, used,
                               .fault = m->fault};
}

const struct http_head *http_parser_head(const struct http_parser *p)
{
    return p->message.has_head ? &p->message.head : NULL;
}

struct http_fields http_parser_trailers(const struct http_parser *p)
{
    return (struct http_fields){p->message.is_complete ? buf_str(&p->trailers) : (str){0}};
}

void http_parser_limit_body(struct http_parser *p, u64 bytes)
{
    assert(p->message.body_bytes == 0);
    p->message.body_bytes_max = bytes;
}

void http_parser_report_interim(struct http_parser *p) { p->reports_interim = true; }

void http_parser_allow_any_method(struct http_parser *p) { p->allows_any_method = true; }

void http_parser_expect_no_body(struct http_parser *p)
{
    assert(p->kind == HTTP_PARSE_RESPONSES);
    assert(!p->message.has_head);
    p->message.expects_no_body = true;
}
