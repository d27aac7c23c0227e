/* What partitions are told behind a decision, by its driver or by whoever finds it later: to carry out what they prepared, to let go
 * of it, or to forget that it was decided. All that a turn has for a partition is one entry there. All of it may be told twice, and
 * what is lost on its way is found by rescue.c. */
#include "server/txn/txn_internal.h"

#define FORGET_AFTER                                                                               \
    (20 * NANOS_MS) /* nobody waits for that: it goes with something else, if there is anything */
#define ITEMS_MAX 256

struct farewell { /* one decision, told to all who took part */
    struct txns *txns;
    struct kv_txid id;
    u64 anchor;
    u32 left;
    bool failed;
    bool by_driver;      /* it knows the outcome, and asks for it no more */
    struct txn *waiting; /* ends when all have been told, or cannot be; NULL: none */
    struct list link;
};

struct item {
    struct kv_txid id;
    struct farewell *part_of; /* NULL: nobody waits for it */
};

struct letter { /* to one partition */
    struct gateway_request req;
    struct txns *txns;
    struct gateway *gateway; /* it is on its way; NULL: it is being written */
    u64 part;
    nanos leaves_at;
    struct buf body;
    struct item *items;
    u32 count, cap;
    struct list link;
};

/* What became of a transaction: its anchor says so, or names the others, which are asked one by one whether it is prepared there. */
struct question {
    struct gateway_request req;
    struct txns *txns;
    struct gateway *gateway;
    struct kv_txid id;
    u32 keyspace;      /* of the anchor, ... */
    str key;           /* ... which has this; owned */
    struct buf others; /* as DECIDE has them; */
    size_t others_at;  /* so many bytes of them have said yes, */
    u64 hlc; /* and this is the greatest stamp of those prepared, or that of what is decided */
    u64 asked;
    str asked_key; /* which the one asked has to have */
    u64 teller;    /* who is to hear the answer; 0: whoever took part hears it anyway */
    void (*on_end)(void *context, u8 outcome); /* instead, if set; 0: it is not known */
    void *context;
    bool by_driver; /* who knows that all have said yes */
    struct list link;
};

/* ---- letters ---- */

static void letter_free(struct letter *l)
{
    list_remove(&l->link);
    buf_done(&l->body);
    mem_free(l->items);
    mem_free(l);
}

static struct letter *letter_to(struct txns *ts, u64 part)
{
    LIST_EACH(at, &ts->letters)
    {
        struct letter *l = CONTAINER_OF(at, struct letter, link);
        if (l->part == part && !l->gateway && l->count < ITEMS_MAX) return l;
    }
    struct letter *l = mem_zalloc(sizeof *l);
    *l = (struct letter){.txns = ts, .part = part, .leaves_at = NANOS_NEVER};
    list_push(&ts->letters, &l->link);
    return l;
}

static void write_to(struct txns *ts, u64 part, const struct txn_resolve *x, struct farewell *f)
{
    struct letter *l = letter_to(ts, part);
    bool can_wait = x->outcome == TXN_FORGET || x->outcome == TXN_NOTE;

    txn_put_resolve(x, &l->body);
    l->items = mem_grow(l->items, l->count, &l->cap, sizeof *l->items);
    l->items[l->count++] = (struct item){x->id, f};
    l->leaves_at = u64_min(l->leaves_at, ts->self->now + (can_wait ? FORGET_AFTER : 0));
}

void errand_resolve(struct txns *ts, u64 part, const struct kv_txid *id, u8 outcome, u64 hlc)
{
    write_to(ts, part, &(struct txn_resolve){.id = *id, .outcome = outcome, .hlc = hlc}, NULL);
}

static void part_with(struct farewell *f)
{
    if (f->left) return;
    if (!f->failed)
        errand_resolve(f->txns, f->anchor, &f->id, f->by_driver ? TXN_FORGET : TXN_NOTE, 0);
    list_remove(&f->link);
    if (f->waiting) txn_end_done(f->waiting);
    mem_free(f);
}

static void delivered(struct letter *l, bool failed)
{
    for (u32 i = 0; i < l->count; i++) {
        struct farewell *f = l->items[i].part_of;
        if (!f) continue;
        f->failed |= failed; /* also where a key has moved: whoever looks later knows a newer map */
        f->left--;
        part_with(f);
    }
    letter_free(l);
}

static void on_told(struct gateway_request *req, const struct gateway_reply *reply)
{
    /* Anything but a reply leaves it open whether they were told. */
    delivered(CONTAINER_OF(req, struct letter, req), reply->failed || reply->outcome.kind);
}

static bool letter_is_moved(const struct gateway_request *req)
{
    const struct letter *l = CONTAINER_OF(req, struct letter, req);
    struct reader r = reader_of(buf_str(&l->body));
    bool moved = txn_part_is_gone(l->txns, l->part);
    struct txn_resolve item;

    while (!moved && txn_next_resolve(&r, &item))
        moved = item.key.len && !routes_covers(l->txns->routes, l->part, item.key);
    return moved;
}

