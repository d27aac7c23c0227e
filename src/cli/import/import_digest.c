/* Whether a value of the source equals the keyspace's. The importer computes the digest of the
 * source's value, and the keyspace that of its own (kv/redis/value_digest.h). See import.h. */
#include "cli/import/import.h"

#include "runtime/env/env_real.h"
#include "model/kv/redis/rdb_value.h"
#include "model/kv/redis/value_digest.h"
#include "model/kv/zset.h"

#include <math.h>
#include <stdlib.h>

#define CLOCK_SKEW_US 1000000 /* a node's clock may be so far ahead of the importer's */

enum { SKETCH_CACHE_AT = 8, SKETCH_HEADER_BYTES = 16 };

/* An element that the keyspace may show differently. If it does, it does so for all earlier ones:
 * fields expire by deadline, and a sorted set drops the sign of -0 until it has grown large. */
struct variant {
    u64 order, term; /* term: by how much less the digest is then */
};

struct walk {
    struct value_digest digest;
    struct import_digest found;
    u64 expired_until_us; /* fields with such deadlines are collected */
    struct variant *variants;
    u32 variant_count, variant_cap;
    u64 elements;
    bool keeps_digits;
};

static bool is_sketch(str string)
{
    return string.len > SKETCH_HEADER_BYTES && str_begins(string, STR("HYLL"));
}

static bool is_negative_zero(str text)
{
    double score;

    return zset_read_score(text, &score) && score == 0 && signbit(score);
}

static void add_variant(struct walk *w, u64 order, u64 term)
{
    w->variants = mem_grow(w->variants, w->variant_count, &w->variant_cap, sizeof *w->variants);
    w->variants[w->variant_count++] = (struct variant){order, term};
}

static err add_element(void *context, const str *texts, u32 count)
{
    struct walk *w = context;
    u8 type = w->digest.type;
    u64 before = w->digest.sum;
    err e = value_digest_add(&w->digest, texts, count);

    w->elements++;
    w->found.is_sketch = type == HEAD_TYPE_STRING && is_sketch(texts[0]);
    w->found.has_variants |= type == HEAD_TYPE_JSON;
    w->found.has_groups |= type == HEAD_TYPE_STREAM &&
                           stream_element_of(texts, count) == STREAM_ELEMENT_GROUP;
    if (type == HEAD_TYPE_HASH && count == 3) {
        w->found.has_variants = true;
        if (get_u64(texts[2].at) <= w->expired_until_us)
            add_variant(w, get_u64(texts[2].at), w->digest.sum - before);
    } else if (type == HEAD_TYPE_ZSET && is_negative_zero(texts[1])) {
        struct value_digest plain = {.sum = before, .type = type};
        u8 zero[ZSET_SCORE_BYTES];
        zset_put_score(0, zero);
        e = value_digest_add(&plain, (str[]){texts[0], str_from(zero, sizeof zero)}, 2);
        w->found.has_variants = true;
        add_variant(w, w->elements, w->digest.sum - plain.sum);
    }
    return e;
}

static bool walk_value(struct walk *w, u8 type, str value)
{
    struct rdb_value v = {.r = reader_of(value),
                          .bytes_max = SIZE_MAX / 4,
                          .each = add_element,
                          .context = w,
                          .keeps_digits = w->keeps_digits};

    w->digest = value_digest_begin(rdb_head_type(type));
    err e = rdb_value_each(&v, type);
    rdb_value_done(&v);
    return e == OK;
}

struct import_digest import_digest_of(u8 type, str value)
{
    struct walk w = {.keeps_digits = true};

    /* A value that cannot be read gets a digest that matches nothing. */
    w.found.sum = walk_value(&w, type, value) ? w.digest.sum : 1;
    mem_free(w.variants);
    return w.found;
}

static int by_order(const void *a, const void *b)
{
    const struct variant *x = a, *y = b;

    return (x->order > y->order) - (x->order < y->order);
}

/* A source dumps expired fields until it removes them; the keyspace hides each at its deadline.
 * Below format level 4, the keyspace rounds the long numbers of a document. */
bool import_matches_variant(u8 type, str value, u64 digest)
{
    struct walk w = {.expired_until_us = env_real_wall_us() + CLOCK_SKEW_US};
    bool is_read = walk_value(&w, type, value), matches = is_read && digest == w.digest.sum;

    if (w.variant_count) qsort(w.variants, w.variant_count, sizeof *w.variants, by_order);
    for (u32 i = 0; is_read && !matches && i < w.variant_count; i++) {
        w.digest.sum -= w.variants[i].term;
        matches = digest ==
                  (w.digest.type == HEAD_TYPE_HASH && i + 1 == w.elements ? 0 : w.digest.sum);
    }
    mem_free(w.variants);
    return matches;
}

bool import_matches_sketch(str value, str string)
{
    struct rdb_value v = {.r = reader_of(value), .bytes_max = 1 << 20};
    str there;
    bool matches = rdb_value_string(&v, 0, &there) == OK && is_sketch(there) &&
                   string.len == there.len && mem_equal(string.at, there.at, SKETCH_CACHE_AT) &&
                   mem_equal(string.at + SKETCH_HEADER_BYTES, there.at + SKETCH_HEADER_BYTES,
                             there.len - SKETCH_HEADER_BYTES);

    rdb_value_done(&v);
    return matches;
}
