/* `quorate bench --protocols`: the same writes to a keyspace of each kind, and what each of them costs its clients and the machines. On a running
 * cluster, or on one that it starts for this and takes away again. */
#include "base/assert.h"
#include "base/mem.h"
#include "cli/client/backoff.h"
#include "cli/client/profile.h"
#include "verify/bench/load.h"
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "runtime/env/env_real.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { OWN_NODES = 4, ADMIN_PORT = 8379, PATIENCE_MS = 60000, NODES_MAX = LOAD_PLACES_MAX };

static const struct kind {
    const char *name, *settings, *survives;
} kinds[] = {
    {"raft", "consistency=linearizable&replicas=3", "1 of 3 nodes; writes wait for an election"},
    {"leaderless", "consistency=linearizable&leader=none&replicas=3", "1 of 3 nodes; no election"},
    {"eventual", "consistency=eventual&read=1&write=1&replicas=3",
     "2 of 3 nodes, and a network partition: both sides write"},
    {"byzantine", "consistency=byzantine&f=1", "1 of 4 nodes, also if it lies"},
};

/* Of all nodes together, since they started. */
static const char *const counters[] = {"peer_frames_out_total", "wal_units_total",
                                       "ledger_signatures_total", "ledger_macs_total"};
enum { MESSAGES, FLUSHES, SIGNATURES, MACS, COUNTERS };

struct counts {
    nanos at;
    double of[COUNTERS];
};

struct measured {
    double rate, p50_ms, p99_ms, per_write[COUNTERS];
};

struct outcome_of_kind {
    bool is_there;
    struct measured alone, crowd;
};

struct protocols {
    bool needs_login; /* the cluster has users */
    struct verb_call *call;
    nanos duration;
    u32 clients;
    size_t bytes;
    u64 keys;
    bool markdown;
    const char *dir; /* of our own nodes */
    pid_t pid;       /* 0: there are none */
    char hosts[NODES_MAX][NODE_HOST_MAX];
    struct load_place places[NODES_MAX];
    struct http_place admins[NODES_MAX];
    struct tls_options tls;
    bool has_tls;
    u32 node_count;
    struct outcome_of_kind found[ARRAY_LEN(kinds)];
};

/* ---- nodes of our own ---- */

static int drop_file(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st, (void)kind, (void)at;
    return remove(path);
}

static void stop_nodes(struct protocols *p)
{
    if (!p->pid) return;
    kill(p->pid, SIGTERM);
    waitpid(p->pid, NULL, 0);
    p->pid = 0;
    (void)!nftw(p->dir, drop_file, 16, FTW_DEPTH | FTW_PHYS);
}

static void become_nodes(const char *dir, u32 offset)
{
    char log[600], data[600], number[16], nodes[16];

    snprintf(log, sizeof log, "%s/log", dir);
    snprintf(data, sizeof data, "%s/data", dir);
    snprintf(number, sizeof number, "%u", offset);
    snprintf(nodes, sizeof nodes, "%d", OWN_NODES);
    int fd = open(log, O_WRONLY | O_CREAT | O_TRUNC, 0640);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (fd >= 0 && dup2(fd, STDOUT_FILENO) >= 0 && dup2(fd, STDERR_FILENO) >= 0)
        execl("/proc/self/exe", "quorate", "demo", "--dir", data, "--nodes", nodes, "--port-offset",
              number, (char *)NULL);
    _exit(127);
}

static bool start_nodes(struct protocols *p)
{
    u32 offset = 1000 + (u32)(env_real_random() % 40) * 1000;

    if (mkdir(p->dir, 0750)) {
        call_fail(p->call, "FAILED", "cannot create %s: %s; choose another directory with dir=DIR",
                  p->dir, strerror(errno));
        return false;
    }
    fflush(stdout);
    p->pid = fork();
    if (p->pid == 0) become_nodes(p->dir, offset);
    if (p->pid < 0) {
        p->pid = 0;
        call_fail(p->call, "FAILED", "cannot start nodes: %s", strerror(errno));
        return false;
    }
    profile_unload(); /* it describes another cluster */
    p->call->place = (struct http_place){.host = "127.0.0.1", .port = (u16)(ADMIN_PORT + offset)};
    return true;
}

