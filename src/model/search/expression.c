/* See expression.h. The shunting yard turns an expression into postfix code. */
#include "model/search/expression.h"

#include "model/search/text.h"

#include <math.h>

#define STACK_MAX      128 /* waiting operators, and values */
#define OPERATIONS_MAX 4096

enum opcode { /* the binary operators come first, in the order in which their signs are tried */
              OP_OR,
              OP_AND,
              OP_EQUAL,
              OP_NOT_EQUAL,
              OP_LESS_OR_EQUAL,
              OP_GREATER_OR_EQUAL,
              OP_LESS,
              OP_GREATER,
              OP_ADD,
              OP_SUBTRACT,
              OP_MULTIPLY,
              OP_DIVIDE,
              OP_MODULO,
              OP_POWER,
              OP_NOT,
              OP_NEGATE,
              OP_BRACKET,
              OP_CALL,
              OP_COLUMN,
              OP_LITERAL,
};

static const struct {
    const char *sign;
    u8 binds;
} operators[] = {
    [OP_OR] = {"||", 1},        [OP_AND] = {"&&", 2},
    [OP_NOT] = {"!", 3},        [OP_EQUAL] = {"==", 4},
    [OP_NOT_EQUAL] = {"!=", 4}, [OP_LESS_OR_EQUAL] = {"<=", 4},
    [OP_LESS] = {"<", 4},       [OP_GREATER_OR_EQUAL] = {">=", 4},
    [OP_GREATER] = {">", 4},    [OP_ADD] = {"+", 5},
    [OP_SUBTRACT] = {"-", 5},   [OP_MULTIPLY] = {"*", 6},
    [OP_DIVIDE] = {"/", 6},     [OP_MODULO] = {"%", 6},
    [OP_NEGATE] = {"-", 7},     [OP_POWER] = {"^", 8},
    [OP_BRACKET] = {"(", 0},    [OP_CALL] = {"(", 0},
};

struct operation {
    enum opcode opcode;
    u32 number; /* of a column, or of a call's arguments */
    const struct search_function *function;
    struct search_value literal;
};

struct search_expression {
    struct operation *code;
    u32 count, cap;
    struct search_scratch strings;
};

struct parser {
    struct search_expression *e;
    const struct search_names *names;
    struct problem *error;
    str whole, text;
    struct operation waiting[STACK_MAX];
    u32 waiting_count, values;
};

/* ---- Parsing ---- */

static bool refuse(struct parser *p, const char *problem)
{
    return problem_set(p->error, "ERR Syntax error at offset %zu of the expression '%.*s': %s",
                       p->whole.len - p->text.len, SHOWN(p->whole), problem);
}

static str take_bytes(struct parser *p, size_t len)
{
    str taken = str_from(p->text.at, len);

    p->text = str_from(p->text.at + len, p->text.len - len);
    return taken;
}

static bool take(struct parser *p, const char *sign)
{
    while (p->text.len && p->text.at[0] <= ' ') (void)take_bytes(p, 1);
    if (!str_begins(p->text, str_of(sign))) return false;
    (void)take_bytes(p, strlen(sign));
    return true;
}

/* Up to `quote`, or with 0 up to the end of a name. A backslash escapes any character. */
static str take_text(struct parser *p, u8 quote)
{
    struct buf *text = &p->e->strings.text;

    buf_clear(text);
    while (p->text.len) {
        u8 c = p->text.at[0];
        if (c == '\\' && p->text.len > 1)
            (void)take_bytes(p, 1);
        else if (quote ? c == quote : !search_is_word_byte(c) && c != '.')
            break;
        buf_append_str(text, take_bytes(p, 1));
    }
    return search_scratch_copy(&p->e->strings, buf_str(text));
}

static bool emit(struct parser *p, struct operation o)
{
    struct search_expression *e = p->e;

    p->values += o.opcode >= OP_CALL;
    p->values -= o.opcode == OP_CALL ? o.number : o.opcode <= OP_POWER;
    if (p->values > STACK_MAX || e->count == OPERATIONS_MAX) return refuse(p, "it is too long");
    e->code = mem_grow(e->code, e->count, &e->cap, sizeof *e->code);
    e->code[e->count++] = o;
    return true;
}

static bool push(struct parser *p, struct operation o)
{
    if (p->waiting_count == STACK_MAX) return refuse(p, "it is nested too deeply");
    p->waiting[p->waiting_count++] = o;
    return true;
}

static bool emit_down_to(struct parser *p, u32 binds)
{
    while (p->waiting_count && operators[p->waiting[p->waiting_count - 1].opcode].binds >= binds)
        if (!emit(p, p->waiting[--p->waiting_count])) return false;
    return true;
}

