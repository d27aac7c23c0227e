/* Bodies: decoding and verifying them as they come, on a worker thread if they are large. */
#include "frontend/s3/s3_internal.h"

#define DECODE_INLINE_BYTES    (80 * KIB) /* about 0.2 ms of hashing */
#define DOCUMENT_MEMORY_FACTOR 6          /* the text, and its elements */

static enum s3_error read_request_body(struct s3_source *source, size_t wanted, struct buf *raw)
{
    struct s3_call *call = source->call;
    enum s3_error error = s3_await_input(call, wanted, NANOS_NEVER);
    struct buf empty = *raw;

    *raw = call->input;
    call->input = empty;
    source->has_ended = call->input_ended;
    if (!error && !source->has_ended) http_conn_resume(call->http); /* while this is decoded */
    return error ? error : s3_keep_alive(call);
}

static enum s3_error init(struct s3_source *source, struct s3_call *call,
                          const struct s3_request *request, struct s3_body_options options)
{
    *source = (struct s3_source){
        .call = call, .expected_bytes = call->length, .bytes_max = S3_BODY_BYTES_MAX};
    return s3_body_init(&source->body, request, &options);
}

enum s3_error s3_source_init(struct s3_source *source, struct s3_call *call,
                             enum s3_algorithm algorithm)
{
    enum s3_error error = init(source, call, &call->request,
                               (struct s3_body_options){call->has_signer ? &call->signer : NULL,
                                                        call->operation == S3_COMPLETE_UPLOAD,
                                                        algorithm});

    source->read = read_request_body;
    if (source->body.announced_bytes != HTTP_LENGTH_UNKNOWN)
        source->expected_bytes = source->body.announced_bytes;
    bool is_known = source->expected_bytes != HTTP_LENGTH_UNKNOWN;
    return !error && is_known && source->expected_bytes > source->bytes_max ? S3_TOO_LARGE : error;
}

enum s3_error s3_source_init_other(struct s3_source *source, struct s3_call *call,
                                   const struct s3_request *request, enum s3_algorithm algorithm)
{
    return init(source, call, request, (struct s3_body_options){.algorithm = algorithm});
}

void s3_source_done(struct s3_source *source)
{
    s3_body_done(&source->body);
    buf_done(&source->raw);
}

/* Decodes `raw` in place. */
static err decode(void *context)
{
    struct s3_source *source = context;
    enum s3_error error = S3_OK;
    u8 *decoded = buf_bytes(&source->raw);
    size_t bytes = 0;

    for (str input = buf_str(&source->raw), data; input.len && !error; bytes += data.len) {
        error = s3_body_next(&source->body, &input, &data);
        if (data.at != decoded + bytes) memmove(decoded + bytes, data.at, data.len);
    }
    buf_truncate(&source->raw, bytes);
    if (!error && source->has_ended) error = s3_body_finish(&source->body, &source->summary);
    source->error = error;
    return OK;
}

enum s3_error s3_source_read(struct s3_source *source, size_t wanted)
{
    buf_clear(&source->raw);
    s3_yield(source->call);
    enum s3_error error = source->read(source, wanted, &source->raw);
    if (error) return error;
    source->has_job = source->raw.len > DECODE_INLINE_BYTES;
    if (source->has_job)
        coroutine_start_job(source->call->co, &source->job, LANE_SHORT, decode, source);
    else
        (void)decode(source);
    return S3_OK;
}

enum s3_error s3_source_take(struct s3_source *source, struct buf *out)
{
    if (source->has_job && coroutine_await_job(&source->job)) return S3_NOT_READY;
    if (source->error) return source->error;
    buf_append_str(out, buf_str(&source->raw));
    source->bytes += source->raw.len;
    if (source->bytes > source->bytes_max) return S3_TOO_LARGE;
    return source->has_ended && source->bytes < source->bytes_min ? S3_TOO_SMALL : S3_OK;
}

enum s3_error s3_source_next(struct s3_source *source, size_t wanted, struct buf *out)
{
    enum s3_error error = s3_source_read(source, wanted);

    return error ? error : s3_source_take(source, out);
}

struct parsing {
    str text;
    struct mem_arena *arena;
    const struct s3_element **root;
    enum s3_error error;
};

static err parse(void *context)
{
    struct parsing *p = context;

    p->error = s3_xml_parse(p->text, p->arena, p->root);
    return OK;
}

struct document {
    struct s3_buffers buffers;
    struct buf text;
    const struct buf *raw;
};

static size_t measure_document(struct s3_buffers *buffers)
{
    const struct document *d = CONTAINER_OF(buffers, struct document, buffers);

    return d->text.cap + d->raw->cap;
}

enum s3_error s3_read_document(struct s3_call *call, size_t bytes_max, str *text,
                               const struct s3_element **root)
{
    struct s3_source source;
    struct document document = {.buffers.shrink = measure_document, .raw = &source.raw};
    enum s3_error error = s3_source_init(&source, call, S3_NO_ALGORITHM);
    u64 expected = u64_min(source.expected_bytes, bytes_max);

    source.bytes_max = bytes_max;
    call->buffers = &document.buffers;
    if (!error && expected > S3_INPUT_BYTES)
        error = s3_reserve(call, DOCUMENT_MEMORY_FACTOR * expected);
    while (!error && !source.has_ended) error = s3_source_next(&source, SIZE_MAX, &document.text);
    call->buffers = NULL;
    s3_source_done(&source);
    *text = s3_keep_buf(call, &document.text);
    if (error || !root) return error;
    struct parsing p = {*text, &call->arena, root, S3_OK};
    if (text->len <= DECODE_INLINE_BYTES ? parse(&p)
                                         : coroutine_run_job(call->co, LANE_SHORT, parse, &p))
        return S3_NOT_READY;
    return p.error;
}
