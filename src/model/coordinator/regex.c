/* See regex.h. The parser emits a program for a nondeterministic automaton. Jumps are relative, so a
 * piece of the program can be moved and copied. The matcher follows all paths at once. */
#include "model/coordinator/regex.h"

#include "base/buf.h"

#define STEPS_MAX  8192
#define DEPTH_MAX  64
#define REPEAT_MAX 1000
#define NO_LIMIT   UINT32_MAX
#define NO_ATOM    UINT32_MAX

typedef unsigned __int128 charset; /* a bit for each ASCII character */

enum op {
    OP_CHARS,
    OP_FORK, /* both to the next step and by `jump` */
    OP_JUMP,
    OP_LEAVE_GROUP, /* becomes OP_JUMP when the group ends */
    OP_AT_BEGIN,
    OP_AT_END,
    OP_AT_BOUNDARY,
    OP_NOT_AT_BOUNDARY,
};

struct step {
    charset chars;
    i32 jump;
    u8 op;
};

struct topic_regex {
    struct step *steps;
    u32 count, cap;
    u32 *seen, *stack, *threads; /* the matcher's, each of count + 1 */
    u64 visits;
};

struct level {
    u32 begin, branch; /* the first steps of the group and of its last alternative */
    bool ignored_case; /* before the group */
};

struct parser {
    struct topic_regex *re;
    struct reader in;
    struct level levels[DEPTH_MAX];
    u32 depth;
    u32 atom; /* the first step of what a repetition would repeat */
    bool ignores_case;
    const char *problem;
};

static void refuse(struct parser *p, const char *problem)
{
    if (!p->problem) p->problem = problem;
}

static bool accept(struct parser *p, const char *text)
{
    str word = str_of(text);

    if (!str_begins(str_from(p->in.at, reader_left(&p->in)), word)) return false;
    p->in.at += word.len;
    return true;
}

static int peek(const struct parser *p) { return reader_left(&p->in) ? *p->in.at : -1; }

/* ---- Sets of characters ---- */

static charset span_of(u32 first, u32 last)
{
    charset set = 0;

    for (u32 c = first; c <= last && c < 128; c++) set |= (charset)1 << c;
    return set;
}

static charset spans_of(const char *pairs)
{
    charset set = 0;

    for (; *pairs; pairs += 2) set |= span_of((u8)pairs[0], (u8)pairs[1]);
    return set;
}

#define WORD_SPANS "09AZ__az"

static bool has(charset set, int c) { return c >= 0 && c < 128 && set >> c & 1; }

static charset folded(const struct parser *p, charset set)
{
    if (!p->ignores_case) return set;
    return set | (set & spans_of("AZ")) << 32 | (set & spans_of("az")) >> 32;
}

/* \d, [:alpha:] and their kin. */
static bool named_class(struct parser *p, bool in_brackets, charset *out)
{
    static const struct {
        const char *name, *negated, *spans;
    } classes[] = {
        {"\\d", "\\D", "09"},
        {"\\w", "\\W", WORD_SPANS},
        {"\\s", "\\S", "\t\n\f\r  "},
        {"[:alnum:]", "[:^alnum:]", "09AZaz"},
        {"[:alpha:]", "[:^alpha:]", "AZaz"},
        {"[:ascii:]", "[:^ascii:]", "\x01\x7f"},
        {"[:blank:]", "[:^blank:]", "\t\t  "},
        {"[:cntrl:]", "[:^cntrl:]", "\x01\x1f\x7f\x7f"},
        {"[:digit:]", "[:^digit:]", "09"},
        {"[:graph:]", "[:^graph:]", "!~"},
        {"[:lower:]", "[:^lower:]", "az"},
        {"[:print:]", "[:^print:]", " ~"},
        {"[:punct:]", "[:^punct:]", "!/:@[`{~"},
        {"[:space:]", "[:^space:]", "\t\r  "},
        {"[:upper:]", "[:^upper:]", "AZ"},
        {"[:word:]", "[:^word:]", WORD_SPANS},
        {"[:xdigit:]", "[:^xdigit:]", "09AFaf"},
    };

    if (peek(p) != '\\' && !(in_brackets && peek(p) == '[')) return false;
    for (u32 i = 0; i < ARRAY_LEN(classes); i++) {
        bool is_negated = accept(p, classes[i].negated);
        if (!is_negated && !accept(p, classes[i].name)) continue;
        *out = folded(p, spans_of(classes[i].spans));
        if (is_negated) *out = ~*out;
        return true;
    }
    return false;
}

