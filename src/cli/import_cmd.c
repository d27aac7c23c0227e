/* `quorate import`: its command line, and what it says: import.h. */
#include "cli/import.h"

#include "cli/commands.h"
#include "cli/dial.h"
#include "cli/output.h"
#include "cli/progress.h"
#include "cli/table.h"
#include "cli/values.h"
#include "cli/who.h"
#include "env/env_real.h"
#include "wire/json/json.h"

#include <dirent.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

enum { PAUSE_S = 60, KEYS_NAMED = 20 };
#define REDRAW (250 * NANOS_MS)
#define RETELL (5 * NANOS_SEC)

/* ---- what its parts say ---- */

bool import_fail(struct import *m, const char *format, ...)
{
    va_list args;

    if (m->problem[0]) return false; /* the first one counts */
    va_start(args, format);
    vsnprintf(m->problem, sizeof m->problem, format, args);
    va_end(args);
    return false;
}

bool import_stopped(struct import *m) { return dial_ready(m->stop_fd, POLLIN, 0); }

void import_tell(struct import *m, const char *format, ...)
{
    char line[600];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (m->told.len < 64 * 1024) buf_printf(&m->told, "%s\n", line);
}

void import_set_aside(struct import *m, u8 db, str key, enum import_mark why)
{
    struct import_key *k = import_keys_add(&m->aside, db, key);

    if (!k->mark || (why != KEY_BY_VALUE && k->mark != KEY_SKIPPED)) k->mark = (u8)why;
    k->changed = true;
}

/* ---- how far it is ---- */

static const char *const phases[] = {
    [IMPORT_WAITS] = "snapshot",   [IMPORT_LOADS] = "load",      [IMPORT_FOLLOWS] = "follow",
    [IMPORT_COMPARES] = "compare", [IMPORT_SWITCHES] = "switch",
};

static void show_json(struct import *m, nanos now)
{
    struct buf out = {0};
    bool first = true;

    buf_append_u8(&out, '{');
    json_put_text(&out, &first, "phase", str_of(phases[m->phase]));
    json_put_number(&out, &first, "keys", m->keys);
    json_put_number(&out, &first, "all-keys", m->all_keys);
    json_put_number(&out, &first, "bytes", m->bytes);
    json_put_number(&out, &first, "all-bytes", m->all_bytes);
    json_put_number(&out, &first, "writes", m->writes);
    json_put_number(&out, &first, "lag-bytes", import_lag(m));
    json_put_number(&out, &first, "ms", (now - m->begun) / NANOS_MS);
    printf("%.*s}\n", STR_ARG(buf_str(&out)));
    fflush(stdout);
    buf_done(&out);
}

static void show_line(struct import *m, nanos now)
{
    double seconds = (double)(now - m->begun) / 1e9,
           rate = seconds > 0 ? (double)m->keys / seconds : 0;

    if (m->is_screen) output_erase_line();
    fprintf(stderr, "import: %s: ", phases[m->phase]);
    if (m->phase == IMPORT_WAITS)
        fprintf(stderr, "%s of the source's snapshot", units_bytes(m->bytes).at);
    else
        fprintf(stderr, "%s of %s keys, %s, %s keys/s", units_count(m->keys).at,
                units_count(m->all_keys).at, units_bytes(m->bytes).at, units_count((u64)rate).at);
    if (m->phase == IMPORT_LOADS && rate > 0 && m->all_keys > m->keys)
        fprintf(stderr, ", %s left",
                units_ms((u64)((double)(m->all_keys - m->keys) / rate * 1000)).at);
    if (m->phase > IMPORT_LOADS) fprintf(stderr, ", %s writes followed", units_count(m->writes).at);
    if (m->phase > IMPORT_WAITS) fprintf(stderr, ", %s behind", units_bytes(import_lag(m)).at);
    fputs(m->is_screen ? "" : "\n", stderr);
}

void import_show(struct import *m, bool at_once)
{
    nanos now = env_real_mono(), every = m->is_screen && !m->o.json ? REDRAW : RETELL;

    if (!at_once && now < (m->shown_at ? m->shown_at : m->begun) + every) return;
    m->shown_at = now;
    if (m->o.json)
        show_json(m, now);
    else
        show_line(m, now);
}

/* ---- the end ---- */

static const char *const marks[] = {
    [KEY_BY_VALUE] = "its writes could not be done here",
    [KEY_SKIPPED] = "it was here already",
    [KEY_TOO_BIG] = "too big (--value-max)",
    [KEY_OF_MODULE] = "a module's value",
    [KEY_REFUSED] = "refused",
};

