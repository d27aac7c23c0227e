/* The parser of paths. It reads the path's own steps first and its filters afterwards, so the paths
 * inside filters need no recursion. */
#include "model/document/path_internal.h"

#define PATTERNS_MAX 16 /* of one path */

struct parser {
    struct doc_path *path;
    str whole, text;
    bool in_filter;
    u32 patterns;
    const char *problem;
};

static bool refuse(struct parser *p, const char *problem)
{
    if (!p->problem) p->problem = problem;
    return false;
}

static void advance(struct parser *p, size_t bytes)
{
    p->text = str_from(p->text.at + bytes, p->text.len - bytes);
}

static bool next_is_one_of(const struct parser *p, const char *characters)
{
    return p->text.len && p->text.at[0] && strchr(characters, p->text.at[0]);
}

static bool take(struct parser *p, const char *word)
{
    if (!str_begins(p->text, str_of(word))) return false;
    advance(p, strlen(word));
    return true;
}

static void skip_space(struct parser *p)
{
    while (next_is_one_of(p, " \t\r\n")) advance(p, 1);
}

static bool take_token(struct parser *p, const char *word)
{
    skip_space(p);
    return take(p, word);
}

static struct slice_of texts_since(const struct parser *p, size_t before)
{
    return (struct slice_of){(u32)before, (u32)(p->path->texts.len - before)};
}

/* ---- Selectors ---- */

static void add_selector(struct doc_path *path, struct selector s)
{
    path->selectors = mem_grow(path->selectors, path->selector_count, &path->selector_cap,
                               sizeof *path->selectors);
    path->selectors[path->selector_count++] = s;
}

static bool take_bare_name(struct parser *p)
{
    const char *ends = p->in_filter ? ".[]()<>=!&|, \t\r\n" : ".[";
    size_t before = p->path->texts.len;
    const u8 *begin = p->text.at;

    while (p->text.len && !next_is_one_of(p, ends)) {
        u32 len = str_utf8(p->text);
        if (!len || p->text.at[0] < ' ') return refuse(p, "expected a member name");
        advance(p, len);
    }
    str name = str_from(begin, (size_t)(p->text.at - begin));
    if (!name.len) return refuse(p, "expected a member name");
    doc_escape(name, &p->path->texts);
    add_selector(p->path, (struct selector){str_equal(name, STR("*")) ? SELECT_ALL : SELECT_NAME,
                                            .of = texts_since(p, before)});
    return true;
}

static bool take_quoted(struct parser *p)
{
    const char *problem = doc_parse_string(&p->text, p->text.at[0], &p->path->texts);

    return !problem || refuse(p, problem);
}

/* False: there is none, and *out stays. A number beyond any array's length saturates. */
static bool take_integer(struct parser *p, i64 *out)
{
    skip_space(p);
    size_t sign = next_is_one_of(p, "-"), len = sign;
    i64 n = 0;

    for (; len < p->text.len && p->text.at[len] >= '0' && p->text.at[len] <= '9'; len++)
        if (n <= UINT32_MAX) n = n * 10 + (p->text.at[len] - '0');
    if (len == sign) return false;
    advance(p, len);
    *out = sign ? -n : n;
    return true;
}

static bool take_index_or_slice(struct parser *p)
{
    struct selector s = {.kind = SELECT_INDEX, .end = UINT32_MAX, .step = 1};
    bool has_start = take_integer(p, &s.start);

    if (take_token(p, ":")) {
        s.kind = SELECT_SLICE;
        (void)take_integer(p, &s.end);
        if (take_token(p, ":")) (void)take_integer(p, &s.step);
        if (s.step < 1) return refuse(p, "expected a positive step");
    } else if (!has_start) {
        return refuse(p, "expected a name in quotes, an index, a slice, '*' or a filter");
    }
    add_selector(p->path, s);
    return true;
}

/* Only finds the filter's end. */
static bool skip_filter(struct parser *p)
{
    const u8 *begin = p->text.at;
    u32 depth = 0;
    u8 quote = 0;

    if (p->in_filter) return refuse(p, "a filter inside a filter is not supported");
    for (; p->text.len; advance(p, 1)) {
        u8 c = p->text.at[0];
        if (quote && c == '\\' && p->text.len > 1) {
            advance(p, 1);
        } else if (quote) {
            quote = c == quote ? 0 : quote;
        } else if (c == '"' || c == '\'') {
            quote = c;
        } else if (c == '[' || c == '(' || c == '{') {
            depth++;
        } else if (c == ']' || c == ')' || c == '}' || c == ',') {
            if (!depth) break;
            depth -= c != ',';
        }
    }
    struct slice_of source = {(u32)(begin - p->whole.at), (u32)(p->text.at - begin)};
    add_selector(p->path, (struct selector){SELECT_FILTER, .of = source});
    return true;
}

