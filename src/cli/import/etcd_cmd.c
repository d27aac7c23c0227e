#include "cli/import/etcd_cmd.h"

#include "cli/client/profile.h"
#include "cli/client/who.h"
#include "cli/common/progress.h"
#include "cli/import/etcd_sync.h"
#include "cli/import/import.h"
#include "runtime/env/env_real.h"

#include <inttypes.h>
#include <stdarg.h>

enum { ADMIN_PORT = 8379, PASSES_MAX = 3, SWITCH_ATTEMPTS = 3, QUIET_MS = 1000 };
#define REPORT_INTERVAL (5 * NANOS_SEC)
#define CATCH_UP_TIME   (60 * NANOS_SEC) /* without a change from the watch */

struct etcd_import {
    const char *url, *node, *keyspace;
    bool switches, resumes, verifies;
    struct import_source source;
    struct http_place target;
    struct etcd_sync sync;
    struct etcd_pass pass;
    u64 revision, keys; /* of the source, when it was last asked */
    bool is_explained;  /* the failure is printed */
};

void etcd_import_print_help(void)
{
    printf(
        "Usage: quorate import etcd://[user:password@]HOST:PORT [--node HOST:PORT] [FLAGS]\n\n"
        "Import the keys of a running etcd with their revisions, versions and leases, compare both "
        "sides key by key,\nand follow the source's changes until you interrupt the command. Use "
        "etcds:// for TLS.\n\n"
        "    --node HOST:PORT        the admin address of any target node (default: 127.0.0.1:%d)\n"
        "    --keyspace NAME         target keyspace, created if it is missing (default: etcd)\n"
        "    --switch                finish the import and exit; stop the source's writers first\n"
        "    --resume                continue in a keyspace that an earlier import has filled\n"
        "    --verify                compare source and target without copying\n"
        "    --source-ca FILE        verify the source with these CA certificates\n"
        "    --source-cert FILE      client certificate for the source, with --source-key FILE\n\n"
        "--user, --tls-ca and QUORATE_IMPORT_PASSWORD are the same as for Redis.\n\n"
        "Examples:\n"
        "  quorate import etcd://10.0.0.9:2379 --node 10.1.0.1:8379\n"
        "  quorate import etcd://10.0.0.9:2379 --node 10.1.0.1:8379 --resume --switch\n",
        ADMIN_PORT);
}

static bool fail(struct etcd_import *m, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct etcd_import *m, const char *format, ...)
{
    va_list arguments;

    (void)fprintf(stderr, "quorate import: ");
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fprintf(stderr, "\n");
    m->is_explained = true;
    return false;
}

/* ---- the command line ---- */

static bool is_etcd_url(const char *text)
{
    return str_begins(str_of(text), STR("etcd://")) || str_begins(str_of(text), STR("etcds://"));
}

bool etcd_import_is_named(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (is_etcd_url(argv[i])) return true;
    return false;
}

/* Returns how many arguments it took; 0: it has said what is wrong. */
static int take_flag(struct etcd_import *m, char **args, int count)
{
    struct tls_options *tls = &m->sync.source.tls;
    const struct {
        const char *name;
        const char **value;
        bool *is_set;
    } flags[] = {{"--node", &m->node, NULL},        {"--keyspace", &m->keyspace, NULL},
                 {"--source-ca", &tls->ca, NULL},   {"--source-cert", &tls->cert, NULL},
                 {"--source-key", &tls->key, NULL}, {"--switch", NULL, &m->switches},
                 {"--resume", NULL, &m->resumes},   {"--verify", NULL, &m->verifies}};

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (strcmp(args[0], flags[i].name) != 0) continue;
        if (flags[i].is_set) return *flags[i].is_set = true;
        if (count < 2 || !args[1][0]) return fail(m, "%s needs a value", args[0]);
        *flags[i].value = args[1];
        return 2;
    }
    if (strcmp(args[0], "--to") == 0)
        return fail(m, "an import from etcd needs the target's admin address: use --node");
    return fail(m, "unknown option %s for an etcd source; see quorate import --help", args[0]);
}