/* A key that was only set aside for the switch has come, then. */
static bool is_missing(const struct import *m, const struct import_key *k)
{
    return k->mark > KEY_SKIPPED || (k->mark == KEY_BY_VALUE && !m->o.is_server);
}

void import_say_switched(struct import *m, u64 ms, bool paused)
{
    u64 at = 0, missing = m->left;

    m->switched = true;
    if (m->o.json) return;
    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));) missing += is_missing(m, k);
    if (m->is_screen) fputc('\n', stderr);
    printf(
        "Both have the same keys and values%s. The source's writes have been waiting for %s%s.\n",
        missing ? ", but for those that are named as not taken" : "", units_ms(ms).at,
        paused ? "" : ", or were stopped by you");
    if (paused)
        printf("They wait for up to %u s more: let programs use %s:%u now, then stop the source.\n",
               m->o.pause_s, m->o.to[0].host, m->o.to[0].port);
}

static u64 name_missing(struct import *m)
{
    u64 at = 0, missing = 0;

    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));) {
        if (!is_missing(m, k)) continue;
        if (missing++ < KEYS_NAMED)
            fprintf(stderr, "import: not taken: database %u, %.*s: %s\n", k->db,
                    (int)size_min(k->len, 200), (const char *)k->bytes, marks[k->mark]);
    }
    if (missing > KEYS_NAMED) fprintf(stderr, "import: and %lu more\n", missing - KEYS_NAMED);
    if (missing && m->why[0]) fprintf(stderr, "import: the latest refusal: %s\n", m->why);
    if (m->left)
        fprintf(stderr, "import: not taken: %lu keys of other databases: %s\n", m->left,
                m->o.keyspace ? "a keyspace has one; name the database in the URL"
                              : "there are 16");
    if (m->told.len) fprintf(stderr, "%.*s", STR_ARG(buf_str(&m->told)));
    return missing + m->left + (m->told.len > 0);
}

static void remove_dir(const char *path)
{
    char inner[IMPORT_PATH_MAX + 300];
    DIR *dir = opendir(path);

    for (struct dirent *e; dir && (e = readdir(dir));) {
        if (e->d_name[0] == '.') continue;
        snprintf(inner, sizeof inner, "%s/%s", path, e->d_name);
        if (unlink(inner)) remove_dir(inner);
    }
    if (dir) closedir(dir);
    rmdir(path);
}

static int finish(struct import *m, bool ok)
{
    bool stopped = import_stopped(m), whole = ok && (m->switched || !m->o.is_server);

    if (m->is_screen && !m->o.json) fputc('\n', stderr);
    if (!ok && !stopped) fprintf(stderr, "quorate import: %s\n", m->problem);
    u64 missing = ok || stopped || m->o.verify ? name_missing(m) : 0;
    if (m->o.json) import_show(m, true);
    if (m->o.json)
        printf("{\"done\":%s,\"switched\":%s,\"not-taken\":%lu,\"compared\":%lu}\n",
               ok ? "true" : "false", m->switched ? "true" : "false", missing, m->compared);
    else if (stopped && !m->switched)
        printf("stopped; the same command goes on from here%s\n",
               m->o.is_server ? ", and with --switch ends it" : "");
    else if (ok && m->o.dry_run)
        printf("%lu keys, %s, would come; nothing was written\n", m->all_keys,
               units_bytes(m->all_bytes).at);
    else if (ok && m->o.verify)
        printf("%lu keys are the same\n", m->compared);
    else if (whole && !m->o.is_server)
        printf("%lu keys and %lu writes were taken%s; %lu had expired\n", m->keys, m->writes,
               m->compared ? ", and compared" : "", m->expired);
    bool untouched = m->lock_fd && !m->wrote &&
                     !m->goes_on; /* the next one looks anew at what is here */
    if ((whole || m->o.dry_run || untouched) && !m->o.verify && m->lock_fd) remove_dir(m->o.dir);
    return ok && !missing ? 0 : 1;
}

/* ---- the command line ---- */

