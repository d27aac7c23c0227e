/* Any records, with correct checksums, as the file `metrics`. */
#include "base/crc.h"
#include "server/series/history.h"
#include "wire/json/json.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes);

int LLVMFuzzerTestOneInput(const u8 *data, size_t bytes)
{
    const float values[SERIES_COUNT] = {0};
    u8 *file = mem_copy_of(data, bytes);
    struct series_history h;
    struct json parsed = {0};
    struct buf out = {0};

    for (size_t at = 0; at + SERIES_RECORD_BYTES <= bytes; at += SERIES_RECORD_BYTES)
        put_u32(file + at, crc32c(file + at + 4, SERIES_RECORD_BYTES - 4));
    series_history_init(&h);
    series_history_load(&h, 0, 0, str_from(file, bytes));
    series_history_load(&h, 1, 0, str_from(file, bytes));
    series_history_add(&h, 1, values);
    buf_append_text(&out, "{\"node\":1");
    series_history_put_json(&h, &(struct series_query){.values_max = 1000}, &out);
    buf_append_u8(&out, '}');
    err e = json_parse(&parsed, buf_str(&out));
    assert(!e);
    json_done(&parsed);
    buf_done(&out);
    series_history_done(&h);
    mem_free(file);
    return 0;
}
