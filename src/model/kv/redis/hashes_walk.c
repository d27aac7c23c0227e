/* Whole hashes, and fields by chance: HGETALL, HKEYS, HVALS, HRANDFIELD, HSCAN. */
#include "model/kv/redis/chance.h"
#include "model/kv/redis/hashes.h"
#include "model/kv/redis/scan_elements.h"

#include "base/mem.h"

enum parts { FIELDS = BIT(0), VALUES = BIT(1) };

static void reply_field(struct kv_call *c, const struct hash_field *f, u32 parts)
{
    if (parts & FIELDS) resp_bulk(&c->w, f->field);
    if (parts & VALUES) resp_bulk(&c->w, f->value);
}

static void reply_all(struct kv_call *c, u32 parts)
{
    size_t before = c->w.out->len;
    struct value x;
    struct hash_walk w;
    struct hash_field f;
    bool there = true;
    u64 count;

    if (!hashes_open(c, &x)) return;
    if (kv_ok(c, hash_count(&x, &count)) && kv_ok(c, hash_walk_at(&x, 0, &w))) {
        if (parts == (FIELDS | VALUES))
            resp_map(&c->w, count);
        else
            resp_array(&c->w, count);
        /* A long read may rest at each step, so they are not counted at once. */
        u64 done = 0;
        while (kv_reply_fits(c, before) && kv_ok(c, hash_next(&w, &f, &there)) && there) {
            reply_field(c, &f, parts);
            if (++done % HASHES_PER_STEP == 0 && !kv_ok(c, value_charge(&x, 1))) break;
        }
    }
    value_close(&x);
}

void cmd_hgetall(struct kv_call *c) { reply_all(c, FIELDS | VALUES); }

void cmd_hkeys(struct kv_call *c) { reply_all(c, FIELDS); }

void cmd_hvals(struct kv_call *c) { reply_all(c, VALUES); }

static err reply_scanned(struct kv_call *c, const str *texts)
{
    resp_bulk(&c->w, texts[0]);
    resp_bulk(&c->w, texts[1]);
    return OK;
}

void cmd_hscan(struct kv_call *c) { scan_elements(c, HEAD_TYPE_HASH, 2, reply_scanned); }

/* ---- HRANDFIELD ---- */

#define NEAR 8 /* fields that are passed by sooner than a place is looked up */

static err field_at(struct value *x, u64 at, struct hash_walk *w, struct hash_field *f)
{
    bool there = true;
    err e = OK;

    if (at < w->at || (at - w->at > NEAR && hash_seeks(x))) e = hash_walk_at(x, at, w);
    while (!e && there && w->at <= at) e = hash_next(w, f, &there);
    return e || there ? e : ERR_CORRUPT;
}

/* The fields at these places, or at any, with repetitions. */
static void reply_places(struct kv_call *c, struct value *x, const u32 *places, u64 count, u64 size,
                         u32 parts)
{
    size_t before = c->w.out->len;
    bool pairs = parts == (FIELDS | VALUES), nested = pairs && c->w.proto == 3;
    struct hash_walk w;
    struct hash_field f;
    struct prng p;

    prng_init(&p, c->view->seed, 1);
    resp_array(&c->w, pairs && !nested ? count * 2 : count);
    if (!count || !kv_charge(c, count / HASHES_PER_STEP) || !kv_ok(c, hash_walk_at(x, 0, &w)))
        return;
    for (u64 i = 0; kv_reply_fits(c, before) && i < count; i++) {
        if (!kv_ok(c, field_at(x, places ? places[i] : prng_below(&p, size), &w, &f))) return;
        if (nested) resp_array(&c->w, 2);
        reply_field(c, &f, parts);
    }
}

static void reply_some(struct kv_call *c, struct value *x, i64 wanted, u32 parts)
{
    struct prng p;
    u64 size;

    if (!kv_ok(c, hash_count(x, &size))) return;
    u64 count = !size ? 0 : wanted < 0 ? (u64)-wanted : u64_min((u64)wanted, size);
    if (!kv_reply_may_have(c, count)) return;
    prng_init(&p, c->view->seed, 0);
    u32 *places = NULL;
    if (wanted > 0)
        places = chance_places(view_meter(c->view), &p, (u32)size, (u32)count);
    else if (!hash_seeks(x)) /* one way through it must do */
        places = chance_repeated_places(view_meter(c->view), &p, (u32)size, count,
                                        kv_reply_bytes_max(c->machine->kv));
    reply_places(c, x, places, count, size, parts);
    mem_free(places);
}

static void reply_one(struct kv_call *c, struct value *x)
{
    struct hash_walk w = {.at = UINT64_MAX};
    struct hash_field f;
    struct prng p;
    u64 size;

    if (!kv_ok(c, hash_count(x, &size))) return;
    prng_init(&p, c->view->seed, 0);
    if (!size)
        resp_null(&c->w);
    else if (kv_ok(c, field_at(x, prng_below(&p, size), &w, &f)))
        resp_bulk(&c->w, f.field);
}

void cmd_hrandfield(struct kv_call *c)
{
    struct value x;
    i64 wanted = 0;
    bool values = c->argc == 4;

    if (c->argc > 2 && !chance_get_count(c, c->argv[2], &wanted)) return;
    if (c->argc > 4 || (values && !str_is_word(c->argv[3], "withvalues"))) {
        kv_reply_syntax_error(c);
        return;
    }
    if (values && (wanted < -(INT64_MAX / 2) || wanted > INT64_MAX / 2)) {
        resp_error(&c->w, "ERR value is out of range");
        return;
    }
    if (!hashes_open(c, &x)) return;
    if (c->argc > 2)
        reply_some(c, &x, wanted, values ? FIELDS | VALUES : FIELDS);
    else
        reply_one(c, &x);
    value_close(&x);
}