static bool take_number(struct parser *p, struct search_value *out)
{
    const u8 *at = p->text.at;
    size_t len = 0;

    while (len < p->text.len &&
           (search_is_word_byte(at[len]) || at[len] == '.' ||
            ((at[len] == '-' || at[len] == '+') && (at[len - 1] | 0x20) == 'e')))
        len++;
    out->type = SEARCH_NUMBER;
    return search_parse_number(take_bytes(p, len), &out->number) || refuse(p, "invalid number");
}

static bool take_parameter(struct parser *p, struct search_value *out)
{
    str name = take_text(p, 0), value;

    if (!p->names->parameter) return refuse(p, "parameters are not allowed here");
    if (!p->names->parameter(p->names->context, name, &value)) return false;
    *out = search_string(search_scratch_borrow(&p->e->strings, value));
    return true;
}

/* *is_done false: it was the start of a call, and an operand follows. */
static bool take_named(struct parser *p, bool *is_done)
{
    str name = take_text(p, 0);
    struct operation o = {.opcode = OP_LITERAL};

    if (str_is_word(name, "inf")) o.literal = search_number(INFINITY);
    if (str_is_word(name, "inf") || str_is_word(name, "null")) return emit(p, o);
    if (!name.len || !take(p, "(")) return refuse(p, "expected a value; a field is written @name");
    o = (struct operation){OP_CALL, 1, .function = search_function_named(name)};
    if (!o.function) return problem_set(p->error, "ERR Unknown function name '%.*s'", SHOWN(name));
    *is_done = false;
    return push(p, o);
}

static bool take_operand(struct parser *p, bool *is_done)
{
    struct operation o = {.opcode = OP_LITERAL};

    *is_done = false;
    if (take(p, "(")) return push(p, (struct operation){.opcode = OP_BRACKET});
    if (take(p, "!")) return push(p, (struct operation){.opcode = OP_NOT});
    if (take(p, "-")) return push(p, (struct operation){.opcode = OP_NEGATE});
    if (take(p, "+")) return true;
    *is_done = true;
    u8 c = p->text.len ? p->text.at[0] : 0;
    if (take(p, "@")) {
        o.opcode = OP_COLUMN;
        return p->names->column(p->names->context, take_text(p, 0), &o.number) && emit(p, o);
    }
    if (take(p, "$")) return take_parameter(p, &o.literal) && emit(p, o);
    if (c == '.' || (c >= '0' && c <= '9')) return take_number(p, &o.literal) && emit(p, o);
    if (!take(p, "\"") && !take(p, "'")) return take_named(p, is_done);
    o.literal = search_string(take_text(p, c));
    return take(p, c == '"' ? "\"" : "'") ? emit(p, o) : refuse(p, "the string does not end");
}

static bool close_bracket(struct parser *p)
{
    if (!emit_down_to(p, 1)) return false;
    if (!p->waiting_count) return refuse(p, "unexpected ')'");
    struct operation o = p->waiting[--p->waiting_count];
    if (o.opcode != OP_CALL) return true;
    if (o.number < o.function->least || o.number > o.function->most)
        return problem_set(p->error, "ERR wrong number of arguments for the function '%s'",
                           o.function->name);
    return emit(p, o);
}

static bool take_operator(struct parser *p)
{
    if (take(p, ",")) {
        if (!emit_down_to(p, 1)) return false;
        struct operation *call = p->waiting_count ? &p->waiting[p->waiting_count - 1] : NULL;
        if (!call || call->opcode != OP_CALL) return refuse(p, "unexpected ','");
        call->number++;
        return true;
    }
    for (enum opcode op = OP_OR; op <= OP_POWER; op++)
        if (take(p, operators[op].sign))
            return emit_down_to(p, operators[op].binds + (op == OP_POWER ? 1u : 0)) &&
                   push(p, (struct operation){.opcode = op});
    return refuse(p, "expected an operator");
}

static bool parse(struct parser *p)
{
    for (;;) {
        for (bool is_done = false; !is_done;)
            if (!take_operand(p, &is_done)) return false;
        while (take(p, ")"))
            if (!close_bracket(p)) return false;
        if (!p->text.len) break;
        if (!take_operator(p)) return false;
    }
    if (p->e->strings.is_full) return refuse(p, "it is too long");
    return emit_down_to(p, 1) && (!p->waiting_count || refuse(p, "expected ')'"));
}

struct search_expression *search_expression_new(str text, const struct search_names *names,
                                                struct problem *error)
{
    if (!text.len) text = STR("");
    struct parser p = {
        .e = mem_zalloc(sizeof *p.e), .names = names, .error = error, .whole = text, .text = text};

