#include "wire/peer/proof.h"

#include "base/assert.h"
#include "base/bytes.h"

static void take(struct reader *r, u8 *out, size_t bytes)
{
    const u8 *at = reader_take(r, bytes);
    if (!r->bad) mem_copy(out, at, bytes);
}

void challenge_encode(const struct challenge *c, struct buf *out)
{
    assert(c->count <= PROOF_IDS_MAX);
    assert(c->place.len <= PROOF_PLACE_MAX);
    buf_append(out, c->nonce, sizeof c->nonce);
    buf_append_u8(out, (u8)c->count);
    buf_append(out, c->ids, c->count * PROOF_ID_BYTES);
    buf_append_u8(out, (u8)c->place.len);
    buf_append_str(out, c->place);
}

err challenge_decode(str body, struct challenge *out)
{
    struct reader r = reader_of(body);

    *out = (struct challenge){0};
    take(&r, out->nonce, sizeof out->nonce);
    out->count = reader_u8(&r);
    if (out->count > PROOF_IDS_MAX) return ERR_MALFORMED;
    take(&r, out->ids[0], out->count * PROOF_ID_BYTES);
    out->place = reader_str(&r, reader_u8(&r));
    return reader_end(&r);
}

void proof_encode_claim(const struct proof *p, struct buf *out)
{
    buf_append_u8(out, p->kind);
    buf_append(out, p->id, sizeof p->id);
    buf_append_u64(out, p->expires_us);
    buf_append(out, p->salt, sizeof p->salt);
    buf_append(out, p->nonce, sizeof p->nonce);
    buf_append(out, p->public_key, sizeof p->public_key);
}

void proof_encode(const struct proof *p, struct buf *out)
{
    proof_encode_claim(p, out);
    buf_append(out, p->hmac, sizeof p->hmac);
}

err proof_decode(str body, struct proof *out)
{
    struct reader r = reader_of(body);

    *out = (struct proof){.kind = reader_u8(&r)};
    take(&r, out->id, sizeof out->id);
    out->expires_us = reader_u64(&r);
    take(&r, out->salt, sizeof out->salt);
    take(&r, out->nonce, sizeof out->nonce);
    take(&r, out->public_key, sizeof out->public_key);
    take(&r, out->hmac, sizeof out->hmac);
    return out->kind > PROOF_TOKEN ? ERR_MALFORMED : reader_end(&r);
}

void proved_encode(const struct proved *p, struct buf *out)
{
    buf_append(out, p->hmac, sizeof p->hmac);
    buf_append_u32(out, p->past.boot);
    buf_append_u32(out, p->past.map_epoch);
    buf_append_u64(out, p->past.mileage);
}

err proved_decode(str body, struct proved *out)
{
    struct reader r = reader_of(body);

    take(&r, out->hmac, sizeof out->hmac);
    out->past.boot = reader_u32(&r);
    out->past.map_epoch = reader_u32(&r);
    out->past.mileage = reader_u64(&r);
    return reader_end(&r);
}

void secret_gift_encode(const struct secret_gift *g, struct buf *out)
{
    buf_append(out, g->public_key, sizeof g->public_key);
    buf_append(out, g->nonce, sizeof g->nonce);
    buf_append_str(out, g->sealed);
}

err secret_gift_decode(str body, struct secret_gift *out)
{
    struct reader r = reader_of(body);

    take(&r, out->public_key, sizeof out->public_key);
    take(&r, out->nonce, sizeof out->nonce);
    out->sealed = reader_str(&r, reader_left(&r));
    return reader_end(&r);
}
