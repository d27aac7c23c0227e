/* `quorate import`: its command line, and what it says: import.h. */
#include "cli/import/import.h"

#include "cli/client/admin.h"
#include "cli/client/dial.h"
#include "cli/client/profile.h"
#include "cli/client/redis.h"
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/progress.h"
#include "cli/common/values.h"
#include "cli/import/etcd_cmd.h"
#include "runtime/env/env_real.h"
#include "wire/resp/error_texts.h"

#include <dirent.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

enum { PAUSE_S = 60 };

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
    bool whole = ok && (m->switched || !m->o.is_server);
    /* The next run looks anew at what is here. */
    bool untouched = m->lock_fd && !m->wrote && !m->goes_on;
    int status = import_report(m, ok);

    if ((whole || m->o.dry_run || untouched) && !m->o.verify && m->lock_fd) remove_dir(m->o.dir);
    return status;
}

/* ---- the command line ---- */

static void print_help(void)
{
    printf(
        "Usage: quorate import redis://[user:password@]HOST:PORT[/DB] --to HOST:PORT [FLAGS]\n"
        "       quorate import FILE.rdb | FILE.aof | appendonlydir --to HOST:PORT [FLAGS]\n\n"
        "Import keys into a keyspace from a Redis or Valkey server, or from its files. A server's "
        "writes are\n"
        "replicated until you switch. If the import is interrupted, run the same command to "
        "resume.\n\n"
        "    --to HOST:PORT[,...]    Redis addresses of the target nodes (default: those of the "
        "profile)\n"
        "    --user NAME             user on the target, with --password-file FILE; or set "
        "QUORATE_USER and QUORATE_PASSWORD\n"
        "    --tls-ca FILE           connect to the target with TLS; log in with --tls-cert and "
        "--tls-key\n"
        "    --keyspace NAME         target keyspace (default: the user's home keyspace, else "
        "default)\n"
        "    --switch                pause writes on the source, copy the last writes, and exit\n"
        "    --pause SECONDS         maximum length of the pause (default: %d)\n"
        "    --failover-disabled     switch although Sentinel watches the source; first raise\n"
        "                            down-after-milliseconds on every Sentinel\n"
        "    --on-conflict WHAT      action for keys that exist in the target: fail (default), "
        "replace, skip\n"
        "    --skip-unsupported      skip and report data that Quorate cannot store,\n"
        "                            and accept replayed commands whose result may differ\n"
        "    --verify                compare source and target without copying\n"
        "    --dry-run               report what can and cannot be imported\n"
        "    --dir DIR               dedicated directory for the snapshot and queued writes "
        "(default: under /var/tmp)\n"
        "    --json                  print one JSON object per line\n\n"
        "To hide the source's password from `ps`, put it in QUORATE_IMPORT_PASSWORD.\n\n"
        "Examples:\n"
        "  quorate import redis://10.0.0.9:6379 --to 10.1.0.1:6379\n"
        "  quorate import redis://10.0.0.9:6379 --to 10.1.0.1:6379 --switch\n"
        "  quorate import /var/lib/redis/dump.rdb --to 10.1.0.1:6379 --keyspace orders\n",
        PAUSE_S);
    printf("\n");
    etcd_import_print_help();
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

/* The nodes are in the order of their ids, so a repeated command finds its state directory. */
static int find_target(struct import_options *o)
{
    const struct http_place node = profile_node();
    struct http_request q = cli_admin_request(&node, "/v1/addresses", NULL, 5000);
    struct http_answer a;
    struct json j = {0};

    who_ask();
    if (!cli_admin_ask(&q, &j, &a)) {
        fprintf(stderr, "quorate import: %s\n", a.problem);
        return 1;
    }
    for (u32 all = json_get(&j, 0, "nodes"), n = 0; (n = json_each(&j, all, n));)
        if (o->to_count < LOADER_PLACES_MAX)
            o->to_count += cli_admin_place(&j, n, "redis", &o->to[o->to_count]);
    json_done(&j);
    return o->to_count ? 0 : refuse("--to HOST:PORT is missing");
}

static bool read_to(const char *text, struct import_options *o)
{
    char one[NODE_HOST_MAX + 32], room[LOADER_PLACES_MAX * sizeof one];

    text = who_take_from(text, room, sizeof room);
    while (*text && o->to_count < LOADER_PLACES_MAX) {
        size_t len = strcspn(text, ",");
        snprintf(one, sizeof one, "%.*s", (int)len, text);
        if (!place_parse(one, &o->to[o->to_count])) return false;
        profile_check_target(&o->to[o->to_count++]);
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
        return refuse("%s needs a value", flag);
    if (!strcmp(flag, "--to"))
        return read_to(value, o) ? 0
                                 : refuse("--to must be the Redis address of a node, HOST:PORT");
    if (!strcmp(flag, "--on-conflict"))
        return read_conflict(value, o) ? 0 : refuse("--on-conflict must be fail, replace or skip");
    if (!strcmp(flag, "--pause")) {
        if (!value_number(value, 1, 86400, &number))
            return refuse("--pause must be a number of seconds");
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
    puts("--user\n--password-file\n--tls-ca\n--switch\n--skip-unsupported\n--verify\n--dry-run\n--"
         "json\n--failover-disabled\n--help");
    puts("--node\n--resume\n--source-ca\n--source-cert\n--source-key");
}

static bool take_switch(struct import_options *o, const char *arg)
{
    const struct {
        const char *name;
        bool *out;
    } switches[] = {{"--switch", &o->switches},
                    {"--skip-unsupported", &o->skips_unsupported},
                    {"--failover-disabled", &o->failover_disabled},
                    {"--verify", &o->verify},
                    {"--dry-run", &o->dry_run},
                    {"--json", &o->json}};

    for (u32 i = 0; i < ARRAY_LEN(switches); i++)
        if (!strcmp(arg, switches[i].name)) return *switches[i].out = true;
    return false;
}

/* From now on `ps` does not show it. */
void import_hide_password(char *url)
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
            if (!strcmp(flag, "--to")) import_hide_password(argv[i]);
        } else if (argv[i][0] == '-') {
            if (!take_switch(o, argv[i])) return refuse("unknown option %s", argv[i]);
        } else if (*source) {
            return refuse("only one source at a time");
        } else {
            *source = argv[i];
        }
    }
    if (!*source) return refuse("the source is missing: give redis://HOST:PORT or a file");
    if (o->to_count) return 0;
    return profile_is_loaded() ? find_target(o) : refuse("--to HOST:PORT is missing");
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

/* As has a user that etcdctl has created. The import's own connection reports any other failure. */
static bool has_etcd_home(const struct import *m)
{
    struct cli_redis c = {0};

    cli_redis_open(&c, &(struct loader_target){.places = m->o.to, .place_count = m->o.to_count});
    for (u32 i = 0; i < m->o.to_count && !c.reply.len && !c.code; i++)
        (void)cli_redis_ask(&c, AT_MOST_ONCE, WORDS(STR("DBSIZE")));
    cli_redis_close(&c);
    return strstr(c.problem, RESP_TEXT_ETCD_MODEL) != NULL;
}

static bool run(struct import *m)
{
    m->has_etcd_home = !m->o.keyspace && has_etcd_home(m);
    import_open_target(m, &m->to);
    if (!m->o.is_server) return import_files(m);
    if (!import_find_masters(m)) return false;
    return m->o.verify ? import_check_keyspace(m) && import_verify(m) : import_server(m);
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
    if (etcd_import_is_named(argc, argv)) return etcd_import_main(argc, argv);
    int wrong = take_args(&m.o, argc, argv, &source);
    if (wrong) return wrong;
    m.o.is_server = strstr(source, "://");
    m.o.path = source;
    m.o.source.db = -1;
    if (m.o.is_server && !import_read_url(source, &m.o.source, problem, sizeof problem))
        return refuse("%s", problem);
    if (m.o.is_server) import_hide_password((char *)(uintptr_t)source);
    name_dir(&m.o, source);
    progress_hold_signals();
    m.stop_fd = progress_signals();
    bool ok = run(&m);
    if (ok && m.o.is_server && m.o.switches && !m.o.verify && !m.o.dry_run && !m.switched)
        ok = import_fail(&m, "stopped");
    import_stop(&m, ok && (m.switched || !m.o.is_server));
    return finish(&m, ok);
}
