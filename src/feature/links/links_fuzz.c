/* A link's definition, and the records of another cluster, of any bytes. */
#include "feature/links/feed.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str input = str_from(data, size);
    struct link_definition definition;
    struct problem problem;
    struct link_record record;
    struct buf text = {0};

    if (link_parse(input, &definition, &problem)) {
        link_encode(&definition, &text);
        assert(str_equal(buf_str(&text), input));
    }
    buf_done(&text);
    for (str rest = input; link_record_take(&rest, &record);)
        assert(record.key.len + record.bytes.len + rest.len < size);
    return 0;
}
