#include "cli/backup/scratch_node.h"

#include "base/hex.h"
#include "cli/client/backoff.h"
#include "cli/client/who.h"
#include "cli/common/ports.h"
#include "cli/common/progress.h"
#include "cli/common/read_file.h"
#include "runtime/env/env_real.h"
#include "security/auth/auth.h"
#include "security/crypt/cipher.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOST "127.0.0.1"
enum { WORDS_MAX = 32, POLL_MS = 20, START_MS = 120000 };

/* Both outputs go to the log. */
static pid_t spawn(const struct scratch_node *s, const char *const *words, char *const *variables)
{
    char *argv[WORDS_MAX] = {0};
    sigset_t none;

    for (u32 i = 0; words[i]; i++) mem_copy(&argv[i], &words[i], sizeof argv[i]);
    pid_t parent = getpid(), child = fork();
    if (child) return child;
    int fd = open(s->log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent) _exit(127);
    dup2(fd, STDOUT_FILENO);
    dup2(fd, STDERR_FILENO);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execve("/proc/self/exe", argv, variables);
    _exit(127);
}

/* Shows the lines of progress, and notices the announcement that the node has got its port. */
static void follow_log(struct scratch_node *s)
{
    FILE *log = fopen(s->log, "re");
    char line[4096];

    if (!log) return;
    (void)fseek(log, s->log_read, SEEK_SET);
    for (; fgets(line, sizeof line, log) && !feof(log); s->log_read = ftell(log)) {
        s->is_listening |= strstr(line, "http://" HOST) != NULL;
        if (strstr(line, " of about ")) (void)fprintf(stderr, "rehearsal: %s", line);
    }
    (void)fclose(log);
}

bool scratch_node_run(struct scratch_node *s, const char *const *words)
{
    const char *argv[WORDS_MAX] = {"quorate"};
    u32 count = 1;
    int status = -1;

    while (*words) argv[count++] = *words++;
    argv[count++] = "--node";
    argv[count] = s->address;
    pid_t child = spawn(s, argv, environ);
    while (child > 0 && !waitpid(child, &status, WNOHANG)) {
        if (progress_is_stopped()) kill(child, SIGKILL);
        follow_log(s);
        tool_sleep_ms(NULL, POLL_MS);
    }
    return !status ||
           problem_set(&s->problem, "quorate %s has failed on the scratch node", argv[1]);
}

static void random_hex(char out[SCRATCH_SECRET_CHARS + 1])
{
    u8 bytes[CIPHER_KEY_BYTES];

    cipher_random(bytes, sizeof bytes);
    hex_write(bytes, sizeof bytes, out);
    out[SCRATCH_SECRET_CHARS] = 0;
}

/* Below the ports that the system gives to clients. */
static u16 free_ports(void)
{
    for (;;) {
        u16 port = (u16)(2000 + env_real_random() % 4000);
        if (port_is_free(HOST, port) && port_is_free(HOST, port + 1) &&
            port_is_free(HOST, port + 2))
            return port;
    }
}

/* The node inherits no variable, because variables are settings. NULL is the default of a flag. */
static void spawn_node(struct scratch_node *s, const char *value_max, const char *rack)
{
    char variable[sizeof s->key + 32], dir[BACKUP_DIR_MAX], ports[3][8];
    bool has_large_values = value_max && strtoull(value_max, NULL, 10) > 16 * MIB;

    setenv("SCRATCH_MASTER_KEY", s->key, 1);
    (void)snprintf(variable, sizeof variable, "SCRATCH_MASTER_KEY=%s", s->key);
    (void)snprintf(dir, sizeof dir, "%s/node", s->dir);
    for (u32 i = 0; i < 3; i++) (void)snprintf(ports[i], sizeof ports[i], "%u", s->port + i);
    const char *const flags[][2] = {
        {"--scratch", "on"},
        {"--dir", dir},
        {"--log-level", "error"},
        {"--admin-port", ports[0]},
        {"--peer-port", ports[1]},
        {"--redis-port", ports[2]},
        {"--master-key-command", SCRATCH_KEY_COMMAND},
        {"--request-timeout", "20s"},
        {"--value-max", value_max},
        {"--wal-segment", has_large_values ? SCRATCH_WAL_SEGMENT : NULL},
        {"--rack", rack && rack[0] ? rack : NULL}};
    const char *words[WORDS_MAX] = {"quorate", "start"};
    u32 count = 2;
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        for (size_t word = 0; word < 2 && flags[i][1]; word++) words[count++] = flags[i][word];
    s->pid = spawn(s, words, (char *[]){variable, NULL});
}

