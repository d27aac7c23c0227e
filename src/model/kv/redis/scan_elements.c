#include "model/kv/redis/scan_elements.h"

#include "model/kv/element.h"
#include "model/kv/hash.h"
#include "base/meter.h"
#include "model/kv/redis/scan.h"
#include "model/kv/redis/types.h"

struct element_scan {
    struct kv_call *call;
    scan_element_fn reply;
    str pattern;
    i64 count;
    size_t start; /* of the elements in the reply */
    u64 replied;
    bool names_only; /* NOVALUES, NOSCORES */
    bool refused;    /* too long: an error is replied */
};

static bool read_options(struct kv_call *c, u8 type, struct element_scan *s)
{
    for (u32 i = 3; i < c->argc; i += 2) {
        bool more = i + 1 < c->argc;
        bool no_values = kv_is_level_3_word(c, c->argv[i], "novalues");
        if (no_values && type != HEAD_TYPE_HASH) {
            resp_error(&c->w, "ERR NOVALUES option can only be used in HSCAN");
            return false;
        }
        if (no_values ||
            (type == HEAD_TYPE_ZSET && kv_is_level_3_word(c, c->argv[i], "noscores"))) {
            s->names_only = true;
            i--; /* it has no value */
            continue;
        }
        if (more && str_is_word(c->argv[i], "match")) {
            s->pattern = c->argv[i + 1];
            continue;
        }
        if (more && str_is_word(c->argv[i], "count")) {
            if (!kv_get_i64(c, c->argv[i + 1], &s->count)) return false;
            if (s->count > 0) continue;
        }
        kv_reply_syntax_error(c);
        return false;
    }
    return true;
}

static err visit(void *context, const str *texts, u32 count)
{
    struct element_scan *s = context;

    (void)count;
    if (!view_may_work(s->call->view, s->pattern.len * texts[0].len)) return ERR_CANCELLED;
    if (s->refused || !meter_glob(view_meter(s->call->view), s->pattern, texts[0])) return OK;
    err e = OK;
    if (s->names_only)
        resp_bulk(&s->call->w, texts[0]);
    else
        e = s->reply(s->call, texts);
    s->replied++;
    s->refused = !e && !kv_reply_fits(s->call, s->start);
    return e;
}

/* From the hash `cursor` on, at least s->count elements; *next: the hash behind them, 0 at the end. */
static err walk_tree(struct element_scan *s, struct value *x, u64 cursor, u64 *next)
{
    u8 from[ELEMENT_HASH_BYTES];
    struct tree *t;
    struct tree_cursor at;
    struct tree_element element;
    u64 seen = 0, latest = 0;
    str key, texts[2] = {0};
    bool hidden = false;
    err e = value_tree(x, 0, &t);

    *next = 0;
    if (e || cursor > UINT32_MAX) return e;
    put_u32be(from, (u32)cursor);
    e = tree_find(t, str_from(from, sizeof from), &at);
    while (!e && !s->refused && at.rank < t->count) {
        e = tree_next(&at, &element);
        if (!e) e = tree_read(t, &element.key, &key);
        if (!e && key.len < ELEMENT_HASH_BYTES) e = ERR_CORRUPT;
        if (e) return e;
        u64 hash = get_u32be(key.at);
        if (seen++ >= (u64)s->count && hash != latest) {
            *next = hash;
            return OK;
        }
        latest = hash;
        texts[0] = element_of_key(key);
        if (t->shape & TREE_VALUES) e = tree_read(t, &element.value, &texts[1]);
        if (!e && x->head.type == HEAD_TYPE_HASH) e = hash_hides(x, texts[0], &hidden);
        if (!e && !hidden) e = visit(s, texts, 2);
    }
    return e;
}

static void reply_scan(struct kv_call *c, struct value *x, u64 cursor, struct element_scan *s,
                       u32 texts)
{
    u64 next = 0, rows_max = kv_options(c->machine->kv)->walk_rows_max;

    if (rows_max && (u64)s->count > rows_max) s->count = (i64)rows_max; /* a hint, says Redis */
    if (!kv_charge(c, u64_min((u64)s->count, x->head.count))) return;
    err e = value_is_flat(x) ? type_of(x->head.type)->each(x, 0, visit, s)
                             : walk_tree(s, x, cursor, &next);
    if (!kv_ok(c, e) || s->refused) return;
    kv_reply_set_aside(c, s->start);
    resp_array(&c->w, 2);
    resp_bulk_integer(&c->w, (i64)next);
    resp_array(&c->w, s->replied * texts);
    buf_append_str(c->w.out, buf_str(&c->machine->scratch));
}

void scan_elements(struct kv_call *c, u8 type, u32 texts, scan_element_fn reply)
{
    struct element_scan s = {
        .call = c, .reply = reply, .pattern = STR("*"), .count = 10, .start = c->w.out->len};
    struct value x;
    u64 cursor;

    if (!kv_scan_cursor(c->argv[2], &cursor)) {
        resp_error(&c->w, "ERR invalid cursor");
        return;
    }
    if (!kv_open(c, c->argv[1], type, &x)) return;
    if (!x.found) s.count = 1; /* options are not looked at */
    if (!x.found || read_options(c, type, &s))
        reply_scan(c, &x, cursor, &s, s.names_only ? 1 : texts);
    value_close(&x);
}
