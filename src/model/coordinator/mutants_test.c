#include "base/mutant.h"
#include "base/testing/test.h"
#include "model/coordinator/testing/fixture.h"

static bool old_generation_cannot_commit(struct fixture *f)
{
    struct client c[2] = {0};

    rebalance(f, c, 1);
    struct client old = c[0];
    rebalance(f, c, 2);
    return commit(f, &old, 5) == COORDINATOR_WRONG_GENERATION && committed(f) == -1;
}

static bool commit_survives_failover(struct fixture *f)
{
    commit(f, OUTSIDER, 5);
    commit(f, OUTSIDER, 6);
    fixture_fail_over(f);
    return committed(f) == 6;
}

static bool successor_fences_static_member(struct fixture *f)
{
    struct client old = {.instance = "i"}, successor = old;

    rebalance(f, &old, 1);
    join(f, &successor);
    return heartbeat(f, &old) == COORDINATOR_FENCED_INSTANCE;
}

static bool join_waits_for_all_members(struct fixture *f)
{
    struct client c[2] = {0};

    rebalance(f, c, 1);
    join(f, &c[1]);
    return join_result(f, &c[1]) == COORDINATOR_WAIT;
}

static bool partition_waits_for_release(struct fixture *f)
{
    struct client c[2] = {0};

    reconcile_all(f, c, 1);
    for (u32 i = 1; i < 4; i++) consumer_heartbeat(f, &c[i % 2]);
    return c[0].assigned != c[0].owned && !c[1].assigned;
}

static bool failover_restarts_sessions(struct fixture *f)
{
    struct client c = {0};

    rebalance(f, &c, 1);
    f->now_us += SESSION_MS * MICROS_MS;
    fixture_fail_over(f);
    fixture_pass(f, SESSION_MS - 1);
    return heartbeat(f, &c) == COORDINATOR_OK;
}

static const struct claim {
    const char *mutant;
    bool (*holds)(struct fixture *f);
} claims[] = {
    {"group_commit_not_fenced", old_generation_cannot_commit},
    {"group_commit_not_stored", commit_survives_failover},
    {"group_instance_not_fenced", successor_fences_static_member},
    {"group_join_skips_members", join_waits_for_all_members},
    {"group_partition_given_before_release", partition_waits_for_release},
    {"group_failover_keeps_timeouts", failover_restarts_sessions},
};

static bool holds(const struct claim *c)
{
    struct fixture *f = fixture_new();
    bool is_so = c->holds(f);

    fixture_free(f);
    return is_so;
}

#define MUTANT_ROWS "model/coordinator/mutants.def"
#include "base/mutant_claims.def"
