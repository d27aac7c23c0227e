/* From a source to a committed blob: in the entry if it is small, else in chunks. Nothing is
 * committed before the source has ended, and so before all its checksums and signatures hold. */
#include "frontend/s3/s3_internal.h"

#include "server/objects/writer.h"

#define READ_BYTES MIB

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
        enum s3_error error = s3_source_read(source, READ_BYTES, w->push_by);
        if (error) return error;
        enum bucket_status status = blob_writer_push(w, false);
        error = s3_source_take(source, &w->data);
        if (error || status) return error ? error : s3_error_of(status);
    }
    return s3_error_of(blob_writer_push(w, true));
}

/* After a commit whose outcome is unknown, the blob must be left alone. One that the bucket has
 * refused is dead already. */
static enum s3_error store_chunked(struct s3_source *source, struct s3_destination *to,
                                   struct buf *start)
{
    struct s3_call *call = source->call;
    struct blob_writer w;

    blob_writer_init(&w, call->co, call->bucket, to->commit.name);
    w.data = *start;
    *start = (struct buf){0};
    enum s3_error error = write_chunks(source, &w);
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
    struct buf data = {0};

    if (!to->commit.name.at) to->commit.name = call->request.key;
    if (source->expected_bytes > inline_bytes || source->memory_bytes)
        error = s3_reserve(call, source->memory_bytes + blob_writer_memory(call->co, call->bucket,
                                                                           source->expected_bytes));
    while (!error && !source->has_ended && data.len <= inline_bytes)
        error = s3_source_next(source, READ_BYTES, &data);
    if (!error)
        error = data.len <= inline_bytes ? store_inline(source, to, buf_str(&data))
                                         : store_chunked(source, to, &data);
    buf_done(&data);
    return error;
}
