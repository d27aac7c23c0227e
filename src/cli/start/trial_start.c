#include "cli/start/trial_start.h"

#include "cli/common/master_key.h"
#include "cli/start/node_settings.h"
#include "runtime/env/env_real.h"
#include "server/self/guard.h"
#include "storage/chunks/root.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* An env's operations have no context of their own, and a process makes one trial. */
static struct {
    const struct env_ops *real;
    const char *dir;
    bool is_new, has_unread_key;
} trial_state;

/* ---- An env without writes ---- */

static bool is_hidden(const char *path) { return trial_state.is_new && path[0] != '/'; }

static err check_writable(const char *path)
{
    char whole[PATH_MAX];

    if (is_hidden(path)) return OK;
    (void)snprintf(whole, sizeof whole, "%s/%s", path[0] == '/' ? "" : trial_state.dir, path);
    if (access(whole, F_OK) == 0) return access(whole, W_OK) ? ERR_DENIED : OK;
    return access(dirname(whole), W_OK | X_OK) ? ERR_DENIED : OK;
}

static err open_file(struct env *env, const char *path, u32 flags, struct file **out)
{
    if (flags & FILE_READ_ONLY)
        return is_hidden(path) ? ERR_NOT_FOUND : trial_state.real->file_open(env, path, flags, out);
    err e = check_writable(path);
    return e ? e : trial_state.real->file_open(env, "/dev/null", FILE_READ_ONLY, out);
}

static err list_dir(struct env *env, const char *path, struct buf *names)
{
    return is_hidden(path) ? ERR_NOT_FOUND : trial_state.real->dir_list(env, path, names);
}

/* The node may be running: its next start is what the trial is about. */
static err lock_dir(struct env *, const char *path, u64 *) { return check_writable(path); }

static err skip_write(struct env *, struct file *, u64, const void *, size_t) { return OK; }
static err skip_truncate(struct env *, struct file *, u64) { return OK; }
static err skip_sync(struct env *, struct file *) { return OK; }
static err skip_rename(struct env *, const char *, const char *) { return OK; }
static err skip_path(struct env *, const char *) { return OK; }

static struct env_ops without_writes(struct env_ops ops)
{
    ops.file_open = open_file;
    ops.file_pwrite = skip_write;
    ops.file_truncate = skip_truncate;
    ops.file_sync = skip_sync;
    ops.file_rename = skip_rename;
    ops.file_unlink = ops.dir_make = ops.dir_sync = skip_path;
    ops.dir_list = list_dir;
    ops.dir_lock = lock_dir;
    return ops;
}

/* ---- The trial ---- */

/* A check runs no command, and leaves the key in a pipe to the node. */
static bool read_master(void *context, struct master_keys *out, char *problem, size_t size)
{
    const struct master_key *source = context;
    struct stat st;

    trial_state.has_unread_key = source->command ||
                                 (stat(source->file, &st) == 0 && S_ISFIFO(st.st_mode));
    return !trial_state.has_unread_key && master_key_read(context, out, problem, size);
}

static err boot(struct self *self, char *problem, size_t size)
{
    err e = identity_open(self->env, &self->config, problem, size, &self->identity);

    if (trial_state.has_unread_key) e = OK;
    if (!e) e = guard_open(self, problem, size);
    if (!e) e = self_open_secrets(self, problem, size);
    if (!e)
        e = chunk_root_check(self->env, self->config.chunk_dir, self->identity.incarnation, problem,
                             size);
    return e;
}

bool trial_start(const struct settings *s, const struct node_config *config, bool is_new,
                 char *problem, size_t size)
{
    struct master_key master = {.file = settings_text(s, SET_MASTER_KEY_FILE),
                                .command = settings_text(s, SET_MASTER_KEY_COMMAND)};
    const struct env_real_options options = {.dir = is_new ? "/" : node_dir(s), .read_only = true};
    struct env *env;

    if (env_real_new(&options, &env, problem, size)) return false;
    const struct env_ops ops = without_writes(*env->ops);
    trial_state = (typeof(trial_state)){.real = env->ops, .dir = options.dir, .is_new = is_new};
    env->ops = &ops;
    struct self *self = mem_zalloc(sizeof *self);
    self->env = env;
    self->config = *config;
    self->config.read_master = master.file || master.command ? read_master : NULL;
    self->config.master_context = &master;
    err e = boot(self, problem, size);
    disk_keys_done(&self->identity.disk_keys);
    explicit_bzero(self, sizeof *self);
    mem_free(self);
    env->ops = trial_state.real;
    env_real_free(env);
    return !e;
}