static void print_help(void)
{
    printf("Usage: quorate import redis://[user:password@]HOST:PORT[/DB] --to HOST:PORT [FLAGS]\n"
           "       quorate import FILE.rdb | FILE.aof | appendonlydir --to HOST:PORT [FLAGS]\n\n"
           "Keys of a Redis or Valkey, or of its files, into a keyspace. A server's writes are "
           "followed until the\n"
           "switch; killed at any moment, the same command goes on.\n\n"
           "    --to HOST:PORT[,...]    where nodes take Redis commands\n"
           "    --user NAME             at the nodes, with --password-file FILE; or QUORATE_USER "
           "and QUORATE_PASSWORD\n"
           "    --tls-ca FILE           speak TLS to the nodes; --tls-cert and --tls-key log in\n"
           "    --keyspace NAME         instead of the user's home, or the default one\n"
           "    --switch                pause the source's writes, take the last ones, and end\n"
           "    --pause SECONDS         for how long at most (default: %d)\n"
           "    --on-conflict WHAT      keys that are here already: fail (default), replace, skip\n"
           "    --verify                compare only\n"
           "    --dry-run               say what would come and what can't\n"
           "    --dir DIR               of its own, for the snapshot and writes that wait "
           "(default: one in /var/tmp)\n"
           "    --json                  an object a line\n\n"
           "The source's password may stand in QUORATE_IMPORT_PASSWORD, where `ps` does not show "
           "it.\n\n"
           "Examples:\n"
           "  quorate import redis://10.0.0.9:6379 --to 10.1.0.1:6379\n"
           "  quorate import redis://10.0.0.9:6379 --to 10.1.0.1:6379 --switch\n"
           "  quorate import /var/lib/redis/dump.rdb --to 10.1.0.1:6379 --keyspace orders\n",
           PAUSE_S);
}

static int refuse(const char *format, ...) PRINTF_LIKE(1, 2);
static int refuse(const char *format, ...)
{
    va_list args;

    fprintf(stderr, "quorate import: ");
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "; see quorate import --help\n");
    return 2;
}

static bool read_to(const char *text, struct import_options *o)
{
    char one[NODE_HOST_MAX + 32], room[LOADER_PLACES_MAX * sizeof one];

    text = who_take_from(text, room, sizeof room);
    while (*text && o->to_count < LOADER_PLACES_MAX) {
        size_t len = strcspn(text, ",");
        snprintf(one, sizeof one, "%.*s", (int)len, text);
        if (!place_parse(one, &o->to[o->to_count])) return false;
        o->to_count++;
        text += len + (text[len] == ',');
    }
    return o->to_count && !*text;
}

static bool read_conflict(const char *text, struct import_options *o)
{
    static const char *const words[] = {
        [CONFLICT_FAIL] = "fail", [CONFLICT_REPLACE] = "replace", [CONFLICT_SKIP] = "skip"};

    for (u32 i = 0; i < ARRAY_LEN(words); i++)
        if (!strcmp(text, words[i])) {
            o->on_conflict = (enum import_conflict)i;
            return true;
        }
    return false;
}

/* A flag with a value. 0: it was taken. */
static int take_value(struct import_options *o, const char *flag, const char *value)
{
    u64 number;

    /* An empty --dir is the default one. */
    if (!value || (!value[0] && strcmp(flag, "--dir") != 0))
        return refuse("%s wants a value", flag);
    if (!strcmp(flag, "--to"))
        return read_to(value, o) ? 0
                                 : refuse("--to is HOST:PORT, where a node takes Redis commands");
    if (!strcmp(flag, "--on-conflict"))
        return read_conflict(value, o) ? 0 : refuse("--on-conflict is fail, replace or skip");
    if (!strcmp(flag, "--pause")) {
        if (!value_number(value, 1, 86400, &number))
            return refuse("--pause is a number of seconds");
        o->pause_s = (u32)number;
    } else if (!strcmp(flag, "--keyspace")) {
        o->keyspace = value;
    } else if (strlen(value) < sizeof o->dir - 32) {
        snprintf(o->dir, sizeof o->dir, "%s", value);
    } else {
        return refuse("--dir is too long");
    }
    return 0;
}

static const char *const valued[] = {"--to", "--keyspace", "--on-conflict", "--pause", "--dir"};

void import_print_names(void)
{
    for (u32 i = 0; i < ARRAY_LEN(valued); i++) puts(valued[i]);
    puts("--user\n--password-file\n--tls-ca\n--switch\n--verify\n--dry-run\n--json\n--help");
}

static bool take_switch(struct import_options *o, const char *arg)
{
    const struct {
        const char *name;
        bool *out;
    } switches[] = {{"--switch", &o->switches},
                    {"--verify", &o->verify},
                    {"--dry-run", &o->dry_run},
                    {"--json", &o->json}};

    for (u32 i = 0; i < ARRAY_LEN(switches); i++)
        if (!strcmp(arg, switches[i].name)) return *switches[i].out = true;
    return false;
}

/* From now on `ps` does not show it. */
static void hide_password(char *url)
{
    char *at = strstr(url, "://"), *end = strrchr(url, '@');

    for (at = at ? at + 3 : url; end && at < end; at++) *at = '*';
}

