/* `quorate init`: generates a cluster's credentials, and writes its bundles and its profile. */
#include "base/percent.h"
#include "cli/client/profile_file.h"
#include "cli/common/read_file.h"
#include "cli/common/settings.h"
#include "cli/common/values.h"
#include "cli/setup/bundle.h"
#include "cli/setup/first_settings.h"
#include "cli/setup/setup.h"
#include "cli/start/service.h"
#include "security/auth/access_key.h"
#include "security/auth/auth.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_DIR     "cluster"
#define DEFAULT_MEMORY  "50%"
#define DEFAULT_BACKUPS "/var/backups/quorate"

enum { FOUNDERS_MAX_COUNT = 7, PATH_BYTES_MAX = 300, KEY_BYTES = 32, PASSWORD_BYTES = 16 };
enum { SHORT_ID_DIGITS = 16 }; /* of the cluster's id, in the names of scheduled backups */

struct random_hex {
    char text[2 * KEY_BYTES + 1];
};

struct founding {
    struct bundle_cluster cluster;
    const char *dir, *backups;
    struct buf s3_ca; /* of the repository's server; empty: the system's */
    struct random_hex password, s3_key_id, s3_secret, backup_password, backup_key;
};

static struct random_hex random_hex(size_t bytes)
{
    struct random_hex out;
    u8 random[KEY_BYTES];

    randombytes_buf(random, bytes);
    sodium_bin2hex(out.text, sizeof out.text, random, bytes);
    return out;
}

static void cluster_done(struct bundle_cluster *c)
{
    pem_done(&c->ca.pem);
    buf_done(&c->secret);
    buf_done(&c->master_key);
}

/* ---- The command line ---- */

/* A host also names its bundle's directory, and stands in YAML and in a certificate. */
static bool check_host(const char *host, struct problem *problem)
{
    struct in6_addr address;
    size_t len = strlen(host);
    bool is_ipv6 = inet_pton(AF_INET6, host, &address) == 1;
    bool is_name = len < NODE_HOST_MAX && isalnum((u8)host[0]) && isalnum((u8)host[len - 1]) &&
                   !strstr(host, "..");

    for (size_t i = 0; i < len; i++) is_name &= isalnum((u8)host[i]) || strchr(".-", host[i]);
    if (strspn(host, "0123456789.") == len) is_name = inet_pton(AF_INET, host, &address) == 1;
    return ((is_ipv6 || is_name) && strspn(host, "0.:") < len) ||
           problem_set(problem, "'%.80s' is not a host name or an IP address; give no port", host);
}

static bool check_memory(const char *text, struct problem *problem)
{
    struct settings s = {0};
    bool ok = settings_take(&s, SET_MEMORY, SOURCE_FLAG, text, problem->text, sizeof problem->text);

    settings_done(&s);
    return ok;
}

static bool is_in_s3(const char *repository) { return !strncmp(repository, "s3://", 5); }

static bool check_backups(const char *to, struct problem *problem)
{
    bool is_plain = strlen(to) <= PATH_BYTES_MAX;

    for (const char *c = to; *c; c++) is_plain &= isalnum((u8)*c) || strchr("/.:_-+@=", *c);
    if (!is_plain || !(to[0] == '/' || (is_in_s3(to) && isalnum((u8)to[5]))))
        return problem_set(problem, "backups= takes an absolute path or s3://BUCKET/PREFIX, of "
                                    "letters, digits and / . : _ - + @ =");
    const char *obstacle = service_path_obstacle(str_of(to), true);
    if (obstacle)
        return problem_set(problem, "backups=%s: the agent's systemd unit %s", to, obstacle);
    return !is_in_s3(to) ||
           (getenv("AWS_ENDPOINT_URL") && getenv("AWS_ACCESS_KEY_ID") &&
            getenv("AWS_SECRET_ACCESS_KEY")) ||
           problem_set(problem, "backups to S3 need AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and "
                                "AWS_SECRET_ACCESS_KEY in the environment");
}

