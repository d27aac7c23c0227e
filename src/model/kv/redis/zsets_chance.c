/* Members of a sorted set without their order: ZRANDMEMBER, ZSCAN. */
#include "model/kv/redis/chance.h"
#include "model/kv/redis/scan_elements.h"
#include "model/kv/redis/zsets.h"

#include "base/mem.h"

static bool reply_places(struct kv_call *c, struct value *x, const u32 *places, u64 count,
                         enum zsets_form form)
{
    size_t start = c->w.out->len;
    struct zset_walk w;
    struct zset_member m;
    struct prng p;

    prng_init(&p, c->view->seed, 1);
    zsets_begin_reply(c, count, form);
    for (u64 i = 0; i < count; i++) {
        u64 at = places ? places[i] : prng_below(&p, x->head.count);
        if (!kv_ok(c, zset_walk_at(x, at, &w)) || !kv_ok(c, zset_next(&w, &m))) return false;
        zsets_reply_member(c, &m, form);
        if (!kv_reply_fits(c, start)) return false;
    }
    return true;
}

static void reply_some(struct kv_call *c, struct value *x, i64 wanted, enum zsets_form form)
{
    struct prng p;
    u64 count = wanted < 0 ? (u64)-wanted : u64_min((u64)wanted, x->head.count);

    prng_init(&p, c->view->seed, 0);
    if (!x->head.count) count = 0;
    if (!kv_reply_may_have(c, count)) return;
    u32 *places = wanted < 0 ? NULL
                             : chance_places(view_meter(c->view), &p, x->head.count, (u32)count);
    reply_places(c, x, places, count, form);
    mem_free(places);
}

static void reply_one(struct kv_call *c, struct value *x)
{
    struct zset_walk w;
    struct zset_member m;
    struct prng p;

    prng_init(&p, c->view->seed, 0);
    if (!kv_ok(c, zset_walk_at(x, prng_below(&p, x->head.count), &w))) return;
    if (kv_ok(c, zset_next(&w, &m))) resp_bulk(&c->w, m.member);
}

void cmd_zrandmember(struct kv_call *c)
{
    struct value x;
    i64 wanted = 0;
    bool scores = c->argc == 4;

    if (c->argc > 2 && !chance_get_count(c, c->argv[2], &wanted)) return;
    if (c->argc > 4 || (scores && !str_is_word(c->argv[3], "withscores"))) {
        kv_reply_syntax_error(c);
        return;
    }
    if (scores && (wanted < -(INT64_MAX / 2) || wanted > INT64_MAX / 2)) {
        resp_error(&c->w, "ERR value is out of range");
        return;
    }
    if (!kv_open(c, c->argv[1], HEAD_TYPE_ZSET, &x)) return;
    if (c->argc > 2)
        reply_some(c, &x, wanted, scores ? ZSETS_SCORES : ZSETS_MEMBERS);
    else if (x.found)
        reply_one(c, &x);
    else
        resp_null(&c->w);
    value_close(&x);
}

/* Scores are texts in RESP3, too. */
static err reply_scanned(struct kv_call *c, const str *texts)
{
    struct resp_writer w = {c->w.out, 2};
    double score;

    if (!zset_read_score(texts[1], &score)) return ERR_CORRUPT;
    resp_bulk(&w, texts[0]);
    resp_double(&w, score);
    return OK;
}

void cmd_zscan(struct kv_call *c) { scan_elements(c, HEAD_TYPE_ZSET, 2, reply_scanned); }
