/* Big-endian integers and varints, as Kafka writes them. Internal to this folder. */
#pragma once

#include "base/buf.h"
#include "wire/kafka/types.h"

static inline i16 kafka_read_i16(struct reader *r) { return (i16)__builtin_bswap16(reader_u16(r)); }
static inline i32 kafka_read_i32(struct reader *r) { return (i32)__builtin_bswap32(reader_u32(r)); }
static inline i64 kafka_read_i64(struct reader *r) { return (i64)__builtin_bswap64(reader_u64(r)); }

static inline void kafka_write_i16(struct buf *b, i16 v)
{
    buf_append_u16(b, __builtin_bswap16((u16)v));
}

static inline void kafka_write_i32(struct buf *b, i32 v)
{
    buf_append_u32(b, __builtin_bswap32((u32)v));
}

static inline void kafka_write_i64(struct buf *b, i64 v)
{
    buf_append_u64(b, __builtin_bswap64((u64)v));
}

/* Seven bits a byte, the lowest first. A value of more than `bits` bits makes the reader bad. */
static inline u64 kafka_read_uvarint(struct reader *r, u32 bits)
{
    u64 value = 0;

    for (u32 shift = 0; shift < bits && r->at != r->end; shift += 7) {
        u64 byte = *r->at++;

        if (bits - shift < 7 && byte >> (bits - shift)) break;
        value |= (byte & 0x7f) << shift;
        if (byte < 0x80) return value;
    }
    r->bad = true;
    return 0;
}

static inline void kafka_write_uvarint(struct buf *b, u64 value)
{
    for (; value >= 0x80; value >>= 7) buf_append_u8(b, (u8)(value | 0x80));
    buf_append_u8(b, (u8)value);
}

/* Signed varints are zigzag-coded: 0, -1, 1, -2 become 0, 1, 2, 3. */
static inline u64 kafka_zigzag(i64 value) { return (u64)value << 1 ^ -((u64)value >> 63); }

static inline i64 kafka_read_varint(struct reader *r, u32 bits)
{
    u64 value = kafka_read_uvarint(r, bits);

    return (i64)(value >> 1 ^ -(value & 1));
}

static inline void kafka_write_varint(struct buf *b, i64 value)
{
    kafka_write_uvarint(b, kafka_zigzag(value));
}

static inline size_t kafka_varint_bytes(i64 value)
{
    return (size_t)(70 - __builtin_clzll(kafka_zigzag(value) | 1)) / 7;
}
