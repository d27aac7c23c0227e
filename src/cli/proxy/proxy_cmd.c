/* `quorate proxy`: its command line, and frontend/proxy on the real env. */
#include "cli/client/profile.h"
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/notify.h"
#include "cli/common/values.h"
#include "cli/proxy/routes_file.h"

#include <stdio.h>
#include <sys/resource.h>

enum { CLIENTS_DEFAULT = 10000, CLIENTS_LIMIT = 1000000, OTHER_FILES = 384 };

static const char usage[] =
    "Usage: quorate proxy [--http ROUTE]... [--resp ROUTE]... [--tcp ROUTE]... [--dns ADDRESS] "
    "[FLAGS]\n\n"
    "Balance clients over the instances of services, and answer DNS queries for services.\n"
    "A ROUTE is [HOST]:PORT=SERVICE[,OPTION]... The nodes' own listeners are the services\n"
    "quorate-redis, quorate-s3, quorate-admin, quorate-etcd and quorate-kafka; the nodes then "
    "need\n"
    "--trusted-proxies. SIGTERM stops the proxy gracefully. See docs/reference/proxy.md.\n\n"
    "    --http ROUTE              balance HTTP/1.1 requests\n"
    "    --resp ROUTE              balance Redis connections, and move them when a backend fails\n"
    "    --tcp ROUTE               balance TCP connections\n"
    "    --dns ADDRESS             answer queries for quorate.internal, over UDP and TCP\n"
    "    --routes FILE             more routes, one on each line, like `http :80=web`; reloaded "
    "when changed\n"
    "    --admin ADDRESS           serve /metrics, /healthz and /readyz, without a login\n"
    "    --node HOST:PORT,...      admin addresses of nodes (default: 127.0.0.1:8379)\n"
    "    --user NAME               read the services as this user, with --password-file FILE; or "
    "set QUORATE_USER and QUORATE_PASSWORD\n"
    "    --tls-ca FILE             connect with TLS, and verify nodes and backends with these CA "
    "certificates\n"
    "    --tls-cert FILE           read the services with this client certificate; needs --tls-key "
    "FILE\n"
    "    --cert FILE               certificate that clients see; needs --key FILE\n"
    "    --dir DIR                 where the last known list is saved (default: quorate-proxy)\n"
    "    --datacentre NAME         prefer instances in this datacentre\n"
    "    --trusted-proxies LIST    addresses or networks of balancers that send PROXY headers\n"
    "    --clients-max N           limit of client connections (default: 10000)\n"
    "    --stop-timeout DURATION   longest wait for clients at a stop (default: 30s)\n\n"
    "Options of a route:\n"
    "    balance=RULE              latency (default), round-robin, least, hash:client, hash:path "
    "or "
    "hash:header:NAME\n"
    "    host=NAME, prefix=PATH    HTTP: only requests for this host, or below this path\n"
    "    retry=WHICH               HTTP: safe (default), unsent or idempotent\n"
    "    failover=on|off           RESP: move a connection to another backend (default: on)\n"
    "    timeout=DURATION          longest time without progress (default: 60s for HTTP, else "
    "none)\n"
    "    tls=on|off                TLS with clients (default: on for HTTP and RESP, given --cert)\n"
    "    backend-tls=on|off        TLS with backends (default: on for the nodes of a cluster with "
    "TLS)\n"
    "    send-proxy=on|off         send backends a PROXY protocol header; nodes always get one\n\n"
    "Examples:\n"
    "  quorate proxy --resp :6380=quorate-redis --http :9000=quorate-s3\n"
    "  quorate proxy --http :80=web --http :80=api,prefix=/api,balance=least --dns :8600\n"
    "  quorate proxy --tcp :5432=pg,balance=hash:client --admin 127.0.0.1:8601\n";

struct command_line {
    struct proxy_config config;
    struct env_real_options env;
    struct http_place seeds[CLUSTER_SEEDS_MAX];
    u32 seed_count;
    const char *route_texts[PROXY_ROUTES_MAX];
    struct routes_file file;
    struct buf authorization;
};

/* ---- the command line ---- */

