/* See effects.h. Rows are read as they are stored, so an effect also applies to a key or a field that
 * has expired by this cluster's clock. */
#include "model/kv/effects.h"

#include "base/mutant.h"
#include "model/kv/effects_check.h"
#include "model/kv/state.h"
#include "model/kv/tree_journal.h"

struct target {
    struct view *view;
    u8 db;
    str key;
    const struct kv_row *old; /* NULL: the key has no row */
};

static bool is_text(u8 type) { return type == HEAD_TYPE_STRING || type == HEAD_TYPE_JSON; }

static bool read_head(struct reader *r, u8 db, struct kv_head *out)
{
    *out = (struct kv_head){.type = reader_u8(r)};
    out->flags = reader_u16(r);
    out->count = reader_u32(r);
    out->expire_us = reader_u64(r);
    if (r->bad || !out->type || out->type > HEAD_TYPE_JSON || out->flags >= 2 * HEAD_PARTIAL)
        return false;
    if (out->flags & HEAD_TIMED && out->type != HEAD_TYPE_HASH) return false;
    if (out->flags & HEAD_PARTIAL && (!db || !(out->flags & HEAD_PAGES))) return false;
    return is_text(out->type) ? !(out->flags & HEAD_PAGES)
                              : out->count || out->type == HEAD_TYPE_STREAM;
}

/* ---- Values without trees ---- */

static err put_flat(const struct target *t, const struct kv_head *head, str bytes)
{
    if (head->flags & HEAD_PAGES || !effect_flat_is_valid(head, bytes, t->view->has_rules_3))
        return ERR_MALFORMED;
    view_put_value(t->view, t->db, t->key, t->old, head, bytes, (str){0});
    return t->view->failed;
}

static err splice(const struct target *t, const struct kv_head *head, struct reader *r)
{
    u64 length = reader_u32(r), at = reader_u32(r), dropped = reader_u32(r);
    str with = reader_str(r, reader_left(r));
    struct buf bytes = {0};

    if (r->bad || !t->old || t->old->head.flags & HEAD_PAGES || t->old->value.len != length ||
        !length || at + dropped > length)
        return ERR_MALFORMED;
    buf_append_str(&bytes, t->old->value);
    buf_splice(&bytes, (struct splice){at, dropped, with});
    err e = put_flat(t, head, buf_str(&bytes));
    buf_done(&bytes);
    return e;
}

/* ---- Trees ---- */

struct change { /* of a value with trees */
    struct value *x;
    u64 weight;         /* of the whole value: effects_check.h */
    struct buf touched; /* the added and removed elements that have relations, as inserts */
};

static err note_element(struct change *c, const struct effect_element *element, bool is_added)
{
    u64 weight;

    if (!effect_element_is_valid(&c->x->head, element, &weight)) return ERR_MALFORMED;
    c->weight += is_added ? weight : -weight;
    if (effect_tree_has_relations(c->x->head.type, element->tree))
        tree_op_put(&(struct tree_op){.kind = TREE_OP_INSERT,
                                      .tree = element->tree,
                                      .key = element->key,
                                      .value = element->value},
                    &c->touched);
    return OK;
}

/* The values of a hash's fields have no rules, and may be large. */
static err read_element(struct change *c, struct tree_cursor *at, struct effect_element *out)
{
    struct tree *t = at->tree;
    struct tree_element found;
    bool is_opaque = c->x->head.type == HEAD_TYPE_HASH && !t->id;
    err e = tree_next(at, &found);

    *out = (struct effect_element){t->id, STR(""), STR("")};
    if (!e) e = tree_read(t, &found.key, &out->key);
    if (!e && t->shape & TREE_VALUES && !is_opaque) e = tree_read(t, &found.value, &out->value);
    return e;
}

/* Runs before the operation, while the tree has the elements that the operation takes away. */
static err note_operation(struct change *c, struct tree *t, const struct tree_op *op)
{
    struct effect_element element = {op->tree, op->key, op->value};
    bool replaces = op->kind == TREE_OP_REPLACE;
    u64 count = replaces ? 1 : op->count;
    struct tree_cursor at;

    if (op->kind == TREE_OP_INSERT) return note_element(c, &element, true);
    if (op->rank + count > t->count) return ERR_MALFORMED;
    if (!(t->shape & TREE_KEYS) || !(replaces || effect_tree_has_relations(c->x->head.type, t->id)))
        return OK;
    err e = tree_at(t, op->rank, &at);
    for (; count && !e; count--) {
        e = read_element(c, &at, &element);
        if (!e) e = note_element(c, &element, false);
    }
    element.value = op->value;
    return e || !replaces ? e : note_element(c, &element, true);
}

