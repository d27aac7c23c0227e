/* The generator's S3 client: GetObject and PutObject in path style, one request at a time. Payloads
 * are unsigned, so that hashing does not limit the generator. */
#include "base/mem.h"
#include "base/percent.h"
#include "runtime/env/env_real.h"
#include "verify/bench/load_conn.h"
#include "wire/http/parser.h"
#include "wire/http/writer.h"
#include "wire/s3/signature.h"
#include "wire/s3/xml.h"

#include <stdio.h>
#include <time.h>

enum { HEAD_BYTES_MAX = 16 * KIB, ERROR_BYTES_MAX = 16 * KIB, CODE_BYTES = 32 };

struct s3_conn {
    struct http_parser *parser;
    struct buf error; /* the body of a response with an error status */
};

static void free_state(void *state)
{
    struct s3_conn *s = state;

    http_parser_free(s->parser);
    buf_done(&s->error);
    mem_free(s);
}

static bool greet(struct load *l, struct load_conn *c)
{
    struct s3_conn *s = c->state_of_protocol = mem_zalloc(sizeof *s);

    (void)l;
    s->parser = http_parser_new(
        HTTP_PARSE_RESPONSES,
        (struct http_limits){.head_bytes = HEAD_BYTES_MAX, .body_bytes = UINT64_MAX});
    return false;
}

/* ---- requests ---- */

/* Appends lines as struct http_fields has them. */
static void put_fields(const struct load *l, const struct load_conn *c, struct buf *out)
{
    const struct load_address *to = &l->addresses[c->place];
    time_t now = (time_t)(env_real_wall_us() / 1000000);
    struct tm fields;
    char date[20];

    (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &fields));
    buf_printf(out, strchr(to->host, ':') ? "Host: [%s]:%u\n" : "Host: %s:%u\n", to->host,
               to->port);
    buf_printf(out, "x-amz-date: %s\nx-amz-content-sha256: UNSIGNED-PAYLOAD\n", date);
}

static bool put_authorization(const struct load_options *o, const struct s3_head *head,
                              struct buf *out)
{
    struct s3_key key = {str_of(o->user), str_of(o->pass), str_of(o->region)};
    struct mem_arena arena = {0};
    struct s3_request request;
    bool is_valid = !s3_request_parse(head, STR(""), &arena, &request);

    if (is_valid) s3_authorization_append(&request, &key, out);
    mem_arena_done(&arena);
    return is_valid;
}

static bool put_request(struct load *l, struct load_conn *c, const struct s3_head *head)
{
    struct buf authorization = {0};
    struct http_fields fields = head->fields;
    struct http_writer w;
    bool is_valid = !l->options->user || put_authorization(l->options, head, &authorization);

    http_write_request_line(&w, &c->out, head->method, head->target);
    for (struct http_field field; http_fields_next(&fields, &field);)
        http_write_field(&w, field.name, field.value);
    if (authorization.len) http_write_field(&w, STR("Authorization"), buf_str(&authorization));
    if (c->batch.writes) http_write_framing(&w, l->options->value_bytes);
    buf_done(&authorization);
    if (http_write_head_end(&w)) return false;
    if (c->batch.writes) http_write_body(&w, load_next_value(l));
    return is_valid;
}

static void send_batch(struct load *l, struct load_conn *c)
{
    struct buf target = {0}, fields = {0};
    u8 key[LOAD_KEY_BYTES];

    buf_printf(&target, "/%s/", l->options->bucket);
    percent_append(&target, load_next_key(l, key), PERCENT_PATH);
    put_fields(l, c, &fields);
    struct s3_head head = {
        c->batch.writes ? STR("PUT") : STR("GET"), buf_str(&target), {buf_str(&fields)}};
    if (!put_request(l, c, &head))
        load_fail(l, c, "cannot be asked: the access key or the region has a control character");
    buf_done(&target);
    buf_done(&fields);
}

/* ---- responses ---- */

static void read_code(const struct s3_conn *s, u32 status, char code[CODE_BYTES])
{
    struct mem_arena arena = {0};
    const struct s3_element *root = NULL;
    str text = s3_xml_parse(buf_str(&s->error), &arena, &root) ? STR("")
                                                               : s3_xml_text(root, "Code");
    bool is_word = text.len > 0;

    for (size_t i = 0; i < text.len; i++) is_word &= text.at[i] > ' ' && text.at[i] <= '~';
    if (is_word)
        (void)snprintf(code, CODE_BYTES, "%.*s", STR_ARG(text));
    else
        (void)snprintf(code, CODE_BYTES, "HTTP %u", status);
    mem_arena_done(&arena);
}

static bool is_final(const char *code)
{
    return !strcmp(code, "NoSuchBucket") || !strcmp(code, "InvalidAccessKeyId") ||
           !strcmp(code, "SignatureDoesNotMatch");
}

static void end_response(struct load *l, struct load_conn *c)
{
    struct s3_conn *s = c->state_of_protocol;
    const struct http_head *head = http_parser_head(s->parser);
    char code[CODE_BYTES] = "";

    if (head->status >= 300) read_code(s, head->status, code);
    bool is_missing = c->batch.reads && !strcmp(code, "NoSuchKey");
    if (is_missing) load_count_miss(l, c);
    if (is_final(code)) load_fail(l, c, "answers with %s", code);
    c->reconnects = !head->keep_alive;
    load_on_answer(l, c, c->batch.reads, code[0] && !is_missing ? code : NULL);
    buf_clear(&s->error);
    http_parser_reset(s->parser);
}

static void take(struct load *l, struct load_conn *c, const u8 *at, size_t bytes)
{
    struct s3_conn *s = c->state_of_protocol;

    for (size_t used = 0; !l->failed;) {
        struct http_event event = http_parse(s->parser, str_from(at + used, bytes - used), false);
        used += event.used;
        if (event.kind == HTTP_EVENT_NEED_INPUT) return;
        if (event.kind == HTTP_EVENT_FAILED) load_fail(l, c, "does not speak HTTP");
        if (event.kind == HTTP_EVENT_END) end_response(l, c);
        if (event.kind == HTTP_EVENT_BODY && http_parser_head(s->parser)->status >= 300 &&
            s->error.len < ERROR_BYTES_MAX)
            buf_append_str(&s->error, event.body);
    }
}

const struct load_protocol load_s3 = {.name = "s3",
                                      .read_name = "GetObject",
                                      .write_name = "PutObject",
                                      .pipeline_max = 1,
                                      .greet = greet,
                                      .send = send_batch,
                                      .take = take,
                                      .free_state = free_state};
