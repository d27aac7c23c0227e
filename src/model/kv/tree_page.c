#include "model/kv/tree_page.h"

#include "model/kv/number.h"

static u64 read_page_number(struct reader *r)
{
    const u8 *at = reader_take(r, 6);
    u64 page = at ? get_u32(at) | (u64)get_u16(at + 4) << 32 : 0;

    if (!page) r->bad = true;
    return page;
}

/* len * 2: the bytes follow. len * 2 + 1: they have a page of their own. */
static void read_text(struct reader *r, enum tree_text_kind kind, struct tree_text *out)
{
    const u8 *from = r->at;
    size_t short_len = reader_left(r) ? *from >> 1 : 0;

    if (LIKELY(reader_left(r) > short_len && !(*from & 0x81))) {
        r->at += 1 + short_len;
        *out = (struct tree_text){.encoded = str_from(from, 1 + short_len),
                                  .start = str_from(from + 1, short_len),
                                  .len = short_len};
        return;
    }
    u64 tag = read_number(r);
    out->len = tag >> 1;
    if ((tag & 1) != (out->len > tree_inline_max(kind))) r->bad = true;
    if (tag & 1) {
        out->page = read_page_number(r);
        out->start = reader_str(r, kind == TREE_VALUE ? 0 : TREE_KEY_START);
    } else {
        out->page = 0;
        out->start = reader_str(r, out->len);
    }
    out->encoded = str_from(from, (size_t)(r->at - from));
}

size_t tree_decode_text(str page, size_t at, enum tree_text_kind kind, struct tree_text *out)
{
    if (at >= page.len) return page.len + 1;
    struct reader r = reader_of(str_from(page.at + at, page.len - at));
    read_text(&r, kind, out);
    return r.bad ? page.len + 1 : at + out->encoded.len;
}

size_t tree_long_text_end(str page, size_t at, enum tree_text_kind kind)
{
    struct tree_text text;

    return tree_decode_text(page, at, kind, &text);
}

err tree_entries_open(struct tree_entries *it, const struct tree *t, u32 height, str page)
{
    if (!tree_page_is_good(t, height, page)) return ERR_CORRUPT;
    *it = (struct tree_entries){
        .r = reader_of(str_from(page.at + TREE_PAGE_HEADER, page.len - TREE_PAGE_HEADER)),
        .page = page.at,
        .height = (u8)height,
        .shape = t->shape,
        .count = tree_page_count(page),
    };
    return OK;
}

bool tree_entries_next(struct tree_entries *it, struct tree_entry *out)
{
    enum tree_text_kind key = it->height ? TREE_INNER_KEY : TREE_KEY;

    if (it->at == it->count) return false;
    *out = (struct tree_entry){.from = (u32)(it->r.at - it->page), .count = 1};
    if (it->height) {
        out->page = read_page_number(&it->r);
        out->count = reader_u32(&it->r);
        if (!out->count) it->r.bad = true;
    }
    if (it->shape & TREE_KEYS) read_text(&it->r, key, &out->key);
    if (it->shape & TREE_VALUES && !it->height) read_text(&it->r, TREE_VALUE, &out->value);
    out->to = (u32)(it->r.at - it->page);
    it->at++;
    return !it->r.bad;
}

err tree_entries_end(const struct tree_entries *it)
{
    return it->at == it->count && !reader_end(&it->r) ? OK : ERR_CORRUPT;
}

err tree_entry_from(const struct tree *t, str page, u32 offset, struct tree_entry *out)
{
    struct tree_entries it = {
        .r = reader_of(str_from(page.at + offset, page.len - offset)),
        .page = page.at,
        .height = (u8)tree_page_height(page),
        .shape = t->shape,
        .count = 1,
    };

    return tree_entries_next(&it, out) ? OK : ERR_CORRUPT;
}

err tree_entry_number(const struct tree *t, str page, u32 at, struct tree_entry *out)
{
    size_t from = TREE_PAGE_HEADER;

    for (; at; at--) from = tree_entry_end(t->shape, tree_page_height(page), page, from);
    return from > page.len ? ERR_CORRUPT : tree_entry_from(t, page, (u32)from, out);
}

void tree_entry_at(const struct tree *t, str page, u32 at, struct tree_entry *out)
{
    err e = tree_entry_number(t, page, at, out);

    assert(!e);
}

static err inner_elements(u8 shape, str page, u64 *out)
{
    size_t at = TREE_PAGE_HEADER;
    u64 elements = 0;

    for (u32 count = tree_page_count(page); count; count--) {
        if (at + TREE_CHILD_BYTES > page.len) return ERR_CORRUPT;
        if (!tree_child_page(page.at + at) || !tree_child_count(page.at + at)) return ERR_CORRUPT;
        elements += tree_child_count(page.at + at);
        at = tree_entry_end(shape, 1, page, at);
    }
    *out = elements;
    return at == page.len ? OK : ERR_CORRUPT;
}

err tree_page_elements(const struct tree *t, u32 height, str page, u64 *out)
{
    size_t at = TREE_PAGE_HEADER;

    *out = 0;
    if (!tree_page_is_good(t, height, page)) return ERR_CORRUPT;
    if (height) return inner_elements(t->shape, page, out);
    for (u32 count = tree_page_count(page); count; count--)
        at = tree_entry_end(t->shape, 0, page, at);
    *out = tree_page_count(page);
    return at == page.len ? OK : ERR_CORRUPT;
}

void tree_page_begin(struct buf *b, const struct tree *t, u32 height, u32 count)
{
    buf_clear(b);
    buf_append_u8(b, t->id);
    buf_append_u8(b, (u8)height);
    buf_append_u16(b, (u16)count);
}

void tree_page_set_count(struct buf *b, u32 count)
{
    assert(count <= UINT16_MAX);
    put_u16(buf_bytes(b) + 2, (u16)count);
}

void tree_splice(struct buf *b, size_t at, size_t drop, str with)
{
    buf_splice(b, (struct splice){at, drop, with});
}