static void send(struct letter *l)
{
    struct partition *h = parts_way(l->txns->parts, l->part);

    if (!h || !h->gateway) {
        delivered(l, true);
        return;
    }
    l->gateway = h->gateway;
    l->req = (struct gateway_request){.kind = GATEWAY_WRITE,
                                      .entry = txn_entry(ENTRY_RESOLVE, 0, buf_str(&l->body)),
                                      .done = on_told,
                                      .moved = letter_is_moved};
    gateway_submit(l->gateway, &l->req);
}

void errands_turn(struct txns *ts)
{
    routes_look(ts->routes);
    LIST_EACH_SAFE(at, &ts->letters)
    {
        struct letter *l = CONTAINER_OF(at, struct letter, link);
        if (!l->gateway && ts->self->now >= l->leaves_at) send(l);
    }
}

nanos errands_deadline(const struct txns *ts)
{
    nanos at = NANOS_NEVER;

    LIST_EACH(l, &ts->letters)
    {
        const struct letter *x = CONTAINER_OF(l, struct letter, link);
        if (!x->gateway) at = u64_min(at, x->leaves_at);
    }
    return at;
}

/* ---- to all who took part ---- */

void farewell(struct txns *ts, u64 anchor, const struct decided *d, bool by_driver)
{
    struct farewell *f = mem_zalloc(sizeof *f);
    struct reader r = reader_of(d->others);
    struct txn_resolve x = {.id = d->id, .outcome = TXN_COMMITTED, .hlc = d->hlc};
    u64 part;

    *f = (struct farewell){.txns = ts,
                           .id = d->id,
                           .anchor = anchor,
                           .left = 1,
                           .by_driver = by_driver,
                           .waiting = d->waiting};
    list_push(&ts->farewells, &f->link);
    while (reader_left(&r) && !r.bad) {
        u32 keyspace = reader_u32(&r);
        x.key = reader_str(&r, reader_u32(&r));
        (void)txn_route(ts, keyspace, x.key, &part);
        if (!part) { /* it need not be told if its keyspace was dropped */
            f->failed |= !txn_keyspace_is_gone(ts, keyspace);
            continue;
        }
        write_to(ts, part, &x, f);
        f->left++;
    }
    f->left--;
    part_with(f);
}

/* ---- questions ---- */

static void question_free(struct question *q)
{
    list_remove(&q->link);
    buf_done(&q->others);
    mem_free((void *)q->key.at);
    mem_free(q);
}

static bool question_is_moved(const struct gateway_request *req)
{
    const struct question *q = CONTAINER_OF(req, struct question, req);
    return txn_part_is_gone(q->txns, q->asked) ||
           !routes_covers(q->txns->routes, q->asked, q->asked_key);
}

static void end_question(struct question *q, u8 outcome)
{
    if (q->on_end)
        q->on_end(q->context, outcome);
    else if (outcome && q->teller)
        errand_resolve(q->txns, q->teller, &q->id, outcome, q->hlc);
    question_free(q);
}

typedef void (*answer_fn)(struct gateway_request *req, const struct gateway_reply *reply);

static void ask_part(struct question *q, u8 op, u32 keyspace, str key, str body, answer_fn done)
{
    struct partition *h = txn_route(q->txns, keyspace, key, &q->asked);

    if (!h) { /* with its keyspace all that was decided went */
        end_question(q, txn_keyspace_is_gone(q->txns, keyspace) ? TXN_ABORTED : 0);
        return;
    }
    q->gateway = h->gateway;
    q->asked_key = key;
    q->req = (struct gateway_request){.kind = GATEWAY_WRITE,
                                      .entry = txn_entry(op, 0, body),
                                      .done = done,
                                      .moved = question_is_moved};
    gateway_submit(q->gateway, &q->req);
}

/* 0: not known. */
static u8 outcome_of(const struct gateway_reply *reply)
{
    bool known = !reply->failed && !reply->outcome.kind && reply->bytes.len;
    return known ? reply->bytes.at[0] : 0;
}

/* The stamp behind it, where there is one; `r` goes on behind that. */
static u64 hlc_of(const struct gateway_reply *reply, struct reader *r)
{
    *r = reader_of(reply->bytes);
    (void)reader_u8(r);
    return reader_u64(r);
}

static struct decided decided_of(const struct question *q)
{
    return (struct decided){q->id, q->hlc, .others = buf_str(&q->others)};
}

static void on_decided(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct question *q = CONTAINER_OF(req, struct question, req);

    /* Else somebody was faster, and all have heard. */
    struct decided d = decided_of(q);
    if (outcome_of(reply) == TXN_COMMITTED && !MUTANT(decision_not_told))
        farewell(q->txns, q->asked, &d, q->by_driver);
    end_question(q, outcome_of(reply) == TXN_COMMITTED ? TXN_COMMITTED : 0);
}

static void write_decision(struct question *q)
{
    struct buf body = {0};
    struct decided d = decided_of(q);

    txn_put_decide(&d, &body);
    ask_part(q, ENTRY_DECIDE, q->keyspace, q->key, buf_str(&body), on_decided);
    buf_done(&body);
}

