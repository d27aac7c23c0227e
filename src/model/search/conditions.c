/* The operands of a query: words, phrases, tags, numeric ranges and circles. */
#include "model/search/query_parser.h"

#include <math.h>

static u8 number_of(const struct query_parser *p, const struct search_field *f)
{
    return (u8)(f - p->options->schema->fields);
}

static str keep(struct query_parser *p, str text)
{
    return search_scratch_copy(&p->query->strings, text);
}

static bool next_is(const struct query_parser *p, u8 c)
{
    return p->text.len && p->text.at[0] == c;
}

static bool take_adjacent(struct query_parser *p, u8 c)
{
    bool is_next = next_is(p, c);

    if (is_next) parser_advance(p, 1);
    return is_next;
}

/* The text up to the closing quote, with its backslashes. */
static bool take_quoted(struct query_parser *p, str *out)
{
    u8 quote = p->text.at[0];
    size_t len = 1;

    while (len < p->text.len && p->text.at[len] != quote) len += p->text.at[len] == '\\' ? 2 : 1;
    if (len >= p->text.len) {
        (void)parser_refuse(p, "the quotation does not end");
        return false;
    }
    *out = str_from(p->text.at + 1, len - 1);
    parser_advance(p, len + 1);
    return true;
}

/* NULL sets the error. */
static struct query_parameter *value_of(struct query_parser *p, str name, str *out)
{
    struct query_parameter *found = search_parameter(p->options, name, p->error);

    if (found) *out = found->pair[1];
    return found;
}

/* ---- Words and tags ---- */

struct literal {
    str text;
    bool is_open_before, is_open_after; /* a '*' stands there */
    bool is_wildcard;                   /* w'...', with '*', '?' and backslashes */
    struct query_parameter *parameter;  /* that gave the text, or NULL */
};

static void put_pattern(str text, struct buf *out)
{
    assert(text.at || !text.len);
    for (size_t i = 0; i < text.len; i++) {
        bool is_escaped = text.at[i] == '\\' && i + 1 < text.len;
        u8 c = text.at[i += is_escaped];
        if (c == '[' || c == '\\' || ((c == '*' || c == '?') && is_escaped))
            buf_append_u8(out, '\\');
        buf_append_u8(out, c);
    }
}

static enum query_kind kind_of(const struct literal *l)
{
    if (l->is_wildcard) return QUERY_PATTERN;
    if (l->is_open_before) return l->is_open_after ? QUERY_INFIX : QUERY_SUFFIX;
    return l->is_open_after ? QUERY_PREFIX : QUERY_WORD;
}

static str convert(struct query_parser *p, const struct literal *l, bool keeps_case)
{
    struct buf folded = {0}, pattern = {0};

    if (!keeps_case) search_fold(l->text, &folded);
    str text = keeps_case ? l->text : buf_str(&folded);
    if (l->is_wildcard) {
        put_pattern(text, &pattern);
        text = buf_str(&pattern);
    }
    text = keep(p, text);
    buf_done(&folded);
    buf_done(&pattern);
    return text;
}

/* The parser does not yield, so all uses of a parameter in one form share one conversion. */
static str convert_once(struct query_parser *p, const struct literal *l, bool keeps_case)
{
    struct search_scratch *strings = &p->query->strings;
    struct query_parameter *from = l->parameter;
    const size_t bytes = QUERY_FORMS * sizeof *from->forms;

    if (!from->forms) from->forms = memset(mem_arena_alloc(&strings->arena, bytes), 0, bytes);
    str *form = &from->forms[(keeps_case ? QUERY_KEEPS_CASE : 0) |
                             (l->is_wildcard ? QUERY_IS_WILDCARD : 0) |
                             (l->text.len < from->pair[1].len ? QUERY_IS_TRIMMED : 0)];
    if (form->at) return search_scratch_borrow(strings, *form);
    *form = convert(p, l, keeps_case);
    return *form;
}

static struct query_node node_of(struct query_parser *p, const struct literal *l, bool keeps_case)
{
    return (struct query_node){kind_of(l),
                               .text = (l->parameter ? convert_once : convert)(p, l, keeps_case)};
}

static bool take_wildcard(struct query_parser *p, struct literal *l)
{
    l->is_wildcard = true;
    parser_advance(p, 1);
    if (!take_quoted(p, &l->text)) return false;
    if (!p->options->parameters || !str_begins(l->text, STR("$"))) return true;
    l->parameter = value_of(p, str_from(l->text.at + 1, l->text.len - 1), &l->text);
    return l->parameter != NULL;
}

static bool is_stop_word(const struct query_parser *p, str word)
{
    return !p->options->keeps_stop_words && search_is_stop_word(p->options->schema, word);
}

static bool emit_text(struct query_parser *p, struct query_node n)
{
    n.text_bits = p->text_bits;
    return parser_emit(p, n.text_bits ? n : (struct query_node){.kind = QUERY_NONE});
}

