/* Situations in which the workload `archive` has failed, and which random faults reach too rarely. */
#include "base/testing/test.h"
#include "cli/sim/archive.h"
#include "cli/sim/programs.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/groups_instant.h"
#include "verify/sim/net.h"
#include "verify/sim/power.h"
#include "verify/sim/run.h"

enum { NODES = 3 };

struct scene {
    struct sim_options options;
    struct world *world;
    struct sim_archive *archive;
};

#define RUN_UNTIL(w, claim)                                                                        \
    for (nanos limit = (w)->now + 60 * NANOS_SEC; !(claim); world_run(w, (w)->now + NANOS_MS))     \
    CHECK(is_running(w) && (w)->now < limit)

static bool is_running(const struct world *w)
{
    if (w->violation_count) fail_msg("%s", w->violations[0]);
    return !w->stopped;
}

/* Three nodes, one agent and its repository, none of which has faults. */
static void scene_start(struct scene *s, bool is_in_memory)
{
    static const struct workload_programs *const programs[] = {&archive_programs, NULL};

    sim_options_defaults(&s->options);
    s->options.cluster = s->options.calm = true;
    s->options.memory = is_in_memory;
    s->options.workloads = "archive";
    s->options.faults = "none";
    s->options.nodes = s->options.founders = NODES;
    s->options.programs = programs;
    s->world = run_begin(&s->options, 1);
    s->world->settings_differ = false;
    for (u32 i = 0; i < s->world->client_count; i++) s->world->clients[i]->stopping = !is_in_memory;
    s->world->fault_count++; /* the case has its own fault */
    cluster_start(s->world);
    s->archive = s->world->programs[0];
    purge_give_keys(s->archive);
    s->archive->keep_ms = 3600000;
    s->archive->failure_percent = s->archive->stall_percent = 0;
    s->archive->delay_mean = NANOS_MS;
    s->archive->life_mean = 0;
}

static void scene_end(struct scene *s)
{
    CHECK(is_running(s->world));
    run_end(s->world);
}

static void await_complete_point(struct scene *s)
{
    const struct archive_agent *a = s->archive->processes[0].agent;
    u64 before_us = a->point_from_us;

    RUN_UNTIL(s->world, a->complete_us > before_us);
}

TEST(archive_scenarios, an_image_serves_no_earlier_point_after_the_clocks_go_back)
{
    struct scene s;

    scene_start(&s, false);
    struct world *w = s.world;
    const struct agent_process *process = &s.archive->processes[0];
    s.archive->outage_until = NANOS_NEVER; /* points queue up, and get their image later */
    RUN_UNTIL(w, process->agent && process->agent->point_hold > 3);
    for (u32 i = 0; i < NODES; i++) w->hosts[i]->clocks.wall_steps_us -= 10000000;
    RUN_UNTIL(w, process->agent->point_us < process->agent->point_from_us);
    s.archive->outage_until = 0;
    await_complete_point(&s);
    world_run(w, w->now + 20 * NANOS_SEC); /* the operator restores, also the first listed time */
    scene_end(&s);
}

/* The operator takes no step, and so removes no lost node. */
static void occupy_operator(struct world *w)
{
    RUN_UNTIL(w, !w->churn->asked);
    w->churn->asked = w->hosts[0]->id;
    w->churn->asked_boot = w->hosts[0]->boot;
}

/* The archive begins a new partition only at its leader's position. */
TEST(archive_scenarios, a_new_node_at_a_lost_address_reports_its_positions)
{
    struct scene s;
    u32 keyspace;

    scene_start(&s, false);
    struct world *w = s.world;
    struct host *replaced = w->hosts[NODES - 1];
    net_character(w->net)->latency_jitter = net_character(w->net)->slow_ppm = 0;
    RUN_UNTIL(w, s.archive->processes[0].agent);
    await_complete_point(&s);

    occupy_operator(w);
    host_keep_down(replaced);
    CHECK(!churn_replace_disk(w, replaced, false));
    host_start_at(replaced, w->now);
    world_run(w, w->now + 10 * NANOS_SEC);
    CHECK(core_node(churn_map(w), NODES + 1));
    w->churn->asked = 0;
    CHECK(churn_make_keyspace(w, 2 * NODES));
    occupy_operator(w);
    RUN_UNTIL(w, (keyspace = churn_keyspace(w, world_chance(w, CHANCE_MEMBERS))));
    const struct archive_index *x = &s.archive->processes[0].agent->index;
    RUN_UNTIL(w, archive_index_range_at(x, keyspace, x->last_us));
    scene_end(&s);
}

