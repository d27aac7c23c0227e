/* The input as a file of an archive, as the payload of an index, and as the TIME of --at. */
#include "base/assert.h"
#include "cli/backup/archive_index.h"
#include "cli/backup/point_time.h"
#include "cli/backup/target.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    str bytes = str_from(data, size), payload;
    struct archive_index index = {0};
    struct archive_reader reader;
    struct archive_block block;
    struct buf out = {0};
    u64 time_us;

    (void)archive_reader_open(&reader, "input", target_open_bytes(bytes));
    while (archive_reader_next(&reader, &block))
        (void)archive_reader_payload(&reader, &block, NULL, &payload);
    (void)archive_reader_close(&reader, &(struct problem){0});
    if (archive_index_decode(bytes, &index)) {
        archive_index_encode(&index, &out);
        assert(str_equal(buf_str(&out), bytes));
        archive_index_intervals(&index, NULL, 0, &out);
        archive_index_expire(&index, index.last_us, index.last_log);
    }
    archive_index_done(&index);
    buf_done(&out);
    if (point_time_parse(bytes, 1800000000000000, &time_us, &(struct problem){0}))
        (void)point_time_print(time_us);
    return 0;
}
