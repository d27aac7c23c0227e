/* Members by chance: SPOP, SRANDMEMBER. */
#include "model/kv/redis/chance.h"
#include "model/kv/redis/sets.h"

#include "base/mem.h"

#define NEAR 8 /* members that are passed by sooner than a place is looked up */

static err member_at(struct value *x, u64 at, struct set_walk *w, str *member)
{
    err e = OK;

    if (at < w->at || at - w->at > NEAR) e = set_walk_at(x, at, w);
    while (!e && w->at <= at) e = set_next(w, member);
    return e;
}

/* Reply with the members at these places, or at any, with repetitions. */
static bool reply_places(struct kv_call *c, struct value *x, const u32 *places, u64 count,
                         struct prng *p, size_t start)
{
    struct set_walk w;
    str member;

    if (!kv_ok(c, set_walk_at(x, 0, &w))) return false;
    for (u64 i = 0; i < count; i++) {
        u64 at = places ? places[i] : prng_below(p, x->head.count);
        if (!kv_ok(c, member_at(x, at, &w, &member))) return false;
        resp_bulk(&c->w, member);
        if (!kv_reply_fits(c, start)) return false;
    }
    return true;
}

static bool reply_one(struct kv_call *c, struct value *x, str *member)
{
    struct set_walk w;
    struct prng p;

    prng_init(&p, c->view->seed, 0);
    if (!kv_ok(c, set_walk_at(x, prng_below(&p, x->head.count), &w))) return false;
    if (!kv_ok(c, set_next(&w, member))) return false;
    resp_bulk(&c->w, *member);
    return true;
}

/* ---- SRANDMEMBER ---- */

static void reply_some(struct kv_call *c, struct value *x, i64 wanted)
{
    size_t start = c->w.out->len;
    struct prng p;
    u64 count = wanted < 0 ? (u64)-wanted : u64_min((u64)wanted, x->head.count);

    prng_init(&p, c->view->seed, 0);
    if (!x->head.count) count = 0;
    if (!kv_reply_may_have(c, count)) return;
    resp_array(&c->w, count);
    if (!count) return;
    u32 *places = wanted < 0 ? NULL
                             : chance_places(view_meter(c->view), &p, x->head.count, (u32)count);
    reply_places(c, x, places, count, &p, start);
    mem_free(places);
}

void cmd_srandmember(struct kv_call *c)
{
    struct value x;
    str member;
    i64 wanted = 0;

    if (c->argc > 3) {
        kv_reply_syntax_error(c);
        return;
    }
    if (c->argc == 3 && !chance_get_count(c, c->argv[2], &wanted)) return;
    if (!kv_open(c, c->argv[1], HEAD_TYPE_SET, &x)) return;
    if (c->argc == 3)
        reply_some(c, &x, wanted);
    else if (x.found)
        reply_one(c, &x, &member);
    else
        resp_null(&c->w);
    value_close(&x);
}

/* ---- SPOP ---- */

static void pop_one(struct kv_call *c, struct value *x)
{
    str member;
    bool removed;

    if (!reply_one(c, x, &member)) return;
    err e = set_remove(x, member, &removed);
    if (!e) e = value_save(x);
    (void)kv_ok(c, e);
}

static void pop_some(struct kv_call *c, struct value *x, u32 count)
{
    size_t start = c->w.out->len;
    struct prng p;
    err e = OK;

    prng_init(&p, c->view->seed, 0);
    u32 *places = chance_places(view_meter(c->view), &p, x->head.count, count);
    resp_set(&c->w, count);
    if (reply_places(c, x, places, count, &p, start)) {
        for (u32 i = count; i-- && !e;) e = set_remove_at(x, places[i]);
        if (!e) e = value_save(x);
        (void)kv_ok(c, e);
    }
    mem_free(places);
}

void cmd_spop(struct kv_call *c)
{
    struct value x;
    i64 wanted = 0;

    if (c->argc > 3) {
        kv_reply_syntax_error(c);
        return;
    }
    if (c->argc == 3 && (!str_to_i64(c->argv[2], &wanted) || wanted < 0)) {
        resp_error(&c->w, "ERR value is out of range, must be positive");
        return;
    }
    if (!kv_open(c, c->argv[1], HEAD_TYPE_SET, &x)) return;
    if (c->argc == 2 && !x.found)
        resp_null(&c->w);
    else if (c->argc == 2)
        pop_one(c, &x);
    else if (!x.found || !wanted)
        resp_set(&c->w, 0);
    else if ((u64)wanted < x.head.count)
        pop_some(c, &x, (u32)wanted);
    else if (sets_reply_all(c, &x))
        kv_clear_key(c, c->argv[1]);
    value_close(&x);
}
