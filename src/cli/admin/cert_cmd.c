/* `quorate cert`: certificates for a cluster, by an authority of its own in a directory; what files of them say; and nodes read theirs
 * again. docs/how-to/secure.md. */
#include "cli/client/backoff.h"
#include "cli/common/certs.h"
#include "cli/common/commands.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "runtime/env/env_real.h"
#include "security/tls/issue.h"
#include "security/tls/roles.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    DAY = 24 * 3600,
    DAYS_MAX = 36500,
    FILE_BYTES_MAX = 1 << 20,
    LOAD_LOOKS = 50,
    LOAD_LOOK_MS = 100
};

struct making {
    const char *dir, *cluster; /* NULL: the authority's, or else "quorate" */
    u64 days;
};

static int refuse(const char *format, ...) PRINTF_LIKE(1, 2);
static int refuse(const char *format, ...)
{
    va_list args;

    fputs("quorate cert: ", stderr);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return 1;
}

/* ---- files ---- */

/* Keys are their owner's alone. What is there stays as it is. */
static bool write_new(const char *path, const struct buf *text, mode_t mode)
{
    bool good = create_file(path, buf_str(text), mode);
    int why = errno;

    if (!good)
        refuse("%s: %s%s", path, strerrordesc_np(why),
               why == EEXIST ? "; existing files are not overwritten" : "");
    return good;
}

static bool write_pair(const char *dir, const char *name, const struct pem *p)
{
    char cert[512], key[512];

    snprintf(cert, sizeof cert, "%s/%s.crt", dir, name);
    snprintf(key, sizeof key, "%s/%s.key", dir, name);
    if (access(cert, F_OK) == 0) {
        refuse("%s exists; existing files are not overwritten", cert);
        return false;
    }
    if (!write_new(key, &p->key, 0600)) return false;
    if (write_new(cert, &p->cert, 0644)) return true;
    unlink(key);
    return false;
}

/* ---- the authority ---- */

static void print_date(const char *lead, u64 seconds)
{
    time_t at = (time_t)seconds;
    struct tm parts;
    char text[32] = "?";

    if (gmtime_r(&at, &parts)) strftime(text, sizeof text, "%Y-%m-%d %H:%M UTC", &parts);
    printf("%s %s", lead, text);
}

static u64 now_seconds(void) { return env_real_wall_us() / 1000000; }

static bool make_authority(const struct making *m, struct certs_ca *out)
{
    struct problem problem = {0};

    if (mkdir(m->dir, 0700) && errno != EEXIST)
        return !refuse("%s: %s", m->dir, strerrordesc_np(errno));
    if (!certs_new_ca(m->cluster ? m->cluster : "quorate", out, &problem))
        return !refuse("%s", problem.text);
    if (!write_pair(m->dir, "ca", &out->pem)) return false;
    printf("%s/ca.crt  CA certificate of cluster %s: all nodes and clients need this file\n"
           "%s/ca.key  signs certificates: keep it off the nodes\n",
           m->dir, out->cluster, m->dir);
    return true;
}

static bool read_authority(const struct making *m, struct certs_ca *out)
{
    struct problem problem = {0};

    if (!certs_read_ca(m->dir, out, &problem)) return !refuse("%s", problem.text);
    if (!m->cluster || strcmp(m->cluster, out->cluster) == 0) return true;
    return !refuse("%s/ca.crt is the CA of cluster %s; use another dir= for another cluster",
                   m->dir, out->cluster);
}

static bool find_authority(const struct making *m, struct certs_ca *out)
{
    char cert[512], key[512];

    snprintf(cert, sizeof cert, "%s/ca.crt", m->dir);
    snprintf(key, sizeof key, "%s/ca.key", m->dir);
    bool exists = access(cert, F_OK) == 0 || access(key, F_OK) == 0;
    return exists ? read_authority(m, out) : make_authority(m, out);
}

/* ---- create ---- */

static bool take_rows(const struct verb_call *call, struct making *m)
{
    for (u32 i = 0; i < call->row_count; i++) {
        const char *row = call->rows[i], *value = strchr(row, '=') + 1;
        if (strncmp(row, "dir=", 4) == 0 && *value) {
            m->dir = value;
        } else if (strncmp(row, "cluster=", 8) == 0 && certs_is_name(value)) {
            m->cluster = value;
        } else if (strncmp(row, "days=", 5) != 0 || !value_number(value, 1, DAYS_MAX, &m->days)) {
            refuse("%s is not valid; expected dir=DIR, cluster=NAME (letters, digits, . - _) or "
                   "days=N up to %d",
                   row, DAYS_MAX);
            return false;
        }
    }
    return true;
}

