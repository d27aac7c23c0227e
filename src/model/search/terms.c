/* See terms.h. As in RediSearch, a document with a value of the wrong type is in no result. */
#include "model/search/terms.h"

#include "model/kv/geo.h"

#define SIGN       ((u64)1 << 63)
#define TERM_COST  256 /* in bytes scanned: stemming, and the tree */
#define BRIEF_WORK MIB

u64 search_order_of(double number)
{
    u64 bits;

    number += 0.0; /* -0 becomes 0 */
    memcpy(&bits, &number, sizeof bits);
    return bits & SIGN ? ~bits : bits | SIGN;
}

double search_number_of(u64 order)
{
    u64 bits = order & SIGN ? order & ~SIGN : ~order;
    double number;

    memcpy(&number, &bits, sizeof number);
    return number;
}

struct extraction {
    const struct search_schema *schema;
    struct search_source *source;
    struct doc_meter *meter;
    bool *is_partial; /* NULL: no value may stay raw */
    const struct search_field *field;
    u32 values; /* of the field so far */
    struct buf *terms, *word;
    struct buf decoded; /* a JSON string */
};

static void put_term(struct extraction *x, enum search_term_kind kind, str bytes)
{
    u8 head[3] = {(u8)(x->field - x->schema->fields), (u8)kind, (u8)size_min(bytes.len, UINT8_MAX)};

    if (!doc_spend(x->meter, TERM_COST + bytes.len)) return;
    buf_append(x->terms, head, sizeof head);
    if (bytes.len >= UINT8_MAX) buf_append_u32(x->terms, (u32)bytes.len);
    buf_append_str(x->terms, bytes);
}

static void put_order(struct extraction *x, u64 order)
{
    u8 bytes[8];

    put_u64be(bytes, order);
    put_term(x, TERM_VALUE, str_from(bytes, sizeof bytes));
}

static str folded(struct extraction *x, str text, bool keeps_case)
{
    if (keeps_case) return text;
    buf_clear(x->word);
    search_fold(text, x->word);
    return buf_str(x->word);
}

/* These two take a word or a tag from the text. At its end, text->at becomes NULL. */
static void put_word(struct extraction *x, str *text)
{
    if (!search_next_word(text, x->word)) {
        *text = (str){0};
        return;
    }
    str word = buf_str(x->word);
    if (!doc_spend(x->meter, 8) || search_is_stop_word(x->schema, word)) return;
    put_term(x, TERM_VALUE, word);
    str stem = field_is(x->field, FIELD_NOSTEM) ? word : search_stem(x->schema->stemmer, word);
    if (str_equal(stem, word)) return;
    buf_clear(x->word); /* the meter may let another query use the stemmer */
    buf_append_str(x->word, stem);
    put_term(x, TERM_STEM, buf_str(x->word));
}

static void put_tag(struct extraction *x, str *text)
{
    const struct search_field *f = x->field;
    const u8 *end = f->separator && text->len ? memchr(text->at, f->separator, text->len) : NULL;
    str tag = end ? str_from(text->at, (size_t)(end - text->at)) : *text;

    *text = end ? str_from(end + 1, text->len - tag.len - 1) : (str){0};
    tag = search_trim(tag);
    if (doc_spend(x->meter, 8) && (tag.len || field_is(f, FIELD_INDEXEMPTY)))
        put_term(x, TERM_VALUE, folded(x, tag, field_is(f, FIELD_CASESENSITIVE)));
}

static void put_next(struct extraction *x, str *text)
{
    (x->field->type == FIELD_TEXT ? put_word : put_tag)(x, text);
}

static void put_text(struct extraction *x, str text)
{
    if (x->field->type == FIELD_TEXT) {
        if (x->values > 1) put_term(x, TERM_GAP, STR(""));
        if (!text.len && field_is(x->field, FIELD_INDEXEMPTY)) put_term(x, TERM_VALUE, text);
    }
    do {
        if (x->is_partial && x->meter->total > BRIEF_WORK) {
            *x->is_partial = true;
            put_term(x, TERM_RAW, text);
            return;
        }
        put_next(x, &text);
    } while (text.at && !x->meter->is_stopped);
}

/* False: the field's type cannot index it. */
static bool put_value(struct extraction *x, str text)
{
    const struct search_field *f = x->field;
    struct geo_point point = {0};
    double number;

    x->values++;
    if (f->type == FIELD_NUMERIC) {
        if (!search_parse_number(text, &number)) return false;
        put_order(x, search_order_of(number));
        return true;
    }
    if (!doc_spend(x->meter, 4 * text.len)) return true;
    if (f->type == FIELD_GEO && !search_parse_point(text, &point)) return false;
    if (x->values == 1 && field_is(f, FIELD_SORTABLE))
        put_term(x, TERM_SORT, folded(x, text, field_is(f, FIELD_UNF)));
    if (field_is(f, FIELD_NOINDEX)) return true;
    if (f->type == FIELD_GEO)
        put_order(x, geo_encode(point));
    else
        put_text(x, text);
    return true;
}

static bool put_json_scalar(struct extraction *x, str value)
{
    enum search_field_type wanted = x->field->type;
    enum doc_type type = doc_type_of(value);

    if (type == DOC_NULL) return true;
    if (type == DOC_BOOLEAN) return wanted == FIELD_TAG && put_value(x, value);
    if (doc_is_number(value)) return wanted == FIELD_NUMERIC && put_value(x, value);
    if (type != DOC_STRING || wanted == FIELD_NUMERIC) return false;
    value = doc_inside(value);
    if (!memchr(value.at, '\\', value.len)) return put_value(x, value);
    buf_clear(&x->decoded);
    doc_unescape(value, &x->decoded);
    return put_value(x, buf_str(&x->decoded));
}

