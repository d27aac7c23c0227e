/* The agent's own process only keeps the lease. Each step runs in a child process, which dies with
 * the agent or with the lease, so a slow repository delays no renewal. */
#include "cli/backup/schedule_agent.h"

#include "base/hash.h"
#include "base/percent.h"
#include "cli/backup/archive_agent.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/backup_keys.h"
#include "cli/backup/backup_verify.h"
#include "cli/backup/flags.h"
#include "cli/backup/repository.h"
#include "cli/client/backoff.h"
#include "cli/common/progress.h"
#include "model/core/core.h"
#include "runtime/env/env_real.h"
#include "server/cluster/backup_schedule.h"

#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { TICK_MS = 100, POLL_MS_MIN = 250, POLL_MS_MAX = 5000, REQUEST_MS = 15000, STOP_MS = 5000 };

struct backup_agent {
    struct verb_call *call;
    int (*take)(struct verb_call *call);
    char id[SCHEDULE_AGENT_MAX];
    struct buf report_path;
    struct json cluster;
    u32 schedule;            /* in `cluster` */
    struct http_place named; /* by --node; the call's place is the node that has answered last */
    struct json addresses;   /* of the cluster's nodes */
    bool has_lease;
    nanos renewed, lease;
    struct problem logged;
    pid_t archiver;       /* 0: none runs */
    u64 archiver_options; /* a hash of those with which it runs */
};

bool schedule_ask(struct verb_call *call, const char *path, const char *form,
                  struct problem *problem)
{
    struct http_request q = cli_admin_request(&call->place, path, form, REQUEST_MS);
    struct http_answer a;
    char code[sizeof problem->code] = "";

    problem_clear(problem);
    cli_admin_ask_leader(&q, &a);
    if (a.status != 200 && json_parse(&call->answer, buf_str(&a.body)) == OK)
        (void)snprintf(code, sizeof code, "%.*s", STR_ARG(json_get_str(&call->answer, 0, "error")));
    return cli_admin_decode(&q, &call->answer, &a) ||
           problem_set_code(problem, code[0] ? code : http_error(&a), "%s", a.problem);
}

/* ---- Nodes ---- */

/* Any other failure may be that of one node. */
static bool is_answer_of_cluster(const struct problem *problem)
{
    static const char *const codes[] = {"", "NOLEASE", "NOSUCH", "INUSE", "STALE"};

    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (!strcmp(problem->code, codes[i])) return true;
    return false;
}

static bool ask_other_node(struct backup_agent *a, struct http_place node, const char *path,
                           const char *form, struct problem *problem)
{
    const struct http_place failed = a->call->place;
    struct problem own;

    if (progress_is_stopped() || (node.port == failed.port && !strcmp(node.host, failed.host)))
        return false;
    a->call->place = node;
    (void)schedule_ask(a->call, path, form, &own);
    if (!is_answer_of_cluster(&own)) {
        a->call->place = failed;
        return false;
    }
    (void)fprintf(stderr, "%s; going on with %s:%u\n", problem->text, node.host, node.port);
    *problem = own;
    return true;
}

/* The agent's node may be down or removed. Each request of an agent is safe to repeat elsewhere. */
static bool ask_any_node(struct backup_agent *a, const char *path, const char *form,
                         struct problem *problem)
{
    const struct json *j = &a->addresses;
    u32 all = j->count ? json_get(j, 0, "nodes") : 0;
    struct http_place node;

    (void)schedule_ask(a->call, path, form, problem);
    bool is_answered = is_answer_of_cluster(problem) ||
                       ask_other_node(a, a->named, path, form, problem);
    for (u32 n = 0; !is_answered && all && (n = json_each(j, all, n));)
        is_answered = cli_admin_place(j, n, "admin", &node) &&
                      ask_other_node(a, node, path, form, problem);
    return !problem_is_set(problem);
}

static void keep_answer(struct backup_agent *a, struct json *out)
{
    json_done(out);
    *out = a->call->answer;
    a->call->answer = (struct json){0};
}

/* ---- Steps, in the child process. Each returns an exit status. ---- */

typedef int (*agent_step)(const struct backup_agent *a, const struct repository *r);

static bool expire(struct verb_call *call, const struct repository *r, char base[BACKUP_DIR_MAX])
{
    return call_get(call, BACKUP_KEYSPACES_PATH) && repository_expire(r, &call->answer, base);
}

