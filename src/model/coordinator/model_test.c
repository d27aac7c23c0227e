/* Clients of both protocols join, leave, restart and miss responses at random, while the leader
 * changes. SEEDS=n runs more seeds. Checked after each step:
 *
 *   - no partition has two owners that could both commit
 *   - the stored offset is that of the latest accepted commit
 *   - a replica that has served no read has the leader's digest
 *
 * At the end all clients behave, and the group must become stable. */
#include "base/prng.h"
#include "base/testing/test.h"
#include "model/coordinator/testing/fixture.h"

#include <stdlib.h>

#define CLIENTS 4
#define STEPS   300

static struct fixture *follower;
static const struct machine_ops *real_ops;
static struct machine_ops replicating_ops;

static err apply_twice(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    err result = real_ops->apply(m, e, ver, out);

    buf_clear(&follower->bytes);
    CHECK_EQ(real_ops->apply(follower->m, e, ver, &follower->bytes), result);
    CHECK(str_equal(buf_str(&follower->bytes), buf_str(out)));
    return result;
}

static void replicate(struct fixture *f)
{
    real_ops = follower->m->ops;
    replicating_ops = *real_ops;
    replicating_ops.apply = apply_twice;
    f->m->ops = &replicating_ops;
}

static void forget_membership(struct client *c)
{
    *c = (struct client){.instance = c->instance, .regex = c->regex};
}

static void step_classic(struct fixture *f, struct client *c, struct prng *random)
{
    u8 status = COORDINATOR_OK;

    switch (prng_below(random, 8)) {
    case 0: status = heartbeat(f, c); break;
    case 1:
    case 2:
        status = join_with(f, c, prng_below(random, 4) ? "range" : "sticky range",
                           (struct coordinator_join){.delay_ms = 100, .needs_id = true});
        break;
    case 3:
    case 4: status = join_result(f, c); break;
    case 5:
    case 6: status = sync_group(f, c); break;
    default:
        if (prng_below(random, 2)) leave(f, c);
        if (prng_below(random, 2)) forget_membership(c);
    }
    if (status == COORDINATOR_UNKNOWN_MEMBER) forget_membership(c);
}

static void step_consumer(struct fixture *f, struct client *c, struct prng *random)
{
    static const char *const subscriptions[] = {NULL, "b", ".*"};
    struct client copy = *c;

    switch (prng_below(random, 16)) {
    case 0: consumer_heartbeat(f, &copy); break; /* the response is lost */
    case 1: c->regex = subscriptions[prng_below(random, 3)]; break;
    case 2:
        copy.epoch = c->instance ? COORDINATOR_EPOCH_AWAY : COORDINATOR_EPOCH_LEAVE;
        if (prng_below(random, 4)) consumer_heartbeat(f, &copy);
        forget_membership(c);
        break;
    case 3:
        f->topics[prng_below(random, 2)].partitions = (u32)prng_between(random, 1, 8);
        f->map_epoch++;
        break;
    default:
        if (consumer_heartbeat(f, c)) c->epoch = 0, c->owned = c->assigned = 0;
        c->owned = prng_below(random, 3) ? c->assigned : c->owned | c->assigned;
    }
}

/* A cooperative member in a group of either type. A classic rebalance assigns nothing here. */
static void step_mixed(struct fixture *f, struct client *c)
{
    struct buf owned = {0};
    u8 status = heartbeat(f, c);

    if (!status) return;
    if (status != COORDINATOR_REBALANCING) c->owned = 0;
    status = join_with(f, c, "range",
                       (struct coordinator_join){.needs_id = true,
                                                 .topics = STR("\1\0\0\0a"),
                                                 .owned = owned_set(f, c, &owned)});
    buf_done(&owned);
    if (status == COORDINATOR_UNKNOWN_MEMBER) forget_membership(c);
    if (status) return;
    if (!reconcile_by(f, c, COORDINATOR_MIXED_RESULT)) {
        CHECK_EQ(sync_group(f, c), COORDINATOR_OK);
        c->owned = c->assigned;
    } else if (!join_result(f, c)) {
        sync_group(f, c);
    }
}

static void check_owners(const struct fixture *f, const struct client *clients)
{
    const struct group *g = fixture_group(f);
    u32 owned = 0;

    for (const struct client *c = clients; g && c < clients + CLIENTS; c++) {
        const struct member *m = coordinator_member_find(&g->members, str_of(c->id));
        if (!m || m->is.epoch != c->epoch) continue;
        CHECK_EQ(owned & c->owned, 0);
        owned |= c->owned;
    }
}

static void check_recovery(struct fixture *f, bool is_classic)
{
    struct client clients[CLIENTS] = {{.instance = "x", .regex = ".*"}};
    u32 owned = 0;

    fixture_pass(f, SESSION_MS);
    CHECK(!fixture_group(f) || !fixture_group(f)->members.count);
    CHECK(is_classic ? rebalance(f, clients, CLIENTS) : reconcile_all(f, clients, CLIENTS));
    for (u32 i = 0; i < CLIENTS; i++) owned += (u32)__builtin_popcount(clients[i].owned);
    CHECK_EQ(owned, is_classic ? 0 : f->topics[0].partitions + f->topics[1].partitions);
}

