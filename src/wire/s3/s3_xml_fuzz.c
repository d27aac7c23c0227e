/* Any document is parsed or refused. The text of an element survives writing and parsing again. */
#include "wire/s3/xml.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    const struct s3_element *e, *again;
    struct mem_arena arena = {0};
    struct buf written = {0};

    if (!s3_xml_parse(str_from(data, size), &arena, &e)) {
        while (e->children) e = e->children;
        s3_xml_put(&written, "a", e->text);
        enum s3_error error = s3_xml_parse(buf_str(&written), &arena, &again);
        assert(!error && str_equal(again->text, e->text));
    }
    buf_done(&written);
    mem_arena_done(&arena);
    return 0;
}