static int expiry_step(const struct backup_agent *a, const struct repository *r)
{
    char base[BACKUP_DIR_MAX];

    return !expire(a->call, r, base);
}

/* `quorate backup` names a keyspace of another jurisdiction, but exits with 0. */
static bool skips_selected_keyspace(const struct backup_flags *flags, const struct json *j)
{
    const struct backup_cut here = {.datacentre = flags->datacentre};

    for (u32 all = json_get(j, 0, "keyspaces"), k = 0; (k = json_each(j, all, k));)
        if (json_get_u64(j, k, "id") != CORE_KEYSPACE &&
            backup_is_selected(&flags->selection, j, k) && backup_is_confined(&here, j, k))
            return true;
    return false;
}

/* One dropped keyspace must not stop the backups of the others. Returns whether a name was removed. */
static bool remove_unmatched(struct backup_patterns *include, const struct json *keyspaces)
{
    u32 before = include->count;

    for (u32 i = before; i-- > 0 && include->count > 1;) {
        const struct backup_selection one = {.include = {.at = {include->at[i]}, .count = 1}};
        if (!backup_unmatched_pattern(&one, keyspaces).len) continue;
        (void)fprintf(stderr, "include=%.*s matches no keyspace\n", SHOWN(include->at[i]));
        include->at[i] = include->at[--include->count];
    }
    return include->count < before;
}

static int backup_step(const struct backup_agent *a, const struct repository *r)
{
    struct backup_flags *flags = backup_flags(a->call);
    str include = json_get_str(&a->cluster, a->schedule, "include");
    str exclude = json_get_str(&a->cluster, a->schedule, "exclude");
    struct problem problem = {0};
    char base[BACKUP_DIR_MAX] = "";

    if ((include.len && !backup_patterns_add(&flags->selection.include, include, &problem)) ||
        (exclude.len && !backup_patterns_add(&flags->selection.exclude, exclude, &problem)))
        return call_fail(a->call, "INVALID", "%s", problem.text);
    /* A full repository gets its space back first. A failed expiry prevents no backup. */
    if (!expire(a->call, r, base) && call_status(a->call)) return 1;
    bool skips = skips_selected_keyspace(flags, &a->call->answer);
    skips |= remove_unmatched(&flags->selection.include, &a->call->answer);
    /* Damage in the base may be why the rehearsal has failed. */
    if (base[0] && !json_get_true(&a->cluster, a->schedule, "rehearsal-failed")) flags->base = base;
    flags->skip_damaged = true;
    a->call->words[0] = r->run;
    int status = a->take(a->call);
    flags->base = NULL;
    return !status && skips ? BACKUP_EXIT_PARTIAL : status;
}

static int rehearsal_step(const struct backup_agent *a, const struct repository *r)
{
    backup_flags(a->call)->rehearse = true;
    a->call->words[0] = r->run;
    return backup_check(a->call);
}

/* Ends only if the archive is fenced. */
static int archive_step(const struct backup_agent *a, const struct repository *r)
{
    const struct json *j = &a->cluster;
    struct archive_agent *archive = mem_zalloc(sizeof *archive);

    archive->call = a->call;
    archive->cluster = json_get_str(j, 0, "cluster");
    archive->schedule = (struct backup_schedule){.include = json_get_str(j, a->schedule, "include"),
                                                 .exclude = json_get_str(j, a->schedule, "exclude"),
                                                 .keep_ms = json_get_u64(j, a->schedule, "keep-ms"),
                                                 .archive = 1};
    archive_agent_init(archive, r->dir, json_get_str(j, a->schedule, "name"));
    archive_agent_run(archive);
    return 1;
}

static _Noreturn void run_child(const struct backup_agent *a, agent_step step, pid_t parent)
{
    struct repository r;

    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent) _exit(1);
    repository_init(&r, &a->cluster, a->schedule);
    a->call->words[0] = r.run;
    int status = backup_reach_target(a->call) ? step(a, &r) : 1;
    (void)fflush(NULL);
    _exit(status);
}

/* ---- The archive ---- */

static void stop_archiver(struct backup_agent *a)
{
    if (a->archiver > 0 && !kill(a->archiver, SIGKILL)) waitpid(a->archiver, NULL, 0);
    a->archiver = 0;
}

