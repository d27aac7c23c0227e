/* The segment files of one replica with their indexes, and the partition-local rows that store them
 * (docs/formats/segments.md). These rows describe this node's disk: they are in no digest, and a
 * snapshot does not ship them. */
#pragma once

#include "storage/segments/file.h"

enum segment_row_kind { /* kinds of partition-local rows: docs/formats/keys.md */
                        SEGMENT_ROW_STATE = 4,
                        SEGMENT_ROW_FILE = 5,
                        SEGMENT_ROW_INDEX = 6,
};
static inline bool segment_row_is_local(u8 kind)
{
    return kind >= SEGMENT_ROW_STATE && kind <= SEGMENT_ROW_INDEX;
}

#define SEGMENT_NOTE_BYTES_MAX 512

struct segment_list {           /* zero: empty */
    struct segment_file *files; /* owned; by offset, none empty, no two overlapping */
    u32 count, cap;
    u64 removed_to;  /* compaction has dropped tombstones below this offset */
    struct buf note; /* the state machine's own local state */
};

void segment_list_done(struct segment_list *l);
/* Takes over *f and zeroes it. Its place follows from its offsets. */
void segment_list_add(struct segment_list *l, struct segment_file *f);
/* The first file that ends beyond `offset`; l->count: there is none. */
u32 segment_list_find(const struct segment_list *l, u64 offset);

/* Decoding: every row, in the order of their keys, and then the end. ERR_CORRUPT; ERR_UNSUPPORTED:
 * a newer format. After an error the list is good only for segment_list_done. */
MUST_USE err segment_list_read_row(struct segment_list *l, u8 kind, str sub, str value);
MUST_USE err segment_list_read_end(struct segment_list *l);

/* Encoding: all rows, in the order of their keys. value.at NULL (only segments_freeze): a delete. */
typedef void (*segment_row_fn)(void *context, u8 kind, str sub, str value);
void segment_list_each_row(const struct segment_list *l, segment_row_fn fn, void *context);