static bool read_s3_ca(struct founding *f, struct problem *problem)
{
    const char *path = is_in_s3(f->backups) ? getenv("AWS_CA_BUNDLE") : NULL;

    return !path || !*path || read_file(path, MIB, &f->s3_ca) ||
           problem_set(problem, "AWS_CA_BUNDLE=%s: %m", path);
}

static bool take_founders(const struct verb_call *call, struct bundle_cluster *c,
                          struct problem *problem)
{
    if (call->word_count % 2 == 0 || call->word_count > FOUNDERS_MAX_COUNT)
        return problem_set(problem, "a cluster begins with 1, 3, 5 or 7 hosts; give the others to "
                                    "quorate init add");
    for (u32 i = 0; i < call->word_count; i++) {
        if (!check_host(call->words[i], problem)) return false;
        for (u32 k = 0; k < i; k++)
            if (!strcasecmp(call->words[k], call->words[i]))
                return problem_set(problem, "%s is given twice", call->words[i]);
        c->hosts[c->host_count++] = call->words[i];
    }
    return true;
}

/* ---- The files of a new cluster ---- */

static void put_word(const char *word, struct buf *out)
{
    buf_append_text(out, "&word=");
    percent_append(out, str_of(word), PERCENT_UNRESERVED);
}

static void put_user(const char *name, const char *password, struct buf *out)
{
    u8 salt[AUTH_SALT_BYTES];
    struct buf hash = {0};

    randombytes_buf(salt, sizeof salt);
    auth_hash_password(str_of(password), salt, &hash);
    buf_append_u8(&hash, 0);
    buf_printf(out, "/v1/users/%s word=on&word=resetpass", name);
    put_word((const char *)buf_bytes(&hash), out);
    buf_done(&hash);
}

/* See first_settings.h. The last request ends the access without credentials. */
static void put_first_settings(const struct founding *f, struct buf *out)
{
    char key[sizeof(struct random_hex) * 2 + 16];

    buf_append_text(out, "/v1/settings drop=keep\n/v1/schedules/" BUNDLE_SCHEDULE " to=");
    percent_append(out, str_of(f->backups), PERCENT_PATH);
    buf_append_text(out, "&every=1h&keep=7d&rehearse=1d\n");
    (void)snprintf(key, sizeof key, ACCESS_KEY_PREFIX "%s$0$%s", f->s3_key_id.text,
                   f->s3_secret.text);
    put_user("admin", f->password.text, out);
    put_word("role=admin", out);
    put_word(key, out);
    buf_append_u8(out, '\n');
    put_user("backup", f->backup_password.text, out);
    put_word("+admin.backup", out);
    buf_append_text(out, "\n" FIRST_SETTINGS_WAIT "\n/v1/users/default word=off\n");
}

static void put_profile(const struct bundle_cluster *c, const char *ca, const char *user,
                        const char *password, struct buf *out)
{
    buf_printf(out, "# The client profile of %s in the cluster %s.\nnodes: \"", user,
               c->ca.cluster);
    bundle_put_addresses(c, BUNDLE_ADMIN_PORT, out);
    buf_printf(out, "\"\ntls-ca: %s\nuser: %s\npassword: \"%s\"\n", ca, user, password);
}

static void put_agent_environment(const struct founding *f, struct buf *out)
{
    static const char *const copied[] = {"AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID",
                                         "AWS_SECRET_ACCESS_KEY", "AWS_REGION",
                                         "AWS_DEFAULT_REGION"};

    size_t len = strlen(f->backups);
    while (len > 1 && f->backups[len - 1] == '/') len--;
    buf_printf(out,
               "QUORATE_PROFILE=" BUNDLE_BACKUP_HOME "/profile.yaml\n"
               "AGENT_FLAGS=\"--master-key-file " BUNDLE_BACKUP_HOME
               "/backup.key --keys %.*s/%.*s.keys\"\n",
               (int)len, f->backups, SHORT_ID_DIGITS, f->cluster.id);
    if (f->s3_ca.len) buf_append_text(out, "AWS_CA_BUNDLE=" BUNDLE_BACKUP_HOME "/s3-ca.crt\n");
    for (size_t i = 0; i < ARRAY_LEN(copied) && is_in_s3(f->backups); i++) {
        const char *value = getenv(copied[i]);
        if (!value) continue;
        buf_printf(out, "%s=\"", copied[i]);
        for (; *value; value++)
            buf_printf(out, "%s%c", strchr("\"\\$`", *value) ? "\\" : "", *value);
        buf_append_text(out, "\"\n");
    }
}

