/* Numbers of documents. The C library converts between text and double with correct rounding, so
 * the results are the same on every machine. */
#include "model/document/document.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define EXACT_DIGITS      15 /* a decimal of so many digits survives the way through a double */
#define EXPONENT_ORDINARY 300
#define PLAIN_DIGITS_MAX  16 /* before the point; a longer number gets an exponent */
#define PLAIN_ZEROS_MAX   4  /* after the point, likewise */

__extension__ typedef __int128 i128;

struct decimal { /* 0.digits * 10^point */
    bool is_negative;
    char digits[20];
    i32 count, point;
};

static void put_zeros(i32 count, struct buf *out)
{
    for (i32 i = 0; i < count; i++) buf_append_u8(out, '0');
}

static void put_decimal(struct decimal d, struct buf *out)
{
    while (d.count && d.digits[d.count - 1] == '0') d.count--;
    if (d.is_negative) buf_append_u8(out, '-');
    if (!d.count) {
        buf_append_text(out, "0.0");
    } else if (d.point > PLAIN_DIGITS_MAX || d.point < -PLAIN_ZEROS_MAX) {
        buf_printf(out, "%c%s%.*se%d", d.digits[0], d.count > 1 ? "." : "", d.count - 1,
                   d.digits + 1, d.point - 1);
    } else if (d.point <= 0) {
        buf_append_text(out, "0.");
        put_zeros(-d.point, out);
        buf_append(out, d.digits, (size_t)d.count);
    } else if (d.point >= d.count) {
        buf_append(out, d.digits, (size_t)d.count);
        put_zeros(d.point - d.count, out);
        buf_append_text(out, ".0");
    } else {
        buf_append(out, d.digits, (size_t)d.point);
        buf_append_u8(out, '.');
        buf_append(out, d.digits + d.point, (size_t)(d.count - d.point));
    }
}

void doc_put_float(double finite, struct buf *out)
{
    struct decimal d = {.is_negative = signbit(finite) != 0};
    double size = fabs(finite);
    char text[32];

    for (d.count = isnormal(size) ? EXACT_DIGITS : 1;; d.count++) {
        snprintf(text, sizeof text, "%#.*e", d.count - 1, size);
        if (d.count == 17 || strtod(text, NULL) == size) break;
    }
    d.digits[0] = text[0];
    memcpy(d.digits + 1, text + 2, (size_t)d.count - 1);
    d.point = (i32)strtol(text + d.count + 2, NULL, 10) + 1;
    put_decimal(d, out);
}

double doc_to_double(str number)
{
    char small[64];
    char *text = number.len < sizeof small ? small : mem_alloc(number.len + 1);

    memcpy(text, number.at, number.len);
    text[number.len] = 0;
    double value = strtod(text, NULL);
    if (text != small) mem_free(text);
    return value;
}

/* ---- Integers ---- */

static bool is_in_range(i128 n) { return n >= INT64_MIN && n <= (i128)UINT64_MAX; }

static bool to_integer(str number, i128 *out)
{
    bool is_negative = number.at[0] == '-';
    i128 n = 0;

    if (number.len > 20) return false;
    for (size_t i = is_negative; i < number.len; i++) {
        if (number.at[i] < '0' || number.at[i] > '9') return false;
        n = n * 10 + (number.at[i] - '0');
    }
    *out = is_negative ? -n : n;
    return is_in_range(*out);
}

int doc_compare_numbers(str a, str b)
{
    i128 m, n;

    if (to_integer(a, &m) && to_integer(b, &n)) return (m > n) - (m < n);
    double x = doc_to_double(a), y = doc_to_double(b);
    return (x > y) - (x < y);
}

