/* For tests: a member that lies with its own key, as a program of its own (`quorate_liar`). QUORATE_LIAR says how, one of `kinds`. */
#include "server/engine/ledger/ledgers_internal.h"
#include "wire/peer/frame.h"

#include <stdlib.h>

bool liar_lets(struct ledgers *l, u8 to, struct buf *frame);
void liar_fetched(struct buf *frame, size_t from);
void liar_reply(str *replies);

#define HEAD   10 /* of a frame: ledger/frames.h */
#define HASH   17 /* in a vote: view:u64 | index:u64 | flags:u8 | hash */
#define FIELDS (HASH + DIGEST_BYTES)

static const char *const kinds[] = {
    "equivocates", /* two halves of the others hear of different batches, and get votes for them */
    "digests",     /* wrong hashes in votes and checkpoints, invented answers */
    "flags",       /* votes for the right batch that nobody can use as a proof */
    "far",         /* votes for places far away, one for each that is used now */
    "silent",      /* nothing at all */
    "replays",     /* what it said before, again and again */
    "forgets",     /* it asks for new views, and was never a part of anything before */
    "slow",        /* three of four proposals are not sent */
    "corrupts",    /* wrong texts for those who lack them */
    "writes",      /* into the replicas of others */
};

static bool is(const char *kind)
{
    const char *chosen = getenv("QUORATE_LIAR");
    return strcmp(chosen ? chosen : kinds[0], kind) == 0;
}

/* With its own key, which is all that it has. */
static void sign(struct ledgers *l, struct buf *frame)
{
    u8 kind = buf_bytes(frame)[0];
    u32 len = get_u32(buf_bytes(frame) + 6);
    struct buf text = {0};

    if (kind == PBFT_COMMIT || kind == PBFT_STATE || kind == PBFT_ECHO) return; /* the MAC is made behind this */
    ledger_signed_bytes((enum ledger_signed)kind, &l->frames->ledger, l->frames->config.number,
                        ledgers_self(l)->config.self, str_from(buf_bytes(frame) + HEAD, len),
                        &text);
    ledger_sign(&l->keys, buf_str(&text), buf_bytes(frame) + HEAD + len);
    buf_done(&text);
}

/* ---- Two batches in one place ---- */

static struct digest first[256], other[256]; /* by index % 256 */

static void make_other(u64 at, const struct digest *hash, struct buf *frame)
{
    u8 *batch = buf_bytes(frame) + HEAD + FIELDS + LEDGER_SIGNATURE_BYTES;
    size_t len = frame->len - HEAD - FIELDS - LEDGER_SIGNATURE_BYTES;

    first[at] = *hash;
    put_u64(batch, get_u64(batch) + 1); /* its time */
    digest_of(str_from(batch, len), &other[at]);
}

static void equivocate(struct ledgers *l, u8 to, struct buf *frame)
{
    u8 *fields = buf_bytes(frame) + HEAD;
    u64 at = get_u64(fields + 8) % 256;
    struct digest hash;

    if (to % 2 == 0) return;
    mem_copy(hash.at, fields + HASH, DIGEST_BYTES);
    if (buf_bytes(frame)[0] == PBFT_PROPOSE) make_other(at, &hash, frame);
    if (!digest_equal(&hash, &first[at])) return;
    mem_copy(fields + HASH, other[at].at, DIGEST_BYTES);
    sign(l, frame);
}

/* ---- */

static void vote_far_away(struct ledgers *l, u8 to, const struct buf *frame)
{
    struct buf copy = {0};
    u64 index = get_u64(buf_bytes(frame) + HEAD + 8);

    buf_append_str(&copy, buf_str(frame));
    put_u64(buf_bytes(&copy) + HEAD + 8, index + 256 * (index + 1000));
    sign(l, &copy);
    ledgers_send_node(l, l->frames->config.members[to].node, buf_str(&copy));
    buf_done(&copy);
}

static void replay(struct ledgers *l, u8 to, const struct buf *frame)
{
    static struct buf kept[64];
    static u32 next;
    struct buf *old = &kept[next++ % ARRAY_LEN(kept)];

    if (old->len) ledgers_send_node(l, l->frames->config.members[to].node, buf_str(old));
    if (old->len && next % 7) return;
    buf_clear(old);
    buf_append_str(old, buf_str(frame));
}

/* view:u64 | no checkpoint:u8 | no claims:u16 */
static void forget_all(struct ledgers *l, struct buf *frame)
{
    u8 *at = buf_bytes(frame);

    put_u32(at + 6, 11);
    memset(at + HEAD + 8, 0, 3);
    buf_truncate(frame, HEAD + 11);
    for (u32 i = 0; i < LEDGER_SIGNATURE_BYTES; i++) buf_append_u8(frame, 0);
    sign(l, frame);
}

/* Rows of the protocol, as if this node ran that one's replica. */
static void write_into(struct ledgers *l, u8 to)
{
    const str words[] = {STR("ledger.keep"), STR("\1\0what anybody likes")};
    struct rcbuf *entry = replica_set_entry(words, 2);
    const struct forward f = {.kind = PART_WRITE, .entry = rcbuf_str(entry)};
    struct frame head = {.type = FRAME_FORWARD,
                         .part = l->set.front->partition->id,
                         .req = 1,
                         .deadline_ms = 1000};
    struct buf *out = peers_begin(l->set.front->peers, l->frames->config.members[to].node,
                                  &head, true);

    if (out) forward_encode(&f, out);
    if (out) peers_end(l->set.front->peers);
    rcbuf_unref(entry);
}

bool liar_lets(struct ledgers *l, u8 to, struct buf *frame)
{
    static u32 proposals;
    u8 kind = buf_bytes(frame)[0];
    bool votes = kind == PBFT_PROPOSE || kind == PBFT_PREPARE || kind == PBFT_COMMIT;

    if ((kind < PBFT_PROPOSE || kind > PBFT_NEW_VIEW) && kind != PBFT_STATE && kind != PBFT_ECHO)
        return true;
    if (is("silent")) return false;
    if (is("slow") && kind == PBFT_PROPOSE) return proposals++ % 4 == 0;
    if (is("equivocates") && votes) equivocate(l, to, frame);
    if (is("far") && kind == PBFT_PREPARE) vote_far_away(l, to, frame);
    if (is("replays")) replay(l, to, frame);
    if (is("forgets") && kind == PBFT_VIEW_CHANGE) forget_all(l, frame);
    if (is("writes")) write_into(l, to);
    if (is("flags") && kind == PBFT_PREPARE) buf_bytes(frame)[HEAD + HASH - 1] ^= PBFT_MARKED;
    if (is("digests") && (kind == PBFT_PREPARE || kind == PBFT_COMMIT || kind == PBFT_CHECKPOINT))
        buf_bytes(frame)[HEAD + HASH] ^= 1;
    if (is("flags") || is("digests")) sign(l, frame);
    return true;
}

void liar_fetched(struct buf *frame, size_t from)
{
    if (is("corrupts") && frame->len > from + 40 && buf_bytes(frame)[from] == LEDGER_FRAME_FETCHED)
        buf_bytes(frame)[from + 20] ^= 1;
}

void liar_reply(str *replies)
{
    if (is("equivocates") || is("digests")) *replies = STR("\x06\0\0\0:666\r\n");
}
