#include "replica/machine/lock_request.h"

#include "base/codec.h"

void lock_request_encode(const struct lock_request *r, struct buf *out)
{
    buf_append_u8(out, (u8)r->op);
    buf_append_u64(out, r->started_us);
    buf_append_u32(out, (u32)r->name.len);
    buf_append_str(out, r->name);
    buf_append_str(out, r->chain);
}

err lock_request_decode(str body, struct lock_request *out)
{
    struct reader r = reader_of(body);

    (void)reader_u8(&r); /* the database: a lock covers the name in all of them */
    struct lock_request x = {.key_count = reader_u32(&r)};
    const u8 *keys = r.at;
    for (u32 i = 0; i < x.key_count && !r.bad; i++) (void)reader_str(&r, reader_u32(&r));
    if (r.bad) return ERR_MALFORMED;
    x.keys = str_from(keys, (size_t)(r.at - keys));
    u8 op = reader_u8(&r);
    x.started_us = reader_u64(&r);
    x.name = reader_str(&r, reader_u32(&r));
    x.chain = reader_str(&r, reader_left(&r));
    if (r.bad || op < LOCK_ACQUIRE || op > LOCK_CANCEL || x.name.len > LOCK_NAME_BYTES_MAX ||
        x.chain.len % LOCK_CHAIN_ITEM_BYTES || x.chain.len / LOCK_CHAIN_ITEM_BYTES > LOCK_CHAIN_MAX)
        return ERR_MALFORMED;
    x.op = (enum lock_op)op;
    *out = x;
    return OK;
}

void lock_chain_append(struct buf *chain, struct lock_chain_item item)
{
    buf_append_u64(chain, item.started_us);
    buf_append_u32(chain, item.node);
    buf_append_u32(chain, item.number);
}

static bool is_younger(struct lock_chain_item a, struct lock_chain_item b)
{
    if (a.started_us != b.started_us) return a.started_us > b.started_us;
    return a.node != b.node ? a.node > b.node : a.number > b.number;
}

bool lock_chain_names_victim(str chain, struct lock_chain_item self)
{
    for (struct reader r = reader_of(chain); reader_left(&r) >= LOCK_CHAIN_ITEM_BYTES;) {
        struct lock_chain_item item = {.started_us = reader_u64(&r)};
        item.node = reader_u32(&r);
        item.number = reader_u32(&r);
        if (!is_younger(self, item)) return !is_younger(item, self);
    }
    return false;
}