/* Each match is a scalar, or an array of scalars. */
static bool put_json(struct extraction *x)
{
    struct search_source *s = x->source;
    struct doc_item item;

    search_source_select(s, x->field->place.path);
    for (u32 i = 0; i < s->matches.count; i++) {
        str value = doc_match_value(s->row.value, &s->matches.at[i]);
        if (doc_type_of(value) != DOC_ARRAY) {
            if (!put_json_scalar(x, value)) return false;
            continue;
        }
        for (struct doc_items items = doc_items_of(value);
             doc_spend(s->meter, 8) && doc_next_item(&items, &item);)
            if (!put_json_scalar(x, item.value)) return false;
    }
    return true;
}

static bool put_field(struct extraction *x, const struct search_field *f)
{
    str value;
    bool is_there, is_valid;

    x->field = f;
    x->values = 0;
    if (f->place.path) {
        is_valid = put_json(x);
        is_there = x->source->matches.count > 0;
    } else {
        is_there = search_source_field(x->source, f->place.identifier, &value);
        is_valid = !is_there || put_value(x, value);
    }
    if (!is_there && field_is(f, FIELD_INDEXMISSING)) put_term(x, TERM_MISSING, STR(""));
    return is_valid;
}

static bool passes_filter(const struct search_schema *schema, struct search_source *source,
                          struct search_scratch *scratch)
{
    struct search_value row[1 + SEARCH_FILTER_PLACES_MAX];

    row[0] = search_string(source->key);
    for (u32 i = 0; i < schema->filter_place_count; i++) {
        double number;
        row[1 + i] = search_source_value(source, &schema->filter_places[i], true, scratch);
        if (schema->filter_numbers >> i & 1 && search_value_to_number(row[1 + i], &number))
            row[1 + i] = search_number(number);
    }
    bool passes = search_is_true(search_evaluate(schema->filter, row, scratch, source->meter));
    source->meter->is_stopped |= scratch->is_full;
    search_scratch_reset(scratch);
    return passes;
}

enum search_membership search_extract(const struct search_schema *schema,
                                      struct search_source *source, struct search_scratch *scratch,
                                      struct buf *terms)
{
    return search_extract_briefly(schema, source, scratch, terms, NULL);
}

enum search_membership search_extract_briefly(const struct search_schema *schema,
                                              struct search_source *source,
                                              struct search_scratch *scratch, struct buf *terms,
                                              bool *is_partial)
{
    struct extraction x = {.schema = schema,
                           .source = source,
                           .meter = source->meter,
                           .is_partial = is_partial,
                           .terms = terms,
                           .word = &scratch->text};
    bool is_valid = true;

    if (is_partial) *is_partial = false;
    buf_clear(terms);
    if (schema->filter && !passes_filter(schema, source, scratch)) return SEARCH_FILTERED;
    for (u32 i = 0; i < schema->field_count; i++) is_valid &= put_field(&x, &schema->fields[i]);
    buf_clear(x.word);
    buf_done(&x.decoded);
    return is_valid ? SEARCH_MEMBER : SEARCH_INVALID;
}

bool search_expand(const struct search_schema *schema, struct search_expansion *e,
                   struct search_scratch *scratch, u64 *work, u64 work_max)
{
    struct doc_meter meter = {.limit = UINT64_MAX, .total = *work};
    struct extraction x = {
        .schema = schema, .meter = &meter, .terms = &e->terms, .word = &scratch->text};
    struct search_term t;

    while (meter.total < work_max) {
        str before = e->rest;
        if (e->raw.bytes.at) {
            x.field = &schema->fields[e->raw.field];
            put_next(&x, &e->raw.bytes);
        } else if (!search_next_term(&e->rest, &t)) {
            break;
        } else if (t.kind == TERM_RAW) {
            e->raw = t;
        } else {
            buf_append(&e->terms, before.at, before.len - e->rest.len);
        }
    }
    buf_clear(x.word);
    *work = meter.total;
    return !e->raw.bytes.at && !e->rest.len;
}

bool search_terms_are_valid(const struct search_schema *schema, str terms)
{
    struct reader r = reader_of(terms);

    while (reader_left(&r)) {
        u8 field = reader_u8(&r), kind = reader_u8(&r);
        u32 len = reader_u8(&r);
        if (len == UINT8_MAX) len = reader_u32(&r);
        if (!reader_take(&r, len) || field >= schema->field_count || kind > TERM_SORT) return false;
        enum search_field_type type = schema->fields[field].type;
        if (kind == TERM_VALUE && (type == FIELD_NUMERIC || type == FIELD_GEO) && len != 8)
            return false;
    }
    return true;
}

struct search_value search_terms_value(const struct search_schema *schema, str terms,
                                       const struct search_field *f)
{
    bool is_numeric = f->type == FIELD_NUMERIC;
    struct search_term t;

    while (search_next_term(&terms, &t)) {
        if (t.field != f - schema->fields || t.kind != (is_numeric ? TERM_VALUE : TERM_SORT))
            continue;
        return is_numeric ? search_number(search_number_of(get_u64be(t.bytes.at)))
                          : search_string(t.bytes);
    }
    return (struct search_value){0};
}
