/* A set of keys, in the order of their first insertion. Zero is an empty set. */
#pragma once

#include "base/arena.h"
#include "base/hash_table.h"
#include "base/str.h"

struct search_keys {
    str *at;
    u32 count, cap;
    struct hash_table table;
    struct mem_arena bytes;
};

void search_keys_add(struct search_keys *s, str key); /* copies the key */
bool search_keys_has(const struct search_keys *s, str key);
void search_keys_done(struct search_keys *s);
