/* See exact.h. Series in 64 bits of mantissa (f80.h) and nothing but + - * / and square roots, whose
 * every bit IEEE 754 lays down; then one rounding to a double. Arguments are made small first: Muller,
 * *Elementary Functions*, chapters 3 and 11. */
#include "base/exact.h"

#include "base/f80.h"
#include "base/mutant.h"

#include <math.h>

/* Two parts: multiples of the first one are exact. */
static const f80 LN2_HIGH = {0xb17217f7d1cf7800, -1, false};
static const f80 LN2_LOW = {0xd5e4f1d9cc01f97b, -56, false};
static const f80 LN10 = {0x935d8dddaaa8ac17, 1, false};
static const f80 SQRT_HALF = {0xb504f333f9de647d, -1, false};
static const f80 PI = {0xc90fdaa22168c235, 1, false};
static const f80 HALF_PI_PARTS[] = {
    {0xc90fdaa200000000, 0, false},
    {0x85a308d300000000, -34, false},
    {0x98cc517000000000, -69, false},
    {0xdc1cd129024e088a, -104, false},
};

/* 1 / n to the nearest, as a constant; n < 2^62. */
#define CEIL_LOG2(n) (63 - __builtin_clzll(2ULL * (n)-1))
#define INVERSE(n)                                                                                 \
    {                                                                                              \
        (u64)((((unsigned __int128)1 << (63 + CEIL_LOG2(n))) + (n) / 2) / (n)), -CEIL_LOG2(n),     \
            false                                                                                  \
    }

/* 1 / 0!, 1 / 1!, 1 / 2! ... */
static const f80 INVERSE_FACTORIALS[] = {
    INVERSE(1),
    INVERSE(1),
    INVERSE(2),
    INVERSE(6),
    INVERSE(24),
    INVERSE(120),
    INVERSE(720),
    INVERSE(5040),
    INVERSE(40320),
    INVERSE(362880),
    INVERSE(3628800),
    INVERSE(39916800),
    INVERSE(479001600),
    INVERSE(6227020800),
    INVERSE(87178291200),
    INVERSE(1307674368000),
    INVERSE(20922789888000),
    INVERSE(355687428096000),
    INVERSE(6402373705728000),
    INVERSE(121645100408832000),
    INVERSE(2432902008176640000),
};

static const f80 INVERSE_ODDS[] = {
    INVERSE(1),  INVERSE(3),  INVERSE(5),  INVERSE(7),  INVERSE(9),  INVERSE(11), INVERSE(13),
    INVERSE(15), INVERSE(17), INVERSE(19), INVERSE(21), INVERSE(23), INVERSE(25), INVERSE(27),
};

static f80 square(f80 x) { return f80_mul(x, x); }
static f80 size_of(f80 x) { return f80_with_sign(x, false); }

/* What x + y gives on x86-64. Of two NaNs, processors and compilers may pick either. */
static double first_nan(double x, double y) { return isnan(x) ? x + x : y + y; }

/* ---- exp and log ---- */

static f80 exp_of(f80 x)
{
    if (f80_is_less(f80_from_i64(800), size_of(x))) return x.negative ? F80_ZERO : F80_INFINITY;
    f80 k = f80_rint(f80_div(x, LN2_HIGH));
    f80 rest = f80_sub(f80_sub(x, f80_mul(k, LN2_HIGH)), f80_mul(k, LN2_LOW));
    return f80_ldexp(f80_polynomial(INVERSE_FACTORIALS, 1, 16, rest), (i32)f80_to_i64(k));
}

/* x > 0. log((1 + s) / (1 - s)) = 2 (s + s^3 / 3 + s^5 / 5 ...) */
static f80 log_of(f80 x)
{
    i32 power = x.exponent + 1;

    if (f80_is_less(f80_ldexp(x, -power), SQRT_HALF)) power--;
    f80 m = f80_ldexp(x, -power), k = f80_from_i64(power);
    f80 s = f80_div(f80_sub(m, F80_ONE), f80_add(m, F80_ONE));
    f80 log_m = f80_ldexp(f80_mul(s, f80_polynomial(INVERSE_ODDS, 1, 14, square(s))), 1);
    return f80_add(f80_mul(k, LN2_HIGH), f80_add(f80_mul(k, LN2_LOW), log_m));
}

double exact_exp(double x) { return isnan(x) ? x : f80_to_double(exp_of(f80_from_double(x))); }

static double log_by(double x, f80 unit)
{
    if (isnan(x) || x == (double)INFINITY) return x;
    if (x == 0) return -(double)INFINITY;
    return x < 0 ? -(double)NAN : f80_to_double(f80_div(log_of(f80_from_double(x)), unit));
}

double exact_log(double x) { return log_by(x, F80_ONE); }
double exact_log10(double x) { return log_by(x, LN10); }

/* ---- pow ---- */

static f80 power_of(f80 x, double y) /* x > 0 */
{
    if (fabs(y) > 64 || rint(y) != y) return exp_of(f80_mul(f80_from_double(y), log_of(x)));
    f80 result = F80_ONE;
    for (u32 n = (u32)fabs(y); n; n >>= 1, x = square(x))
        if (n & 1) result = f80_mul(result, x);
    return y < 0 ? f80_div(F80_ONE, result) : result;
}

