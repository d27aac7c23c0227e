/* Prefetching of rows that will be read soon. Finding a row takes three dependent loads: the slot,
 * the leaf and the row. A hint passes through a stage for each, and moves on when a few further
 * hints or reads have given its last load the time to arrive. */
#include "storage/store/store_internal.h"

enum { SLOT_WAIT = 2, LEAF_WAIT = 3 }; /* hints */

_Static_assert(SLOT_WAIT + LEAF_WAIT < PREFETCH_HINTS, "a hint outlasts its stages");

static void prefetch_leaf(struct store *s)
{
    const struct prefetch_hint *hint = &s->prefetch.hints[s->prefetch.leaves++ % PREFETCH_HINTS];
    struct keyspace *ks = store_keyspace(s, hint->keyspace);

    if (ks) table_prefetch_leaf(ks, hint->position);
}

static void prefetch_row(struct store *s)
{
    const struct prefetch_hint *hint = &s->prefetch.hints[s->prefetch.rows++ % PREFETCH_HINTS];
    struct keyspace *ks = store_keyspace(s, hint->keyspace);

    if (ks) table_prefetch_row(ks, hint->position);
}

void store_prefetch(struct store *s, u32 keyspace, str key)
{
    struct prefetch *p = &s->prefetch;
    struct keyspace *ks = store_keyspace(s, keyspace);

    if (!ks || ks->by_key) return;
    u64 position = store_position(key);
    table_prefetch_slot(ks, position);
    p->hints[p->slots++ % PREFETCH_HINTS] = (struct prefetch_hint){position, keyspace};
    if (p->slots - p->leaves > SLOT_WAIT) prefetch_leaf(s);
    if (p->leaves - p->rows > LEAF_WAIT) prefetch_row(s);
}

void prefetch_advance(struct store *s)
{
    if (s->prefetch.rows != s->prefetch.leaves) prefetch_row(s);
    if (s->prefetch.leaves != s->prefetch.slots) prefetch_leaf(s);
}
