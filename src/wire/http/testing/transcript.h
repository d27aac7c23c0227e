/* For tests and fuzzers: parses messages in pieces and writes down all that the parser reports. */
#pragma once

#include "base/buf.h"
#include "wire/http/parser.h"

struct transcript {
    struct http_parser *parser;
    struct buf text; /* per message: `START[name=value]...|BODY|[trailer=value]...;` */
    enum http_fault fault;
    bool in_message;
};

static inline void transcript_put_fields(struct transcript *t, struct http_fields fields)
{
    struct http_field field;

    while (http_fields_next(&fields, &field)) {
        assert(http_is_token(field.name));
        assert(http_is_field_value(field.value));
        buf_printf(&t->text, "[%.*s=%.*s]", STR_ARG(field.name), STR_ARG(field.value));
    }
}

static inline void transcript_put_head(struct transcript *t, const struct http_head *head)
{
    if (head->status)
        buf_printf(&t->text, "%u", head->status);
    else
        buf_printf(&t->text, "%.*s %.*s", STR_ARG(head->method), STR_ARG(head->target));
    transcript_put_fields(t, head->fields);
    buf_append_u8(&t->text, '|');
}

/* Parses a copy, so that a sanitizer notices a pointer that the parser keeps into its input. */
static inline void transcript_feed(struct transcript *t, str piece, bool is_last)
{
    str copy = str_copy(piece), rest = copy;

    while (!t->fault && (rest.len || t->in_message)) {
        struct http_event event = http_parse(t->parser, rest, is_last);
        assert(event.used <= rest.len);
        if (event.used) rest = str_from(rest.at + event.used, rest.len - event.used);
        t->in_message = event.kind != HTTP_EVENT_END;
        t->fault = event.fault;
        if (event.kind == HTTP_EVENT_NEED_INPUT) break;
        if (event.kind == HTTP_EVENT_HEAD) transcript_put_head(t, http_parser_head(t->parser));
        if (event.kind == HTTP_EVENT_BODY) buf_append_str(&t->text, event.body);
        if (event.kind == HTTP_EVENT_END) {
            buf_append_u8(&t->text, '|');
            transcript_put_fields(t, http_parser_trailers(t->parser));
            buf_append_u8(&t->text, ';');
            http_parser_reset(t->parser);
        }
    }
    assert(t->fault || !rest.len);
    str_free(&copy);
}

/* Takes the parser. The first piece has `first` bytes and the others `step`. The caller frees the result's text. */
static inline struct transcript transcript_of(struct http_parser *parser, str input, size_t first,
                                              size_t step)
{
    struct transcript t = {.parser = parser};

    for (size_t at = 0, bytes = first; at < input.len; at += bytes, bytes = step)
        transcript_feed(&t, str_from(input.at + at, size_min(bytes, input.len - at)), false);
    transcript_feed(&t, STR(""), true);
    http_parser_free(t.parser);
    t.parser = NULL;
    return t;
}

/* Half of the requests get the proxy's parser. */
static inline struct http_parser *transcript_parser(enum http_parser_kind kind, str input)
{
    const struct http_limits limits = {.target_bytes = 64, .head_bytes = 256, .body_bytes = 512};
    struct http_parser *p = http_parser_new(kind, limits);

    if (kind == HTTP_PARSE_REQUESTS && input.len % 2) http_parser_allow_any_method(p);
    return p;
}

/* Asserts that the result does not depend on how the input is split. Which fault comes first may:
 * a field can be both too long and malformed. */
static inline void transcript_compare_splits(enum http_parser_kind kind, str input)
{
    struct transcript whole = transcript_of(transcript_parser(kind, input), input, input.len, 1);
    size_t steps[] = {1, 2 + input.len % 13};

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct transcript split = transcript_of(transcript_parser(kind, input), input, steps[i],
                                                steps[i]);
        assert(str_equal(buf_str(&whole.text), buf_str(&split.text)));
        assert(!whole.fault == !split.fault);
        buf_done(&split.text);
    }
    buf_done(&whole.text);
}
