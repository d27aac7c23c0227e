/* Reading canonical text. It is trusted to be well-formed, but nothing here reads past its end. */
#include "model/document/document.h"

#include "base/hex.h"

bool doc_meter_flush(struct doc_meter *m)
{
    u64 bytes = m->total - m->charged;

    m->charged = m->total;
    if (!m->is_stopped) m->is_stopped = m->total > m->limit || (m->charge && !m->charge(m, bytes));
    return !m->is_stopped;
}

enum doc_type doc_type_of(str value)
{
    switch (value.at[0]) {
    case 'n': return DOC_NULL;
    case 't':
    case 'f': return DOC_BOOLEAN;
    case '"': return DOC_STRING;
    case '[': return DOC_ARRAY;
    case '{': return DOC_OBJECT;
    default: break;
    }
    return memchr(value.at, '.', value.len) || memchr(value.at, 'e', value.len) ? DOC_FLOAT
                                                                                : DOC_INTEGER;
}

/* `at` is at the opening quote. */
static const u8 *skip_string(const u8 *at, const u8 *end)
{
    for (const u8 *first = ++at, *quote; (quote = memchr(at, '"', (size_t)(end - at)));) {
        const u8 *escapes = quote;
        while (escapes > first && escapes[-1] == '\\') escapes--;
        at = quote + 1;
        if ((quote - escapes) % 2 == 0) return at;
    }
    return end;
}

static const u8 *skip_value(const u8 *at, const u8 *end, struct meter *m)
{
    u32 depth = 0;

    while (at < end) {
        u8 c = *at;
        bool closes = c == ']' || c == '}';
        if (!depth && (closes || c == ',')) break;
        if (c == ',') meter_work(m, METER_STEP);
        at = c == '"' ? skip_string(at, end) : at + 1;
        depth += (u32)(c == '[' || c == '{') - closes;
        if (!depth && (closes || c == '"')) break;
    }
    return at;
}

size_t doc_length(str text)
{
    return (size_t)(skip_value(text.at, text.at + text.len, NULL) - text.at);
}

struct doc_items doc_items_metered(str container, struct meter *m)
{
    return (struct doc_items){container.at + 1, container.at + container.len,
                              container.at[0] == '{', m};
}

bool doc_next_item(struct doc_items *items, struct doc_item *out)
{
    const u8 *at = items->at, *end = items->end;

    if (at < end && *at == ',') at++;
    if (at >= end || *at == ']' || *at == '}') return false;
    *out = (struct doc_item){.begin = at, .name = STR("")};
    if (items->is_object) {
        at = skip_string(at, end);
        if (end - at < 2) return false;
        out->name = str_from(out->begin + 1, (size_t)(at++ - out->begin) - 2);
    }
    meter_work(items->meter, METER_STEP);
    items->at = skip_value(at, end, items->meter);
    out->value = str_from(at, (size_t)(items->at - at));
    return out->value.len > 0;
}

u64 doc_count_items(str container, struct meter *m)
{
    struct doc_items items = doc_items_metered(container, m);
    struct doc_item item;
    u64 count = 0;

    while (doc_next_item(&items, &item)) count++;
    return count;
}

/* ---- Strings ---- */

static const char escaped_bytes[] = "\"\\\b\f\n\r\t", escape_names[] = "\"\\bfnrt";

void doc_escape(str bytes, struct buf *out)
{
    for (size_t i = 0; i < bytes.len; i++) {
        u8 c = bytes.at[i];
        const char *named = c && c <= '\\' ? strchr(escaped_bytes, c) : NULL;
        if (named) {
            buf_append_u8(out, '\\');
            buf_append_u8(out, (u8)escape_names[named - escaped_bytes]);
        } else if (c < ' ') {
            buf_append_text(out, "\\u00");
            hex_append(out, &c, 1);
        } else {
            buf_append_u8(out, c);
        }
    }
}

void doc_put_string(str bytes, struct buf *out)
{
    buf_append_u8(out, '"');
    doc_escape(bytes, out);
    buf_append_u8(out, '"');
}

