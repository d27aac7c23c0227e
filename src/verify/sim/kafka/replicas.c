/* The replicas of topics, seen from inside: faults that strike them, and the rule that nothing else
 * damages their segment files. Clients cannot check that rule, because repair hides a damaged file. */
#include "model/topic/machine.h"
#include "replica/part/status.h"
#include "server/host/parts.h"
#include "storage/segments/segments.h"
#include "verify/sim/disk.h"
#include "verify/sim/faults.h"
#include "verify/sim/groups.h"
#include "verify/sim/kafka/broker_client.h"
#include "verify/sim/kafka/kafka.h"

#include <inttypes.h>

/* ---- faults ---- */

struct file_choice {
    bool wants_newest; /* of a replica: compaction has seldom passed that one */
    u32 candidates;
    char path[SEGMENT_PATH_BYTES];
};

static void choose_file(struct file_choice *choice, const struct partition *replica, struct prng *p)
{
    const struct segments *s = replica->part ? part_segments(replica->part) : NULL;

    for (u32 i = s ? segments_list(s)->count : 0; i-- > 0;) {
        const struct segment_file *f = &segments_list(s)->files[i];
        if (!segments_is_settled(s, f)) continue;
        if (chance_one_in(p, ++choice->candidates))
            segment_path((struct segment_name){replica->id, f->number, false}, choice->path);
        if (choice->wants_newest) return;
    }
}

/* Long enough for the others to compact, and to drop tombstones. Only one node at a time. */
static bool keep_away(struct world *w, struct host *h, struct prng *p, nanos longest)
{
    if (!h->up || (w->options->memory && !groups_can_do_without(w, h))) return false;
    for (u32 i = 0; i < w->nodes; i++)
        if (!w->hosts[i]->up && !w->hosts[i]->parked) return false;
    host_crash(h, chance_one_in(p, 2), "killed, and stays away");
    host_start_at(h, w->now + chance_between(p, longest / 4, longest));
    return true;
}

/* Only on the atlas node, so every record keeps an intact copy. The fault excuses nothing else: the
 * node must go on, and keep its log. */
bool sim_kafka_strike_segment(struct world *w, struct prng *p)
{
    struct host *h = faults_atlas(w);
    struct file_choice choice = {.wants_newest = chance_one_in(p, 2)};

    if (!w->kafka || !h->up || !h->node || node_is_joining(h->node)) return false;
    for (u32 i = 0; i < parts_count(node_parts(h->node)); i++) {
        const struct partition *replica = parts_at(node_parts(h->node), i);
        if (groups_partition_can_do_without(w, replica->id, h)) choose_file(&choice, replica, p);
    }
    if (!choice.candidates || !disk_flip_bit_in(h->disk, choice.path, p)) return false;
    w->kafka->may_lack_files |= BIT(h->id - 1);
    world_say(w, h, "a bit of %s is flipped", choice.path);
    /* A restart empties the cache, and the peers have other files by the time of the repair. */
    if (chance_one_in(p, 3)) (void)keep_away(w, h, p, 3 * NANOS_SEC);
    return true;
}

bool sim_kafka_strike_absence(struct world *w, struct prng *p)
{
    return w->kafka && keep_away(w, w->hosts[prng_below(p, w->nodes)], p, 8 * NANOS_SEC);
}

/* A partition of which this host has a replica with an open transaction; 0: none. */
static u64 partition_in_transaction(const struct host *h)
{
    struct topic_offsets offsets;

    for (u32 i = 0; i < parts_count(node_parts(h->node)); i++) {
        const struct partition *replica = parts_at(node_parts(h->node), i);
        if (replica->part && topic_machine_offsets(part_machine(replica->part), &offsets) &&
            offsets.stable < offsets.end)
            return replica->id;
    }
    return 0;
}

/* Two replicas of a partition with an open transaction stay down for longer than a broker waits for
 * a write. If the coordinator keeps its majority, the first attempt at the marker fails. */
bool sim_kafka_strike_outage(struct world *w, struct prng *p)
{
    u32 first = (u32)prng_below(p, w->nodes), killed = 0;
    nanos until = w->now + chance_between(p, 9 * NANOS_SEC, 13 * NANOS_SEC);
    u64 id = 0;

    if (!w->kafka || w->nodes < 5) return false;
    for (u32 i = 0; i < w->nodes; i++)
        if (!w->hosts[i]->up && !w->hosts[i]->parked) return false;
    for (u32 i = 0; i < w->nodes && killed < 2; i++) {
        struct host *h = w->hosts[(first + i) % w->nodes];
        if (!h->up || !h->node || node_is_joining(h->node)) continue;
        if (!id) id = partition_in_transaction(h);
        const struct partition *replica = id ? parts_way(node_parts(h->node), id) : NULL;
        if (!replica || !replica->part) continue;
        host_crash(h, chance_one_in(p, 2), "killed with an open transaction, and stays away");
        host_start_at(h, until);
        killed++;
    }
    return killed;
}

/* ---- what is watched ---- */

void sim_kafka_watch_replica(struct host *h, u64 id, struct part *part,
                             struct sim_transfer_counts *seen)
{
    struct sim_kafka *k = h->world->kafka;
    const struct segments *s = part_segments(part);

    if (!s) return;
    const struct part_stats *stats = part_stats(part);
    k->snapshots += stats->snapshots_installed - seen->snapshots;
    k->repairs += stats->repairs - seen->repairs;
    *seen = (struct sim_transfer_counts){stats->snapshots_installed, stats->repairs};

    /* On a full disk, expired files are deleted before the checkpoint that drops them. */
    if (disk_is_doubtful(h->disk) || disk_is_full(h->disk)) k->may_lack_files |= BIT(h->id - 1);
    const struct segment_file *f = segments_first_damaged(s);
    if (f && !(k->may_lack_files & BIT(h->id - 1)) && !disk_is_dead(h->disk))
        world_violation(h->world,
                        "kafka: partition %" PRIu64 " on n%u has lost the file of the offsets "
                        "%" PRIu64 "-%" PRIu64 ", though its disk has kept all that was synced",
                        id, h->id, f->first, f->end);
}