static u32 run(u64 seed)
{
    struct fixture *f = fixture_new();
    struct client clients[CLIENTS] = {{.instance = "x"}, {.instance = "x"}};
    struct prng random;
    i64 offset = -1;
    u32 commits = 0;

    f->apply_ver = seed % 2 ? ENTRY_APPLY_VER_3 : ENTRY_APPLY_VER_2;
    follower = fixture_new();
    replicate(f);
    prng_init(&random, seed, 0);
    for (u32 step = 0; step < STEPS; step++) {
        struct client *c = &clients[prng_below(&random, CLIENTS)];
        (seed % 2 ? step_classic : step_consumer)(f, c, &random);
        if (!commit(f, c, step)) offset = step, commits++;
        if (!prng_below(&random, 50)) fixture_fail_over(f), replicate(f);
        fixture_pass(f, prng_below(&random, 60) ? prng_below(&random, 100) : SESSION_MS - 500);
        CHECK(committed(f) == offset || !fixture_group(f) || !fixture_group(f)->offset_count);
        check_owners(f, clients);
        CHECK_EQ(fixture_digest(f), fixture_digest(follower));
    }
    check_recovery(f, seed % 4 < 2);
    fixture_free(follower);
    fixture_free(f);
    return commits;
}

TEST(model, holds_for_random_clients)
{
    const char *given = getenv("SEEDS");
    u64 seeds = given ? strtoull(given, NULL, 10) : 60, commits = 0;

    for (u64 seed = 0; seed < seeds; seed++) commits += run(seed);
    CHECK(commits > seeds * STEPS / 10);
}

static void run_mixed(u64 seed)
{
    struct fixture *f = fixture_new();
    struct client clients[CLIENTS] = {{.instance = "x"}, {.instance = "y"}};
    u32 classic = BIT(CLIENTS) - 1, owned = 0;
    struct prng random;

    f->may_mix = true;
    f->apply_ver = seed % 2 ? ENTRY_APPLY_VER_3 : ENTRY_APPLY_VER_2;
    follower = fixture_new();
    replicate(f);
    prng_init(&random, seed, 0);
    for (u32 step = 0; step < STEPS; step++) {
        u32 i = (u32)prng_below(&random, CLIENTS);
        if (!prng_below(&random, 8)) { /* a restart, mostly with the classic protocol */
            if (!clients[i].instance && prng_below(&random, 8)) leave(f, &clients[i]);
            forget_membership(&clients[i]);
            classic = prng_below(&random, 4) ? classic | BIT(i) : classic & ~BIT(i);
        }
        if (classic & BIT(i))
            step_mixed(f, &clients[i]);
        else
            step_consumer(f, &clients[i], &random);
        if (!prng_below(&random, 50)) fixture_fail_over(f), replicate(f);
        fixture_pass(f, prng_below(&random, 1000));
        check_owners(f, clients);
    }
    clients[0] = (struct client){.regex = ".*"};
    for (u32 step = 0; step < 25 * CLIENTS; step++) {
        struct client *c = &clients[step % CLIENTS];
        if (c != clients && classic & BIT(step % CLIENTS)) {
            step_mixed(f, c);
        } else {
            if (consumer_heartbeat(f, c)) forget_membership(c);
            c->owned = c->assigned;
        }
        fixture_pass(f, 250);
        check_owners(f, clients);
    }
    for (u32 i = 0; i < CLIENTS; i++) owned += (u32)__builtin_popcount(clients[i].owned);
    CHECK_EQ(owned, f->topics[0].partitions + f->topics[1].partitions);
    CHECK_EQ(coordinator_consumer_phase(fixture_group(f)), COORDINATOR_STABLE);
    CHECK_EQ(fixture_digest(f), fixture_digest(follower));
    fixture_free(follower);
    fixture_free(f);
}

TEST(model, holds_while_members_change_their_protocol)
{
    const char *given = getenv("SEEDS");

    for (u64 seed = 0; seed < (given ? strtoull(given, NULL, 10) : 30); seed++) run_mixed(seed);
}

TEST(model, a_classic_member_commits_through_an_upgrade_and_a_downgrade)
{
    struct fixture *f = fixture_new();
    struct client old = {.owned = 0xf}, upgraded = {0};

    f->may_mix = true;
    CHECK(rebalance(f, &old, 1));
    CHECK_EQ(consumer_heartbeat(f, &upgraded), COORDINATOR_OK);
    CHECK_EQ(upgraded.assigned, 0);
    CHECK_EQ(commit(f, &old, 1), COORDINATOR_OK);
    for (u32 i = 0; i < 2; i++) step_mixed(f, &old);
    CHECK_EQ(consumer_heartbeat(f, &upgraded), COORDINATOR_OK);
    CHECK_EQ(upgraded.assigned ^ old.owned, 0xf);
    leave(f, &upgraded);
    CHECK_EQ(heartbeat(f, &old), COORDINATOR_REBALANCING);
    CHECK_EQ(commit(f, &old, 2), COORDINATOR_OK);
    struct client stale = old;
    CHECK(rebalance(f, &old, 1));
    CHECK_EQ(commit(f, &stale, 3), COORDINATOR_WRONG_GENERATION);
    fixture_free(f);
}

TEST(model, a_classic_member_that_only_sends_heartbeats_is_evicted)
{
    struct fixture *f = fixture_new();
    struct client stuck = {0}, first = {0}, second = {0};

    f->may_mix = true;
    consumer_heartbeat(f, &first);
    for (u32 i = 0; i < 2; i++) step_mixed(f, &stuck);
    for (u32 ms = 0; ms < REBALANCE_MS; ms += 1000) {
        consumer_heartbeat(f, &first);
        consumer_heartbeat(f, &second);
        CHECK_EQ(heartbeat(f, &stuck), COORDINATOR_REBALANCING);
        fixture_pass(f, 1000);
    }
    CHECK_EQ(heartbeat(f, &stuck), COORDINATOR_UNKNOWN_MEMBER);
    fixture_free(f);
}

TEST_MAIN(RUN(model, holds_while_members_change_their_protocol),
          RUN(model, a_classic_member_commits_through_an_upgrade_and_a_downgrade),
          RUN(model, a_classic_member_that_only_sends_heartbeats_is_evicted),
          RUN(model, holds_for_random_clients))
