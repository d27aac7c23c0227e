/* `quorate install`: installs a bundle, starts its services, and finishes the set-up of a cluster
 * whose founders all run. Each step can be repeated. */
#include "cli/client/admin.h"
#include "cli/client/backoff.h"
#include "cli/setup/bundle.h"
#include "cli/setup/first_settings.h"
#include "cli/setup/host_files.h"
#include "cli/setup/setup.h"
#include "cli/start/node_settings.h"
#include "cli/start/service.h"
#include "server/self/address.h"

#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define AGENT_UNIT "quorate-backup@" BUNDLE_SCHEDULE
#define RUN(...)   run_program((const char *[]){__VA_ARGS__, NULL}, problem)

enum { CONNECT_MS = 2000, READY_S = 120 };

struct install_flags {
    bool is_behind_nat;
};

static const struct flag_table install_flags = FLAG_TABLE(
    struct install_flags, FLAG_SWITCH("--behind-nat", struct install_flags, is_behind_nat,
                                      "accept a bundle whose address is not one of this host's"));

/* Only the program's errors are shown. */
static bool run_program(const char **argv, struct problem *problem)
{
    posix_spawn_file_actions_t actions;
    int status = -1;
    pid_t child;

    (void)fflush(NULL);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    int error = posix_spawnp(&child, argv[0], &actions, NULL, (char **)(uintptr_t)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (error) return problem_set(problem, "cannot run %s: %s", argv[0], strerror(error));
    waitpid(child, &status, 0);
    return !status || problem_set(problem, "`%s %s` has failed", argv[0], argv[1]);
}

/* The Debian package has created the users; a tarball has not. */
static bool add_user(const char *name, struct problem *problem)
{
    return getpwnam(name) || RUN("useradd", "--system", "--user-group", "--no-create-home",
                                 "--shell", "/usr/sbin/nologin", name);
}

static bool check_config(struct problem *problem)
{
    if (RUN("/proc/self/exe", "config", "check", SERVICE_CONFIG)) return true;
    problem_clear(problem);
    return problem_set(problem, "the files are installed, but the node cannot start; correct that, "
                                "and repeat the command");
}

static bool read_config(struct node_config *out, struct problem *problem)
{
    char *argv[] = {(char[]){"start"}, (char[]){"--config"}, (char[]){SERVICE_CONFIG}};
    struct settings s;
    bool ok = settings_read(&s, FOR_START, ARRAY_LEN(argv), argv, problem->text,
                            sizeof problem->text) == SETTINGS_READ &&
              node_config_from(&s, out, problem->text, sizeof problem->text);

    settings_done(&s);
    return ok;
}

static bool is_listening(const char *host, u16 port)
{
    char ignored[256];
    int fd = dial_to(host, port, CONNECT_MS, ignored, sizeof ignored);

    if (fd >= 0) close(fd);
    return fd >= 0;
}

static bool start_unit(const char *unit, struct problem *problem)
{
    return RUN("systemctl", "enable", "--now", unit);
}

static bool start_services(const char *bundle, const struct http_place *node,
                           struct problem *problem)
{
    if (service_has_systemd())
        return start_unit("quorate", problem) &&
               (!host_files_have_agent(bundle) || start_unit(AGENT_UNIT, problem));
    if (host_files_have_agent(bundle))
        (void)fprintf(stderr, "quorate install: warning: without systemd no backups run until you "
                              "start the agent; see docs/how-to/schedule-backups.md\n");
    return is_listening(node->host, node->port) ||
           problem_set(problem, "the files are installed, but this host has no systemd; run "
                                "`quorate start --config " SERVICE_CONFIG
                                "` as the user " SERVICE_USER ", and repeat the command");
}

/* Each host looks only after its own node listens, so the last host sees all others. */
static void list_absent(const struct node_config *c, struct buf *out)
{
    char text[DOOR_TEXT_MAX];

    for (const struct node_member *m = c->members; m < c->members + c->member_count; m++) {
        if (m->id == c->self || is_listening(m->host, m->peer_port)) continue;
        buf_append_text(out, out->len ? ", " : "");
        buf_append_str(out, address_print(text, sizeof text, m->host, m->peer_port));
    }
}

static bool wait_until_ready(const struct http_place *node, u16 peer_port, struct problem *problem)
{
    struct backoff wait = {.pause_ms = 100, .pause_ms_max = 500, .timeout = READY_S * NANOS_SEC};
    struct http_answer a;

    do {
        struct http_request q = cli_admin_request(node, "/readyz", NULL, CONNECT_MS);
        http_ask(&q, &a);
        bool is_ready = a.status == 200;
        http_answer_done(&a);
        if (is_ready) return true;
    } while (backoff_wait(&wait));
    return problem_set(problem,
                       "the node is not ready after %d s. Check that the other nodes can reach "
                       "port %u of this host, and read `journalctl -u quorate`; then repeat the "
                       "command",
                       READY_S, peer_port);
}

static bool install(const char *bundle, bool is_behind_nat, struct buf *absent,
                    struct problem *problem)
{
    struct http_place node = {.host = "localhost"};
    struct node_config config;
    char first_settings[PATH_MAX];

    if (geteuid()) return problem_set(problem, "only root can install a node");
    service_take_environment();
    if (!host_files_check(bundle, is_behind_nat, problem) || !add_user(SERVICE_USER, problem) ||
        (host_files_have_agent(bundle) && !add_user("quorate-backup", problem)) ||
        !host_files_install(bundle, problem) || !check_config(problem) ||
        !read_config(&config, problem))
        return false;
    node.port = config.admin_port;
    if (!host_is_any(config.host)) (void)snprintf(node.host, sizeof node.host, "%s", config.host);
    if (!start_services(bundle, &node, problem)) return false;
    list_absent(&config, absent);
    if (absent->len) return true;
    (void)fprintf(stderr, "waiting until the node is ready\n");
    setenv("QUORATE_TLS_CA", "/etc/quorate/ca.crt", 1);
    (void)snprintf(first_settings, sizeof first_settings, "%s/first-settings", bundle);
    return wait_until_ready(&node, config.peer_port, problem) &&
           (config.seed_count || first_settings_send(&node, first_settings, problem));
}

static int install_run(struct verb_call *call)
{
    struct problem problem = {0};
    struct buf absent = {0};
    const struct install_flags *flags = call->flags;
    bool ok = install(call->words[0], flags->is_behind_nat, &absent, &problem);

    if (ok && call->json)
        printf("{\"ready\":%s}\n", absent.len ? "false" : "true");
    else if (ok && absent.len)
        printf("the node runs, and cannot reach %.*s yet\n"
               "Install the other bundles. If those nodes already run, open the port, and repeat "
               "this command.\n",
               STR_ARG(buf_str(&absent)));
    else if (ok)
        printf(
            "the node is ready. The bundles have secrets, so delete their copies on the hosts.\n");
    buf_done(&absent);
    return ok ? 0 : call_fail(call, "FAILED", "%s", problem.text);
}

static const struct verb verbs[] = {
    {NULL, "BUNDLE", "", 1, 1, VERB_TELLS | VERB_OFFLINE, install_run, &install_flags},
};

const struct noun install_noun = {
    "install",
    "Install a bundle of quorate init on this host, and start the node with systemd. Run as root.\n"
    "The last founder to start also creates the users and the backup schedule. The command can be "
    "repeated:\n"
    "it keeps the installed files, except that it takes a renewed certificate.",
    verbs, ARRAY_LEN(verbs), "  quorate install 10.0.0.1\n"};
