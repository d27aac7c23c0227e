#include "wire/s3/xml.h"

#include "wire/s3/text.h"

#include <expat.h>

/* ---- Reading ---- */

struct parse {
    XML_Parser parser;
    struct mem_arena *arena;
    struct s3_element *open[S3_XML_DEPTH_MAX + 1]; /* open[0] is the root's parent */
    struct s3_element *closed; /* the sibling before the next element, or NULL */
    u32 depth, count;
    struct buf text;
    bool is_refused; /* expat may still call handlers */
};

static str copy(struct parse *p, str text)
{
    u8 *at = mem_arena_alloc(p->arena, text.len + 1);

    mem_copy(at, text.at, text.len);
    return str_from(at, text.len);
}

static void refuse(struct parse *p)
{
    p->is_refused = true;
    XML_StopParser(p->parser, XML_FALSE);
}

static void on_start(void *context, const char *name, const char **attributes)
{
    struct parse *p = context;

    (void)attributes;
    if (p->depth == S3_XML_DEPTH_MAX || ++p->count > S3_XML_ELEMENTS_MAX) refuse(p);
    if (p->is_refused) return;
    struct s3_element *e = mem_arena_alloc(p->arena, sizeof *e);
    *e = (struct s3_element){copy(p, str_of(name)), .text = STR("")};
    *(p->closed ? &p->closed->next : &p->open[p->depth]->children) = e;
    p->open[++p->depth] = e;
    p->closed = NULL;
    buf_clear(&p->text);
}

static void on_end(void *context, const char *name)
{
    struct parse *p = context;

    (void)name;
    if (p->is_refused) return;
    p->closed = p->open[p->depth--];
    if (!p->closed->children) p->closed->text = copy(p, buf_str(&p->text));
}

static void on_text(void *context, const char *text, int bytes)
{
    buf_append(&((struct parse *)context)->text, text, (size_t)bytes);
}

static void on_doctype(void *context, const char *name, const char *system, const char *public,
                       int has_subset)
{
    (void)name, (void)system, (void)public, (void)has_subset;
    refuse(context);
}

enum s3_error s3_xml_parse(str document, struct mem_arena *arena, const struct s3_element **root)
{
    if (document.len > S3_XML_BYTES_MAX) return S3_BAD_XML;
    struct s3_element top = {0};
    struct parse p = {XML_ParserCreate(NULL), arena, .open = {&top}};

    if (!p.parser) panic("expat is out of memory");
    XML_SetUserData(p.parser, &p);
    XML_SetElementHandler(p.parser, on_start, on_end);
    XML_SetCharacterDataHandler(p.parser, on_text);
    XML_SetStartDoctypeDeclHandler(p.parser, on_doctype);
    bool is_valid = XML_Parse(p.parser, (const char *)document.at, (int)document.len, XML_TRUE) ==
                    XML_STATUS_OK;
    XML_ParserFree(p.parser);
    buf_done(&p.text);
    if (!is_valid) return S3_BAD_XML;
    *root = top.children;
    return S3_OK;
}

const struct s3_element *s3_xml_child(const struct s3_element *parent, const char *name)
{
    const struct s3_element *e = parent->children;

    while (e && !str_equal(e->name, str_of(name))) e = e->next;
    return e;
}

str s3_xml_text(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = s3_xml_child(parent, name);

    return !child ? (str){0} : child->text.at ? child->text : STR("");
}

bool s3_xml_is(const struct s3_element *element, const char *name)
{
    return str_equal(element->name, str_of(name));
}

/* ---- Writing ---- */

/* A parser would turn a plain \r into \n. A byte that is not UTF-8 becomes U+FFFD. */
static size_t count_plain(str text)
{
    size_t n = 0;

    while (n < text.len && text.at[n] >= ' ' && text.at[n] < 0x80 && text.at[n] != '&' &&
           text.at[n] != '<' && text.at[n] != '>')
        n++;
    return n;
}

/* Not by buf_printf, which is too slow for a text of millions of these. */
static void put_control(struct buf *out, u8 c)
{
    static const u8 prefix[] = {'&', '#', 'x'};
    u8 *start = buf_reserve(out, sizeof "&#x1f;"), *at = start + sizeof prefix;

    memcpy(start, prefix, sizeof prefix);
    if (c >= 0x10) *at++ = '1';
    *at++ = (u8) "0123456789abcdef"[c & 0xf];
    *at++ = ';';
    buf_extend(out, (size_t)(at - start));
}

void s3_xml_put(struct buf *out, const char *name, str text)
{
    buf_printf(out, "<%s>", name);
    for (size_t len; text.len; text = str_from(text.at + len, text.len - len)) {
        u8 c = text.at[0];
        size_t valid = c < 0x80 ? count_plain(text) : str_utf8(text);
        len = valid ? valid : 1;
        if (c == '&' || c == '<' || c == '>')
            buf_append_text(out, c == '&' ? "&amp;" : c == '<' ? "&lt;" : "&gt;");
        else if (c < ' ')
            put_control(out, c);
        else
            buf_append_str(out, valid ? str_from(text.at, len) : STR("\xef\xbf\xbd"));
    }
    buf_printf(out, "</%s>", name);
}

void s3_xml_put_number(struct buf *out, const char *name, u64 number)
{
    buf_printf(out, "<%s>%llu</%s>", name, (unsigned long long)number, name);
}

void s3_xml_put_bool(struct buf *out, const char *name, bool value)
{
    s3_xml_put(out, name, value ? STR("true") : STR("false"));
}

void s3_xml_put_time(struct buf *out, const char *name, i64 seconds)
{
    buf_printf(out, "<%s>", name);
    s3_iso_time_append(seconds, out);
    buf_printf(out, "</%s>", name);
}

void s3_xml_put_element(struct buf *out, const struct s3_element *element)
{
    const struct s3_element *open[S3_XML_DEPTH_MAX + 1];
    struct buf name = {0};
    u32 depth = 0;

    do {
        for (; element->children; element = element->children) {
            buf_printf(out, "<%.*s>", STR_ARG(element->name));
            open[depth++] = element;
        }
        buf_clear(&name);
        buf_append_str(&name, element->name);
        buf_append_u8(&name, 0);
        s3_xml_put(out, (const char *)buf_bytes(&name), element->text);
        while (depth && !element->next) {
            element = open[--depth];
            buf_printf(out, "</%.*s>", STR_ARG(element->name));
        }
        element = element->next;
    } while (depth);
    buf_done(&name);
}

void s3_xml_begin(struct buf *out, const char *root)
{
    buf_printf(out, S3_XML_DECLARATION "<%s xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">",
               root);
}

void s3_xml_put_error(struct buf *out, enum s3_error error, str detail, str resource,
                      str request_id)
{
    buf_append_text(out, S3_XML_DECLARATION "<Error>");
    s3_xml_put(out, "Code", str_of(s3_errors[error].code));
    s3_xml_put(out, "Message", detail.len ? detail : str_of(s3_errors[error].message));
    s3_xml_put(out, "Resource", resource);
    s3_xml_put(out, "RequestId", request_id);
    buf_append_text(out, "</Error>");
}
