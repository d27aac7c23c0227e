#include "base/mutant.h"
#include "base/testing/test.h"
#include "model/coordinator/testing/transactions.h"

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

static bool successor_fences_producer(struct fixture *f)
{
    struct producer old = started(f, false);

    started(f, false);
    return enlist(f, &old, 0) == COORDINATOR_PRODUCER_FENCED;
}

static bool fenced_producer_cannot_commit(struct fixture *f)
{
    struct producer old = started(f, false), successor = started(f, false);

    enlist(f, &successor, 0);
    return end_transaction(f, &old, true) == COORDINATOR_PRODUCER_FENCED;
}

static bool timeout_fences_producer(struct fixture *f)
{
    struct producer p = started(f, true);

    enlist(f, &p, 0);
    fixture_pass(f, TRANSACTION_MS + 1);
    complete(f, p.serial);
    return enlist(f, &p, 1) == COORDINATOR_PRODUCER_FENCED;
}

static bool late_offsets_are_refused(struct fixture *f)
{
    struct producer p = {.serial = 1};

    end_staged(f, &p, false);
    return stage(f, &p, 5) == COORDINATOR_WRONG_STATE;
}

static bool abort_discards_offsets(struct fixture *f)
{
    struct producer p = {.serial = 1};

    stage(f, &p, 5);
    end_staged(f, &p, false);
    return committed(f) == -1;
}

static bool staged_offsets_are_unstable(struct fixture *f)
{
    stage(f, &(struct producer){.serial = 1}, 5);
    return unstable(f) == BIT(0);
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
    {"transaction_init_keeps_epoch", successor_fences_producer},
    {"transaction_old_epoch_accepted", fenced_producer_cannot_commit},
    {"transaction_timeout_keeps_epoch", timeout_fences_producer},
    {"transaction_late_offsets_staged", late_offsets_are_refused},
    {"transaction_aborted_offsets_published", abort_discards_offsets},
    {"transaction_staged_offsets_are_stable", staged_offsets_are_unstable},
};

static bool holds(const struct claim *c)
{
    struct fixture *f = fixture_new();

    f->checks.is_off = true; /* a mutant must reach its claim */
    bool is_so = c->holds(f);
    fixture_free(f);
    return is_so;
}

#define MUTANT_ROWS "model/coordinator/mutants.def"
#include "base/mutant_claims.def"
