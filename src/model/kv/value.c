/* From a head row to flat texts or trees, and back. */
#include "model/kv/value.h"

#include "base/assert.h"
#include "model/kv/images.h"
#include "model/kv/number.h"
#include "model/kv/state.h"
#include "model/kv/tree_page.h"

/* Which trees a type has. */
static const u8 shapes[HEAD_TYPE_STREAM + 1][VALUE_TREES] = {
    [HEAD_TYPE_HASH] = {TREE_KEYS | TREE_VALUES, TREE_KEYS, TREE_KEYS | TREE_VALUES},
    [HEAD_TYPE_LIST] = {TREE_VALUES},
    [HEAD_TYPE_SET] = {TREE_KEYS},
    [HEAD_TYPE_ZSET] = {TREE_KEYS | TREE_VALUES, TREE_KEYS},
    [HEAD_TYPE_STREAM] = {TREE_KEYS | TREE_VALUES, TREE_KEYS | TREE_VALUES,
                          TREE_KEYS | TREE_VALUES},
};

/* ---- pages: those of this life ---- */

static struct value *value_of(struct tree_pages *p) { return CONTAINER_OF(p, struct value, pages); }

static err get_page(struct tree_pages *p, u64 page, str *out)
{
    struct value *x = value_of(p);

    return view_page(x->view, x->db, &x->life, page, out);
}

/* A change cannot say that it failed: the view remembers. */
static void fail(struct value *x, err e)
{
    if (e && !x->view->failed) x->view->failed = e;
}

static void put_page(struct tree_pages *p, u64 page, str head, str body)
{
    struct value *x = value_of(p);
    size_t before = 0;

    if (page == x->unwritten_page) {
        view_add_page(x->view, x->db, &x->life, page, head, body);
        x->unwritten_page = 0;
    } else {
        fail(x, view_put_page(x->view, x->db, &x->life, page, head, body, &before));
    }
    x->page_bytes += head.len + body.len - before;
}

static void edit_page(struct tree_pages *p, u64 page, const struct edit *edit)
{
    struct value *x = value_of(p);

    view_edit_page(x->view, x->db, &x->life, page, edit);
    x->page_bytes += edit_len(edit) - edit->old.len;
}

static void remove_page(struct tree_pages *p, u64 page)
{
    struct value *x = value_of(p);
    size_t before = 0;

    fail(x, view_delete_page(x->view, x->db, &x->life, page, &before));
    x->page_bytes -= before;
}

static u64 next_page(struct tree_pages *p)
{
    struct value *x = value_of(p);

    x->unwritten_page = x->next_page++;
    return x->unwritten_page;
}

static err charge(struct tree_pages *p, u64 steps)
{
    struct view *v = value_of(p)->view;

    bool good = view_charge(v, steps);
    view_rest(v);
    if (v->failed) return v->failed;
    if (good) return OK;
    v->spent = true;
    return ERR_TOO_BIG;
}

static const struct tree_pages_ops pages_ops = {
    .get = get_page,
    .put = put_page,
    .edit = edit_page,
    .remove = remove_page,
    .next = next_page,
    .charge = charge,
};

/* ---- open and save ---- */

err value_open(struct value *x, struct view *v, u8 db, str key, const struct kv_row *row, u8 type)
{
    memset(x, 0, offsetof(struct value, tree));
    x->view = v;
    x->db = db;
    x->key = key;
    x->found = row != NULL;
    x->head.type = type;
    x->pages.ops = &pages_ops;
    if (!row) return OK;
    assert(row->head.type == type);
    x->row = *row;
    x->head = row->head;
    if (value_is_flat(x)) return OK;
    x->life = head_life(row, key, &x->next_page);
    if (v->applying && UNLIKELY(v->kv->images != NULL) && v->kv->images->has_effects)
        x->pages.journal = &x->journal;
    x->page_log2 = row->value.at[12];
    x->page_bytes = get_u64(row->value.at + 24);
    return x->page_log2 < TREE_PAGE_LOG2_MIN || x->page_log2 > TREE_PAGE_LOG2_MAX ? ERR_CORRUPT
                                                                                  : OK;
}

void value_close(struct value *x)
{
    buf_done(&x->made);
    buf_done(&x->tree_key);
    if (UNLIKELY(x->pages.journal != NULL)) buf_done(&x->journal);
    if (UNLIKELY(x->edit != NULL)) images_edit_free(x->edit);
    for (u32 i = 0; i < VALUE_TREES; i++)
        if (x->is_open[i]) tree_done(&x->tree[i]);
}

