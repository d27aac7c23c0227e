/* What a mirror checks before it stores an effect (effects.h). Commands trust stored values, and a
 * node stops at a value that breaks the rules of its type. So no such value may enter from another
 * cluster. Each check costs as much as the change, and never reads a whole tree.
 *
 * Some trees of a value hold the same facts in another order, such as the scores of a sorted set. An
 * element of the first tree has the hash of its fact as its *weight*, and its twin in the other tree
 * the negative. The weights of a whole value add up to zero. */
#pragma once

#include "model/kv/value.h"

struct effect_element {
    u8 tree;
    str key, value;
};

/* A string, a JSON document, or a collection without trees. */
bool effect_flat_is_valid(const struct kv_head *head, str bytes, bool keeps_digits);

/* Whether the elements of this tree have weights, or are named by other elements. */
bool effect_tree_has_relations(u8 type, u8 tree);
bool effect_element_is_valid(const struct kv_head *head, const struct effect_element *e,
                             u64 *weight);

/* Both run after all operations of an effect, and return ERR_MALFORMED for a broken rule. The first
 * takes an element of a tree with relations that the effect has added or removed. */
MUST_USE err effect_check_relations(struct value *x, const struct effect_element *e);
MUST_USE err effect_check_whole(struct value *x); /* not for a partial value */

/* ---- effects_check_stream.c: the same for streams ---- */

bool effect_flat_stream_is_valid(u32 count, str bytes);
bool effect_stream_element_is_valid(const struct effect_element *e, u64 *weight);
MUST_USE err effect_check_stream_relations(struct value *x, const struct effect_element *e);
MUST_USE err effect_check_whole_stream(struct value *x);
