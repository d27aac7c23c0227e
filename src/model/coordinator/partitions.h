/* A topic partition, and sets of them. A set is a string of partitions in ascending order. */
#pragma once

#include "base/buf.h"

struct coordinator_partition { /* ordered like its bytes */
    u8 topic[16];
    u8 index[4]; /* big-endian */
};

struct coordinator_partition coordinator_partition_of(const u8 topic[16], u32 index);
int coordinator_partition_compare(const struct coordinator_partition *a,
                                  const struct coordinator_partition *b);

static inline u32 coordinator_set_count(str set)
{
    return (u32)(set.len / sizeof(struct coordinator_partition));
}

static inline const struct coordinator_partition *coordinator_set_at(str set, u32 index)
{
    return (const struct coordinator_partition *)set.at + index;
}

void coordinator_set_sort(struct buf *partitions); /* makes a set of any run of partitions */
bool coordinator_set_is_valid(str set);
bool coordinator_set_has(str set, const struct coordinator_partition *p);
/* The set's first partition of this topic, or NULL. */
const struct coordinator_partition *coordinator_set_topic(str set, const u8 topic[16]);
bool coordinator_sets_meet(str a, str b);
bool coordinator_set_includes(str set, str subset);

/* These replace the content of `out`, which must not hold an argument. They return that content. */
str coordinator_set_union(str a, str b, struct buf *out);
str coordinator_set_intersect(str a, str b, struct buf *out);
str coordinator_set_subtract(str a, str b, struct buf *out);