static bool take_selector(struct parser *p)
{
    size_t before = p->path->texts.len;

    if (take_token(p, "?")) return skip_filter(p);
    if (take(p, "*")) {
        add_selector(p->path, (struct selector){.kind = SELECT_ALL});
        return true;
    }
    if (!next_is_one_of(p, "\"'")) return take_index_or_slice(p);
    if (!take_quoted(p)) return false;
    add_selector(p->path, (struct selector){SELECT_NAME, .of = texts_since(p, before)});
    return true;
}

/* ---- Steps ---- */

/* What follows the dots of a step, if it has any. */
static bool take_step(struct parser *p, bool descends)
{
    struct doc_path *path = p->path;
    struct step step = {descends, {.first = path->selector_count}};

    if (take(p, "[")) {
        do {
            if (!take_selector(p)) return false;
        } while (take_token(p, ","));
        if (!take(p, "]")) return refuse(p, "expected ']'");
    } else if (!take_bare_name(p)) {
        return false;
    }
    step.selectors.count = path->selector_count - step.selectors.first;
    path->steps = mem_grow(path->steps, path->step_count, &path->step_cap, sizeof *path->steps);
    path->steps[path->step_count++] = step;
    return true;
}

static bool take_steps(struct parser *p)
{
    while (next_is_one_of(p, ".[")) {
        bool descends = take(p, "..");
        if (!descends) (void)take(p, ".");
        if (!take_step(p, descends)) return false;
    }
    return true;
}

/* ---- Filters ---- */

static void add_test(struct doc_path *path, struct test t)
{
    path->tests = mem_grow(path->tests, path->test_count, &path->test_cap, sizeof *path->tests);
    path->tests[path->test_count++] = t;
}

static bool take_literal(struct parser *p)
{
    struct buf *texts = &p->path->texts;
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    size_t len = 0;
    u32 depth;

    if (next_is_one_of(p, "\"'")) {
        buf_append_u8(texts, '"');
        bool is_good = take_quoted(p);
        buf_append_u8(texts, '"');
        return is_good;
    }
    if (next_is_one_of(p, "[{"))
        len = doc_length(p->text);
    else
        while (len < p->text.len && !strchr("()<>=!&| \t\r\n", p->text.at[len])) len++;
    if (doc_parse(str_from(p->text.at, len), &meter, texts, &depth, &problem))
        return refuse(p, "expected '@', '$' or a literal");
    advance(p, len);
    return true;
}

static bool take_operand(struct parser *p, struct operand *out)
{
    size_t texts = p->path->texts.len;
    u32 steps = p->path->step_count;

    out->kind = take_token(p, "@") ? OPERAND_CURRENT
                : take(p, "$")     ? OPERAND_ROOT
                                   : OPERAND_LITERAL;
    if (!(out->kind == OPERAND_LITERAL ? take_literal(p) : take_steps(p))) return false;
    out->of = out->kind == OPERAND_LITERAL ? texts_since(p, texts)
                                           : (struct slice_of){steps, p->path->step_count - steps};
    return true;
}

struct doc_regex *path_regex_of(str value, struct doc_meter *m)
{
    struct buf pattern = {0};

    if (doc_type_of(value) != DOC_STRING) return NULL;
    doc_unescape(doc_inside(value), &pattern);
    struct doc_regex *regex = doc_regex_new(buf_str(&pattern), m);
    buf_done(&pattern);
    return regex;
}

static bool take_test(struct parser *p)
{
    static const char *const signs[] = {
        [TEST_EQUAL] = "==",   [TEST_NOT_EQUAL] = "!=", [TEST_LESS_OR_EQUAL] = "<=",
        [TEST_MATCHES] = "=~", [TEST_LESS] = "<",       [TEST_GREATER_OR_EQUAL] = ">=",
        [TEST_GREATER] = ">"};
    struct test t = {.kind = TEST_EXISTS};

    if (!take_operand(p, &t.left)) return false;
    for (u32 kind = TEST_EQUAL; kind < ARRAY_LEN(signs) && t.kind == TEST_EXISTS; kind++)
        if (take_token(p, signs[kind])) t.kind = kind;
    if (t.kind != TEST_EXISTS && !take_operand(p, &t.right)) return false;
    if (t.kind == TEST_MATCHES && t.right.kind == OPERAND_LITERAL) {
        if (++p->patterns > PATTERNS_MAX) return refuse(p, "too many regular expressions");
        t.regex = path_regex_of(path_text(p->path, t.right.of), NULL);
        if (!t.regex) return refuse(p, "invalid or unsupported regular expression");
    }
    add_test(p->path, t);
    return true;
}

