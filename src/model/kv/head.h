/* The value of a head row: docs/formats/keys.md. */
#pragma once

#include "base/bytes.h"
#include "base/str.h"
#include "storage/store/store.h"

#define HEAD_FMT       1
#define HEAD_BYTES     48             /* as it is stored */
#define HEAD_BYTES_MAX STORE_HEAD_MAX /* as it is in memory, where most have 5 or 6 */

enum head_type {
    HEAD_TYPE_STRING = 1,
    HEAD_TYPE_HASH,
    HEAD_TYPE_LIST,
    HEAD_TYPE_SET,
    HEAD_TYPE_ZSET,
    HEAD_TYPE_STREAM,
    HEAD_TYPE_JSON, /* the value is canonical text: model/document */
};

enum head_flags {
    HEAD_INTEGER = BIT(0), /* the value is an i64's text (OBJECT ENCODING int) */
    HEAD_RAW = BIT(1),     /* changed in place (OBJECT ENCODING raw whatever its size) */
    HEAD_PAGES = BIT(2),   /* the value is trees with pages of their own: value.h */
    HEAD_TIMED = BIT(3),   /* a hash: some fields expire */
    HEAD_WIDE = BIT(4),    /* it was once too large for Redis's compact encodings */
    HEAD_INTS = BIT(5),    /* a set of integers alone */
    /* A sorted set in which some score was -0. */
    HEAD_MINUS_ZERO = BIT(6),
    HEAD_PARTIAL = BIT(7), /* a mirror has copied a part of it, and it is absent: effects.h */
};

struct kv_head {
    u8 type;
    u16 flags;
    u32 count;
    u64 create_ver, mod_ver, version, lease;
    u64 expire_us; /* 0: never */
};

struct kv_row {
    struct kv_head head;
    str value; /* borrowed from the store */
};

void head_encode(const struct kv_head *h, u8 out[HEAD_BYTES]);
size_t head_pack(const struct kv_head *h,
                 u8 out[HEAD_BYTES_MAX]);        /* for the store; returns its length */
bool head_decode(str bytes, struct kv_row *out); /* of either; false: not a head row */
extern const struct store_heads kv_heads;

/* With HEAD_PAGES a value begins with
 *
 *   0 ver:u64    8 n:u32    12 page_log2:u8    13 trees:u8    14 zero:u16    16 next_page:u64
 *  24 bytes:u64, of all its pages */
#define HEAD_LIFE_BYTES  12 /* ver, n */
#define HEAD_PAGED_BYTES 32

static inline struct store_life head_life(const struct kv_row *row, str key, u64 *next_page)
{
    const u8 *at = row->value.at;

    *next_page = get_u64(at + 16);
    return (struct store_life){.key = key, .ver = get_u64(at), .n = get_u32(at + 8)};
}

/* It, or something in it. */
static inline bool head_expires(const struct kv_head *h)
{
    return h->expire_us || h->flags & HEAD_TIMED;
}

/* Its pages included. */
static inline size_t head_value_bytes(const struct kv_row *row)
{
    if (LIKELY(!(row->head.flags & HEAD_PAGES))) return row->value.len;
    return row->value.len + get_u64(row->value.at + 24);
}

/* HEAD_INTEGER if the text is one that Redis would keep as an integer, else 0. */
u16 head_flags_of(str value);
