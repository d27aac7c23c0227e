/* See index.h. The tree's pages are in memory, so none of its operations can fail. */
#include "model/search/index_internal.h"

#include "base/hash.h"

#define PAGE_LOG2       10
#define MALLOC_OVERHEAD 16
#define CACHE_LINE      64

struct index_page {
    u8 *bytes; /* NULL: it is free, and `len` is the next free number */
    u32 len, cap;
};

/* ---- Pages ---- */

static struct search_index *index_of(struct tree_pages *p)
{
    return CONTAINER_OF(p, struct search_index, pages);
}

/* A search walks a page entry by entry, and would otherwise wait for one cache line at a time. */
static err get_page(struct tree_pages *p, u64 number, str *out)
{
    const struct index_page *page = &index_of(p)->page_at[number];

    for (u32 at = 0; at < page->len; at += CACHE_LINE) __builtin_prefetch(page->bytes + at);
    *out = str_from(page->bytes, page->len);
    return OK;
}

/* `head` and `body` may lie in the old page. */
static void put_page(struct tree_pages *p, u64 number, str head, str body)
{
    struct search_index *x = index_of(p);
    struct index_page *page = &x->page_at[number];
    size_t len = head.len + body.len, cap = size_max(len, (size_t)1 << PAGE_LOG2);
    u8 *bytes = mem_alloc(cap);

    mem_copy(bytes, head.at, head.len);
    mem_copy(bytes + head.len, body.at, body.len);
    x->bytes += cap - page->cap;
    mem_free(page->bytes);
    *page = (struct index_page){bytes, (u32)len, (u32)cap};
}

static void edit_page(struct tree_pages *p, u64 number, const struct edit *edit)
{
    struct index_page *page = &index_of(p)->page_at[number];
    struct buf copy = {0};

    if (edit_len(edit) <= page->cap) {
        page->len = (u32)splice_apply(edit->change, page->bytes, page->len);
        (void)splice_apply(edit->patch, page->bytes, page->len);
        return;
    }
    edit_copy(edit, &copy);
    put_page(p, number, buf_str(&copy), (str){0});
    buf_done(&copy);
}

static void remove_page(struct tree_pages *p, u64 number)
{
    struct search_index *x = index_of(p);

    x->bytes -= x->page_at[number].cap;
    mem_free(x->page_at[number].bytes);
    x->page_at[number] = (struct index_page){.len = x->free_page};
    x->free_page = (u32)number;
}

static u64 next_page(struct tree_pages *p)
{
    struct search_index *x = index_of(p);
    u32 number = x->free_page;

    if (number) {
        x->free_page = x->page_at[number].len;
    } else {
        x->page_at = mem_grow(x->page_at, x->page_count, &x->page_cap, sizeof *x->page_at);
        number = x->page_count++;
    }
    x->page_at[number] = (struct index_page){0};
    return number;
}

static err charge_nothing(struct tree_pages *p, u64 steps)
{
    (void)p, (void)steps;
    return OK;
}

struct search_index *search_index_new(void)
{
    static const struct tree_pages_ops ops = {get_page,    put_page,  edit_page,
                                              remove_page, next_page, charge_nothing};
    struct search_index *x = mem_zalloc(sizeof *x);

    x->pages.ops = &ops;
    (void)next_page(&x->pages); /* 0 is no page */
    err e = tree_open(&x->tree, &x->pages, 0, TREE_KEYS, PAGE_LOG2, STR(""));
    assert(!e);
    return x;
}

void search_index_free(struct search_index *x)
{
    if (!x) return;
    for (u32 i = 0; i < x->slot_count; i++)
        if (x->slots[i].document) search_document_unref(x->slots[i].document);
    for (u32 i = 0; i < x->page_count; i++) mem_free(x->page_at[i].bytes);
    tree_done(&x->tree);
    hash_table_done(&x->by_key);
    mem_free(x->slots);
    mem_free(x->page_at);
    mem_free(x);
}

/* ---- Postings ---- */

struct posting posting_of(const struct search_term *t)
{
    struct posting p = {{t->field, t->kind}, 2 + (u32)size_min(t->bytes.len, POSTING_TERM_MAX)};

    mem_copy(p.bytes + 2, t->bytes.at, p.len - 2);
    return p;
}

void posting_find(struct search_index *x, const struct posting *p, struct tree_cursor *out)
{
    err e = tree_find(&x->tree, posting_str(p), out);

    assert(!e);
}

/* A document may have a term twice. */
static void set_posting(struct search_index *x, const struct search_term *t, u32 number,
                        bool is_there)
{
    struct posting p = posting_of(t);
    struct tree_cursor at;

    put_u32be(p.bytes + p.len + 1, number);
    p.len += 5;
    posting_find(x, &p, &at);
    if (at.found == is_there) return;
    err e = is_there ? tree_insert(&at, posting_str(&p), STR("")) : tree_remove(&at);
    assert(!e);
}

