/* See regex.h. Jumps are relative, so the code of a sub-expression can be moved and copied. */
#include "model/document/regex.h"

#define CODE_MAX   2048             /* instructions */
#define WORK_MAX   (256 * CODE_MAX) /* of compiling: repetitions and alternatives copy code */
#define GROUPS_MAX 32               /* open at once */
#define REPEAT_ANY UINT32_MAX

enum opcode { OP_CLASS, OP_BEGIN, OP_END, OP_FORK, OP_JUMP };

struct instruction {
    u8 opcode;
    bool is_negated;
    i32 offset;       /* FORK continues both here and at the next instruction */
    u32 first, count; /* ranges of a class */
};

struct range {
    u32 low, high;
};

struct doc_regex {
    struct instruction *code; /* its end is the match */
    u32 count, cap;
    struct range *ranges;
    u32 range_count, range_cap;
    bool ignores_case;
};

struct compiler {
    struct doc_regex *r;
    str text;
    u32 groups[GROUPS_MAX], depth; /* where the code of each open group begins */
    u32 atom;                      /* where the code of the latest atom begins */
    u32 work;
    bool has_atom, is_bad;
    /* Of each open group: the JUMP that ends its latest alternative, plus 1. */
    u32 jumps[GROUPS_MAX];
};

static u32 take_character(str *text)
{
    u32 len = text->at[0] < 0x80 ? 1 : str_utf8(*text), code = text->at[0];

    if (len > 1) code &= 0x7fu >> len;
    for (u32 i = 1; i < len; i++) code = code << 6 | (text->at[i] & 0x3f);
    len += !len;
    *text = str_from(text->at + len, text->len - len);
    return code;
}

static bool take(struct compiler *c, const char *word)
{
    size_t len = strlen(word);

    if (!str_begins(c->text, str_of(word))) return false;
    c->text = str_from(c->text.at + len, c->text.len - len);
    return true;
}

static void insert(struct compiler *c, u32 at, struct instruction i)
{
    struct doc_regex *r = c->r;

    c->work += 16 + r->count - at;
    c->is_bad |= r->count >= CODE_MAX || c->work > WORK_MAX;
    r->code = mem_insert(r->code, at, &r->count, &r->cap, sizeof *r->code);
    r->code[at] = i;
}

static void emit(struct compiler *c, struct instruction i) { insert(c, c->r->count, i); }

/* ---- Classes ---- */

static void add_range(struct compiler *c, u32 low, u32 high)
{
    struct doc_regex *r = c->r;

    c->is_bad |= low > high || r->range_count >= CODE_MAX;
    r->ranges = mem_grow(r->ranges, r->range_count, &r->range_cap, sizeof *r->ranges);
    r->ranges[r->range_count++] = (struct range){low, high};
}

/* \d, \w, \s and their complements. False: the letter names none. */
static bool add_named_class(struct compiler *c, u32 letter)
{
    u32 lower = letter | 0x20, from = 0;
    const char *pairs = lower == 'd'   ? "09"
                        : lower == 'w' ? "09AZ__az"
                        : lower == 's' ? "\t\r  "
                                       : NULL;

    if (!pairs) return false;
    for (; *pairs; pairs += 2) {
        if (letter == lower)
            add_range(c, (u8)pairs[0], (u8)pairs[1]);
        else
            add_range(c, from, (u8)pairs[0] - 1u);
        from = (u8)pairs[1] + 1u;
    }
    if (letter != lower) add_range(c, from, UINT32_MAX);
    return true;
}

/* False: it was a named class, which is added. */
static bool take_literal(struct compiler *c, u32 *code)
{
    *code = take_character(&c->text);
    if (*code != '\\') return true;
    c->is_bad |= !c->text.len;
    if (c->text.len) *code = take_character(&c->text);
    if (add_named_class(c, *code)) return false;
    if (*code == 'n' || *code == 'r' || *code == 't')
        *code = *code == 'n' ? '\n' : *code == 'r' ? '\r' : '\t';
    else if (((*code | 0x20) >= 'a' && (*code | 0x20) <= 'z') || (*code >= '0' && *code <= '9'))
        c->is_bad = true; /* \b, \p and back references mean something elsewhere */
    return true;
}