static bool take_url(struct etcd_import *m, char *url)
{
    char problem[200];

    if (m->url) return fail(m, "only one source at a time");
    m->url = url;
    if (!is_etcd_url(url) || !import_read_url(url, &m->source, problem, sizeof problem) ||
        m->source.db >= 0)
        return fail(m, "the source must be etcd://[user:password@]HOST:PORT, or etcds:// for TLS");
    import_hide_password(url);
    return true;
}

static bool take_arguments(struct etcd_import *m, int argc, char **argv)
{
    const struct tls_options *tls = &m->sync.source.tls;
    char room[NODE_HOST_MAX + 32];

    for (int i = 1, taken; i < argc; i += taken) {
        taken = who_take(argv + i, argc - i);
        if (!taken)
            taken = argv[i][0] == '-' ? take_flag(m, argv + i, argc - i) : take_url(m, argv[i]);
        if (taken <= 0) return false;
    }
    if (!m->url) return fail(m, "the source is missing: give etcd://HOST:PORT");
    if (m->node && !place_parse(who_take_from(m->node, room, sizeof room), &m->target))
        return fail(m, "--node must be an admin address, HOST:PORT");
    if (!tls->cert != !tls->key) return fail(m, "--source-cert and --source-key go together");
    if ((tls->ca || tls->cert) && m->source.place.tls != PLACE_TLS_ALWAYS)
        return fail(m, "--source-ca and --source-cert need an etcds:// source");
    if (m->verifies && (m->switches || m->resumes))
        return fail(m, "--verify changes nothing, so it takes neither --switch nor --resume");
    return true;
}

/* ---- the steps ---- */

static u64 differences(const struct etcd_pass *p) { return p->missing + p->extra + p->changed; }

static bool fail_with_differences(struct etcd_import *m)
{
    const struct etcd_pass *p = &m->pass;

    return fail(m,
                "keyspace %s differs from revision %" PRIu64 " of the source: %" PRIu64
                " keys missing, %" PRIu64 " different, %" PRIu64 " not in the source\n%.*s",
                m->keyspace, m->sync.source.watched, p->missing, p->changed, p->extra,
                (int)p->examples.len - 1, (const char *)buf_bytes(&p->examples));
}

static void print_verified(const struct etcd_import *m)
{
    printf("verified %" PRIu64 " keys at revision %" PRIu64 "\n", m->pass.keys,
           m->sync.source.watched);
}

static bool verify(struct etcd_import *m)
{
    u64 leases;

    if (!etcd_sync_leases(&m->sync, false, &leases) ||
        !etcd_sync_pass(&m->sync, "comparing", m->keys, &m->pass))
        return false;
    if (differences(&m->pass)) return fail_with_differences(m);
    if (leases) return fail(m, "%" PRIu64 " leases exist on only one side", leases);
    print_verified(m);
    return true;
}

static bool check_target(struct etcd_import *m)
{
    struct mvcc_summary summary;
    u64 revision;

    if (!etcd_target_status(&m->sync.target, &revision, &summary)) return false;
    if (summary.in_use)
        return fail(m,
                    "clients have written to keyspace %s; drop it, or name another with --keyspace",
                    m->keyspace);
    if (revision > m->revision)
        return fail(m,
                    "keyspace %s is at revision %" PRIu64 " and the source only at %" PRIu64
                    ", so it holds other data; drop it, or name another with --keyspace",
                    m->keyspace, revision, m->revision);
    if ((summary.keys || summary.leases) && !m->resumes)
        return fail(m,
                    "keyspace %s is not empty; if it holds an import of this source, add --resume",
                    m->keyspace);
    return true;
}

/* Makes passes until one finds no difference. */
static bool converge(struct etcd_import *m)
{
    for (u32 i = 0; i < PASSES_MAX; i++) {
        if (!etcd_sync_pass(&m->sync, i ? "verifying" : "copying", m->keys, &m->pass)) return false;
        if (!differences(&m->pass)) {
            print_verified(m);
            return true;
        }
        printf("copied %" PRIu64 " keys, removed %" PRIu64 "\n", m->pass.missing + m->pass.changed,
               m->pass.extra);
    }
    return fail_with_differences(m);
}

