#include "cli/start/config_files.h"

#include "cli/common/master_key.h"
#include "cli/common/ports.h"
#include "cli/common/read_file.h"
#include "cli/start/audit_file.h"
#include "cli/start/listener_settings.h"
#include "cli/start/node_settings.h"
#include "cli/start/service.h"
#include "cli/start/tls_settings.h"
#include "cli/start/trial_start.h"

#include <errno.h>
#include <fts.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static bool check_tls(const struct settings *s, char *problem, size_t size)
{
    struct env_tls_options o;

    return tls_options_from(s, &o, problem, size) && env_real_check_tls(&o, problem, size);
}

static bool check_master_key(const struct settings *s, char *problem, size_t size)
{
    struct master_key source = {.file = settings_text(s, SET_MASTER_KEY_FILE),
                                .command = settings_text(s, SET_MASTER_KEY_COMMAND)};
    struct master_keys keys;
    struct stat st;

    if (!source.file) return true;
    if (!source.command && stat(source.file, &st) == 0 && S_ISFIFO(st.st_mode)) return true;
    bool is_good = master_key_read(&source, &keys, problem, size);
    explicit_bzero(&keys, sizeof keys);
    return is_good;
}

/* Sets errno if not. */
static bool can_append(const char *path)
{
    char parent[PATH_MAX];
    struct stat st;

    if (stat(path, &st) == 0) {
        errno = EISDIR;
        return !S_ISDIR(st.st_mode) && access(path, W_OK) == 0;
    }
    if (errno != ENOENT) return false;
    snprintf(parent, sizeof parent, "%s", path);
    return access(dirname(parent), W_OK | X_OK) == 0;
}

static bool check_log(const struct settings *s, enum setting_id id, bool is_dir_new, char *problem,
                      size_t size)
{
    const char *path = settings_text(s, id);

    if (!path || (is_dir_new && node_dir_holds(s, path)) || can_append(path)) return true;
    snprintf(problem, size, "--%s %s cannot be written: %m", settings_table[id].name, path);
    return false;
}

static bool check_dir(const struct settings *s, char *problem, size_t size)
{
    const char *path = settings_text(s, SET_DIR);
    struct stat st;

    if (!path || (stat(path, &st) == 0 ? S_ISDIR(st.st_mode) : errno != ENOTDIR)) return true;
    snprintf(problem, size, "--dir %s is not a directory", path);
    return false;
}

bool config_files_check(const struct settings *s, bool is_dir_provided, char *problem, size_t size)
{
    bool is_dir_new = is_dir_provided || access(node_dir(s), F_OK);

    return check_tls(s, problem, size) && check_master_key(s, problem, size) &&
           check_log(s, SET_LOG_FILE, is_dir_new, problem, size) &&
           check_log(s, SET_AUDIT_FILE, is_dir_new, problem, size) &&
           audit_data_check(s, problem, size) && check_dir(s, problem, size);
}

/* ---- This machine ---- */

static bool check_creatable(const char *dir, char *problem, size_t size)
{
    char path[PATH_MAX], *parent = path;

    snprintf(path, sizeof path, "%s", dir);
    while (access(parent, F_OK) && errno == ENOENT && strcmp(parent, ".") != 0)
        parent = dirname(parent);
    if (access(parent, W_OK | X_OK) == 0) return true;
    snprintf(problem, size, "--dir %s cannot be created: %m", dir);
    return false;
}

/* A node that root has once started by hand leaves files that its own user cannot write. */
static bool check_owners(const char *dir, char *problem, size_t size)
{
    char wal[PATH_MAX], store[PATH_MAX];
    const FTSENT *e = NULL;

    snprintf(wal, sizeof wal, "%s/wal", dir);
    snprintf(store, sizeof store, "%s/store", dir);
    FTS *walk = fts_open((char *[]){wal, store, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR,
                         NULL);
    while (walk && (e = fts_read(walk)))
        if (access(e->fts_path, R_OK | W_OK) && errno == EACCES) break;
    if (e) snprintf(problem, size, "%s cannot be written: %m", e->fts_path);
    bool ok = !e;
    if (walk) fts_close(walk);
    return ok;
}

/* Taking the lock could make a starting node fail, so only its process id is read. */
static bool is_running(const char *dir)
{
    char path[PATH_MAX];
    struct buf text = {0};
    i64 pid = 0;

    snprintf(path, sizeof path, "%s/lock", dir);
    bool has_pid = read_file(path, 32, &text) && str_to_i64(without_blanks(buf_str(&text)), &pid);
    buf_done(&text);
    return has_pid && pid > 0 && (kill((pid_t)pid, 0) == 0 || errno == EPERM);
}

static bool check_ports(const struct settings *s, const struct node_config *config, char *problem,
                        size_t size)
{
    struct node_port ports[NODE_PORTS_MAX];
    bool may_be_own = is_running(node_dir(s)), may_get_capability = service_is_customised();

    for (u32 i = 0, count = node_ports(config, ports); i < count; i++) {
        const struct node_port *p = &ports[i];
        errno = port_bind_error(p->host, p->port);
        bool fails = errno == EADDRNOTAVAIL || (errno == EADDRINUSE && !may_be_own) ||
                     (errno == EACCES && !may_get_capability);
        if (!fails) continue;
        snprintf(problem, size, "cannot listen on %s, port %u (%s): %m", p->host, p->port, p->flag);
        return false;
    }
    return true;
}

bool config_machine_check(const struct settings *s, const struct node_config *config,
                          bool is_dir_provided, char *problem, size_t size)
{
    bool is_missing = access(node_dir(s), F_OK);

    return (is_dir_provided || !is_missing || check_creatable(node_dir(s), problem, size)) &&
           trial_start(s, config, is_dir_provided || is_missing, problem, size) &&
           (is_dir_provided || check_owners(node_dir(s), problem, size)) &&
           check_ports(s, config, problem, size);
}
