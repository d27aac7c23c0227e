/* See measure.h. */
#include "server/stored/measure.h"

#include "model/kv/redis/subscriptions.h"
#include "model/kv/redis/usage.h"
#include "replica/part/status.h"
#include "server/node/engines.h"
#include "server/node/node_state.h"
#include "server/node/resync.h"
#include "server/objects/resync.h"
#include "storage/segments/segments.h"
#include "storage/store/size.h"

/* Also a replica that the map has dropped, and whose rows are still being deleted. */
static const struct partition *find(const struct node *n, const struct core_part *group,
                                    bool stands_in)
{
    const struct partition *h = parts_find(n->host.parts, group->id);
    const struct replica_row *row = h ? replicas_find(&n->host.replicas, h->id) : NULL;

    return h && (h->part || h->store) && (row && replica_stands_in(row->replica)) == stands_in
               ? h
               : NULL;
}

static bool is_voter(const struct node *n, const struct core_part *group)
{
    for (u32 i = 0; i < group->member_count; i++)
        if (group->members[i].node == n->self.config.self && group->members[i].role == CORE_VOTER)
            return true;
    return false;
}

static bool is_intact(struct part *p)
{
    return !resync_lacks_rows(p) && !part_is_blank(p) && !part_durability(p).recovering &&
           !engines_status(part_machine(p)).takes_state &&
           !(part_segments(p) && segments_damaged_count(part_segments(p)));
}

bool measure_replica(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    const struct partition *h = find(n, group, false);

    if (!h) return false;
    out->is_intact = h->part && is_voter(n, group) && is_intact(h->part) &&
                     !scrub_doubts(&n->scrub, h->store) && !disks_is_data_in_doubt(&n->disks);
    out->disk_bytes = store_disk_bytes(h->store);
    out->memory_bytes = store_memory_bytes(h->store);
    return true;
}

bool measure_topic(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    const struct partition *h = find(n, group, false);

    if (!h || !measure_replica(n, group, out)) return false;
    if (h->part && part_segments(h->part))
        out->disk_bytes += segments_bytes(part_segments(h->part));
    out->memory_bytes = STORED_UNMEASURED;
    return true;
}

bool measure_stand_in(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    const struct partition *h = find(n, group, true);

    if (!h) return false;
    out->disk_bytes = store_disk_bytes(h->store);
    out->memory_bytes = store_memory_bytes(h->store);
    return true;
}

bool measure_fragments(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    bool is_present = objects_measure(n->objects, group, &out->disk_bytes, &out->is_intact);

    out->memory_bytes = 0;
    out->is_intact &= !disks_is_data_in_doubt(&n->disks); /* the node's identity is there */
    return is_present;
}

bool measure_presence(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    (void)out;
    return find(n, group, false);
}

bool measure_nothing(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    (void)n, (void)group, (void)out;
    return false;
}

bool measure_log(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    (void)group;
    out->disk_bytes = node_log_bytes(n);
    return true;
}

/* ---- What a Redis partition has besides its keys ---- */

static struct kv_usage usage_of(const struct node *n, const struct core_part *group)
{
    const struct partition *h = find(n, group, false);

    return h && h->part ? kv_machine_usage(part_machine(h->part)) : (struct kv_usage){0};
}

bool measure_indexes(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    out->disk_bytes = 0;
    out->memory_bytes = usage_of(n, group).indexes;
    return find(n, group, false);
}

bool measure_history(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    out->memory_bytes = usage_of(n, group).history;
    return out->memory_bytes;
}

bool measure_feed(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    out->memory_bytes = usage_of(n, group).feed;
    return out->memory_bytes;
}

bool measure_backlogs(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    out->memory_bytes = usage_of(n, group).backlogs;
    return out->memory_bytes;
}

bool measure_scripts(const struct node *n, const struct core_part *group, struct stored_copy *out)
{
    out->memory_bytes = usage_of(n, group).scripts;
    return out->memory_bytes;
}

bool measure_private_rows(const struct node *n, const struct core_part *group,
                          struct stored_copy *out)
{
    out->memory_bytes = usage_of(n, group).private_rows;
    return out->memory_bytes;
}

struct name_search {
    str prefix;
    bool is_found;
};

static void match_name(void *context, str name)
{
    struct name_search *s = context;

    s->is_found |= str_begins(name, s->prefix);
}

bool stored_has_subscription(const struct node *n, const struct core_keyspace *k, str prefix)
{
    struct name_search s = {prefix, false};

    for (u32 i = 0; i < k->part_count; i++) {
        const struct partition *h = find(n, k->parts[i], false);
        if (h && h->part) kv_each_subscription(part_machine(h->part), match_name, &s);
    }
    return s.is_found;
}
