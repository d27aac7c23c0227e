/* See keys.h. */
#include "model/search/keys.h"

#include "base/hash.h"
#include "base/mem.h"

struct member {
    struct hash_link link;
    str key;
    u8 bytes[];
};

static bool has_hashed(const struct search_keys *s, str key, u64 hash)
{
    for (struct hash_link *l = hash_table_find(&s->table, hash); l; l = hash_table_next(l))
        if (str_equal(CONTAINER_OF(l, struct member, link)->key, key)) return true;
    return false;
}

bool search_keys_has(const struct search_keys *s, str key)
{
    return s->count && has_hashed(s, key, hash64(key.at, key.len));
}

void search_keys_add(struct search_keys *s, str key)
{
    u64 hash = hash64(key.at, key.len);

    if (has_hashed(s, key, hash)) return;
    struct member *m = mem_arena_alloc(&s->bytes, sizeof *m + key.len);
    mem_copy(m->bytes, key.at, key.len);
    m->key = str_from(m->bytes, key.len);
    hash_table_add(&s->table, &m->link, hash);
    s->at = mem_grow(s->at, s->count, &s->cap, sizeof *s->at);
    s->at[s->count++] = m->key;
}

void search_keys_done(struct search_keys *s)
{
    mem_free(s->at);
    hash_table_done(&s->table);
    mem_arena_done(&s->bytes);
    *s = (struct search_keys){0};
}
