/* See edit.h. */
#include "model/document/edit.h"

#include "base/search.h"

#include <stdlib.h>

struct doc_edit {
    size_t at, drop, text_at, text_len;
    bool removes_items;
};

void doc_edit_splice(struct doc_edits *e, size_t at, size_t drop, str with)
{
    e->at = mem_grow(e->at, e->count, &e->cap, sizeof *e->at);
    e->at[e->count++] = (struct doc_edit){at, drop, e->texts.len, with.len, false};
    buf_append_str(&e->texts, with);
}

void doc_edit_remove(struct doc_edits *e, size_t from, size_t to)
{
    doc_edit_splice(e, from, to - from, STR(""));
    e->at[e->count - 1].removes_items = true;
}

void doc_edit_append(struct doc_edits *e, str document, const struct doc_match *container,
                     str items)
{
    bool is_empty = doc_match_value(document, container).len == 2;

    doc_edit_splice(e, container->at + container->len - 1, 0, is_empty ? STR("") : STR(","));
    buf_append_str(&e->texts, items);
    e->at[e->count - 1].text_len += items.len;
}

static int by_offset(const void *a, const void *b)
{
    const struct doc_edit *x = a, *y = b;

    if (x->at != y->at) return x->at < y->at ? -1 : 1;
    if (x->drop != y->drop) return x->drop > y->drop ? -1 : 1;
    return (x->text_at > y->text_at) - (x->text_at < y->text_at);
}

u32 doc_edits_apply(struct doc_edits *e, str document, struct meter *m, struct buf *out)
{
    size_t copied = 0, previous = SIZE_MAX;
    u32 applied = 0;

    meter_sort(m, e->at, e->count, sizeof *e->at, by_offset);
    for (const struct doc_edit *x = e->at; x && x < e->at + e->count; x++) {
        meter_work(m, METER_STEP);
        if (x->at < copied || x->at == previous) continue;
        buf_append(out, document.at + copied, x->at - copied);
        if (x->text_len) buf_append(out, buf_bytes(&e->texts) + x->text_at, x->text_len);
        copied = x->at + x->drop;
        previous = x->at;
        applied++;
        if (!x->removes_items) continue;
        if (document.at[copied] == ',')
            copied++;
        else if (buf_bytes(out)[out->len - 1] == ',')
            buf_truncate(out, out->len - 1);
    }
    buf_append(out, document.at + copied, document.len - copied);
    return applied;
}

void doc_edits_done(struct doc_edits *e)
{
    mem_free(e->at);
    buf_done(&e->texts);
    *e = (struct doc_edits){0};
}

/* ---- Merge patches ---- */

struct change {
    str name, value;
    bool is_done;
};

struct merging { /* an object: first the target's members, then those that only the patch has */
    struct doc_items target, patch;
    struct change *changes; /* the patch's members, by name */
    u32 count;
    size_t begin; /* of the members in the output */
};

static int by_name(const void *a, const void *b)
{
    return str_compare(((const struct change *)a)->name, ((const struct change *)b)->name);
}

static void begin_object(struct merging *o, str target, str patch, struct meter *m, struct buf *out)
{
    struct doc_items items = doc_items_metered(patch, m);
    struct doc_item item;
    u32 cap = 0;

    buf_append_u8(out, '{');
    *o = (struct merging){
        .target = doc_items_metered(target.len && target.at[0] == '{' ? target : STR("{}"), m),
        .patch = items,
        .begin = out->len};
    while (doc_next_item(&items, &item)) {
        o->changes = mem_grow(o->changes, o->count, &cap, sizeof *o->changes);
        o->changes[o->count++] = (struct change){item.name, item.value, false};
    }
    meter_sort(m, o->changes, o->count, sizeof *o->changes, by_name);
}

/* The patch's value for this name, once. Empty: it has none, or that is done. */
static str take_change(struct merging *o, str name)
{
    u32 at;

    LOWER_BOUND(at, o->count, str_compare(o->changes[at].name, name) < 0);
    if (at == o->count || o->changes[at].is_done || !str_equal(o->changes[at].name, name))
        return (str){0};
    o->changes[at].is_done = true;
    return o->changes[at].value;
}

/* Writes the object up to the value of the next member that the patch sets. False: it has ended. */
static bool reach_next_change(struct merging *o, str *target, str *patch, struct buf *out)
{
    struct doc_item item;

    for (bool is_old;
         (is_old = doc_next_item(&o->target, &item)) || doc_next_item(&o->patch, &item);) {
        *target = is_old ? item.value : (str){0};
        *patch = take_change(o, item.name);
        if (patch->len ? patch->at[0] == 'n' : !is_old) continue;
        if (out->len > o->begin) buf_append_u8(out, ',');
        buf_append(out, item.begin, (size_t)(item.value.at - item.begin));
        if (patch->len) return true;
        buf_append_str(out, item.value);
    }
    buf_append_u8(out, '}');
    return false;
}

err doc_merge(str target, str patch, struct doc_meter *m, struct buf *out)
{
    struct merging open[DOC_DEPTH_MAX];
    u32 depth = 0;

    do {
        if (!doc_spend(m, 2 * (target.len + patch.len))) break;
        if (patch.at[0] == '{') {
            assert(depth < DOC_DEPTH_MAX);
            begin_object(&open[depth++], target, patch, m->work, out);
        } else {
            buf_append_str(out, patch);
        }
        while (depth && !reach_next_change(&open[depth - 1], &target, &patch, out))
            mem_free(open[--depth].changes);
    } while (depth);
    while (depth) mem_free(open[--depth].changes);
    return m->is_stopped ? ERR_TOO_BIG : OK;
}

static int by_match_offset(const void *a, const void *b)
{
    const struct doc_match *x = a, *y = b;

    return (x->at > y->at) - (x->at < y->at);
}

/* The document is copied, and each match is merged in the copy once its last byte is there. */
err doc_merge_matches(str document, struct doc_matches *matches, str patch, size_t bytes_max,
                      struct doc_meter *m, struct buf *out)
{
    struct {
        size_t end, out_at;
    } open[DOC_DEPTH_MAX + 1];
    struct buf merged = {0};
    size_t copied = 0;
    err e = OK;

    meter_sort(m->work, matches->at, matches->count, sizeof *matches->at, by_match_offset);
    for (u32 next = 0, depth = 0;
         (next < matches->count || depth) && !e && out->len <= bytes_max;) {
        size_t begin = next < matches->count ? matches->at[next].at : document.len;
        bool closes = depth && open[depth - 1].end <= begin;
        size_t until = closes ? open[depth - 1].end : begin;
        buf_append(out, document.at + copied, until - copied);
        copied = until;
        if (closes) {
            size_t at = open[--depth].out_at;
            assert(buf_bytes(out));
            buf_clear(&merged);
            e = doc_merge(str_from(buf_bytes(out) + at, out->len - at), patch, m, &merged);
            buf_truncate(out, at);
            buf_append_str(out, buf_str(&merged));
        } else {
            assert(depth < ARRAY_LEN(open));
            open[depth].end = begin + matches->at[next].len;
            open[depth++].out_at = out->len;
            while (next < matches->count && matches->at[next].at == begin) next++;
        }
    }
    buf_append(out, document.at + copied, document.len - copied);
    buf_done(&merged);
    return e;
}