/* ---- who there is ---- */

static bool take_node(struct protocols *p, const struct json *j, u32 n)
{
    struct http_place redis;
    u32 i = p->node_count;

    if (i == NODES_MAX) return false;
    if (!cli_admin_place(j, n, "redis", &redis)) return false;
    if (!cli_admin_place(j, n, "admin", &p->admins[i])) return false;
    p->has_tls = place_wants_tls(&redis, &p->tls);
    snprintf(p->hosts[i], sizeof p->hosts[i], "%s", redis.host);
    p->places[i] = (struct load_place){p->hosts[i], redis.port};
    p->node_count++;
    return true;
}

static bool find_nodes(struct protocols *p, struct http_answer *a)
{
    struct http_request q = {
        .place = p->call->place, .method = "GET", .path = "/v1/nodes", .timeout_ms = 3000};
    struct json j = {0};

    p->node_count = 0;
    if (!cli_admin_ask(&q, &j, a)) return false;
    u32 all = json_get(&j, 0, "nodes");
    u64 self = json_get_u64(&j, 0, "self");
    for (u32 n = json_each(&j, all, 0); n; n = json_each(&j, all, n))
        if (json_get_true(&j, n, "alive") || json_get_u64(&j, n, "id") == self)
            (void)take_node(p, &j, n);
    json_done(&j);
    return p->node_count >= (p->pid ? (u32)OWN_NODES : 1);
}

static bool wait_for_nodes(struct protocols *p)
{
    struct http_answer a;

    struct backoff retry = {.pause_ms = 200, .pauses_max = PATIENCE_MS / 200};
    while (!find_nodes(p, &a)) {
        if (a.refused) return !call_fail(p->call, "REFUSED", "%s", a.problem);
        if (p->pid && waitpid(p->pid, NULL, WNOHANG) == p->pid) {
            p->pid = 0;
            call_fail(p->call, "FAILED", "the nodes have exited; see %s/log", p->dir);
            return false;
        }
        if (!p->pid || !backoff_wait(&retry)) {
            call_fail(p->call, "UNREACHABLE", "no node answers at %s:%u", p->call->place.host,
                      p->call->place.port);
            return false;
        }
    }
    return true;
}

/* ---- what nodes count ---- */

static double find_metric(str text, const char *name)
{
    char line[80], number[32];
    int len = snprintf(line, sizeof line, "\nquorate_%s ", name);
    const u8 *at = memmem(text.at, text.len, line, (size_t)len);

    if (!at) return 0;
    size_t left = text.len - (size_t)(at + len - text.at);
    snprintf(number, sizeof number, "%.*s", (int)size_min(left, sizeof number - 1), at + len);
    return strtod(number, NULL);
}

static struct counts count_all(const struct protocols *p)
{
    struct counts c = {.at = env_real_mono()};

    for (u32 i = 0; i < p->node_count; i++) {
        struct http_request q = {
            .place = p->admins[i], .method = "GET", .path = "/metrics", .timeout_ms = 3000};
        struct http_answer a;
        http_ask(&q, &a);
        for (u32 k = 0; k < COUNTERS; k++) c.of[k] += find_metric(buf_str(&a.body), counters[k]);
        http_answer_done(&a);
    }
    return c;
}

/* ---- one kind ---- */

static struct load_options load_of(const struct protocols *p, const char *keyspace, u32 clients)
{
    struct load_options o = {.place_count = p->node_count,
                             .user = p->needs_login ? who_name() : NULL,
                             .pass = p->needs_login ? who_password() : NULL,
                             .keyspace = keyspace,
                             .tls = p->has_tls ? &p->tls : NULL,
                             .connections = clients,
                             .pipeline = 1,
                             .keys = {.count = p->keys},
                             .value_bytes = p->bytes,
                             .duration = p->duration,
                             .seed = 1};

