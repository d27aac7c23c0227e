#include "verify/sim/lost.h"

#include "base/mem.h"
#include "replica/part/status.h"
#include "server/node/node_calls.h"
#include "server/peers/lives.h"
#include "verify/sim/churn.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/faults.h"
#include "verify/sim/host.h"
#include "verify/sim/observe.h"
#include "verify/sim/options.h"
#include "storage/wal/wal_internal.h"

#include <stdio.h>

#define LOG_DIR "wal/r0"

static void lose_file(struct host *h, u64 seq)
{
    char path[WAL_NAME_BYTES];

    wal_name_segment(path, LOG_DIR, seq);
    disk_lose(h->disk, path);
}

/* The last file that has units, as the witness knows it; or one before it. */
static bool lose_one_file(struct host *h, struct prng *p, const struct wal *wal, bool last)
{
    const struct wal_segments *s = &wal->segments;
    u64 head = s->at[s->head]->seq,
        seq = last ? head : s->at[0]->seq + prng_below(p, s->head ? s->head : 1);
    bool is_known = wal->witness.said.end > s->at[s->head]->start_lsn;

    if (last ? !is_known : s->head == 0) return false;
    host_crash(h, true, last ? "the last file of its log is gone" : "a file of its log is gone");
    lose_file(h, seq);
    return true;
}

static bool lose_tail(struct host *h, struct prng *p, const struct wal *wal)
{
    const struct wal_segment *head = wal->segments.at[wal->segments.head];
    u64 known = wal->witness.said.end, seq = head->seq;
    char path[WAL_NAME_BYTES];

    if (known < head->start_lsn + WAL_BLOCK) return false;
    u64 blocks = (known - head->start_lsn) / WAL_BLOCK,
        from = blocks - prng_below(p, u64_min(blocks, 20));
    host_crash(h, true, "the last sectors of its log are gone");
    wal_name_segment(path, LOG_DIR, seq);
    disk_lose_from(h->disk, path, from * WAL_BLOCK);
    return true;
}

static void fire_mount(struct world *w, void *context, u64 lives)
{
    struct host *h = context;
    bool has_lived = h->up || h->boot != lives;

    if (faults_are_over(w) || !disk_is_unmounted(h->disk)) return;
    if (!h->up && has_lived) return; /* it could not start without: the next start makes a new log */
    /* A start with a whole new log drops the old log's keys, and the node rightly refuses that log. */
    if (h->config.read_master && h->boot > lives) return;
    host_crash(h, true, "the disk of its log is mounted");
    disk_mount(h->disk);
    if (has_lived) observe_other_log(w, h);
}

static bool has_rows(struct host *h)
{
    struct parts *ps = node_parts(h->node);

    for (u32 i = 0; i < parts_count(ps); i++)
        if (parts_at(ps, i)->part && part_marker(parts_at(ps, i)->part)) return true;
    return false;
}

/* The disk may be mounted again, before or after others have refilled the replicas. A directory of
 * an older program has no witness, but rows. */
static bool unmount(struct world *w, struct host *h, struct prng *p, const struct wal *wal)
{
    bool by_rows = has_rows(h) && chance_one_in(p, 4);

    if (!wal->witness.said.end || disk_is_unmounted(h->disk)) return false;
    host_crash(h, true, "the disk of its log is not mounted");
    disk_unmount(h->disk, LOG_DIR);
    if (by_rows)
        disk_lose(h->disk, "witness");
    else if (chance_one_in(p, 2))
        world_at(w, w->now + chance_between(p, 100 * NANOS_MS, 8 * NANOS_SEC), EVENT_CRASH, h->id,
                 fire_mount, h, h->boot);
    return true;
}

bool lost_log_strike(struct world *w, struct prng *p)
{
    struct host *h = faults_atlas(w);

    if (!h->up || !h->node || !node_wal(h->node) || observe_others_are_damaged(w, h->id))
        return false;
    const struct wal *wal = node_wal(h->node);
    bool any = false;
    switch (prng_below(p, 4)) {
    case 0: any = unmount(w, h, p, wal); break;
    case 1: any = lose_one_file(h, p, wal, true); break;
    case 2: any = lose_one_file(h, p, wal, false); break;
    default: any = lose_tail(h, p, wal);
    }
    if (any) faults_use_atlas(w);
    return any;
}

static bool lose_leaderless_block(struct world *w, struct prng *p, struct host *h)
{
    if (!h->up || !h->node || node_is_joining(h->node) || observe_others_are_damaged(w, h->id)) return false;
    struct parts *ps = node_parts(h->node);
    if (node_wal(h->node)->segments.at[0]->seq == 1) return false; /* a replay would repair all */
    for (u32 i = 0; i < 64 * parts_count(ps); i++) {
        const struct partition *at = parts_at(ps, (u32)prng_below(p, parts_count(ps)));
        u64 chance = prng_next(p);
        if (!at->part || !part_machine(at->part)->ops->loss.lost) continue;
        if (!engine_would_damage(h->engine, chance, at->store)) continue;
        host_crash(h, true, "some rows of a leaderless replica cannot be read");
        if (!engine_damage(h->engine, chance)) return false;
        disk_doubt(h->disk);
        faults_use_atlas(w);
        return true;
    }
    return false;
}

