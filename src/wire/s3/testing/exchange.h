/* Takes one HTTP request through the stages of this folder, as a listener does. */
#pragma once

#include "base/buf.h"
#include "wire/http/parser.h"
#include "wire/s3/body.h"
#include "wire/s3/operation.h"

/* The example of AWS's documentation, and its time: 2013-05-24 00:00:00. */
#define EXAMPLE_SECRET STR("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
#define EXAMPLE_TIME   1369353600

struct exchange {
    i64 now_s;
    size_t piece_bytes; /* the body is decoded in such pieces */
    bool skips_signature;

    bool is_http; /* false: the input is not a whole HTTP request */
    enum s3_error error;
    enum s3_operation operation;
    enum s3_signing signing;
    struct buf name; /* bucket:key */
    struct buf data;
    struct s3_body_summary summary;
};

static inline enum s3_error exchange_decode(struct exchange *x, const struct s3_request *r,
                                            const struct s3_signer *signer, str bytes)
{
    struct s3_body body;
    enum s3_error error = s3_body_init(
        &body, r,
        &(struct s3_body_options){signer, .is_manifest = x->operation == S3_COMPLETE_UPLOAD});

    while (!error && bytes.len) {
        str data, piece = str_from(bytes.at, size_min(bytes.len, x->piece_bytes));
        bytes = str_from(bytes.at + piece.len, bytes.len - piece.len);
        while (!error && piece.len) {
            error = s3_body_next(&body, &piece, &data);
            buf_append_str(&x->data, data);
        }
    }
    if (!error) error = s3_body_finish(&body, &x->summary);
    s3_body_done(&body);
    return error;
}

static inline enum s3_error exchange_serve(struct exchange *x, const struct http_head *head,
                                           str body, struct mem_arena *arena)
{
    struct s3_credential credential = {0};
    struct s3_signer signer;
    struct s3_request r;
    enum s3_error error = s3_request_parse(
        &(struct s3_head){head->method, head->target, head->fields}, STR("s3.amazonaws.com"), arena,
        &r);

    if (error) return error;
    buf_append_str(&x->name, r.bucket);
    buf_append_u8(&x->name, ':');
    buf_append_str(&x->name, r.key);
    if (!x->skips_signature) error = s3_credential_parse(&r, x->now_s, &credential);
    x->signing = credential.signing;
    if (!error && x->signing) error = s3_signature_verify(&r, &credential, EXAMPLE_SECRET, &signer);
    if (!error) error = s3_operation_of(&r, &x->operation, &(str){0});
    bool has_signer = x->signing == S3_V4_HEADER || x->signing == S3_V4_URL;
    return error ? error : exchange_decode(x, &r, has_signer ? &signer : NULL, body);
}

static inline void exchange_run(struct exchange *x, str input)
{
    struct http_parser *parser = http_parser_new(HTTP_PARSE_REQUESTS,
                                                 (struct http_limits){8192, 16384, UINT32_MAX});
    struct mem_arena arena = {0};
    struct buf body = {0};
    struct http_event event;

    do {
        event = http_parse(parser, input, true);
        if (event.kind == HTTP_EVENT_BODY) buf_append_str(&body, event.body);
        if (event.used) input = str_from(input.at + event.used, input.len - event.used);
    } while (event.kind == HTTP_EVENT_HEAD || event.kind == HTTP_EVENT_BODY);
    x->is_http = event.kind == HTTP_EVENT_END;
    if (x->is_http) x->error = exchange_serve(x, http_parser_head(parser), buf_str(&body), &arena);
    buf_done(&body);
    mem_arena_done(&arena);
    http_parser_free(parser);
}

static inline void exchange_done(struct exchange *x)
{
    buf_done(&x->name);
    buf_done(&x->data);
}