    memcpy(o.places, p->places, sizeof o.places);
    return o;
}

/* The generator has connections of its own. One of the usual kind finds out what they must send. */
static bool try_login(struct protocols *p, const char *keyspace, char *problem, size_t size)
{
    struct http_place redis = {.port = p->places[0].port};
    struct cli_redis c = {0};

    snprintf(redis.host, sizeof redis.host, "%s", p->hosts[0]);
    cli_redis_open(&c, &(struct loader_target){.places = &redis, .keyspace = str_of(keyspace)});
    bool is_rejected = !cli_redis_ask(&c, MAY_REPEAT, WORDS(STR("PING"))) &&
                       c.loader.failure == LOADER_REJECTED;
    if (is_rejected) snprintf(problem, size, "%.*s", (int)size - 1, c.problem);
    p->needs_login = !c.loader.has_no_users;
    cli_redis_close(&c);
    return !is_rejected;
}

/* A new keyspace has to begin first, at each node. */
static bool fill(const struct protocols *p, const char *keyspace, char *problem, size_t size)
{
    struct load_options o = load_of(p, keyspace, p->clients);

    struct backoff retry = {.pause_ms = 500, .pauses_max = PATIENCE_MS / 2 / 500};
    while (!load_fill(&o, problem, size))
        if (!backoff_wait(&retry)) return false;
    return true;
}

/* Nodes speak to each other at rest, too: `idle` is what a second of that comes to. */
static bool measure(const struct protocols *p, const char *keyspace, u32 clients,
                    const struct counts *idle, struct measured *out, char *problem, size_t size)
{
    struct load_options o = load_of(p, keyspace, clients);
    struct load_result *r = mem_zalloc(sizeof *r);

    struct counts before = count_all(p);
    bool ok = load_run(&o, r, problem, size);
    struct counts after = count_all(p);
    double seconds = (double)(after.at - before.at) / 1e9, writes = (double)r->writes.count;
    if (ok && !r->answered) {
        snprintf(problem, size, "nothing was answered%s%s", r->error_count ? ": " : "",
                 r->error_count ? r->errors[0].name : "");
        ok = false;
    }
    out->rate = r->took ? (double)r->answered * 1e9 / (double)r->took : 0;
    out->p50_ms = (double)fine_histogram_quantile(&r->writes, 500000) / 1000;
    out->p99_ms = (double)fine_histogram_quantile(&r->writes, 990000) / 1000;
    for (u32 k = 0; k < COUNTERS && writes > 0; k++) {
        double more = after.of[k] - before.of[k] - idle->of[k] * seconds;
        out->per_write[k] = more > 0 ? more / writes : 0;
    }
    mem_free(r);
    return ok;
}

static struct counts count_idle(const struct protocols *p)
{
    struct counts from = count_all(p);

    tool_sleep_ms(NULL, 1000);
    struct counts to = count_all(p);
    for (u32 k = 0; k < COUNTERS; k++)
        to.of[k] = (to.of[k] - from.of[k]) * 1e9 / (double)(to.at - from.at);
    return to;
}

