/* Parts of a sorted set: by place, by score, by the order of strings. All become places. */
#include "model/kv/redis/zsets.h"

#include "base/mem.h"

#include <math.h>
#include <stdlib.h>

/* ---- replies and removal ---- */

static bool in_pairs(const struct kv_call *c, enum zsets_form form)
{
    return form == ZSETS_PAIRS || (form == ZSETS_SCORES && c->w.proto >= 3);
}

void zsets_begin_reply(struct kv_call *c, u64 count, enum zsets_form form)
{
    resp_array(&c->w, form == ZSETS_MEMBERS || in_pairs(c, form) ? count : 2 * count);
}

void zsets_reply_member(struct kv_call *c, const struct zset_member *m, enum zsets_form form)
{
    if (in_pairs(c, form)) resp_array(&c->w, 2);
    resp_bulk(&c->w, m->member);
    if (form == ZSETS_MEMBERS) return;
    view_work(c->view, METER_ROW);
    resp_double(&c->w, m->score);
}

bool zsets_reply_range(struct kv_call *c, struct value *x, const struct zsets_range *r,
                       enum zsets_form form, size_t start)
{
    struct zset_walk w;
    struct zset_member m;

    if (form != ZSETS_BARE_SCORES) zsets_begin_reply(c, r->count, form);
    if (!r->count) return true;
    if (!kv_ok(c, zset_walk_at(x, r->at, &w))) return false;
    for (u64 left = r->count; left; left--) {
        if (!kv_ok(c, r->backwards ? zset_prev(&w, &m) : zset_next(&w, &m))) return false;
        zsets_reply_member(c, &m, form);
        if (!kv_reply_fits(c, start)) return false;
    }
    return true;
}

err zsets_remove_range(struct value *x, const struct zsets_range *r)
{
    return zset_remove_range(x, r->backwards ? r->at - r->count : r->at, r->count);
}

/* ---- which ---- */

enum range_kind { BY_PLACE, BY_SCORE, BY_STRING };

/* An end of a range. Of strings: neither a member nor `exclusive` matter with `beyond`. */
struct edge {
    double score;
    str member;
    bool exclusive;
    i32 beyond; /* -1: before all, 1: behind all */
};

struct range_query {
    enum range_kind kind;
    i64 first, last; /* by place */
    struct edge low, high;
    i64 skip, limit; /* LIMIT; a negative limit: all */
    bool backwards;
};

/* What strtod makes of it, whitespace in front included. */
static bool read_score_edge(str text, struct edge *out)
{
    char copy[1024];
    char *end;

    out->exclusive = text.len && text.at[0] == '(';
    if (out->exclusive) text = str_from(text.at + 1, text.len - 1);
    size_t len = text.len ? strnlen((const char *)text.at, text.len) : 0;
    if (len >= sizeof copy) return false;
    mem_copy(copy, text.at, len);
    copy[len] = 0;
    out->score = strtod(copy, &end);
    return !*end && !isnan(out->score);
}

static bool read_string_edge(str text, struct edge *out)
{
    u8 first = text.len ? text.at[0] : 0;

    *out = (struct edge){.exclusive = first == '('};
    if (first == '+' || first == '-') {
        out->beyond = first == '+' ? 1 : -1;
        return text.len == 1 || !text.at[1];
    }
    if (first != '(' && first != '[') return false;
    out->member = str_from(text.at + 1, text.len - 1);
    return true;
}

/* The two ends as the command has them: the higher one first where it goes backwards. */
static bool read_edges(struct kv_call *c, u32 at, struct range_query *q)
{
    str low = c->argv[at + (q->backwards && q->kind != BY_PLACE)];
    str high = c->argv[at + !(q->backwards && q->kind != BY_PLACE)];

    if (q->kind == BY_PLACE) return kv_get_i64(c, low, &q->first) && kv_get_i64(c, high, &q->last);
    if (q->kind == BY_SCORE) {
        if (read_score_edge(low, &q->low) && read_score_edge(high, &q->high)) return true;
        resp_error(&c->w, "ERR min or max is not a float");
        return false;
    }
    if (read_string_edge(low, &q->low) && read_string_edge(high, &q->high)) return true;
    resp_error(&c->w, "ERR min or max not valid string range item");
    return false;
}

