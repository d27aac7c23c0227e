#include "cli/setup/host_files.h"

#include "cli/common/ports.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"
#include "cli/common/settings.h"
#include "cli/setup/bundle.h"
#include "cli/start/node_settings.h"
#include "cli/start/service.h"
#include "runtime/env/env_real.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NODE_CERT   "/etc/quorate/node.crt"
#define NODE_KEY    "/etc/quorate/node.key"
#define CA_CERT     "/etc/quorate/ca.crt"
#define BACKUP_USER "quorate-backup"

enum { FILE_BYTES_MAX = 1 << 20 };

/* The certificate is last: with it, the host has all files of the bundle. */
static const struct host_file {
    const char *name, *path, *owner;
    mode_t mode;
    bool is_optional;
} files[] = {
    {"backup/profile.yaml", BUNDLE_BACKUP_HOME "/profile.yaml", BACKUP_USER, 0600, false},
    {"backup/backup.key", BUNDLE_BACKUP_HOME "/backup.key", BACKUP_USER, 0600, false},
    {"backup/environment", "/etc/default/quorate-backup-" BUNDLE_SCHEDULE, "root", 0600, false},
    {"backup/s3-ca.crt", BUNDLE_BACKUP_HOME "/s3-ca.crt", "root", 0644, true},
    {"secret", "/etc/quorate/secret", SERVICE_USER, 0600, false},
    {"master.key", "/etc/quorate/master.key", SERVICE_USER, 0600, false},
    {"ca.crt", CA_CERT, "root", 0644, false},
    {"quorate.yaml", SERVICE_CONFIG, "root", 0644, false},
    {"node.key", NODE_KEY, SERVICE_USER, 0600, false},
    {"node.crt", NODE_CERT, "root", 0644, false},
};

struct path {
    char text[PATH_MAX];
};

static struct path path_in(const char *dir, const char *name)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%s", dir, name);
    return path;
}

static bool exists(const char *path) { return access(path, F_OK) == 0; }

bool host_files_have_agent(const char *bundle) { return exists(path_in(bundle, "backup").text); }

static bool is_wanted(const char *bundle, const struct host_file *f)
{
    if (f->is_optional) return exists(path_in(bundle, f->name).text);
    return !strchr(f->name, '/') || host_files_have_agent(bundle);
}

/* ---- What the host has ---- */

/* An installed CA file may have gained a second certificate. */
static bool contains(const char *installed, const char *given)
{
    struct buf whole = {0}, part = {0};
    bool is_in = read_file(installed, FILE_BYTES_MAX, &whole) &&
                 read_file(given, FILE_BYTES_MAX, &part) && part.len &&
                 memmem(buf_bytes(&whole), whole.len, buf_bytes(&part), part.len);

    buf_done(&whole);
    buf_done(&part);
    return is_in;
}

static bool look_at(const char *path, struct certificate_facts *out)
{
    struct buf text = {0};
    bool ok = read_file(path, FILE_BYTES_MAX, &text);
    str rest = buf_str(&text);

    ok = ok && certificate_look(&rest, out);
    buf_done(&text);
    return ok;
}

enum host_state { HOST_OTHER, HOST_INSTALLED, HOST_HAS_OLDER_CERTIFICATE };

static enum host_state host_state(const char *bundle)
{
    const struct path cert = path_in(bundle, "node.crt");
    struct certificate_facts installed = {0}, given = {0};
    bool is_same = contains(CA_CERT, path_in(bundle, "ca.crt").text) &&
                   look_at(NODE_CERT, &installed) && look_at(cert.text, &given) &&
                   strcmp(installed.names, given.names) == 0;
    bool is_older = installed.begins <= given.begins && !contains(NODE_CERT, cert.text);

    certificate_facts_done(&installed);
    certificate_facts_done(&given);
    if (!is_same) return HOST_OTHER;
    return is_older ? HOST_HAS_OLDER_CERTIFICATE : HOST_INSTALLED;
}

/* A second host with a member's bundle would pass for that member on a new disk, and displace it. */
static bool check_address(const struct settings *s, struct problem *problem)
{
    const char *host = settings_text(s, SET_ANNOUNCE);

    return !host || port_bind_error(host, 0) != EADDRNOTAVAIL ||
           problem_set(problem,
                       "the bundle is for %s, which is not an address of this host, so nothing was "
                       "installed; add --behind-nat if that address leads here",
                       host);
}

static bool check_unused(const char *config, bool checks_address, struct problem *problem)
{
    struct settings s = {0};
    bool ok = !exists(config) ||
              settings_read_file(&s, config, problem->text, sizeof problem->text);

    if (ok && exists(path_in(node_dir(&s), "identity").text))
        ok = problem_set(problem,
                         "%s has the data of another node, so nothing was installed; see \"Reuse a "
                         "host\" in docs/how-to/install.md",
                         node_dir(&s));
    ok = ok && (!checks_address || check_address(&s, problem));
    settings_done(&s);
    return ok;
}

