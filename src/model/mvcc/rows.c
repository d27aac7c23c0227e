/* See rows.h. */
#include "model/mvcc/rows.h"

#include "model/mvcc/codec.h"

#define CHANGE_FIXED_BYTES 34

void mvcc_link_encode(struct mvcc_link link, struct buf *out)
{
    u8 *at = buf_reserve(out, MVCC_LINK_BYTES);

    put_u64(at, link.at.revision);
    put_u32(at + 8, link.at.sub);
    at[12] = link.flags;
    buf_extend(out, MVCC_LINK_BYTES);
}

void mvcc_key_row_encode(const struct mvcc_key_row *row, struct buf *out)
{
    buf_append_u64(out, row->create_revision);
    buf_append_u64(out, row->version);
    buf_append_u64(out, (u64)row->lease);
    buf_append_u64(out, row->change_count);
    buf_append_u32(out, row->change_bytes);
    buf_append_str(out, row->links);
}

err mvcc_key_row_decode(str value, struct mvcc_key_row *out)
{
    struct reader r = reader_of(value);

    out->create_revision = reader_u64(&r);
    out->version = reader_u64(&r);
    out->lease = (i64)reader_u64(&r);
    out->change_count = reader_u64(&r);
    out->change_bytes = reader_u32(&r);
    if (r.bad || !out->change_count || out->change_count == UINT64_MAX) return ERR_MALFORMED;
    size_t levels = 64 - (size_t)__builtin_clzll(out->change_count);
    out->links = reader_str(&r, levels * MVCC_LINK_BYTES);
    return reader_end(&r);
}

void mvcc_change_encode(const struct mvcc_change *change, struct buf *out)
{
    buf_append_u8(out, change->self.flags);
    buf_append_u64(out, change->row.create_revision);
    buf_append_u64(out, change->row.version);
    buf_append_u64(out, (u64)change->row.lease);
    buf_append_u32(out, change->previous_bytes);
    buf_append_u8(out, (u8)mvcc_link_count(change->links));
    buf_append_str(out, change->links);
    mvcc_append_bytes(out, change->row.key);
}

err mvcc_change_decode(str key, str value, struct mvcc_change *out)
{
    struct reader r = reader_of(value);

    if (key.len != MVCC_POSITION_BYTES) return ERR_MALFORMED;
    out->self.at = (struct mvcc_position){get_u64be(key.at), get_u32be(key.at + 8)};
    out->self.flags = mvcc_read_below(&r, MVCC_HAS_VALUE_ROW + 1);
    out->row.mod_revision = out->self.at.revision;
    out->row.create_revision = reader_u64(&r);
    out->row.version = reader_u64(&r);
    out->row.lease = (i64)reader_u64(&r);
    out->previous_bytes = reader_u32(&r);
    out->links = reader_str(&r, (size_t)reader_u8(&r) * MVCC_LINK_BYTES);
    out->row.key = mvcc_read_bytes(&r);
    out->row.value = mvcc_read_rest(&r);
    return reader_end(&r);
}

u32 mvcc_change_bytes(const struct mvcc_change *change)
{
    size_t rows = change->self.flags & MVCC_HAS_VALUE_ROW ? 2 : 1;

    return (u32)(rows * MVCC_POSITION_BYTES + CHANGE_FIXED_BYTES + change->links.len +
                 change->row.key.len + change->row.value.len);
}
