/* The changes of a value's trees, as a list that another cluster can apply to its copy of them.
 * Operations name ranks and not pages, so the copy may be cut into pages in another way.
 *
 *   operation  kind:u8 | tree:u8 | rank:u32, and by its kind:
 *   insert     len:u32 | key | len:u32 | value
 *   replace    len:u32 | value
 *   remove     count:u32 */
#pragma once

#include "model/kv/tree.h"

enum tree_op_kind { TREE_OP_INSERT = 1, TREE_OP_REPLACE, TREE_OP_REMOVE };

struct tree_op {
    u8 kind, tree;
    u32 rank, count; /* `count` of a removal */
    str key, value;
};

void tree_op_put(const struct tree_op *op, struct buf *out);
bool tree_op_next(struct reader *r, struct tree_op *out); /* false at the end, or with r->bad */

/* For a copy that has only the first *length elements of the tree. Cuts the operation down to those,
 * and updates *length. False: the operation lies wholly beyond them. */
bool tree_op_clip(struct tree_op *op, u32 *length);

/* ERR_MALFORMED: the operation does not fit this tree, and has changed nothing. */
MUST_USE err tree_op_apply(struct tree *t, const struct tree_op *op);
