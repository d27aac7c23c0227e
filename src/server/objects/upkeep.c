/* Decides when each member of this node has a pass, and carries out what the map says of it: the
 * steps of a move, and the deletion of a former member's files. */
#include "server/objects/objects_internal.h"

#include "runtime/env/owners.h"
#include "server/peers/peers.h"
#include "wire/peer/map.h"

#define WORKERS_MAX  2
#define BACKOFF_MIN  NANOS_SEC
#define BACKOFF_MAX  (5 * 60 * NANOS_SEC)
#define PASS_EVERY   (6 * 3600 * NANOS_SEC) /* in case a hint was lost */
#define LOOK_EVERY   (500 * NANOS_MS)
#define REPORT_EVERY (5 * NANOS_SEC)

void upkeep_schedule(struct objects *o, struct member *m, nanos delay)
{
    if (m->due <= o->self->now + delay) return;
    m->due = o->self->now + delay;
    if (!delay) coroutine_wake(o->upkeep.scheduler);
}

void upkeep_schedule_all(struct objects *o, nanos delay)
{
    LIST_EACH(at, &o->members.all) upkeep_schedule(o, CONTAINER_OF(at, struct member, link), delay);
}

void upkeep_suspect(struct objects *o, struct member *m, const struct chunk_id *id)
{
    for (u32 i = 0; i < m->suspect_count; i++)
        if (!chunk_id_compare(&m->suspects[i], id)) return;
    if (m->suspect_count < MEMBER_SUSPECTS_MAX) m->suspects[m->suspect_count++] = *id;
    if (!m->is_busy) upkeep_schedule(o, m, NANOS_SEC); /* else the end of its pass does that */
}

/* ---- Former members ---- */

/* Numbers are given out in order and never again, so an old map is never wrong about this. */
static bool has_left(const struct core *map, const struct chunk_dir *dir)
{
    const struct core_part *p = core_part(map, dir->group);

    if (!p) return dir->group < core_cluster(map)->next_part;
    return dir->replica < p->next_replica && !core_replica_node(p, dir->replica);
}

/* ---- Moves ---- */

struct step_report {
    struct cluster_request request;
    struct coroutine *co;
    bool has_ended;
};

static void on_reported(struct cluster_request *request, const struct core_reply *reply,
                        const struct outcome *failed)
{
    struct step_report *report = CONTAINER_OF(request, struct step_report, request);

    (void)reply, (void)failed;
    report->has_ended = true;
    coroutine_wake(report->co);
}

/* The changed map brings the next pass. If it does not change, the backoff does. */
static enum pass_result report_step(struct coroutine *co, const struct chunk_group *g, u8 op,
                                    u8 step)
{
    struct cluster *cluster = objects_of(co)->node.cluster;
    struct step_report report = {.request.done = on_reported, .co = co};

    if (coroutine_is_cancelled(co)) return PASS_UNFINISHED;
    cluster_ask(cluster, &report.request,
                &(struct core_command){.op = op, .part = g->id, .epoch = g->epoch, .step = step},
                0);
    while (!report.has_ended && coroutine_wait(co, NANOS_NEVER)) continue;
    if (!report.has_ended) cluster_cancel(cluster, &report.request);
    return PASS_UNFINISHED;
}

/* No chunk is written to a group during its move. So the new member is complete from its SWAP on,
 * and any member can end the move. */
static enum pass_result work_on(struct coroutine *co, struct member *m)
{
    const struct core *map = objects_map(co);
    struct chunk_group g;

    if (map && has_left(map, &m->dir)) return retire_pass(co, m);
    if (!m->is_current || !chunk_group_get(co, m->dir.group, &g)) return PASS_UNFINISHED;
    if (g.op.step == CORE_STEP_SWAP || g.op.step == CORE_STEP_UNDO)
        return report_step(co, &g, CORE_PART_DONE, 0);
    if (g.op.kind != CORE_OP_MOVE || g.op.in != m->dir.replica) return repair_pass(co, m);
    if (g.op.step == CORE_STEP_BEGUN)
        return report_step(co, &g, CORE_PART_STEP, CORE_STEP_PREPARED);
    if (repair_pass(co, m) == PASS_UNFINISHED) return PASS_UNFINISHED;
    return report_step(co, &g, CORE_PART_STEP, CORE_STEP_SWAP);
}

