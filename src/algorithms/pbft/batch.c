#include "algorithms/pbft/pbft_internal.h"

enum { HEAD_BYTES = 11 };

err pbft_batch_decode(str bytes, struct pbft_batch *out)
{
    struct reader r = reader_of(bytes);
    struct pbft_batch b;

    b.time_us = reader_u64(&r);
    b.flags = reader_u8(&r);
    b.count = reader_u16(&r);
    str hashes = reader_str(&r, b.count * sizeof *b.requests);
    if (reader_end(&r) || b.count > PBFT_BATCH_MAX ||
        b.flags > (PBFT_MARKED | PBFT_CONFIG | PBFT_RULES_2 | PBFT_RULES_3))
        return ERR_MALFORMED;
    b.requests = (const struct digest *)(const void *)hashes.at; /* bytes */
    *out = b;
    return OK;
}

struct rcbuf *pbft_batch_encode(const struct pbft_batch *b)
{
    struct rcbuf *out = rcbuf_new(HEAD_BYTES + b->count * sizeof *b->requests);

    put_u64(out->data, b->time_us);
    out->data[8] = b->flags;
    put_u16(out->data + 9, (u16)b->count);
    mem_copy(out->data + HEAD_BYTES, b->requests, b->count * sizeof *b->requests);
    return out;
}

void empty_batch(struct digest *hash, struct rcbuf **batch)
{
    const struct pbft_batch none = {0};
    struct rcbuf *b = pbft_batch_encode(&none);

    digest_of(rcbuf_str(b), hash);
    if (batch)
        *batch = b;
    else
        rcbuf_unref(b);
}
