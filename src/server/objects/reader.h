/* Reads a range of an object, for coroutines. Every byte that it returns has been verified.
 *
 *     object_reader_init(&r, co, bucket, name, &reply, first, bytes);
 *     while (r.left) object_reader_next(&r, &piece);
 *     object_reader_done(&r);
 *
 * The reader goes on with the version that it began with, also if that is replaced or deleted. */
#pragma once

#include "server/objects/fetch.h"

struct object_reader {
    u64 left;

    /* The rest is private. */
    struct coroutine *co;
    u32 bucket;
    str name;
    struct reader parts; /* after the current one */
    nanos hold_at, held_at;

    struct object_id blob_id;
    struct blob_record blob;
    struct bucket_answer answer; /* from which `blob` may borrow */
    u64 offset;                  /* in the blob; beyond its end, in those that follow */
    bool keeps_ciphertext;
    struct cipher *cipher;

    struct chunk_fetch fetch;
    u64 stripes_at; /* in the blob */
    struct buf data;
    u64 left_at_shrink; /* 0: it has not shrunk */
};

/* `reply` answers a GET with its parts and blob. It and `name` are borrowed until done. */
void object_reader_init(struct object_reader *r, struct coroutine *co, u32 bucket, str name,
                        const struct bucket_reply *reply, u64 first, u64 bytes);
/* For a backup: a range of one blob's ciphertext. */
void object_reader_init_raw(struct object_reader *r, struct coroutine *co, u32 bucket, str name,
                            const struct object_id *id, const struct blob_record *blob, u64 first,
                            u64 bytes);
void object_reader_done(struct object_reader *r);

/* `out` is not empty, and borrowed until the next call. */
enum bucket_status object_reader_next(struct object_reader *r, str *out);
/* Frees the buffers. The last `unused_bytes` of the latest piece will be read again. */
void object_reader_shrink(struct object_reader *r, size_t unused_bytes);

size_t object_reader_memory(u64 bytes); /* that reading so many bytes takes */