bool doc_calculate(str a, enum doc_operation operation, str b, struct buf *out)
{
    i128 m, n, result;

    if (!to_integer(a, &m) || !to_integer(b, &n)) {
        double x = doc_to_double(a), y = doc_to_double(b);
        double value = operation == DOC_ADD ? x + y : x * y;
        if (isfinite(value)) doc_put_float(value, out);
        return isfinite(value);
    }
    /* Each factor has 64 bits and a sign, so a product that fits has one of at most 32 bits. */
    bool are_both_large = (m > UINT32_MAX || m < -(i128)UINT32_MAX) &&
                          (n > UINT32_MAX || n < -(i128)UINT32_MAX);
    if (operation == DOC_MULTIPLY && are_both_large) return false;
    result = operation == DOC_ADD ? m + n : m * n;
    if (result < INT64_MIN || result > INT64_MAX) return false;
    buf_printf(out, "%lld", (long long)result);
    return true;
}

/* ---- Parsing ---- */

static size_t count_digits(str text, size_t from)
{
    size_t end = from;

    while (end < text.len && text.at[end] >= '0' && text.at[end] <= '9') end++;
    return end - from;
}

/* The length of the number with which the text begins; 0: there is none. */
static size_t measure(str text, size_t *mantissa_end)
{
    size_t at = text.at[0] == '-', digits = count_digits(text, at);

    if (!digits || (digits > 1 && text.at[at] == '0')) return 0;
    at += digits;
    if (at < text.len && text.at[at] == '.') {
        digits = count_digits(text, at + 1);
        if (!digits) return 0;
        at += 1 + digits;
    }
    *mantissa_end = at;
    if (at == text.len || (text.at[at] | 0x20) != 'e') return at;
    at++;
    if (at < text.len && (text.at[at] == '+' || text.at[at] == '-')) at++;
    digits = count_digits(text, at);
    return digits ? at + digits : 0;
}

/* Most numbers have few digits and no exponent; these need no conversion. */
static bool to_short_decimal(str mantissa, struct decimal *d)
{
    bool is_fraction = false;

    *d = (struct decimal){.is_negative = mantissa.at[0] == '-'};
    if (mantissa.len > EXPONENT_ORDINARY) return false;
    for (size_t i = d->is_negative; i < mantissa.len; i++) {
        char c = (char)mantissa.at[i];
        if (c == '.') {
            is_fraction = true;
        } else if (c == '0' && !d->count) {
            d->point -= is_fraction;
        } else if (d->count == EXACT_DIGITS) {
            return false;
        } else {
            d->digits[d->count++] = c;
            d->point += !is_fraction;
        }
    }
    return true;
}

/* From the first to the last digit of the mantissa that is not 0. */
static str significant_digits(str number)
{
    str digits = {number.at, 0};

    assert(number.at);
    for (size_t i = 0; i < number.len && (number.at[i] | 0x20) != 'e'; i++) {
        if (number.at[i] < '1') continue;
        if (!digits.len) digits.at = number.at + i;
        digits.len = (size_t)(number.at + i + 1 - digits.at);
    }
    return digits;
}

static bool is_rounded(str number, str nearest)
{
    str a = significant_digits(number), b = significant_digits(nearest);
    size_t i = 0, j = 0;

    for (; i < a.len && j < b.len; i++, j++) {
        i += a.at[i] == '.';
        j += b.at[j] == '.';
        if (a.at[i] != b.at[j]) return true;
    }
    return i < a.len || j < b.len;
}

const char *doc_parse_number(str *text, bool is_exact, struct buf *out)
{
    size_t mantissa_end = 0;
    str number = str_from(text->at, measure(*text, &mantissa_end));
    struct decimal d;
    i128 integer;

    if (!number.len) return "invalid number";
    if (to_integer(number, &integer) && !str_equal(number, STR("-0"))) {
        buf_append_str(out, number);
    } else if (mantissa_end == number.len && to_short_decimal(number, &d)) {
        put_decimal(d, out);
    } else {
        double value = doc_to_double(number);
        if (!isfinite(value)) return "number out of range";
        size_t at = out->len;
        doc_put_float(value, out);
        if (is_exact && is_rounded(number, str_from(buf_bytes(out) + at, out->len - at))) {
            buf_truncate(out, at);
            buf_append_str(out, number);
            if (mantissa_end < number.len) buf_bytes(out)[at + mantissa_end] = 'e';
        }
    }
    *text = str_from(text->at + number.len, text->len - number.len);
    return NULL;
}
