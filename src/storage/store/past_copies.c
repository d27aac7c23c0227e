/* See past_copies.h. */
#include "storage/store/past_copies.h"

#include "base/hash.h"
#include "storage/store/store_internal.h"

struct copied_row {
    struct hash_link link;
    size_t name_len, value_len;
    u8 bytes[]; /* the name, then the value */
};

static str value_of(const struct copied_row *row)
{
    return str_from(row->bytes + row->name_len, row->value_len);
}

str past_copy(struct past_copies *copies, str name, str value)
{
    u64 hash = hash64(name.at, name.len);

    for (struct hash_link *l = hash_table_find(&copies->by_name, hash); l; l = hash_table_next(l)) {
        const struct copied_row *row = CONTAINER_OF(l, struct copied_row, link);
        if (str_equal(str_from(row->bytes, row->name_len), name)) return value_of(row);
    }
    struct copied_row *row = mem_arena_alloc(&copies->arena, sizeof *row + name.len + value.len);
    *row = (struct copied_row){.name_len = name.len, .value_len = value.len};
    mem_copy(row->bytes, name.at, name.len);
    mem_copy(row->bytes + name.len, value.at, value.len);
    hash_table_add(&copies->by_name, &row->link, hash);
    return value_of(row);
}

void past_copies_done(struct past_copies *copies)
{
    hash_table_done(&copies->by_name);
    mem_arena_done(&copies->arena);
    *copies = (struct past_copies){0};
}

void store_copy_past_to(struct store *s, struct past_copies *copies) { s->past_copies = copies; }