#define OPEN_BRACKET (-1) /* among the operators, which bind the more the greater they are */

struct operators {
    i32 at[FILTER_DEPTH_MAX];
    u32 count;
};

static bool push(struct parser *p, struct operators *waiting, i32 kind)
{
    if (waiting->count == FILTER_DEPTH_MAX) return refuse(p, "the filter is nested too deeply");
    waiting->at[waiting->count++] = kind;
    return true;
}

static void emit_down_to(struct parser *p, struct operators *waiting, i32 weakest)
{
    while (waiting->count && waiting->at[waiting->count - 1] >= weakest)
        add_test(p->path, (struct test){.kind = (enum test_kind)waiting->at[--waiting->count]});
}

/* Dijkstra's shunting yard. */
static bool take_filter(struct parser *p)
{
    struct operators waiting = {0};

    for (;;) {
        for (bool negates; (negates = take_token(p, "!")) || take(p, "(");)
            if (!push(p, &waiting, negates ? TEST_NOT : OPEN_BRACKET)) return false;
        if (!take_test(p)) return false;
        while (take_token(p, ")")) {
            emit_down_to(p, &waiting, TEST_OR);
            if (!waiting.count--) return refuse(p, "unexpected ')'");
        }
        bool is_and = take(p, "&&");
        if (!is_and && !take(p, "||")) break;
        emit_down_to(p, &waiting, is_and ? TEST_AND : TEST_OR);
        if (!push(p, &waiting, is_and ? TEST_AND : TEST_OR)) return false;
    }
    emit_down_to(p, &waiting, TEST_OR);
    if (waiting.count) return refuse(p, "expected ')'");
    return !p->text.len || refuse(p, "expected an operator or the end of the filter");
}

static bool take_filters(struct parser *p)
{
    struct doc_path *path = p->path;

    p->in_filter = true;
    for (u32 i = 0, count = path->selector_count; i < count; i++) {
        struct slice_of source = path->selectors[i].of;
        u32 first = path->test_count;
        if (path->selectors[i].kind != SELECT_FILTER) continue;
        p->text = str_from(p->whole.at + source.first, source.count);
        if (!take_filter(p)) return false;
        path->selectors[i].of = (struct slice_of){first, path->test_count - first};
    }
    return true;
}

/* ---- The whole path ---- */

bool doc_path_is_legacy(str text)
{
    if (!text.len || text.at[0] != '$') return true;
    return text.len > 1 && text.at[1] != '.' && text.at[1] != '[';
}

static bool take_path(struct parser *p)
{
    if (p->text.len > DOC_PATH_BYTES_MAX) return refuse(p, "the path is too long");
    if (str_equal(p->text, STR("."))) return true;
    if (!doc_path_is_legacy(p->text))
        advance(p, 1);
    else if (!next_is_one_of(p, ".[") && !take_step(p, false))
        return false;
    if (!take_steps(p)) return false;
    p->path->length = p->path->step_count;
    return p->text.len ? refuse(p, "expected '.' or '['") : take_filters(p);
}

struct doc_path *doc_path_new(str text, struct doc_problem *problem)
{
    if (!text.len) text = STR("");
    struct parser p = {.path = mem_zalloc(sizeof *p.path), .whole = text, .text = text};

    if (take_path(&p)) return p.path;
    *problem = (struct doc_problem){p.problem, (size_t)(p.text.at - text.at)};
    doc_path_free(p.path);
    return NULL;
}

void doc_path_free(struct doc_path *p)
{
    if (!p) return;
    for (u32 i = 0; i < p->test_count; i++) doc_regex_free(p->tests[i].regex);
    mem_free(p->steps);
    mem_free(p->selectors);
    mem_free(p->tests);
    buf_done(&p->texts);
    mem_free(p);
}

bool doc_path_is_root(const struct doc_path *p) { return p->length == 0; }

static const struct selector *only_selector(const struct doc_path *p, const struct step *s)
{
    return !s->descends && s->selectors.count == 1 ? &p->selectors[s->selectors.first] : NULL;
}

bool doc_path_is_static(const struct doc_path *p)
{
    for (u32 i = 0; i < p->length; i++) {
        const struct selector *s = only_selector(p, &p->steps[i]);
        if (!s || s->kind > SELECT_INDEX) return false;
    }
    return true;
}

bool doc_path_last_name(const struct doc_path *p, str *name)
{
    const struct selector *s = p->length ? only_selector(p, &p->steps[p->length - 1]) : NULL;

    if (!s || s->kind != SELECT_NAME) return false;
    *name = path_text(p, s->of);
    return true;
}
