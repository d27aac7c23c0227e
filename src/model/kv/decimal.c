/* See decimal.h. */
#include "model/kv/decimal.h"

#define PLACES       9
#define EXPONENT_MAX 9999
#define LIMIT        (DECIMAL_ONE * DECIMAL_ONE * DECIMAL_ONE * DECIMAL_ONE)

static bool take_byte(str *text, u8 byte)
{
    if (!text->len || text->at[0] != byte) return false;
    *text = str_from(text->at + 1, text->len - 1);
    return true;
}

static bool take_sign(str *text) { return !take_byte(text, '+') && take_byte(text, '-'); }

static str take_digits(str *text)
{
    str digits = {text->at, 0};

    while (digits.len < text->len && (unsigned)(text->at[digits.len] - '0') < 10) digits.len++;
    if (digits.len) *text = str_from(text->at + digits.len, text->len - digits.len);
    return digits;
}

static bool take_exponent(str *text, i64 *out)
{
    *out = 0;
    if (!take_byte(text, 'e') && !take_byte(text, 'E')) return true;
    bool is_negative = take_sign(text);
    str digits = take_digits(text);
    for (size_t i = 0; i < digits.len && *out <= EXPONENT_MAX; i++)
        *out = *out * 10 + digits.at[i] - '0';
    if (*out > EXPONENT_MAX) return false;
    if (is_negative) *out = -*out;
    return digits.len;
}

static int digit_at(str whole, str fraction, size_t at)
{
    if (at < whole.len) return whole.at[at] - '0';
    return at - whole.len < fraction.len ? fraction.at[at - whole.len] - '0' : 0;
}

bool decimal_parse(str text, decimal *out)
{
    bool is_negative = take_sign(&text);
    str whole = take_digits(&text), fraction = take_byte(&text, '.') ? take_digits(&text) : STR("");
    decimal number = 0;
    i64 exponent;

    if (!(whole.len + fraction.len) || !take_exponent(&text, &exponent) || text.len) return false;
    i64 digits = (i64)whole.len + exponent + PLACES;
    for (i64 i = 0; i < digits && number < LIMIT; i++)
        number = number * 10 + digit_at(whole, fraction, (size_t)i);
    number += digits >= 0 && digit_at(whole, fraction, (size_t)digits) >= 5;
    if (number >= LIMIT) return false;
    *out = is_negative ? -number : number;
    return true;
}

bool decimal_add(decimal *sum, decimal more)
{
    if (*sum + more >= LIMIT || *sum + more <= -LIMIT) return false;
    *sum += more;
    return true;
}

void decimal_print(decimal number, struct buf *out)
{
    u8 digits[40]; /* the lowest first */
    u32 count = 0, zeros = 0;

    if (number < 0) buf_append_u8(out, '-');
    for (decimal left = number < 0 ? -number : number; left || count <= PLACES; left /= 10)
        digits[count++] = (u8)('0' + left % 10);
    while (zeros < PLACES && digits[zeros] == '0') zeros++;
    while (count > zeros) {
        if (count == PLACES) buf_append_u8(out, '.');
        buf_append_u8(out, digits[--count]);
    }
}
