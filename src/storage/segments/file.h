/* One segment file: a header, then batches back to back (docs/formats/segments.md). The file has no
 * index and no checksums of its own. A `struct segment_file` holds both, and is stored as rows of
 * the replica's checkpoint (list.h). Bytes beyond the last extent do not count.
 *
 * A batch is an opaque run of bytes with a range of offsets. An extent is a run of whole batches
 * under one checksum. Offsets ascend and may have gaps.
 *
 * The calls marked "blocks" belong in jobs. They touch only their arguments, so any thread may make
 * them. */
#pragma once

#include "runtime/env/env.h"
#include "security/crypt/file.h"

#define SEGMENTS_DIR           "segments"
#define SEGMENT_HEADER_BYTES   40
#define SEGMENT_FILE_BYTES_MAX (3072 * MIB) /* positions have 32 bits */
#define SEGMENT_PATH_BYTES     64

struct segment_disk { /* the same for all files of a node, and constant */
    struct env *env;
    const struct keys *keys; /* NULL: new files are plain */
    u32 extent_bytes;        /* an extent ends with the batch that reaches this size */
};

struct segment_name {
    u64 part;
    u64 number;     /* unique among the files of a node */
    bool is_staged; /* being received: the name ends in .in instead of .seg */
};

struct segment_batch {
    u64 first, end; /* its offsets are [first, end), fewer than 2^32 */
    i64 timestamp_max;
    str head, body; /* its bytes, in two pieces; either may be empty */
};

struct segment_extent {
    u64 first;
    i64 timestamp_max;
    u32 span;            /* its offsets are [first, first + span) */
    u32 position, bytes; /* in the plain form of the file */
    u32 crc;
};
static inline u64 segment_extent_end(const struct segment_extent *x) { return x->first + x->span; }

struct segment_file {
    u64 number;
    u64 first, end; /* offsets; these and the next two follow from the extents */
    u64 bytes;      /* of batches */
    i64 timestamp_max;
    u64 created_ms, appended_ms; /* times of its first and last append */
    u32 key_id;                  /* that encrypts it; 0: it is plain */
    u32 count, cap;
    struct segment_extent *extents; /* owned; they adjoin in the file */

    /* Of a file in use (segments.h); not stored. */
    bool is_damaged;
    u32 saved_bytes, frozen_bytes; /* `bytes` in the last checkpoint, and in the running one */
};

void segment_file_done(struct segment_file *f);
void segment_file_copy(struct segment_file *to, const struct segment_file *from); /* `to` is new */
/* Adds a batch to the index and to the checksum of the last extent. Writes nothing. */
void segment_file_index(struct segment_file *f, const struct segment_batch *b, u32 extent_bytes);
/* The first extent that ends beyond `offset`; f->count: there is none. */
u32 segment_file_find(const struct segment_file *f, u64 offset);

void segment_path(struct segment_name name, char out[SEGMENT_PATH_BYTES]);
bool segment_name_parse(const char *base_name, struct segment_name *out);

/* ---- reading ---- */

struct segment_reader {
    struct env *env;
    struct file *file;
    struct crypt_file crypt;
};

/* Blocks. ERR_NOT_FOUND; ERR_CORRUPT: the header is bad, or another file's; ERR_WRONG_KEY. */
MUST_USE err segment_reader_open(struct segment_reader *r, const struct segment_disk *disk,
                                 struct segment_name name);
/* Blocks. Reads `count` adjoining extents into `to` with one call, and verifies each.
 * ERR_CHECKSUM; ERR_CORRUPT: the file is too short. */
MUST_USE err segment_reader_read(struct segment_reader *r, const struct segment_extent *extents,
                                 u32 count, u8 *to);
/* Blocks. The same without a checksum. */
MUST_USE err segment_reader_read_at(struct segment_reader *r, u64 position, u8 *to, size_t bytes);
void segment_reader_close(struct segment_reader *r); /* accepts one that is zeroed or closed */

/* An error of these calls says that the file is bad, as opposed to a lack of descriptors. */
bool segment_error_is_damage(err e);

/* ---- writing ---- */

/* Writes one new file from start to end. No file is opened for writing by a second writer, so no
 * keystream serves two different texts. */
struct segment_writer {
    const struct segment_disk *disk;
    struct segment_name name;
    u32 replica;
    struct crypt_file crypt;
    u8 crypt_header[64]; /* the part that is not zero */
    struct file *file;   /* NULL: it is not open now */
    u64 dirty_bytes;     /* written since writeback last began */
    bool has_header, has_durable_name;
    struct segment_file index; /* of what segment_writer_add was given; the caller may take it */
    struct buf unwritten;
};

/* Chooses the key. The file is created by the first write. */
void segment_writer_init(struct segment_writer *w, const struct segment_disk *disk,
                         struct segment_name name, u32 replica);
void segment_writer_done(struct segment_writer *w); /* closes; removes nothing */
/* Blocks. Appends a batch, through a buffer, and indexes it. ERR_TOO_BIG: SEGMENT_FILE_BYTES_MAX. */
MUST_USE err segment_writer_add(struct segment_writer *w, const struct segment_batch *b);
/* Blocks. Bytes that the caller indexes, or a trailer. After an error the same call may be repeated;
 * different bytes must never be written to one position. */
MUST_USE err segment_writer_write_at(struct segment_writer *w, u64 position, str bytes);
/* Blocks. Makes all that was added or written durable, the file's name included, and closes the
 * descriptor; a further write opens it again. ERR_NO_SPACE: may be repeated. After any other error
 * the content is unknown. */
MUST_USE err segment_writer_sync(struct segment_writer *w);
