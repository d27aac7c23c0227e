/* What an import prints: its progress, its result, and what it has not taken. See import.h. */
#include "cli/import/import.h"

#include "cli/client/dial.h"
#include "cli/common/output.h"
#include "cli/common/table.h"
#include "runtime/env/env_real.h"
#include "wire/json/json.h"

#include <poll.h>
#include <stdarg.h>

#define REDRAW (250 * NANOS_MS)
#define RETELL (5 * NANOS_SEC)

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

void import_say(const struct import *m, const char *format, ...)
{
    FILE *out = m->o.json ? stderr : stdout;
    va_list args;

    va_start(args, format);
    vfprintf(out, format, args);
    va_end(args);
    fputc('\n', out);
}

void import_set_aside(struct import *m, u8 db, str key, enum import_mark why)
{
    struct import_key *k = import_keys_add(&m->aside, db, key);
    u8 before = k->mark;

    if (!k->mark || (why != KEY_BY_VALUE && k->mark != KEY_SKIPPED)) k->mark = (u8)why;
    /* A session does not repeat every refusal to a resumed import, and nothing compares a file's
     * keys. If the directory cannot be written, the next save of the state fails. */
    if (k->mark != before && !m->o.is_server && m->phase == IMPORT_FOLLOWS)
        (void)keys_append(m->o.dir, "aside", k);
}

void import_note_loss(struct import *m, enum import_mark why, const char *format, ...)
{
    char text[600];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    import_set_aside(m, IMPORT_DB_TEXT, str_of(text), why);
}

/* ---- progress ---- */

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

/* ---- what did not come ---- */

static const char *const reasons[] = {
    [KEY_BY_VALUE] = "its writes could not be replayed",
    [KEY_SKIPPED] = "it was here already",
    [KEY_TOO_BIG] = "too big (--value-max)",
    [KEY_UNSUPPORTED] = "a type that Quorate lacks",
    [KEY_REFUSED] = "refused",
    [KEY_IN_THE_WAY] = "a key of that name was here already (--on-conflict)",
    [KEY_DIFFERENT] = "it differs from the source's",
};

/* A server's key that is only set aside is copied at the switch. */
static bool is_absent(const struct import *m, const struct import_key *k)
{
    return k->mark > KEY_SKIPPED || (k->mark == KEY_BY_VALUE && !m->o.is_server);
}

static bool is_unsupported(const struct import_key *k)
{
    return k->mark == KEY_TOO_BIG || k->mark == KEY_UNSUPPORTED;
}

struct losses {
    u64 unsupported, inexact, others;
};

static struct losses count_losses(const struct import *m)
{
    struct losses n = {.unsupported = m->left + m->left_writes + m->unknown_writes,
                       .others = m->told.len > 0};
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));) {
        n.unsupported += is_unsupported(k);
        n.inexact += k->mark == KEY_INEXACT;
        n.others += is_absent(m, k) && !is_unsupported(k) && k->mark != KEY_INEXACT;
    }
    return n;
}

u64 import_count_missing(const struct import *m)
{
    struct losses n = count_losses(m);

    return n.others + (m->o.skips_unsupported ? 0 : n.unsupported + n.inexact);
}

static const char *library_reason(const struct import *m, const struct import_key *k)
{
    if (k->mark == KEY_DIFFERENT && m->may_not_list_libraries)
        return "it cannot be compared: the nodes answer NOPERM; grant their user +function|list";
    return k->mark == KEY_UNSUPPORTED ? "it cannot be loaded in the target" : reasons[k->mark];
}

static void name_key(const struct import *m, const struct import_key *k)
{
    str name = str_from(k->bytes, size_min(k->len, 200));

    if (k->db == IMPORT_DB_TEXT) {
        fprintf(stderr, "import: %s: %.*s\n",
                k->mark == KEY_INEXACT ? "may differ" : "not imported", (int)k->len,
                (const char *)k->bytes);
        return;
    }
    fprintf(stderr, "import: %s: ",
            m->o.skips_unsupported && is_unsupported(k) ? "skipped" : "not imported");
    if (k->db == IMPORT_DB_INDEX)
        fprintf(stderr, "%.*s\n", (int)k->len, (const char *)k->bytes);
    else if (k->db == IMPORT_DB_MODULE && str_equal(name, STR(IMPORT_INDEX_MODULE)))
        fprintf(stderr,
                "the definitions of search indexes (module type " IMPORT_INDEX_MODULE "): %s\n",
                m->o.is_server ? "grant the source's user +ft._list +ft.info"
                               : "run FT.CREATE at the target, or import from a running server");
    else if (k->db == IMPORT_DB_MODULE)
        fprintf(stderr, "the data that module %.*s keeps outside of keys\n", STR_ARG(name));
    else if (k->db == IMPORT_DB_LIBRARY)
        fprintf(stderr, "function library %.*s: %s\n", STR_ARG(name), library_reason(m, k));
    else
        fprintf(stderr, "database %u, %.*s: %s\n", k->db, STR_ARG(name), reasons[k->mark]);
}

