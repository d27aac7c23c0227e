/* `quorate start`: one node on the real env, until it is asked to stop or must. */
#include "cli/client/tool_env.h"
#include "cli/common/commands.h"

#include "base/assert.h"
#include "cli/start/listener_settings.h"
#include "cli/start/memory_watch.h"
#include "cli/start/again.h"
#include "cli/start/audit_file.h"
#include "cli/start/jwt_settings.h"
#include "cli/common/master_key.h"
#include "cli/start/mounts.h"
#include "cli/start/node_settings.h"
#include "cli/common/notify.h"
#include "cli/common/ports.h"
#include "cli/start/processors.h"
#include "cli/start/recorded_sizes.h"
#include "cli/start/scratch.h"
#include "cli/common/store_copy.h"
#include "cli/start/tls_settings.h"
#include "cli/common/values.h"
#include "runtime/env/code_lock.h"
#include "runtime/env/env_real.h"
#include "runtime/env/injector.h"
#include "runtime/reactor/reactors.h"
#include "feature/features.h"
#include "server/node/audit_data.h"
#include "server/node/purge_upgrade.h"
#include "server/self/address.h"
#include "wire/remedy/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    /* What the node has for itself: 256 for RocksDB, 1,024 for deleted files of it that go piece by piece, the log's 72, 4 for each other
     * node, the admin door's and refused clients' 128. With the least the pieces are fewer. */
    FILES_BESIDE_CLIENTS = 1800,
    FILES_BESIDE_LEAST = 768,
    BLOCK_CACHE_PERCENT = 10,   /* of --memory */
    STORE_PATH_MAX = 1024,
    REACTOR_MEMORY_MB = 512,    /* of --memory, for each that nobody asked for */
    SPACE_LOOK_MS = 1000,
    SPACE_LOOKS_TOLD = 60, /* one in so many that found a full disk */
};

struct running {
    struct memory_watch memory;
    struct env *env;
    struct reactors *reactors; /* beside the first; NULL: none */
    struct injector *injector; /* NULL: without --allow-chaos */
    const struct settings *settings;
    struct node *node;
    const char *store; /* its directory */
    struct jwt_reload token_keys;
    struct scratch_services scratch;
    int argc;
    char **argv;
};

static void print_help(void)
{
    printf("Usage: quorate start [FLAGS]\n\n"
           "Run one node. With an empty directory and no --peers, the node founds a durable one-node\n"
           "cluster that needs no configuration. With --peers, the node is one of a fixed set of founding\n"
           "members and never founds a cluster alone. SIGTERM and SIGINT stop the node cleanly.\n"
           "SIGHUP reopens the log files and reloads certificates and token keys.\n");
    settings_print_help(FOR_START, stdout);
    printf("\nExamples:\n"
           "  quorate start\n"
           "  quorate start --dir /var/lib/quorate --memory 2GB --host 0.0.0.0\n"
           "  quorate start --node 1 --peers 1=10.0.0.1:7379,2=10.0.0.2:7379,3=10.0.0.3:7379\n"
           "  quorate start --config /etc/quorate.yaml\n");
}

/* The demo's nodes end with it, however it ends. */
static bool parent_watched(const struct settings *s)
{
    if (!settings_is_set(s, SET_DIE_WITH_PARENT)) return true;
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* what was acknowledged is durable */
    return getppid() == (pid_t)settings_number(s, SET_DIE_WITH_PARENT); /* it may be dead already */
}

/* Raise the open-file limit to what the clients need; lower the clients if nobody asked for so
 * many. */
