/* Any bytes survive base64 and percent-encoding. A canonical form of base64 has one text for them. */
#include "base/base64.h"
#include "base/percent.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_base64(str input, enum base64_form form)
{
    struct buf text = {0}, bytes = {0};

    if (base64_decode(input, form, &bytes) && form != BASE64_LENIENT) {
        base64_append(&text, buf_str(&bytes), form);
        assert(str_equal(buf_str(&text), input));
    }
    buf_clear(&text);
    buf_clear(&bytes);
    base64_append(&text, input, form);
    base64_decode(buf_str(&text), form, &bytes);
    assert(str_equal(buf_str(&bytes), input));
    buf_done(&text);
    buf_done(&bytes);
}

static void check_percent(str input, enum percent_form form)
{
    struct buf text = {0}, bytes = {0};
    bool is_valid = percent_decode(input, form, &bytes);

    assert(is_valid || form != PERCENT_LENIENT);
    buf_clear(&bytes);
    percent_append(&text, input, PERCENT_PATH);
    percent_decode(buf_str(&text), form, &bytes);
    assert(str_equal(buf_str(&bytes), input));
    buf_done(&text);
    buf_done(&bytes);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    for (enum base64_form form = 0; form <= BASE64_LENIENT; form++)
        check_base64(str_from(data, size), form);
    for (enum percent_form form = 0; form <= PERCENT_LENIENT; form++)
        check_percent(str_from(data, size), form);
    return 0;
}