static void name_losses(const struct import *m)
{
    const char *verdict = m->o.skips_unsupported ? "skipped" : "not imported";
    u64 named = 0;

    for (u32 unsupported = 0; unsupported < 2; unsupported++) { /* failures come first */
        u64 at = 0;
        for (struct import_key *k; (k = import_keys_next(&m->aside, &at));)
            if (is_absent(m, k) && is_unsupported(k) == unsupported &&
                (k->db == IMPORT_DB_INDEX || named++ < IMPORT_KEYS_NAMED))
                name_key(m, k);
    }
    if (named > IMPORT_KEYS_NAMED)
        fprintf(stderr, "import: and %lu more\n", named - IMPORT_KEYS_NAMED);
    u64 type_at = 0;
    for (struct import_key *k; named && (k = import_keys_next(&m->foreign_types, &type_at));)
        fprintf(stderr, "import: Quorate lacks: %.*s\n", (int)k->len, (const char *)k->bytes);
    if (named && m->why[0]) fprintf(stderr, "import: the latest refusal: %s\n", m->why);
    if (m->left)
        fprintf(stderr, "import: %s: %lu keys of other databases: %s\n", verdict, m->left,
                !m->has_one_db ? "only 16 databases are supported"
                : m->o.is_server
                    ? "this keyspace has one database; name the source database in the URL"
                    : "the others need a linearizable keyspace");
    if (m->left_writes)
        fprintf(stderr, "import: %s: %lu writes to other databases\n", verdict, m->left_writes);
    if (m->unknown_writes)
        fprintf(stderr, "import: %s: %lu writes by commands that Quorate lacks, like %s\n", verdict,
                m->unknown_writes, m->unknown_command);
    if (m->told.len) fprintf(stderr, "%.*s", STR_ARG(buf_str(&m->told)));
    if (!m->o.skips_unsupported && count_losses(m).unsupported)
        fprintf(stderr, "import: --skip-unsupported leaves out what Quorate cannot hold\n");
    if (!m->o.skips_unsupported && count_losses(m).inexact)
        fprintf(stderr, "import: for an exact copy, load the file into a Redis and import from "
                        "there; --skip-unsupported accepts what may differ\n");
}

/* ---- the result ---- */

static bool source_has_replicas(const struct import *m)
{
    for (u32 i = 0; i < m->feed_count; i++)
        if (m->feeds[i].has_replicas) return true;
    return false;
}

void import_say_switched(struct import *m, u64 ms)
{
    const struct http_place *to = &m->o.to[0];
    u64 pause_left_s = m->pause_left_s;

    m->switched = true;
    if (m->o.json) return;
    if (m->is_screen) fputc('\n', stderr);
    printf("Source and target have the same keys and values%s%s. The source's writes have been "
           "waiting for %s%s.\n",
           count_losses(m).unsupported ? ", except those listed as skipped" : "",
           m->before.count ? ", apart from keys that were here already" : "", units_ms(ms).at,
           pause_left_s ? "" : ", or were stopped by you");
    if (pause_left_s)
        printf("They wait for up to %lu s more: point your applications at %s:%u now, then stop "
               "the source.\n",
               pause_left_s, to->host, to->port);
    if (source_has_replicas(m))
        printf("Stop the source's replicas before their master, so that none is promoted.\n");
    fflush(stdout); /* the pause runs out while the import cleans up */
}

static void print_summary(struct import *m, bool ok, bool stopped)
{
    if (stopped && !m->switched)
        printf("stopped; run the same command to resume%s\n",
               m->o.is_server ? ", or add --switch to finish" : "");
    else if (ok && m->o.dry_run && m->has_no_snapshot)
        printf("%lu keys, of unknown size, would be imported; nothing was written\n", m->all_keys);
    else if (ok && m->o.dry_run)
        printf("%lu keys, %s, would be imported; nothing was written\n", m->all_keys,
               units_bytes(m->all_bytes).at);
    else if (ok && m->o.verify)
        printf("%lu keys are the same\n", m->compared);
    else if (ok && !m->o.is_server)
        printf("%lu keys and %lu writes were imported%s; %lu had expired\n", m->keys, m->writes,
               m->compared ? ", and compared" : "", m->expired);
}

int import_report(struct import *m, bool ok)
{
    bool stopped = import_stopped(m);
    u64 missing = import_count_missing(m);
    u64 skipped = m->o.skips_unsupported ? count_losses(m).unsupported : 0;

    if (m->is_screen && !m->o.json) fputc('\n', stderr);
    name_losses(m);
    if (!ok && !stopped) fprintf(stderr, "quorate import: %s\n", m->problem);
    if (m->o.json) {
        import_show(m, true);
        printf("{\"done\":%s,\"switched\":%s,\"not-taken\":%lu,\"compared\":%lu,\"skipped\":%lu,"
               "\"pause-left-s\":%lu}\n",
               ok ? "true" : "false", m->switched ? "true" : "false", missing, m->compared, skipped,
               m->pause_left_s);
    } else {
        print_summary(m, ok, stopped);
        if (ok && skipped) printf("%lu skipped on request\n", skipped);
    }
    return ok && !missing ? 0 : 1;
}
