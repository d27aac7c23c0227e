/* Requests that are not run yet, of whichever writer: the core names them by their hash. */
#include "server/engine/ledger/ledgers_internal.h"

#include "model/ledger/signed_request.h"

#define AGAIN_EVERY     (300 * NANOS_MS)
#define AGAIN_EVERY_MAX (5 * NANOS_SEC)
#define CHECK_AFTER     (20 * NANOS_MS) /* well before a primary is suspected */

struct text *ledgers_text(struct ledgers *l, const struct digest *hash)
{
    for (struct hash_link *at = hash_table_find(&l->texts, get_u64(hash->at)); at;
         at = hash_table_next(at)) {
        struct text *t = CONTAINER_OF(at, struct text, in_table);
        if (digest_equal(&t->hash, hash)) return t;
    }
    return NULL;
}

void texts_forget(struct ledgers *l, struct text *t)
{
    hash_table_remove(&l->texts, &t->in_table);
    list_remove(&t->link);
    l->text_bytes -= t->bytes->len;
    rcbuf_unref(t->bytes);
    mem_free(t);
}

/* The members have agreed on it, and this replica is about to run it. To the core it would be one that nobody proposes, and the primary to blame. */
static bool is_agreed(struct ledgers *l, const struct digest *hash)
{
    struct ledger_position at;
    struct pbft_batch b;

    ledger_position(ledgers_machine(l), &at);
    for (u64 i = at.executed + 1; i <= pbft_executed(l->core); i++) {
        struct rcbuf *batch = pbft_batch_at(l->core, i);
        if (!batch || pbft_batch_decode(rcbuf_str(batch), &b)) continue;
        for (u32 j = 0; j < b.count; j++)
            if (digest_equal(&b.requests[j], hash)) return true;
    }
    return false;
}

static bool was_fetched(const struct ledgers *l, const struct digest *hash)
{
    for (u32 i = 0; i < l->fetching_count; i++)
        if (digest_equal(&l->fetching[i], hash)) return true;
    return false;
}

void ledgers_on_request(struct ledgers *l, str bytes, bool is_own)
{
    struct ledger_request r;
    struct digest hash;

    digest_of(bytes, &hash);
    if (ledger_request_decode(bytes, &r) || ledgers_text(l, &hash) ||
        (!is_own && l->text_bytes + bytes.len > LEDGERS_TEXT_BYTES_MAX))
        return;
    bool is_config = digest_is_none(&r.writer); /* each member makes it for itself */
    if (!is_own && (is_config || !ledger_request_is_authentic(bytes, &r, &l->frames->ledger,
                                                              &l->frames->config)))
        return;
    bool has_run = ledger_has_run(ledgers_machine(l), &r.writer, r.number);
    if (has_run && is_own) ledgers_answer(l, &hash, STR("")); /* its answer was lost */
    /* A batch may name a request that counts as run, and no member votes without its text. */
    if (has_run && (is_own || !(l->wanted.index || was_fetched(l, &hash)))) return;
    struct text *t = mem_zalloc(sizeof *t);
    t->hash = hash;
    t->bytes = rcbuf_from(bytes);
    t->since = ledgers_self(l)->now;
    t->is_own = is_own && !is_config;
    t->is_config = is_config;
    l->text_bytes += bytes.len;
    hash_table_add(&l->texts, &t->in_table, get_u64(hash.at));
    list_push(&l->waiting_texts, &t->link);
    const struct pbft_event event = {
        .kind = PBFT_REQUEST, .hash = hash, .bytes = (u32)bytes.len, .is_config = is_config};
    if (is_agreed(l, &hash))
        t->runs_in = l->life;
    else if (!has_run && !ledgers_step(l, event) && !is_own)
        texts_forget(l, t); /* its writer sends it again; so do we: texts_send_again */
}

void ledgers_tell_waiting(struct ledgers *l)
{
    struct ledger_request r;

    LIST_EACH_SAFE(at, &l->waiting_texts)
    {
        struct text *t = CONTAINER_OF(at, struct text, link);
        const struct digest hash = t->hash;
        err e = ledger_request_decode(rcbuf_str(t->bytes), &r);
        assert(!e);
        if (ledger_has_run(ledgers_machine(l), &r.writer, r.number))
            ledgers_answer(l, &hash, STR("")); /* if it has not been: the answer was lost */
        else if (t->runs_in != l->life)
            ledgers_step(l, (struct pbft_event){.kind = PBFT_REQUEST,
                                                .hash = t->hash,
                                                .bytes = t->bytes->len,
                                                .is_config = t->is_config});
    }
}

/* A request also counts as run when a later one of its writer acknowledges its number. Primaries
 * ignore it then, and a member that went on waiting for it would suspect each of them. The core
 * judges by the oldest request, so only that one is checked. */
void texts_drop_superseded(struct ledgers *l, nanos now)
{
    struct ledger_request r;

    for (struct list *at; l->core && !l->wanted.index && (at = list_first(&l->waiting_texts));) {
        const struct text *t = CONTAINER_OF(at, struct text, link);
        const struct digest hash = t->hash;
        if (t->is_config || t->runs_in == l->life || now < t->since + CHECK_AFTER) return;
        err e = ledger_request_decode(rcbuf_str(t->bytes), &r);
        assert(!e);
        if (!ledger_has_run(ledgers_machine(l), &r.writer, r.number)) return;
        ledgers_answer(l, &hash, STR(""));
        ledgers_step(l, (struct pbft_event){.kind = PBFT_WITHDRAWN, .hash = hash});
    }
}

/* Frames get lost. Where requests take long they need not be, and what is sent twice makes it longer. */
void texts_send_again(struct ledgers *l, nanos now)
{
    nanos every = u64_min(u64_max(AGAIN_EVERY, 3 * l->took), AGAIN_EVERY_MAX);

    LIST_EACH(at, &l->waiting_texts)
    {
        struct text *t = CONTAINER_OF(at, struct text, link);
        struct buf frame = {0};
        if (!t->is_own || t->runs_in == l->life || now < t->since + every) continue;
        t->since = now;
        buf_append_u8(&frame, LEDGER_FRAME_REQUEST);
        buf_append_str(&frame, rcbuf_str(t->bytes));
        ledgers_send(l, PBFT_ALL, buf_str(&frame));
        buf_done(&frame);
        ledgers_step(
            l, (struct pbft_event){.kind = PBFT_REQUEST, .hash = t->hash, .bytes = t->bytes->len});
        return; /* that may have changed the list */
    }
}