/* False: what went wrong is said. A cluster that does not have this kind goes without its row. */
static bool try_kind(struct protocols *p, u32 i)
{
    struct http_request q = {
        .place = p->call->place, .method = "POST", .path = "/v1/keyspaces", .timeout_ms = 10000};
    struct outcome_of_kind *found = &p->found[i];
    char name[64], path[96], problem[512] = "";
    struct http_answer a;
    struct buf body = {0};

    snprintf(name, sizeof name, "bench-%s", kinds[i].name);
    buf_printf(&body, "name=%s&%s", name, kinds[i].settings);
    q.body = buf_str(&body);
    fprintf(stderr, "%s ...\n", kinds[i].name);
    found->is_there = cli_admin_ask(&q, &p->call->answer, &a);
    buf_done(&body);
    if (a.refused) return !call_fail(p->call, "REFUSED", "%s", a.problem);
    if (!found->is_there) {
        fprintf(stderr, "no keyspace of this kind: %s\n", a.problem);
        return true;
    }
    bool ok = try_login(p, name, problem, sizeof problem) && fill(p, name, problem, sizeof problem);
    struct counts idle = ok ? count_idle(p) : (struct counts){0};
    ok = ok && measure(p, name, 1, &idle, &found->alone, problem, sizeof problem) &&
         measure(p, name, p->clients, &idle, &found->crowd, problem, sizeof problem);
    snprintf(path, sizeof path, "/v1/keyspaces/%s/drop", name);
    if (!call_post(p->call, path, "")) return false;
    return ok || !call_fail(p->call, "FAILED", "%s: %s", name, problem);
}

/* ---- results ---- */

static const char *const headers[] = {"keyspace",        ">1 client ms", ">messages",
                                      ">flushes",        ">signatures",  ">MACs",
                                      ">many: writes/s", ">p50 ms",      ">p99 ms",
                                      ">messages",       ">flushes",     "survives the loss of"};

static void put_cell(struct table *t, bool markdown, const char *text)
{
    if (markdown)
        printf(" %s |", text);
    else
        table_cell(t, "%s", text);
}

static void print_row(const struct protocols *p, struct table *t, u32 i)
{
    const struct measured *alone = &p->found[i].alone, *crowd = &p->found[i].crowd;
    const double cells[] = {alone->p50_ms,
                            alone->per_write[MESSAGES],
                            alone->per_write[FLUSHES],
                            alone->per_write[SIGNATURES],
                            alone->per_write[MACS],
                            crowd->rate,
                            crowd->p50_ms,
                            crowd->p99_ms,
                            crowd->per_write[MESSAGES],
                            crowd->per_write[FLUSHES]};
    char text[32];

    if (p->markdown) printf("|");
    put_cell(t, p->markdown, kinds[i].name);
    for (u32 k = 0; k < ARRAY_LEN(cells); k++) {
        snprintf(text, sizeof text,
                 cells[k] >= 100 ? "%.0f"
                 : k && k < 5    ? "%.1f"
                                 : "%.2f",
                 cells[k]);
        put_cell(t, p->markdown, text);
    }
    put_cell(t, p->markdown, kinds[i].survives);
    if (p->markdown) printf("\n");
}

static void print_table(const struct protocols *p)
{
    struct table t;

    _Static_assert(ARRAY_LEN(headers) <= TABLE_COLUMNS_MAX, "a table has so many columns");
    table_init(&t, headers, ARRAY_LEN(headers));
    if (p->markdown) {
        for (u32 i = 0; i < ARRAY_LEN(headers); i++)
            printf("| %s ", headers[i] + (headers[i][0] == '>'));
        printf("|\n");
        for (u32 i = 0; i < ARRAY_LEN(headers); i++)
            printf(headers[i][0] == '>' ? "|---:" : "|---");
        printf("|\n");
    }
    for (u32 i = 0; i < ARRAY_LEN(kinds); i++)
        if (p->found[i].is_there) print_row(p, &t, i);
    if (!p->markdown) table_print(&t, "", stdout);
    buf_done(&t.cells);
}

static void put_measured(struct buf *out, bool *first, const char *name, const struct measured *m)
{
    static const char *const names[] = {"messages", "flushes", "signatures", "macs"};
    bool inner = true;

    json_put_name(out, first, name);
    buf_append_u8(out, '{');
    json_put_number(out, &inner, "writes-per-second", (u64)m->rate);
    json_put_number(out, &inner, "p50-us", (u64)(m->p50_ms * 1000));
    json_put_number(out, &inner, "p99-us", (u64)(m->p99_ms * 1000));
    for (u32 k = 0; k < COUNTERS; k++) {
        json_put_name(out, &inner, names[k]);
        buf_printf(out, "%.3f", m->per_write[k]);
    }
    buf_append_u8(out, '}');
}