void doc_unescape(str canonical, struct buf *out)
{
    const u8 *at = canonical.at, *end = at + canonical.len;

    while (at < end) {
        const u8 *escape = memchr(at, '\\', (size_t)(end - at));
        buf_append(out, at, (size_t)((escape ? escape : end) - at));
        if (!escape || end - escape < 2) return;
        const char *named = strchr(escape_names, escape[1]);
        u8 c = named ? (u8)escaped_bytes[named - escape_names] : 0;
        if (!named && (end - escape < 6 || !hex_read(str_from(escape + 4, 2), &c, 1))) return;
        buf_append_u8(out, c);
        at = escape + (named ? 2 : 6);
    }
}

/* ---- Equality ---- */

static bool find_member(str object, str name, struct meter *m, str *value)
{
    struct doc_items items = doc_items_metered(object, m);
    struct doc_item item;

    while (doc_next_item(&items, &item)) {
        if (!str_equal(item.name, name)) continue;
        *value = item.value;
        return true;
    }
    return false;
}

struct comparison { /* of two containers with the same number of items */
    struct doc_items a, b;
    str whole_b;
};

/* The next pair to compare. False: the containers are done, or *differs. */
static bool next_pair(struct comparison *c, str *a, str *b, struct doc_meter *m, bool *differs)
{
    struct doc_item x, y;

    if (!doc_next_item(&c->a, &x) || !doc_next_item(&c->b, &y)) return false;
    *a = x.value;
    *b = y.value;
    if (str_equal(x.name, y.name)) return true;
    *differs = !doc_spend(m, c->whole_b.len) || !find_member(c->whole_b, x.name, m->work, b);
    return !*differs;
}

bool doc_equal(str a, str b, struct doc_meter *m)
{
    struct comparison open[DOC_DEPTH_MAX];
    u32 depth = 0;
    bool differs = false;

    do {
        if (!doc_spend(m, 8 + size_min(a.len, b.len))) return false;
        if (str_equal(a, b)) {
            /* the common case, also of containers */
        } else if (doc_is_number(a) && doc_is_number(b)) {
            if (doc_compare_numbers(a, b)) return false;
        } else if (!doc_is_container(a) || a.at[0] != b.at[0] || depth == DOC_DEPTH_MAX ||
                   !doc_spend(m, 2 * (a.len + b.len)) ||
                   doc_count_items(a, m->work) != doc_count_items(b, m->work)) {
            return false;
        } else {
            open[depth++] = (struct comparison){doc_items_metered(a, m->work),
                                                doc_items_metered(b, m->work), b};
        }
        while (depth && !next_pair(&open[depth - 1], &a, &b, m, &differs) && !differs) depth--;
    } while (depth && !differs);
    return !differs;
}

/* ---- Layout ---- */

static void start_line(const struct doc_layout *layout, u32 depth, size_t end_max, struct buf *out)
{
    buf_append_str(out, layout->newline);
    for (u32 i = 0; i < depth && out->len <= end_max; i++) buf_append_str(out, layout->indent);
}

err doc_print(str value, const struct doc_layout *layout, size_t bytes_max, struct meter *m,
              struct buf *out)
{
    const u8 *at = value.at, *end = at + value.len;
    size_t end_max = out->len + bytes_max;
    u32 depth = 0;

    while (at < end && out->len <= end_max) {
        u8 c = *at;
        bool opens = c == '[' || c == '{', is_empty = opens && at + 1 < end && at[1] == c + 2;
        const u8 *next = c == '"' ? skip_string(at, end) : at + 1 + is_empty;
        if (c == ']' || c == '}') start_line(layout, --depth, end_max, out);
        buf_append(out, at, (size_t)(next - at));
        if (opens && !is_empty) start_line(layout, ++depth, end_max, out);
        if (c == ',') start_line(layout, depth, end_max, out);
        if (c == ':') buf_append_str(out, layout->space);
        meter_work(m, METER_STEP);
        at = next;
    }
    return out->len <= end_max ? OK : ERR_TOO_BIG;
}