/* Stop words are in no document's terms, so a phrase leaves them out too. */
static bool take_phrase(struct query_parser *p, bool *is_void)
{
    struct buf word = {0}, words = {0};
    str text;

    if (!take_quoted(p, &text)) return false;
    if (!text.len) return emit_text(p, (struct query_node){QUERY_WORD, .text = STR("")});
    while (search_next_word(&text, &word)) {
        if (is_stop_word(p, buf_str(&word))) continue;
        buf_append_u32(&words, (u32)word.len);
        buf_append_str(&words, buf_str(&word));
    }
    struct query_node n = {QUERY_PHRASE, .text = keep(p, buf_str(&words))};
    *is_void = !words.len;
    buf_done(&word);
    buf_done(&words);
    return *is_void || emit_text(p, n);
}

static bool take_word(struct query_parser *p, struct literal *l)
{
    if (str_equal(p->text, STR("\\"))) return parser_refuse(p, "nothing follows the backslash");
    if (str_begins(p->text, STR("w'"))) return take_wildcard(p, l);
    l->is_open_before = take_adjacent(p, '*');
    if (!take_adjacent(p, '$'))
        l->text = parser_take_name(p);
    else if (!(l->parameter = value_of(p, parser_take_name(p), &l->text)))
        return false;
    l->is_open_after = take_adjacent(p, '*');
    /* Inside a word, a hyphen or an apostrophe separates as it does in documents. */
    if (p->text.len > 1 && search_is_word_byte(p->text.at[1]) && !take_adjacent(p, '-'))
        (void)take_adjacent(p, '\'');
    return true;
}

bool parser_take_text(struct query_parser *p, bool *is_void)
{
    struct literal l = {0};

    if (next_is(p, '"') || next_is(p, '\'')) return take_phrase(p, is_void);
    if (!take_word(p, &l)) return false;
    struct query_node n = node_of(p, &l, false);
    *is_void = n.kind == QUERY_WORD && !p->query->strings.is_full && is_stop_word(p, n.text);
    if (*is_void) return true;
    if (n.kind == QUERY_WORD && !p->options->is_verbatim) {
        str stem = search_stem(p->options->stemmer, n.text);
        n.stem = stem.at == n.text.at ? search_scratch_borrow(&p->query->strings, stem)
                                      : keep(p, stem);
    }
    return emit_text(p, n);
}

/* Up to the next '|' or '}' that has no backslash, or the '*' before it. */
static str take_plain_tag(struct query_parser *p)
{
    size_t len = 0, end = 0;

    while (len < p->text.len && p->text.at[len] != '|' && p->text.at[len] != '}' &&
           p->text.at[len] != '*') {
        bool is_space = p->text.at[len] <= ' ';
        len = size_min(len + (p->text.at[len] == '\\' ? 2 : 1), p->text.len);
        if (!is_space) end = len;
    }
    str tag = str_from(p->text.at, end);
    parser_advance(p, end);
    return tag;
}

static str without_backslashes(struct query_parser *p, str text)
{
    struct buf *plain = &p->query->strings.text;

    buf_clear(plain);
    for (size_t i = 0; i < text.len; i++) {
        if (text.at[i] == '\\' && i + 1 < text.len) i++;
        buf_append_u8(plain, text.at[i]);
    }
    return keep(p, buf_str(plain));
}

static bool take_tag(struct query_parser *p, struct literal *l)
{
    if (parser_peek(p) == 'w' && str_begins(p->text, STR("w'"))) return take_wildcard(p, l);
    l->is_open_before = take_adjacent(p, '*');
    if (p->options->parameters && take_adjacent(p, '$')) {
        l->parameter = value_of(p, parser_take_name(p), &l->text);
        if (!l->parameter) return false;
        if (!l->is_open_before && !next_is(p, '*')) l->text = l->parameter->trimmed;
    } else if (next_is(p, '"') || next_is(p, '\'')) {
        if (!take_quoted(p, &l->text)) return false;
        l->text = without_backslashes(p, l->text);
    } else {
        l->text = without_backslashes(p, take_plain_tag(p));
        if (!l->text.len) return parser_refuse(p, "expected a tag; the empty tag is \"\"");
    }
    l->is_open_after = take_adjacent(p, '*');
    if (!l->is_open_before && !l->is_open_after) l->text = search_trim(l->text);
    return true;
}

bool parser_take_tags(struct query_parser *p, const struct search_field *f)
{
    for (bool is_first = true; is_first || parser_take(p, "|"); is_first = false) {
        struct literal l = {0};
        if (!take_tag(p, &l)) return false;
        struct query_node n = node_of(p, &l, field_is(f, FIELD_CASESENSITIVE));
        n.field = number_of(p, f);
        if (n.kind == QUERY_WORD && !n.text.len && !field_is(f, FIELD_INDEXEMPTY))
            return problem_set(p->error, "ERR Use `INDEXEMPTY` in field creation in order to index "
                                         "and query for empty strings");
        if (!parser_emit(p, n) ||
            (!is_first && !parser_emit(p, (struct query_node){.kind = QUERY_OR})))
            return false;
    }
    return parser_take(p, "}") || parser_refuse(p, "expected '|' or '}'");
}

/* ---- Ranges and circles ---- */