static void fire_lost_block(struct world *w, void *context, u64 unused)
{
    struct prng *p = world_chance(w, CHANCE_FAULT);

    (void)context, (void)unused;
    if (faults_are_over(w)) return;
    struct host *h = faults_atlas(w);
    if (!disk_is_corrupted(h->disk)) h = w->hosts[prng_below(p, w->nodes)];
    w->fault_count += lose_leaderless_block(w, p, h);
    lost_blocks_start(w);
}

void lost_blocks_start(struct world *w)
{
    nanos wait = chance_between(world_chance(w, CHANCE_FAULT), 100 * NANOS_MS, 3 * NANOS_SEC);

    world_at(w, w->now + wait, EVENT_CRASH, faults_atlas(w)->id, fire_lost_block, NULL, 0);
}

/* The first time the rows are kept, later they come back: as of then, or none, or without some that follow each other. */
bool lost_rows_strike(struct world *w, struct prng *p)
{
    struct host *h = faults_atlas(w);

    if (!engine_has_copy(h->engine, COPY_OF_ROWS)) {
        engine_copy(h->engine, COPY_OF_ROWS);
        return true;
    }
    if (!h->up || !h->node || observe_others_are_damaged(w, h->id)) return false;
    static const char *const what[] = {"its rows are gone", "its rows are older than they were", "some of its rows cannot be read"};
    u64 how = prng_below(p, ARRAY_LEN(what));
    host_crash(h, true, what[how]);
    if (how == 0) engine_wipe(h->engine);
    if (how == 1) engine_go_back(h->engine, COPY_OF_ROWS);
    if (how == 2 && !engine_damage(h->engine, prng_next(p))) return false;
    disk_doubt(h->disk);
    faults_use_atlas(w);
    return true;
}

static bool remembers(const struct host *other, node_id node, u64 mileage)
{
    struct wal_witness *t = mem_zalloc(sizeof *t);
    struct lives l = {0};
    bool knows = false;

    if (wal_witness_decode(disk_durable(other->disk, "witness"), t)) lives_decode(&l, str_from(t->notes, t->notes_len));
    for (u32 i = 0; i < l.count; i++)
        knows |= l.rows[i].node == node && u64_max(l.rows[i].now.mileage, l.rows[i].before.mileage) > mileage;
    mem_free(t);
    return knows;
}

/* Would a start of any of them know, whatever befalls it now, that this one's log had come further than its copy? */
static bool others_remember(const struct world *w, const struct host *h)
{
    node_id self = node_self(h->node)->config.self;

    for (u32 i = 0; i < w->nodes; i++)
        if (w->hosts[i] != h && !w->hosts[i]->parked && !remembers(w->hosts[i], self, h->copy_mileage)) return false;
    return true;
}

static void fire_copy_back(struct world *w, void *context, u64 tries)
{
    struct host *h = context;

    if (faults_are_over(w) || !disk_has_copy(h->disk)) return; /* it is another machine's disk by now */
    bool can_be_noticed = h->up && h->node && !node_is_joining(h->node) && !disk_is_unmounted(h->disk) && others_remember(w, h);
    if (!can_be_noticed || observe_others_are_damaged(w, h->id)) {
        if (tries) world_at(w, w->now + 200 * NANOS_MS, EVENT_CRASH, h->id, fire_copy_back, h, tries - 1);
        return;
    }
    host_crash(h, true, "its directory is copied back from earlier");
    disk_go_back(h->disk);
    engine_go_back(h->engine, COPY_OF_ALL);
    observe_went_back(w, h);
    if (w->cluster) churn_on_copied_back(w, h);
    faults_use_atlas(w);
}

/* A copy of such a replica elects itself, and asks no other node about its past. */
static bool has_sole_voter(struct host *h)
{
    struct parts *ps = node_parts(h->node);

    for (u32 i = 0; i < parts_count(ps); i++)
        if (parts_at(ps, i)->id == PART_CORE && parts_at(ps, i)->part) return part_stats(parts_at(ps, i)->part)->voters == 1;
    return false;
}

/* An operator copies the directory while the node runs, or takes a snapshot of its machine, and puts that back some time later. */
bool copied_back_strike(struct world *w, struct prng *p)
{
    struct host *h = faults_atlas(w);

    if (w->options->upgrade) return false; /* older programs remember nothing */
    if (!h->up || !h->node || node_is_joining(h->node) || disk_is_unmounted(h->disk) || disk_has_copy(h->disk)) return false;
    if (w->cluster && has_sole_voter(h)) return false;
    const struct wal *wal = node_wal(h->node);
    u64 behind = wal_staged(wal) - u64_min(wal_staged(wal), wal_durable(wal));
    h->copy_mileage = wal_mileage(wal) + behind + 2 * WAL_BLOCK; /* of padding, and an empty unit under way */
    engine_copy(h->engine, COPY_OF_ALL);
    disk_copy(h->disk);
    world_at(w, w->now + chance_between(p, 300 * NANOS_MS, 8 * NANOS_SEC), EVENT_CRASH, h->id, fire_copy_back, h, 100);
    return true;
}