static u64 hash_archive_options(const struct backup_agent *a)
{
    static const char *const names[] = {"to", "include", "exclude", "keep-ms"};
    u64 hash = 0;

    if (!a->schedule || !json_get(&a->cluster, a->schedule, "archive")) return 0;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        str value = json_get_str(&a->cluster, a->schedule, names[i]);
        hash = hash_mix(hash, hash64(value.at, value.len));
    }
    return hash | 1;
}

/* The archiver outlasts a lease that lapses or is released, because its queued points would be lost.
 * It ends when another agent has the lease. The repository itself keeps two archivers apart. */
static void tend_archiver(struct backup_agent *a)
{
    u64 options = hash_archive_options(a);

    if (a->archiver > 0 && waitpid(a->archiver, NULL, WNOHANG)) a->archiver = 0;
    if (options != a->archiver_options) stop_archiver(a);
    if (a->archiver > 0 || !options || !a->has_lease) return;
    (void)fflush(NULL);
    pid_t parent = getpid();
    a->archiver = fork();
    if (!a->archiver) run_child(a, archive_step, parent);
    a->archiver_options = options;
}

/* ---- The lease ---- */

static void log_once(struct backup_agent *a, const char *text)
{
    if (!strcmp(a->logged.text, text)) return;
    problem_clear(&a->logged);
    (void)problem_set(&a->logged, "%s", text);
    (void)fprintf(stderr, "schedule %s: %s\n", a->call->words[0], text);
}

/* Repeats the report while the lease lasts. Each accepted report renews the lease. */
static bool report(struct backup_agent *a, const char *event)
{
    char form[SCHEDULE_AGENT_MAX + 64];
    struct problem problem;

    (void)snprintf(form, sizeof form, "agent=%s&event=%s", a->id, event);
    for (;; tool_sleep_ms(NULL, POLL_MS_MIN)) {
        nanos sent = env_real_mono();
        if (ask_any_node(a, (const char *)buf_bytes(&a->report_path), form, &problem)) {
            a->renewed = sent;
            return a->has_lease = true;
        }
        log_once(a, problem.text);
        if (!strcmp(problem.code, "NOLEASE") || !strcmp(problem.code, "NOSUCH") ||
            env_real_mono() >= a->renewed + a->lease)
            a->has_lease = false;
        if (!a->has_lease || !strcmp(problem.code, "INUSE") || progress_is_stopped()) return false;
    }
}

static bool keep_lease(struct backup_agent *a)
{
    return a->has_lease && !progress_is_stopped() &&
           (env_real_mono() < a->renewed + a->lease / 3 || report(a, "renew"));
}

/* SIGTERM first, so that a rehearsal deletes its scratch node's directory. */
static void stop_child(pid_t child)
{
    struct backoff wait = {.pause_ms = TICK_MS, .timeout = STOP_MS * NANOS_MS};

    kill(child, SIGTERM);
    while (backoff_wait(&wait))
        if (waitpid(child, NULL, WNOHANG)) return;
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
}

/* False: the lease has ended, or the agent stops. */
static bool run_step(struct backup_agent *a, agent_step step, int *exit_status)
{
    int status = -1;

    (void)fflush(NULL);
    pid_t parent = getpid(), child = fork();
    if (!child) run_child(a, step, parent);
    for (; child > 0 && !waitpid(child, &status, WNOHANG); tool_sleep_ms(NULL, TICK_MS)) {
        if (env_real_mono() >= a->renewed + a->lease / 3) tend_archiver(a);
        if (keep_lease(a)) continue;
        stop_child(child);
        return false;
    }
    *exit_status = WIFEXITED(status) ? WEXITSTATUS(status) : 1;
    return !progress_is_stopped();
}

/* A change of the schedule ends the lease, so an accepted `begin` confirms the options. */
static void run_schedule(struct backup_agent *a)
{
    int backup, status;

    if (!report(a, "begin") || !run_step(a, backup_step, &backup)) return;
    bool is_partial = backup == BACKUP_EXIT_PARTIAL;
    if (!report(a, is_partial ? "partial" : backup ? "failed" : "complete")) return;
    if (backup && !is_partial) { /* the cause may be on this machine */
        (void)report(a, "release");
        a->has_lease = false;
        return;
    }
    if (!run_step(a, expiry_step, &status) || !report(a, status ? "expiry-failed" : "expired"))
        return;
    if (!is_partial && json_get_true(&a->cluster, a->schedule, "rehearsal-due") &&
        run_step(a, rehearsal_step, &status))
        (void)report(a, status ? "rehearsal-failed" : "rehearsed");
}

