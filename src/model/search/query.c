/* The operators of a query, by the shunting yard. Two operands side by side must both match. */
#include "model/search/query_parser.h"

#include "base/search.h"

#include <stdlib.h>

#define QUERY_BYTES_MAX MIB

enum operator{ OP_BRACKET, OP_OR, OP_AND, OP_WORDS, OP_NOT, OP_OPTIONAL, OP_FIELD, OPERATORS };

/* How tightly each binds. In dialect 1, `-a b` negates both words, and `@f:a b` looks for both in f.
 * OP_WORDS is the AND between two plain words. */
static const u8 binding[3][OPERATORS] = {
    [1] = {[OP_NOT] = 1,
           [OP_OPTIONAL] = 1,
           [OP_AND] = 2,
           [OP_FIELD] = 3,
           [OP_OR] = 4,
           [OP_WORDS] = 5},
    [2] = {[OP_OR] = 1,
           [OP_AND] = 2,
           [OP_WORDS] = 2,
           [OP_NOT] = 3,
           [OP_OPTIONAL] = 3,
           [OP_FIELD] = 3},
};

struct yard {
    struct query_parser p;
    struct {
        enum operator kind;
        u64 outer_text_bits;
    } waiting[QUERY_DEPTH_MAX];
    u32 waiting_count;
    bool is_void[QUERY_DEPTH_MAX + 1]; /* of each operand: it emitted nothing */
    u32 operand_count;
    bool after_word;
};

/* ---- Tokens ---- */

bool parser_refuse(struct query_parser *p, const char *problem)
{
    return problem_set(p->error, "ERR Syntax error at offset %zu near '%.*s': %s",
                       p->whole.len - p->text.len, (int)size_min(p->text.len, 24),
                       (const char *)p->text.at, problem);
}

void parser_advance(struct query_parser *p, size_t bytes)
{
    p->text = str_from(p->text.at + bytes, p->text.len - bytes);
}

u8 parser_peek(struct query_parser *p)
{
    while (p->text.len && p->text.at[0] <= ' ') parser_advance(p, 1);
    return p->text.len ? p->text.at[0] : 0;
}

bool parser_take(struct query_parser *p, const char *sign)
{
    if (!parser_peek(p) || !str_begins(p->text, str_of(sign))) return false;
    parser_advance(p, strlen(sign));
    return true;
}

str parser_take_name(struct query_parser *p)
{
    struct search_scratch *strings = &p->query->strings;

    buf_clear(&strings->text);
    for (; p->text.len; parser_advance(p, 1)) {
        if (p->text.at[0] == '\\' && p->text.len > 1)
            parser_advance(p, 1);
        else if (!search_is_word_byte(p->text.at[0]))
            break;
        buf_append_u8(&strings->text, p->text.at[0]);
    }
    return search_scratch_copy(strings, buf_str(&strings->text));
}

bool parser_emit(struct query_parser *p, struct query_node node)
{
    struct search_query *q = p->query;

    if (q->count == QUERY_NODES_MAX || q->strings.is_full)
        return problem_set(p->error, "ERR the query has more than %d conditions and operators",
                           QUERY_NODES_MAX);
    node.begin = node.kind > QUERY_NOT ? q->count : q->nodes[q->count - 1].begin;
    if (node.kind < QUERY_NOT) node.begin = q->nodes[node.begin - 1].begin;
    q->nodes = mem_grow(q->nodes, q->count, &q->cap, sizeof *q->nodes);
    q->nodes[q->count++] = node;
    return true;
}

const struct search_field *parser_field(struct query_parser *p, str name)
{
    const struct search_field *f = search_field_named(p->options->schema, name);

    if (!f)
        (void)problem_set(p->error, "ERR Unknown field '%.*s'", SHOWN(name));
    else if (field_is(f, FIELD_NOINDEX))
        (void)problem_set(p->error, "ERR the field '%.*s' has NOINDEX", SHOWN(name));
    else
        return f;
    return NULL;
}

/* ---- Parameters ---- */

static int compare_parameters(const void *a, const void *b)
{
    const struct query_parameter *x = a, *y = b;
    int order = str_compare(x->pair[0], y->pair[0]);

    return order ? order : (x->pair > y->pair) - (x->pair < y->pair);
}

