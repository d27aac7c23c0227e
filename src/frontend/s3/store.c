/* From a source to a committed blob: in the entry if it is small, else in chunks. Nothing is
 * committed before the source has ended, and so before all its checksums and signatures hold. */
#include "frontend/s3/s3_internal.h"

#include "server/objects/writer.h"

#define READ_BYTES       MIB
#define SLOW_BATCH_BYTES (256 * KIB) /* about a stripe */

struct upload {
    struct s3_buffers buffers;
    struct s3_source *source;
    struct buf start;           /* until the blob is known to need chunks */
    struct blob_writer *writer; /* from then on */
};

/* The fill of a cache parks while it sends `raw` to its client. */
static size_t shrink_upload(struct s3_buffers *buffers)
{
    struct upload *u = CONTAINER_OF(buffers, struct upload, buffers);

    if (!u->source->raw.len) buf_done(&u->source->raw);
    return u->source->memory_bytes + u->source->raw.cap +
           (u->writer ? blob_writer_shrink(u->writer) : u->start.cap);
}

static enum bucket_status commit(struct s3_source *source, struct s3_destination *to)
{
    struct s3_call *call = source->call;
    const struct s3_body_summary *summary = &source->summary;
    struct object_checksum checksum = s3_checksum_of(&summary->checksum);

    if (to->record) {
        to->record->etag = s3_hex(call, s3_digest_str(&summary->md5));
        to->record->checksum = checksum;
        to->commit.record = s3_encode_record(call, to->record);
    } else {
        struct part_record part = {.number = to->part_number, .checksum = checksum};
        struct buf encoded = {0};
        mem_copy(part.md5, summary->md5.bytes, sizeof part.md5);
        part_record_append(&part, &encoded);
        to->commit.list = s3_keep_buf(call, &encoded);
    }
    return bucket_ask(call->co, call->bucket, &to->commit, &call->answer);
}

static enum s3_error store_inline(struct s3_source *source, struct s3_destination *to, str data)
{
    struct buf blob = {0};

    objects_random(source->call->co, &to->commit.id, sizeof to->commit.id);
    blob_record_append(&(struct blob_record){.is_inline = true, .data = data}, &blob);
    to->commit.blob = buf_str(&blob);
    enum bucket_status status = commit(source, to);
    buf_done(&blob);
    return s3_error_of(status);
}

/* Each piece is hashed while the pieces before it are coded and sent. */
static enum s3_error write_chunks(struct s3_source *source, struct blob_writer *w)
{
    while (!source->has_ended) {
        enum s3_error error = s3_source_read(source, READ_BYTES);
        if (error) return error;
        enum bucket_status status = blob_writer_push(w, false);
        error = s3_source_take(source, &w->data);
        if (error || status) return error ? error : s3_error_of(status);
    }
    return s3_error_of(blob_writer_push(w, true));
}

/* After a commit whose outcome is unknown, the blob must be left alone. One that the bucket has
 * refused is dead already. */
static enum s3_error store_chunked(struct upload *u, struct s3_destination *to)
{
    struct s3_source *source = u->source;
    struct s3_call *call = source->call;
    struct blob_writer w;

    blob_writer_init(&w, call->co, call->bucket, to->commit.name);
    w.data = u->start;
    u->start = (struct buf){0};
    u->writer = &w;
    u->buffers.resume_by = &w.push_by;
    enum s3_error error = write_chunks(source, &w);
    u->writer = NULL;
    u->buffers.resume_by = NULL;
    if (error) {
        /* The client of a fill still gets the object. */
        if (!(to->commit.flags & BUCKET_FOR_CACHE)) s3_respond_error(call, error);
        blob_writer_abandon(&w);
    } else {
        to->commit.id = w.id;
        to->commit.blob = blob_writer_record(&w);
        error = s3_error_of(commit(source, to));
    }
    blob_writer_done(&w);
    return error;
}

enum s3_error s3_store(struct s3_source *source, struct s3_destination *to)
{
    struct s3_call *call = source->call;
    u32 inline_bytes = call->frontend->self->config.objects.inline_bytes;
    enum s3_error error = S3_OK;
    struct upload u = {.buffers.shrink = shrink_upload, .source = source};

    if (!to->commit.name.at) to->commit.name = call->request.key;
    call->buffers = &u.buffers;
    if (source->expected_bytes > inline_bytes || source->memory_bytes) {
        size_t bytes = blob_writer_memory(call->co, call->bucket, source->expected_bytes);
        u.buffers.slow_bytes = size_min(
            bytes, blob_writer_memory(call->co, call->bucket, SLOW_BATCH_BYTES));
        error = s3_reserve(call, source->memory_bytes + bytes);
    }
    while (!error && !source->has_ended && u.start.len <= inline_bytes)
        error = s3_source_next(source, READ_BYTES, &u.start);
    if (!error)
        error = u.start.len <= inline_bytes ? store_inline(source, to, buf_str(&u.start))
                                            : store_chunked(&u, to);
    call->buffers = NULL;
    buf_done(&u.start);
    return error;
}
