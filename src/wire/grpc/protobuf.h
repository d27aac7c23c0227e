/* Protocol Buffers through protobuf-c, made safe for untrusted input, and the primitives for
 * encoding a message by hand. */
#pragma once

#include "base/buf.h"
#include "base/arena.h"

#include <protobuf-c/protobuf-c.h>

#define PROTOBUF_DEPTH_MAX        300u
#define PROTOBUF_VARINT_BYTES_MAX 10u

enum protobuf_wire_type {
    PROTOBUF_VARINT = 0,
    PROTOBUF_FIXED64 = 1,
    PROTOBUF_LENGTH = 2,
    PROTOBUF_FIXED32 = 5,
};

struct protobuf_limits {
    u32 depth;  /* nested messages, the outermost included; at most PROTOBUF_DEPTH_MAX */
    u32 fields; /* at all levels together. Two bytes of input can take 150 bytes when decoded */
};

/* For messages that this program encoded. */
#define PROTOBUF_TRUSTED ((struct protobuf_limits){PROTOBUF_DEPTH_MAX, UINT32_MAX})

/* Checks the raw bytes against the limits, and only then decodes them into the arena.
 *
 * ERR_TOO_BIG: beyond a limit. ERR_MALFORMED: not a message of this type, or a `string` field has a
 * NUL byte or is not UTF-8. An enum field may have any value. */
MUST_USE err protobuf_decode(const ProtobufCMessageDescriptor *type, str bytes,
                             struct protobuf_limits limits, struct mem_arena *arena,
                             ProtobufCMessage **out);

void protobuf_encode(const ProtobufCMessage *message, struct buf *out); /* appends */

static inline str protobuf_str(ProtobufCBinaryData bytes)
{
    return str_from(bytes.data, bytes.len);
}

/* Borrows `s`, for a message that is only encoded. */
static inline ProtobufCBinaryData protobuf_bytes(str s)
{
    return (ProtobufCBinaryData){.len = s.len, .data = (u8 *)s.at};
}

/* ---- encoding by hand ---- */

static inline size_t protobuf_varint_size(u64 value)
{
    return (size_t)(70 - __builtin_clzll(value | 1)) / 7;
}

/* Each of these writes at `at` and returns the end. A negative int64 is cast to u64. */
static inline u8 *protobuf_put_varint(u8 *at, u64 value)
{
    for (; value >= 0x80; value >>= 7) *at++ = (u8)(value | 0x80);
    *at++ = (u8)value;
    return at;
}

/* An integer, bool or enum field. Zero is omitted. */
static inline u8 *protobuf_put_number(u8 *at, u32 field, u64 value)
{
    if (!value) return at;
    return protobuf_put_varint(protobuf_put_varint(at, field << 3 | PROTOBUF_VARINT), value);
}

/* The start of a bytes, string or message field, whose `length` bytes must follow. */
static inline u8 *protobuf_put_length(u8 *at, u32 field, size_t length)
{
    return protobuf_put_varint(protobuf_put_varint(at, field << 3 | PROTOBUF_LENGTH), length);
}
