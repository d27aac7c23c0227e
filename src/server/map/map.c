#include "server/map/map.h"

void map_init(struct map *m, struct self *self, struct peers *peers, struct parts *parts)
{
    *m = (struct map){.self = self, .peers = peers, .parts = parts, .copy = core_new(NULL)};
}

void map_done(struct map *m)
{
    core_free(m->copy);
    core_free(m->next);
}

static u64 epoch_of(const struct core *core)
{
    const struct core_cluster *k = core ? core_cluster(core) : NULL;
    return k ? k->epoch : 0;
}

struct partition *map_core_partition(const struct map *m)
{
    return parts_find(m->parts, PART_CORE);
}

struct core *map_core_here(const struct map *m)
{
    struct partition *h = map_core_partition(m);
    return h && h->part ? core_machine_core(part_machine(h->part)) : NULL;
}

const struct core *map_newest(const struct map *m)
{
    if (!m) return NULL;
    const struct core *own = map_core_here(m);
    const struct core_cluster *newer = core_cluster(m->copy), *mine = own ? core_cluster(own) : NULL;

    if (!own || (newer && (!mine || newer->epoch > mine->epoch))) return m->copy;
    return own;
}

u64 map_epoch(const struct map *m)
{
    return epoch_of(map_newest(m));
}

bool map_is_founded(const struct map *m)
{
    return map_epoch(m) != 0;
}

bool map_leads_core(const struct map *m)
{
    struct partition *h = map_core_partition(m);
    return h && h->part && raft_is_leader(part_raft(h->part));
}

node_id map_core_leader(const struct map *m)
{
    struct partition *h = map_core_partition(m);
    return h ? partition_leader(h) : 0;
}
