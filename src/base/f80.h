/* The 80-bit floating-point numbers of the x87, in software. Replicas must compute the same bits on
 * every processor, and `long double` has 64 bits of significand on x86-64 but 113 on arm64.
 *
 * Each operation rounds to nearest, ties to even, as IEEE 754 defines it, with infinities, signed
 * zeros and subnormal numbers. There is one NaN, and it has no payload. */
#pragma once

#include "base/str.h"

/* The value is significand * 2^(exponent - 63). Bit 63 of the significand is set, also in subnormal
 * numbers. Zero, infinity and NaN have the exponents below and a significand of 0. */
typedef struct {
    u64 significand;
    i32 exponent;
    bool negative;
} f80;

enum {
    F80_EXPONENT_ZERO = -(1 << 20),
    F80_EXPONENT_INFINITY = 1 << 20,
    F80_EXPONENT_NAN,
};

#define F80_ZERO     ((f80){0, F80_EXPONENT_ZERO, false})
#define F80_ONE      ((f80){1ULL << 63, 0, false})
#define F80_INFINITY ((f80){0, F80_EXPONENT_INFINITY, false})

static inline bool f80_is_zero(f80 a) { return a.exponent == F80_EXPONENT_ZERO; }
static inline bool f80_is_finite(f80 a) { return a.exponent < F80_EXPONENT_INFINITY; }
static inline bool f80_is_nan(f80 a) { return a.exponent == F80_EXPONENT_NAN; }
static inline f80 f80_with_sign(f80 a, bool negative)
{
    a.negative = negative;
    return a;
}
static inline f80 f80_negate(f80 a) { return f80_with_sign(a, !a.negative); }

/* The number nearest to bits * 2^scale. A caller that dropped nonzero bits sets the lowest bit, and
 * passes at least 66 significant ones. */
f80 f80_round(bool negative, unsigned __int128 bits, i32 scale);

f80 f80_from_i64(i64 n);
f80 f80_from_double(double x);
double f80_to_double(f80 a);
i64 f80_to_i64(f80 a); /* towards zero; |a| < 2^63 */

bool f80_is_less(f80 a, f80 b); /* false if either is NaN */

f80 f80_add(f80 a, f80 b);
f80 f80_sub(f80 a, f80 b);
f80 f80_mul(f80 a, f80 b);
f80 f80_div(f80 a, f80 b);
f80 f80_sqrt(f80 a);
f80 f80_fmod(f80 a, f80 b);
f80 f80_ldexp(f80 a, i32 power); /* |power| < 2^20 */
f80 f80_rint(f80 a);
f80 f80_ceil(f80 a);

/* c[0] + c[step] x + c[2 step] x^2 ..., `count` terms, by Horner's rule. Each operation rounds. */
f80 f80_polynomial(const f80 *c, size_t step, size_t count, f80 x);

/* Text: f80_text.c. */

#define F80_TEXT_MAX (5 * 1024) /* above the longest text of f80_format */

/* Read the whole text as strtold does in the C locale: decimal, hexadecimal or infinity. False for
 * any other text, leading space, NaN, F80_TEXT_MAX bytes or more, and a number that overflows or
 * underflows to zero. */
MUST_USE bool f80_parse(str text, f80 *out);

/* Write a finite number with 17 decimals, less its trailing zeros, and without the sign if that
 * leaves "0". Returns the length; the text is not terminated. */
size_t f80_format(f80 a, char out[F80_TEXT_MAX]);
