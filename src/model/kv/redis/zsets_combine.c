/* Several sorted sets: ZUNION, ZINTER, ZDIFF. Plain sets may stand among them: their members have
 * score 1. Sums of doubles depend on their order, so it is Redis's: from the smallest key on. */
#include "model/kv/redis/sets.h"
#include "model/kv/redis/zsets.h"

#include "base/mem.h"

#include <math.h>
#include <stdlib.h>

#define BATCH 256 /* members that are looked for in one key after the other */

/* ---- a key, of either type ---- */

struct source {
    struct value x;
    struct set_walk in_set;
    struct zset_walk in_zset;
};

static bool is_set(const struct source *s) { return s->x.head.type == HEAD_TYPE_SET; }

/* False: return at once. */
static bool open_source(struct kv_call *c, str key, struct source *s)
{
    struct kv_row row;
    bool found = view_find(c->view, c->db, key, &row);
    u8 type = found ? row.head.type : HEAD_TYPE_ZSET;

    if (!kv_ok(c, c->view->failed) || !kv_charge(c, 2)) return false;
    err e = value_open(&s->x, c->view, c->db, key, found ? &row : NULL, type);
    if (!e) e = is_set(s) ? set_walk_at(&s->x, 0, &s->in_set) : zset_walk_at(&s->x, 0, &s->in_zset);
    if (e) value_close(&s->x);
    return kv_ok(c, e);
}

static bool has_more(const struct source *s)
{
    return (is_set(s) ? s->in_set.at : s->in_zset.at) < s->x.head.count;
}

static err next_of_source(struct source *s, struct zset_member *out)
{
    out->score = 1;
    return is_set(s) ? set_next(&s->in_set, &out->member) : zset_next(&s->in_zset, out);
}

static err find_in_source(struct source *s, str member, double *score, bool *found)
{
    struct zset_place p;

    *score = 1;
    if (is_set(s)) return set_has(&s->x, member, found);
    err e = zset_find(&s->x, member, &p);
    *found = !e && p.found;
    if (*found) *score = p.score;
    return e;
}

/* ---- what is asked ---- */

enum operation { UNION, INTER, DIFF };
enum aggregate { SUM, MIN, MAX, COUNT /* the sum, with every score taken as 1 */ };

struct input {
    str key;
    u32 place, members;
    double weight;
};

struct combination {
    struct kv_call *call;
    enum operation operation;
    enum aggregate aggregate;
    const str *to; /* NULL: reply */
    bool counts;   /* ZINTERCARD */
    bool scores;
    u64 limit;
    struct input *inputs;
    u32 count;
    struct members result;
};

/* The keys, from the count at argv[at] on. */
static bool read_keys(struct combination *q, u32 at)
{
    struct kv_call *c = q->call;
    struct kv_row row;
    i64 count;

    if (!kv_get_i64(c, c->argv[at], &count)) return false;
    if (count < 1) {
        resp_errorf(&c->w, "ERR at least 1 input key is needed for '%s' command", c->command->name);
        return false;
    }
    if (count > (i64)(c->argc - at - 1)) {
        kv_reply_syntax_error(c);
        return false;
    }
    q->count = (u32)count;
    q->inputs = mem_zalloc_array(q->count, sizeof *q->inputs);
    for (u32 i = 0; i < q->count; i++) {
        str key = c->argv[at + 1 + i];
        bool found = view_find(c->view, c->db, key, &row);
        if (found && row.head.type != HEAD_TYPE_ZSET && row.head.type != HEAD_TYPE_SET) {
            kv_reply_wrong_type(c);
            return false;
        }
        q->inputs[i] = (struct input){key, i, found ? row.head.count : 0, 1};
    }
    return kv_ok(c, c->view->failed);
}

static bool read_weights(struct combination *q, u32 at)
{
    for (u32 i = 0; i < q->count; i++)
        if (!zsets_get_score(q->call, q->call->argv[at + i], "weight value is not a float",
                             &q->inputs[i].weight))
            return false;
    return true;
}

static bool read_aggregate(const struct kv_call *c, str word, enum aggregate *out)
{
    static const char *const words[] = {[SUM] = "sum", [MIN] = "min", [MAX] = "max"};

    for (u32 i = 0; i < ARRAY_LEN(words); i++) {
        if (!str_is_word(word, words[i])) continue;
        *out = (enum aggregate)i;
        return true;
    }
    *out = COUNT;
    return kv_is_level_3_word(c, word, "count");
}

static bool read_options(struct combination *q, u32 at)
{
    struct kv_call *c = q->call;

    while (at < c->argc) {
        str word = c->argv[at];
        u32 left = c->argc - at;
        if (q->operation != DIFF && left > q->count && str_is_word(word, "weights")) {
            if (!read_weights(q, at + 1)) return false;
            at += 1 + q->count;
        } else if (q->operation != DIFF && left > 1 && str_is_word(word, "aggregate") &&
                   read_aggregate(c, c->argv[at + 1], &q->aggregate)) {
            at += 2;
        } else if (!q->to && str_is_word(word, "withscores")) {
            q->scores = true;
            at++;
        } else {
            kv_reply_syntax_error(c);
            return false;
        }
    }
    return true;
}

/* ---- scores ---- */

static double times_weight(const struct combination *q, const struct input *in, double score)
{
    return q->aggregate == COUNT ? in->weight : in->weight * score;
}

static double weigh(const struct combination *q, const struct input *in, double score)
{
    double product = times_weight(q, in, score);

    return isnan(product) ? 0 : product;
}