static void take_brackets(struct compiler *c)
{
    do {
        u32 low, high;
        c->is_bad |= !c->text.len || str_begins(c->text, STR("[:"));
        if (c->is_bad || !take_literal(c, &low)) continue;
        high = low;
        if (c->text.len > 1 && c->text.at[1] != ']' && take(c, "-"))
            c->is_bad |= !take_literal(c, &high);
        add_range(c, low, high);
    } while (!c->is_bad && !take(c, "]"));
}

static void take_class(struct compiler *c)
{
    struct instruction i = {.opcode = OP_CLASS, .first = c->r->range_count};
    u32 code;

    if (take(c, ".")) {
        i.is_negated = true;
        add_range(c, '\n', '\n');
    } else if (take(c, "[")) {
        i.is_negated = take(c, "^");
        take_brackets(c);
    } else if (take_literal(c, &code)) {
        add_range(c, code, code);
    }
    i.count = c->r->range_count - i.first;
    emit(c, i);
}

/* ---- Repetition and groups ---- */

static void repeat(struct compiler *c, u32 least, u32 most)
{
    struct doc_regex *r = c->r;
    u32 len = r->count - c->atom, copies = most == REPEAT_ANY ? least + 1 : most;

    c->is_bad |= !c->has_atom || least > most || copies > CODE_MAX;
    if (c->is_bad || !len) return;
    struct instruction *atom = mem_copy_of(r->code + c->atom, len * sizeof *atom);
    r->count = c->atom;
    for (u32 n = 0; n < copies && !c->is_bad; n++) {
        bool loops = n >= least && most == REPEAT_ANY;
        if (n >= least)
            emit(c, (struct instruction){.opcode = OP_FORK, .offset = (i32)len + 1 + loops});
        for (u32 i = 0; i < len; i++) emit(c, atom[i]);
        if (loops) emit(c, (struct instruction){.opcode = OP_JUMP, .offset = -(i32)len - 1});
    }
    mem_free(atom);
    (void)take(c, "?"); /* a lazy repetition matches the same texts */
}

static u32 take_count(struct compiler *c, u32 absent)
{
    u32 count = 0, digits = 0;

    for (; c->text.len && c->text.at[0] >= '0' && c->text.at[0] <= '9' && digits < 6; digits++)
        count = count * 10 + take_character(&c->text) - '0';
    return digits ? count : absent;
}

static void take_bounds(struct compiler *c)
{
    u32 least = take_count(c, REPEAT_ANY);
    u32 most = take(c, ",") ? take_count(c, REPEAT_ANY) : least;

    c->is_bad |= least == REPEAT_ANY || !take(c, "}");
    repeat(c, least, most);
}

static void land_jump(struct compiler *c)
{
    u32 jump = c->jumps[c->depth - 1];

    if (jump) c->r->code[jump - 1].offset = (i32)(c->r->count - (jump - 1));
}

/* The alternatives so far become one; a FORK before them leads to the next. */
static void begin_alternative(struct compiler *c)
{
    u32 begin = c->groups[c->depth - 1];

    land_jump(c);
    insert(c, begin,
           (struct instruction){.opcode = OP_FORK, .offset = (i32)(c->r->count - begin) + 2});
    emit(c, (struct instruction){.opcode = OP_JUMP});
    c->jumps[c->depth - 1] = c->r->count;
    c->has_atom = false;
}

static void open_group(struct compiler *c)
{
    c->is_bad |= c->depth == GROUPS_MAX;
    if (c->is_bad) return;
    c->jumps[c->depth] = 0;
    c->groups[c->depth++] = c->r->count;
    c->has_atom = false;
}