static bool file_limit_raise(const struct settings *s, struct node_config *c, char *problem,
                             size_t size)
{
    struct rlimit limit;
    rlim_t need = (rlim_t)c->clients_max + FILES_BESIDE_LEAST, all = (rlim_t)c->clients_max + FILES_BESIDE_CLIENTS;
    char name[128];

    if (getrlimit(RLIMIT_NOFILE, &limit)) return true;
    if (limit.rlim_cur >= all) return true;
    struct rlimit wanted = {all, limit.rlim_max > all ? limit.rlim_max : all};
    if (setrlimit(RLIMIT_NOFILE, &wanted) == 0) return true;
    limit.rlim_cur = limit.rlim_max; /* not root: as far as we may */
    setrlimit(RLIMIT_NOFILE, &limit);
    if (limit.rlim_cur >= need) return true;
    u32 possible = limit.rlim_cur > FILES_BESIDE_LEAST
                       ? (u32)(limit.rlim_cur - FILES_BESIDE_LEAST)
                       : 0;
    if (settings_is_set(s, SET_CLIENTS_MAX) || possible == 0) {
        settings_spell(s, SET_CLIENTS_MAX, name, sizeof name);
        snprintf(problem, size,
                 REMEDY_FILE_LIMIT,
                 (unsigned long)limit.rlim_cur, name, c->clients_max, (unsigned long)need,
                 (unsigned long)need, possible ? " or ask for fewer clients" : "");
        return false;
    }
    fprintf(stderr,
            "quorate: the open-file limit is %lu, so at most %u clients (not %u) are served; raise "
            "it with ulimit -n %lu\n",
            (unsigned long)limit.rlim_cur, possible, c->clients_max, (unsigned long)need);
    c->clients_max = possible;
    return true;
}

struct store_place {
    const char *dir;
    char path[STORE_PATH_MAX];
    size_t memory_bytes;
    u32 clients_max;
};

/* A quarter of what is beside the clients, half of it for those that are being cut. */
static u32 deleted_files_max(u32 clients_max)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur > (rlim_t)clients_max + FILES_BESIDE_CLIENTS) return 0;
    return (u32)(limit.rlim_cur - u64_min(limit.rlim_cur, clients_max)) / 8 + 1;
}

static err open_kvs(void *context, const struct keys *keys, struct kvs **out, char *problem, size_t problem_size)
{
    const struct store_place *place = context;
    struct statvfs disk;
    const struct kvs_rocks_options options = {
        .block_cache_bytes = place->memory_bytes / 100 * BLOCK_CACHE_PERCENT,
        .threads = 1,
        .disk_bytes = statvfs(place->dir, &disk) ? 0 : (u64)disk.f_blocks * disk.f_frsize,
        .deleted_files_max = deleted_files_max(place->clients_max),
        .keys = keys,
    };

    return kvs_rocks_open(place->path, &options, out, problem, problem_size);
}

/* node_new says that an address is in use; say here which, whose, and what to do. */
static void explain_ports(const struct node_config *c)
{
    struct node_port ports[NODE_PORTS_MAX];
    char holder[128];

    for (u32 i = 0, count = node_ports(c, ports); i < count; i++) {
        if (port_is_free(ports[i].host, ports[i].port)) continue;
        port_holder(ports[i].port, holder, sizeof holder);
        fprintf(stderr, REMEDY_PORT_IN_USE, ports[i].port, holder, ports[i].flag);
    }
}

static void warn_of_mount(struct env *env, const char *dir)
{
    if (mounted_with("/proc/self/mounts", dir, "discard"))
        env_log(env, LOG_WARN,
                "%s is on a file system mounted with discard: writes stall while the disk trims deleted files; mount it with nodiscard, "
                "and run fstrim periodically",
                dir);
}

/* Only where it is not what was just printed. */
static void print_announced(const struct node_config *c)
{
    struct node_member me = {0};
    struct doors d;
    char here[DOOR_TEXT_MAX];

    for (u32 i = 0; i < c->member_count; i++)
        if (c->members[i].id == c->self) me = c->members[i];
    doors_of(c, &me, &d);
    const char *redis = d.listener[LISTENER_REDIS];
    if (str_equal(address_print(here, sizeof here, c->host, c->redis_port), str_of(redis))) return;
    printf("  advertised as %s to clients%s\n", redis, c->announce_is_guess ? "; --announce names another address" : "");
}

struct address_text {
    char text[DOOR_TEXT_MAX];
};

static struct address_text address_of(const char *host, u16 port)
{
    struct address_text out;

    (void)address_print(out.text, sizeof out.text, host, port);
    return out;
}

