#include "cli/proxy/service_run.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define KILL_AFTER  (30 * NANOS_SEC)
#define LEAVE_AFTER (3 * NANOS_SEC) /* without the cluster's answer; the lease then expires */

struct running {
    const struct service_run *options;
    struct env *env;
    struct registration registration;
    pid_t child; /* 0: there is none, or it has ended */
    pid_t group; /* the child's, which may outlive it; 0: it is empty */
    int status;
    enum { SERVING, DRAINING, TERMINATING, LEAVING } phase;
    nanos deadline; /* of the phase */
    char *problem;
    size_t problem_size;
};

/* The command gets a process group, so that Ctrl-C reaches it only after the drain. */
static pid_t spawn(char *const *command)
{
    pid_t parent = getpid(), child = fork();

    if (child) {
        if (child > 0) (void)setpgid(child, child);
        return child;
    }
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    (void)signal(SIGTERM, SIG_DFL);
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGPIPE, SIG_DFL);
    (void)unsetenv("QUORATE_USER"); /* this login may change the registry */
    (void)unsetenv("QUORATE_PASSWORD");
    (void)unsetenv("QUORATE_TOKEN");
    (void)unsetenv("QUORATE_PROFILE");
    if (getppid() == parent) execvp(command[0], command);
    dprintf(STDERR_FILENO, "quorate service run: %s: %s\n", command[0], strerror(errno));
    _exit(127);
}

/* A closing terminal can send several, and a further signal would skip the drain. */
static void on_hangup(int number)
{
    (void)signal(number, SIG_IGN);
    (void)raise(SIGTERM);
}

static void stop_at_hangup(void)
{
    if (signal(SIGHUP, SIG_IGN) != SIG_IGN) (void)signal(SIGHUP, on_hangup); /* else: nohup */
}

/* Also reaps the command's orphans, because a zombie would keep the group from becoming empty. */
static void reap(struct running *r)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (pid != r->child) continue;
        r->child = 0;
        if (WIFEXITED(status))
            r->status = WEXITSTATUS(status);
        else if (r->phase != TERMINATING || WTERMSIG(status) != SIGTERM)
            r->status = 128 + WTERMSIG(status);
    }
    if (r->group && !r->child && kill(-r->group, 0)) r->group = 0;
}

static void signal_group(struct running *r, nanos now)
{
    (void)kill(-r->group, r->phase == TERMINATING ? SIGKILL : SIGTERM);
    r->phase = TERMINATING;
    r->deadline = now + KILL_AFTER;
}

static void leave(struct running *r, nanos now)
{
    r->phase = LEAVING;
    r->deadline = now + LEAVE_AFTER;
    registration_leave(&r->registration);
}

/* At a deadline or a signal. */
static void advance(struct running *r, nanos now)
{
    if (r->phase == SERVING) {
        r->phase = DRAINING;
        r->deadline = now + (r->registration.is_listed ? r->options->drain : 0);
        registration_drain(&r->registration);
        env_log(r->env, LOG_INFO, "draining");
    } else if (r->phase == LEAVING) {
        env_real_stop(r->env);
    } else if (!r->group) {
        leave(r, now);
    } else {
        signal_group(r, now);
    }
}

/* Later, a refusal may be an operator's mistake that must not stop a working service. */
static bool is_refused_from_start(struct running *r)
{
    const struct cluster_client *c = &r->registration.cluster;

    if (r->registration.was_acknowledged || (!c->refusal[0] && !c->lacks_keyspace)) return false;
    snprintf(r->problem, r->problem_size, "%s",
             c->refusal[0] ? c->refusal
                           : "there is no keyspace " SERVICES_KEYSPACE
                             "; create it with quorate ks create " SERVICES_KEYSPACE);
    r->registration.is_listed = false;
    return true;
}

static bool turn(void *context)
{
    struct running *r = context;
    bool has_signal = registration_turn(&r->registration);
    nanos now = r->registration.cluster.now;

    reap(r);
    if (r->options->command && !r->group && r->phase != LEAVING) {
        leave(r, now);
    } else if (r->group && !r->child && r->phase < TERMINATING) {
        registration_leave(&r->registration);
        signal_group(r, now);
    } else if (has_signal || now >= r->deadline ||
               (r->phase == SERVING && is_refused_from_start(r))) {
        advance(r, now);
    }
    if (r->phase == LEAVING && !r->registration.is_listed) env_real_stop(r->env);
    return false;
}

int service_run(const struct service_run *options, char *problem, size_t size)
{
    const struct env_real_options env_options = {
        .dir = "/", .read_only = true, .log_level = LOG_INFO, .tls = options->tls};
    struct running r = {
        .options = options, .deadline = NANOS_NEVER, .problem = problem, .problem_size = size};

    if (env_real_new(&env_options, &r.env, problem, size)) return 1;
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    r.group = r.child = options->command ? spawn(options->command) : 0;
    stop_at_hangup();
    if (r.child < 0) {
        snprintf(problem, size, "cannot start %s: %s", options->command[0], strerror(errno));
    } else {
        registration_init(&r.registration, r.env, &options->registration);
        env_real_run(r.env, turn, &r);
        registration_done(&r.registration);
    }
    env_real_free(r.env);
    return problem[0] ? 1 : r.status;
}