static bool put_key(const char *dir, const char *name, const struct random_hex *key,
                    struct problem *problem)
{
    char line[sizeof key->text + 1];

    (void)snprintf(line, sizeof line, "%s\n", key->text);
    return bundle_put(dir, name, str_of(line), true, problem);
}

static bool write_agent(const struct founding *f, const char *bundle, struct problem *problem)
{
    char dir[PATH_MAX];
    struct buf profile = {0}, environment = {0};

    put_profile(&f->cluster, "/etc/quorate/ca.crt", "backup", f->backup_password.text, &profile);
    put_agent_environment(f, &environment);
    bool ok = bundle_make_dir(bundle, "backup", dir, sizeof dir, problem) &&
              bundle_put(dir, "profile.yaml", buf_str(&profile), true, problem) &&
              bundle_put(dir, "environment", buf_str(&environment), true, problem) &&
              put_key(dir, "backup.key", &f->backup_key, problem) &&
              (!f->s3_ca.len || bundle_put(dir, "s3-ca.crt", buf_str(&f->s3_ca), false, problem)) &&
              (is_in_s3(f->backups) ||
               bundle_put(dir, "directory", str_of(f->backups), false, problem));
    buf_done(&profile);
    buf_done(&environment);
    return ok;
}

static bool write_cluster(const struct founding *f, struct problem *problem)
{
    const struct bundle_cluster *c = &f->cluster;
    struct buf profile = {0}, settings = {0};
    char dir[PATH_MAX];

    put_profile(c, "ca.crt", "admin", f->password.text, &profile);
    buf_printf(&profile, "s3-key-id: \"%s\"\ns3-secret: \"%s\"\n", f->s3_key_id.text,
               f->s3_secret.text);
    put_first_settings(f, &settings);
    bool ok = bundle_make_dir(f->dir, "", dir, sizeof dir, problem) &&
              bundle_put(f->dir, "ca.crt", buf_str(&c->ca.pem.cert), false, problem) &&
              bundle_put(f->dir, "ca.key", buf_str(&c->ca.pem.key), true, problem) &&
              bundle_put(f->dir, "secret", buf_str(&c->secret), true, problem) &&
              bundle_put(f->dir, "master.key", buf_str(&c->master_key), true, problem) &&
              bundle_put(f->dir, "id", str_from(c->id, SHORT_ID_DIGITS), false, problem) &&
              put_key(f->dir, "backup.key", &f->backup_key, problem) &&
              bundle_put(f->dir, "profile.yaml", buf_str(&profile), true, problem);
    for (u32 i = 0; ok && i < c->host_count; i++)
        ok = bundle_make_dir(f->dir, c->hosts[i], dir, sizeof dir, problem) &&
             bundle_write_node(c, dir, c->hosts[i], i + 1, problem) &&
             bundle_put(dir, "first-settings", buf_str(&settings), true, problem) &&
             (i > 0 || write_agent(f, dir, problem));
    buf_done(&profile);
    buf_done(&settings);
    return ok;
}

/* ---- The verbs ---- */

static void print_bundles(const struct verb_call *call, const char *dir)
{
    struct buf json = {0};

    for (u32 i = 0; i < call->word_count; i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%s/%s", dir, call->words[i]);
        if (!call->json) printf("  %s\n", path);
        buf_append_text(&json, i ? "," : "");
        json_put(&json, str_of(path));
    }
    if (call->json) printf("{\"bundles\":[%.*s]}\n", STR_ARG(buf_str(&json)));
    buf_done(&json);
}

