/* See table.h. The tree's pages are in memory, so none of its operations can fail. */
#include "model/search/table.h"

#include "base/hash.h"

#define PAGE_LOG2  10
#define CACHE_LINE 64

struct table_page {
    u8 *bytes; /* NULL: it is free, and `len` is the next free number */
    u32 len, cap;
};

/* ---- Pages ---- */

static struct search_table *table_of(struct tree_pages *p)
{
    return CONTAINER_OF(p, struct search_table, pages);
}

/* A search walks a page entry by entry, and would otherwise wait for one cache line at a time. */
static err get_page(struct tree_pages *p, u64 number, str *out)
{
    const struct table_page *page = &table_of(p)->page_at[number];

    for (u32 at = 0; at < page->len; at += CACHE_LINE) __builtin_prefetch(page->bytes + at);
    *out = str_from(page->bytes, page->len);
    return OK;
}

/* `head` and `body` may lie in the old page. */
static void put_page(struct tree_pages *p, u64 number, str head, str body)
{
    struct search_table *x = table_of(p);
    struct table_page *page = &x->page_at[number];
    size_t len = head.len + body.len, cap = size_max(len, (size_t)1 << PAGE_LOG2);
    u8 *bytes = mem_alloc(cap);

    mem_copy(bytes, head.at, head.len);
    mem_copy(bytes + head.len, body.at, body.len);
    x->bytes += cap - page->cap;
    mem_free(page->bytes);
    *page = (struct table_page){bytes, (u32)len, (u32)cap};
}

static void edit_page(struct tree_pages *p, u64 number, const struct edit *edit)
{
    struct table_page *page = &table_of(p)->page_at[number];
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
    struct search_table *x = table_of(p);

    x->bytes -= x->page_at[number].cap;
    mem_free(x->page_at[number].bytes);
    x->page_at[number] = (struct table_page){.len = x->free_page};
    x->free_page = (u32)number;
}

static u64 next_page(struct tree_pages *p)
{
    struct search_table *x = table_of(p);
    u32 number = x->free_page;

    if (number) {
        x->free_page = x->page_at[number].len;
    } else {
        x->page_at = mem_grow(x->page_at, x->page_count, &x->page_cap, sizeof *x->page_at);
        number = x->page_count++;
    }
    x->page_at[number] = (struct table_page){0};
    return number;
}

static err charge_nothing(struct tree_pages *p, u64 steps)
{
    (void)p, (void)steps;
    return OK;
}

struct search_table *search_table_new(bool is_complete)
{
    static const struct tree_pages_ops ops = {get_page,    put_page,  edit_page,
                                              remove_page, next_page, charge_nothing};
    struct search_table *x = mem_zalloc(sizeof *x);

    x->is_complete = is_complete;
    x->pages.ops = &ops;
    (void)next_page(&x->pages); /* 0 is no page */
    err e = tree_open(&x->tree, &x->pages, 0, TREE_KEYS, PAGE_LOG2, STR(""));
    assert(!e);
    return x;
}

bool search_table_free_some(struct search_table *x, u64 steps)
{
    for (; x->slot_count && steps; steps--)
        search_document_unref(x->slots[--x->slot_count].document);
    for (; x->page_count && steps; steps--) mem_free(x->page_at[--x->page_count].bytes);
    if (x->page_count) return false;
    tree_done(&x->tree);
    hash_table_done(&x->by_key);
    mem_free(x->slots);
    mem_free(x->page_at);
    mem_free(x);
    return true;
}

/* ---- Postings ---- */

static str posting_str(const struct posting *p) { return str_from(p->bytes, p->len); }

struct posting posting_of(const struct search_term *t)
{
    struct posting p = {{t->field, t->kind}, 2 + (u32)size_min(t->bytes.len, POSTING_TERM_MAX)};

    mem_copy(p.bytes + 2, t->bytes.at, p.len - 2);
    return p;
}

void posting_find(struct search_table *x, const struct posting *p, struct tree_cursor *out)
{
    err e = tree_find(&x->tree, posting_str(p), out);

    assert(!e);
}

/* A document may have a term twice. */
static void set_posting(struct search_table *x, const struct search_term *t, u32 number,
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

static void set_postings(struct search_table *x, str terms, u32 number, bool are_there)
{
    struct search_term t;

    while (search_next_term(&terms, &t))
        if (t.kind < TERM_GAP) set_posting(x, &t, number, are_there);
}

static void set_stale_at(struct search_table *x, u64 stale_us, u32 number, bool is_there)
{
    u8 time[8];

    put_u64be(time, stale_us);
    if (stale_us)
        set_posting(x,
                    &(struct search_term){FIELD_STALE_AT, TERM_VALUE, str_from(time, sizeof time)},
                    number, is_there);
}

static str listed_terms(const struct search_document *d)
{
    static const u8 is_long[] = {FIELD_IS_LONG, TERM_VALUE, 0};

    if (!d) return STR("");
    return search_document_is_long(d) ? str_from(is_long, sizeof is_long)
                                      : search_document_terms(d);
}

/* Only fields whose terms differ touch the tree. */
static void replace_postings(struct search_table *x, const struct search_document *old,
                             const struct search_document *d)
{
    struct field_pairs f = {.old_rest = listed_terms(old), .new_rest = listed_terms(d)};

    while (search_next_field(&f)) {
        if (str_equal(f.old, f.new)) continue;
        set_postings(x, f.old, d->number, false);
        set_postings(x, f.new, d->number, true);
    }
    if (old) set_stale_at(x, old->stale_us, d->number, false);
    set_stale_at(x, d->stale_us, d->number, true);
}

/* ---- Documents ---- */

struct search_document *search_table_find(const struct search_table *x, str key)
{
    if (!x) return NULL;
    u64 hash = hash64(key.at, key.len);
    for (struct hash_link *l = hash_table_find(&x->by_key, hash); l; l = hash_table_next(l)) {
        struct search_document *d = CONTAINER_OF(l, struct search_document, link);
        if (str_equal(search_document_key(d), key)) return d;
    }
    return NULL;
}

static u32 take_number(struct search_table *x)
{
    u32 number = x->free_slot - 1;

    if (x->free_slot && !x->readers) {
        x->free_slot = x->slots[number].next_free;
        return number;
    }
    x->slots = mem_grow(x->slots, x->slot_count, &x->slot_cap, sizeof *x->slots);
    return x->slot_count++;
}

void search_table_put(struct search_table *x, struct search_document *old,
                      struct search_document *d)
{
    u64 hash = old ? old->link.hash : hash64(d->bytes, d->key_len);

    d->number = old ? old->number : take_number(x);
    replace_postings(x, old, d);
    if (old) {
        hash_table_remove(&x->by_key, &old->link);
        x->bytes -= search_document_bytes(old);
        search_document_unref(old);
    }
    if (d->is_deleted && x->is_complete && !x->readers) {
        x->slots[d->number] = (struct document_slot){.next_free = x->free_slot};
        x->free_slot = d->number + 1;
        return;
    }
    hash_table_add(&x->by_key, &d->link, hash);
    x->slots[d->number] = (struct document_slot){.document = search_document_ref(d)};
    x->bytes += search_document_bytes(d);
}

u64 search_table_bytes(const struct search_table *x)
{
    if (!x) return 0;
    return x->bytes + (u64)x->slot_cap * sizeof *x->slots + (u64)x->page_cap * sizeof *x->page_at +
           (u64)x->by_key.cap * sizeof *x->by_key.buckets;
}