static bool make(const struct verb_call *call, const struct making *m, const struct certs_ca *ca)
{
    const struct certs_subject subject = {.is_node = strcmp(call->words[0], "node") == 0,
                                          .name = call->words[1],
                                          .hosts = call->words + 2,
                                          .host_count = call->word_count - 2,
                                          .days = m->days};
    struct problem problem = {0};
    struct pem made = {0};
    char file[128];

    if (!certs_issue(ca, &subject, &made, &problem)) return !refuse("%s", problem.text);
    snprintf(file, sizeof file, "%s%s", subject.is_node ? "node-" : "", subject.name);
    bool good = write_pair(m->dir, file, &made);
    pem_done(&made);
    if (good)
        printf("%s/%s.crt  %s, for %lu days; its key is in %s.key\n", m->dir, file,
               certs_uri(ca, &subject).text, m->days, file);
    return good;
}

static int create(struct verb_call *call)
{
    struct making m = {.dir = "certs", .days = CERTS_DAYS};
    struct certs_ca authority = {0};
    bool is_node = strcmp(call->words[0], "node") == 0;

    if (!take_rows(call, &m)) return 2;
    if (!is_node && (strcmp(call->words[0], "user") != 0 || call->word_count > 2)) {
        refuse("name the certificate's owner: node NAME HOST..., or user NAME");
        return 2;
    }
    if (!certs_is_name(call->words[1]) || (!is_node && strcmp(call->words[1], "ca") == 0)) {
        refuse("%s: a name may contain letters, digits and . - _, at most 64 characters",
               call->words[1]);
        return 2;
    }
    bool good = find_authority(&m, &authority) && make(call, &m, &authority);
    pem_done(&authority.pem);
    return good ? 0 : 1;
}

/* ---- renew ---- */

/* Lines of names as issue.h wants them; the texts are in `lines`, which is cut up. */
static void take_names(char *lines, struct issue *out)
{
    char *rest = lines;

    for (char *line; (line = strsep(&rest, "\n"));) {
        bool is_host = strncmp(line, "DNS:", 4) == 0 || strncmp(line, "IP:", 3) == 0;
        const char *value = strchr(line, ':');
        if (!value++) continue;
        if (strncmp(line, "CN:", 3) == 0 && !out->name) out->name = value;
        if (strncmp(line, "URI:", 4) == 0 && !out->uri) out->uri = value;
        if (is_host && out->host_count < ISSUE_HOSTS_MAX) out->hosts[out->host_count++] = value;
    }
    out->serves = out->host_count > 0;
}

/* As its owner and mode were; whole, or as it was. */
static bool write_over(const char *path, const struct buf *text)
{
    char fresh[560];
    struct stat old;

    snprintf(fresh, sizeof fresh, "%s.new", path);
    unlink(fresh);
    if (stat(path, &old) || !write_new(fresh, text, old.st_mode & 0777)) return false;
    if (chown(fresh, old.st_uid, old.st_gid) == 0 && rename(fresh, path) == 0) return true;
    refuse("%s: %s", path, strerrordesc_np(errno));
    unlink(fresh);
    return false;
}

static bool renew_one(const char *cert, struct making *m)
{
    struct buf old = {0};
    struct certs_ca authority = {0};
    struct pem made = {0};
    struct certificate_facts f = {0};
    struct issue what = {.now = now_seconds(), .ends = now_seconds() + m->days * DAY};
    char key[512], dir[512], problem[256] = "";
    const char *slash = strrchr(cert, '/');
    size_t stem = strlen(cert) > 4 ? strlen(cert) - 4 : 0;
    str text;

    if (!stem || strcmp(cert + stem, ".crt") != 0 || !read_file(cert, FILE_BYTES_MAX, &old)) {
        buf_done(&old);
        refuse("%s is not a readable FILE.crt", cert);
        return false;
    }
    snprintf(key, sizeof key, "%.*s.key", (int)stem, cert);
    snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - cert) : 1, slash ? cert : ".");
    if (!m->dir) m->dir = dir;
    text = buf_str(&old);
    bool good = certificate_look(&text, &f) && !f.is_authority;
    if (!good) refuse("%s is not a node or user certificate", cert);
    if (good) take_names(f.names, &what);
    good = good && read_authority(m, &authority);
    if (good && issue_certificate(&what, &authority.pem, &made, problem, sizeof problem)) {
        refuse("%s", problem);
        good = false;
    }
    good = good && write_over(key, &made.key) && write_over(cert, &made.cert);
    if (good) printf("%s  renewed for %lu days, with a new key\n", cert, m->days);
    if (m->dir == dir) m->dir = NULL;
    certificate_facts_done(&f);
    pem_done(&authority.pem);
    pem_done(&made);
    buf_done(&old);
    return good;
}

