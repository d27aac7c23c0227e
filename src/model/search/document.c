/* See document.h. */
#include "model/search/document.h"

#define MALLOC_OVERHEAD 16

struct search_document *search_document_new(str key, str terms, const struct search_document *as)
{
    struct search_document *d = mem_alloc(sizeof *d + key.len + terms.len);
    struct search_term t;

    *d = (struct search_document){.refs = 1,
                                  .read_at = as->read_at,
                                  .key_len = (u32)key.len,
                                  .terms_len = (u32)terms.len,
                                  .is_invalid = as->is_invalid,
                                  .is_deleted = as->is_deleted,
                                  .expire_us = as->expire_us,
                                  .stale_us = as->stale_us};
    mem_copy(d->bytes, key.at, key.len);
    mem_copy(d->bytes + key.len, terms.at, terms.len);
    while (search_next_term(&terms, &t)) d->postings += t.kind < TERM_GAP;
    return d;
}

struct search_document *search_document_deleted(str key)
{
    return search_document_new(key, STR(""), &(struct search_document){.is_deleted = true});
}

struct search_document *search_document_ref(struct search_document *d)
{
    if (d) d->refs++;
    return d;
}

void search_document_unref(struct search_document *d)
{
    if (d && --d->refs == 0) mem_free(d);
}

size_t search_document_bytes(const struct search_document *d)
{
    return MALLOC_OVERHEAD + sizeof *d + d->key_len + d->terms_len;
}

bool search_documents_equal(const struct search_document *a, const struct search_document *b)
{
    return a->is_invalid == b->is_invalid && a->is_deleted == b->is_deleted &&
           a->expire_us == b->expire_us && a->stale_us == b->stale_us &&
           str_equal(search_document_terms(a), search_document_terms(b));
}

static u32 first_field(str terms) { return terms.len ? terms.at[0] : UINT8_MAX; }

static str take_field(str *terms, u64 field)
{
    str all = *terms;
    struct search_term t;

    while (terms->len && terms->at[0] == field) (void)search_next_term(terms, &t);
    return str_from(all.at, all.len - terms->len);
}

bool search_next_field(struct field_pairs *p)
{
    u64 field = u64_min(first_field(p->old_rest), first_field(p->new_rest));

    p->old = take_field(&p->old_rest, field);
    p->new = take_field(&p->new_rest, field);
    return p->old.len || p->new.len;
}

void search_documents_add(struct search_documents *list, struct search_document *d)
{
    list->at = mem_grow((void *)list->at, list->count, &list->cap, sizeof *list->at);
    list->at[list->count++] = search_document_ref(d);
}

void search_documents_done(struct search_documents *list)
{
    for (u32 i = 0; i < list->count; i++) search_document_unref(list->at[i]);
    mem_free((void *)list->at);
    *list = (struct search_documents){0};
}