static u32 hex_digit(struct parser *p)
{
    u32 c = reader_u8(&p->in);

    if (!has(spans_of("09AFaf"), (int)c)) refuse(p, "\\x needs two hexadecimal digits");
    return c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10;
}

/* One character, which may be escaped. */
static u32 literal(struct parser *p)
{
    static const char letters[] = "afnrtv", controls[] = "\a\f\n\r\t\v";
    u32 c = reader_u8(&p->in);

    if (c != '\\') return c;
    c = reader_u8(&p->in);
    const char *letter = memchr(letters, (int)c, sizeof letters - 1);
    if (letter) return (u8)controls[letter - letters];
    if (c == 'x') {
        u32 high = hex_digit(p);
        return (high * 16 + hex_digit(p)) & 0xff;
    }
    if (p->in.bad || has(spans_of("09AZaz"), (int)c)) refuse(p, "an escape is not supported");
    return c;
}

static charset bracket_class(struct parser *p)
{
    bool is_negated = accept(p, "^");
    charset set = 0, named;

    do {
        if (peek(p) < 0) refuse(p, "a ] is missing");
        if (named_class(p, true, &named)) {
            set |= named;
            continue;
        }
        u32 first = literal(p), last = first;
        if (reader_left(&p->in) >= 2 && p->in.at[1] != ']' && accept(p, "-")) last = literal(p);
        if (last < first) refuse(p, "a range of characters is reversed");
        set |= folded(p, span_of(first, last));
    } while (!p->problem && !accept(p, "]"));
    return is_negated ? ~set : set;
}

/* ---- The program ---- */

static void insert(struct parser *p, u32 at, struct step step)
{
    struct topic_regex *re = p->re;

    if (re->count == STEPS_MAX) refuse(p, "it is too complex");
    if (p->problem) return;
    re->steps = mem_insert(re->steps, at, &re->count, &re->cap, sizeof step);
    re->steps[at] = step;
}

static void emit(struct parser *p, struct step step) { insert(p, p->re->count, step); }

static void emit_atom(struct parser *p, enum op op, charset chars)
{
    p->atom = p->re->count;
    emit(p, (struct step){.op = (u8)op, .chars = chars});
}

static void emit_literal(struct parser *p, u32 c)
{
    emit_atom(p, OP_CHARS, folded(p, span_of(c, c)));
}

static void repeat(struct parser *p, u32 least, u32 most)
{
    if (p->atom == NO_ATOM) refuse(p, "a repetition has nothing to repeat");
    if (least > most || least > REPEAT_MAX || (most != NO_LIMIT && most > REPEAT_MAX))
        refuse(p, "a repetition has an invalid count");
    if (p->problem) return;
    u32 len = p->re->count - p->atom, copies = most == NO_LIMIT ? least + 1 : most;
    struct step *atom = len ? mem_copy_of(p->re->steps + p->atom, len * sizeof *atom) : NULL;

    p->re->count = p->atom;
    for (u32 copy = 0; copy < copies && !p->problem; copy++) {
        bool loops = copy == least && most == NO_LIMIT;
        if (copy >= least) emit(p, (struct step){.op = OP_FORK, .jump = (i32)len + 1 + loops});
        for (u32 i = 0; i < len; i++) emit(p, atom[i]);
        if (loops) emit(p, (struct step){.op = OP_JUMP, .jump = -(i32)len - 1});
    }
    mem_free(atom);
    accept(p, "?"); /* laziness does not change whether a whole name matches */
    p->atom = NO_ATOM;
}

