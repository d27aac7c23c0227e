/* See f80.h. Both directions are exact: they compute with integers of many words, and round once. */
#include "base/f80.h"

#include "base/assert.h"

typedef unsigned __int128 u128;

#define TEN_TO_17 100000000000000000ULL
#define TEN_TO_19 10000000000000000000ULL

enum {
    DECIMALS = 17,
    DECIMAL_RANGE = 4960,  /* every finite f80 but zero lies between 10^-4960 and 10^4960 */
    POWER_LIMIT = 1000000, /* a larger written exponent is as far out of range as this one */
    QUOTIENT_BITS = 68,
    /* A decimal digit takes less than 10/3 bits. */
    WORDS_MAX = ((F80_TEXT_MAX + DECIMAL_RANGE) * 10 / 3 + QUOTIENT_BITS) / 64 + 2,
};

/* ---- natural numbers ---- */

struct natural {
    u32 count; /* the highest word is not 0 */
    u64 words[WORDS_MAX];
};

static void natural_set(struct natural *n, u128 value)
{
    for (n->count = 0; value; value >>= 64) n->words[n->count++] = (u64)value;
}

static i32 natural_bits(const struct natural *n)
{
    return n->count ? (i32)n->count * 64 - __builtin_clzll(n->words[n->count - 1]) : 0;
}

static void natural_trim(struct natural *n)
{
    while (n->count && !n->words[n->count - 1]) n->count--;
}

/* n = n * factor + carry */
static void natural_multiply(struct natural *n, u64 factor, u64 carry)
{
    for (u32 i = 0; i < n->count; i++) {
        u128 product = (u128)n->words[i] * factor + carry;
        n->words[i] = (u64)product;
        carry = (u64)(product >> 64);
    }
    if (!carry) return;
    assert(n->count < WORDS_MAX);
    n->words[n->count++] = carry;
}

/* n = n * base^power; nothing if power <= 0 */
static void natural_scale(struct natural *n, u32 base, i32 power)
{
    while (power > 0) {
        u64 factor = 1;
        for (; power > 0 && factor <= UINT64_MAX / 16; power--) factor *= base;
        natural_multiply(n, factor, 0);
    }
}

/* n = n / divisor; returns the remainder. */
static u64 natural_divide(struct natural *n, u64 divisor)
{
    u64 remainder = 0;

    for (u32 i = n->count; i--;) {
        u128 part = (u128)remainder << 64 | n->words[i];
        n->words[i] = (u64)(part / divisor);
        remainder = (u64)(part % divisor);
    }
    natural_trim(n);
    return remainder;
}

static bool natural_is_less(const struct natural *a, const struct natural *b)
{
    if (a->count != b->count) return a->count < b->count;
    for (u32 i = a->count; i--;)
        if (a->words[i] != b->words[i]) return a->words[i] < b->words[i];
    return false;
}

/* a = a - b; a >= b */
static void natural_subtract(struct natural *a, const struct natural *b)
{
    bool borrow = false;

    for (u32 i = 0; i < a->count; i++) {
        u128 difference = (u128)a->words[i] - (i < b->count ? b->words[i] : 0) - borrow;
        a->words[i] = (u64)difference;
        borrow = difference >> 64;
    }
    natural_trim(a);
}

/* ---- parsing ---- */

/* The number nearest to above / below * 2^scale, by binary long division. Changes both. */
static f80 round_quotient(struct natural *above, struct natural *below, i32 scale)
{
    if (above->count == 1 && below->count == 1 && scale == 0) /* most texts: both are exact f80s */
        return f80_div(f80_round(false, above->words[0], 0), f80_round(false, below->words[0], 0));
    i32 excess = natural_bits(above) - natural_bits(below);
    u128 quotient = 0;

    natural_scale(below, 2, excess);
    natural_scale(above, 2, -excess);
    for (int i = 0; i < QUOTIENT_BITS; i++) {
        bool fits = !natural_is_less(above, below);
        if (fits) natural_subtract(above, below);
        quotient = quotient << 1 | fits;
        natural_multiply(above, 2, 0);
    }
    return f80_round(false, quotient | (above->count != 0), scale + excess - (QUOTIENT_BITS - 1));
}

static void advance(str *text) { *text = str_from(text->at + 1, text->len - 1); }

/* Take the next byte if it is one of these two. */
static bool take(str *text, char one, char other)
{
    bool found = text->len && (text->at[0] == (u8)one || text->at[0] == (u8)other);

    if (found) advance(text);
    return found;
}