static int renew(struct verb_call *call)
{
    struct making m = {.days = CERTS_DAYS};

    if (!take_rows(call, &m)) return 2;
    for (u32 i = 0; i < call->word_count; i++)
        if (!renew_one(call->words[i], &m)) return 1;
    return 0;
}

/* ---- reload ---- */

static int reload(struct verb_call *call)
{
    if (!call_post_here(call, "/v1/certificates")) return call_status(call);
    u64 before = json_get_u64(&call->answer, 0, "loads"), now = before;

    struct backoff wait = {.pause_ms = LOAD_LOOK_MS, .pauses_max = LOAD_LOOKS};
    while (now == before && backoff_wait(&wait)) {
        if (!call_get_here(call, "/v1/certificates")) return call_status(call);
        now = json_get_u64(&call->answer, 0, "loads");
    }
    u64 node = json_get_u64(&call->answer, 0, "node");
    str problem = json_get_str(&call->answer, 0, "problem");
    if (now == before)
        return call_fail(call, "UNKNOWN", "node %lu has not read its certificates yet", node);
    if (problem.len)
        return call_fail(call, "INVALID", "node %lu still uses its previous certificates: %.*s",
                         node, STR_ARG(problem));
    printf("node %lu has reloaded its certificates", node);
    print_date("; they expire", json_get_u64(&call->answer, 0, "ends"));
    printf("\n");
    return 0;
}

/* ---- show ---- */

static void print_lines(const char *lead, const char *lines)
{
    for (const char *at = lines; *at;) {
        size_t len = strcspn(at, "\n");
        printf("  %-9s %.*s\n", at == lines ? lead : "", (int)len, at);
        at += len + (at[len] != 0);
    }
}

static void print_certificate(const struct certificate_facts *f)
{
    u64 now = now_seconds();

    print_lines("names", f->names);
    print_lines("by", f->issuer);
    printf("  %-9s %s%s\n", "key", f->key, f->is_authority ? ", an authority" : "");
    print_date("  from     ", f->begins);
    printf("\n");
    print_date("  until    ", f->ends);
    if (f->ends <= now)
        printf(": it has expired\n");
    else
        printf(", %lu days left\n", (f->ends - now) / DAY);
}

static int show(struct verb_call *call)
{
    int status = 0;

    for (u32 i = 0; i < call->word_count; i++) {
        struct buf text = {0};
        struct certificate_facts f;
        bool any = false;
        bool is_read = read_file(call->words[i], FILE_BYTES_MAX, &text);
        int why = errno;
        for (str rest = buf_str(&text); is_read && certificate_look(&rest, &f);
             certificate_facts_done(&f)) {
            if (!any) printf("%s\n", call->words[i]);
            any = true;
            print_certificate(&f);
        }
        if (!any)
            status = refuse("%s: %s", call->words[i],
                            is_read ? "the file contains no certificate" : strerrordesc_np(why));
        buf_done(&text);
    }
    return status;
}

static const struct verb verbs[] = {
    {"create", "node NAME HOST... | user NAME  [dir=DIR] [cluster=NAME] [days=N]",
     "create a certificate and key, and a CA if none exists (default: in certs/, for 365 days)", 2,
     2 + CERTS_HOSTS_MAX, VERB_ROWS | VERB_OFFLINE, create, NULL},
    {"renew", "FILE.crt...  [dir=DIR] [cluster=NAME] [days=N]",
     "reissue certificates in place, with the same names and a new key", 1, VERB_WORDS_MAX,
     VERB_ROWS | VERB_OFFLINE, renew, NULL},
    {"reload", "",
     "make a running node reload its certificates, like SIGHUP; connections stay open", 0, 0, 0,
     reload, NULL},
    {"show", "FILE...", "print the details of certificates", 1, VERB_WORDS_MAX, VERB_OFFLINE, show,
     NULL},
};
const struct noun cert_noun = {
    "cert",
    "Manage TLS certificates. For a node, NAME is any word or the node's id; only that node can "
    "use a certificate with its id.\n"
    "HOST lists the node's DNS names and IP addresses. Only `renew` overwrites existing files.",
    verbs, ARRAY_LEN(verbs),
    "  quorate cert create node 1 10.0.0.1 db1.example.org cluster=orders\n"
    "  quorate cert create user ann\n"
    "  quorate cert show certs/node-1.crt\n"
    "  quorate cert reload --node 10.0.0.1:8379 --tls-ca certs/ca.crt\n"};
