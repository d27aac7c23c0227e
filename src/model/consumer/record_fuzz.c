/* Any bytes are refused, or are a record whose rows lie within them. */
#include "model/consumer/record.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void check_rows(const struct record_image *image, size_t size)
{
    struct rows rows = rows_of(image);
    size_t bytes = 0;

    for (struct row row; rows_next(&rows, &row);) {
        bytes += 1 + row.value.len + row.score.len + row.entry.len + row.pairs.len;
        assert(row.type == image->type && bytes <= size);
    }
}

static void check(const struct record *r, size_t size)
{
    struct buf json = {0};

    check_rows(&r->before, size);
    check_rows(&r->after, size);
    record_put_json(r, &json);
    buf_done(&json);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str change = str_from(data, size), message = change;
    struct record r;

    if (record_take_change(&change, &r)) check(&r, size - change.len);
    if (record_take_message(&message, 0, &r)) check(&r, size - message.len);
    return 0;
}
