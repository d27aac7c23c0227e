#include "cli/start/config_files.h"

#include "cli/common/master_key.h"
#include "cli/start/audit_file.h"
#include "cli/start/tls_settings.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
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

static bool check_log(const struct settings *s, enum setting_id id, char *problem, size_t size)
{
    const char *path = settings_text(s, id);

    if (!path || can_append(path)) return true;
    snprintf(problem, size, "--%s %s cannot be written: %m", settings_table[id].name, path);
    return false;
}

/* Its permissions are not checked: a service manager may create it for the node's user. */
static bool check_dir(const struct settings *s, char *problem, size_t size)
{
    const char *path = settings_text(s, SET_DIR);
    struct stat st;

    if (!path || (stat(path, &st) == 0 ? S_ISDIR(st.st_mode) : errno != ENOTDIR)) return true;
    snprintf(problem, size, "--dir %s is not a directory", path);
    return false;
}

bool config_files_check(const struct settings *s, char *problem, size_t size)
{
    return check_tls(s, problem, size) && check_master_key(s, problem, size) &&
           check_log(s, SET_LOG_FILE, problem, size) &&
           check_log(s, SET_AUDIT_FILE, problem, size) && audit_data_check(s, problem, size) &&
           check_dir(s, problem, size);
}
