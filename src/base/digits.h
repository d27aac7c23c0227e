/* Integers as decimal text, for paths where printf is too slow. */
#pragma once

#include "base/types.h"

#define DIGITS_I64_MAX 20

/* The text has no NUL. Returns its length. */
static inline u32 digits_write_i64(i64 v, u8 out[DIGITS_I64_MAX])
{
    u8 digits[DIGITS_I64_MAX];
    u64 left = v < 0 ? 0 - (u64)v : (u64)v;
    u32 count = 0, len = 0;

    do {
        digits[count++] = (u8)('0' + left % 10);
        left /= 10;
    } while (left);
    if (v < 0) out[len++] = '-';
    while (count) out[len++] = digits[--count];
    return len;
}