static void set_postings(struct search_index *x, str terms, u32 number, bool are_there)
{
    struct search_term t;

    while (search_next_term(&terms, &t))
        if (t.kind < TERM_GAP) set_posting(x, &t, number, are_there);
}

static void set_stale_at(struct search_index *x, u64 stale_us, u32 number, bool is_there)
{
    u8 time[8];

    put_u64be(time, stale_us);
    if (stale_us)
        set_posting(x,
                    &(struct search_term){FIELD_STALE_AT, TERM_VALUE, str_from(time, sizeof time)},
                    number, is_there);
}

static str take_field(str *terms, u32 field)
{
    str all = *terms;
    struct search_term t;

    while (terms->len && terms->at[0] == field) (void)search_next_term(terms, &t);
    return str_from(all.at, all.len - terms->len);
}

/* Only fields whose terms differ touch the tree. */
static void replace_postings(struct search_index *x, u32 number, str old, str new)
{
    while (old.len || new.len) {
        u32 field = (u32)u64_min(old.len ? old.at[0] : UINT8_MAX, new.len ? new.at[0] : UINT8_MAX);
        str before = take_field(&old, field), after = take_field(&new, field);
        if (str_equal(before, after)) continue;
        set_postings(x, before, number, false);
        set_postings(x, after, number, true);
    }
}

/* ---- Documents ---- */

void search_document_unref(struct search_document *d)
{
    if (--d->refs == 0) mem_free(d);
}

static size_t bytes_of(const struct search_document *d)
{
    return MALLOC_OVERHEAD + sizeof *d + d->key_len + d->terms_len;
}

static struct search_document *find(const struct search_index *x, str key, u64 hash)
{
    for (struct hash_link *l = hash_table_find(&x->by_key, hash); l; l = hash_table_next(l)) {
        struct search_document *d = CONTAINER_OF(l, struct search_document, link);
        if (str_equal(search_document_key(d), key)) return d;
    }
    return NULL;
}

static u32 take_number(struct search_index *x)
{
    u32 number = x->free_slot - 1;

    if (x->free_slot) {
        x->free_slot = x->slots[number].next_free;
        return number;
    }
    x->slots = mem_grow(x->slots, x->slot_count, &x->slot_cap, sizeof *x->slots);
    return x->slot_count++;
}

static void unlink_document(struct search_index *x, struct search_document *d)
{
    set_stale_at(x, d->stale_us, d->number, false);
    hash_table_remove(&x->by_key, &d->link);
    x->bytes -= bytes_of(d);
    x->invalid -= d->is_invalid;
    search_document_unref(d);
}

void search_index_put(struct search_index *x, str key, str terms, const struct search_document *as)
{
    u64 hash = hash64(key.at, key.len);
    struct search_document *old = find(x, key, hash),
                           *d = mem_alloc(sizeof *d + key.len + terms.len);

    *d = (struct search_document){.refs = 1,
                                  .number = old ? old->number : take_number(x),
                                  .key_len = (u32)key.len,
                                  .terms_len = (u32)terms.len,
                                  .is_invalid = as->is_invalid,
                                  .expire_us = as->expire_us,
                                  .stale_us = as->stale_us};
    mem_copy(d->bytes, key.at, key.len);
    mem_copy(d->bytes + key.len, terms.at, terms.len);
    replace_postings(x, d->number, old ? search_document_terms(old) : STR(""), terms);
    if (old) unlink_document(x, old);
    set_stale_at(x, d->stale_us, d->number, true);
    hash_table_add(&x->by_key, &d->link, hash);
    x->slots[d->number] = (struct document_slot){.document = d};
    x->bytes += bytes_of(d);
    x->invalid += d->is_invalid;
}

void search_index_remove(struct search_index *x, str key)
{
    struct search_document *d = find(x, key, hash64(key.at, key.len));

    if (!d) return;
    set_postings(x, search_document_terms(d), d->number, false);
    x->slots[d->number] = (struct document_slot){.next_free = x->free_slot};
    x->free_slot = d->number + 1;
    unlink_document(x, d);
}

struct search_index_stats search_index_stats(const struct search_index *x)
{
    u64 tables = (u64)x->slot_cap * sizeof *x->slots + (u64)x->page_cap * sizeof *x->page_at +
                 (u64)x->by_key.cap * sizeof *x->by_key.buckets;

    return (struct search_index_stats){x->by_key.count - x->invalid, x->invalid, x->tree.count,
                                       x->bytes + tables};
}