static void print_advice(const struct founding *f)
{
    char whole[PATH_MAX];
    const char *first = f->cluster.hosts[0];

    printf("\nThen administer the cluster from here:\n"
           "  export QUORATE_PROFILE=%s/profile.yaml\n\n"
           "Keep a copy of these files of %s in a safe place, and off the cluster's hosts:\n"
           "  master.key    without it, the nodes' disks cannot be read\n"
           "  backup.key    without it, the backups cannot be read\n"
           "  id            names this cluster's backups and their keys file\n"
           "  ca.key        issues certificates, also for the administrator\n"
           "  secret        admits new nodes\n"
           "  profile.yaml  has the administrator's password and S3 key\n\n"
           "%s writes an encrypted backup to %s every hour.\n",
           realpath(f->dir, whole) ? whole : f->dir, f->dir, first, f->backups);
    if (!is_in_s3(f->backups))
        printf("Mount another machine's storage there, or the backups are lost with that host.\n");
}

static void generate_credentials(struct founding *f)
{
    struct secrets secret;

    secrets_new(&secret);
    secrets_print(&secret, &f->cluster.secret);
    buf_printf(&f->cluster.master_key, "%s\n", random_hex(KEY_BYTES).text);
    mem_copy(f->cluster.id, random_hex(16).text, sizeof f->cluster.id);
    f->password = random_hex(PASSWORD_BYTES);
    f->backup_password = random_hex(PASSWORD_BYTES);
    f->s3_key_id = random_hex(10);
    f->s3_secret = random_hex(20);
    f->backup_key = random_hex(KEY_BYTES);
}

static int refuse(const struct verb_call *call, const struct problem *problem)
{
    (void)call_fail(call, "USAGE", "%s", problem->text);
    return 2;
}

static int init_run(struct verb_call *call)
{
    struct founding f = {.cluster.memory = verb_row(call, "memory=", DEFAULT_MEMORY),
                         .dir = verb_row(call, "dir=", DEFAULT_DIR),
                         .backups = verb_row(call, "backups=", DEFAULT_BACKUPS)};
    const char *name = verb_row(call, "cluster=", "quorate");
    struct problem problem = {0};

    if (!certs_is_name(name))
        (void)problem_set(&problem, "cluster= takes up to 64 letters, digits and . - _");
    if (problem_is_set(&problem) || !take_founders(call, &f.cluster, &problem) ||
        !check_memory(f.cluster.memory, &problem) || !check_backups(f.backups, &problem))
        return refuse(call, &problem);
    if (sodium_init() < 0) return call_fail(call, "FAILED", "there is no source of randomness");
    generate_credentials(&f);
    bool ok = read_s3_ca(&f, &problem) && certs_new_ca(name, &f.cluster.ca, &problem) &&
              write_cluster(&f, &problem);
    if (ok && !call->json)
        printf("Copy each bundle to its host, and run `quorate install BUNDLE` there as root:\n");
    if (ok) print_bundles(call, f.dir);
    if (ok && !call->json) print_advice(&f);
    cluster_done(&f.cluster);
    buf_done(&f.s3_ca);
    return ok ? 0 : call_fail(call, "FAILED", "%s", problem.text);
}

static bool read_cluster(const char *dir, struct profile *profile, struct bundle_cluster *c,
                         struct problem *problem)
{
    char path[PATH_MAX];
    struct problem why = {0};

