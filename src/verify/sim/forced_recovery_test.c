/* A forced recovery (server/recovery) of simulated nodes. SEEDS=100 runs more clusters. */
#include "base/hash.h"
#include "base/testing/test.h"
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/gateway/routes.h"
#include "server/node/node_state.h"
#include "server/recovery/recovery.h"
#include "verify/sim/cluster.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/run.h"

#include <stdlib.h>

static struct sim_options options;

struct survivor {
    struct host *host;
    u64 durable; /* in the log of `default` */
    struct buf request;
    struct recovery_plan plan;
};

static bool has_uncommitted_tail(const struct host *h)
{
    struct part *p = groups_part(h, PART_DEFAULT);

    return p && part_marker(p) && raft_durable(part_raft(p)) > raft_commit(part_raft(p));
}

static struct recovery *recovery_of(struct host *h)
{
    struct recovery *r = mem_zalloc(sizeof *r);

    disk_restarted(h->disk);
    r->self.env = &h->env;
    r->self.config = h->config;
    r->open_kvs_copy = h->config.open_kvs; /* go_back undoes the changes */
    return r;
}

static void cut_power(struct host *h, struct recovery *r)
{
    recovery_done(r);
    mem_free(r);
    disk_crash(h->disk, true);
}

static void keep_copy(struct host *h)
{
    disk_copy(h->disk);
    engine_copy(h->engine, COPY_OF_ALL);
}

static void go_back(struct host *h)
{
    disk_go_back(h->disk);
    engine_go_back(h->engine, COPY_OF_ALL);
    keep_copy(h);
}

static void add_report(struct survivor *s, struct buf *file)
{
    struct recovery *r = recovery_of(s->host);

    if (!s->request.len) buf_append_u8(&s->request, RECOVERY_EMPTY_LOST);
    buf_append_u32(&s->request, (u32)file->len);
    buf_append_str(&s->request, buf_str(file));
    buf_done(file);
    recovery_plan_done(&s->plan);
    s->plan = (struct recovery_plan){0};
    CHECK(recovery_open(r));
    CHECK(recovery_plan_make(buf_str(&s->request), &r->master_keys, &s->plan, &r->problem));
    cut_power(s->host, r);
}

static void survey(struct survivor *s)
{
    struct recovery *r = recovery_of(s->host);
    struct buf file = {0};

    if (!recovery_open(r) || !recovery_survey(r, &file)) fail_msg("%s", r->problem.text);
    cut_power(s->host, r);
    go_back(s->host);
    add_report(s, &file);
}

/* All nodes lose power while the first has entries that it does not know to be committed. */
static struct survivor *survivor_new(void)
{
    struct survivor *s = mem_zalloc(sizeof *s);

    sim_options_defaults(&options);
    options.cluster = options.calm = true;
    options.faults = "none";
    options.workloads = "registers";
    options.nodes = options.founders = 3;
    struct world *w = run_begin(&options, 1);
    s->host = w->hosts[0];
    cluster_start(w);
    for (nanos at = 3 * NANOS_SEC; !has_uncommitted_tail(s->host) && at < 60 * NANOS_SEC;
         at += NANOS_MS / 10)
        world_run(w, at);
    CHECK(has_uncommitted_tail(s->host));
    s->durable = raft_durable(part_raft(groups_part(s->host, PART_DEFAULT)));
    for (u32 i = 0; i < options.nodes; i++) host_keep_down(w->hosts[i]);
    keep_copy(s->host);
    survey(s);
    return s;
}

static void survivor_free(struct survivor *s)
{
    run_end(s->host->world);
    recovery_plan_done(&s->plan);
    buf_done(&s->request);
    mem_free(s);
}

/* A second survivor has a newer partition in the middle, so the first must cut its replica twice. */
static void add_newer_middle(struct survivor *s)
{
    struct buf report = {0}, file = {0};

    report_append_head((struct recovery_report){s->plan.reports[0].cluster, {{2}}, .node = 2},
                       &report);
    report_append_replica(
        (struct reported_replica){500, CORE_KEYSPACE_DEFAULT, .replica = 2, .hlc = UINT64_MAX,
                                  .span = {.slot_first = 4000, .slot_last = 7999}},
        &report);
    report_seal(buf_str(&report), &(struct master_keys){0}, &file);
    buf_done(&report);
    add_report(s, &file);
}

/* False: the process has died at disk call `dies_at`. */
static bool apply(struct survivor *s, u32 dies_at)
{
    struct recovery *r = recovery_of(s->host);

    CHECK(recovery_open(r));
    CHECK(!r->interrupted.len || str_equal(buf_str(&r->interrupted), buf_str(&s->request)));
    disk_die_in(s->host->disk, dies_at);
    bool is_done = recovery_apply(r, &s->plan, buf_str(&s->request));
    bool has_died = disk_is_dead(s->host->disk);
    if (!is_done && !has_died) fail_msg("%s", r->problem.text);
    disk_die_in(s->host->disk, 0);
    cut_power(s->host, r);
    return !has_died;
}