static bool number(struct parser *p, u32 *out)
{
    const u8 *first = p->in.at;

    for (*out = 0; peek(p) >= '0' && peek(p) <= '9'; p->in.at++)
        if (*out <= REPEAT_MAX) *out = *out * 10 + (u32)(peek(p) - '0');
    return p->in.at > first;
}

/* After a {, which is an ordinary character unless a count follows. */
static void counted(struct parser *p)
{
    struct reader before = p->in;
    u32 least, most;
    bool has_least = number(p, &least);

    most = least;
    if (accept(p, ",") && !number(p, &most)) most = NO_LIMIT;
    if (has_least && accept(p, "}")) {
        repeat(p, least, most);
        return;
    }
    p->in = before;
    emit_literal(p, '{');
}

/* After "(?". False: the flags hold for the rest of the enclosing group, and no group begins. */
static bool group_options(struct parser *p)
{
    bool sets = true;

    if (accept(p, "P<") || accept(p, "<")) {
        const u8 *name = p->in.at;
        while (has(spans_of(WORD_SPANS), peek(p))) p->in.at++;
        if (p->in.at == name || !accept(p, ">")) refuse(p, "a group has an invalid name");
        return true;
    }
    for (;;) {
        u8 c = reader_u8(&p->in);
        if (c == 'i')
            p->ignores_case = sets;
        else if (c == '-' && sets)
            sets = false;
        else if (c != 's' && c != 'm' && c != 'U') { /* these three change nothing for a name */
            if (c != ':' && c != ')') refuse(p, "a kind of group is not supported");
            return c == ':';
        }
    }
}

static void open_group(struct parser *p)
{
    struct level level = {p->re->count, p->re->count, p->ignores_case};

    p->atom = NO_ATOM;
    if (accept(p, "?") && !group_options(p)) return;
    if (p->depth + 1 == DEPTH_MAX)
        refuse(p, "its groups are nested too deeply");
    else
        p->levels[++p->depth] = level;
}

static void next_branch(struct parser *p)
{
    struct level *level = &p->levels[p->depth];
    u32 len = p->re->count - level->branch;

    insert(p, level->branch, (struct step){.op = OP_FORK, .jump = (i32)len + 2});
    emit(p, (struct step){.op = OP_LEAVE_GROUP});
    level->branch = p->re->count;
    p->atom = NO_ATOM;
}

static void end_branches(struct parser *p)
{
    const struct level *level = &p->levels[p->depth];
    struct topic_regex *re = p->re;

    for (u32 i = level->begin; i < re->count; i++)
        if (re->steps[i].op == OP_LEAVE_GROUP)
            re->steps[i] = (struct step){.op = OP_JUMP, .jump = (i32)(re->count - i)};
    p->atom = level->begin;
    p->ignores_case = level->ignored_case;
}

static void close_group(struct parser *p)
{
    end_branches(p);
    if (p->depth)
        p->depth--;
    else
        refuse(p, "a ) closes no group");
}

static void quoted(struct parser *p)
{
    while (peek(p) >= 0 && !accept(p, "\\E")) emit_literal(p, reader_u8(&p->in));
}

static void parse_next(struct parser *p)
{
    charset named;

    /* clang-format off */
    if (accept(p, "(")) open_group(p);
    else if (accept(p, ")")) close_group(p);
    else if (accept(p, "|")) next_branch(p);
    else if (accept(p, "*")) repeat(p, 0, NO_LIMIT);
    else if (accept(p, "+")) repeat(p, 1, NO_LIMIT);
    else if (accept(p, "?")) repeat(p, 0, 1);
    else if (accept(p, "{")) counted(p);
    else if (accept(p, ".")) emit_atom(p, OP_CHARS, ~(charset)0);
    else if (accept(p, "[")) emit_atom(p, OP_CHARS, bracket_class(p));
    else if (accept(p, "^") || accept(p, "\\A")) emit_atom(p, OP_AT_BEGIN, 0);
    else if (accept(p, "$") || accept(p, "\\z")) emit_atom(p, OP_AT_END, 0);
    else if (accept(p, "\\b")) emit_atom(p, OP_AT_BOUNDARY, spans_of(WORD_SPANS));
    else if (accept(p, "\\B")) emit_atom(p, OP_NOT_AT_BOUNDARY, spans_of(WORD_SPANS));
    else if (accept(p, "\\Q")) quoted(p);
    else if (named_class(p, false, &named)) emit_atom(p, OP_CHARS, named);
    else emit_literal(p, literal(p));
    /* clang-format on */
}

