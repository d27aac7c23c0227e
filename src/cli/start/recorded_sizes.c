/* See recorded_sizes.h, and docs/formats/recovery.md for the file. */
#include "cli/start/recorded_sizes.h"

#include "base/bytes.h"
#include "base/crc.h"

enum { AT_SEGMENT = 8, AT_CRC = 16, FILE_BYTES = 20 };

bool recorded_sizes_read(struct env *env, struct node_config *config)
{
    struct buf file = {0};
    bool is_intact = !env_file_read(env, RECORDED_SIZES_FILE, FILE_BYTES, &file) &&
                     file.len == FILE_BYTES &&
                     get_u32(buf_bytes(&file) + AT_CRC) == crc32c(buf_bytes(&file), AT_CRC);

    if (is_intact) {
        config->value_bytes_max = get_u64(buf_bytes(&file));
        config->wal_segment_bytes = get_u64(buf_bytes(&file) + AT_SEGMENT);
    }
    buf_done(&file);
    return is_intact;
}

void recorded_sizes_write(struct env *env, const struct node_config *config)
{
    struct node_config old;
    u8 bytes[FILE_BYTES];

    if (recorded_sizes_read(env, &old) && old.value_bytes_max == config->value_bytes_max &&
        old.wal_segment_bytes == config->wal_segment_bytes)
        return;
    put_u64(bytes, config->value_bytes_max);
    put_u64(bytes + AT_SEGMENT, config->wal_segment_bytes);
    put_u32(bytes + AT_CRC, crc32c(bytes, AT_CRC));
    if (env_file_replace(env, RECORDED_SIZES_FILE, str_from(bytes, sizeof bytes)))
        (void)env->ops->file_unlink(env, RECORDED_SIZES_FILE);
}
