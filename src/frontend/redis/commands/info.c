/* INFO: sections are rows, each a writer. Keys have Redis's names where what they say is true here;
 * what has no meaning here is left out. */
#include "base/hex.h"
#include "model/kv/origin.h"
#include "model/kv/redis/machine.h"
#include "model/kv/subject.h"
#include "replica/part/part.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/commands/cache_view.h"
#include "frontend/redis/commands/memory_view.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/commands/info_newer.h"

#include <stdio.h>

struct info {
    const struct redis_door *door;
    struct keyspace_routes *keyspace; /* of the connection that asks */
    struct node_view view;
    const struct node_peer_view *self; /* in view; NULL before the node knows itself */
    nanos now;
    struct buf *out;
};

/* 1536 as 1.50K, as Redis rounds. */
void redis_put_human(struct buf *out, const char *key, u64 bytes)
{
    static const char units[] = "BKMGTP";
    double value = (double)bytes;
    size_t unit = 0;

    while (value >= 1024 && unit + 2 < sizeof units) {
        value /= 1024;
        unit++;
    }
    if (unit == 0)
        buf_printf(out, "%s:%lluB\r\n", key, (unsigned long long)bytes);
    else
        buf_printf(out, "%s:%.2f%c\r\n", key, value, units[unit]);
}

static void put_number(struct buf *out, const char *key, u64 value)
{
    buf_printf(out, "%s:%llu\r\n", key, (unsigned long long)value);
}

static void put_text(struct buf *out, const char *key, const char *value)
{
    buf_printf(out, "%s:%s\r\n", key, value);
}

/* 40 hex digits that are new at every start, as Redis's are. */
static void put_run_id(const struct info *i, const char *key)
{
    buf_printf(i->out, "%s:", key);
    hex_append(i->out, i->view.cluster_id, sizeof i->view.cluster_id);
    buf_printf(i->out, "%02x%06x\r\n", i->view.self & 0xff, i->view.boot & 0xffffff);
}

static void info_server(const struct info *i)
{
    u64 up = (i->now - i->view.started_at) / NANOS_SEC;

    put_text(i->out, "redis_version", i->door->config->redis_version);
    put_text(i->out, "redis_mode", "standalone");
    put_text(i->out, "os", "Linux");
    put_number(i->out, "arch_bits", 64);
    put_number(i->out, "process_id", i->door->config->pid);
    put_run_id(i, "run_id");
    put_number(i->out, "tcp_port", redis_door_port(i->door));
    put_number(i->out, "server_time_usec", node_time_us(i->door->node));
    put_number(i->out, "uptime_in_seconds", up);
    put_number(i->out, "uptime_in_days", up / 86400);
    put_number(i->out, "hz", 10);
    put_number(i->out, "configured_hz", 10);
    put_text(i->out, "executable", "quorate");
    put_text(i->out, "config_file", "");
}

/* A BLPOP that is only looking for elements yet is not: who waits for this number to say CLIENT
 * UNBLOCK must find it blocked. */
static bool is_blocked(const struct client *c)
{
    const struct slot *s = c->queue.barrier;

    if (!list_is_empty((struct list *)(void *)&c->paused)) return true;
    return s && (!s->block || redis_client_is_blocked(c));
}

static void info_clients(const struct info *i)
{
    size_t input = 0, output = 0;
    u32 blocked = 0;

    LIST_EACH(at, (struct list *)(void *)&i->door->frontend.connections)
    {
        const struct client *c = CONTAINER_OF(at, struct client, admission.link);
        blocked += is_blocked(c);
        input = size_max(input, c->stream.in.len);
        output = size_max(output, c->stream.out.len + c->stream.unsent);
    }
    put_number(i->out, "connected_clients", i->door->frontend.count);
    put_number(i->out, "maxclients", i->door->admission->count_max);
    put_number(i->out, "client_recent_max_input_buffer", input);
    put_number(i->out, "client_recent_max_output_buffer", output);
    put_number(i->out, "blocked_clients", blocked);
    put_number(i->out, "tracking_clients", i->door->tracking.client_count);
    redis_put_newer_clients(i->door, i->out);
}

/* Of the keyspace's partition with that index. NULL: this node has no replica of it. */
static const struct machine *machine_here(const struct redis_door *d, struct keyspace_routes *k,
                                          u32 index)
{
    u64 part;
    struct partition *h = routes_at(d->routes, k, index, &part);
    parts_hold(node_parts(d->node), h);
    const struct machine *m = h && h->part ? part_machine(h->part) : NULL;

    return m && kv_machine_kv(m) ? m : NULL;
}

