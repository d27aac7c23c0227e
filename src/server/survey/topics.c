#include "server/survey/topics.h"

#include "base/mem.h"

#include <stdlib.h>

#define LABEL_PREFIX STR("topic:")

struct partition_item {
    u64 keyspace_id;
    u32 item; /* in s->groups */
};

static int compare_partitions(const void *a, const void *b)
{
    const struct partition_item *x = a, *y = b;

    if (x->keyspace_id != y->keyspace_id) return x->keyspace_id < y->keyspace_id ? -1 : 1;
    return (x->item > y->item) - (x->item < y->item);
}

/* Partitions that were added later are not next to the topic's others in the document. */
static struct partition_item *sorted_partitions(const struct json *j, u32 *count)
{
    u32 groups = json_get(j, 0, "groups");
    struct partition_item *all = mem_zalloc_array(json_count(j, groups) + 1, sizeof *all);

    *count = 0;
    for (u32 g = groups ? json_each(j, groups, 0) : 0; g; g = json_each(j, groups, g))
        if (str_begins(json_get_str(j, g, "keyspace"), LABEL_PREFIX) && !json_get(j, g, "hidden"))
            all[(*count)++] = (struct partition_item){json_get_u64(j, g, "keyspace-id"), g};
    qsort(all, *count, sizeof *all, compare_partitions);
    return all;
}

enum holder_rank {
    RANK_NONE,
    RANK_NOTHING,
    RANK_SETTING,
    RANK_TRANSFER,
    RANK_TRANSACTION,
    RANK_FUTURE
};

static enum holder_rank rank_of(str holder)
{
    if (!holder.len) return RANK_NONE;
    if (str_equal(holder, STR("nothing"))) return RANK_NOTHING;
    if (str_equal(holder, STR("transfer"))) return RANK_TRANSFER;
    if (str_equal(holder, STR("transaction"))) return RANK_TRANSACTION;
    return str_equal(holder, STR("future-timestamp")) ? RANK_FUTURE : RANK_SETTING;
}

/* `holder_bytes` is the size of the partition that t->holder is of. */
static void add_partition(struct survey *s, u32 item, struct survey_topic *t, u64 *holder_bytes)
{
    const struct json *local = NULL;
    u32 led = survey_led(s, json_get_u64(&s->groups, item, "id"), &local);

    t->partitions++;
    if (!led) return;
    u64 start = json_get_u64(local, led, "start"), end = json_get_u64(local, led, "end");
    u64 bytes = json_get_u64(local, led, "bytes");
    str holder = json_get_str(local, led, "held-by");
    enum holder_rank rank = rank_of(holder), best = rank_of(t->holder);
    t->led++;
    t->offsets += end - u64_min(start, end);
    t->bytes += bytes;
    if (rank < best || (rank == best && bytes <= *holder_bytes)) return;
    t->holder = holder;
    t->holder_partition = (u32)json_get_u64(&s->groups, item, "partition");
    t->is_holder_unusual = rank > RANK_SETTING;
    *holder_bytes = bytes;
}

struct survey_topic *survey_topics(struct survey *s, u32 *count)
{
    u32 partition_count, cap = 0;
    struct partition_item *partitions = sorted_partitions(&s->groups, &partition_count);
    struct survey_topic *topics = NULL;
    u64 holder_bytes = 0;

    *count = 0;
    for (u32 i = 0; i < partition_count; i++) {
        if (!i || partitions[i].keyspace_id != partitions[i - 1].keyspace_id) {
            str label = json_get_str(&s->groups, partitions[i].item, "keyspace");
            topics = mem_grow(topics, *count, &cap, sizeof *topics);
            topics[(*count)++] = (struct survey_topic){
                .name = str_from(label.at + LABEL_PREFIX.len, label.len - LABEL_PREFIX.len),
                .keyspace_id = partitions[i].keyspace_id};
            holder_bytes = 0;
        }
        add_partition(s, partitions[i].item, &topics[*count - 1], &holder_bytes);
    }
    mem_free(partitions);
    return topics;
}