struct bound {
    str text;
    bool is_exclusive;
    double number;
};

/* Resolves "(", and "$name" with or without a sign. */
static bool read_bound(struct query_parser *p, str word, bool is_number, struct bound *out)
{
    *out = (struct bound){.text = word, .is_exclusive = str_begins(word, STR("("))};
    if (out->is_exclusive) out->text = str_from(word.at + 1, word.len - 1);
    bool is_negated = str_begins(out->text, STR("-$"));
    size_t name_at = is_negated || str_begins(out->text, STR("+$"))
                         ? 2
                         : str_begins(out->text, STR("$"));
    if (name_at &&
        !value_of(p, str_from(out->text.at + name_at, out->text.len - name_at), &out->text))
        return false;
    if (is_number && !search_parse_number(out->text, &out->number))
        return problem_set(p->error, "ERR Syntax error: '%.*s' is not a number", SHOWN(out->text));
    if (is_negated) out->number = -out->number;
    return true;
}

static bool emit_range(struct query_parser *p, const struct search_field *f, struct bound low,
                       struct bound high)
{
    struct query_node n = {QUERY_RANGE, .field = number_of(p, f)};

    n.low = search_order_of(low.number) + low.is_exclusive;
    n.high = search_order_of(high.number) - high.is_exclusive;
    return parser_emit(p, n.low <= n.high ? n : (struct query_node){.kind = QUERY_NONE});
}

static bool emit_circle(struct query_parser *p, const struct search_field *f,
                        const struct bound b[4])
{
    static const struct {
        const char *name;
        double metres;
    } units[] = {{"m", 1}, {"km", 1000}, {"mi", 1609.34}, {"ft", 0.3048}};
    struct query_node n = {QUERY_CIRCLE, .field = number_of(p, f),
                           .center = {b[0].number, b[1].number}};

    if (!geo_is_valid(n.center) || b[2].number < 0)
        return problem_set(p->error,
                           "ERR Invalid GeoFilter: a coordinate or the radius is out of range");
    for (u32 i = 0; i < ARRAY_LEN(units); i++) {
        n.radius = b[2].number * units[i].metres;
        if (str_is_word(b[3].text, units[i].name)) return parser_emit(p, n);
    }
    return problem_set(p->error, "ERR Invalid GeoFilter unit '%.*s': use m, km, mi or ft",
                       SHOWN(b[3].text));
}

static bool emit_bounds(struct query_parser *p, const struct search_field *f, const str *words,
                        u32 count)
{
    struct bound b[4];

    if (f->type == FIELD_GEO ? count != 4 : count < 1 || count > 2)
        return parser_refuse(p, f->type == FIELD_GEO
                                    ? "expected longitude, latitude, radius and unit"
                                    : "expected a lower and an upper bound");
    for (u32 i = 0; i < count; i++)
        if (!read_bound(p, words[i], i < 3, &b[i])) return false;
    return count == 4 ? emit_circle(p, f, b) : emit_range(p, f, b[0], b[count - 1]);
}

static str take_until(struct query_parser *p, const char *ends)
{
    size_t len = 0;

    (void)parser_peek(p);
    while (len < p->text.len && p->text.at[len] > ' ' && !strchr(ends, p->text.at[len])) len++;
    parser_advance(p, len);
    return str_from(p->text.at - len, len);
}

bool parser_take_bounds(struct query_parser *p, const struct search_field *f)
{
    str words[4];
    u32 count = 0;

    while (!parser_take(p, "]")) {
        if (count == ARRAY_LEN(words) || !p->text.len) return parser_refuse(p, "expected ']'");
        words[count++] = take_until(p, "],");
        (void)parser_take(p, ",");
    }
    return emit_bounds(p, f, words, count);
}

bool parser_take_comparison(struct query_parser *p, const struct search_field *f)
{
    struct bound b, least = {.number = -INFINITY}, most = {.number = INFINITY};
    u8 sign = p->text.at[0];

    parser_advance(p, 1);
    bool has_equals = take_adjacent(p, '=');
    if (!has_equals && (sign == '=' || sign == '!')) return parser_refuse(p, "expected '='");
    if (!read_bound(p, take_until(p, "()|"), true, &b)) return false;
    b.is_exclusive = !has_equals;
    if (!emit_range(p, f, sign == '<' ? least : b, sign == '>' ? most : b)) return false;
    return sign != '!' || parser_emit(p, (struct query_node){.kind = QUERY_NOT});
}

bool search_query_narrow(struct search_query *q, enum search_field_type type,
                         struct search_words *w, const struct query_options *o)
{
    struct query_parser p = {q, o, w->error, STR(""), STR(""), 0};
    const struct search_field *f = parser_field(&p, w->at[0]);

    if (!f) return false;
    if (f->type != type)
        return problem_set(w->error, "ERR '%.*s' is not a %s field", SHOWN(f->name),
                           search_field_type_names[type]);
    return emit_bounds(&p, f, w->at + 1, (u32)(w->end - w->at) - 1) &&
           parser_emit(&p, (struct query_node){.kind = QUERY_AND});
}
