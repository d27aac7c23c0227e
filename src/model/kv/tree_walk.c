/* All pages of a tree, leaf by leaf. */
#include "model/kv/tree_page.h"

#include "base/arena.h"

/* The page of one step, and those of its long keys and values. */
static err visit_step(struct tree *t, const struct tree_step *s, tree_page_fn each, void *context)
{
    struct tree_entries it;
    struct tree_entry entry;
    str text;
    err e = s->page ? each(context, s->page, s->bytes) : OK;

    if (!e) e = tree_entries_open(&it, t, tree_page_height(s->bytes), s->bytes);
    while (!e && tree_entries_next(&it, &entry)) {
        const struct tree_text *texts[] = {&entry.key, &entry.value};
        for (u32 i = 0; i < 2 && !e; i++) {
            if (!texts[i]->page) continue;
            e = tree_get_page(t, texts[i]->page, &text);
            if (!e) e = each(context, texts[i]->page, text);
        }
    }
    return e ? e : tree_entries_end(&it);
}

/* A cursor has come into a leaf: with its first one come the pages above it. */
static err visit_leaf(struct tree_cursor *c, tree_page_fn each, void *context)
{
    u32 top = tree_page_height(tree_root(c->tree));
    err e = visit_step(c->tree, &c->path[0], each, context);

    for (u32 level = 1; level <= top && !e && c->path[level].at == 0; level++)
        e = visit_step(c->tree, &c->path[level], each, context);
    return e;
}

err tree_each_page(struct tree *t, tree_page_fn each, void *context)
{
    struct tree_cursor c;
    err e = tree_at(t, 0, &c);

    for (;;) {
        if (!e) e = visit_leaf(&c, each, context);
        u32 count = tree_page_count(c.path[0].bytes);
        if (e || c.rank + count >= t->count) return e;
        c.rank += count;
        c.path[0].at = count;
        e = tree_settle(&c);
    }
}

void tree_cursor_copy_pages(struct tree_cursor *c, struct mem_arena *arena)
{
    for (u32 level = 0; level < tree_page_height(tree_root(c->tree)); level++) {
        str *page = &c->path[level].bytes;
        page->at = memcpy(mem_arena_alloc(arena, page->len), page->at, page->len);
    }
}