/* Asks for the source's revision, and applies all changes through it. */
static bool catch_up(struct etcd_import *m)
{
    const struct etcd_source *source = &m->sync.source;

    if (!etcd_source_status(&m->sync.source, &m->revision, &m->keys)) return false;
    for (nanos progress_at = env_real_mono(); source->watched < m->revision;) {
        u64 before = source->watched;
        if (!etcd_sync_changes(&m->sync, QUIET_MS)) return false;
        if (source->watched > before) progress_at = env_real_mono();
        if (env_real_mono() - progress_at > CATCH_UP_TIME)
            return fail(m, "the source's watch has stalled; run the command again with --resume");
    }
    return true;
}

/* Ends only by a failure or a signal. Listing the leases also detects a dead connection. */
static bool follow(struct etcd_import *m)
{
    u64 reported = 0, leases;

    for (nanos report_at = 0;;) {
        if (env_real_mono() >= report_at) {
            if (!etcd_sync_leases(&m->sync, false, &leases)) return false;
            if (reported != m->sync.source.watched)
                printf("following the source at revision %" PRIu64 "\n", m->sync.source.watched);
            reported = m->sync.source.watched;
            report_at = env_real_mono() + REPORT_INTERVAL;
        }
        if (!etcd_sync_changes(&m->sync, QUIET_MS)) break;
    }
    if (!m->sync.source.is_stopped) return false;
    printf("stopped; to finish, stop the source's writers and run the command with --resume "
           "--switch\n");
    return true;
}

/* etcd cannot pause its writers, so the switch only checks that there are none. */
static bool finish(struct etcd_import *m)
{
    u64 leases;

    for (u32 i = 0; i < SWITCH_ATTEMPTS; i++) {
        u64 before = m->revision;
        if (!converge(m) || !etcd_sync_leases(&m->sync, true, &leases) ||
            !etcd_sync_changes(&m->sync, QUIET_MS) || !catch_up(m))
            return false;
        if (m->revision != before) continue;
        if (!etcd_target_load(&m->sync.target, MVCC_LOAD_FINISH,
                              &(struct mvcc_row){.mod_revision = m->revision}) ||
            !etcd_target_flush(&m->sync.target))
            return false;
        printf("imported %" PRIu64 " keys and %u leases into keyspace %s at revision %" PRIu64
               "; point the clients at Quorate\n",
               m->pass.keys, m->sync.lease_count, m->keyspace, m->revision);
        return true;
    }
    return fail(m, "the source is still being written to; stop its writers, then run the command "
                   "again with --resume --switch");
}

static bool run(struct etcd_import *m)
{
    struct etcd_source *source = &m->sync.source;
    u64 leases;

    source->place = m->source.place;
    source->user = m->source.user;
    source->password = m->source.password;
    source->stop_fd = progress_signals();
    if (!etcd_source_status(source, &m->revision, &m->keys) ||
        !etcd_target_open(&m->sync.target, &m->target, m->keyspace, !m->verifies))
        return false;
    source->watched = m->revision;
    m->sync.is_read_only = m->verifies;
    if (m->verifies) return verify(m);
    if (!check_target(m) || !etcd_sync_leases(&m->sync, false, &leases)) return false;
    return m->switches ? finish(m) : converge(m) && follow(m);
}

int etcd_import_main(int argc, char **argv)
{
    struct etcd_import m = {.keyspace = "etcd"};

    if (!take_arguments(&m, argc, argv)) return 2;
    if (!m.node) m.target = profile_node();
    profile_check_target(&m.target);
    who_ask();
    place_sets_others(&m.target);
    progress_hold_signals();
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    bool ok = run(&m);
    if (!ok && !m.is_explained) {
        const char *of_target = m.sync.target.client.sink.problem;
        if (of_target[0])
            fail(&m, "keyspace %s: %s", m.keyspace, of_target);
        else
            fail(&m, "%s", m.sync.source.problem);
    }
    buf_done(&m.pass.examples);
    etcd_sync_done(&m.sync);
    return ok ? 0 : 1;
}
