/* Running a path over a document. Each step maps the list of matches to the next one. */
#include "model/document/path_internal.h"

#define ITEM_COST 8 /* in bytes scanned */

struct selection;
typedef bool (*filter_fn)(struct selection *s, const struct selector *filter, str value);

struct selection {
    const struct doc_path *path;
    str document;
    struct doc_meter *meter;
    filter_fn holds; /* NULL inside a filter, whose paths have no filters */
    struct doc_matches operand;
};

static void add_match(struct selection *s, const struct doc_item *item, u32 depth,
                      struct doc_matches *out)
{
    const u8 *base = s->document.at;

    s->meter->is_stopped |= out->count == DOC_MATCHES_MAX;
    out->at = mem_grow(out->at, out->count, &out->cap, sizeof *out->at);
    out->at[out->count++] = (struct doc_match){(u32)(item->value.at - base), (u32)item->value.len,
                                               (u32)(item->begin - base), depth};
}

/* ---- One step ---- */

struct positions { /* of an array's elements: from, from + step, ... below to */
    i64 from, to, step;
};

static struct positions positions_of(struct selection *s, const struct selector *x, str array)
{
    struct positions p = {x->start, x->kind == SELECT_INDEX ? x->start + 1 : x->end, x->step};

    if (x->start >= 0 && (x->kind == SELECT_INDEX || x->end >= 0)) return p;
    (void)doc_spend(s->meter, 2 * doc_length(array));
    i64 count = (i64)doc_count_items(array, s->meter->work);
    if (x->start < 0) p.from += count;
    if (x->kind == SELECT_INDEX) return (struct positions){p.from, p.from + 1, 1};
    if (p.from < 0) p.from = 0;
    if (x->end < 0) p.to += count;
    return p;
}

/* `container` may go on after its end. */
static void select_items(struct selection *s, const struct selector *x, str container, u32 depth,
                         struct doc_matches *out)
{
    struct doc_items items = doc_items_metered(container, s->meter->work);
    bool by_position = x->kind == SELECT_INDEX || x->kind == SELECT_SLICE;
    struct positions p = {0, INT64_MAX, 1};
    struct doc_item item;

    if (!doc_spend(s->meter, ITEM_COST) || (items.is_object ? by_position : x->kind == SELECT_NAME))
        return;
    if (by_position) p = positions_of(s, x, container);
    for (i64 i = 0; i < p.to && doc_next_item(&items, &item); i++) {
        if (!doc_spend(s->meter, ITEM_COST + item.name.len + item.value.len)) return;
        if (i < p.from || (p.step > 1 && (i - p.from) % p.step)) continue;
        if (x->kind == SELECT_NAME && !str_equal(item.name, path_text(s->path, x->of))) continue;
        if (x->kind == SELECT_FILTER && !(s->holds && s->holds(s, x, item.value))) continue;
        add_match(s, &item, depth + 1, out);
        if (x->kind == SELECT_NAME) return;
    }
}

static void select_in(struct selection *s, const struct step *step, str container, u32 depth,
                      struct doc_matches *out)
{
    for (u32 i = 0; i < step->selectors.count; i++)
        select_items(s, &s->path->selectors[step->selectors.first + i], container, depth, out);
}

/* In the container and in all below it, in the order of the text. */
static void select_below(struct selection *s, const struct step *step, str rest, u32 depth,
                         struct doc_matches *out)
{
    if (!doc_spend(s->meter, rest.len)) return;
    while (rest.len && !s->meter->is_stopped) {
        u8 c = rest.at[0];
        size_t len = c == '"' ? doc_length(rest) : 1;
        if (doc_is_container(rest)) select_in(s, step, rest, depth++, out);
        if (c == ',') meter_work(s->meter->work, METER_STEP);
        depth -= c == ']' || c == '}';
        rest = str_from(rest.at + len, rest.len - len);
    }
}

static void run_steps(struct selection *s, struct slice_of steps, str start,
                      struct doc_matches *out)
{
    out->count = 0;
    add_match(s, &(struct doc_item){.begin = start.at, .value = start}, 0, out);
    for (u32 i = 0; i < steps.count && out->count; i++) {
        const struct step *step = &s->path->steps[steps.first + i];
        u32 inputs = out->count;
        for (u32 n = 0; n < inputs && !s->meter->is_stopped; n++) {
            str value = doc_match_value(s->document, &out->at[n]);
            if (!doc_is_container(value)) continue;
            (step->descends ? select_below : select_in)(s, step, value, out->at[n].depth, out);
        }
        out->count -= inputs;
        memmove(out->at, out->at + inputs, out->count * sizeof *out->at);
    }
}

