/* See f80.h. Each operation computes its result in 128 bits, exactly or with a sticky bit, and
 * f80_round rounds it once. */
#include "base/f80.h"

#include "base/assert.h"

#include <math.h>

typedef unsigned __int128 u128;

#define TOP_BIT      (1ULL << 63)
#define NOT_A_NUMBER ((f80){0, F80_EXPONENT_NAN, true}) /* negative, like the x87's default NaN */

enum { EXPONENT_MIN = -16382, EXPONENT_MAX = 16383, DOUBLE_EXPONENT_MIN = -1022 };

static bool is_special(f80 a) { return a.significand == 0; }
static bool is_infinite(f80 a) { return a.exponent == F80_EXPONENT_INFINITY; }

static bool is_smaller_in_size(f80 a, f80 b)
{
    return a.exponent != b.exponent ? a.exponent < b.exponent : a.significand < b.significand;
}

/* ---- rounding and conversions ---- */

static int leading_zeros(u128 bits)
{
    u64 high = (u64)(bits >> 64);
    return high ? __builtin_clzll(high) : 64 + __builtin_clzll((u64)bits);
}

/* bits / 2^count to the nearest integer, ties to even; count > 0. */
static inline u128 shift_to_nearest(u128 bits, i32 count)
{
    if (count > 128) return 0;
    u128 kept = bits >> (count - 1) >> 1, dropped = bits << (128 - count);
    return kept + ((dropped | (kept & 1)) > (u128)1 << 127);
}

__attribute__((noinline)) f80 f80_round(bool negative, u128 bits, i32 scale)
{
    if (!bits) return f80_with_sign(F80_ZERO, negative);
    int zeros = leading_zeros(bits);
    i32 exponent = scale + 127 - zeros;

    bits <<= zeros;
    if (LIKELY(exponent >= EXPONENT_MIN)) {
        bits = shift_to_nearest(bits, 64);
    } else { /* a subnormal number has fewer bits */
        i32 lost = EXPONENT_MIN - exponent;
        bits = shift_to_nearest(bits, 64 + lost);
        if (!bits) return f80_with_sign(F80_ZERO, negative);
        bits <<= lost;
    }
    if (UNLIKELY(bits >> 64)) {
        bits = TOP_BIT;
        exponent++;
    }
    if (UNLIKELY(exponent > EXPONENT_MAX)) return f80_with_sign(F80_INFINITY, negative);
    return (f80){(u64)bits, exponent, negative};
}

/* f80_round, with a shortcut in 64-bit words for the usual result of a sum or product. */
static inline f80 round_fast(bool negative, u128 bits, i32 scale)
{
    u64 high = (u64)(bits >> 64), low = (u64)bits;

    if (LIKELY(high)) {
        int zeros = __builtin_clzll(high);
        i32 exponent = scale + 127 - zeros;
        high = high << zeros | low >> 1 >> (63 - zeros);
        high += (low << zeros | (high & 1)) > TOP_BIT;
        if (LIKELY(high && exponent >= EXPONENT_MIN && exponent <= EXPONENT_MAX))
            return (f80){high, exponent, negative};
    }
    return f80_round(negative, bits, scale);
}

f80 f80_from_i64(i64 n) { return f80_round(n < 0, n < 0 ? 0 - (u64)n : (u64)n, 0); }

f80 f80_from_double(double x)
{
    int exponent;

    if (isnan(x)) return NOT_A_NUMBER;
    if (isinf(x)) return f80_with_sign(F80_INFINITY, x < 0);
    double fraction = frexp(fabs(x), &exponent);
    return f80_round(signbit(x), (u64)(fraction * 0x1p53), exponent - 53);
}

double f80_to_double(f80 a)
{
    double size = f80_is_zero(a) ? 0 : is_infinite(a) ? (double)INFINITY : (double)NAN;

    if (!is_special(a)) {
        i32 lost = a.exponent < DOUBLE_EXPONENT_MIN ? DOUBLE_EXPONENT_MIN - a.exponent : 0;
        u64 rounded = (u64)shift_to_nearest(a.significand, 11 + lost);
        size = ldexp((double)rounded, a.exponent - 52 + lost); /* exact, or infinity */
    }
    return a.negative ? -size : size;
}

i64 f80_to_i64(f80 a)
{
    assert(a.exponent < 63);
    i64 size = a.exponent < 0 ? 0 : (i64)(a.significand >> (63 - a.exponent));
    return a.negative ? -size : size;
}

f80 f80_rint(f80 a)
{
    if (is_special(a) || a.exponent >= 63) return a;
    return f80_round(a.negative, shift_to_nearest(a.significand, 63 - a.exponent), 0);
}