/* Of the replicas with which the node starts. Each may vote, and needs no other vote. */
static u64 digest_after_start(struct survivor *s)
{
    struct host *h = s->host;
    struct node *n;
    char problem[512];
    u64 all = 0, digest;

    disk_restarted(h->disk);
    h->up = h->is_unobserved = true;
    if (node_new(&h->env, &h->config, options.doors, problem, sizeof problem, &n))
        fail_msg("%s", problem);
    h->node = n;
    CHECK(timeline_equal(n->self.identity.timeline, s->plan.timeline));
    for (u32 i = 0; i < s->plan.part_count; i++) {
        if (s->plan.parts[i].row.members[0].node != n->self.identity.node) continue;
        struct part *p = groups_part(h, s->plan.parts[i].row.id);
        CHECK(p && !part_is_damaged(p) && raft_config(part_raft(p))->count == 1);
        struct span planned = routes_span(&s->plan.parts[i].row);
        CHECK(!part_span(p) || spans_equal(part_span(p), &planned));
        CHECK_OK(part_digest(p, &digest));
        all = hash_mix(hash_mix(all, digest), part_applied(p));
    }
    CHECK(!s->durable || part_applied(groups_part(h, PART_DEFAULT)) > s->durable);
    host_keep_down(h);
    return all;
}

TEST(forced_recovery, keeps_the_uncommitted_tail)
{
    struct survivor *s = survivor_new();

    CHECK_EQ(s->plan.parts[1].row.id, PART_DEFAULT);
    CHECK(s->plan.parts[1].source->position.index >= s->durable);
    CHECK(apply(s, 0));
    digest_after_start(s);
    survivor_free(s);
}

TEST(forced_recovery, ends_the_same_after_a_power_cut_at_any_disk_call)
{
    struct survivor *s = survivor_new();
    u32 call = 1;

    add_newer_middle(s);
    CHECK(apply(s, 0));
    u64 expected = digest_after_start(s);
    for (go_back(s->host); !apply(s, call); go_back(s->host), call++) {
        CHECK(apply(s, 0));
        CHECK_EQ(digest_after_start(s), expected);
    }
    CHECK(call > 50);
    survivor_free(s);
}

/* Each snapshot is taken, if possible, while a split or a merge is under way. */
static void run_to_reshape(struct world *w, struct host *h)
{
    nanos at = w->now + 2 * NANOS_SEC;
    bool reshapes = false;

    for (nanos end = at + 2 * NANOS_SEC; at < end && !reshapes; at += 7 * NANOS_MS) {
        u32 count = 0;
        world_run(w, at);
        const struct core_part *const *parts = h->node
                                                   ? core_parts(map_newest(&h->node->map), &count)
                                                   : NULL;
        for (u32 i = 0; i < count; i++) reshapes |= parts[i]->op.kind >= CORE_OP_SPLIT;
    }
    world_run(w, at + hash_mix(at, h->config.wal_segment_bytes) % (100 * NANOS_MS));
}

static void recover_snapshots(u64 seed)
{
    struct survivor *s = mem_zalloc(sizeof *s);

    sim_options_defaults(&options);
    options.cluster = true;
    options.faults = "none";
    options.nodes = 5;
    options.founders = 3;
    struct world *w = run_begin(&options, seed);
    cluster_start(w);
    for (u32 i = 0; i < 2; i++) {
        run_to_reshape(w, w->hosts[i]);
        host_crash(w->hosts[i], true, "for a snapshot");
        keep_copy(w->hosts[i]);
    }
    for (u32 i = 0; i < options.nodes; i++) host_keep_down(w->hosts[i]);
    for (u32 i = 0; i < 2; i++) {
        go_back(s->host = w->hosts[i]);
        survey(s);
    }
    for (u32 i = 0; i < 2; i++) {
        s->host = w->hosts[i];
        s->host->config.level_max = 0;
        for (u32 calls = 1; !apply(s, calls); calls += 1 + calls / 8) continue;
        digest_after_start(s);
    }
    survivor_free(s);
}

TEST(forced_recovery, snapshots_of_a_changing_cluster_start_with_the_planned_spans)
{
    const char *seeds = getenv("SEEDS");

    for (u64 seed = seeds ? strtoull(seeds, NULL, 10) : 2; seed; seed--) recover_snapshots(seed);
}

TEST_MAIN(RUN(forced_recovery, snapshots_of_a_changing_cluster_start_with_the_planned_spans),
          RUN(forced_recovery, keeps_the_uncommitted_tail),
          RUN(forced_recovery, ends_the_same_after_a_power_cut_at_any_disk_call))
