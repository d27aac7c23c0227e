/* Clients of a node that is no member: it asks all members for them, and believes what more of them signed than may lie, as quorate agent does for
 * its own machine. So such a client trusts the node it is connected to, and no other. */
#include "server/engine/ledger/ledgers_internal.h"

#define AGAIN_EVERY (300 * NANOS_MS)

struct errand { /* a request that the members are asked to run */
    struct digest hash;
    struct rcbuf *frame;
    nanos sent_at;
    struct buf replies[LEDGER_MEMBERS_MAX]; /* by place */
    struct list link;
};

static void errand_free(struct errand *e)
{
    list_remove(&e->link);
    rcbuf_unref(e->frame);
    for (u32 i = 0; i < LEDGER_MEMBERS_MAX; i++) buf_done(&e->replies[i]);
    mem_free(e);
}

void agent_free_all(struct ledgers *l)
{
    for (struct list *at; (at = list_first(&l->errands));)
        errand_free(CONTAINER_OF(at, struct errand, link));
}

static void send_errand(struct ledgers *l, struct errand *e)
{
    e->sent_at = ledgers_self(l)->now;
    for (u32 i = 0; i < l->signers.count; i++)
        if (!e->replies[i].len)
            ledgers_send_node(l, l->signers.members[i].node, rcbuf_str(e->frame));
}

void agent_send(struct ledgers *l, const struct digest *hash, str request)
{
    struct errand *e = mem_zalloc(sizeof *e);
    struct buf frame = {0};

    buf_append_u8(&frame, LEDGER_FRAME_CALL);
    buf_append_str(&frame, request);
    e->hash = *hash;
    e->frame = rcbuf_from(buf_str(&frame));
    list_push(&l->errands, &e->link);
    send_errand(l, e);
    buf_done(&frame);
}

bool agent_is_ready(const struct ledgers *l) { return !l->core && l->signers.count; }

const struct ledger_keys *agent_keys(struct ledgers *l)
{
    struct buf file = {0};
    u8 chance[64];

    if (l->has_writer) return &l->writer;
    for (u32 i = 0; i < sizeof chance; i += 8)
        put_u64(chance + i, env_random(ledgers_self(l)->env));
    ledger_keys_make(chance, &file);
    l->has_writer = ledger_keys_decode(buf_str(&file), &l->writer) == OK;
    assert(l->has_writer);
    buf_done(&file);
    return &l->writer;
}

static void ask_who(struct ledgers *l)
{
    const u8 frame[] = {LEDGER_FRAME_WHO};

    for (u32 i = 0; i < l->founder_count; i++)
        ledgers_send_node(l, l->founders[i].node, str_from(frame, sizeof frame));
}

static bool is_errand(const struct ledgers *l, const struct digest *hash)
{
    LIST_EACH(at, &l->errands)
    if (digest_equal(&CONTAINER_OF(at, struct errand, link)->hash, hash)) return true;
    return false;
}

/* What its core had begun when it stopped, as on a full disk. */
static void take_over(struct ledgers *l)
{
    LIST_EACH(at, &l->waiting_texts)
    {
        const struct text *t = CONTAINER_OF(at, struct text, link);
        if (t->is_own && !is_errand(l, &t->hash)) agent_send(l, &t->hash, rcbuf_str(t->bytes));
    }
}

/* The core runs them now. No other member may have heard of one that left last. */
static void hand_over(struct ledgers *l)
{
    for (struct list *at; (at = list_first(&l->errands));) {
        struct errand *e = CONTAINER_OF(at, struct errand, link);
        ledgers_on_request(l, str_from(e->frame->data + 1, e->frame->len - 1), true);
        errand_free(e);
    }
}

void agent_turn(struct ledgers *l, nanos now)
{
    bool has_work = !list_is_empty(&l->queue) || !list_is_empty(&l->errands);

    if (l->core) {
        hand_over(l);
        return;
    }
    if (agent_is_ready(l)) take_over(l);
    /* Who they are changes seldom; while nobody answers it may have. */
    if (has_work && now >= l->who_at + (l->signers.count ? 5 : 1) * AGAIN_EVERY) {
        l->who_at = now;
        found_note_map(l);
        ask_who(l);
    }
    LIST_EACH_SAFE(at, &l->errands)
    {
        struct errand *e = CONTAINER_OF(at, struct errand, link);
        if (!ledgers_waits_for(l, &e->hash)) {
            struct digest hash = e->hash;
            errand_free(e);
            ledgers_answer(l, &hash, STR(""));
        } else if (now >= e->sent_at + AGAIN_EVERY) {
            send_errand(l, e);
        }
    }
}

/* ---- What members answer ---- */

static u32 place_of(const struct ledgers *l, node_id node)
{
    u32 i = 0;
    while (i < l->signers.count && l->signers.members[i].node != node) i++;
    return i;
}

static u32 count_equal(const struct errand *e, str replies)
{
    u32 count = 0;
    for (u32 i = 0; i < LEDGER_MEMBERS_MAX; i++)
        count += e->replies[i].len && str_equal(buf_str(&e->replies[i]), replies);
    return count;
}

/* hash:32 | replies | signature:64 */
void agent_on_reply(struct ledgers *l, node_id from, str rest)
{
    u32 place = place_of(l, from);
    struct digest hash;

    if (l->core || place == l->signers.count || rest.len <= DIGEST_BYTES + LEDGER_SIGNATURE_BYTES)
        return;
    mem_copy(hash.at, rest.at, DIGEST_BYTES);
    str fields = str_from(rest.at, rest.len - LEDGER_SIGNATURE_BYTES),
        replies = str_from(rest.at + DIGEST_BYTES, fields.len - DIGEST_BYTES);
    LIST_EACH(at, &l->errands)
    {
        struct errand *e = CONTAINER_OF(at, struct errand, link);
        if (!digest_equal(&e->hash, &hash)) continue;
        if (e->replies[place].len || !ledger_is_signed(&l->signers, place, LEDGER_REPLY, &l->id,
                                                       fields, rest.at + fields.len))
            return;
        buf_append_str(&e->replies[place], replies);
        if (count_equal(e, replies) <= l->signers.f) return;
        struct buf agreed = e->replies[place];
        e->replies[place] = (struct buf){0};
        errand_free(e);
        ledgers_answer(l, &hash, buf_str(&agreed));
        buf_done(&agreed);
        return;
    }
}

/* ---- A member's side ---- */

void agent_answer(struct ledgers *l, node_id to, const struct digest *hash, str replies)
{
    struct buf frame = {0};

    buf_append_u8(&frame, LEDGER_FRAME_REPLY);
    buf_append_str(&frame, digest_str(hash));
    ask_sign_reply(l, hash, replies, &frame);
    ledgers_send_node(l, to, buf_str(&frame));
    buf_done(&frame);
}

void agent_on_call(struct ledgers *l, node_id from, str request)
{
    struct digest hash;

    digest_of(request, &hash);
    const struct buf *ran = ask_find_recent(l, &hash);
    if (ran) {
        agent_answer(l, from, &hash, buf_str(ran));
        return;
    }
    ledgers_on_request(l, request, false);
    struct text *t = ledgers_text(l, &hash);
    if (t) t->asker = from;
}
