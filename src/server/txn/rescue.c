/* Transactions whose driver is gone. Who leads a partition looks at what is open in it, and finishes what has been for a second, or was begun
 * by a node that is silent: a prepared one by what its anchor says, a decided one by telling all who took part. */
#include "server/txn/txn_internal.h"

#include "base/bytes.h"

#define LOOK_EVERY                                                                                 \
    (200 * NANOS_MS)       /* so long a driver has, or its network, that is not heard of, */
#define PATIENCE NANOS_SEC /* and so long any */

struct watched {
    u64 part;
    u64 seen; /* the newest version that was open at seen_at */
    u64 old;  /* and of those that have been open for too long by now */
    nanos seen_at, look_at;
    struct list link;
};

void txns_watch(struct txns *ts, u64 part)
{
    LIST_EACH(l, &ts->watched)
    if (CONTAINER_OF(l, struct watched, link)->part == part) return;
    struct watched *w = mem_zalloc(sizeof *w);
    *w = (struct watched){.part = part, .look_at = ts->self->now}; /* from then on it counts */
    list_push(&ts->watched, &w->link);
}

/* An earlier life of this node drives nothing, either. */
static bool is_left_alone(const struct txns *ts, const struct kv_txid *id)
{
    node_id driver = get_u32(id->bytes);

    if (driver == ts->self->config.self) return get_u32(id->bytes + 4) != ts->self->identity.boot;
    return ts->calls.is_silent(ts->calls.context, driver);
}

/* Open for as long here, or by the time of its log: whoever leads since a moment ago need not wait as long again. */
static bool is_old(const struct txns *ts, const struct watched *w, const struct kv_txid *id,
                   u64 ver, u64 since_us)
{
    u64 now_us = ts->calls.time_us(ts->calls.context);

    if (ver <= w->old || since_us + PATIENCE / 1000 < now_us) return true;
    return since_us + LOOK_EVERY / 1000 < now_us && is_left_alone(ts, id);
}

static void finish_prepared(struct txns *ts, struct watched *w, const struct kv_txns *t,
                            u64 *newest)
{
    LIST_EACH(l, &t->prepared)
    {
        const struct kv_prepared *p = CONTAINER_OF(l, struct kv_prepared, link);
        *newest = u64_max(*newest, p->ver);
        if (!is_old(ts, w, &p->id, p->ver, p->now_us) || errand_is_known(ts, &p->id)) continue;
        if (MUTANT(abort_after_yes) ||
            (MUTANT(restore_aborts_prepared) && ts->self->identity.timeline.number))
            errand_resolve(ts, w->part, &p->id, TXN_ABORTED, 0);
        else
            errand_ask(ts, w->part, p);
    }
}

static void finish_decided(struct txns *ts, struct watched *w, const struct kv_txns *t, u64 *newest)
{
    LIST_EACH(l, &t->decided)
    {
        const struct kv_decision *d = CONTAINER_OF(l, struct kv_decision, link);
        *newest = u64_max(*newest, d->ver);
        if (is_old(ts, w, &d->id, d->ver, hlc_us(d->hlc)) && !errand_is_known(ts, &d->id))
            farewell(ts, w->part, &(struct decided){d->id, d->hlc, .others = d->others}, false);
    }
}

/* False: there is nothing to look at any more. */
static bool look(struct txns *ts, struct watched *w)
{
    const struct partition *h = parts_find(ts->parts, w->part);
    u64 newest = 0;

    const struct kv_txns *t = h && h->part && !h->retiring ? ts->calls.open(h) : NULL;
    if (!kv_txns_are_open(t)) return false;
    bool is_later = ts->self->now >= w->seen_at + PATIENCE;
    w->old = is_later ? w->seen : 0;
    if (!MUTANT(nobody_finishes_others)) {
        finish_prepared(ts, w, t, &newest);
        finish_decided(ts, w, t, &newest);
    }
    if (is_later) {
        w->seen = newest;
        w->seen_at = ts->self->now;
    }
    w->look_at = ts->self->now + LOOK_EVERY;
    return true;
}

static void forget(struct watched *w)
{
    list_remove(&w->link);
    mem_free(w);
}

void rescue_turn(struct txns *ts)
{
    LIST_EACH_SAFE(l, &ts->watched)
    {
        struct watched *w = CONTAINER_OF(l, struct watched, link);
        if (ts->self->now >= w->look_at && !look(ts, w)) forget(w);
    }
}

nanos rescue_deadline(const struct txns *ts)
{
    nanos at = NANOS_NEVER;

    LIST_EACH(l, &ts->watched) at = u64_min(at, CONTAINER_OF(l, struct watched, link)->look_at);
    return at;
}

void rescue_free(struct txns *ts)
{
    LIST_EACH_SAFE(l, &ts->watched) forget(CONTAINER_OF(l, struct watched, link));
}