/* ---- Passes ---- */

static void run_pass(struct coroutine *co, void *context)
{
    struct objects *o = objects_of(co);
    struct member *m = context;
    enum pass_result result = work_on(co, m);
    nanos backoff_max = u64_min(BACKOFF_MAX, objects_garbage_delay(co));

    m->is_busy = false;
    o->upkeep.workers--;
    if (coroutine_is_cancelled(co)) return;
    bool is_settled = result == PASS_SETTLED && !m->suspect_count && !m->gap.is_open &&
                      m->inventory.is_done && !m->inventory.empty_files;
    m->backoff = is_settled ? 0 : u64_min(u64_max(2 * m->backoff, BACKOFF_MIN), backoff_max);
    upkeep_schedule(o, m, is_settled ? PASS_EVERY : m->backoff);
    coroutine_wake(o->upkeep.scheduler);
}

/* Moves first, because a group takes no writes during one. Then the least redundant. */
static i64 urgency_of(const struct core *map, const struct member *m)
{
    const struct core_part *p = core_part(map, m->dir.group);

    if (p && p->op.kind != CORE_OP_NONE && m->is_current) return INT64_MAX;
    return m->health.is_known ? -(i64)m->health.least_spare : 0;
}

static u32 count_hung_passes(const struct objects *o)
{
    u32 count = 0;

    for (const struct list *at = o->members.all.next; at != &o->members.all; at = at->next) {
        const struct member *m = CONTAINER_OF(at, struct member, link);
        count += m->is_busy && m->disk && m->disk->hangs;
    }
    return count;
}

static void start_passes(struct objects *o, const struct core *map)
{
    while (o->upkeep.workers < WORKERS_MAX + count_hung_passes(o)) {
        struct member *best = NULL;
        LIST_EACH(at, &o->members.all)
        {
            struct member *m = CONTAINER_OF(at, struct member, link);
            if (m->is_busy || m->is_retired || m->due > o->self->now) continue;
            if (!best || urgency_of(map, m) > urgency_of(map, best)) best = m;
        }
        if (!best) return;
        list_remove(&best->link); /* equals take turns */
        list_push(&o->members.all, &best->link);
        best->is_busy = true;
        best->due = NANOS_NEVER;
        o->upkeep.workers++;
        /* Writes wait for a move, and data without redundancy must not wait for clients. */
        bool is_urgent = urgency_of(map, best) >= (best->health.is_known ? 0 : 1);
        coroutine_set_owner(objects_start(o, run_pass, best),
                            is_urgent ? OWNER_CONNECTIONS : OWNER_BACKGROUND);
    }
}

/* ---- The map, and the peers ---- */

static void follow_group(struct objects *o, const struct core_part *p)
{
    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *row = &p->members[i];
        if (!member_is_of_this_disk(o, row)) continue;
        struct member *m = member_get(o, p->id, row->replica);
        m->is_current = true;
        if (m->seen_epoch == p->epoch) continue;
        m->seen_epoch = p->epoch;
        m->backoff = 0;
        bool has_to_act = p->op.kind == CORE_OP_NONE || p->op.in == row->replica;
        upkeep_schedule(o, m, has_to_act ? 0 : 2 * BACKOFF_MIN);
    }
}

/* Changes when a bucket is dropped: every other change of these counts cancels out. */
static u64 count_dropped_keyspaces(const struct core *map)
{
    u32 count;

    core_keyspaces(map, &count);
    return core_cluster(map)->next_keyspace - count;
}

static void follow_map(struct objects *o, const struct core *map)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    LIST_EACH(at, &o->members.all) CONTAINER_OF(at, struct member, link)->is_current = false;
    for (u32 i = 0; i < count; i++)
        if (parts[i]->is_chunk_group) follow_group(o, parts[i]);
    bool has_drop = count_dropped_keyspaces(map) != o->upkeep.dropped_keyspaces;
    o->upkeep.dropped_keyspaces = count_dropped_keyspaces(map);
    LIST_EACH(at, &o->members.all)
    {
        struct member *m = CONTAINER_OF(at, struct member, link);
        if (!m->is_current && has_left(map, &m->dir)) upkeep_schedule(o, m, 0);
        if (has_drop && (m->state.fragments || !list_is_empty(&m->writes) || m->is_busy))
            upkeep_schedule(o, m, NANOS_SEC);
    }
}