static void print_banner(const struct running *r, const struct node_config *c, const char *dir,
                         bool buffered, bool secure)
{
    struct node_view view;
    char id[33];

    if (node_is_joining(r->node)) {
        printf("quorate %s, joining through %s\n", QUORATE_VERSION,
               address_of(c->seeds[0].host, c->seeds[0].peer_port).text);
        fflush(stdout);
        return;
    }
    node_view(r->node, &view);
    value_print_cluster_id(view.cluster_id, id);
    printf("quorate %s, node %u of %u\n"
           "  cluster  %s\n"
           "  redis    %s\n"
           "  peers    %s\n"
           "  admin    %s://%s\n"
           "  data     %s (%s, %s)\n",
           QUORATE_VERSION, view.self, view.member_count, id,
           address_of(c->host, c->redis_port).text, address_of(c->host, c->peer_port).text,
           secure ? "https" : "http", address_of(c->host, c->admin_port).text, dir,
           r->env->disk_how, buffered || r->env->direct_refused ? "buffered" : "O_DIRECT");
    for (const struct node_etcd_listener *l = c->etcd; l < c->etcd + c->etcd_count; l++)
        printf("  etcd     %s (keyspace %s)\n", address_of(l->host, l->port).text, l->keyspace);
    if (c->kafka_port) printf("  kafka    %s\n", address_of(c->kafka_host, c->kafka_port).text);
    for (const struct node_kafka_listener *l = c->kafka_named;
         l < c->kafka_named + c->kafka_named_count; l++)
        printf("  kafka    %s (listener %s, %s)\n", address_of(l->host, l->port).text, l->name,
               l->requires_tls ? "requires TLS" : "accepts plaintext");
    if (c->s3_port) printf("  s3       %s\n", address_of(c->s3_host, c->s3_port).text);
    print_announced(&node_self(r->node)->config);
    fflush(stdout);
}

/* Its doors are open. Whether it has a quorum is another question (/readyz): a service manager that
 * starts the members of a new cluster one after another must not wait for the last at the first. */
static void notify_started(const struct node_config *c)
{
    char text[NODE_HOST_MAX + 64];

    snprintf(text, sizeof text, "READY=1\nSTATUS=quorate %s, redis %s", QUORATE_VERSION,
             address_of(c->host, c->redis_port).text);
    notify_manager(text);
}

static bool turn(void *context)
{
    struct running *r = context;
    bool more = node_turn(r->node);

    memory_watch_turn(&r->memory, r->env, r->node);
    if (node_failure(r->node) || node_stopped(r->node) || node_begins_again(r->node)) env_real_stop(r->env);
    return more;
}

/* Returns only if it cannot be done, and has said why. */
static void become_new(const struct running *r, u64 most)
{
    const char *why;

    env_real_flush_log(r->env);
    again_start(r->argc, r->argv, most, &why);
    env_log(r->env, LOG_ERROR, "the node will not restart automatically: %s", why);
}

/* A pipe cannot be read a second time, and some operators remove a key file after the start. */
static bool can_read_again(const struct settings *s, char *problem, size_t size)
{
    for (enum setting_id id = 0; id < SETTING_COUNT; id++) {
        const char *value = settings_table[id].value, *path = settings_text(s, id);
        struct stat file;
        if (!path || !value || strcmp(value, "FILE") != 0) continue;
        if (id == SET_LOG_FILE || id == SET_AUDIT_FILE) continue;
        if (stat(path, &file) == 0 && S_ISREG(file.st_mode) && access(path, R_OK) == 0) continue;
        snprintf(problem, size, "--%s %s is not a readable regular file", settings_table[id].name, path);
        return false;
    }
    return true;
}

/* The node goes on if it would not come back from the crash. */
static void crash_until(const struct running *r, nanos until)
{
    char problem[512] = "the environment cannot be changed";
    bool can_start = can_read_again(r->settings, problem, sizeof problem);

    if (can_start) {
        struct settings now;
        can_start = settings_read(&now, FOR_START, r->argc, r->argv, problem, sizeof problem) == SETTINGS_READ &&
                    can_read_again(&now, problem, sizeof problem);
        settings_done(&now);
    }
    if (can_start && again_postpone(until))
        become_new(r, AGAIN_ALWAYS);
    else
        env_log(r->env, LOG_WARN, "chaos crash skipped, because the node could not start again: %s", problem);
}

static bool turn_with_faults(void *context)
{
    struct running *r = context;
    bool more = turn(r);

    if (node_is_stopping(r->node)) injector_end(r->injector); /* a crash would undo the stop */
    nanos down_until = injector_after_turn(r->injector);
    if (down_until) crash_until(r, down_until);
    return more;
}