/* Each partition has what was loaded, and the scripts that were sent to it. */
static void put_scripts(const struct info *i)
{
    struct kv_script_counts most = {0};

    for (u32 at = 0; at < routes_count(i->door->routes, i->keyspace); at++) {
        const struct machine *m = machine_here(i->door, i->keyspace, at);
        if (!m) continue;
        struct kv_script_counts n = kv_count_scripts(m);
        most.scripts = u64_max(most.scripts, n.scripts);
        most.libraries = u64_max(most.libraries, n.libraries);
        most.functions = u64_max(most.functions, n.functions);
    }
    put_number(i->out, "number_of_cached_scripts", most.scripts);
    put_number(i->out, "number_of_functions", most.functions);
    put_number(i->out, "number_of_libraries", most.libraries);
}

static void put_ratio(struct buf *out, const char *key, u64 part, u64 whole)
{
    buf_printf(out, "%s:%.2f\r\n", key, whole ? (double)part / (double)whole : 1);
}

/* With the number as people read it behind it. */
static void put_bytes(struct buf *out, const char *key, u64 bytes)
{
    char human[48];

    snprintf(human, sizeof human, "%s_human", key);
    put_number(out, key, bytes);
    redis_put_human(out, human, bytes);
}

static void put_process(struct buf *out, const struct heap_use *p)
{
    u64 active = p->allocated + p->free;

    put_number(out, "allocator_allocated", p->allocated);
    put_number(out, "allocator_active", active);
    put_number(out, "allocator_resident", p->resident);
    put_bytes(out, "total_system_memory", p->machine);
    put_ratio(out, "allocator_frag_ratio", active, p->allocated);
    put_number(out, "allocator_frag_bytes", p->free);
    put_ratio(out, "mem_fragmentation_ratio", p->resident, p->allocated);
    put_number(out, "mem_fragmentation_bytes", p->resident - u64_min(p->allocated, p->resident));
}

static void info_memory(const struct info *i)
{
    struct memory_view v;

    redis_memory_view(i->door, &v);
    u64 used = redis_keyspace_used(i->door, i->keyspace), peak = u64_max(v.peak, used);
    put_bytes(i->out, "used_memory", used);
    put_bytes(i->out, "used_memory_rss", v.process.resident);
    put_bytes(i->out, "used_memory_peak", peak);
    buf_printf(i->out, "used_memory_peak_perc:%.2f%%\r\n",
               peak ? 100 * (double)used / (double)peak : 0);
    put_number(i->out, "used_memory_dataset", used);
    put_text(i->out, "mem_allocator", "libc");
    redis_put_cache_memory(i->door, i->keyspace, i->out);
    put_bytes(i->out, "node_memory", v.used);
    put_bytes(i->out, "memory_budget", v.budget);
    put_process(i->out, &v.process);
    put_number(i->out, "mem_clients_normal", v.clients);
    put_scripts(i);
}

/* When this node last wrote its log, in seconds since 1970. */
static u64 last_save_time(const struct redis_door *d)
{
    nanos wrote_at, now = env_mono(d->env);

    node_log_write(d->node, &wrote_at);
    if (!wrote_at) return 0;
    return node_time_us(d->node) / 1000000 - (now - u64_min(wrote_at, now)) / NANOS_SEC;
}

void door_lastsave(struct call *call) { resp_integer(&call->w, (i64)last_save_time(call->door)); }

/* The log's write is the save: what was answered is in it. */
static void info_persistence(const struct info *i)
{
    nanos wrote_at, took = node_log_write(i->door->node, &wrote_at);

    put_number(i->out, "loading", 0);
    put_number(i->out, "async_loading", 0);
    put_number(i->out, "rdb_changes_since_last_save", 0);
    put_number(i->out, "rdb_bgsave_in_progress", 0);
    put_number(i->out, "rdb_last_save_time", last_save_time(i->door));
    put_text(i->out, "rdb_last_bgsave_status", "ok");
    put_number(i->out, "rdb_last_bgsave_time_sec", took / NANOS_SEC);
    put_number(i->out, "aof_enabled", 1);
    put_number(i->out, "aof_rewrite_in_progress", node_is_checkpointing(i->door->node));
    put_number(i->out, "aof_rewrite_scheduled", 0);
    put_text(i->out, "aof_last_bgrewrite_status", "ok");
    put_text(i->out, "aof_last_write_status", "ok");
    put_number(i->out, "aof_current_size", node_log_bytes(i->door->node));
}

static void put_kbps(struct buf *out, const char *key, u64 bytes_per_second)
{
    buf_printf(out, "%s:%.2f\r\n", key, (double)bytes_per_second / 1024);
}

