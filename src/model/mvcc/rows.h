/* The rows of the machine's five tables (docs/formats/mvcc.md).
 *
 * The changes of a key are numbered from 1 and form a skip list that points backwards. Change n
 * links to changes n-1, n-2, n-4 and so on, while the step divides n. For each power of two the key
 * row links to the latest change whose number it divides, so its first link is the current one. */
#pragma once

#include "model/mvcc/request.h"

enum mvcc_table {                         /* added to the partition's first store keyspace id */
                  MVCC_TABLE_LEASES,      /* id:u64be -> ttl_s:u64 deadline_us:u64 */
                  MVCC_TABLE_KEYS,        /* user key -> mvcc_key_row */
                  MVCC_TABLE_ATTACHMENTS, /* id:u64be | user key -> nothing */
                  MVCC_TABLE_CHANGES,     /* position -> mvcc_change */
                  MVCC_TABLE_VALUES,      /* position -> a value above MVCC_INLINE_BYTES_MAX */
                  MVCC_TABLES
};

#define MVCC_INLINE_BYTES_MAX 1024
#define MVCC_POSITION_BYTES   12
#define MVCC_LINK_BYTES       13
#define MVCC_LEASE_KEY_BYTES  8
#define MVCC_LEASE_ROW_BYTES  16
/* No lease has id 0. The row is there so that a backup of an empty keyspace has a record. */
#define MVCC_ANCHOR_KEY STR("\0\0\0\0\0\0\0\0")

struct mvcc_position {
    u64 revision;
    u32 sub; /* the order within the revision */
};

struct mvcc_position_key {
    u8 bytes[MVCC_POSITION_BYTES];
};
static inline str mvcc_position_key(struct mvcc_position at, struct mvcc_position_key *room)
{
    put_u64be(room->bytes, at.revision);
    put_u32be(room->bytes + 8, at.sub);
    return str_from(room->bytes, sizeof room->bytes);
}

enum mvcc_link_flags { MVCC_IS_DELETE = BIT(0), MVCC_HAS_VALUE_ROW = BIT(1) };

struct mvcc_link {
    struct mvcc_position at;
    u8 flags;
};

static inline u32 mvcc_link_count(str links) { return (u32)(links.len / MVCC_LINK_BYTES); }
static inline struct mvcc_link mvcc_link_at(str links, u32 index)
{
    const u8 *at = links.at + (size_t)index * MVCC_LINK_BYTES;
    return (struct mvcc_link){{get_u64(at), get_u32(at + 8)}, at[12]};
}
void mvcc_link_encode(struct mvcc_link link, struct buf *out);

struct mvcc_key_row {
    u64 create_revision, version; /* 0, like the lease, if the key is deleted */
    i64 lease;
    u64 change_count;
    u32 change_bytes; /* of the current change and its value, so that nobody reads them to count */
    str links;        /* at least one */
};
static inline bool mvcc_key_is_live(const struct mvcc_key_row *row) { return row->version != 0; }
void mvcc_key_row_encode(const struct mvcc_key_row *row, struct buf *out);
MUST_USE err mvcc_key_row_decode(str value, struct mvcc_key_row *out);

struct mvcc_change {
    struct mvcc_link self;
    struct mvcc_row row; /* with MVCC_HAS_VALUE_ROW the value is not part of this row */
    u32 previous_bytes;  /* the `change_bytes` of the change before it; 0: that one is released */
    str links;
};
void mvcc_change_encode(const struct mvcc_change *change, struct buf *out); /* up to the value */
MUST_USE err mvcc_change_decode(str key, str value, struct mvcc_change *out);
/* Of the keys and values of its one or two rows. The value must be set. */
u32 mvcc_change_bytes(const struct mvcc_change *change);