f80 f80_ceil(f80 a)
{
    f80 nearest = f80_rint(a);
    return f80_is_less(nearest, a) ? f80_with_sign(f80_add(nearest, F80_ONE), a.negative) : nearest;
}

/* ---- arithmetic ---- */

bool f80_is_less(f80 a, f80 b)
{
    if (f80_is_nan(a) || f80_is_nan(b) || (f80_is_zero(a) && f80_is_zero(b))) return false;
    if (a.negative != b.negative) return a.negative;
    return a.negative ? is_smaller_in_size(b, a) : is_smaller_in_size(a, b);
}

f80 f80_add(f80 a, f80 b)
{
    bool swap = is_smaller_in_size(a, b), subtract = a.negative != b.negative;
    f80 large = swap ? b : a, small = swap ? a : b;

    if (UNLIKELY(is_special(large) || is_special(small))) {
        if (f80_is_zero(large)) return f80_with_sign(large, a.negative && b.negative);
        return f80_is_nan(large) || (is_infinite(small) && subtract) ? NOT_A_NUMBER : large;
    }
    i32 distance = large.exponent - small.exponent;
    if (distance > 65) return large; /* below a quarter of the last place */
    u128 aligned = (u128)small.significand << 63 >> distance;
    if (UNLIKELY(distance > 63)) aligned |= small.significand << (127 - distance) != 0;
    u128 sum = ((u128)large.significand << 63) + (subtract ? -aligned : aligned);
    return round_fast(large.negative && sum, sum, large.exponent - 126);
}

f80 f80_sub(f80 a, f80 b) { return f80_add(a, f80_negate(b)); }

f80 f80_mul(f80 a, f80 b)
{
    bool negative = a.negative != b.negative;

    if (UNLIKELY(!f80_is_finite(a) || !f80_is_finite(b))) {
        if (f80_is_nan(a) || f80_is_nan(b) || f80_is_zero(a) || f80_is_zero(b)) return NOT_A_NUMBER;
        return f80_with_sign(F80_INFINITY, negative);
    }
    return round_fast(negative, (u128)a.significand * b.significand, a.exponent + b.exponent - 126);
}

/* Most of the time of exact.c is spent here, so the two operations are inlined. */
__attribute__((flatten)) f80 f80_polynomial(const f80 *c, size_t step, size_t count, f80 x)
{
    f80 sum = c[--count * step];

    while (count--) sum = f80_add(f80_mul(sum, x), c[count * step]);
    return sum;
}

f80 f80_div(f80 a, f80 b)
{
    bool negative = a.negative != b.negative;

    if (UNLIKELY(is_special(a) || is_special(b))) {
        if (f80_is_nan(a) || f80_is_nan(b) || a.exponent == b.exponent) return NOT_A_NUMBER;
        return f80_with_sign(a.exponent > b.exponent ? F80_INFINITY : F80_ZERO, negative);
    }
    int shift = a.significand < b.significand ? 64 : 63; /* the quotient gets 64 bits */
    u128 dividend = (u128)a.significand << shift, quotient = dividend / b.significand;
    u128 remainder = dividend - quotient * b.significand;
    /* Two more bits: the half, and the sticky bit. The remainder is never exactly a half. */
    u128 bits = quotient << 2 | (u128)(2 * remainder > b.significand) << 1 | (remainder != 0);
    return f80_round(negative, bits, a.exponent - b.exponent - shift - 2);
}

f80 f80_sqrt(f80 a)
{
    if (f80_is_zero(a)) return a;
    if (a.negative) return NOT_A_NUMBER;
    if (is_special(a)) return a;
    int shift = a.exponent % 2 ? 64 : 63; /* the scale becomes even, and the root gets 64 bits */
    u128 square = (u128)a.significand << shift, root = (u128)sqrt((double)square);

    root = (root + square / root) / 2; /* a step of Newton's method never ends too low */
    while (root >> 64 || root * root > square) root--;
    u128 remainder = square - root * root;
    u128 bits = root << 2 | (u128)(remainder > root) << 1 | (remainder != 0);
    return f80_round(false, bits, (a.exponent - 63 - shift) / 2 - 2);
}

f80 f80_fmod(f80 a, f80 b)
{
    if (!f80_is_finite(a) || f80_is_nan(b) || f80_is_zero(b)) return NOT_A_NUMBER;
    if (is_smaller_in_size(a, b)) return a;
    u128 remainder = a.significand % b.significand;
    for (i32 left = a.exponent - b.exponent; left > 0; left -= 64)
        remainder = (remainder << (left < 64 ? left : 64)) % b.significand;
    return f80_round(a.negative, remainder, b.exponent - 63);
}

f80 f80_ldexp(f80 a, i32 power)
{
    return is_special(a) ? a : f80_round(a.negative, a.significand, a.exponent - 63 + power);
}