static void ask_anchor(struct question *q, bool ends);

static void on_prevented(struct gateway_request *req, const struct gateway_reply *reply);

static void ask_next(struct question *q)
{
    struct reader r = reader_of(
        str_from(buf_bytes(&q->others) + q->others_at, q->others.len - q->others_at));
    struct buf body = {0};

    if (!reader_left(&r)) {
        write_decision(q);
        return;
    }
    u32 keyspace = reader_u32(&r);
    str key = reader_str(&r, reader_u32(&r));
    if (txn_keyspace_is_gone(q->txns, keyspace)) {
        ask_anchor(q, true); /* whether it was prepared there nobody can tell */
        return;
    }
    q->others_at = q->others.len - reader_left(&r);
    buf_append(&body, q->id.bytes, KV_TXID_BYTES);
    buf_append_str(&body, key);
    ask_part(q, ENTRY_PREVENT, keyspace, key, buf_str(&body), on_prevented);
    buf_done(&body);
}

static void on_prevented(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct question *q = CONTAINER_OF(req, struct question, req);
    struct reader r;

    switch (outcome_of(reply)) {
    case 0: end_question(q, 0); break;
    case TXN_PREPARED:
        q->hlc = u64_max(q->hlc, hlc_of(reply, &r));
        ask_next(q);
        break;
    default: ask_anchor(q, true); /* it is committed only if it was meanwhile */
    }
}

static void on_outcome(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct question *q = CONTAINER_OF(req, struct question, req);
    u8 outcome = outcome_of(reply);
    struct reader r;

    if (outcome == TXN_COMMITTED || outcome == TXN_STAGED) q->hlc = hlc_of(reply, &r);
    if (outcome != TXN_STAGED) {
        end_question(q, outcome);
        return;
    }
    buf_clear(&q->others);
    buf_append_str(&q->others, reader_str(&r, reader_left(&r)));
    q->others_at = 0;
    ask_next(q);
}

static void ask_anchor(struct question *q, bool ends)
{
    struct buf body = {0};

    buf_append(&body, q->id.bytes, KV_TXID_BYTES);
    buf_append_u8(&body, ends);
    buf_append_str(&body, q->key);
    ask_part(q, ENTRY_RECOVER, q->keyspace, q->key, buf_str(&body), on_outcome);
    buf_done(&body);
}

static struct question *question_new(struct txns *ts, const struct kv_txid *id, u32 keyspace,
                                     str key)
{
    struct question *q = mem_zalloc(sizeof *q);

    *q = (struct question){.txns = ts, .id = *id, .keyspace = keyspace};
    q->key = str_from(mem_copy_of(key.at, key.len), key.len);
    list_push(&ts->questions, &q->link);
    return q;
}

void errand_ask(struct txns *ts, u64 part, const struct kv_prepared *p)
{
    struct question *q = question_new(ts, &p->id, p->anchor, p->anchor_key);

    q->teller = part;
    ask_anchor(q, false);
}

void errand_decide(struct txns *ts, const struct decided *d, u32 keyspace, str key)
{
    struct question *q = question_new(ts, &d->id, keyspace, key);

    q->by_driver = true;
    q->hlc = d->hlc;
    buf_append_str(&q->others, d->others);
    if (MUTANT(resolve_before_decide)) {
        u64 part;
        (void)txn_route(ts, keyspace, key, &part);
        farewell(ts, part, d, true);
    }
    write_decision(q);
}

void errand_abort(struct txns *ts, const struct kv_txid *id, u32 keyspace, str key,
                  void (*done)(void *context, u8 outcome), void *context)
{
    struct question *q = question_new(ts, id, keyspace, key);

    q->on_end = done;
    q->context = context;
    ask_anchor(q, true);
}

/* ---- all of them ---- */

bool errand_is_known(const struct txns *ts, const struct kv_txid *id)
{
    LIST_EACH(l, &ts->questions)
    if (kv_txid_equal(&CONTAINER_OF(l, struct question, link)->id, id)) return true;
    LIST_EACH(l, &ts->farewells)
    if (kv_txid_equal(&CONTAINER_OF(l, struct farewell, link)->id, id)) return true;
    return false;
}

void errands_free(struct txns *ts)
{
    LIST_EACH_SAFE(at, &ts->letters)
    {
        struct letter *l = CONTAINER_OF(at, struct letter, link);
        if (l->gateway) gateway_cancel(l->gateway, &l->req);
        letter_free(l);
    }
    LIST_EACH_SAFE(at, &ts->questions)
    {
        struct question *q = CONTAINER_OF(at, struct question, link);
        if (q->gateway) gateway_cancel(q->gateway, &q->req);
        question_free(q);
    }
    LIST_EACH_SAFE(at, &ts->farewells)
    {
        struct farewell *f = CONTAINER_OF(at, struct farewell, link);
        list_remove(&f->link);
        mem_free(f);
    }
}