double exact_pow(double x, double y)
{
    double size = fabs(x), result;
    bool is_integer = rint(y) == y;

    if (y == 0 || x == 1) return 1;
    if (isnan(x) || isnan(y)) return first_nan(x, y);
    if (isinf(y)) return size == 1 ? 1 : (size > 1) == (y > 0) ? (double)INFINITY : 0;
    if (size == 0 || isinf(size))
        result = (size == 0) == (y > 0) ? 0 : (double)INFINITY;
    else if (x < 0 && !is_integer)
        return -(double)NAN;
    else
        result = f80_to_double(power_of(f80_from_double(size), y));
    bool is_odd = is_integer && fabs(y) < 0x1p53 && fmod(y, 2) != 0;
    return is_odd && signbit(x) ? -result : result;
}

/* ---- sine and its kin ---- */

struct angle {
    f80 rest; /* up to a quarter of pi */
    i64 quarters;
};

/* Turned back by quarters. Above 2^31 of them the last digits are lost, the same everywhere. */
static struct angle angle_of(double radians)
{
    f80 x = f80_from_double(radians);

    if (fabs(radians) > 0x1p31) x = f80_fmod(x, f80_ldexp(PI, 1));
    f80 quarters = f80_rint(f80_div(x, f80_ldexp(PI, -1)));
    for (size_t i = 0; i < ARRAY_LEN(HALF_PI_PARTS); i++)
        x = f80_sub(x, f80_mul(quarters, HALF_PI_PARTS[i]));
    return (struct angle){x, f80_to_i64(quarters)};
}

static f80 sine(struct angle a)
{
    f80 x = f80_negate(square(a.rest));
    f80 value = a.quarters & 1 ? f80_polynomial(INVERSE_FACTORIALS, 2, 11, x)
                               : f80_mul(a.rest, f80_polynomial(INVERSE_FACTORIALS + 1, 2, 10, x));
    return a.quarters & 2 ? f80_negate(value) : value;
}

static f80 cosine(struct angle a) { return sine((struct angle){a.rest, a.quarters + 1}); }

static bool has_no_angle(double x) { return isnan(x) || isinf(x); }

double exact_sin(double x)
{
    if (MUTANT(sine_of_the_library)) return sin(x);
    return has_no_angle(x) ? -(double)NAN : x == 0 ? x : f80_to_double(sine(angle_of(x)));
}
double exact_cos(double x)
{
    return has_no_angle(x) ? -(double)NAN : f80_to_double(cosine(angle_of(x)));
}
double exact_tan(double x)
{
    if (has_no_angle(x)) return -(double)NAN;
    struct angle a = angle_of(x);
    return x == 0 ? x : f80_to_double(f80_div(sine(a), cosine(a)));
}

/* ---- arc tangent and its kin ---- */

/* Of y / x, both positive and not both 0: the angle is halved three times, then a series. */
static f80 arc_of(f80 y, f80 x)
{
    bool is_steep = f80_is_less(x, y);
    f80 t = is_steep ? f80_div(x, y) : f80_div(y, x);

    for (int i = 0; i < 3; i++)
        t = f80_div(t, f80_add(F80_ONE, f80_sqrt(f80_add(F80_ONE, square(t)))));
    f80 arc = f80_mul(f80_ldexp(t, 3), f80_polynomial(INVERSE_ODDS, 1, 10, f80_negate(square(t))));
    return is_steep ? f80_sub(f80_ldexp(PI, -1), arc) : arc;
}

static double arc_tangent(f80 y, f80 x)
{
    f80 arc;

    if (f80_is_zero(y) && f80_is_zero(x))
        arc = F80_ZERO;
    else if (!f80_is_finite(y) && !f80_is_finite(x))
        arc = f80_ldexp(PI, -2);
    else
        arc = arc_of(size_of(y), size_of(x));
    if (x.negative) arc = f80_sub(PI, arc);
    return f80_to_double(f80_with_sign(arc, y.negative));
}

double exact_atan2(double y, double x)
{
    return isnan(x) || isnan(y) ? first_nan(y, x)
                                : arc_tangent(f80_from_double(y), f80_from_double(x));
}

/* sqrt(1 - x^2) */
static f80 other_leg(f80 x) { return f80_sqrt(f80_mul(f80_sub(F80_ONE, x), f80_add(F80_ONE, x))); }

double exact_asin(double x)
{
    if (!(fabs(x) <= 1)) return isnan(x) ? x : (double)NAN;
    f80 leg = f80_from_double(x);
    return x == 0 ? x : arc_tangent(leg, other_leg(leg));
}

double exact_acos(double x)
{
    if (!(fabs(x) <= 1)) return isnan(x) ? x : (double)NAN;
    f80 leg = f80_from_double(x);
    return arc_tangent(other_leg(leg), leg);
}

/* ---- hyperbolic ---- */

static f80 hyperbolic_sine(double argument)
{
    f80 x = f80_from_double(argument);

    if (fabs(argument) < 0.5)
        return f80_mul(x, f80_polynomial(INVERSE_FACTORIALS + 1, 2, 9, square(x)));
    f80 e = exp_of(x);
    return f80_ldexp(f80_sub(e, f80_div(F80_ONE, e)), -1);
}

static f80 hyperbolic_cosine(double argument)
{
    f80 e = exp_of(f80_from_double(fabs(argument)));
    return f80_ldexp(f80_add(e, f80_div(F80_ONE, e)), -1);
}

double exact_sinh(double x) { return x == 0 || isnan(x) ? x : f80_to_double(hyperbolic_sine(x)); }
double exact_cosh(double x) { return isnan(x) ? x : f80_to_double(hyperbolic_cosine(x)); }
double exact_tanh(double x)
{
    if (x == 0 || isnan(x)) return x;
    if (fabs(x) > 30) return x > 0 ? 1 : -1;
    return f80_to_double(f80_div(hyperbolic_sine(x), hyperbolic_cosine(x)));
}