    (void)snprintf(path, sizeof path, "%s/profile.yaml", dir);
    if (!profile_read(path, profile, &why))
        return problem_set(problem,
                           "%s: %s; dir= names the directory that quorate init has written", path,
                           why.text);
    for (u32 i = 0; i < profile->node_count; i++)
        c->hosts[c->host_count++] = profile->nodes[i].host;
    (void)snprintf(path, sizeof path, "%s/secret", dir);
    if (!read_file(path, 64 * KIB, &c->secret)) return problem_set(problem, "%s: %m", path);
    (void)snprintf(path, sizeof path, "%s/master.key", dir);
    if (!read_file(path, 64 * KIB, &c->master_key)) return problem_set(problem, "%s: %m", path);
    return certs_read_ca(dir, &c->ca, problem);
}

/* That of the first host, if its bundle is still there. */
static const char *usual_memory(const char *dir, const char *host, struct settings *s)
{
    char path[PATH_MAX], ignored[256];

    (void)snprintf(path, sizeof path, "%s/%s/quorate.yaml", dir, host);
    bool is_known = settings_read_file(s, path, ignored, sizeof ignored) &&
                    settings_is_set(s, SET_MEMORY);
    return is_known ? settings_text(s, SET_MEMORY) : DEFAULT_MEMORY;
}

static int add_run(struct verb_call *call)
{
    static_assert((int)PROFILE_NODES_MAX <= (int)BUNDLE_HOSTS_MAX);
    struct bundle_cluster c = {.memory = verb_row(call, "memory=", NULL)};
    struct settings first = {0};
    const char *dir = verb_row(call, "dir=", DEFAULT_DIR), *host = call->words[0];
    struct profile profile;
    struct problem problem = {0};
    char bundle[PATH_MAX];

    if (!check_host(host, &problem) || (c.memory && !check_memory(c.memory, &problem)))
        return refuse(call, &problem);
    bool ok = read_cluster(dir, &profile, &c, &problem);
    if (ok && !c.memory) c.memory = usual_memory(dir, c.hosts[0], &first);
    (void)snprintf(bundle, sizeof bundle, "%s/%s", dir, host);
    if (ok && access(bundle, F_OK) == 0)
        ok = problem_set(&problem,
                         "%s exists, and is not overwritten; to replace that host's node, "
                         "remove the node, and then move the old bundle away",
                         bundle);
    ok = ok && bundle_make_dir(dir, host, bundle, sizeof bundle, &problem) &&
         bundle_write_node(&c, bundle, host, 0, &problem);
    settings_done(&first);
    if (ok && !call->json)
        printf("Copy the bundle to its host, and run `quorate install BUNDLE` there as root:\n");
    if (ok) print_bundles(call, dir);
    cluster_done(&c);
    profile_done(&profile);
    return ok ? 0 : call_fail(call, "FAILED", "%s", problem.text);
}

static const struct verb verbs[] = {
    {"add", "HOST [dir=DIR] [memory=SIZE]", "write the bundle of a node that joins the cluster", 1,
     1, VERB_ROWS | VERB_ONCE | VERB_TELLS | VERB_OFFLINE, add_run, NULL},
    {NULL, "HOST... [dir=DIR] [cluster=NAME] [memory=SIZE] [backups=REPOSITORY]", "", 1,
     VERB_WORDS_MAX, VERB_ROWS | VERB_ONCE | VERB_TELLS | VERB_OFFLINE, init_run, NULL},
};

const struct noun init_noun = {
    "init",
    "Write a bundle for each host of a new cluster, and a client profile. The cluster has TLS, an "
    "administrator,\n"
    "encryption, an audit log, hourly backups and the listeners of all four protocols. The command "
    "contacts\n"
    "no host and overwrites no file. HOST is the name or address that nodes and clients use.\n"
    "Defaults: dir=" DEFAULT_DIR " cluster=quorate memory=" DEFAULT_MEMORY
    " backups=" DEFAULT_BACKUPS " (on the first host; or s3://BUCKET/PREFIX).",
    verbs, ARRAY_LEN(verbs),
    "  quorate init 10.0.0.1 10.0.0.2 10.0.0.3\n"
    "  quorate init db1 db2 db3 cluster=orders memory=8GB backups=s3://backups/orders\n"
    "  quorate init add 10.0.0.4\n"};
