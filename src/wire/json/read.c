#include "wire/json/json.h"

#include "base/hex.h"
#include "base/mem.h"
#include "wire/json/unicode.h"

#define BYTES_MAX (1u << 30) /* items are counted in 32 bits */

struct parser {
    struct json *j;
    const u8 *at, *end;
    u32 open; /* the innermost array or object; until it ends, its `after` is the next outer one */
    u32 depth, depth_max;
    bool is_unicode;
    const char *problem;
};

/* False, so that a caller can return what it says. */
static bool refuse(struct parser *p, const char *problem)
{
    if (!p->problem) p->problem = problem;
    return false;
}

static void skip_space(struct parser *p)
{
    while (p->at < p->end && (*p->at == ' ' || *p->at == '\n' || *p->at == '\r' || *p->at == '\t'))
        p->at++;
}

static bool take(struct parser *p, u8 c)
{
    skip_space(p);
    if (p->at == p->end || *p->at != c) return false;
    p->at++;
    return true;
}

static struct json_item *add(struct parser *p, enum json_type type)
{
    struct json *j = p->j;

    j->items = mem_grow(j->items, j->count, &j->cap, sizeof *j->items);
    struct json_item *item = &j->items[j->count++];
    *item = (struct json_item){.type = type, .after = j->count, .at = j->text.len};
    return item;
}

/* Code points below 256 are bytes: the writer's form of them. Others become UTF-8. */
static void put_code(struct buf *out, u32 c, bool is_unicode)
{
    if (c < (is_unicode ? 0x80 : 0x100)) {
        buf_append_u8(out, (u8)c);
        return;
    }
    if (c < 0x800) {
        buf_append_u8(out, (u8)(0xc0 | c >> 6));
    } else if (c >= 0x10000) {
        buf_append_u8(out, (u8)(0xf0 | c >> 18));
        buf_append_u8(out, (u8)(0x80 | (c >> 12 & 0x3f)));
        buf_append_u8(out, (u8)(0x80 | (c >> 6 & 0x3f)));
    } else {
        buf_append_u8(out, (u8)(0xe0 | c >> 12));
        buf_append_u8(out, (u8)(0x80 | (c >> 6 & 0x3f)));
    }
    buf_append_u8(out, (u8)(0x80 | (c & 0x3f)));
}

/* Joins a high surrogate with the low surrogate that follows it. */
static bool parse_surrogate_pair(struct parser *p, u32 *code)
{
    u8 low[2];

    if (p->end - p->at < 6 || p->at[0] != '\\' || p->at[1] != 'u') return false;
    if (!hex_read(str_from(p->at + 2, 4), low, 2) || low[0] >> 2 != 0xdc >> 2) return false;
    p->at += 6;
    *code = 0x10000 + ((*code & 0x3ff) << 10 | (low[0] & 3u) << 8 | low[1]);
    return true;
}

static bool parse_escape(struct parser *p, struct buf *out)
{
    static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
    u32 code = 0;

    if (p->at == p->end) return false;
    u8 c = *p->at++;
    const char *plain = c ? strchr(from, c) : NULL;
    if (plain) {
        buf_append_u8(out, (u8)to[plain - from]);
        return true;
    }
    if (c != 'u' || p->end - p->at < 4) return false;
    for (u32 i = 0; i < 4; i++) {
        i32 digit = hex_digit(*p->at++);
        if (digit < 0) return false;
        code = code << 4 | (u32)digit;
    }
    if (p->is_unicode && code >> 10 == 0xd800 >> 10 && !parse_surrogate_pair(p, &code))
        return false;
    put_code(out, code, p->is_unicode);
    return true;
}

static bool parse_string(struct parser *p)
{
    struct buf *out = &p->j->text;
    u32 index = p->j->count;

    if (!take(p, '"')) return false;
    add(p, JSON_STRING);
    while (p->at < p->end) {
        u8 c = *p->at++;
        if (c == '"') {
            p->j->items[index].len = out->len - p->j->items[index].at;
            return true;
        }
        if (c < 0x20) return false;
        if (c != '\\')
            buf_append_u8(out, c);
        else if (!parse_escape(p, out))
            return false;
    }
    return false;
}

static bool parse_word(struct parser *p)
{
    static const struct {
        const char *word;
        enum json_type type;
    } words[] = {{"null", JSON_NULL}, {"true", JSON_TRUE}, {"false", JSON_FALSE}};
    const u8 *from = p->at;

    while (p->at < p->end && strchr("+-.0123456789Eeaflnrstu", *p->at) && *p->at) p->at++;
    str word = str_from(from, (size_t)(p->at - from));
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (!str_equal(word, str_of(words[i].word))) continue;
        add(p, words[i].type);
        return true;
    }
    if (word.len == 0 || !(word.at[0] == '-' || (word.at[0] >= '0' && word.at[0] <= '9')))
        return false;
    struct json_item *item = add(p, JSON_NUMBER);
    item->len = word.len;
    buf_append_str(&p->j->text, word);
    return true;
}

