/* A hash table of structs that hold their link themselves. Equal hashes may belong to different things:
 * who looks one up compares.
 *
 *     for (struct hash_link *l = hash_table_find(&t, hash); l; l = hash_table_next(l))
 *         if (is_meant(CONTAINER_OF(l, struct thing, in_table))) ...
 *
 * Zero is an empty table. */
#pragma once

#include "base/types.h"

struct hash_link {
    struct hash_link *next;
    u64 hash;
};

struct hash_table {
    struct hash_link **buckets;
    u32 cap, count;
    u32 unsplit; /* the first so many buckets still have the links of their twins in the upper half */
};

void hash_table_add(struct hash_table *t, struct hash_link *l, u64 hash);
void hash_table_remove(struct hash_table *t, struct hash_link *l);
void hash_table_done(struct hash_table *t); /* what was in it stays its owner's */

static inline struct hash_link *hash_table_skip(struct hash_link *l, u64 hash)
{
    while (l && l->hash != hash) l = l->next;
    return l;
}

static inline struct hash_link **hash_table_bucket(const struct hash_table *t, u64 hash)
{
    u64 low = hash & (t->cap / 2 - 1);

    return &t->buckets[low < t->unsplit ? low : hash & (t->cap - 1)];
}

static inline struct hash_link *hash_table_find(const struct hash_table *t, u64 hash)
{
    return t->cap ? hash_table_skip(*hash_table_bucket(t, hash), hash) : NULL;
}

static inline struct hash_link *hash_table_next(struct hash_link *l)
{
    return hash_table_skip(l->next, l->hash);
}
