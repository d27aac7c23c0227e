/* Any bytes, and any lines as options, are refused with a reason or encode to the same options. */
#include "model/consumer/definition.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void count_field(void *count, str field) { *(size_t *)count += field.len; }

static void check(str text)
{
    struct consumer_definition d, again;
    struct problem problem = {0};
    struct buf changed = {0};
    size_t field_bytes = 0;

    if (!consumer_parse(text, &d, &problem)) {
        assert(problem.text[0]);
        return;
    }
    assert(d.action && d.source.len && (!d.window_ms || d.hop_ms > 0));
    (void)consumer_each_field(&d, count_field, &field_bytes);
    assert(field_bytes <= text.len);
    (void)consumer_may_write(&d, STR("name"), d.prefix);
    consumer_encode_changed(&d, &changed);
    bool is_valid = consumer_parse(buf_str(&changed), &again, &problem);
    assert(is_valid && str_equal(again.options, d.options));
    buf_done(&changed);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct buf text = {0};
    str options[32];
    u32 count = 0;

    check(str_from(data, size));
    for (size_t at = 0; at < size && count < ARRAY_LEN(options); at += options[count++].len + 1) {
        const u8 *end = memchr(data + at, '\n', size - at);
        options[count] = str_from(data + at, end ? (size_t)(end - data) - at : size - at);
    }
    for (enum consumer_type type = CONSUMER_TRIGGER; type < CONSUMER_TYPES; type++) {
        buf_clear(&text);
        consumer_encode(type, 1, options, count, &text);
        check(buf_str(&text));
    }
    buf_done(&text);
    return 0;
}