static void close_group(struct compiler *c)
{
    land_jump(c);
    c->atom = c->groups[--c->depth];
    c->has_atom = true;
}

static void take_piece(struct compiler *c)
{
    if (take(c, "(?:") || take(c, "(")) {
        open_group(c);
    } else if (take(c, ")")) {
        close_group(c);
        c->is_bad |= c->depth == 0;
    } else if (take(c, "|")) {
        begin_alternative(c);
    } else if (take(c, "*")) {
        repeat(c, 0, REPEAT_ANY);
    } else if (take(c, "+")) {
        repeat(c, 1, REPEAT_ANY);
    } else if (take(c, "?")) {
        repeat(c, 0, 1);
    } else if (take(c, "{")) {
        take_bounds(c);
    } else {
        c->atom = c->r->count;
        c->has_atom = true;
        if (take(c, "^"))
            emit(c, (struct instruction){.opcode = OP_BEGIN});
        else if (take(c, "$"))
            emit(c, (struct instruction){.opcode = OP_END});
        else
            take_class(c);
    }
}

struct doc_regex *doc_regex_new(str pattern, struct doc_meter *m)
{
    struct compiler c = {.r = mem_zalloc(sizeof *c.r), .text = pattern};

    c.r->ignores_case = take(&c, "(?i)");
    open_group(&c);
    while (c.text.len && !c.is_bad) take_piece(&c);
    if (m) (void)doc_spend(m, c.work + 16 * pattern.len);
    if (!c.is_bad && c.depth == 1) {
        close_group(&c);
        return c.r;
    }
    doc_regex_free(c.r);
    return NULL;
}

void doc_regex_free(struct doc_regex *r)
{
    if (!r) return;
    mem_free(r->code);
    mem_free(r->ranges);
    mem_free(r);
}

/* ---- Matching ---- */

struct threads { /* the instructions that the text so far can reach */
    u16 at[CODE_MAX + 2];
    u8 has[CODE_MAX + 2];
    u32 count;
};

static void add_thread(struct threads *t, u32 at)
{
    if (t->has[at]) return;
    t->has[at] = true;
    t->at[t->count++] = (u16)at;
}

static bool class_has(const struct doc_regex *r, const struct instruction *i, u32 code)
{
    bool is_letter = (code | 0x20) >= 'a' && (code | 0x20) <= 'z';
    u32 twin = r->ignores_case && is_letter ? code ^ 0x20 : code;

    for (const struct range *x = r->ranges + i->first; x < r->ranges + i->first + i->count; x++)
        if ((code >= x->low && code <= x->high) || (twin >= x->low && twin <= x->high))
            return !i->is_negated;
    return i->is_negated;
}

bool doc_regex_finds(const struct doc_regex *r, str text, struct doc_meter *m)
{
    struct threads sets[2], *now = &sets[0], *next = &sets[1];

    memset(now->has, 0, r->count + 1);
    now->count = 0;
    for (bool is_first = true;; is_first = false) {
        bool is_last = !text.len;
        u32 code = is_last ? 0 : take_character(&text);
        memset(next->has, 0, r->count + 1);
        next->count = 0;
        add_thread(now, 0);
        for (u32 n = 0; n < now->count; n++) {
            u32 at = now->at[n];
            if (at == r->count) return true;
            const struct instruction *i = &r->code[at];
            if (i->opcode == OP_CLASS && class_has(r, i, code)) add_thread(next, at + 1);
            if (i->opcode >= OP_FORK) add_thread(now, (u32)((i32)at + i->offset));
            if (i->opcode == OP_FORK || (i->opcode == OP_BEGIN && is_first) ||
                (i->opcode == OP_END && is_last))
                add_thread(now, at + 1);
        }
        if (is_last || !doc_spend(m, 4 * (u64)now->count + r->range_count + r->count / 16))
            return false;
        struct threads *done = now;
        now = next;
        next = done;
    }
}