static double put_together(enum aggregate how, double a, double b)
{
    if (how == MIN) return b < a ? b : a;
    if (how == MAX) return b > a ? b : a;
    return isnan(a + b) ? 0 : a + b;
}

/* ---- the three operations ---- */

static bool unite(struct combination *q, const struct input *in)
{
    struct kv_call *c = q->call;
    struct source s;
    struct zset_member m;
    bool is_new;

    if (!open_source(c, in->key, &s)) return false;
    bool good = true;
    while (good && has_more(&s)) {
        good = kv_ok(c, next_of_source(&s, &m));
        if (!good) break;
        double score = weigh(q, in, m.score);
        struct member *x = members_put(&q->result, m.member, &is_new);
        x->score = is_new ? score : put_together(q->aggregate, x->score, score);
    }
    value_close(&s.x);
    return good;
}

struct batch {
    struct zset_member members[BATCH];
    u32 count;
};

/* Keep those that the key has, or has not. */
static bool sift(struct combination *q, const struct input *in, struct batch *b)
{
    struct kv_call *c = q->call;
    struct source s;
    bool found, good = true;
    double score;
    u32 kept = 0;

    if (!open_source(c, in->key, &s)) return false;
    for (u32 i = 0; i < b->count && good; i++) {
        struct zset_member m = b->members[i];
        good = kv_ok(c, find_in_source(&s, m.member, &score, &found));
        if (found == (q->operation == DIFF)) continue;
        if (found) m.score = put_together(q->aggregate, m.score, times_weight(q, in, score));
        b->members[kept++] = m;
    }
    b->count = kept;
    value_close(&s.x);
    return good;
}

/* Members of the first key that all others have, or none. */
static bool sift_all(struct combination *q, u64 *count)
{
    struct kv_call *c = q->call;
    struct source s;
    struct batch b;
    bool is_new;

    if (!open_source(c, q->inputs[0].key, &s)) return false;
    bool good = true;
    for (*count = 0; good && has_more(&s) && *count < q->limit; *count += b.count) {
        for (b.count = 0; good && b.count < BATCH && has_more(&s); b.count++) {
            struct zset_member *m = &b.members[b.count];
            good = kv_ok(c, next_of_source(&s, m));
            if (good) m->score = weigh(q, &q->inputs[0], m->score);
        }
        for (u32 i = 1; i < q->count && b.count && good; i++) good = sift(q, &q->inputs[i], &b);
        for (u32 i = 0; i < b.count && good && !q->counts; i++)
            members_put(&q->result, b.members[i].member, &is_new)->score = b.members[i].score;
    }
    value_close(&s.x);
    *count = u64_min(*count, q->limit);
    return good;
}

static int compare_inputs(const void *a, const void *b)
{
    const struct input *x = a, *y = b;

    if (x->members != y->members) return x->members < y->members ? -1 : 1;
    return x->place < y->place ? -1 : 1;
}

static bool run(struct combination *q, u64 *count)
{
    bool good = true;

    if (q->operation != DIFF) qsort(q->inputs, q->count, sizeof *q->inputs, compare_inputs);
    if (q->operation != UNION) return sift_all(q, count);
    for (u32 i = 0; i < q->count && good; i++) good = unite(q, &q->inputs[i]);
    return good;
}

/* ---- commands ---- */

static void reply_members(struct kv_call *c, const struct zset_member *all, u32 count,
                          enum zsets_form form)
{
    size_t start = c->w.out->len;

    zsets_begin_reply(c, count, form);
    for (u32 i = 0; i < count && kv_reply_fits(c, start); i++) zsets_reply_member(c, &all[i], form);
}

static void finish(struct combination *q, u64 count)
{
    struct kv_call *c = q->call;

    if (q->counts) {
        resp_integer(&c->w, (i64)count);
        return;
    }
    if (!kv_charge(c, q->result.count)) return; /* sorting */
    struct zset_member *all = zsets_sort(q->call->view, &q->result);
    if (q->to)
        zsets_store(c, *q->to, all, q->result.count);
    else
        reply_members(c, all, q->result.count, q->scores ? ZSETS_SCORES : ZSETS_MEMBERS);
    mem_free(all);
}

static void combine(struct kv_call *c, enum operation operation, bool stores, bool counts)
{
    u32 at = stores ? 2 : 1;
    u64 count = 0;
    struct combination q = {.call = c,
                            .operation = operation,
                            .to = stores ? &c->argv[1] : NULL,
                            .counts = counts,
                            .limit = UINT64_MAX};

    if (read_keys(&q, at)) {
        at += 1 + q.count;
        bool good = counts ? sets_get_limit(c, at, &q.limit) : read_options(&q, at);
        if (good && run(&q, &count)) finish(&q, count);
    }
    members_done(&q.result);
    mem_free(q.inputs);
}

void cmd_zunion(struct kv_call *c) { combine(c, UNION, false, false); }
void cmd_zinter(struct kv_call *c) { combine(c, INTER, false, false); }
void cmd_zdiff(struct kv_call *c) { combine(c, DIFF, false, false); }
void cmd_zunionstore(struct kv_call *c) { combine(c, UNION, true, false); }
void cmd_zinterstore(struct kv_call *c) { combine(c, INTER, true, false); }
void cmd_zdiffstore(struct kv_call *c) { combine(c, DIFF, true, false); }
void cmd_zintercard(struct kv_call *c) { combine(c, INTER, false, true); }
