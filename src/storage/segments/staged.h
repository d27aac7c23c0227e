/* A staged file is a segment file whose batches are followed by a trailer:
 *
 *     trailer := base:u64 | from:u64 | next:u64 | removed_to:u64 | layout:u64 | recovery:u64
 *                | rows | bytes:u32 | crc:u32     bytes: of all before them; crc: of those bytes
 *     rows    := ( kind:u8 | sub_len:u32 | value_len:u32 | sub | value )*      the file's, of list.h
 *
 * The file is written under an ordinary name, which a restart deletes because no checkpoint lists
 * it. It gets its staged name only when all of it is durable. */
#pragma once

#include "storage/segments/list.h"

struct staged_label {
    u64 base;                         /* where the first file of the transfer begins */
    u64 from, next;                   /* the file has all batches of its source in this range */
    u64 removed_to, layout, recovery; /* of that source */
};

struct staged_file {
    struct staged_label label;
    struct segment_file file;
};

void staged_trailer_encode(const struct staged_file *f, struct buf *out);
/* Of the trailer without `bytes` and `crc`. *out is written only on success. */
MUST_USE err staged_trailer_decode(str bytes, struct staged_file *out);

/* Blocks. From the staged name to the ordinary one, or back. */
MUST_USE err staged_file_rename(const struct segment_disk *disk, struct segment_name name);
/* Blocks. Ends the file of the writer, and moves its index to out->file. */
MUST_USE err staged_file_seal(struct segment_writer *w, const struct staged_label *label,
                              struct staged_file *out);
/* Blocks. An error: the file cannot be used. */
MUST_USE err staged_file_load(const struct segment_disk *disk, struct segment_name name,
                              struct staged_file *out);
