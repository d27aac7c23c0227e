/* Records of a source, as Q.FEED FETCH and Q.TOPIC READ return them, and the rows in them.
 *
 * A row is what an action sees: a whole string, hash or document, one member of a set or sorted set,
 * or one entry of a stream. All of it borrows from the reply. */
#pragma once

#include "model/kv/head.h"
#include "model/kv/redis/changes.h"

struct record_image {
    u8 type; /* HEAD_TYPE_*; 0: the key is absent */
    i64 expires_ms;
    i64 omitted; /* the size of a value that was too large to record */
    str data;    /* of a string or document: its bytes. Else its elements in RESP */
};

struct record {
    struct change_place place; /* zero for a topic */
    str event;
    str key; /* at NULL: a flush, or a topic's record without a key */
    struct record_image before, after;
    u32 backfill;   /* that has passed the key */
    bool is_erased; /* the key's subject was erased at or after this change */
    bool is_marked; /* `before` may be the value of an erased record */
    bool is_of_topic;
    u32 partition;
    i64 offset, time_ms;
    str headers;                /* names and values in RESP */
    size_t key_bytes;           /* of a key that is cut; else 0 */
    const struct record *whole; /* of which this is a part; else NULL */
    u32 next_part;              /* 0: this is the last */
};

/* Each takes one record from the start of *rest. False: it is malformed. */
bool record_take_change(str *rest, struct record *out);
bool record_take_message(str *rest, u32 partition, struct record *out);

bool record_is_backfill(const struct record *r); /* no change, but an existing key */
static inline bool record_is_flush(const struct record *r) { return !r->is_of_topic && !r->key.at; }
bool records_share_transaction(const struct record *a, const struct record *b);
void record_put_position(const struct record *r, struct buf *out);
void record_put_json(const struct record *r, struct buf *out); /* one object, no line end */
/* Replaces `out`. Above `bytes_max`, `before` and then `after` have only their size. False: the text
 * is still longer. */
bool record_put_json_within(struct record r, size_t bytes_max, struct buf *out);

const char *image_type_name(u8 type);
static inline bool image_is_one_row(u8 type)
{
    return type == HEAD_TYPE_STRING || type == HEAD_TYPE_HASH || type == HEAD_TYPE_JSON;
}

struct row {
    u8 type;   /* 0: there is no row */
    str value; /* a string, a document, or a member */
    str score, entry;
    str pairs; /* the fields of a hash or an entry, as bulk strings */
};

struct rows {
    u8 type; /* 0: at the end */
    str rest;
};
struct rows rows_of(const struct record_image *image);
bool rows_next(struct rows *rows, struct row *out);
bool take_bulk_pair(str *rest, str *name, str *value);

/* A change as several: each part retracts one row, or adds one row or an omitted image. */
struct record_parts {
    const struct record *whole;
    struct rows old, new;
    u32 taken, count;
};
struct record_parts record_parts_of(const struct record *whole);
bool record_parts_next(struct record_parts *parts, struct record *out);