/* A peer that is back may lack chunks, or have some that were deleted. */
static void follow_peers(struct objects *o)
{
    u64 connects = peers_stats(o->node.peers)->connects;

    if (connects == o->upkeep.connects) return;
    o->upkeep.connects = connects;
    LIST_EACH(at, &o->members.all)
    {
        struct member *m = CONTAINER_OF(at, struct member, link);
        if (m->backoff) upkeep_schedule(o, m, m->resync.state == MEMBER_COMPLETE ? BACKOFF_MIN : 0);
        m->backoff = u64_min(m->backoff, BACKOFF_MIN);
    }
}

/* The first member that this node can reach reports the size of a group. */
static u32 reporter_of(const struct objects *o, const struct core *map, const struct core_part *p)
{
    for (const struct core_member *row = p->members; row < p->members + p->member_count; row++)
        if (!core_member_is_given_up(map, row) &&
            (row->node == o->self->config.self || peers_is_connected(o->node.peers, row->node)))
            return row->replica;
    return 0;
}

static void report_sizes(struct objects *o, const struct core *map)
{
    struct group_report *reports = NULL;
    u32 count = 0, cap = 0;

    o->upkeep.next_report = o->self->now + REPORT_EVERY;
    LIST_EACH(at, &o->members.all)
    {
        const struct member *m = CONTAINER_OF(at, struct member, link);
        const struct core_part *p = core_part(map, m->dir.group);
        if (!p || !m->is_open || reporter_of(o, map, p) != m->dir.replica) continue;
        reports = mem_grow(reports, count, &cap, sizeof *reports);
        reports[count++] = (struct group_report){.part = p->id, .bytes = m->state.bytes};
    }
    cluster_report_chunk_groups(o->node.cluster, reports, count);
    mem_free(reports);
}

static void schedule_passes(struct coroutine *co, void *context)
{
    struct objects *o = context;
    u64 epoch = 0;

    while (!coroutine_is_cancelled(co)) {
        if (members_follow_disks(co)) epoch = 0;
        if (coroutine_is_cancelled(co)) break;
        const struct core *map = objects_map(co);
        if (map && core_cluster(map)->epoch != epoch) {
            epoch = core_cluster(map)->epoch;
            follow_map(o, map);
        }
        follow_peers(o);
        if (map) start_passes(o, map);
        if (map && o->self->now >= o->upkeep.next_report) report_sizes(o, map);
        coroutine_wait(co, o->self->now + LOOK_EVERY);
    }
    o->upkeep.scheduler = NULL;
}

static bool has_buckets_or_pools(const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++)
        if (core_is_bucket(all[i]) || all[i]->settings[CORE_MODEL] == CORE_MODEL_POOL) return true;
    return false;
}

/* A cluster without buckets pays for one look at each new map. */
void objects_follow_map(struct objects *o)
{
    const struct core *map = map_newest(o->node.map);
    const struct core_cluster *cluster = map ? core_cluster(map) : NULL;

    if (cluster && !o->upkeep.first_new_group && !cluster_unready_reason(o->node.cluster))
        o->upkeep.first_new_group = cluster->next_part;
    if (!cluster || cluster->epoch == o->upkeep.map_epoch) return;
    o->upkeep.map_epoch = cluster->epoch;
    coroutine_wake(o->upkeep.scheduler);
    if (o->upkeep.scheduler || !(o->upkeep.had_root || has_buckets_or_pools(map))) return;
    o->upkeep.scheduler = objects_start(o, schedule_passes, o);
    o->collector.tasks = collector_new(o);
    objects_start(o, scrub_run, NULL);
    EACH_CHUNK_DISK(disk, o->node.disks) objects_start(o, inventory_run, disk);
    objects_start(o, members_audit, o);
}
