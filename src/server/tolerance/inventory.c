/* See inventory.h. */
#include "server/tolerance/inventory.h"

void inventory_begin(const struct inventory *head, struct buf *out)
{
    buf_append_u64(out, head->epoch);
    buf_append_u8(out, (u8)head->peer_count);
    for (u32 i = 0; i < head->peer_count; i++) buf_append_u32(out, head->peers[i]);
}

void inventory_add(const struct copy_report *copy, struct buf *out)
{
    buf_append_u64(out, copy->group);
    buf_append_u32(out, copy->replica);
    buf_append_u8(out, copy->state);
    buf_append_u8(out, copy->flags);
    buf_append_u8(out, copy->spare);
    buf_append_u16(out, copy->behind);
    buf_append_u16(out, copy->unconfirmed);
}

bool inventory_next(struct inventory *inventory, struct copy_report *out)
{
    struct reader *r = &inventory->copies;

    if (!reader_left(r)) return false;
    out->group = reader_u64(r);
    out->replica = reader_u32(r);
    out->state = reader_u8(r);
    out->flags = reader_u8(r);
    out->spare = reader_u8(r);
    out->behind = reader_u16(r);
    out->unconfirmed = reader_u16(r);
    r->bad |= out->state >= COPY_STATES;
    return !r->bad;
}

bool inventory_decode(str bytes, struct inventory *out)
{
    struct reader r = reader_of(bytes);
    struct copy_report copy;

    out->epoch = reader_u64(&r);
    out->peer_count = reader_u8(&r);
    if (out->peer_count > INVENTORY_PEERS_MAX) return false;
    for (u32 i = 0; i < out->peer_count; i++) out->peers[i] = reader_u32(&r);
    out->copies = r;
    while (inventory_next(out, &copy)) continue;
    bool is_valid = !out->copies.bad;
    out->copies = r;
    return is_valid;
}
