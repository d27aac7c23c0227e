/* Any delta is refused, or decodes to rows within the limit. */
#include "cli/backup/backup_delta.h"

#include "cli/backup/target.h"

enum { ROWS_MAX = 100 };

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    u8 header[BACKUP_HEADER_BYTES], head[BACKUP_BLOCK_HEAD_BYTES];
    const str rows = STR("the rows of a block of the base");
    struct delta_decoder d = {0};
    struct buf base = {0};

    backup_header_encode(BACKUP_FILE_PLAIN, 2, 2, 1, header);
    backup_block_head_encode(1, rows, head);
    buf_append(&base, header, sizeof header);
    for (u32 i = 0; i < 4; i++) {
        buf_append(&base, head, sizeof head);
        buf_append_str(&base, rows);
    }
    bool is_open = backup_reader_begin(&d.base, target_open_bytes(buf_str(&base)), "base", NULL);
    assert(is_open);
    if (delta_decode(&d, str_from(data, size), ROWS_MAX)) assert(d.rows.len <= ROWS_MAX);
    delta_decoder_done(&d);
    buf_done(&base);
    return 0;
}