static void print_json(const struct protocols *p)
{
    struct buf out = {0};
    u32 count = 0;

    buf_append_u8(&out, '[');
    for (u32 i = 0; i < ARRAY_LEN(kinds); i++) {
        bool first = true;
        if (!p->found[i].is_there) continue;
        buf_append_text(&out, count++ ? ",{" : "{");
        json_put_text(&out, &first, "kind", str_of(kinds[i].name));
        put_measured(&out, &first, "one-client", &p->found[i].alone);
        put_measured(&out, &first, "many-clients", &p->found[i].crowd);
        buf_append_u8(&out, '}');
    }
    buf_append_u8(&out, ']');
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
}

/* ---- words ---- */

static bool take_word(struct protocols *p, const char *word)
{
    const char *value = strchr(word, '=') + 1;
    size_t len = (size_t)(value - word);
    u64 number;

    if (strncmp(word, "duration=", len) == 0) return value_duration(value, &p->duration);
    if (strncmp(word, "size=", len) == 0)
        return value_bytes(value, &p->bytes) && p->bytes && p->bytes <= MIB;
    if (strncmp(word, "keys=", len) == 0) return value_number(value, 1, 10000000, &p->keys);
    if (strncmp(word, "dir=", len) == 0) return (p->dir = value)[0] && strlen(value) < 500;
    if (strncmp(word, "as=", len) == 0) return p->markdown = strcmp(value, "markdown") == 0;
    if (strncmp(word, "clients=", len) != 0 || !value_number(value, 1, 10000, &number))
        return false;
    p->clients = (u32)number;
    return true;
}

static int run(struct verb_call *call)
{
    struct protocols *p = mem_zalloc(sizeof *p);
    bool ok = true;

    *p = (struct protocols){.call = call,
                            .duration = 5 * NANOS_SEC,
                            .clients = 50,
                            .bytes = 256,
                            .keys = 10000,
                            .dir = "quorate-bench"};
    for (u32 i = 0; i < call->row_count && ok; i++) {
        ok = take_word(p, call->rows[i]);
        if (!ok)
            call_fail(call, "USAGE", "invalid setting %s; see quorate bench --protocols --help",
                      call->rows[i]);
    }
    call->row_count = 0; /* they are ours, not the nodes' */
    if (!ok) {
        mem_free(p);
        return 2;
    }
    ok = (call->named || start_nodes(p)) && wait_for_nodes(p);
    for (u32 i = 0; i < ARRAY_LEN(kinds) && ok; i++) ok = try_kind(p, i);
    stop_nodes(p);
    if (ok) (call->json ? print_json : print_table)(p);
    mem_free(p);
    return ok ? 0 : 1;
}

static const struct verb verbs[] = {
    {NULL, "[name=value...]", "", 0, 0, VERB_ROWS | VERB_TELLS, run, NULL}};

static const struct noun protocols_noun = {
    "bench --protocols",
    "Send the same writes to a keyspace of each kind, and report latency and the messages, disk "
    "flushes and signatures per\n"
    "write. With --node, the benchmark creates keyspaces named bench-* in a running cluster and "
    "drops them afterwards.\n"
    "Otherwise it starts four nodes on this machine.\n"
    "Settings: duration=5s clients=50 size=256 keys=10000 dir=quorate-bench as=markdown",
    verbs, ARRAY_LEN(verbs),
    "  quorate bench --protocols\n"
    "  quorate bench --protocols --node 10.1.0.1:8379 clients=200 duration=30s\n"};

int protocols_main(int argc, char **argv) { return noun_main(&protocols_noun, argc, argv); }
