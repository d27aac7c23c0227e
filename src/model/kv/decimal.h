/* Fixed-point numbers with nine decimal places. Their sums are exact, so subtracting a number
 * restores the earlier sum, and the order of additions does not matter. */
#pragma once

#include "base/buf.h"

__extension__ typedef __int128 decimal;

#define DECIMAL_ONE ((decimal)1000000000)

/* A number such as 12, -0.5 or 1e3, below 10^27. Further places are rounded, half away from zero. */
bool decimal_parse(str text, decimal *out);
bool decimal_add(decimal *sum, decimal more);        /* false: out of range; *sum is unchanged */
void decimal_print(decimal number, struct buf *out); /* without exponent and trailing zeros */
