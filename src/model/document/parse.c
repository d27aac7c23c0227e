/* From JSON text to canonical text in one pass. The parser of wire/json would take 24 bytes of
 * memory for each value of a document, and it may change between releases; this one may not. */
#include "model/document/document.h"

#include "base/hex.h"

#include <stdlib.h>

#define FLOAT_COST    256 /* in bytes scanned */
#define MEMBERS_SMALL 8   /* up to here, names are compared pairwise */

struct member {
    const u8 *base; /* of the output; set before sorting */
    u32 at, name_len;
    u32 value_at, value_len; /* 0: a member with the same name comes earlier */
};

struct parser {
    str text; /* what is left */
    struct buf *out;
    struct doc_meter *meter;
    struct open_container {
        u8 closer;
        u32 first_member;
        size_t at;
    } open[DOC_DEPTH_MAX];
    u32 depth, depth_max;
    struct member *members; /* of all open objects */
    u32 member_count, member_cap;
    bool is_exact;
    const char *problem;
};

static void advance(str *text, size_t bytes)
{
    *text = str_from(text->at + bytes, text->len - bytes);
}

/* ---- Strings ---- */

static bool take_hex4(str *text, u32 *code)
{
    u8 bytes[2];

    if (text->len < 4 || !hex_read(str_from(text->at, 4), bytes, 2)) return false;
    advance(text, 4);
    *code = (u32)bytes[0] << 8 | bytes[1];
    return true;
}

static bool take_code_point(str *text, u32 *code)
{
    u32 low;

    if (!take_hex4(text, code)) return false;
    if (*code < 0xd800 || *code > 0xdfff) return true;
    if (*code > 0xdbff || !str_begins(*text, STR("\\u"))) return false;
    advance(text, 2);
    if (!take_hex4(text, &low) || low < 0xdc00 || low > 0xdfff) return false;
    *code = 0x10000 + ((*code & 0x3ff) << 10 | (low & 0x3ff));
    return true;
}

static str encode_utf8(u32 code, u8 out[4])
{
    static const u8 lead[] = {0, 0, 0xc0, 0xe0, 0xf0};
    u32 len = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;

    for (u32 i = len - 1; i; i--, code >>= 6) out[i] = (u8)(0x80 | (code & 0x3f));
    out[0] = (u8)(lead[len] | code);
    return str_from(out, len);
}

