#include "server/objects/backup.h"

#include "server/objects/reader.h"
#include "server/objects/transfer.h"
#include "server/objects/writer.h"

static enum bucket_status get_blob(struct coroutine *co, const struct blob_piece *piece,
                                   struct bucket_answer *answer, struct blob_record *out)
{
    struct bucket_request request = {.op = BUCKET_GET_BLOB, .name = piece->name, .id = piece->id};
    enum bucket_status status = bucket_ask(co, piece->bucket, &request, answer);

    if (status) return status;
    return blob_record_decode(answer->reply.blob, out) && !out->is_inline ? BUCKET_OK
                                                                          : BUCKET_MALFORMED;
}

static enum bucket_status read_range(struct coroutine *co, const struct blob_piece *piece,
                                     const struct blob_record *blob, u64 bytes, struct buf *out)
{
    size_t memory = bytes + object_reader_memory(bytes);
    enum bucket_status status = BUCKET_OK;
    struct object_reader reader;
    str data;
    struct transfer transfer = {.co = co, .bucket = piece->bucket};

    if (!transfer_admit(&transfer, memory)) return BUCKET_OVERLOADED;
    object_reader_init_raw(&reader, co, piece->bucket, piece->name, &piece->id, blob, piece->offset,
                           bytes);
    while (reader.left && !(status = object_reader_next(&reader, &data))) buf_append_str(out, data);
    object_reader_done(&reader);
    transfer_end(&transfer);
    return status;
}

enum bucket_status blob_piece_read(struct coroutine *co, const struct blob_piece *piece, u64 bytes,
                                   struct buf *out)
{
    struct bucket_answer answer = {0};
    struct blob_record blob;
    enum bucket_status status = get_blob(co, piece, &answer, &blob);

    if (!status && piece->offset < blob.size)
        status = read_range(co, piece, &blob, u64_min(bytes, blob.size - piece->offset), out);
    bucket_answer_done(&answer);
    return status;
}

static enum bucket_status write_piece(struct blob_writer *w, str data, bool is_last)
{
    size_t memory = data.len + blob_writer_memory(w->co, w->bucket, data.len);
    struct transfer transfer = {.co = w->co, .bucket = w->bucket};

    if (!transfer_admit(&transfer, memory)) return BUCKET_OVERLOADED;
    buf_append_str(&w->data, data);
    enum bucket_status status = blob_writer_push(w, true);
    transfer_end(&transfer);
    struct bucket_request request = {.op = is_last ? BUCKET_RESTORE_BLOB : BUCKET_EXTEND_BLOB,
                                     .name = w->name,
                                     .id = w->id,
                                     .blob = blob_writer_record(w)};
    return status ? status : bucket_ask(w->co, w->bucket, &request, NULL);
}

enum bucket_status blob_piece_restore(struct coroutine *co, const struct blob_piece *piece,
                                      const struct blob_record *original, str data)
{
    struct bucket_answer answer = {0};
    struct blob_record stored = {0};
    enum bucket_status status = get_blob(co, piece, &answer, &stored);
    bool has_begun = !status;
    u64 end = piece->offset + data.len;

    if (status == BUCKET_NO_BLOB || status == BUCKET_BLOB_UNSURE) status = BUCKET_OK;
    if (!status && (stored.size < piece->offset || end > original->size || stored.size > end))
        status = BUCKET_WRONG_OFFSET;
    if (!status && has_begun && answer.reply.number == BLOB_DEAD) status = BUCKET_NOT_PENDING;
    if (!status && (!has_begun || answer.reply.number == BLOB_PENDING)) {
        size_t known = stored.size - piece->offset;
        struct blob_writer w;
        blob_writer_init(&w, co, piece->bucket, piece->name);
        blob_writer_resume(&w, &piece->id, has_begun ? &stored : original, has_begun);
        status = write_piece(&w, str_from(data.at + known, data.len - known),
                             end == original->size && !piece->stays_pending);
        blob_writer_done(&w);
    }
    bucket_answer_done(&answer);
    return status;
}
