/* See lock_owner.h. Deadlocks are found by edge chasing. An owner that waits asks the leader for the
 * holder's chain, and publishes that chain wherever the owner holds locks itself. */
#include "server/txn/lock_owner.h"

#include "replica/machine/lock_request.h"
#include "server/txn/txn_internal.h"

#define PROBE_EVERY (50 * NANOS_MS)
/* A wait outlasts the owner's time, so the caller can tell a timeout from other refusals. */
#define WAIT_BEYOND (10 * NANOS_MS)

struct site { /* a partition where the owner may have locks */
    struct gateway_request req;
    struct gateway *gateway; /* of the request under way; NULL: none is */
    struct lock_owner *owner;
    u64 part;
    bool may_have_waiter; /* a LOCK_ACQUIRE was given up without an answer */
    struct list link;
};

struct lock_owner {
    struct txns *txns;
    u32 refs, number;
    u64 started_us;
    nanos until, probe_at;
    struct buf name, chain;
    struct txn *waiter;   /* whose LOCK_ACQUIRE is under way; NULL: none is */
    struct site *awaited; /* its partition */
    struct list sites, link, active;
};

struct lock_owner *lock_owner_new(struct txns *ts, str name, u64 started_us, nanos until)
{
    struct lock_owner *o = mem_zalloc(sizeof *o);

    *o = (struct lock_owner){.txns = ts,
                             .refs = 1,
                             .number = (u32)++ts->number | LOCK_OWNER_BIT,
                             .started_us = started_us,
                             .until = until};
    buf_append(&o->name, name.at, size_min(name.len, LOCK_NAME_BYTES_MAX));
    list_init(&o->sites);
    list_init(&o->active);
    list_push(&ts->lock_owners, &o->link);
    return o;
}

u32 lock_owner_number(const struct lock_owner *o) { return o ? o->number : 0; }

void lock_owner_ref(struct lock_owner *o) { o->refs++; }

static void activate(struct lock_owner *o, nanos at)
{
    o->probe_at = at;
    list_remove(&o->active);
    list_push(&o->txns->active_owners, &o->active);
}

void lock_owner_unref(struct lock_owner *o)
{
    if (o && !--o->refs) activate(o, 0);
}

/* ---- requests ---- */

static void put_request(const struct lock_owner *o, enum lock_op op, struct buf *body)
{
    lock_request_encode(&(struct lock_request){.op = op,
                                               .started_us = o->started_us,
                                               .name = buf_str(&o->name),
                                               .chain = buf_str(&o->chain)},
                        body);
}

static bool is_site_gone(const struct gateway_request *req)
{
    const struct site *s = CONTAINER_OF(req, struct site, req);

    return txn_part_is_gone(s->owner->txns, s->part);
}

static void cancel(struct site *s)
{
    if (s->gateway) gateway_cancel(s->gateway, &s->req);
    s->gateway = NULL;
}

static void send(struct site *s, enum lock_op op,
                 void (*done)(struct gateway_request *, const struct gateway_reply *))
{
    struct partition *h = parts_way(s->owner->txns->parts, s->part);
    struct buf body = {0};

    if (!h || !h->gateway) return;
    entry_encode_command(0, &STR(""), 1, &body);
    put_request(s->owner, op, &body);
    s->gateway = h->gateway;
    s->req = (struct gateway_request){.kind = GATEWAY_VERSIONS,
                                      .entry = txn_entry(ENTRY_COMMAND, 0, buf_str(&body)),
                                      .replicas = s->owner->number,
                                      .done = done,
                                      .moved = is_site_gone};
    gateway_submit(s->gateway, &s->req);
    buf_done(&body);
}

/* ---- acquiring ---- */

static struct site *site_of(struct lock_owner *o, u64 part)
{
    LIST_EACH(l, &o->sites)
    {
        struct site *s = CONTAINER_OF(l, struct site, link);
        if (s->part == part) return s;
    }
    struct site *s = mem_zalloc(sizeof *s);
    *s = (struct site){.owner = o, .part = part};
    list_push(&o->sites, &s->link);
    return s;
}