static void info_stats(const struct info *i)
{
    const struct redis_stats *s = &i->door->stats;
    struct redis_rate rate = redis_stats_rate(s, i->now);

    put_number(i->out, "total_connections_received", s->accepted);
    put_number(i->out, "total_commands_processed", s->commands);
    put_number(i->out, "instantaneous_ops_per_sec", rate.commands);
    put_number(i->out, "total_net_input_bytes", s->bytes_in);
    put_number(i->out, "total_net_output_bytes", s->bytes_out);
    put_kbps(i->out, "instantaneous_input_kbps", rate.bytes_in);
    put_kbps(i->out, "instantaneous_output_kbps", rate.bytes_out);
    put_number(i->out, "rejected_connections", s->rejected);
    redis_put_cache_stats(i->door, i->keyspace, i->out);
    put_number(i->out, "keyspace_hits", s->lookup_hits);
    put_number(i->out, "keyspace_misses", s->lookup_misses);
    put_number(i->out, "tracking_total_keys", i->door->tracking.copies.count);
    put_number(i->out, "tracking_total_items", i->door->tracking.items);
    put_number(i->out, "tracking_total_prefixes", i->door->tracking.prefix_count);
    put_number(i->out, "pubsub_channels", i->door->subscriptions.counts[CHANNEL_PLAIN]);
    put_number(i->out, "pubsub_patterns", i->door->subscriptions.counts[CHANNEL_PATTERN]);
    put_number(i->out, "pubsubshard_channels", i->door->subscriptions.counts[CHANNEL_SHARD]);
    put_number(i->out, "total_error_replies", s->errors);
    put_number(i->out, "protocol_errors", s->protocol_errors);
    put_number(i->out, "client_output_buffer_limit_disconnections",
               s->output_dropped + s->pushes_dropped);
    redis_put_newer_stats(i->door, i->out);
}

static void info_replication(const struct info *i)
{
    put_text(i->out, "role", "master");
    put_number(i->out, "connected_slaves", 0);
    put_text(i->out, "master_failover_state", "no-failover");
    put_run_id(i, "master_replid");
    put_text(i->out, "master_replid2", "0000000000000000000000000000000000000000");
    put_number(i->out, "master_repl_offset", i->self ? i->self->applied : 0);
    put_text(i->out, "second_repl_offset", "-1");
    put_number(i->out, "repl_backlog_active", 0);
}

static void info_cpu(const struct info *i)
{
    struct env *env = i->door->env;
    u64 user = 0, system = 0;

    if (env->ops->cpu_us) env->ops->cpu_us(env, &user, &system);
    buf_printf(i->out, "used_cpu_sys:%llu.%06llu\r\n", (unsigned long long)(system / 1000000),
               (unsigned long long)(system % 1000000));
    buf_printf(i->out, "used_cpu_user:%llu.%06llu\r\n", (unsigned long long)(user / 1000000),
               (unsigned long long)(user % 1000000));
}

static void info_modules(const struct info *i) { (void)i; }

static void info_commandstats(const struct info *i)
{
    const struct redis_command *cmd;

    for (u32 at = 0; (cmd = redis_call_at(at)); at++) {
        const struct call_count *n = &i->door->calls.counts[at];
        if (!n->calls && !n->rejected) continue;
        buf_printf(i->out,
                   "cmdstat_%s:calls=%llu,usec=%llu,usec_per_call=%.2f,rejected_calls=%llu,failed_"
                   "calls=%llu\r\n",
                   cmd->name, (unsigned long long)n->calls, (unsigned long long)n->us,
                   n->calls ? (double)n->us / (double)n->calls : 0, (unsigned long long)n->rejected,
                   (unsigned long long)n->failed);
    }
}

static void info_latencystats(const struct info *i)
{
    const struct calls *c = &i->door->calls;
    const struct redis_command *cmd;

    for (u32 at = 0; (cmd = redis_call_at(at)); at++) {
        if (!c->counts[at].took) continue;
        buf_printf(i->out, "latency_percentiles_usec_%s:", cmd->name);
        redis_percentiles_put(&c->percentiles, c->counts[at].took, i->out);
        buf_append_text(i->out, "\r\n");
    }
}

static void info_errorstats(const struct info *i)
{
    for (u32 n = 0; n < i->door->stats.error_name_count; n++)
        buf_printf(i->out, "errorstat_%s:count=%llu\r\n", i->door->stats.error_names[n].name,
                   (unsigned long long)i->door->stats.error_names[n].count);
}

static void info_cluster(const struct info *i)
{
    put_number(i->out, "cluster_enabled", routes_map(i->door->routes) != NULL);
}

