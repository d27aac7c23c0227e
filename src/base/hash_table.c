/* See hash_table.h: buckets of chains, twice as many when there is one link for each. A large
 * table splits its chains over many additions (linear hashing), so that none stalls the event loop. */
#include "base/hash_table.h"

#include "base/mem.h"

#define SPLITS_PER_ADD 16

static void add_to(struct hash_table *t, struct hash_link *l)
{
    struct hash_link **bucket = hash_table_bucket(t, l->hash);

    l->next = *bucket;
    *bucket = l;
}

static void grow(struct hash_table *t)
{
    struct hash_link **before = t->buckets;

    t->unsplit = t->cap;
    t->cap = t->cap ? 2 * t->cap : 16;
    t->buckets = mem_zalloc_array(t->cap, sizeof *t->buckets);
    mem_copy((void *)t->buckets, (void *)before, t->unsplit * sizeof *before);
    mem_free((void *)before);
}

static void split_bucket(struct hash_table *t)
{
    struct hash_link *l = t->buckets[--t->unsplit];

    t->buckets[t->unsplit] = NULL;
    for (struct hash_link *next; l; l = next) {
        next = l->next;
        add_to(t, l);
    }
}

void hash_table_add(struct hash_table *t, struct hash_link *l, u64 hash)
{
    if (t->count == t->cap) grow(t);
    for (u32 i = 0; i < SPLITS_PER_ADD && t->unsplit; i++) split_bucket(t);
    l->hash = hash;
    add_to(t, l);
    t->count++;
}

void hash_table_remove(struct hash_table *t, struct hash_link *l)
{
    struct hash_link **at = hash_table_bucket(t, l->hash);

    while (*at != l) at = &(*at)->next;
    *at = l->next;
    t->count--;
}

void hash_table_done(struct hash_table *t)
{
    mem_free(t->buckets);
    *t = (struct hash_table){0};
}
