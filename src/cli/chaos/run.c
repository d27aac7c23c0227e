#include "cli/chaos/run.h"

#include "runtime/env/env_real.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define PATIENCE   (120 * NANOS_SEC) /* for the cluster to recover, or to serve the workload */
#define POLL_EVERY (500 * NANOS_MS)

enum { SUCCESSES_MIN = 10 }; /* of each kind of operation */

/* ---- Waiting ---- */

static sigset_t stop_signals(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    return set;
}

/* Without a descriptor a signal kills the command, and the nodes end the fault. */
static void catch_signals(struct chaos_run *run)
{
    sigset_t set = stop_signals();

    run->signals = signalfd(-1, &set, SFD_CLOEXEC);
    if (run->signals >= 0) (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
}

/* False: a signal has come, now or earlier. A second one kills the command. */
static bool sleep_for(struct chaos_run *run, nanos time)
{
    struct pollfd p = {.fd = run->signals, .events = POLLIN};
    struct signalfd_siginfo info;
    sigset_t set = stop_signals();
    int ready = 0;

    while (!run->is_interrupted && (ready = poll(&p, 1, (int)(time / NANOS_MS) + 1)) < 0)
        if (errno != EINTR) break;
    if (ready > 0 && read(run->signals, &info, sizeof info) > 0) {
        run->is_interrupted = true;
        problem_set(&run->doubt, "a signal has ended the run");
        (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    }
    return !run->is_interrupted;
}

/* Keeps the lease until the condition holds. The condition explains itself in control.problem.
 * False: the run must end, and has a doubt. */
static bool wait_until(struct chaos_run *run, bool (*holds)(struct chaos_run *run),
                       const char *failure)
{
    struct chaos_control *c = &run->control;
    nanos deadline = env_real_mono() + PATIENCE;

    while (chaos_renew_lease(c)) {
        if (holds(run)) return true;
        if (env_real_mono() >= deadline) {
            problem_set(&run->doubt, "%s within %lu s: %s", failure, PATIENCE / NANOS_SEC,
                        c->problem);
            return false;
        }
        if (!sleep_for(run, POLL_EVERY)) return false;
    }
    problem_set(&run->doubt, "%s", c->problem);
    return false;
}

static bool is_healthy(struct chaos_run *run) { return chaos_is_healthy(&run->control); }

static bool is_denied(struct chaos_run *run)
{
    return chaos_workload_is_denied(run->workload, run->control.problem,
                                    sizeof run->control.problem);
}

static bool has_started_or_is_denied(struct chaos_run *run)
{
    return is_denied(run) || chaos_workload_has_done(run->workload, 1);
}

static bool has_done_enough(struct chaos_run *run)
{
    (void)is_denied(run); /* for the latest error */
    return chaos_workload_has_done(run->workload, SUCCESSES_MIN);
}

static bool has_read_all_keys(struct chaos_run *run)
{
    struct chaos_control *c = &run->control;

    (void)snprintf(c->problem, sizeof c->problem, "the history has the failed reads");
    for (u32 node = 0; node < c->node_count; node++)
        if (!chaos_read_all_keys(c, node, &run->log)) return false;
    return true;
}

static bool has_checked_invariants(struct chaos_run *run)
{
    bool is_complete = chaos_invariants_check(&run->invariants);

    (void)snprintf(run->control.problem, sizeof run->control.problem, "%s",
                   run->invariants.problem);
    return is_complete;
}

/* Waits for a complete round that begins after this call. The first such round may outlast
 * PATIENCE, because its statements have their own timeout. */
static bool wait_for_invariants(struct chaos_run *run)
{
    struct chaos_invariants *v = &run->invariants;
    nanos deadline = env_real_mono() + PATIENCE;
    u32 first = v->rounds_begun + 1;

    while (chaos_renew_lease(&run->control)) {
        bool has_first_ended = v->rounds_begun > first;
        if (!v->is_watching || v->last_complete_round >= first) return true;
        if (has_first_ended && env_real_mono() >= deadline) {
            chaos_invariants_stop(v); /* to read its problem */
            problem_set(&run->doubt, "the invariants could not be checked after a fault: %s",
                        v->problem);
            return false;
        }
        if (!sleep_for(run, POLL_EVERY)) return false;
    }
    problem_set(&run->doubt, "%s", run->control.problem);
    return false;
}

/* ---- Before the first fault ---- */

static bool refuse(struct chaos_run *run, const char *error, const char *problem)
{
    struct chaos_control *c = &run->control;

    (void)snprintf(c->error, sizeof c->error, "%s", error);
    if (problem) (void)snprintf(c->problem, sizeof c->problem, "%.1000s", problem);
    return false;
}

static bool invariants_hold_at_first(struct chaos_run *run)
{
    struct chaos_control *c = &run->control;

    if (!has_checked_invariants(run)) return refuse(run, "INVARIANT", NULL);
    if (run->invariants.error[0]) return refuse(run, "INVARIANT", run->invariants.error);
    const struct chaos_invariant *violated = chaos_invariants_violated(&run->invariants);
    if (!violated) return true;
    (void)snprintf(c->problem, sizeof c->problem, "the invariant is false before any fault: %s: %s",
                   violated->keyspace, violated->statement);
    return refuse(run, "INVARIANT", NULL);
}

static bool prepare(struct chaos_run *run)
{
    struct chaos_control *c = &run->control;

    if (!chaos_is_healthy(c) || !invariants_hold_at_first(run)) return false;
    catch_signals(run);
    if (!chaos_take_lease(c) || !chaos_create_keyspace(c)) return false;
    run->began = env_real_mono();
    run->workload = chaos_workload_start(c, &run->options, &run->log);
    if (!wait_until(run, has_started_or_is_denied, "the workload did not start"))
        return refuse(run, "FAILED", run->doubt.text);
    if (is_denied(run)) return refuse(run, "REFUSED", NULL);
    return chaos_report_open(run) || refuse(run, "FAILED", NULL);
}

/* ---- Faults ---- */

static bool wait_for_deadline(struct chaos_run *run, const struct chaos_episode *e)
{
    nanos now = env_real_mono(), end = now + e->step.duration_ms * NANOS_MS;

    for (; now < end && !chaos_has_lost_lease(&run->control, e->targets); now = env_real_mono())
        if (!sleep_for(run, u64_min(end - now, POLL_EVERY))) return false;
    return true;
}

/* From a healthy cluster to a healthy cluster. False: the run must end. */
static bool run_step(struct chaos_run *run, u32 index)
{
    struct chaos_control *c = &run->control;
    struct chaos_episode e = {0};

    chaos_schedule_step(&run->options, c->node_count, index, &e.step);
    const char *kind = chaos_kind_name(e.step.kind);
    if (!sleep_for(run, e.step.rest_ms * NANOS_MS) ||
        !wait_until(run, is_healthy, "the cluster did not become healthy"))
        return false;
    e.began = env_real_mono();
    if (chaos_inject(c, &run->options, &e.step, &e.targets) != CHAOS_INJECTED) {
        problem_set(&run->doubt, "the %s fault was not injected: %s", kind, c->problem);
        return false;
    }
    run->episodes = mem_grow(run->episodes, run->episode_count, &run->episode_cap, sizeof e);
    run->episodes[run->episode_count++] = e;
    chaos_report_fault(run, &e);
    if (!wait_for_deadline(run, &e) || !wait_until(run, is_healthy, "the cluster did not recover"))
        return false;
    if (!chaos_had_effect(c, e.step.kind, e.targets))
        problem_set(&run->doubt, "fault %u (%s): %s", index + 1, kind, c->problem);
    return wait_for_invariants(run);
}

static bool run_schedule(struct chaos_run *run)
{
    nanos end = run->began + run->options.seconds * NANOS_SEC;

    for (u32 i = 0; i < chaos_round_length(&run->options) || env_real_mono() < end; i++)
        if (!run_step(run, i)) return false;
    return true;
}

static void stop_clients(struct chaos_run *run)
{
    run->ended = env_real_mono();
    chaos_workload_stop(run->workload);
    run->workload = NULL;
    chaos_invariants_stop(&run->invariants);
}

static void run_faults(struct chaos_run *run)
{
    chaos_invariants_watch(&run->invariants);
    bool is_complete = run_schedule(run) && sleep_for(run, POLL_EVERY) &&
                       wait_until(run, has_done_enough, "too few operations succeeded");
    if (!is_complete) chaos_release_lease(&run->control); /* which ends the fault */
    stop_clients(run);
    if (is_complete && wait_until(run, has_read_all_keys, "the final reads did not succeed"))
        (void)wait_until(run, has_checked_invariants, "the invariants could not be checked");
    if (!problem_is_set(&run->doubt) && !chaos_has_no_other_restarts(&run->control))
        problem_set(&run->doubt, "%s", run->control.problem);
    chaos_release_lease(&run->control);
}

bool chaos_run_execute(struct chaos_run *run, enum chaos_verdict *verdict)
{
    run->signals = -1;
    chaos_log_init(&run->log);
    chaos_invariants_init(&run->invariants, &run->control, &run->options);
    bool has_begun = prepare(run);
    if (has_begun) {
        run_faults(run);
        *verdict = chaos_report_finish(run);
    } else {
        stop_clients(run);
    }
    if (run->signals >= 0) close(run->signals);
    mem_free(run->episodes);
    chaos_log_done(&run->log);
    return has_begun;
}
