/* A value of DUMP or of a dump file, taken apart: whatever form it was written in, its elements come out as
 * types.h has them. The bytes come from strangers: nothing is believed that is not seen.
 *
 *     struct rdb_value v = {.r = reader_of(bytes), .bytes_max = ..., .each = add, .context = x};
 *     err e = rdb_value_each(&v, type);        behind it v.r is at what follows the value
 *     rdb_value_done(&v);
 *
 * A string is one element of one text. Elements of a stream are those of streams_type.c, a group's in any order. */
#pragma once

#include "model/kv/redis/rdb.h"
#include "model/kv/redis/types.h"

struct rdb_value {
    struct reader r;                         /* behind the type */
    size_t bytes_max;                        /* of one string */
    type_element_fn each;                    /* its error ends the walk */
    err (*charge)(void *context, u64 steps); /* of work; NULL: it may take what it takes */
    void *context;
    bool keeps_digits;                 /* of a document: doc_parse_exact */
    struct buf room[TYPE_TEXTS_MAX];   /* strings that are not in the input as they are */
    struct buf fields, names, pending; /* of a stream: rdb_stream.c */
};

/* The type that head rows have for it; 0: it is none that is known. */
u8 rdb_head_type(u8 type);

/* ERR_MALFORMED: it is no value of this type. */
MUST_USE err rdb_value_each(struct rdb_value *v, u8 type);
void rdb_value_done(struct rdb_value *v);

/* One string, borrowed until the next one at this place. */
MUST_USE err rdb_value_string(struct rdb_value *v, u32 place, str *out);

/* ---- Streams: rdb_stream.c ---- */

MUST_USE err rdb_stream_each(struct rdb_value *v, u8 type);
