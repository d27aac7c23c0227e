/* See tree_journal.h. */
#include "model/kv/tree_journal.h"

static void put_sized(struct buf *out, str text)
{
    buf_append_u32(out, (u32)text.len);
    buf_append_str(out, text);
}

void tree_op_put(const struct tree_op *op, struct buf *out)
{
    buf_append_u8(out, op->kind);
    buf_append_u8(out, op->tree);
    buf_append_u32(out, op->rank);
    if (op->kind == TREE_OP_INSERT) put_sized(out, op->key);
    if (op->kind == TREE_OP_REMOVE)
        buf_append_u32(out, op->count);
    else
        put_sized(out, op->value);
}

bool tree_op_next(struct reader *r, struct tree_op *out)
{
    if (!reader_left(r)) return false;
    *out = (struct tree_op){.kind = reader_u8(r)};
    out->tree = reader_u8(r);
    out->rank = reader_u32(r);
    if (out->kind == TREE_OP_INSERT) out->key = reader_str(r, reader_u32(r));
    if (out->kind == TREE_OP_REMOVE)
        out->count = reader_u32(r);
    else
        out->value = reader_str(r, reader_u32(r));
    r->bad |= out->kind < TREE_OP_INSERT || out->kind > TREE_OP_REMOVE;
    return !r->bad;
}

bool tree_op_clip(struct tree_op *op, u32 *length)
{
    if (op->rank >= *length) return false;
    if (op->kind == TREE_OP_INSERT) ++*length;
    if (op->kind == TREE_OP_REMOVE) {
        op->count = (u32)u64_min(op->count, *length - op->rank);
        *length -= op->count;
    }
    return true;
}

static err insert(struct tree *t, const struct tree_op *op)
{
    struct tree_cursor c;
    err e = t->shape & TREE_KEYS ? tree_find(t, op->key, &c) : tree_at(t, op->rank, &c);

    if (e) return e;
    return c.found || c.rank != op->rank ? ERR_MALFORMED : tree_insert(&c, op->key, op->value);
}

static err remove_range(struct tree *t, u64 rank, u64 count)
{
    struct tree_cursor c;
    err e = OK;

    for (u64 removed = 0; count && !e; count -= removed) {
        removed = 0;
        e = tree_at(t, rank, &c);
        if (!e) e = tree_remove_some(&c, count, &removed);
    }
    return e;
}

err tree_op_apply(struct tree *t, const struct tree_op *op)
{
    u64 touched = op->kind == TREE_OP_REMOVE ? op->count : op->kind == TREE_OP_REPLACE;
    struct tree_cursor c;

    if (op->rank + touched > t->count) return ERR_MALFORMED;
    if (op->kind == TREE_OP_INSERT) return insert(t, op);
    if (op->kind == TREE_OP_REMOVE) return remove_range(t, op->rank, op->count);
    err e = t->shape & TREE_VALUES ? tree_at(t, op->rank, &c) : ERR_MALFORMED;
    return e ? e : tree_replace(&c, op->value);
}
