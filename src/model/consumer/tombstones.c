/* See tombstones.h. */
#include "model/consumer/tombstones.h"

#include <stdlib.h>

/* A key may still exist after a swap, and only a snapshot would publish that key again. */
bool tombstones_are_due(const struct consumer_definition *d, const struct record *r)
{
    return d->publishes_tombstones && record_is_flush(r) &&
           (d->publishes_snapshot || str_begins(r->event, STR("flush")));
}

static int compare_records(const void *a, const void *b)
{
    const struct record *left = a, *right = b;
    int order = str_compare(left->key, right->key);

    return order ? order : (left->offset > right->offset) - (left->offset < right->offset);
}

static bool is_of_source(const struct consumer_definition *d, const struct record *r)
{
    str headers = r->headers, name, value;

    return take_bulk_pair(&headers, &name, &value) && str_equal(name, STR(KEYSPACE_HEADER)) &&
           str_equal(value, d->source) && str_begins(r->key, d->prefix);
}

bool tombstones_put(const struct consumer_definition *d, u32 partition, str page,
                    struct commands *out)
{
    struct record *all = NULL;
    u32 count = 0, cap = 0;
    bool ok = true;

    while (ok && page.len) {
        all = mem_grow(all, count, &cap, sizeof *all);
        ok = record_take_message(&page, partition, &all[count]);
        count += ok && all[count].key.at;
    }
    if (count) qsort(all, count, sizeof *all, compare_records);
    for (u32 i = 0; ok && i < count; i++) {
        bool is_last = i + 1 == count || !str_equal(all[i].key, all[i + 1].key);
        if (is_last && is_of_source(d, &all[i]))
            COMMANDS_ADD(out, STR("Q.TOPIC"), STR("ADD"), d->topic, all[i].key, STR(""),
                         STR("TOMBSTONE"), STR("PARTITION"), NUMBER_STR(partition));
    }
    mem_free(all);
    return ok;
}
