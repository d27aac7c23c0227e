/* See partitions.h. */
#include "model/coordinator/partitions.h"

#include "base/search.h"

#include <stdlib.h>

#define PARTITION_BYTES sizeof(struct coordinator_partition)

struct coordinator_partition coordinator_partition_of(const u8 topic[16], u32 index)
{
    struct coordinator_partition p;

    mem_copy(p.topic, topic, sizeof p.topic);
    put_u32be(p.index, index);
    return p;
}

int coordinator_partition_compare(const struct coordinator_partition *a,
                                  const struct coordinator_partition *b)
{
    return memcmp(a, b, PARTITION_BYTES);
}

static int compare(const void *a, const void *b) { return coordinator_partition_compare(a, b); }

void coordinator_set_sort(struct buf *partitions)
{
    struct coordinator_partition *p = (void *)buf_bytes(partitions);
    u32 count = coordinator_set_count(buf_str(partitions)), kept = 1;

    if (!count) return;
    qsort(p, count, PARTITION_BYTES, compare);
    for (u32 i = 1; i < count; i++)
        if (compare(&p[kept - 1], &p[i])) p[kept++] = p[i];
    buf_truncate(partitions, kept * PARTITION_BYTES);
}

bool coordinator_set_is_valid(str set)
{
    for (u32 i = 1; i < coordinator_set_count(set); i++)
        if (compare(coordinator_set_at(set, i - 1), coordinator_set_at(set, i)) >= 0) return false;
    return set.len % PARTITION_BYTES == 0;
}

bool coordinator_set_has(str set, const struct coordinator_partition *p)
{
    u32 at, count = coordinator_set_count(set);

    LOWER_BOUND(at, count, compare(coordinator_set_at(set, at), p) < 0);
    return at < count && !compare(coordinator_set_at(set, at), p);
}

const struct coordinator_partition *coordinator_set_topic(str set, const u8 topic[16])
{
    u32 at, count = coordinator_set_count(set);

    LOWER_BOUND(at, count, memcmp(coordinator_set_at(set, at)->topic, topic, 16) < 0);
    bool is_found = at < count && mem_equal(coordinator_set_at(set, at)->topic, topic, 16);
    return is_found ? coordinator_set_at(set, at) : NULL;
}

bool coordinator_sets_meet(str a, str b)
{
    for (u32 i = 0; b.len && i < coordinator_set_count(a); i++)
        if (coordinator_set_has(b, coordinator_set_at(a, i))) return true;
    return false;
}

bool coordinator_set_includes(str set, str subset)
{
    for (u32 i = 0; i < coordinator_set_count(subset); i++)
        if (!coordinator_set_has(set, coordinator_set_at(subset, i))) return false;
    return true;
}

str coordinator_set_union(str a, str b, struct buf *out)
{
    buf_clear(out);
    buf_append_str(out, a);
    buf_append_str(out, b);
    coordinator_set_sort(out);
    return buf_str(out);
}

static str filter(str a, str b, bool is_in_b, struct buf *out)
{
    buf_clear(out);
    for (u32 i = 0; i < coordinator_set_count(a); i++)
        if (coordinator_set_has(b, coordinator_set_at(a, i)) == is_in_b)
            buf_append(out, coordinator_set_at(a, i), PARTITION_BYTES);
    return buf_str(out);
}

str coordinator_set_intersect(str a, str b, struct buf *out) { return filter(a, b, true, out); }

str coordinator_set_subtract(str a, str b, struct buf *out) { return filter(a, b, false, out); }
