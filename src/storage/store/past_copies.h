/* Rows of the history that one reader has borrowed. Writes move and free the history's own bytes, so
 * a reader that pauses needs copies. A zeroed struct is empty. */
#pragma once

#include "base/arena.h"
#include "base/hash_table.h"
#include "base/str.h"

struct past_copies {
    struct hash_table by_name;
    struct mem_arena arena;
};

/* Each row is copied once: for one reader, a name always has the same value. */
str past_copy(struct past_copies *copies, str name, str value);
void past_copies_done(struct past_copies *copies); /* the struct is empty again */

struct store;
/* Point reads of the history return copies from now on, or no longer with NULL. */
void store_copy_past_to(struct store *s, struct past_copies *copies);
