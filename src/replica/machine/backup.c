#include "replica/machine/backup.h"

#include "base/crc.h"

void backup_row_encode(const struct backup_row *row, struct buf *out)
{
    buf_append_u8(out, row->type);
    buf_append_u8(out, row->db);
    buf_append_u64(out, row->expire_us);
    buf_append_u32(out, (u32)row->key.len);
    buf_append_u32(out, (u32)row->value.len);
    buf_append_str(out, row->key);
    buf_append_str(out, row->value);
}

void backup_header_encode(enum backup_file_format format, u32 keyspace, u64 group, u64 stamp,
                          u8 out[BACKUP_HEADER_BYTES])
{
    mem_copy(out, BACKUP_MAGIC, 8);
    put_u32(out + 8, format);
    put_u32(out + 12, keyspace);
    put_u64(out + 16, group);
    put_u64(out + 24, stamp);
    put_u32(out + 32, crc32c(out, 32));
}

void backup_block_head_encode(u32 rows, str payload, u8 out[BACKUP_BLOCK_HEAD_BYTES])
{
    put_u32(out, (u32)payload.len);
    put_u32(out + 4, rows);
    put_u32(out + 8, crc32c_more(crc32c(out, 8), payload.at, payload.len));
}

bool restore_sink_has_topic(const struct restore_sink *s, str id)
{
    for (size_t at = 0; id.len == 16 && at < s->topic_ids.len; at += id.len)
        if (mem_equal(s->topic_ids.at + at, id.at, id.len)) return true;
    return false;
}

bool restore_policy_allows_all(const struct restore_policy *policy, struct buf *reason)
{
    if (!policy->lacks_keys && !policy->rights.len) return true;
    buf_append_text(reason, "NOPERM the restore of topics needs ~* +kafka.read +kafka.write");
    return false;
}

bool backup_row_decode(struct reader *r, struct backup_row *out)
{
    out->type = reader_u8(r);
    out->db = reader_u8(r);
    out->expire_us = reader_u64(r);
    u32 key_len = reader_u32(r), value_len = reader_u32(r);
    out->key = reader_str(r, key_len);
    out->value = reader_str(r, value_len);
    return !r->bad;
}