static err apply_operations(struct change *c, struct reader *r, bool clips)
{
    struct tree_op op;
    struct tree *tree;
    err e = OK;

    while (!e && tree_op_next(r, &op)) {
        if (op.tree >= value_tree_count(c->x->head.type)) return ERR_MALFORMED;
        e = value_tree(c->x, op.tree, &tree);
        if (e || (clips && !tree_op_clip(&op, &(u32){(u32)tree->count}))) continue;
        if (!MUTANT(mirror_trusts_elements)) e = note_operation(c, tree, &op);
        if (!e) e = tree_op_apply(tree, &op);
    }
    return !e && r->bad ? ERR_MALFORMED : e;
}

/* A partial value keeps its weight in the head, until the last piece makes the weight zero. */
static err check_result(struct change *c)
{
    struct reader r = reader_of(buf_str(&c->touched));
    struct tree_op op;
    err e = OK;

    while (!e && tree_op_next(&r, &op))
        e = effect_check_relations(c->x, &(struct effect_element){op.tree, op.key, op.value});
    c->x->head.lease = c->weight;
    if (e || c->x->head.flags & HEAD_PARTIAL) return e;
    return c->weight ? ERR_MALFORMED : effect_check_whole(c->x);
}

/* `head` NULL: the value is partial, stays so, and gets only the operations within its trees. */
static err edit(const struct target *t, const struct kv_head *head, struct reader *r)
{
    u8 type = head ? head->type : t->old->head.type;
    struct value x;
    struct change c = {.x = &x, .weight = t->old ? t->old->head.lease : 0};

    if (head && !(head->flags & HEAD_PAGES)) return ERR_MALFORMED;
    if (t->old && (t->old->head.type != type || !(t->old->head.flags & HEAD_PAGES)))
        return ERR_MALFORMED;
    err e = value_open(&x, t->view, t->db, t->key, t->old, type);
    if (!e && !t->old) {
        struct buf none = {0};
        value_grow(&x, &none);
        buf_done(&none);
    }
    if (head) x.head = *head;
    if (!e) e = apply_operations(&c, r, !head);
    if (!e) e = check_result(&c);
    if (!e) e = value_save(&x);
    value_close(&x);
    buf_done(&c.touched);
    return e;
}

/* ---- Effects ---- */

static void remove_old(struct target *t)
{
    if (t->old) view_remove(t->view, t->db, t->key, t->old);
    t->old = NULL;
}

static err apply_with_head(struct target *t, u8 kind, const struct kv_head *head, struct reader *r)
{
    if (kind == EFFECT_SPLICE) return splice(t, head, r);
    if (kind == EFFECT_EDIT) return t->old ? edit(t, head, r) : ERR_MALFORMED;
    if (kind != EFFECT_PUT) return ERR_MALFORMED;
    if (!(head->flags & HEAD_PAGES)) return put_flat(t, head, reader_str(r, reader_left(r)));
    remove_old(t);
    return edit(t, head, r);
}

err effect_apply(struct view *v, u8 db, str key, str effect)
{
    struct reader r = reader_of(effect);
    struct kv_head head;
    struct kv_row row;
    struct target t = {v, db, key, view_find_any(v, db, key, &row) ? &row : NULL};
    u8 kind = reader_u8(&r);

    if (v->failed) return v->failed;
    if (kind == EFFECT_DELETE) {
        if (reader_end(&r)) return ERR_MALFORMED;
        remove_old(&t);
        return v->failed;
    }
    if (kind == EFFECT_EDIT_PARTIAL)
        return t.old && row.head.flags & HEAD_PARTIAL ? edit(&t, NULL, &r) : OK;
    err e = read_head(&r, db, &head) ? apply_with_head(&t, kind, &head, &r) : ERR_MALFORMED;
    if (!e && head.type == HEAD_TYPE_STREAM) view_event(v, db, key, head.count); /* XREAD BLOCK */
    return e;
}