/* A query can name a parameter thousands of times, so what does not depend on the use is done here. */
void search_set_parameters(struct query_options *o, struct search_words pairs)
{
    o->parameters = mem_zalloc_array((size_t)(pairs.end - pairs.at) / 2 + 1, sizeof *o->parameters);
    for (const str *at = pairs.at; at < pairs.end; at += 2)
        o->parameters[o->parameter_count++] = (struct query_parameter){at, search_trim(at[1]),
                                                                       NULL};
    qsort(o->parameters, o->parameter_count, sizeof *o->parameters, compare_parameters);
}

struct query_parameter *search_parameter(const struct query_options *o, str name,
                                         struct problem *error)
{
    u32 at;

    LOWER_BOUND(at, o->parameter_count, str_compare(o->parameters[at].pair[0], name) < 0);
    if (at < o->parameter_count && str_equal(o->parameters[at].pair[0], name))
        return &o->parameters[at];
    (void)problem_set(error, "ERR No such parameter '%.*s'", SHOWN(name));
    return NULL;
}

/* ---- Operators ---- */

static bool push(struct yard *y, enum operator kind)
{
    if (y->waiting_count == QUERY_DEPTH_MAX) return parser_refuse(&y->p, "it is nested too deeply");
    y->waiting[y->waiting_count].kind = kind;
    y->waiting[y->waiting_count++].outer_text_bits = y->p.text_bits;
    return true;
}

/* Without ranking, an optional condition has no effect: it matches every document. */
static bool make_optional(struct yard *y)
{
    struct search_query *q = y->p.query;

    q->count = q->nodes[q->count - 1].begin;
    return parser_emit(&y->p, (struct query_node){.kind = QUERY_ALL});
}

static bool pop(struct yard *y)
{
    enum operator kind = y->waiting[--y->waiting_count].kind;
    bool *is_void = &y->is_void[y->operand_count - 1];

    y->p.text_bits = y->waiting[y->waiting_count].outer_text_bits;
    if (kind == OP_NOT)
        return *is_void || parser_emit(&y->p, (struct query_node){.kind = QUERY_NOT});
    if (kind == OP_OPTIONAL) return *is_void || make_optional(y);
    if (kind == OP_FIELD || kind == OP_BRACKET) return true;
    bool has_both = !is_void[-1] && !is_void[0];
    is_void[-1] &= is_void[0];
    y->operand_count--;
    return !has_both ||
           parser_emit(&y->p, (struct query_node){.kind = kind == OP_OR ? QUERY_OR : QUERY_AND});
}

static bool pop_down_to(struct yard *y, u8 binds)
{
    const u8 *table = binding[y->p.options->dialect];

    while (y->waiting_count && table[y->waiting[y->waiting_count - 1].kind] >= binds)
        if (!pop(y)) return false;
    return true;
}

/* ---- Operands ---- */

/* Punctuation that means nothing separates words, as it does in documents. Single quotes enclose a
 * phrase only from dialect 2 on; Redis OM for Node puts them around words that should be stemmed. */
static u8 skip_punctuation(struct query_parser *p)
{
    const char *marks = p->options->dialect == 1 ? ",.;!?#&+/^`'" : ",.;!?#&+/^`";
    u8 c;

    while ((c = parser_peek(p)) && strchr(marks, c)) parser_advance(p, 1);
    return c;
}

static bool begins_word(u8 c) { return search_is_word_byte(c) || c == '\\'; }

/* `@a|b:` restricts the words of the next operand to these TEXT fields. */
static bool take_text_fields(struct yard *y, const struct search_field *f)
{
    struct query_parser *p = &y->p;
    u64 bits = 0;

    for (;;) {
        if (f->type != FIELD_TEXT)
            return problem_set(p->error, "ERR Syntax error: '%.*s' is a %s field; write %s",
                               SHOWN(f->name), search_field_type_names[f->type],
                               f->type == FIELD_TAG ? "@field:{value}" : "its bounds in [ ]");
        bits |= f->text_bit;
        if (!parser_take(p, "|")) break;
        f = parser_field(p, parser_take_name(p));
        if (!f) return false;
    }
    if (!parser_take(p, ":")) return parser_refuse(p, "expected ':'");
    if (!push(y, OP_FIELD)) return false;
    p->text_bits = bits & p->options->text_bits;
    return true;
}

