/* The one evaluator of queries. An index only proposes candidates to it. */
#include "model/search/query.h"

#include "base/glob.h"
#include "base/search.h"

#include <stdlib.h>

/* `terms` begins after a word that may be the phrase's first. */
static bool continues_phrase(struct reader words, u8 field, str terms, struct doc_meter *meter)
{
    struct search_term t;

    while (reader_left(&words)) {
        if (!doc_spend(meter, 8) || !search_next_term(&terms, &t) || t.field != field) return false;
        if (t.kind == TERM_STEM) continue;
        if (t.kind != TERM_VALUE || !str_equal(t.bytes, reader_str(&words, reader_u32(&words))))
            return false;
    }
    return true;
}

static bool spend(void *meter, size_t bytes) { return doc_spend(meter, bytes); }

static bool term_matches(const struct search_schema *s, const struct query_node *n,
                         const struct search_term *t, str rest, struct doc_meter *meter)
{
    struct reader words;

    if (t->kind == TERM_STEM)
        return n->kind == QUERY_WORD && n->stem.at && str_equal(t->bytes, n->stem);
    if (t->kind != TERM_VALUE) return t->kind == TERM_MISSING && n->kind == QUERY_MISSING;
    switch (n->kind) {
    case QUERY_RANGE: return get_u64be(t->bytes.at) >= n->low && get_u64be(t->bytes.at) <= n->high;
    case QUERY_CIRCLE:
        return doc_spend(meter, 256) &&
               geo_distance(n->center, geo_decode(get_u64be(t->bytes.at))) <= n->radius;
    case QUERY_WORD:
        return str_equal(t->bytes, n->text) ||
               (n->stem.at && !field_is(&s->fields[t->field], FIELD_NOSTEM) &&
                str_equal(t->bytes, n->stem));
    case QUERY_PREFIX: return str_begins(t->bytes, n->text);
    case QUERY_SUFFIX:
        return t->bytes.len >= n->text.len &&
               str_equal(str_from(t->bytes.at + t->bytes.len - n->text.len, n->text.len), n->text);
    case QUERY_INFIX:
        return !n->text.len || (t->bytes.len >= n->text.len &&
                                memmem(t->bytes.at, t->bytes.len, n->text.at, n->text.len));
    case QUERY_PATTERN: return glob_match_metered(n->text, t->bytes, spend, meter);
    case QUERY_PHRASE:
        words = reader_of(n->text);
        return str_equal(t->bytes, reader_str(&words, reader_u32(&words))) &&
               continues_phrase(words, t->field, rest, meter);
    default: return false;
    }
}

static bool condition_holds(const struct search_schema *s, const struct query_node *n, str terms,
                            struct doc_meter *meter)
{
    struct search_term t;

    if (n->kind == QUERY_ALL || n->kind == QUERY_NONE) return n->kind == QUERY_ALL;
    if (!doc_spend(meter, 8 + terms.len / 2)) return false;
    while (search_next_term(&terms, &t))
        if (query_looks_in(s, n, t.field) && term_matches(s, n, &t, terms, meter)) return true;
    return false;
}

/* ---- Lists of single values: in postfix order `a b OR c OR` ---- */

static u32 offset_in_list(u32 item) { return item ? 2 * item - 1 : 0; }

static bool fits_list(const struct query_node *first, const struct query_node *n)
{
    bool is_single = n->kind == QUERY_WORD ? !n->stem.at
                                           : n->kind == QUERY_RANGE && n->low == n->high;

    return is_single && n->kind == first->kind && n->field == first->field &&
           n->text_bits == first->text_bits;
}

static int compare_items(const void *a, const void *b)
{
    const struct query_node *x = a, *y = b;

    return x->kind == QUERY_WORD ? str_compare(x->text, y->text)
                                 : (x->low > y->low) - (x->low < y->low);
}

void search_query_sort_lists(struct search_query *q)
{
    for (u32 at = 0, count; at < q->count; at += 2 * count - 1) {
        struct query_node *list = &q->nodes[at];
        count = 1;
        while (at + 2 * count < q->count && fits_list(list, list) &&
               fits_list(list, &list[offset_in_list(count)]) &&
               list[offset_in_list(count) + 1].kind == QUERY_OR)
            count++;
        if (count == 1) continue;
        struct query_node *items = mem_zalloc_array(count, sizeof *items);
        for (u32 i = 0; i < count; i++) items[i] = list[offset_in_list(i)];
        qsort(items, count, sizeof *items, compare_items);
        for (u32 i = 0; i < count; i++) {
            items[i].begin = at + offset_in_list(i);
            list[offset_in_list(i)] = items[i];
        }
        list->list_count = count;
        mem_free(items);
    }
}

static bool list_holds(const struct search_schema *s, const struct query_node *list, str terms,
                       struct doc_meter *meter)
{
    struct search_term t;
    u32 at;

    while (search_next_term(&terms, &t) && doc_spend(meter, 32)) {
        if (t.kind != TERM_VALUE || !query_looks_in(s, list, t.field)) continue;
        struct query_node value = {.text = t.bytes};
        if (list->kind == QUERY_RANGE) value.low = get_u64be(t.bytes.at);
        LOWER_BOUND(at, list->list_count, compare_items(&list[offset_in_list(at)], &value) < 0);
        if (at < list->list_count && !compare_items(&list[offset_in_list(at)], &value)) return true;
    }
    return false;
}

bool search_query_matches(const struct search_query *q, const struct search_schema *s, str terms,
                          struct doc_meter *meter)
{
    bool stack[QUERY_DEPTH_MAX + 4];
    u32 count = 0;

    for (const struct query_node *n = q->nodes; n < q->nodes + q->count; n++) {
        if (n->kind > QUERY_NOT) {
            assert(count < ARRAY_LEN(stack));
            stack[count++] = (n->list_count ? list_holds : condition_holds)(s, n, terms, meter);
            if (n->list_count) n += offset_in_list(n->list_count) - 1;
            continue;
        }
        assert(count >= (n->kind == QUERY_NOT ? 1 : 2));
        bool last = stack[--count];
        if (n->kind == QUERY_NOT)
            stack[count++] = !last;
        else if (n->kind == QUERY_AND)
            stack[count - 1] &= last;
        else
            stack[count - 1] |= last;
    }
    assert(count == 1);
    return stack[0] && !meter->is_stopped;
}