bool host_files_check(const char *bundle, bool is_behind_nat, struct problem *problem)
{
    bool is_new = host_state(bundle) == HOST_OTHER;

    for (const struct host_file *f = files; f < files + ARRAY_LEN(files); f++)
        if (is_wanted(bundle, f) && access(path_in(bundle, f->name).text, R_OK))
            return problem_set(problem, "%s/%s: %m; give a directory that quorate init has written",
                               bundle, f->name);
    if (!is_new) return true;
    if (!check_unused(SERVICE_CONFIG, false, problem) ||
        !check_unused(path_in(bundle, "quorate.yaml").text, !is_behind_nat, problem))
        return false;
    for (const struct host_file *f = files; f < files + ARRAY_LEN(files); f++)
        if (is_wanted(bundle, f) && strcmp(f->path, SERVICE_CONFIG) != 0 && exists(f->path) &&
            !contains(f->path, path_in(bundle, f->name).text))
            return problem_set(
                problem, "%s exists and is not this bundle's, so nothing was installed", f->path);
    return true;
}

/* ---- Changes ---- */

static bool give_to(const char *path, const char *owner, mode_t mode)
{
    const struct passwd *user = getpwnam(owner);

    errno = ENOENT;
    return user && chown(path, user->pw_uid, user->pw_gid) == 0 && chmod(path, mode) == 0;
}

/* The parents that this creates are open to all, whatever root's umask is. */
static bool make_dir(const char *path, const char *owner, mode_t mode, struct problem *problem)
{
    char part[PATH_MAX];

    if (exists(path)) return true;
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) && slash[1];) {
        (void)snprintf(part, sizeof part, "%.*s", (int)(slash - path), path);
        if (mkdir(part, 0755) == 0) (void)chmod(part, 0755);
    }
    return (!env_real_make_dir(path) && give_to(path, owner, mode)) ||
           problem_set(problem, "cannot create %s: %m", path);
}

static bool copy(const char *bundle, const struct host_file *f, struct problem *problem)
{
    char written[PATH_MAX];
    struct buf text = {0};

    (void)snprintf(written, sizeof written, "%s.tmp", f->path);
    unlink(written);
    bool ok = (read_file(path_in(bundle, f->name).text, FILE_BYTES_MAX, &text) &&
               create_file(written, buf_str(&text), 0600) && give_to(written, f->owner, f->mode) &&
               put_file(written, f->path)) ||
              problem_set(problem, "cannot install %s: %m", f->path);
    buf_done(&text);
    return ok;
}

static bool is_unused_dir(const char *path)
{
    DIR *dir = opendir(path);
    bool is_unused = true;

    if (!dir) return false;
    for (const struct dirent *entry; is_unused && (entry = readdir(dir));)
        is_unused = entry->d_name[0] == '.' || strcmp(entry->d_name, "lost+found") == 0;
    closedir(dir);
    return is_unused;
}

/* A new disk that is mounted at `path` belongs to root. A directory in use keeps its owner. */
static bool prepare_dir(const char *path, const char *owner, mode_t mode, struct problem *problem)
{
    if (!make_dir(path, owner, mode, problem)) return false;
    if (is_unused_dir(path)) (void)give_to(path, owner, mode); /* the service reports a failure */
    return true;
}

static bool prepare_agent(const char *bundle, struct problem *problem)
{
    struct buf path = {0};
    bool is_local = read_file(path_in(bundle, "backup/directory").text, PATH_MAX, &path);

    buf_append_u8(&path, 0);
    bool ok = make_dir(BUNDLE_BACKUP_HOME, "root", 0755, problem) &&
              (!is_local ||
               prepare_dir((const char *)buf_bytes(&path), BACKUP_USER, 0700, problem));
    buf_done(&path);
    return ok;
}

/* A reinstalled package brings its own settings back, which use none of the bundle's files. */
static bool has_package_settings(void)
{
    struct settings s = {0};
    char ignored[256];
    bool is_plain = settings_read_file(&s, SERVICE_CONFIG, ignored, sizeof ignored) &&
                    !settings_is_set(&s, SET_TLS_CERT) &&
                    !settings_is_set(&s, SET_MASTER_KEY_FILE) && !settings_is_set(&s, SET_ANNOUNCE);

    settings_done(&s);
    return is_plain;
}

/* The first free name of quorate.yaml.orig, quorate.yaml.orig.1 and so on. */
static bool move_settings_aside(struct problem *problem)
{
    char kept[PATH_MAX] = SERVICE_CONFIG ".orig";

    for (u32 n = 1; renameat2(AT_FDCWD, SERVICE_CONFIG, AT_FDCWD, kept, RENAME_NOREPLACE); n++) {
        if (errno != EEXIST)
            return problem_set(problem, "cannot keep the old settings as %s: %m", kept);
        (void)snprintf(kept, sizeof kept, SERVICE_CONFIG ".orig.%u", n);
    }
    return true;
}

bool host_files_install(const char *bundle, struct problem *problem)
{
    enum host_state state = host_state(bundle);

    if (!make_dir("/etc/quorate", "root", 0755, problem) ||
        (!service_has_systemd() && !prepare_dir(SERVICE_DIR, SERVICE_USER, 0750, problem)) ||
        (host_files_have_agent(bundle) && !prepare_agent(bundle, problem)))
        return false;
    if (exists(SERVICE_CONFIG) && (state == HOST_OTHER || has_package_settings()) &&
        !contains(SERVICE_CONFIG, path_in(bundle, "quorate.yaml").text) &&
        !move_settings_aside(problem))
        return false;
    for (const struct host_file *f = files; f < files + ARRAY_LEN(files); f++) {
        bool is_renewed = state == HOST_HAS_OLDER_CERTIFICATE && !strncmp(f->name, "node.", 5);
        if (is_wanted(bundle, f) && (is_renewed || !exists(f->path)) && !copy(bundle, f, problem))
            return false;
    }
    return true;
}