struct kv_db_stats redis_keys_here(const struct redis_door *d, struct keyspace_routes *k, u8 db)
{
    struct kv_db_stats sum = {0};

    for (u32 at = 0; at < routes_count(d->routes, k); at++) {
        struct kv_db_stats s = {0};
        const struct machine *m = machine_here(d, k, at);
        if (m) kv_db_stats(kv_machine_kv(m), db, &s);
        sum.keys += s.keys;
        sum.expires += s.expires;
    }
    return sum;
}

static void info_keyspace(const struct info *i)
{
    u8 count = i->keyspace->has_origin     ? ORIGIN_DB_ENTRIES
               : i->keyspace->has_subjects ? SUBJECT_DB
                                           : KV_DATABASES;

    for (u8 db = 0; db < count; db++) {
        struct kv_db_stats s = redis_keys_here(i->door, i->keyspace, db);
        if (s.keys)
            buf_printf(i->out, "db%u:keys=%llu,expires=%llu,avg_ttl=0\r\n", db,
                       (unsigned long long)s.keys, (unsigned long long)s.expires);
    }
}

static void info_quorate(const struct info *i)
{
    static const char *const roles[RAFT_ROLES] = {
        [RAFT_FOLLOWER] = "follower",
        [RAFT_PRECANDIDATE] = "candidate",
        [RAFT_CANDIDATE] = "candidate",
        [RAFT_LEADER] = "leader",
    };

    buf_append_text(i->out, "cluster_id:");
    hex_append(i->out, i->view.cluster_id, sizeof i->view.cluster_id);
    buf_append_text(i->out, "\r\n");
    put_number(i->out, "node", i->view.self);
    put_number(i->out, "boot", i->view.boot);
    put_number(i->out, "members", i->view.member_count);
    put_number(i->out, "leader", i->view.leader);
    put_number(i->out, "serving", i->view.serving);
    if (!i->self) return;
    put_text(i->out, "raft_role", i->self->role < RAFT_ROLES ? roles[i->self->role] : "unknown");
    put_number(i->out, "term", i->self->term);
    put_number(i->out, "commit", i->self->commit);
    put_number(i->out, "applied", i->self->applied);
}

static const struct {
    const char *name, *title;
    bool by_default;
    void (*write)(const struct info *i);
} sections[] = {
    {"server", "Server", true, info_server},
    {"clients", "Clients", true, info_clients},
    {"memory", "Memory", true, info_memory},
    {"persistence", "Persistence", true, info_persistence},
    {"stats", "Stats", true, info_stats},
    {"replication", "Replication", true, info_replication},
    {"cpu", "CPU", true, info_cpu},
    {"modules", "Modules", true, info_modules},
    {"commandstats", "Commandstats", false, info_commandstats},
    {"errorstats", "Errorstats", true, info_errorstats},
    {"latencystats", "Latencystats", false, info_latencystats},
    {"cluster", "Cluster", true, info_cluster},
    {"keyspace", "Keyspace", true, info_keyspace},
    {"quorate", "Quorate", true, info_quorate},
};

static bool is_wanted(const struct call *call, size_t section)
{
    if (call->argc == 1) return sections[section].by_default;
    for (u32 a = 1; a < call->argc && redis_long_call_step(call); a++) {
        str arg = call->argv[a];
        if (str_is_word(arg, sections[section].name)) return true;
        if (str_is_word(arg, "all") || str_is_word(arg, "everything")) return true;
        if (str_is_word(arg, "default") && sections[section].by_default) return true;
    }
    return false;
}

void door_info(struct call *call)
{
    struct buf text;
    struct info i = {.door = call->door,
                     .keyspace = call->client->keyspace,
                     .now = call->door->self->now,
                     .out = &text};
    bool first = true, wanted[ARRAY_LEN(sections)];

    if (redis_long_call_defers(call, call->argc)) return;
    for (size_t s = 0; s < ARRAY_LEN(sections); s++) wanted[s] = is_wanted(call, s);
    buf_init(&text, 0);
    node_view(call->door->node, &i.view);
    for (u32 m = 0; m < i.view.member_count; m++)
        if (i.view.members[m].id == i.view.self) i.self = &i.view.members[m];
    for (size_t s = 0; s < ARRAY_LEN(sections); s++) {
        if (!wanted[s]) continue;
        buf_printf(&text, "%s# %s\r\n", first ? "" : "\r\n", sections[s].title);
        sections[s].write(&i);
        first = false;
    }
    resp_verbatim_txt(&call->w, buf_str(&text));
    buf_done(&text);
}