/* A value, or only its beginning if others are in it. */
static bool parse_value(struct parser *p)
{
    skip_space(p);
    if (p->at == p->end) return false;
    if (*p->at == '"') return parse_string(p);
    if (*p->at != '[' && *p->at != '{') return parse_word(p);
    if (p->depth == p->depth_max) return refuse(p, "arrays and objects are nested too deeply");
    add(p, *p->at++ == '[' ? JSON_ARRAY : JSON_OBJECT)->after = p->open;
    p->open = p->j->count - 1;
    p->depth++;
    return true;
}

/* The ends here, then what comes before the next value. False: no value follows. */
static bool next_value(struct parser *p)
{
    while (p->depth) {
        u32 index = p->open;
        bool is_object = p->j->items[index].type == JSON_OBJECT;
        bool is_empty = p->j->count == index + 1;
        if (take(p, is_object ? '}' : ']')) {
            p->open = p->j->items[index].after;
            p->j->items[index].after = p->j->count;
            p->depth--;
            continue;
        }
        if (!is_empty && !take(p, ','))
            return refuse(p, is_object ? "the object does not end" : "the array does not end");
        if (!is_object) return true;
        skip_space(p);
        return (parse_string(p) && take(p, ':')) || refuse(p, "expected a quoted name and a colon");
    }
    return false;
}

static err parse_text(struct json *j, str text, u32 depth_max, bool is_unicode)
{
    struct parser p = {.j = j,
                       .at = text.at,
                       .end = text.len ? text.at + text.len : text.at, /* `at` may be NULL */
                       .depth_max = depth_max,
                       .is_unicode = is_unicode};

    j->count = 0;
    j->problem = NULL;
    buf_clear(&j->text);
    if (text.len > BYTES_MAX) refuse(&p, "the text is too long");
    do {
        if (!p.problem && !parse_value(&p)) refuse(&p, "expected a value");
    } while (!p.problem && next_value(&p));
    skip_space(&p);
    if (p.at != p.end) refuse(&p, "text after the value");
    if (!p.problem) return OK;
    json_done(j);
    j->problem = p.problem;
    return ERR_MALFORMED;
}

err json_parse(struct json *j, str text) { return parse_text(j, text, JSON_DEPTH_MAX, false); }

err json_parse_unicode(struct json *j, str text, u32 depth_max)
{
    return parse_text(j, text, depth_max, true);
}

void json_done(struct json *j)
{
    mem_free(j->items);
    buf_done(&j->text);
    *j = (struct json){0};
}

u32 json_get(const struct json *j, u32 object, const char *name)
{
    if (object >= j->count || j->items[object].type != JSON_OBJECT) return 0;
    for (u32 i = json_each(j, object, 0); i; i = json_each(j, object, i))
        if (str_equal(json_name(j, i), str_of(name))) return i;
    return 0;
}

u32 json_each(const struct json *j, u32 parent, u32 item)
{
    if (parent >= j->count || j->items[parent].type < JSON_ARRAY) return 0;
    u32 next = item ? j->items[item].after : parent + 1;
    if (next >= j->items[parent].after) return 0;
    return next + (j->items[parent].type == JSON_OBJECT); /* names stand before their values */
}

str json_name(const struct json *j, u32 value) { return json_str(j, value - 1); }

u32 json_count(const struct json *j, u32 parent)
{
    u32 count = 0;

    for (u32 i = json_each(j, parent, 0); i; i = json_each(j, parent, i)) count++;
    return count;
}

str json_str(const struct json *j, u32 item)
{
    bool has_text = item < j->count && j->items[item].len &&
                    (j->items[item].type == JSON_STRING || j->items[item].type == JSON_NUMBER);

    if (!has_text) return str_from("", 0);
    return str_from(buf_bytes(&j->text) + j->items[item].at, j->items[item].len);
}

u64 json_u64(const struct json *j, u32 item)
{
    str text = json_str(j, item);
    u64 n = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.at[i] < '0' || text.at[i] > '9' || n > UINT64_MAX / 10 - 1) return i ? n : 0;
        n = 10 * n + (u64)(text.at[i] - '0');
    }
    return n;
}

bool json_true(const struct json *j, u32 item)
{
    return item < j->count && j->items[item].type == JSON_TRUE;
}

str json_get_str(const struct json *j, u32 object, const char *name)
{
    u32 item = json_get(j, object, name);
    return item ? json_str(j, item) : str_from("", 0);
}

u64 json_get_u64(const struct json *j, u32 object, const char *name)
{
    u32 item = json_get(j, object, name);
    return item ? json_u64(j, item) : 0;
}

bool json_get_true(const struct json *j, u32 object, const char *name)
{
    u32 item = json_get(j, object, name);
    return item && json_true(j, item);
}
