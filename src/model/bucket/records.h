/* The values that a bucket stores (docs/formats/objects.md).
 *
 * A blob is the immutable body of one PUT or of one part. An object is one blob, or a list of parts
 * with a blob each. Decoded records borrow from their bytes. */
#pragma once

#include "algorithms/erasure/erasure.h"
#include "base/buf.h"

#define OBJECT_NAME_BYTES_MAX 1024
#define OBJECT_PARTS_MAX      10000
#define BLOB_CHUNKS_MAX       4096
#define BLOB_KEY_BYTES        32
#define BLOB_CELL_BYTES_MAX   (64 * KIB)

struct object_id { /* of a blob, a version or an upload. Random, and never used twice */
    u8 bytes[16];
};

static inline str object_id_str(const struct object_id *id) { return str_from(id, sizeof *id); }

static inline bool object_id_equal(const struct object_id *a, const struct object_id *b)
{
    return mem_equal(a, b, sizeof *a);
}

struct object_checksum { /* the machine only stores it */
    u8 algorithm;        /* 0: none */
    bool is_composite;   /* a digest of the parts' digests */
    str digest;
};

/* An open multipart upload has such a record too, with the time of its start. */
struct object_record {
    struct object_id version; /* the id of its only blob, of its upload, or of its latest append */
    u64 size, modified_us;
    u16 part_count; /* 0: it is one blob */
    str etag;       /* without quotes */
    struct object_checksum checksum;
    str headers, tags; /* opaque */
};

struct part_record {
    struct object_id blob;
    u16 number;
    u64 size, modified_us;
    u8 md5[16];
    struct object_checksum checksum;
};

struct blob_chunk {
    u64 group;
    u32 length; /* 0: it is being written, or its write has failed */
};
#define BLOB_CHUNK_BYTES 12 /* encoded */

struct blob_record {
    u64 size;
    bool is_inline;
    str data; /* inline: the bytes */

    /* Otherwise: */
    u8 key[BLOB_KEY_BYTES];
    struct erasure_code code;
    u32 cell_bytes;
    /* Of the first chunk. A restore keeps the blob's id, and chooses other numbers so that the names
     * of fragments never repeat. */
    u32 first_number;
    str chunks; /* encoded */
};

/* A `next` function takes one record from a run of them. False: the end, or `r->bad`. */
void object_record_append(const struct object_record *record, struct buf *out);
bool object_record_decode(str bytes, struct object_record *out);
void part_record_append(const struct part_record *record, struct buf *out);
bool part_record_next(struct reader *r, struct part_record *out);
void blob_record_append(const struct blob_record *record, struct buf *out);
bool blob_record_decode(str bytes, struct blob_record *out);

void blob_chunk_append(struct blob_chunk chunk, struct buf *out);
u32 blob_chunk_count(const struct blob_record *blob);
struct blob_chunk blob_chunk_at(const struct blob_record *blob, u32 index);