/* After '@'. *is_done false: it was a prefix operator. */
static bool take_field(struct yard *y, bool *is_done)
{
    struct query_parser *p = &y->p;
    const struct search_field *f = parser_field(p, parser_take_name(p));

    if (!f) return false;
    u8 c = parser_peek(p);
    if (f->type == FIELD_NUMERIC && c && strchr("<>=!", c)) return parser_take_comparison(p, f);
    str before = p->text;
    if (f->type != FIELD_TEXT && parser_take(p, ":")) {
        if (f->type == FIELD_TAG && parser_take(p, "{")) return parser_take_tags(p, f);
        if (f->type != FIELD_TAG && parser_take(p, "[")) return parser_take_bounds(p, f);
    }
    p->text = before;
    *is_done = false;
    return take_text_fields(y, f);
}

static bool take_missing(struct query_parser *p)
{
    if (!parser_take(p, "@")) return parser_refuse(p, "expected '@'");
    const struct search_field *f = parser_field(p, parser_take_name(p));
    if (!f) return false;
    if (!field_is(f, FIELD_INDEXMISSING))
        return problem_set(
            p->error, "ERR 'ismissing' requires field '%.*s' to be defined with 'INDEXMISSING'",
            SHOWN(f->name));
    if (!parser_take(p, ")")) return parser_refuse(p, "expected ')'");
    return parser_emit(
        p, (struct query_node){QUERY_MISSING, .field = (u8)(f - p->options->schema->fields)});
}

static bool take_operand_or_prefix(struct yard *y, bool *is_done, bool *is_void)
{
    struct query_parser *p = &y->p;
    u8 c = skip_punctuation(p), next = p->text.len > 1 ? p->text.at[1] : 0;

    y->after_word = false;
    *is_done = c != '(' && c != '-' && c != '~';
    if (!*is_done) {
        parser_advance(p, 1);
        return push(y, c == '(' ? OP_BRACKET : c == '-' ? OP_NOT : OP_OPTIONAL);
    }
    if (parser_take(p, "@")) return take_field(y, is_done);
    if (parser_take(p, "ismissing(")) return take_missing(p);
    if (c == '%') return problem_set(p->error, "ERR fuzzy matching is not supported");
    if (c == '*' && !begins_word(next) && next != '$') {
        parser_advance(p, 1);
        return parser_emit(p, (struct query_node){.kind = QUERY_ALL});
    }
    if (!begins_word(c) && (!c || !strchr("*$\"'", c)))
        return parser_refuse(p, "expected a condition");
    y->after_word = begins_word(c);
    return parser_take_text(p, is_void);
}

static bool take_operand(struct yard *y)
{
    bool is_done = false, is_void = false;

    while (!is_done)
        if (!take_operand_or_prefix(y, &is_done, &is_void)) return false;
    y->is_void[y->operand_count++] = is_void;
    while (skip_punctuation(&y->p) == ')') {
        if (!pop_down_to(y, 1)) return false;
        if (!y->waiting_count) return parser_refuse(&y->p, "unexpected ')'");
        parser_advance(&y->p, 1);
        y->after_word = false;
        if (!pop(y)) return false;
    }
    return true;
}

static bool take_operator(struct yard *y)
{
    struct query_parser *p = &y->p;

    if (parser_take(p, "=>"))
        return problem_set(p->error, "ERR %s not supported",
                           parser_peek(p) == '[' ? "vector search is" : "query attributes are");
    enum operator kind = parser_take(p, "|")       ? OP_OR
    : y->after_word && begins_word(parser_peek(p)) ? OP_WORDS
                                                   : OP_AND;
    return pop_down_to(y, binding[p->options->dialect][kind]) && push(y, kind);
}

bool search_query_parse(struct search_query *q, str text, const struct query_options *o,
                        struct problem *error)
{
    if (!text.len) text = STR("");
    struct yard y = {.p = {q, o, error, text, text, o->text_bits}};

    if (text.len > QUERY_BYTES_MAX)
        return problem_set(error, "ERR the query has more than %zu bytes", QUERY_BYTES_MAX);
    for (bool has_more = skip_punctuation(&y.p); has_more;) {
        if (!take_operand(&y)) return false;
        has_more = y.p.text.len > 0;
        if (has_more && !take_operator(&y)) return false;
    }
    if (!pop_down_to(&y, 1)) return false;
    if (y.waiting_count) return parser_refuse(&y.p, "expected ')'");
    search_query_sort_lists(q);
    return q->count || parser_emit(&y.p, (struct query_node){.kind = QUERY_NONE});
}

void search_query_done(struct search_query *q)
{
    mem_free(q->nodes);
    search_scratch_done(&q->strings);
}
