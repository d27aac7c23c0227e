/* See table_copy.h. */
#include "replica/machine/table_copy.h"

#include "base/mem.h"
#include "base/search.h"

bool table_copy_add(void *table, str key, str value)
{
    struct table_copy *t = table;

    t->rows = mem_grow(t->rows, t->count, &t->cap, sizeof *t->rows);
    t->rows[t->count++] = (struct copied_row){.key = str_copy(key), .value = str_copy(value)};
    t->unclaimed++;
    return true;
}

void table_copy_done(struct table_copy *t)
{
    for (u32 i = 0; i < t->count; i++) {
        str_free(&t->rows[i].key);
        str_free(&t->rows[i].value);
    }
    mem_free(t->rows);
}

static struct copied_row *find(const struct table_copy *t, str key)
{
    u32 at;

    LOWER_BOUND(at, t->count, str_compare(t->rows[at].key, key) < 0);
    return at < t->count && str_equal(t->rows[at].key, key) ? &t->rows[at] : NULL;
}

bool table_copy_has(const struct table_copy *t, str key) { return find(t, key); }

str table_copy_claim(struct table_copy *t, str key)
{
    struct copied_row *referenced_row = find(t, key);

    assert(referenced_row);
    assert(!referenced_row->is_claimed);
    referenced_row->is_claimed = true;
    t->unclaimed--;
    return referenced_row->value;
}