static int take_args(struct import_options *o, int argc, char **argv, const char **source)
{
    for (int i = 1; i < argc; i++) {
        const char *flag = NULL;
        for (u32 v = 0; v < ARRAY_LEN(valued); v++)
            if (!strcmp(argv[i], valued[v])) flag = valued[v];
        int taken = who_take(argv + i, argc - i);
        if (taken < 0) return 2;
        if (taken) {
            i += taken - 1;
        } else if (flag) {
            int wrong = take_value(o, flag, ++i < argc ? argv[i] : NULL);
            if (wrong) return wrong;
            if (!strcmp(flag, "--to")) hide_password(argv[i]);
        } else if (argv[i][0] == '-') {
            if (!take_switch(o, argv[i])) return refuse("%s is not taken here", argv[i]);
        } else if (*source) {
            return refuse("only one source at a time");
        } else {
            *source = argv[i];
        }
    }
    if (!*source) return refuse("what to import is missing: redis://HOST:PORT, or a file");
    return o->to_count ? 0 : refuse("--to HOST:PORT is missing");
}

/* The same for the same command, and for no other one. */
static void name_dir(struct import_options *o, const char *source)
{
    struct buf all = {0};
    size_t len = strlen(o->dir);

    if (o->dry_run && len)
        snprintf(o->dir + len, sizeof o->dir - len,
                 "-dry"); /* another one's state is not to go with it */
    if (len) return;
    if (o->is_server)
        buf_printf(&all, "%s %u %d", o->source.place.host, o->source.place.port, o->source.db);
    else
        buf_append_text(&all, source);
    buf_printf(&all, " %s %u %s%s", o->to[0].host, o->to[0].port, o->keyspace ? o->keyspace : "",
               o->dry_run ? " dry" : "");
    snprintf(o->dir, sizeof o->dir, "/var/tmp/quorate-import-%u-%016lx", getuid(),
             import_key_hash(0, buf_str(&all)));
    buf_done(&all);
}

static void name_different(struct import *m, const struct import_keys *keys)
{
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(keys, &at));)
        import_tell(m, "import: different: database %u, %.*s", k->db, (int)size_min(k->len, 200),
                    (const char *)k->bytes);
}

/* What is written to, or ends, between two looks may seem different once, and hardly twice. */
static bool compare_server(struct import *m)
{
    struct import_keys doubtful = {0};
    struct comparison c = {.doubtful = &doubtful}, more = {0};
    bool ok = true;

    m->phase = IMPORT_COMPARES;
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        m->feeds[i].import = m;
        import_open_source(m, &m->feeds[i].source, &m->feeds[i].ask);
        ok = import_compare_source(&m->feeds[i], &c);
    }
    ok = ok && import_compare_more(m, &c) && (!c.more || import_compare_more(m, &more));
    for (u32 look = 0; ok && doubtful.count && look < 3; look++)
        ok = import_look_again(m, &doubtful);
    m->compared = c.same + c.other - doubtful.count;
    if (ok && (doubtful.count || more.more)) {
        name_different(m, &doubtful);
        ok = import_fail(m, "%lu keys are different, %lu are only here, %lu are the same",
                         doubtful.count, more.more, m->compared);
    }
    import_keys_done(&doubtful);
    return ok;
}

static bool run(struct import *m)
{
    import_open_target(m, &m->to);
    if (!m->o.is_server) return import_files(m);
    if (!import_find_masters(m)) return false;
    return m->o.verify ? compare_server(m) : import_server(m);
}

int import_main(int argc, char **argv)
{
    struct import m = {
        .o.pause_s = PAUSE_S, .begun = env_real_mono(), .is_screen = isatty(STDERR_FILENO)};
    const char *source = NULL;
    char problem[200];

    for (int i = 1; i < argc; i++)
        if (!strcmp(argv[i], "--help") || !strcmp(argv[i], "-h")) {
            print_help();
            return 0;
        }
    int wrong = take_args(&m.o, argc, argv, &source);
    if (wrong) return wrong;
    m.o.is_server = strstr(source, "://");
    m.o.path = source;
    m.o.source.db = -1;
    if (m.o.is_server && !import_read_url(source, &m.o.source, problem, sizeof problem))
        return refuse("%s", problem);
    if (m.o.is_server) hide_password((char *)(uintptr_t)source);
    name_dir(&m.o, source);
    progress_hold_signals();
    m.stop_fd = progress_signals();
    bool ok = run(&m);
    import_stop(&m, ok && (m.switched || !m.o.is_server));
    return finish(&m, ok);
}
