/* The bytes of chunked blobs in a backup and a restore, for coroutines. They stay ciphertext. */
#pragma once

#include "server/objects/bucket.h"

struct blob_piece {
    u32 bucket;
    str name; /* of the object */
    struct object_id id;
    u64 offset;
    bool stays_pending; /* after a restore of the last piece: a PUT will commit the blob */
};

/* Appends up to `bytes`. The blob may be dead. */
enum bucket_status blob_piece_read(struct coroutine *co, const struct blob_piece *piece, u64 bytes,
                                   struct buf *out);

/* Pieces come in order, and may be repeated. After the one that reaches the size of `original`, the
 * blob is live. BUCKET_WRONG_OFFSET: an earlier piece is missing. */
enum bucket_status blob_piece_restore(struct coroutine *co, const struct blob_piece *piece,
                                      const struct blob_record *original, str data);
