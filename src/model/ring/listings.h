/* KEYS in pieces of options.walk_rows_max rows. All pieces read one snapshot, and the replica applies
 * writes between them. */
#pragma once

#include "model/ring/ring_internal.h"

extern const struct machine_long_reads_ops listings_ops;

/* A read has just begun r->listing. Takes the bytes of `out` from `from` on, which precede the keys. */
void listings_take_header(struct ring *r, struct buf *out, size_t from);
/* The next piece of r->listing. The last piece appends the reply. */
MUST_USE err listings_continue(struct ring *r, struct buf *out);
void listings_free(struct ring *r);

struct listed_keys {
    struct buf next;  /* the first unread row; empty at the start and at the end */
    struct buf items; /* bulk strings */
    u64 count;
};

/* keys.c: adds the matching keys of one piece. */
void ring_list_piece(struct ring_call *c, str pattern, struct listed_keys *keys);
