/* Any text is refused, or is a number that prints as a text of the same number. */
#include "model/kv/decimal.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf text = {0};
    decimal number, again;

    if (!decimal_parse(str_from(data, size), &number)) return 0;
    decimal_print(number, &text);
    bool is_number = decimal_parse(buf_str(&text), &again);
    assert(is_number && again == number);
    bool fits = decimal_add(&again, -number);
    assert(fits && again == 0);
    buf_done(&text);
    return 0;
}