void lock_owner_end_wait(struct txn *t, bool is_answered)
{
    struct lock_owner *o = t->spec.lock_owner;

    if (!o || o->waiter != t) return;
    o->awaited->may_have_waiter |= !is_answered;
    o->waiter = NULL;
    o->awaited = NULL;
    buf_clear(&o->chain);
    list_remove(&o->active);
    LIST_EACH(l, &o->sites) cancel(CONTAINER_OF(l, struct site, link));
}

void lock_owner_begin_wait(struct member *m, struct buf *body)
{
    struct lock_owner *o = m->txn->spec.lock_owner;

    o->waiter = m->txn;
    o->awaited = site_of(o, m->part);
    put_request(o, LOCK_ACQUIRE, body);
    activate(o, o->txns->self->now + PROBE_EVERY);
}

nanos lock_owner_wait_deadline(const struct lock_owner *o) { return o->until + WAIT_BEYOND; }

/* ---- deadlocks ---- */

static void on_probed(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct site *s = CONTAINER_OF(req, struct site, req);
    struct lock_owner *o = s->owner;
    struct reader r = reader_of(reply->bytes);

    s->gateway = NULL;
    if (s != o->awaited) return;
    str holder = reader_str(&r, reader_u32(&r)), chain = reader_str(&r, reader_left(&r));
    buf_clear(&o->chain);
    if (r.bad || chain.len > (size_t)LOCK_CHAIN_MAX * LOCK_CHAIN_ITEM_BYTES) return;
    buf_append_str(&o->chain, chain);
    struct lock_chain_item self = {o->started_us, o->txns->self->config.self, o->number};
    if (lock_chain_names_victim(chain, self) && !MUTANT(deadlock_has_no_victim))
        txn_end(o->waiter, &(struct txn_result){.end = TXN_DEADLOCK, .replies = holder});
}

static void probe(struct lock_owner *o)
{
    o->probe_at = o->txns->self->now + PROBE_EVERY;
    LIST_EACH(l, &o->sites)
    {
        struct site *s = CONTAINER_OF(l, struct site, link);
        if (!s->gateway && (s == o->awaited || o->chain.len)) send(s, LOCK_PROBE, on_probed);
    }
}

/* ---- releasing ---- */

static void owner_free(struct lock_owner *o)
{
    LIST_EACH_SAFE(l, &o->sites)
    {
        struct site *s = CONTAINER_OF(l, struct site, link);
        cancel(s);
        mem_free(s);
    }
    list_remove(&o->link);
    list_remove(&o->active);
    buf_done(&o->name);
    buf_done(&o->chain);
    mem_free(o);
}

static void free_if_released(struct lock_owner *o)
{
    LIST_EACH(l, &o->sites) if (CONTAINER_OF(l, struct site, link)->gateway) return;
    owner_free(o);
}

static void on_released(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct site *s = CONTAINER_OF(req, struct site, req);

    (void)reply; /* a lock that stays ends with the owner's time */
    s->gateway = NULL;
    free_if_released(s->owner);
}

static void release(struct lock_owner *o)
{
    list_remove(&o->active);
    LIST_EACH(l, &o->sites)
    {
        struct site *s = CONTAINER_OF(l, struct site, link);
        send(s, s->may_have_waiter ? LOCK_CANCEL : LOCK_RELEASE, on_released);
    }
    free_if_released(o);
}

/* ---- all owners ---- */

void lock_owners_turn(struct txns *ts)
{
    LIST_EACH_SAFE(l, &ts->active_owners)
    {
        struct lock_owner *o = CONTAINER_OF(l, struct lock_owner, active);
        if (!o->refs)
            release(o);
        else if (ts->self->now >= o->probe_at)
            probe(o);
    }
}

nanos lock_owners_deadline(const struct txns *ts)
{
    nanos at = NANOS_NEVER;

    LIST_EACH(l, &ts->active_owners)
    at = u64_min(at, CONTAINER_OF(l, struct lock_owner, active)->probe_at);
    return at;
}

void lock_owners_free(struct txns *ts)
{
    LIST_EACH_SAFE(l, &ts->lock_owners) owner_free(CONTAINER_OF(l, struct lock_owner, link));
}