    if (parse(&p)) return p.e;
    search_expression_free(p.e);
    return NULL;
}

void search_expression_free(struct search_expression *e)
{
    if (!e) return;
    search_scratch_done(&e->strings);
    mem_free(e->code);
    mem_free(e);
}

/* ---- Evaluation ---- */

str search_scratch_borrow(struct search_scratch *s, str bytes)
{
    s->bytes += bytes.len;
    s->is_full |= s->bytes > SEARCH_SCRATCH_MAX;
    return s->is_full || !bytes.len ? STR("") : bytes;
}

str search_scratch_copy(struct search_scratch *s, str bytes)
{
    if (!bytes.len || !search_scratch_borrow(s, bytes).len) return STR("");
    return str_from(memcpy(mem_arena_alloc(&s->arena, bytes.len), bytes.at, bytes.len), bytes.len);
}

void search_scratch_reset(struct search_scratch *s)
{
    if (s->bytes) mem_arena_reset(&s->arena);
    s->bytes = 0;
}

void search_scratch_done(struct search_scratch *s)
{
    mem_arena_done(&s->arena);
    buf_done(&s->text);
}

bool search_is_true(struct search_value v)
{
    if (v.type == SEARCH_NUMBER) return v.number != 0 && !isnan(v.number);
    return v.type != SEARCH_NULL && v.bytes.len > 0;
}

/* A string that is compared with a number counts as a number. */
static bool compare(enum opcode op, struct search_value a, struct search_value b)
{
    double x, y;

    if (a.type != b.type) {
        if (!search_value_to_number(a, &x) || !search_value_to_number(b, &y))
            return op == OP_NOT_EQUAL;
        a = search_number(x);
        b = search_number(y);
    }
    int order = search_value_compare(a, b);
    if (order == 0) return op == OP_EQUAL || op == OP_LESS_OR_EQUAL || op == OP_GREATER_OR_EQUAL;
    if (order < 0) return op == OP_NOT_EQUAL || op == OP_LESS_OR_EQUAL || op == OP_LESS;
    return op == OP_NOT_EQUAL || op == OP_GREATER_OR_EQUAL || op == OP_GREATER;
}

static struct search_value combine(enum opcode op, struct search_value a, struct search_value b)
{
    double x, y;

    if (op == OP_OR) return search_number(search_is_true(a) || search_is_true(b));
    if (op == OP_AND) return search_number(search_is_true(a) && search_is_true(b));
    if (op <= OP_GREATER) return search_number(compare(op, a, b));
    if (!search_value_to_number(a, &x) || !search_value_to_number(b, &y))
        return (struct search_value){0};
    switch (op) {
    case OP_ADD: return search_number(x + y);
    case OP_SUBTRACT: return search_number(x - y);
    case OP_MULTIPLY: return search_number(x * y);
    case OP_DIVIDE: return search_number(x / y);
    case OP_MODULO: return search_number(fmod(x, y));
    default: return search_number(pow(x, y));
    }
}

static u64 cost_of(const struct search_value *args, u32 count)
{
    u64 cost = 0;

    for (u32 i = 0; i < count; i++)
        cost += 32 + (args[i].type >= SEARCH_STRING ? 8 * args[i].bytes.len : 0);
    return cost;
}

struct search_value search_evaluate(const struct search_expression *e,
                                    const struct search_value *row, struct search_scratch *scratch,
                                    struct doc_meter *meter)
{
    struct search_value stack[STACK_MAX], *top = stack; /* after the last value */

    for (const struct operation *o = e->code; o < e->code + e->count; o++) {
        if (o->opcode >= OP_COLUMN) {
            *top++ = o->opcode == OP_COLUMN ? row[o->number] : o->literal;
            continue;
        }
        u32 count = o->opcode == OP_CALL ? o->number : o->opcode <= OP_POWER ? 2 : 1;
        assert(count && top - stack >= count);
        struct search_value *args = top - count;
        if (scratch->is_full || !doc_spend(meter, cost_of(args, count)))
            return (struct search_value){0};
        if (o->opcode == OP_CALL)
            *args = o->function->run(o->function, args, count, scratch);
        else if (o->opcode == OP_NOT)
            *args = search_number(!search_is_true(*args));
        else if (o->opcode == OP_NEGATE)
            *args = combine(OP_SUBTRACT, search_number(0), *args);
        else
            *args = combine(o->opcode, args[0], args[1]);
        top = args + 1;
    }
    assert(top == stack + 1);
    return stack[0];
}