/* The roots as they lie in the row; an empty one: there is none. */
static err roots_in_row(const struct value *x, str out[VALUE_TREES])
{
    bool has_roots = x->found && x->row.head.flags & HEAD_PAGES; /* else it has grown just now */
    str row = x->row.value;
    u32 trees = has_roots ? row.at[13] : 0;
    size_t at = HEAD_PAGED_BYTES;

    for (u32 i = 0; i < VALUE_TREES; i++) {
        out[i] = STR("");
        if (i >= trees) continue;
        if (at + 2 > row.len || at + 2 + get_u16(row.at + at) > row.len) return ERR_CORRUPT;
        out[i] = str_from(row.at + at + 2, get_u16(row.at + at));
        at += 2 + out[i].len;
    }
    return trees > VALUE_TREES ? ERR_CORRUPT : OK;
}

static err open_tree(struct value *x, struct tree *t, u8 id, str root)
{
    u8 shape = shapes[x->head.type][id];

    return shape ? tree_open(t, &x->pages, id, shape, x->page_log2, root) : ERR_CORRUPT;
}

u8 value_tree_count(u8 type)
{
    u8 count = 0;

    while (count < VALUE_TREES && shapes[type][count]) count++;
    return count;
}

err value_tree(struct value *x, u8 id, struct tree **out)
{
    str roots[VALUE_TREES];

    assert(id < VALUE_TREES && !value_is_flat(x));
    *out = &x->tree[id];
    if (x->is_open[id]) return OK;
    err e = roots_in_row(x, roots);
    if (!e) e = open_tree(x, &x->tree[id], id, roots[id]);
    x->is_open[id] = !e;
    return e;
}

static err save_trees(struct value *x)
{
    u8 head[HEAD_PAGED_BYTES] = {0}, body[VALUE_TREES * (2 + TREE_ROOT_BYTES)];
    str roots[VALUE_TREES];
    u32 trees = x->head.flags & HEAD_PARTIAL ? 1 : 0; /* all its trees may be empty */
    size_t len = 0;
    err e = roots_in_row(x, roots);

    if (e) return e;
    for (u32 i = 0; i < VALUE_TREES; i++) {
        if (x->is_open[i]) roots[i] = x->tree[i].count ? tree_root(&x->tree[i]) : STR("");
        if (roots[i].len > TREE_ROOT_BYTES) return ERR_CORRUPT;
        if (roots[i].len) trees = i + 1;
    }
    for (u32 i = 0; i < trees; i++) {
        put_u16(body + len, (u16)roots[i].len);
        mem_copy(body + len + 2, roots[i].at, roots[i].len);
        len += 2 + roots[i].len;
    }
    put_u64(head, x->life.ver);
    put_u32(head + 8, x->life.n);
    head[12] = x->page_log2;
    head[13] = (u8)trees;
    put_u64(head + 16, x->next_page);
    put_u64(head + 24, x->page_bytes);
    view_put_value(x->view, x->db, x->key, x->found ? &x->row : NULL, &x->head,
                   str_from(head, sizeof head), str_from(body, len));
    return OK;
}

static err save(struct value *x)
{
    struct view *v = x->view;

    if (v->failed) return v->failed;
    if (!x->head.count && x->head.type != HEAD_TYPE_STREAM) {
        /* Of a life that began just now no row tells. */
        if (x->life.ver && !(x->found && x->row.head.flags & HEAD_PAGES))
            view_end_life(v, x->db, &x->life, x->next_page);
        if (x->found) view_remove(v, x->db, x->key, &x->row);
        return v->failed;
    }
    if (!value_is_flat(x)) {
        err e = save_trees(x);
        return e ? e : v->failed;
    }
    if (x->is_made) {
        view_put_value(v, x->db, x->key, x->found ? &x->row : NULL, &x->head, buf_str(&x->made),
                       (str){0});
        return v->failed;
    }
    /* The texts lie in the row that is written. */
    buf_append_str(&x->made, value_flat(x));
    x->is_made = true;
    return save(x);
}

err value_save(struct value *x)
{
    if (LIKELY(!x->view->kv->images)) return save(x);
    images_begin_save(x);
    err e = save(x);
    images_end_save(x);
    return e;
}

/* ---- flat ---- */

str value_flat(const struct value *x)
{
    assert(value_is_flat(x));
    if (x->is_made) return buf_str(&x->made);
    return x->found ? x->row.value : STR("");
}