static int refuse(const char *flag, const char *value, const char *problem)
{
    fprintf(stderr, "quorate proxy: %s%s%.200s%s%s; see quorate proxy --help\n", flag,
            value[0] ? " " : "", value, flag[0] ? ": " : "", problem);
    return 2;
}

static bool take_seeds(struct command_line *c, const char *list)
{
    char copy[2048], room[256], *rest = copy;

    if (snprintf(copy, sizeof copy, "%s", list) >= (int)sizeof copy) return false;
    for (const char *one; (one = strsep(&rest, ","));)
        if (c->seed_count == CLUSTER_SEEDS_MAX ||
            !place_parse(who_take_from(one, room, sizeof room), &c->seeds[c->seed_count++]))
            return false;
    return true;
}

static const char *unless(bool is_valid, const char *problem) { return is_valid ? NULL : problem; }

/* NULL: the flag is taken; else why not. */
static const char *take_flag(struct command_line *c, const char *flag, const char *value)
{
    struct proxy_config *config = &c->config;
    const char **text = strcmp(flag, "--dir") == 0      ? &c->env.dir
                        : strcmp(flag, "--routes") == 0 ? &c->file.path
                        : strcmp(flag, "--cert") == 0   ? &c->env.tls.files.cert
                        : strcmp(flag, "--key") == 0    ? &c->env.tls.files.key
                                                        : NULL;
    u64 number = 0;

    if (text) return unless((*text = value)[0], "needs a value");
    for (enum route_protocol p = 0; p < ARRAY_LEN(route_flags); p++) {
        if (strcmp(flag, route_flags[p]) != 0) continue;
        if (config->route_count == PROXY_ROUTES_MAX) return "there can be at most 64 routes";
        config->routes[config->route_count].protocol = p;
        c->route_texts[config->route_count++] = value;
        return NULL;
    }
    if (strcmp(flag, "--node") == 0)
        return unless(take_seeds(c, value), "takes up to 8 admin addresses, HOST:PORT,...");
    if (strcmp(flag, "--admin") == 0)
        return unless(listen_address_parse(value, config->admin_host, &config->admin_port),
                      "takes HOST:PORT or :PORT");
    if (strcmp(flag, "--trusted-proxies") == 0)
        return unless(value[0] && ip_networks_parse(str_of(value), &c->env.trusted_proxies),
                      "takes up to 32 addresses or networks, such as 10.0.0.7,10.1.0.0/16");
    if (strcmp(flag, "--stop-timeout") == 0)
        return unless(value_duration(value, &config->stop_timeout) &&
                          config->stop_timeout <= 86400 * NANOS_SEC,
                      "takes a duration of at most a day, such as 30s");
    if (strcmp(flag, "--datacentre") == 0) {
        snprintf(config->datacentre, sizeof config->datacentre, "%s", value);
        return unless(value[0] && datacentre_is_valid(value), "takes a name of at most 63 bytes");
    }
    if (strcmp(flag, "--clients-max") != 0) return "is not an option of this command";
    bool is_number = value_number(value, 1, CLIENTS_LIMIT, &number);
    config->clients_max = (u32)number;
    return unless(is_number, "takes a number from 1 to 1000000");
}

static int take_flags(struct command_line *c, int argc, char **argv)
{
    for (int i = 1; i < argc;) {
        int taken = who_take(argv + i, argc - i);
        if (taken < 0) return 2;
        i += taken;
        if (taken) continue;

        char flag[64];
        size_t len = strcspn(argv[i], "=");
        const char *value = argv[i][len] ? argv[i] + len + 1 : i + 1 < argc ? argv[i + 1] : "";
        snprintf(flag, sizeof flag, "%.*s", (int)len, argv[i]);
        const char *problem = take_flag(c, flag, value);
        if (problem) return refuse(flag, "", problem);
        i += argv[i][len] ? 1 : 2;
    }
    return 0;
}