static bool take_digit(str *text, u32 base, u32 *digit)
{
    if (!text->len) return false;
    u32 decimal = (u32)text->at[0] - '0', letter = ((u32)text->at[0] | 0x20) - 'a';
    *digit = decimal < 10 ? decimal : letter < 6 ? letter + 10 : base;
    if (*digit >= base) return false;
    advance(text);
    return true;
}

static bool take_sign(str *text) { return !take(text, '+', '+') && take(text, '-', '-'); }

struct digit_counts {
    i32 all, significant, after_point;
};

static struct digit_counts take_significand(str *text, u32 base, struct natural *out)
{
    struct digit_counts counts = {0};
    bool has_point = false;

    natural_set(out, 0);
    for (u32 digit;;) {
        if (!has_point) has_point = take(text, '.', '.');
        if (!take_digit(text, base, &digit)) return counts;
        natural_multiply(out, base, digit);
        counts.all++;
        counts.significant += out->count != 0;
        counts.after_point += has_point;
    }
}

static bool take_power(str *text, i32 *out)
{
    bool negative = take_sign(text), has_digits = false;
    i32 power = 0;

    for (u32 digit; take_digit(text, 10, &digit); has_digits = true)
        if (power < POWER_LIMIT) power = power * 10 + (i32)digit;
    *out = negative ? -power : power;
    return has_digits;
}

static bool parse_unsigned(str text, f80 *out)
{
    struct natural above, below;
    bool is_hex = str_begins(text, STR("0x")) || str_begins(text, STR("0X"));
    i32 power = 0;

    if (is_hex) text = str_from(text.at + 2, text.len - 2);
    struct digit_counts digits = take_significand(&text, is_hex ? 16 : 10, &above);
    bool has_power = is_hex ? take(&text, 'p', 'P') : take(&text, 'e', 'E');
    if (!digits.all || (has_power && !take_power(&text, &power)) || text.len) return false;
    *out = F80_ZERO;
    if (!digits.significant) return true;

    natural_set(&below, 1);
    if (is_hex) {
        *out = round_quotient(&above, &below, power - 4 * digits.after_point);
    } else {
        power -= digits.after_point;
        i32 magnitude = digits.significant + power;
        if (magnitude > DECIMAL_RANGE || magnitude < -DECIMAL_RANGE) return false;
        natural_scale(&above, 10, power);
        natural_scale(&below, 10, -power);
        *out = round_quotient(&above, &below, 0);
    }
    return f80_is_finite(*out) && !f80_is_zero(*out);
}

bool f80_parse(str text, f80 *out)
{
    f80 size = F80_INFINITY;

    if (text.len >= (size_t)F80_TEXT_MAX) return false;
    bool negative = take_sign(&text);
    bool is_infinity = str_is_word(text, "inf") || str_is_word(text, "infinity");
    if (!is_infinity && !parse_unsigned(text, &size)) return false;
    *out = f80_with_sign(size, negative);
    return true;
}

/* ---- formatting ---- */

/* |a| * 10^17 to the nearest integer, ties to even. */
static void scale_to_decimals(f80 a, struct natural *out)
{
    u128 scaled = (u128)a.significand * TEN_TO_17; /* below 2^121 */
    i32 fraction_bits = 63 - a.exponent;

    if (fraction_bits > 121) {
        scaled = 0;
    } else if (fraction_bits > 0) {
        u128 below_half = ((u128)1 << (fraction_bits - 1)) - 1;
        scaled = (scaled + below_half + (scaled >> fraction_bits & 1)) >> fraction_bits;
    }
    natural_set(out, scaled);
    natural_scale(out, 2, -fraction_bits);
}

size_t f80_format(f80 a, char out[F80_TEXT_MAX])
{
    struct natural n;
    char digits[F80_TEXT_MAX]; /* the lowest first */
    size_t count = 0, lowest = 0, len = 0;

    assert(f80_is_finite(a));
    scale_to_decimals(a, &n);
    if (a.negative && n.count) out[len++] = '-';
    do {
        u64 group = natural_divide(&n, TEN_TO_19);
        for (int i = 0; i < 19; i++, group /= 10) digits[count++] = (char)('0' + group % 10);
    } while (n.count);
    while (count > DECIMALS + 1 && digits[count - 1] == '0') count--;
    while (lowest < DECIMALS && digits[lowest] == '0') lowest++;
    for (; count > lowest; count--) {
        if (count == DECIMALS) out[len++] = '.';
        out[len++] = digits[count - 1];
    }
    return len;
}