static bool has_accepted_loss(const struct scene *s, u32 keyspace, u32 instant)
{
    const struct sim_archive *a = s->archive;

    return groups_loss_between(s->world, keyspace, buf_str(&a->instants[instant].groups),
                               buf_str(&a->instants[a->instant_count - 1].groups));
}

TEST(archive_scenarios, an_accepted_loss_is_a_gap)
{
    struct scene s;
    u32 keyspace;

    scene_start(&s, true);
    struct world *w = s.world;
    struct prng *p = world_chance(w, CHANCE_FAULT);
    RUN_UNTIL(w, s.archive->processes[0].agent && (keyspace = churn_keyspace(w, p)));
    await_complete_point(&s);
    const struct archive_agent *a = s.archive->processes[0].agent;
    u64 chain = archive_index_keyspace(&a->index, keyspace)->range.chain;
    u32 before = s.archive->instant_count - 1;

    RUN_UNTIL(w, power_strike(w, p));
    RUN_UNTIL(w, has_accepted_loss(&s, keyspace, before));
    await_complete_point(&s);
    const struct archive_range *r = &archive_index_keyspace(&a->index, keyspace)->range;
    CHECK(r->chain != chain && archive_index_base(&a->index, keyspace, r->chain, r->to_us)->image);
    CHECK(!archive_index_range_at(&a->index, keyspace, r->chain)); /* a point without an image */
    world_run(w, w->now + 10 * NANOS_SEC); /* the operator restores times on both sides */
    scene_end(&s);
}

static enum request_fate refuse_index(struct memory_store *store, bool writes)
{
    const struct sim_archive *s = CONTAINER_OF(store, struct sim_archive, repository);
    const struct agent_process *a = s->processes;

    if (s->running != a->threads[ARCHIVE_LOG] || !a->agent->index.last_log) return REQUEST_SUCCEEDS;
    return !writes ? REQUEST_SUCCEEDS : a->dies_at ? REQUEST_FAILS : REQUEST_IS_VOID;
}

static void await_purges(struct scene *s, u32 count)
{
    size_t bytes = s->archive->purged.len + count * sizeof(u32);

    RUN_UNTIL(s->world, s->archive->purged.len >= bytes);
}

TEST(archive_scenarios, a_purge_shreds_the_files_of_an_agent_that_died_before_its_index)
{
    struct scene s;

    scene_start(&s, false);
    struct agent_process *a = s.archive->processes;
    typeof(refuse_index) *usual = s.archive->repository.decide;
    s.archive->repository.decide = refuse_index;
    RUN_UNTIL(s.world, a->agent && a->agent->index.last_log);
    await_purges(&s, 2);
    a->dies_at = 0;
    RUN_UNTIL(s.world, !a->agent);
    s.archive->repository.decide = usual;
    RUN_UNTIL(s.world, s.archive->checked_bytes);
    scene_end(&s);
}

TEST(archive_scenarios, a_purge_shreds_points_whose_map_is_older_than_their_key)
{
    struct scene s;

    scene_start(&s, false);
    s.archive->outage_until = NANOS_NEVER; /* the agent makes no keys, and queues its points */
    RUN_UNTIL(s.world, s.archive->processes[0].agent);
    s.archive->ids[0] = s.archive->ids[1] = 0;          /* stops the chain and the bank */
    world_run(s.world, s.world->now + 100 * NANOS_SEC); /* more points than one log file takes */
    await_purges(&s, 3);
    s.archive->is_ending = true; /* a later purge would hide the fault */
    RUN_UNTIL(s.world, program_has_ended(&s.archive->eraser->program));
    s.archive->outage_until = 0;
    RUN_UNTIL(s.world, s.archive->checked_bytes);
    scene_end(&s);
}

TEST_MAIN(RUN(archive_scenarios, a_purge_shreds_the_files_of_an_agent_that_died_before_its_index),
          RUN(archive_scenarios, a_purge_shreds_points_whose_map_is_older_than_their_key),
          RUN(archive_scenarios, an_accepted_loss_is_a_gap),
          RUN(archive_scenarios, an_image_serves_no_earlier_point_after_the_clocks_go_back),
          RUN(archive_scenarios, a_new_node_at_a_lost_address_reports_its_positions))
