#include "cli/start/service.h"

#include "cli/common/read_file.h"

#include <grp.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX                "QUORATE_"
#define ENVIRONMENT_BYTES_MAX (1 << 20)

bool service_has_systemd(void) { return access("/run/systemd/system", F_OK) == 0; }

bool service_reads(const char *config)
{
    char given[PATH_MAX], own[PATH_MAX];

    return geteuid() == 0 && service_has_systemd() && getpwnam(SERVICE_USER) &&
           realpath(config, given) && realpath(SERVICE_CONFIG, own) && strcmp(given, own) == 0;
}

static void drop_own_variables(void)
{
    for (char **each = environ; *each;) {
        char name[NAME_MAX];
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(*each, "="), *each);
        bool drops = str_begins(str_of(name), STR(PREFIX)) && getenv(name) && unsetenv(name) == 0;
        each = drops ? environ : each + 1;
    }
}

/* NAME=VALUE, and the value may be in quotes. */
static void take_line(str line)
{
    const u8 *equals = memchr(line.at, '=', line.len);
    struct buf text = {0};

    if (!equals || !str_begins(line, STR(PREFIX))) return;
    size_t at = (size_t)(equals - line.at);
    str name = without_blanks(str_from(line.at, at));
    str value = without_blanks(str_from(equals + 1, line.len - at - 1));
    if (value.len >= 2 && strchr("\"'", value.at[0]) && value.at[value.len - 1] == value.at[0])
        value = str_from(value.at + 1, value.len - 2);
    buf_printf(&text, "%.*s%c%.*s%c", STR_ARG(name), 0, STR_ARG(value), 0);
    const char *both = (const char *)buf_bytes(&text);
    setenv(both, both + strlen(both) + 1, 1);
    buf_done(&text);
}

void service_take_environment(void)
{
    struct buf text = {0};

    drop_own_variables();
    if (read_file(SERVICE_ENVIRONMENT, ENVIRONMENT_BYTES_MAX, &text))
        for (str rest = buf_str(&text); rest.at;) take_line(without_blanks(str_cut(&rest, '\n')));
    buf_done(&text);
}

bool service_take_user(void)
{
    const struct passwd *user = getpwnam(SERVICE_USER);

    return user && !initgroups(SERVICE_USER, user->pw_gid) && !setgid(user->pw_gid) &&
           !setuid(user->pw_uid);
}

bool service_provides_dir(void)
{
    const struct passwd *user = getpwnam(SERVICE_USER);
    struct stat st;

    return user && (stat(SERVICE_DIR, &st) || st.st_uid != user->pw_uid);
}

bool service_is_customised(void)
{
    return !access("/etc/systemd/system/quorate.service", F_OK) ||
           !access("/etc/systemd/system/quorate.service.d", F_OK);
}

const char *service_path_obstacle(str path, bool is_written)
{
    static const struct {
        const char *dir, *obstacle;
        bool is_readable;
    } dirs[] = {
        /* ProtectHome and PrivateTmp */
        {"/home", "hides /home/", false},
        {"/root", "hides /root/", false},
        {"/run/user", "hides /run/user/", false},
        {"/tmp", "hides /tmp/", false},
        {"/var/tmp", "hides /var/tmp/", false},
        /* ProtectSystem=full */
        {"/usr", "makes /usr/ read-only", true},
        {"/etc", "makes /etc/ read-only", true},
        {"/boot", "makes /boot/ read-only", true},
        {"/efi", "makes /efi/ read-only", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        str dir = str_of(dirs[i].dir);
        bool is_below = str_begins(path, dir) && (path.len == dir.len || path.at[dir.len] == '/');
        if (is_below && (is_written || !dirs[i].is_readable)) return dirs[i].obstacle;
    }
    return NULL;
}

/* A symbolic link in a read-only directory may lead to a writable one. */
static const char *local_obstacle(str path, bool is_written)
{
    char given[PATH_MAX], real[PATH_MAX];
    const char *obstacle = service_path_obstacle(path, is_written);

    if (!obstacle || service_path_obstacle(path, false)) return obstacle;
    (void)snprintf(given, sizeof given, "%.*s", STR_ARG(path));
    bool is_resolved = realpath(given, real) || realpath(dirname(given), real);
    return is_resolved ? service_path_obstacle(str_of(real), true) : obstacle;
}

bool service_can_use_paths(const struct settings *s, char *problem, size_t size)
{
    for (enum setting_id id = 0; id < SETTING_COUNT && !service_is_customised(); id++) {
        const struct setting *row = &settings_table[id];
        bool is_path = row->value && (!strcmp(row->value, "FILE") || !strcmp(row->value, "DIR"));
        bool is_written = id == SET_DIR || id == SET_CHUNK_DIR || id == SET_LOG_FILE ||
                          id == SET_AUDIT_FILE;
        const char *paths = is_path ? settings_text(s, id) : NULL;

        for (str rest = str_of(paths ? paths : ""); rest.len;) {
            const char *obstacle = local_obstacle(str_cut(&rest, ','), is_written);
            if (!obstacle) continue;
            (void)snprintf(problem, size, "--%s %s: the systemd unit %s", row->name, paths,
                           obstacle);
            return false;
        }
    }
    return true;
}