/* ---- Filters ---- */

/* Returns the number of values; *first is set if there are any. */
static u32 evaluate(struct selection *outer, const struct operand *o, str current, str *first)
{
    struct selection s = {outer->path, outer->document, outer->meter, NULL, {0}};

    if (o->kind == OPERAND_LITERAL) {
        *first = path_text(s.path, o->of);
        return 1;
    }
    run_steps(&s, o->of, o->kind == OPERAND_ROOT ? s.document : current, &outer->operand);
    if (outer->operand.count) *first = doc_match_value(s.document, &outer->operand.at[0]);
    return outer->operand.count;
}

static int compare_strings(str a, str b)
{
    struct buf x = {0}, y = {0};

    doc_unescape(doc_inside(a), &x);
    doc_unescape(doc_inside(b), &y);
    int order = str_compare(buf_str(&x), buf_str(&y));
    buf_done(&x);
    buf_done(&y);
    return order;
}

static bool is_less(str a, str b)
{
    if (doc_is_number(a) && doc_is_number(b)) return doc_compare_numbers(a, b) < 0;
    return a.at[0] == '"' && b.at[0] == '"' && compare_strings(a, b) < 0;
}

static bool matches(struct selection *s, const struct test *t, str value, str pattern)
{
    struct buf text = {0};

    if (doc_type_of(value) != DOC_STRING) return false;
    struct doc_regex *own = t->regex ? NULL : path_regex_of(pattern, s->meter);
    doc_unescape(doc_inside(value), &text);
    bool found = (t->regex || own) &&
                 doc_regex_finds(own ? own : t->regex, buf_str(&text), s->meter);
    doc_regex_free(own);
    buf_done(&text);
    return found;
}

static bool test_holds(struct selection *s, const struct test *t, str current)
{
    str a = {0}, b = {0};
    u32 count = evaluate(s, &t->left, current, &a);

    if (t->kind == TEST_EXISTS) return count > 0;
    if (count != 1 || evaluate(s, &t->right, current, &b) != 1) return false;
    if (!doc_spend(s->meter, 8 * (u64)ITEM_COST + a.len + b.len)) return false;
    switch (t->kind) {
    case TEST_EQUAL: return doc_equal(a, b, s->meter);
    case TEST_NOT_EQUAL: return !doc_equal(a, b, s->meter);
    case TEST_LESS: return is_less(a, b);
    case TEST_GREATER: return is_less(b, a);
    case TEST_LESS_OR_EQUAL: return is_less(a, b) || doc_equal(a, b, s->meter);
    case TEST_GREATER_OR_EQUAL: return is_less(b, a) || doc_equal(a, b, s->meter);
    default: return matches(s, t, a, b);
    }
}

static bool filter_holds(struct selection *s, const struct selector *filter, str value)
{
    bool results[FILTER_DEPTH_MAX + 1] = {0};
    u32 count = 0;

    for (u32 i = 0; i < filter->of.count && doc_spend(s->meter, ITEM_COST); i++) {
        const struct test *t = &s->path->tests[filter->of.first + i];
        if (t->kind > TEST_NOT) {
            results[count++] = test_holds(s, t, value);
            continue;
        }
        assert(count >= (t->kind == TEST_NOT ? 1 : 2));
        bool last = results[--count];
        if (t->kind == TEST_NOT)
            results[count++] = !last;
        else if (t->kind == TEST_AND)
            results[count - 1] &= last;
        else
            results[count - 1] |= last;
    }
    return results[0];
}

/* ---- The whole path ---- */

static err select_steps(const struct doc_path *p, u32 length, str document, struct doc_meter *m,
                        struct doc_matches *out)
{
    struct selection s = {p, document, m, filter_holds, {0}};

    run_steps(&s, (struct slice_of){0, length}, document, out);
    doc_matches_done(&s.operand);
    return m->is_stopped ? ERR_TOO_BIG : OK;
}

err doc_select(const struct doc_path *p, str document, struct doc_meter *m, struct doc_matches *out)
{
    return select_steps(p, p->length, document, m, out);
}

err doc_select_parents(const struct doc_path *p, str document, struct doc_meter *m,
                       struct doc_matches *out)
{
    assert(p->length > 0);
    return select_steps(p, p->length - 1, document, m, out);
}

void doc_matches_done(struct doc_matches *m)
{
    mem_free(m->at);
    *m = (struct doc_matches){0};
}
