/* The life of a node: boot, turn, failure, crash, restart. What must not happen in it is a violation; what
 * an injected fault explains is a crash like any other. */
#include "base/assert.h"
#include "base/mem.h"
#include "verify/sim/churn.h"
#include "verify/sim/disk.h"
#include "verify/sim/duties.h"
#include "verify/sim/engine.h"
#include "verify/sim/etcd/etcd.h"
#include "verify/sim/faults.h"
#include "verify/sim/host.h"
#include "verify/sim/kafka/kafka.h"
#include "verify/sim/s3/s3.h"
#include "verify/sim/net.h"
#include "verify/sim/levels.h"
#include "verify/sim/observe.h"
#include "verify/sim/reactors.h"
#include "verify/sim/settings.h"
#include "verify/sim/sides.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

void host_crash(struct host *h, bool power, const char *why)
{
    if (!h->up) return;
    world_say(h->world, h, "crash%s: %s", power ? " (power)" : "", why);
    snprintf(h->failure, sizeof h->failure, "%s", why);

    if (!h->is_unobserved) observe_end_of_life(h->world, h);
    sides_end_of_life(h->world, h);
    disk_crash(h->disk, power); /* while the operations in flight still have their bytes */
    net_host_down(h, power);
    reactors_down(h, power);
    host_rest(h);
    if (h->node) node_free(h->node);
    h->node = NULL;
    reactors_end(h);
    if (!h->restart_planned) faults_plan_restart(h->world, h);
}

static bool node_program(struct host *h)
{
    struct world *w = h->world;

    bool more = node_turn(h->node);
    if (disk_is_dead(h->disk)) {
        h->in_turn = false;
        host_crash(h, chance_one_in(world_chance(w, CHANCE_CRASH), 2), "died at an input or output");
        return false;
    }
    if (node_begins_again(h->node)) {
        if (!disk_explains(h->disk)) world_violation(w, "node %u takes its directory for an older copy", h->id);
        h->in_turn = false;
        host_crash(h, false, "begins again");
        return false;
    }
    if (!h->is_unobserved) {
        observe_turn(w, h);
        sides_look(w, h);
        sides_check_refill(w, h);
        levels_turn(w, h);
        duties_watch(w, h);
    }
    if (node_failure(h->node)) {
        char why[200];
        snprintf(why, sizeof why, "stopped itself: %s", node_failure(h->node));
        bool removed = w->cluster && !h->is_unobserved && (churn_on_removed(w, h) || churn_on_old_secret(w, h));
        bool of_space = node_wants_space(h->node) && !node_is_joining(h->node);
        if (of_space)
            world_violation(w, "node %u ended for want of space: %s", h->id, why);
        else if (!removed && !disk_explains(h->disk))
            world_violation(w, "node %u, without an injected fault, %s", h->id, why);
        h->in_turn = false;
        host_crash(h, false, why);
        return false;
    }
    if (node_stopped(h->node)) {
        h->in_turn = false;
        if (h->stopping_boot == h->boot + 1) h->world->stop_ended_at = h->world->now;
        host_crash(h, false, "stopped cleanly");
        return false;
    }
    return more;
}

static void fire_start(struct world *w, void *context, u64 number)
{
    struct host *h = context;
    char problem[512] = "";

    if (number != h->start_number) return;
    h->restart_planned = false;
    assert(!h->up);
    disk_restarted(h->disk);
    h->up = true;
    h->turn = node_program;
    h->config.pid = 1000 * h->id + h->boot;
    settings_at_start(h);
    swarm_choose_slice(h);
    if (w->options->etcd && !h->is_unobserved) sim_etcd_configure(h);
    if (w->options->kafka && !h->is_unobserved) sim_kafka_configure(h);
    if (w->options->s3 && !h->is_unobserved) sim_s3_configure(h);
    h->in_turn = true;
    h->ahead = 0;
    reactors_begin(h);
    /* Which does not pay for a new log. */
    bool has_reserve = disk_bytes_of(h->disk, "reserve") >= h->config.reserve_bytes && !disk_is_doubtful(h->disk);
    err failed = node_new(&h->env, &h->config, w->options->doors, problem, sizeof problem, &h->node);
    h->in_turn = false;
    if (failed) {
        h->node = NULL;
        bool died = disk_is_dead(h->disk);
        if (failed == ERR_NO_SPACE && has_reserve && !died)
            world_violation(w, "node %u does not start on a full disk: %s", h->id, problem);
        else if (!died && !disk_explains(h->disk))
            world_violation(w, "node %u refuses to start: %s (%s)", h->id, problem, err_text(failed));
        char why[600];
        snprintf(why, sizeof why, "%s: %s", died ? "died during boot" : "does not start", problem);
        host_crash(h, died && chance_one_in(world_chance(w, CHANCE_CRASH), 2), why);
        return;
    }
    world_say(w, h, "started, life %u", h->boot + 1);
    if (!h->is_unobserved) observe_start(w, h);
    if (!h->is_unobserved) sides_look(w, h);
    h->busy_until = w->now + h->ahead;
    h->ahead = 0;
    if (disk_is_dead(h->disk)) {
        host_crash(h, true, "died at the end of boot");
        return;
    }
    host_turn_by(h, h->busy_until);
}

void host_start_at(struct host *h, nanos at)
{
    if (h->up || h->parked) return;
    h->restart_planned = true;
    world_at(h->world, at, EVENT_START, h->id, fire_start, h, ++h->start_number);
}

void host_keep_down(struct host *h)
{
    h->restart_planned = true;
    h->start_number++;
    host_crash(h, true, "no power");
}