/* Where a start mends what the node met, this is one; else it returns. */
static void start_again(const struct running *r, bool wants_space)
{
    if (!r->env || (!wants_space && !kvs_rocks_is_damaged(r->store))) return;
    env_log(r->env, LOG_ERROR, "%s", wants_space ? "the node restarts, and resumes when there is disk space"
                                                 : "the store is damaged: the node restarts to repair it");
    become_new(r, wants_space ? AGAIN_ALWAYS : AGAIN_MAX);
}

static int run(struct running *r)
{
    env_real_run_watched(r->env, r->injector ? turn_with_faults : turn, r);
    const char *failure = node_failure(r->node);
    if (!failure && node_begins_again(r->node)) {
        become_new(r, AGAIN_MAX);
        env_real_flush_log(r->env);
        _exit(1);
    }
    if (failure) { /* the disk may hang: do not wait for it */
        env_log(r->env, LOG_ERROR, "the node stops reason=\"%s\"", failure);
        start_again(r, node_wants_space(r->node));
        env_real_flush_log(r->env);
        _exit(1);
    }
    notify_manager("STOPPING=1");
    env_real_quiesce(r->env);
    return 0;
}

static void close_env(struct running *r)
{
    reactors_free(r->reactors);
    injector_free(r->injector);
    env_real_free(r->env);
    r->reactors = NULL;
    r->injector = NULL;
    r->env = NULL;
}

static u32 reactors_wanted(const struct settings *s)
{
    if (settings_is_set(s, SET_REACTORS)) return (u32)settings_number(s, SET_REACTORS);
    u64 most = u64_min(settings_bytes(s, SET_MEMORY) / (REACTOR_MEMORY_MB * MIB), REACTORS_MAX);
    return (u32)u64_max(u64_min(processors_allowed(), most), 1);
}

static err open_once(struct running *r, const struct settings *s, const struct env_real_options *options,
                     struct node_config *config, char *problem, size_t size)
{
    err e = env_real_new(options, &r->env, problem, size);
    if (e) return e;
    jwt_settings_reload(s, config, r->env, &r->token_keys);
    if (settings_switch(s, SET_ALLOW_CHAOS))
        r->injector = injector_new(r->env, BIT(NODE_PEER_DIALLED) | BIT(NODE_PEER_ACCEPTED));
    config->injector = r->injector;
    r->reactors = reactors_start(r->env, reactors_wanted(s), (u32)settings_number(s, SET_RESTLESS));
    if (!settings_switch(s, SET_SPREAD_GROUPS)) reactors_keep_guests(r->reactors);
    bool is_scratch = settings_switch(s, SET_SCRATCH);
    e = node_new(r->env, config, is_scratch ? scratch_services_init(&r->scratch) : features_register(), problem, size, &r->node);
    const char *audited = settings_text(s, SET_AUDIT_DATA);
    if (!e) node_audit_data(r->node, audited ? audited : "");
    if (!e) node_pause_sweep(r->node, is_scratch);
    /* No earlier release records the sizes. */
    if (!e && (recorded_sizes_read(r->env, &(struct node_config){0}) || purge_upgrade_store(r->node)))
        recorded_sizes_write(r->env, config);
    if (!e) store_copy_remove(options->dir); /* an interrupted plan's copy would keep deleted rows */
    if (e) reactors_stop(r->reactors);
    return e;
}

/* A full disk is waited for, as whoever makes space there should not have to start the node as well. */
static err open_node(struct running *r, const struct settings *s, const struct env_real_options *options,
                     struct node_config *config, char *problem, size_t size)
{
    for (u64 looks = 0;; looks++) {
        problem[0] = 0;
        err e = open_once(r, s, options, config, problem, size);
        if (e != ERR_NO_SPACE) return e;
        if (looks % SPACE_LOOKS_TOLD == 0)
            fprintf(stderr, "quorate start: %s; the node resumes automatically when there is space\n", problem[0] ? problem : err_text(e));
        close_env(r);
        notify_manager("STATUS=the disk is full; the node resumes automatically when there is space");
        tool_sleep_ms(NULL, SPACE_LOOK_MS);
    }
}