static bool read_schedule(struct backup_agent *a, struct problem *problem)
{
    struct json *j = &a->cluster;

    if (!ask_any_node(a, "/v1/cluster", NULL, problem)) return false;
    keep_answer(a, j);
    if (schedule_ask(a->call, "/v1/addresses", NULL, &(struct problem){0}))
        keep_answer(a, &a->addresses);
    u32 all = json_get(j, 0, "schedules");
    for (a->schedule = 0; all && (a->schedule = json_each(j, all, a->schedule));)
        if (str_equal(json_get_str(j, a->schedule, "name"), str_of(a->call->words[0]))) return true;
    return problem_set(problem,
                       "the cluster has no such schedule; waiting for quorate schedule set");
}

/* Returns the pause before the next poll, in milliseconds. */
static u64 poll_schedule(struct backup_agent *a)
{
    const struct json *j = &a->cluster;
    struct problem problem;

    if (!read_schedule(a, &problem)) {
        log_once(a, problem.text);
        if (!a->schedule) stop_archiver(a);
        return 1000;
    }
    u64 lease_ms = json_get_u64(j, a->schedule, "lease-ms");
    str holder = json_get_str(j, a->schedule, "agent");
    bool is_holder = str_equal(holder, str_of(a->id));
    a->lease = lease_ms * NANOS_MS;
    a->has_lease &= is_holder;
    if (holder.len && !is_holder) {
        log_once(a, "another agent holds the lease");
        stop_archiver(a);
    } else if (!a->has_lease) {
        if (report(a, "acquire")) return POLL_MS_MIN;
    } else if (keep_lease(a)) {
        log_once(a, "this agent holds the lease");
        tend_archiver(a);
        if (json_get_true(j, a->schedule, "backup-due")) run_schedule(a);
    }
    u64 pause_ms = u64_min(lease_ms, json_get_u64(j, a->schedule, "every-ms")) / 10;
    pause_ms = u64_max(POLL_MS_MIN, u64_min(pause_ms, POLL_MS_MAX));
    return is_holder && !a->has_lease ? 2 * pause_ms : pause_ms; /* other agents poll first */
}

/* Wrong flags, keys and logins end the agent at its start. An unreachable cluster does not, and
 * neither does a new cluster that has no users yet. */
static int check_start(struct verb_call *call)
{
    const struct backup_flags *f = backup_flags(call);
    struct backup_keys keys;

    if (f->base || f->selection.include.count || f->selection.exclude.count) {
        call_fail(call, "USAGE", "the schedule decides --base, --include and --exclude");
        return 2;
    }
    if (!backup_keys_open(&keys, call)) return 2;
    backup_keys_done(&keys);
    call->retries = true;
    bool is_refused = !call_get_here(call, "/v1/backup") && !call->is_unanswered &&
                      !call_was_refused_with(call, "DENIED");
    call->retries = false;
    return is_refused;
}

int schedule_agent_run(struct verb_call *call, int (*take)(struct verb_call *call))
{
    struct backup_agent a = {.call = call, .take = take, .named = call->place};
    char host[65] = "";
    int status = check_start(call);

    if (status) return status;
    (void)gethostname(host, sizeof host - 1);
    (void)snprintf(a.id, sizeof a.id, "%.*s:%d:%08x", (int)strcspn(host, "%&+"), host, getpid(),
                   (u32)env_real_random());
    buf_append_text(&a.report_path, "/v1/schedules/");
    percent_append(&a.report_path, str_of(call->words[0]), PERCENT_UNRESERVED);
    buf_printf(&a.report_path, "/report%c", 0);
    progress_hold_signals();
    for (nanos next = 0; !progress_is_stopped(); tool_sleep_ms(NULL, TICK_MS)) {
        if (env_real_mono() < next) continue;
        u64 pause_ms = poll_schedule(&a);
        next = env_real_mono() + pause_ms * NANOS_MS;
    }
    stop_archiver(&a);
    if (a.has_lease) (void)report(&a, "release");
    buf_done(&a.report_path);
    json_done(&a.cluster);
    json_done(&a.addresses);
    return 0;
}