static bool await_node(struct scratch_node *s, const char *probe)
{
    struct backoff wait = {.pause_ms = POLL_MS, .timeout = START_MS * NANOS_MS};
    char body[64];

    while (s->pid > 0 && !progress_is_stopped() && backoff_wait(&wait)) {
        follow_log(s);
        if (waitpid(s->pid, NULL, WNOHANG))
            s->pid = 0;
        else if (s->is_listening && http_get(HOST, s->port, probe, 1000, body, sizeof body) == 200)
            return true;
    }
    return problem_set(&s->problem, "the scratch node has not started");
}

static void hash_password(const struct scratch_node *s, struct buf *out)
{
    u8 salt[AUTH_SALT_BYTES];

    cipher_random(salt, sizeof salt);
    auth_hash_password(str_of(s->password), salt, out);
}

void scratch_node_admin_rules(const struct scratch_node *s, struct buf *out)
{
    buf_append_text(out, "on role=admin ");
    hash_password(s, out);
}

static bool lock_others_out(struct scratch_node *s)
{
    struct buf hash = {0};

    hash_password(s, &hash);
    buf_append_u8(&hash, 0);
    setenv("QUORATE_USER", s->user, 1);
    setenv("QUORATE_PASSWORD", s->password, 1);
    bool ok = scratch_node_run(s, (const char *[]){"user", "set", s->user, "on", "role=admin",
                                                   (const char *)buf_bytes(&hash), NULL});
    buf_done(&hash);
    return ok && scratch_node_run(s, (const char *[]){"user", "set", "default", "off", NULL});
}

bool scratch_node_prepare(struct scratch_node *s, const char *purpose)
{
    const char *parent = getenv("TMPDIR");

    if (!parent || !parent[0]) parent = "/var/tmp";
    (void)snprintf(s->dir, sizeof s->dir, "%s/quorate-%s-XXXXXX", parent, purpose);
    if (!mkdtemp(s->dir)) {
        s->dir[0] = 0;
        return problem_set(&s->problem, "cannot create a directory in %s: %s; set TMPDIR", parent,
                           strerror(errno));
    }
    s->port = free_ports();
    (void)snprintf(s->log, sizeof s->log, "%s/log", s->dir);
    (void)snprintf(s->address, sizeof s->address, HOST ":%u", s->port);
    (void)snprintf(s->user, sizeof s->user, "%s-%08x", purpose, (u32)env_real_random());
    random_hex(s->key);
    random_hex(s->password);
    return true;
}

/* The operator's credentials are not sent to the scratch node. */
static void log_in(const char *user, const char *password)
{
    setenv("QUORATE_TLS", "off", 1);
    unsetenv("QUORATE_TOKEN");
    who_become(user, password);
}

bool scratch_node_start(struct scratch_node *s, u64 value_bytes_max)
{
    char large[24];

    if (!scratch_node_prepare(s, "rehearsal")) return false;
    log_in("default", "");
    (void)snprintf(large, sizeof large, "%zu", (size_t)(64 * MIB));
    spawn_node(s, value_bytes_max > 16 * MIB ? large : NULL, NULL);
    return await_node(s, "/readyz") && lock_others_out(s);
}

/* The node is never ready, because it has no fragments of objects. */
bool scratch_node_resume(struct scratch_node *s, const char *value_max, const char *rack)
{
    log_in(s->user, s->password);
    place_sets_others(&(struct http_place){.tls = PLACE_TLS_NEVER});
    spawn_node(s, value_max, rack);
    return await_node(s, "/healthz");
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    (void)about, (void)kind, (void)walk;
    return remove(path);
}

void scratch_node_stop(struct scratch_node *s)
{
    if (s->pid > 0 && !kill(s->pid, SIGKILL)) waitpid(s->pid, NULL, 0);
    s->pid = 0;
}

void scratch_node_print_log(const struct scratch_node *s)
{
    struct buf log = {0};

    if (read_file(s->log, 16 * MIB, &log) && log.len)
        (void)fprintf(stderr, "the log of the scratch node:\n%.*s", STR_ARG(buf_str(&log)));
    buf_done(&log);
}

void scratch_node_done(struct scratch_node *s)
{
    if (!s->dir[0]) return;
    scratch_node_stop(s);
    if (problem_is_set(&s->problem)) scratch_node_print_log(s);
    if (nftw(s->dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS))
        (void)fprintf(stderr, "cannot delete %s: %s\n", s->dir, strerror(errno));
}
