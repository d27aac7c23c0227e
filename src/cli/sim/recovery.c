/* An operator backs up four keyspaces while a client writes, drops the keyspaces, and restores them
 * into new ones with other partitions. The keyspaces have an index, a trigger, a processor with a
 * join, a view and a write-behind cache, and all must continue from the backup exactly. */
#include "cli/sim/recovery.h"

#include "cli/sim/programs.h"
#include "model/core/definitions.h"
#include "verify/sim/churn.h"
#include "verify/sim/faults.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#define WORK_MEAN (500 * NANOS_MS)

static struct world *world_of(const struct recovery *r) { return r->admin->program.world; }

static bool await_keyspaces(struct recovery *r)
{
    r->awaited = "new keyspaces";
    for (u32 i = 0; i < RECOVERY_KEYSPACE_COUNT; i++)
        while (!(r->ids[i] = reserved_keyspace_id(world_of(r),
                                                  (enum reserved_keyspace)(RECOVERY_ORDERS + i))))
            if (!tool_back_off(r->admin)) return false;
    return true;
}

/* A cut holds all writes of the cluster, so none is made while the clients' liveness is checked. */
static bool take_backup(struct recovery *r, u64 *least, u64 *most)
{
    r->awaited = "a backup";
    do {
        *least = r->orders;
        if ((r->is_ending || !faults_are_over(world_of(r))) &&
            memory_backup_take(&r->backup, r->admin, r->ids, RECOVERY_KEYSPACE_COUNT)) {
            *most = r->orders + 1;
            return true;
        }
    } while (program_pause(&r->admin->program, WORK_MEAN / 2));
    return false;
}

/* A failed restore may have left the origin, which forbids the drop. */
static bool await_drop_of_cache(struct recovery *r)
{
    struct tool *t = recovery_enter(r, CACHE, "the drop of the cache");

    while (!reserved_keyspace_id(world_of(r), (enum reserved_keyspace)(RECOVERY_ORDERS + CACHE))) {
        const struct core *map = churn_map(world_of(r));
        if (map && core_origin_of(map, t->keyspace)) (void)tool_ask(t, "Q.ORIGIN DROP FORCE");
        if (!tool_back_off(t)) return false;
    }
    return true;
}

/* After a failed restore the keyspaces are incomplete, and are dropped again. */
static bool replace_keyspaces(struct recovery *r)
{
    for (u32 restored = 0, attempts = 0; restored < RECOVERY_KEYSPACE_COUNT; attempts++) {
        if (r->admin->program.is_cancelled) return false;
        for (u32 i = 0; i < RECOVERY_KEYSPACE_COUNT; i++)
            reserved_keyspace_replace(world_of(r), r->ids[i]);
        if ((attempts && !await_drop_of_cache(r)) || !await_keyspaces(r)) return false;
        r->awaited = "a restore";
        for (restored = 0; restored < RECOVERY_KEYSPACE_COUNT; restored++)
            if (!memory_backup_restore(&r->backup, r->admin, restored, r->ids[restored])) break;
    }
    return true;
}

/* With `loses_origin`, the cache's pending writes survive only in the backup. Otherwise the origin
 * gets later writes, which those of the backup must not replace. */
static bool run_cycle(struct recovery *r)
{
    struct program *p = &r->admin->program;
    bool loses_origin = program_below(p, 2);
    u64 least, most;

    r->writes = true;
    if (!cache_write_refused(r) || !program_pause(p, WORK_MEAN)) return false;
    if (program_below(p, 2)) orders_try_pause(r);
    cache_hold_writes(r, true);
    if (!cache_write(r) || !take_backup(r, &least, &most)) return false;
    cache_hold_writes(r, loses_origin);
    if (!loses_origin && !cache_write(r)) return false;
    if (!cache_drop_origin(r, loses_origin) || !orders_stop_writer(r)) return false;

    if (!replace_keyspaces(r)) return false;
    cache_hold_writes(r, false);
    if (!cache_check_restored(r) || !cache_define(r) || !orders_count(r, least, most)) return false;
    r->writes = true; /* before the consumers are adopted */
    return cache_check_delivered(r) && program_pause(p, WORK_MEAN) && orders_stop_writer(r) &&
           orders_check(r);
}

static void run_operator(struct program *p)
{
    struct recovery *r = tool_of(p)->shared;

    if (!await_keyspaces(r) || !orders_define(r) || !cache_define(r)) return;
    while ((!r->is_ending || !r->cycles) && run_cycle(r)) {
        world_say(p->world, p->host, "recovery %u is complete, with %lu orders", ++r->cycles,
                  r->orders);
        swarm_reach(p->world, FEATURE_WORKLOADS + workload_row(&workload_recovery));
    }
}

static void *start(struct world *w)
{
    struct recovery *r = mem_zalloc(sizeof *r);

    r->admin = tool_start(w, r, run_operator);
    r->writer = tool_start(w, r, orders_run_writer);
    return r;
}

/* A cluster that stays too small for the keyspaces has nothing to recover. */
static const char *finish(void *state)
{
    struct recovery *r = state;

    r->is_ending = true;
    if (!reserved_keyspaces_are_possible(world_of(r), &workload_recovery)) return NULL;
    return program_has_ended(&r->admin->program) ? NULL : r->awaited;
}

static void destroy(void *state)
{
    struct recovery *r = state;

    tool_free(r->writer);
    tool_free(r->admin);
    memory_backup_done(&r->backup);
    mem_free(r);
}

const struct workload_programs recovery_programs = {&workload_recovery, start, finish, destroy};