/* *text begins after the backslash. */
static const char *take_escape(str *text, u8 quote, struct buf *out)
{
    static const char names[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
    u8 encoded[4];
    u32 code;

    if (!text->len) return "expected the end of the string";
    u8 c = text->at[0];
    const char *named = c ? strchr(names, c) : NULL;
    advance(text, 1);
    if (named)
        code = (u8)bytes[named - names];
    else if (c == quote)
        code = c;
    else if (c != 'u' || !take_code_point(text, &code))
        return "invalid escape";
    doc_escape(encode_utf8(code, encoded), out);
    return NULL;
}

const char *doc_parse_string(str *text, u8 quote, struct buf *out)
{
    advance(text, 1);
    for (;;) {
        size_t plain = 0;
        for (u8 c; plain < text->len; plain++) {
            c = text->at[plain];
            if (c < ' ' || c >= 0x80 || c == '\\' || c == '"' || c == quote) break;
        }
        buf_append(out, text->at, plain);
        advance(text, plain);
        if (!text->len) return "expected the end of the string";
        u8 c = text->at[0];
        if (c < ' ') return "control character in a string";
        u32 len = c < 0x80 ? 1 : str_utf8(*text);
        if (!len) return "invalid UTF-8";
        str character = str_from(text->at, len);
        advance(text, len);
        if (c == quote) return NULL;
        if (c != '\\') {
            doc_escape(character, out);
            continue;
        }
        const char *problem = take_escape(text, quote, out);
        if (problem) return problem;
    }
}

/* ---- Equal member names ---- */

static str name_of(const struct member *m) { return str_from(m->base + m->at, m->name_len); }

static int by_position(const void *a, const void *b)
{
    const struct member *x = a, *y = b;

    return (x->at > y->at) - (x->at < y->at);
}

static int by_name(const void *a, const void *b)
{
    int order = str_compare(name_of(a), name_of(b));

    return order ? order : by_position(a, b);
}

static bool names_differ(const struct member *members, u32 count)
{
    for (u32 i = 1; i < count; i++)
        for (u32 j = 0; j < i; j++)
            if (str_equal(name_of(&members[i]), name_of(&members[j]))) return false;
    return true;
}

/* True: some names were equal. The members are sorted by name afterwards. */
static bool merge_equal_names(struct meter *m, struct member *members, u32 count)
{
    bool found = false;

    meter_sort(m, members, count, sizeof *members, by_name);
    for (u32 i = 1, first = 0; i < count; i++) {
        if (!str_equal(name_of(&members[i]), name_of(&members[first]))) {
            first = i;
            continue;
        }
        members[first].value_at = members[i].value_at;
        members[first].value_len = members[i].value_len;
        members[i].value_len = 0;
        found = true;
    }
    return found;
}

/* The object's members end the output; the closing brace is not written yet. */
static void drop_equal_names(struct parser *p, const struct open_container *object)
{
    u32 count = p->member_count - object->first_member;
    struct buf kept = {0};

    if (count < 2) return;
    struct member *members = p->members + object->first_member;
    const u8 *base = buf_bytes(p->out) + object->at;
    for (u32 i = 0; i < count; i++) {
        struct member *m = &members[i];
        u32 end = i + 1 < count ? members[i + 1].at - 1 : (u32)(p->out->len - object->at);
        m->base = base;
        m->value_at = m->at + m->name_len;
        m->value_len = end - m->value_at;
    }
    if (count <= MEMBERS_SMALL && names_differ(members, count)) return;
    (void)doc_spend(p->meter, 64 * (u64)count);
    if (!merge_equal_names(p->meter->work, members, count)) return;
    meter_sort(p->meter->work, members, count, sizeof *members, by_position);
    for (u32 i = 0; i < count; i++) {
        if (!members[i].value_len) continue;
        if (kept.len) buf_append_u8(&kept, ',');
        buf_append_str(&kept, name_of(&members[i]));
        buf_append(&kept, base + members[i].value_at, members[i].value_len);
    }
    buf_truncate(p->out, object->at + 1);
    buf_append_str(p->out, buf_str(&kept));
    (void)doc_spend(p->meter, kept.len);
    buf_done(&kept);
}

/* ---- Values ---- */

static void skip_space(struct parser *p)
{
    size_t i = 0;

    for (u8 c; i < p->text.len; i++) {
        c = p->text.at[i];
        if (c != ' ' && c != '\n' && c != '\r' && c != '\t') break;
    }
    advance(&p->text, i);
}

static bool comes_next(struct parser *p, u8 c)
{
    skip_space(p);
    return p->text.len && p->text.at[0] == c;
}

static bool copy_if_next(struct parser *p, u8 c)
{
    if (!comes_next(p, c)) return false;
    buf_append_u8(p->out, c);
    advance(&p->text, 1);
    return true;
}

static void take_string(struct parser *p)
{
    buf_append_u8(p->out, '"');
    p->problem = doc_parse_string(&p->text, '"', p->out);
    buf_append_u8(p->out, '"');
}

static void take_name(struct parser *p)
{
    size_t object_at = p->open[p->depth - 1].at, at = p->out->len;

    if (!comes_next(p, '"')) {
        p->problem = "expected a member name in quotes";
        return;
    }
    take_string(p);
    if (!p->problem && !copy_if_next(p, ':')) p->problem = "expected ':'";
    p->members = mem_grow(p->members, p->member_count, &p->member_cap, sizeof *p->members);
    p->members[p->member_count++] = (struct member){.at = (u32)(at - object_at),
                                                    .name_len = (u32)(p->out->len - at)};
}

static void open_container(struct parser *p, u8 opener)
{
    if (p->depth == DOC_DEPTH_MAX) {
        p->problem = "recursion limit exceeded";
        return;
    }
    p->open[p->depth++] = (struct open_container){opener == '[' ? ']' : '}', p->member_count,
                                                  p->out->len};
    if (p->depth > p->depth_max) p->depth_max = p->depth;
    (void)copy_if_next(p, opener);
}

static void take_scalar(struct parser *p)
{
    const str words[] = {STR("null"), STR("true"), STR("false")};
    size_t at = p->out->len;

    if (p->text.len && doc_is_number(p->text)) {
        p->problem = doc_parse_number(&p->text, p->is_exact, p->out);
        if (p->out->len - at > 15) (void)doc_spend(p->meter, FLOAT_COST);
        return;
    }
    for (u32 i = 0; i < ARRAY_LEN(words); i++) {
        if (!str_begins(p->text, words[i])) continue;
        buf_append_str(p->out, words[i]);
        advance(&p->text, words[i].len);
        return;
    }
    p->problem = "expected value";
}

/* A scalar, or the opening bracket of a container. */
static void take_value(struct parser *p)
{
    if (comes_next(p, '"'))
        take_string(p);
    else if (comes_next(p, '[') || comes_next(p, '{'))
        open_container(p, p->text.at[0]);
    else
        take_scalar(p);
}

/* Closes what ends here, and takes what precedes the next value. False: no value follows. */
static bool reach_next_value(struct parser *p)
{
    while (p->depth && !p->problem) {
        const struct open_container *c = &p->open[p->depth - 1];
        if (comes_next(p, c->closer)) {
            drop_equal_names(p, c);
            (void)copy_if_next(p, c->closer);
            p->member_count = c->first_member;
            p->depth--;
            continue;
        }
        if (p->out->len > c->at + 1 && !copy_if_next(p, ','))
            p->problem = c->closer == ']' ? "expected ',' or ']'" : "expected ',' or '}'";
        else if (c->closer == '}')
            take_name(p);
        return !p->problem;
    }
    return false;
}

static err parse(str text, bool is_exact, struct doc_meter *m, struct buf *out, u32 *depth,
                 struct doc_problem *problem)
{
    struct parser p; /* `open` is filled as it is used */
    size_t before = out->len, left = text.len;

    if (text.len > UINT32_MAX / 8) return ERR_TOO_BIG; /* offsets have 32 bits */
    p.text = text.len ? text : STR("");
    p.out = out;
    p.meter = m;
    p.is_exact = is_exact;
    p.depth = p.depth_max = p.member_count = p.member_cap = 0;
    p.members = NULL;
    p.problem = NULL;
    do {
        take_value(&p);
        (void)doc_spend(m, 8 + left - p.text.len);
        left = p.text.len;
    } while (!m->is_stopped && reach_next_value(&p));
    mem_free(p.members);
    skip_space(&p);
    if (!p.problem && p.text.len) p.problem = "expected the end of the text";
    if (!m->is_stopped && !p.problem) {
        *depth = p.depth_max;
        return OK;
    }
    buf_truncate(out, before);
    *problem = (struct doc_problem){p.problem, text.len - p.text.len};
    return m->is_stopped ? ERR_TOO_BIG : ERR_MALFORMED;
}

err doc_parse(str text, struct doc_meter *m, struct buf *out, u32 *depth,
              struct doc_problem *problem)
{
    return parse(text, false, m, out, depth, problem);
}

err doc_parse_exact(str text, struct doc_meter *m, struct buf *out, u32 *depth,
                    struct doc_problem *problem)
{
    return parse(text, true, m, out, depth, problem);
}