static int start(const struct settings *s, int argc, char **argv)
{
    const char *dir = node_dir(s);
    struct env_real_options options = {
        .dir = dir, .disk = settings_text(s, SET_IO), .buffered = !settings_switch(s, SET_DIRECT)};
    struct node_config config;
    struct running r = {.settings = s, .argc = argc, .argv = argv};
    struct buf told = {0};
    char problem[1024] = "";
    int status = 1;

    heap_begin(&r.memory.heap);
    bool is_code_locked = code_lock();
    bool ok = env_log_level_parse(settings_text(s, SET_LOG_LEVEL), &options.log_level);
    assert(ok); /* a choice of the table */
    options.handles_hangup = options.has_log_thread = true;
    options.log_json = strcmp(settings_text(s, SET_LOG_FORMAT), "json") == 0;
    options.log_path = settings_text(s, SET_LOG_FILE);
    if (node_dir_holds(s, options.log_path) || node_dir_holds(s, settings_text(s, SET_AUDIT_FILE)))
        (void)env_real_make_dir(dir); /* the open of the file reports a failure */
    if (options.log_path && (options.log_fd = open(options.log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640)) < 0) {
        fprintf(stderr, "quorate start: --log-file %s cannot be written: %s\n", options.log_path, strerror(errno));
        return 2;
    }
    if (!node_config_from(s, &config, problem, sizeof problem) ||
        !tls_options_from(s, &options.tls, problem, sizeof problem) ||
        !trusted_proxies_from(s, &options.trusted_proxies, problem, sizeof problem) ||
        !audit_file_open(s, &options, &config, problem, sizeof problem) ||
        !file_limit_raise(s, &config, problem, sizeof problem)) {
        fprintf(stderr, "quorate start: %s\n", problem);
        return 2;
    }
    struct store_place place = {.dir = dir, .memory_bytes = config.memory_bytes, .clients_max = config.clients_max};
    if (config.is_memory_strict) heap_keep_tight(&r.memory.heap);
    heap_limit_arenas(config.memory_bytes);
    snprintf(place.path, sizeof place.path, "%s/store", dir);
    r.store = place.path;
    struct master_key master = {.file = settings_text(s, SET_MASTER_KEY_FILE), .command = settings_text(s, SET_MASTER_KEY_COMMAND)};
    options.tls.strangers = config.traces.by_tls || config.saga_http[0] || config.origin_http[0] || config.link_to[0] ||
                            settings_text(s, SET_OIDC_ISSUER);
    options.tls.link_ca = settings_text(s, SET_LINK_CA);
    if (master.file || master.command) {
        keep_memory_off_disk();
        config.read_master = master_key_read;
    }
    config.master_context = &master;
    config.open_kvs = open_kvs;
    config.open_kvs_context = &place;
    settings_put_json(s, FOR_START, &told);
    config.settings = buf_str(&told);

    master.is_starting = true;
    err e = open_node(&r, s, &options, &config, problem, sizeof problem);
    master.is_starting = false;
    if (e) {
        fprintf(stderr, "quorate start: %s\n", problem[0] ? problem : err_text(e));
        if (e == ERR_ADDRESS_IN_USE) explain_ports(&config);
        if (e == ERR_CORRUPT || e == ERR_IO) start_again(&r, false); /* its log was carried out on what cannot be read */
    } else {
        print_banner(&r, &config, dir, options.buffered, options.tls.admins == ENV_TLS_ON);
        warn_of_mount(r.env, dir);
        if (!is_code_locked)
            env_log(r.env, LOG_INFO, "the code is not locked in memory, so memory pressure can stall the node; allow that with ulimit -l 65536");
        notify_started(&config);
        status = run(&r);
        reactors_stop(r.reactors);
        node_free(r.node);
    }
    close_env(&r);
    buf_done(&told);
    return status;
}

int start_main(int argc, char **argv)
{
    struct settings s;
    char problem[512];
    int status = 2;

    env_real_hold_hangup();
    prctl(PR_SET_NAME, "quorate"); /* the demo runs us as /proc/self/exe */
    again_wait();
    switch (settings_read(&s, FOR_START, argc, argv, problem, sizeof problem)) {
    case SETTINGS_HELP:
        print_help();
        status = 0;
        break;
    case SETTINGS_REFUSED: fprintf(stderr, "quorate start: %s\n", problem); break;
    case SETTINGS_READ:
        settings_print_misspelt(environ, stderr);
        if (s.doubt[0]) fprintf(stderr, "quorate start: warning: %s\n", s.doubt);
        if (parent_watched(&s)) status = start(&s, argc, argv);
        break;
    }
    settings_done(&s);
    return status;
}