static int take_routes(struct command_line *c)
{
    struct proxy_config *config = &c->config;
    const struct route_defaults defaults = {c->env.tls.clients == ENV_TLS_ON,
                                            config->access.by_tls};

    c->file.config = config;
    c->file.defaults = defaults;
    config->changes_routes = c->file.path != NULL;
    c->env.tls.strangers |= config->changes_routes;
    if (!config->route_count && !c->file.path)
        return refuse("", "", "give --http, --resp, --tcp or --dns");
    for (u32 i = 0; i < config->route_count; i++) {
        struct route *r = &config->routes[i];
        const char *flag = route_flags[r->protocol];
        const char *problem = route_append(c->route_texts[i], r->protocol, defaults, config->routes,
                                           i);
        if (problem) return refuse(flag, c->route_texts[i], problem);
        c->env.tls.strangers |= r->has_backend_tls;
    }
    return 0;
}

static int read_command_line(struct command_line *c, int argc, char **argv)
{
    struct env_tls_options *tls = &c->env.tls;

    c->config.clients_max = CLIENTS_DEFAULT;
    c->config.stop_timeout = 30 * NANOS_SEC;
    c->env = (struct env_real_options){.dir = "quorate-proxy",
                                       .disk = "thread",
                                       .buffered = true,
                                       .log_level = LOG_INFO,
                                       .tls.files.proof = TLS_PROOF_IGNORED,
                                       .handles_hangup = true};
    int status = take_flags(c, argc, argv);
    if (status) return status;
    if (!tls->files.cert != !tls->files.key) return refuse("", "", "--cert and --key go together");
    if (tls->files.cert) tls->clients = ENV_TLS_ON;
    if (!c->seed_count) c->seeds[c->seed_count++] = profile_node();
    for (u32 i = 0; i < c->seed_count; i++) profile_check_target(&c->seeds[i]);
    cluster_access_from(c->seeds, c->seed_count, &c->authorization, &c->config.access, tls);
    return take_routes(c);
}

/* ---- running ---- */

/* Each client needs a descriptor, and one for its backend. */
static void raise_file_limit(struct proxy_config *config)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit)) return;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur >= 2 * config->clients_max + OTHER_FILES)
        return;
    config->clients_max = (u32)(u64_max(limit.rlim_cur, OTHER_FILES + 2) - OTHER_FILES) / 2;
    fprintf(stderr,
            "quorate proxy: the open-file limit allows only %u clients; raise it with "
            "ulimit -n\n",
            config->clients_max);
}

struct running {
    struct env *env;
    struct proxy *proxy;
    bool was_ready;
};

static bool turn(void *context)
{
    struct running *r = context;
    bool has_more = proxy_turn(r->proxy);

    if (!r->was_ready && proxy_is_ready(r->proxy)) {
        r->was_ready = true;
        env_log(r->env, LOG_INFO, "the proxy is ready");
        notify_manager("READY=1");
    }
    if (proxy_has_stopped(r->proxy) || proxy_failure(r->proxy)) env_real_stop(r->env);
    return has_more;
}

static int run(struct command_line *c)
{
    struct running r = {0};
    char problem[1024] = "";
    u64 holder;

    env_real_hold_hangup();
    raise_file_limit(&c->config);
    err e = env_real_new(&c->env, &r.env, problem, sizeof problem);
    if (!e && (e = r.env->ops->dir_lock(r.env, "lock", &holder)))
        snprintf(problem, sizeof problem, "--dir %s: %s; each proxy needs its own directory",
                 c->env.dir, err_text(e));
    if (!e) e = proxy_new(r.env, &c->config, problem, sizeof problem, &r.proxy);
    if (!e && c->file.path) {
        c->file.proxy = r.proxy;
        routes_file_follow(&c->file, r.env);
        snprintf(problem, sizeof problem, "%s", c->file.problem);
        if (problem[0]) e = ERR_MALFORMED;
    }
    if (!e) {
        env_real_run(r.env, turn, &r);
        env_real_quiesce(r.env);
    }
    const char *failure = e ? problem : proxy_failure(r.proxy);
    if (failure) fprintf(stderr, "quorate proxy: %s\n", failure);
    c->file.proxy = NULL;
    proxy_free(r.proxy);
    env_real_free(r.env);
    return failure != NULL;
}

int proxy_main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") != 0 && strcmp(argv[i], "-h") != 0) continue;
        fputs(usage, stdout);
        return 0;
    }
    struct command_line *c = mem_zalloc(sizeof *c);
    int status = read_command_line(c, argc, argv);
    if (!status) status = run(c);
    buf_done(&c->authorization);
    mem_free(c);
    return status;
}