bool value_next_text(struct reader *r, str *out)
{
    if (!reader_left(r) || r->bad) return false;
    *out = reader_str(r, read_number(r));
    return !r->bad;
}

size_t value_text_bytes(str text)
{
    size_t bytes = 1 + text.len;

    for (size_t len = text.len; len >= 0x80; len >>= 7) bytes++;
    return bytes;
}

void value_put_text(struct buf *texts, str text)
{
    put_number(texts, text.len);
    buf_append_str(texts, text);
}

void value_set_flat(struct value *x, struct buf *texts)
{
    assert(value_is_flat(x));
    buf_done(&x->made);
    x->made = *texts;
    x->is_made = true;
}

void value_splice(struct value *x, size_t at, size_t drop, const str *texts, u32 count)
{
    struct buf put = {0};

    for (u32 i = 0; i < count; i++) value_put_text(&put, texts[i]);
    if (x->is_made) {
        tree_splice(&x->made, at, drop, buf_str(&put));
    } else {
        str old = value_flat(x);
        buf_append(&x->made, old.at, at);
        buf_append_str(&x->made, buf_str(&put));
        buf_append(&x->made, old.at + at + drop, old.len - at - drop);
        x->is_made = true;
    }
    buf_done(&put);
}

bool value_outgrows(const struct value *x, size_t bytes, u32 elements)
{
    return value_flat(x).len + bytes > VALUE_FLAT_MAX || x->head.count + elements > VALUE_FLAT_LEN;
}

void value_grow(struct value *x, struct buf *texts)
{
    buf_append_str(texts, value_flat(x));
    buf_done(&x->made);
    x->is_made = false;
    x->head.flags |= HEAD_PAGES;
    x->life = view_life(x->view, x->key);
    x->page_log2 = VALUE_PAGE_LOG2;
    x->next_page = 1;
    x->page_bytes = 0;
}

/* ---- copies ---- */

static err copy_page(void *context, u64 page, str bytes)
{
    struct value *to = context;

    put_page(&to->pages, page, bytes, (str){0});
    return charge(&to->pages, 1);
}

/* Pages keep their numbers under the new life, so all that names them may be copied as it is. */
static err copy_pages(struct view *v, u8 db, str key, const struct kv_row *row, u8 to_db,
                      str to_key)
{
    struct value from, to;
    struct tree t;
    u8 head[HEAD_PAGED_BYTES];
    str roots[VALUE_TREES];
    err e = value_open(&from, v, db, key, row, row->head.type);

    if (!e) e = value_open(&to, v, to_db, to_key, NULL, row->head.type);
    if (!e) e = roots_in_row(&from, roots);
    if (e) return e;
    to.life = view_life(v, to_key);
    for (u8 id = 0; id < VALUE_TREES && !e; id++) {
        if (!roots[id].len) continue;
        e = open_tree(&from, &t, id, roots[id]);
        if (e) continue;
        e = tree_each_page(&t, copy_page, &to);
        tree_done(&t);
    }
    if (e) return e;
    mem_copy(head, row->value.at, sizeof head);
    put_u64(head, to.life.ver);
    put_u32(head + 8, to.life.n);
    put_u64(head + 24, to.page_bytes);
    view_put_value(v, to_db, to_key, NULL, &row->head, str_from(head, sizeof head),
                   str_from(row->value.at + sizeof head, row->value.len - sizeof head));
    return v->failed;
}

err value_copy(struct view *v, u8 db, str key, const struct kv_row *row, u8 to_db, str to_key)
{
    view_event(v, to_db, to_key, row->head.count);
    if (row->head.flags & HEAD_PAGES) return copy_pages(v, db, key, row, to_db, to_key);
    view_put_value(v, to_db, to_key, NULL, &row->head, row->value, (str){0});
    return v->failed;
}

err value_move(struct view *v, u8 db, str key, const struct kv_row *row, u8 to_db, str to_key)
{
    bool stays = row->head.flags & HEAD_PAGES && db == to_db && !kv_span(v->kv)->by_key &&
                 store_slot(key) == store_slot(to_key);

    if (stays) {
        view_event(v, to_db, to_key, row->head.count);
        view_put_value(v, db, to_key, NULL, &row->head, row->value, (str){0});
        view_remove_head(v, db, key, row);
        return v->failed;
    }
    err e = value_copy(v, db, key, row, to_db, to_key);
    if (!e) view_remove(v, db, key, row);
    return e ? e : v->failed;
}
