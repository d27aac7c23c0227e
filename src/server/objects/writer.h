/* Writes a blob to chunk groups, for coroutines.
 *
 *     blob_writer_init(&w, co, bucket, name);
 *     append to w.data, then blob_writer_push(&w, is_last), until the blob has ended
 *     commit w.id and blob_writer_record(&w) with a request to the bucket
 *     blob_writer_done(&w);
 *
 * The blob is pending from before its first fragment. If it is never committed, its lease runs out
 * and the garbage collector deletes it. */
#pragma once

#include "server/objects/bucket.h"
#include "server/objects/calls.h"

struct blob_writer {
    struct object_id id;
    struct buf data; /* not sent yet */
    bool has_begun;  /* the bucket may know the blob */
    /* Push again by this time, even without new data. That ends the chunk, and renews the lease. */
    nanos push_by;

    /* The rest is private. */
    struct coroutine *co;
    u32 bucket;
    str name;
    struct blob_record record;
    struct buf chunks, encoded;
    struct cipher *cipher; /* NULL: the data is ciphertext already */
    u32 encrypted_bytes;   /* at the start of `data` */

    enum bucket_status failure; /* of blob_writer_shrink */
    bool has_open_chunk;
    struct chunk_group group;
    erasure_set members; /* that have taken all its pieces */
    struct stripes stripes;
    u32 sums[ERASURE_CELLS_MAX];
    struct chunk_calls calls;
};

/* `name` is borrowed until blob_writer_done. */
void blob_writer_init(struct blob_writer *w, struct coroutine *co, u32 bucket, str name);
/* For a restore: the data is ciphertext, and continues this blob. `has_begun`: it is pending. */
void blob_writer_resume(struct blob_writer *w, const struct object_id *id,
                        const struct blob_record *record, bool has_begun);
void blob_writer_done(struct blob_writer *w);

/* Sends as much of `data` as fills whole batches. With `is_last` it sends all, and BUCKET_OK means
 * that every chunk is durable. After any other status only abandon and done may follow. */
enum bucket_status blob_writer_push(struct blob_writer *w, bool is_last);
/* Sends the whole stripes of `data`, and frees all buffers but the last stripe. The chunk stays open.
 * Returns the bytes still held. After a failure, `push_by` has passed and the next push fails. */
size_t blob_writer_shrink(struct blob_writer *w);
str blob_writer_record(struct blob_writer *w);
/* Only if the blob is certainly not committed. */
void blob_writer_abandon(struct blob_writer *w);

/* The memory that writing so many bytes takes. */
size_t blob_writer_memory(const struct coroutine *co, u32 bucket, u64 bytes);
