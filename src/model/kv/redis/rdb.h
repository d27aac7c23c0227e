/* Parts of values as Redis writes them in DUMP and in its dump files: lengths, strings, checksum.
 *
 * length  00llllll | 01llllll llllllll | 0x80 u32 | 0x81 u64, high byte first
 * string  length | bytes, or one of
 *         0xc0 i8 | 0xc1 i16 | 0xc2 i32                 a number's text
 *         0xc3 length of what follows | length | bytes  compressed (lzf.h)
 * DUMP    type:u8 | value | version:u16 | CRC-64 (base/crc.h) of all before it */
#pragma once

#include "base/buf.h"

enum rdb_type {
    RDB_STRING = 0,
    RDB_LIST = 1,
    RDB_SET = 2,
    RDB_ZSET = 3, /* scores are texts */
    RDB_HASH = 4,
    RDB_ZSET_2 = 5,     /* scores are doubles */
    RDB_MODULE_OLD = 6, /* its end cannot be found without the module */
    RDB_MODULE = 7,
    RDB_HASH_ZIPMAP = 9,
    RDB_LIST_ZIPLIST = 10,
    RDB_SET_INTSET = 11,
    RDB_ZSET_ZIPLIST = 12,
    RDB_HASH_ZIPLIST = 13,
    RDB_LIST_NODES = 14, /* ziplists */
    RDB_STREAM = 15,
    RDB_HASH_LISTPACK = 16,
    RDB_ZSET_LISTPACK = 17,
    RDB_LIST_NODES_2 = 18,           /* listpacks, or single elements */
    RDB_STREAM_2 = 19,               /* knows what was removed, and what groups have read */
    RDB_SET_LISTPACK = 20,           /* from here on: not in Redis 7.0 */
    RDB_STREAM_3 = 21,               /* knows when consumers got something last */
    RDB_HASH_TIMED_RC = 22,          /* of Redis 7.4's release candidates: as 24 and 25, */
    RDB_HASH_LISTPACK_TIMED_RC = 23, /* without the least time */
    RDB_HASH_TIMED = 24, /* the least time to end at, and of each field how much later, or 0 */
    RDB_HASH_LISTPACK_TIMED = 25, /* the least time; then field, value and time of each */
    RDB_STREAM_4 = 26,            /* has idempotency records */
    RDB_STREAM_5 = 27,            /* has released pending entries */
    RDB_ARRAY = 28,

    /* Valkey gives other meanings to numbers from 22 on. Here they are 100 higher. */
    RDB_VALKEY = 100,
    RDB_VALKEY_HASH_TIMED = RDB_VALKEY + 22, /* field, value, and a time or -1 */
    RDB_TYPES,
};

#define RDB_VERSION        10 /* that of Redis 7.0 */
#define RDB_VERSION_TIMED  12 /* that of Redis 7.4, the first with fields that expire */
#define RDB_VERSION_LATEST 14 /* that of Redis 8.8 */
#define RDB_VERSION_VALKEY 80 /* that of Valkey 9, and all above are Valkey's */
#define RDB_FOOTER_BYTES   10

/* Whether a server that we know writes this version: Redis up to 8.8, Valkey up to 9. */
static inline bool rdb_version_is_known(u32 version)
{
    return version <= RDB_VERSION_LATEST || version == RDB_VERSION_VALKEY;
}

/* Whether RESTORE refuses the type under apply rules 1. */
static inline bool rdb_type_needs_level_3(u8 type)
{
    return type == RDB_HASH_TIMED_RC || type == RDB_HASH_LISTPACK_TIMED_RC ||
           type == RDB_STREAM_4 || type == RDB_STREAM_5 || type == RDB_MODULE;
}

/* The enum rdb_type of a type's byte, which the version of its file or footer tells; and back. */
static inline u8 rdb_type_read(u8 byte, u32 version)
{
    if (version >= RDB_VERSION_VALKEY && byte >= 22 && byte < 128) return (u8)(byte + RDB_VALKEY);
    return byte < RDB_VALKEY ? byte : RDB_TYPES; /* no type of ours */
}
static inline u8 rdb_type_byte(u8 type)
{
    return type > RDB_VALKEY ? (u8)(type - RDB_VALKEY) : type;
}

/* The version and checksum behind a value of this type, whose byte is the first of `out`. */
void rdb_put_footer(struct buf *out, u8 type);

enum rdb_node { RDB_NODE_PLAIN = 1, RDB_NODE_PACKED = 2 };

void rdb_put_len(struct buf *out, u64 len);
void rdb_put_string(struct buf *out, str s);

/* After an error r->bad is set. A string is borrowed from the input, or from `room`, whose contents it
 * replaces. One of more than bytes_max sets r->bad. */
u64 rdb_read_len(struct reader *r);
str rdb_read_string(struct reader *r, struct buf *room, size_t bytes_max);
void rdb_skip_string(struct reader *r);