struct topic_regex *topic_regex_new(str pattern, const char **problem)
{
    struct topic_regex *re = mem_zalloc(sizeof *re);
    struct parser p = {.re = re, .in = reader_of(pattern), .atom = NO_ATOM};

    if (pattern.len > TOPIC_REGEX_BYTES_MAX) refuse(&p, "it is longer than 4096 bytes");
    while (!p.problem && reader_left(&p.in)) parse_next(&p);
    if (p.depth) refuse(&p, "a ) is missing");
    end_branches(&p);
    if (p.problem) {
        *problem = p.problem;
        topic_regex_free(re);
        return NULL;
    }
    re->seen = mem_zalloc_array(re->count + 1, sizeof(u32));
    re->stack = mem_zalloc_array(re->count + 1, sizeof(u32));
    re->threads = mem_zalloc_array(re->count + 1, sizeof(u32));
    return re;
}

void topic_regex_free(struct topic_regex *re)
{
    if (!re) return;
    mem_free(re->steps);
    mem_free(re->seen);
    mem_free(re->stack);
    mem_free(re->threads);
    mem_free(re);
}

/* ---- Matching ---- */

struct position { /* between two characters; -1 beyond the ends */
    int before, after;
    u32 mark; /* in `seen`: the step was reached at this position */
    u32 depth;
};

static void reach(struct topic_regex *re, struct position *at, u32 step)
{
    if (re->seen[step] == at->mark) return;
    re->seen[step] = at->mark;
    re->stack[at->depth++] = step;
}

static bool passes(const struct step *s, const struct position *at)
{
    switch (s->op) {
    case OP_FORK: return true;
    case OP_AT_BEGIN: return at->before < 0;
    case OP_AT_END: return at->after < 0;
    case OP_AT_BOUNDARY: return has(s->chars, at->before) != has(s->chars, at->after);
    case OP_NOT_AT_BOUNDARY: return has(s->chars, at->before) == has(s->chars, at->after);
    default: return false;
    }
}

/* Takes the threads over the next character. Returns how many survive. */
static u32 advance(struct topic_regex *re, struct position *at, u32 threads)
{
    u32 survivors = 0;

    for (u32 i = 0; i < threads; i++) reach(re, at, re->threads[i]);
    while (at->depth) {
        u32 index = re->stack[--at->depth];
        re->visits++;
        if (index == re->count) continue;
        const struct step *s = &re->steps[index];
        if (s->op == OP_CHARS && has(s->chars, at->after)) re->threads[survivors++] = index + 1;
        if (s->op == OP_FORK || s->op == OP_JUMP) reach(re, at, index + (u32)s->jump);
        if (passes(s, at)) reach(re, at, index + 1);
    }
    return survivors;
}

bool topic_regex_matches(struct topic_regex *re, str name)
{
    u32 threads = 1;

    memset(re->seen, 0, (re->count + 1) * sizeof *re->seen);
    re->visits += re->count / 16; /* the cost of the memset */
    re->threads[0] = 0;
    for (u32 i = 0; i <= name.len && threads; i++) {
        struct position at = {i ? name.at[i - 1] : -1, i < name.len ? name.at[i] : -1, i + 1, 0};
        threads = advance(re, &at, threads);
    }
    return re->seen[re->count] == name.len + 1;
}

u64 topic_regex_work(const struct topic_regex *re) { return re ? re->count + re->visits : 0; }