/* How many members are below an edge, or not above it. */
static err count_to_edge(struct value *x, enum range_kind kind, const struct edge *edge,
                         bool or_equal, u64 *count)
{
    if (kind == BY_SCORE) return zset_count_below(x, edge->score, or_equal, count);
    *count = edge->beyond > 0 ? x->head.count : 0;
    return edge->beyond ? OK : zset_count_before(x, edge->member, or_equal, count);
}

static void find_places(const struct range_query *q, i64 len, u64 *from, u64 *to)
{
    i64 first = q->first < 0 ? q->first + len : q->first;
    i64 last = q->last < 0 ? q->last + len : q->last;

    if (first < 0) first = 0;
    if (last >= len) last = len - 1;
    if (first > last) first = last = -1;
    *from = (u64)(first < 0 ? 0 : first);
    *to = (u64)(last + 1);
}

static err find_range(struct value *x, const struct range_query *q, struct zsets_range *out)
{
    u64 from, to, count = x->head.count;
    err e = OK;

    if (q->kind == BY_PLACE) {
        find_places(q, (i64)count, &from, &to);
        if (q->backwards) {
            u64 end = count - from;
            from = count - to;
            to = end;
        }
    } else {
        e = count_to_edge(x, q->kind, &q->low, q->low.exclusive, &from);
        if (!e) e = count_to_edge(x, q->kind, &q->high, !q->high.exclusive, &to);
        if (e) return e;
    }
    count = to > from ? to - from : 0;
    u64 skip = q->skip < 0 ? count : u64_min((u64)q->skip, count);
    count -= skip;
    if (q->limit >= 0) count = u64_min(count, (u64)q->limit);
    out->count = count;
    out->backwards = q->backwards;
    out->at = !count ? 0 : q->backwards ? to - skip : from + skip;
    return OK;
}

/* ---- ZRANGE and its older kin ---- */

struct range_options {
    bool fixed; /* the command's name says what is asked: no BYSCORE, BYLEX, REV */
    bool stores;
    bool scores, limited;
};

