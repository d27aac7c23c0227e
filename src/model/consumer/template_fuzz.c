/* The first line is a template, and the rest the value of a string or the fields of a hash. Only a
 * valid template expands, and its result has no prefix that was ruled out. */
#include "model/consumer/template.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check(str template, const struct row *row)
{
    struct record record = {.key = STR("prefix:suffix")};
    struct buf key = {0};

    if (template_expand(template, &(struct scope){&record, row, row, 7, true}, &key)) {
        assert(!template.len || template_is_valid(template));
        assert(template_may_begin_with(template, buf_str(&key)));
    }
    buf_done(&key);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const u8 *end = size ? memchr(data, '\n', size) : NULL;

    if (!end) return 0;
    str template = str_from(data, (size_t)(end - data));
    str value = str_from(end + 1, size - template.len - 1);
    check(template, &(struct row){.type = HEAD_TYPE_STRING, .value = value});
    check(template, &(struct row){.type = HEAD_TYPE_HASH, .pairs = value});
    return 0;
}
