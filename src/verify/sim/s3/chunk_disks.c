/* Nodes with several disks for fragments, and the fault `chunk-disk`. */
#include "verify/sim/s3/s3_internal.h"

#include "server/node/node.h"
#include "verify/sim/disk.h"

#include <stdio.h>

const char *const sim_chunk_disks[SIM_CHUNK_DISKS] = {"/mnt/a", "/mnt/b"};

bool sim_s3_has_chunk_disks(const struct world *w)
{
    return w->options->s3 && !w->options->upgrade && (w->seed % 2 == 0 || w->options->drill);
}

void sim_s3_attach_chunk_disks(struct host *h)
{
    for (u32 i = 0; i < SIM_CHUNK_DISKS; i++) disk_attach(h->disk, sim_chunk_disks[i]);
    (void)snprintf(h->config.chunk_dir, sizeof h->config.chunk_dir, "%s,%s", sim_chunk_disks[0],
                   sim_chunk_disks[1]);
}

void sim_s3_replace_chunk_disk(struct host *h, u32 index)
{
    char mark[32];

    (void)snprintf(mark, sizeof mark, "%s/identity", sim_chunk_disks[index]);
    disk_swap(h->disk, sim_chunk_disks[index], mark);
    sim_s3_on_disk_lost(h->world);
}

static void fire_mend(struct world *w, void *context, u64 arg)
{
    struct host *h = context;

    (void)arg;
    world_say(w, h, "its chunk disks work");
    disk_fail_directory(h->disk, NULL, OK);
}

/* Some faults outlast replace-after. */
bool sim_s3_strike_chunk_disk(struct world *w, struct prng *p)
{
    static const err faults[] = {ERR_IO, ERR_NOT_FOUND, ERR_NO_SPACE};
    struct host *h = w->hosts[prng_below(p, w->nodes)];
    const char *path = sim_chunk_disks[prng_below(p, SIM_CHUNK_DISKS)];
    err how = faults[prng_below(p, ARRAY_LEN(faults))];

    if (!sim_s3_has_chunk_disks(w) || !h->node || !node_objects(h->node)) return false;
    world_say(w, h, "%s fails: %s", path, err_text(how));
    disk_fail_directory(h->disk, path, how);
    world_at(w, w->now + chance_between(p, NANOS_SEC, 25 * NANOS_SEC), EVENT_HEAL, h->id, fire_mend,
             h, 0);
    return true;
}
