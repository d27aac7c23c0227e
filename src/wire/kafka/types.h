/* The small values of the Kafka protocol. */
#pragma once

#include "base/str.h"

typedef int8_t i8;
typedef int16_t i16;

/* All zeros: none. */
struct kafka_uuid {
    u8 bytes[16];
};

static inline bool kafka_uuid_equal(struct kafka_uuid a, struct kafka_uuid b)
{
    return mem_equal(a.bytes, b.bytes, sizeof a.bytes);
}

static inline bool kafka_uuid_is_zero(struct kafka_uuid id)
{
    return kafka_uuid_equal(id, (struct kafka_uuid){0});
}

struct kafka_i8_array {
    i8 *at;
    u32 count;
};

struct kafka_i32_array {
    i32 *at;
    u32 count;
};

struct kafka_i64_array {
    i64 *at;
    u32 count;
};

struct kafka_str_array {
    str *at;
    u32 count;
};
