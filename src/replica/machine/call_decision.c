#include "replica/machine/call_decision.h"

#include "base/bytes.h"

enum { LENGTHS_BYTES = 8, TXID_BYTES = 24 };

void call_decision_append(str key, str reply, struct buf *decide)
{
    buf_append_str(decide, key);
    buf_append_str(decide, reply);
    buf_append_u32(decide, (u32)key.len);
    buf_append_u32(decide, (u32)reply.len);
}

bool call_decision_of(const struct entry *e, struct call_decision *out)
{
    if (LIKELY(e->op != ENTRY_DECIDE) || !session_is_client(&e->session) ||
        e->body.len < TXID_BYTES + LENGTHS_BYTES)
        return false;
    const u8 *lengths = e->body.at + e->body.len - LENGTHS_BYTES;
    size_t key_bytes = get_u32(lengths), reply_bytes = get_u32(lengths + 4);
    if (key_bytes + reply_bytes > e->body.len - TXID_BYTES - LENGTHS_BYTES) return false;
    *out = (struct call_decision){.entry = *e,
                                  .key = str_from(lengths - reply_bytes - key_bytes, key_bytes),
                                  .reply = str_from(lengths - reply_bytes, reply_bytes)};
    out->entry.body.len -= key_bytes + reply_bytes + LENGTHS_BYTES;
    return true;
}

bool call_decision_is_final(const struct call_decision *d, str outcome)
{
    static const u8 none[TXID_BYTES];

    return mem_equal(d->entry.body.at, none, TXID_BYTES) ||
           (outcome.len && outcome.at[0] == CALL_DECISION_COMMITTED);
}