/* Options behind the edges, from argv[at] on. */
static bool read_options(struct kv_call *c, u32 at, struct range_query *q, struct range_options *o)
{
    q->limit = -1;
    for (; at < c->argc; at++) {
        str word = c->argv[at];
        if (!o->stores && str_is_word(word, "withscores")) {
            o->scores = true;
        } else if (str_is_word(word, "limit") && at + 2 < c->argc) {
            if (!kv_get_i64(c, c->argv[at + 1], &q->skip) ||
                !kv_get_i64(c, c->argv[at + 2], &q->limit))
                return false;
            at += 2;
        } else if (!o->fixed && str_is_word(word, "rev") && !q->backwards) {
            q->backwards = true;
        } else if (!o->fixed && str_is_word(word, "bylex") && q->kind == BY_PLACE) {
            q->kind = BY_STRING;
        } else if (!o->fixed && str_is_word(word, "byscore") && q->kind == BY_PLACE) {
            q->kind = BY_SCORE;
        } else {
            kv_reply_syntax_error(c);
            return false;
        }
    }
    if (q->limit != -1 && q->kind == BY_PLACE) {
        resp_error(&c->w, "ERR syntax error, LIMIT is only supported in combination with either "
                          "BYSCORE or BYLEX");
        return false;
    }
    if (o->scores && q->kind == BY_STRING) {
        resp_error(&c->w, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
        return false;
    }
    return true;
}

static bool collect_range(struct kv_call *c, struct value *x, const struct zsets_range *r,
                          struct members *out)
{
    struct zset_walk w;
    struct zset_member m;
    bool is_new, good = kv_ok(c, zset_walk_at(x, r->backwards ? r->at - r->count : r->at, &w));

    for (u64 left = r->count; left && good; left--) {
        good = kv_ok(c, zset_next(&w, &m));
        if (good) members_put(out, m.member, &is_new)->score = m.score;
    }
    return good;
}

static void store_range(struct kv_call *c, struct value *x, const struct zsets_range *r)
{
    struct members found = {0};

    if (collect_range(c, x, r, &found)) {
        struct zset_member *all = zsets_sort(c->view, &found);
        zsets_store(c, c->argv[1], all, found.count);
        mem_free(all);
    }
    members_done(&found);
}

/* argv[at] is the key. */
static void run_query(struct kv_call *c, u32 at, struct range_query q, struct range_options o)
{
    struct zsets_range r;
    struct value x;

    if (!read_options(c, at + 3, &q, &o) || !read_edges(c, at + 1, &q)) return;
    if (!kv_open(c, c->argv[at], HEAD_TYPE_ZSET, &x)) return;
    bool good = kv_ok(c, find_range(&x, &q, &r));
    if (good && o.stores)
        store_range(c, &x, &r);
    else if (good)
        zsets_reply_range(c, &x, &r, o.scores ? ZSETS_SCORES : ZSETS_MEMBERS, c->w.out->len);
    value_close(&x);
}

static void reply_range(struct kv_call *c, struct range_query q)
{
    run_query(c, 1, q, (struct range_options){.fixed = true});
}

void cmd_zrangestore(struct kv_call *c)
{
    run_query(c, 2, (struct range_query){0}, (struct range_options){.stores = true});
}

void cmd_zrange(struct kv_call *c)
{
    run_query(c, 1, (struct range_query){0}, (struct range_options){0});
}

void cmd_zrevrange(struct kv_call *c) { reply_range(c, (struct range_query){.backwards = true}); }

void cmd_zrangebyscore(struct kv_call *c)
{
    reply_range(c, (struct range_query){.kind = BY_SCORE});
}

void cmd_zrevrangebyscore(struct kv_call *c)
{
    reply_range(c, (struct range_query){.kind = BY_SCORE, .backwards = true});
}

void cmd_zrangebylex(struct kv_call *c) { reply_range(c, (struct range_query){.kind = BY_STRING}); }

void cmd_zrevrangebylex(struct kv_call *c)
{
    reply_range(c, (struct range_query){.kind = BY_STRING, .backwards = true});
}

/* ---- ZCOUNT, ZLEXCOUNT, ZREMRANGEBY... ---- */

static void reply_count(struct kv_call *c, enum range_kind kind)
{
    struct range_query q = {.kind = kind, .limit = -1};
    struct zsets_range r;
    struct value x;

    if (!read_edges(c, 2, &q) || !kv_open(c, c->argv[1], HEAD_TYPE_ZSET, &x)) return;
    if (kv_ok(c, find_range(&x, &q, &r))) resp_integer(&c->w, (i64)r.count);
    value_close(&x);
}

void cmd_zcount(struct kv_call *c) { reply_count(c, BY_SCORE); }

void cmd_zlexcount(struct kv_call *c) { reply_count(c, BY_STRING); }

static void remove_range(struct kv_call *c, enum range_kind kind)
{
    struct range_query q = {.kind = kind, .limit = -1};
    struct zsets_range r;
    struct value x;

    if (!read_edges(c, 2, &q) || !kv_open(c, c->argv[1], HEAD_TYPE_ZSET, &x)) return;
    err e = find_range(&x, &q, &r);
    if (!e) e = zsets_remove_range(&x, &r);
    if (zsets_save(c, &x, e, e ? 0 : r.count, 0)) resp_integer(&c->w, (i64)r.count);
    value_close(&x);
}

void cmd_zremrangebyrank(struct kv_call *c) { remove_range(c, BY_PLACE); }

void cmd_zremrangebyscore(struct kv_call *c) { remove_range(c, BY_SCORE); }

void cmd_zremrangebylex(struct kv_call *c) { remove_range(c, BY_STRING); }
