/* A node's beginning and its end: the directory, what it holds, the log, the doors. */
#include "replica/part/status.h"
#include "model/script/script.h"
#include "runtime/env/owners.h"
#include "server/cluster/saved_map.h"
#include "server/node/audit_data.h"
#include "server/node/damaged_start.h"
#include "server/node/engines.h"
#include "server/node/models.h"
#include "server/node/node_state.h"
#include "server/node/reaper.h"
#include "server/peers/lives.h"
#include "server/self/directory.h"
#include "server/self/guard.h"

#include <inttypes.h>
#include <stdio.h>

/* The floors below know the core by these numbers alone. */
_Static_assert(CORE_PART_KEYSPACE == CORE_STORE_KEYSPACE, "rows of the core have one place");
_Static_assert(FOUNDERS_MAX == CORE_VOTERS_MAX, "all founders vote in the core's group");

static const u32 builtin_owners[] = {OWNER_SYSTEM, OWNER_BACKGROUND, OWNER_CONNECTIONS,
                                     OWNER_UNAUTHENTICATED};

/* ---- what is replicated ---- */

static const struct txn_model *txn_model_of_keyspace(const void *context, u32 keyspace)
{
    const struct core *map = map_newest(node_map(context));

    return node_model_of(map ? core_keyspace(map, keyspace) : NULL)->txn;
}

static struct machine *core_machine(void *context, struct store *store,
                                    const struct parts_place *place)
{
    (void)context, (void)place;
    return core_machine_new(core_new(store));
}

static err open_state(struct node *n, char *problem, size_t size)
{
    struct part_host host = {.context = n,
                             .answer = node_on_answer,
                             .wants = node_on_wants,
                             .peer_begin = node_on_peer_begin,
                             .peer_end = node_on_peer_end,
                             .incarnation = node_on_incarnation,
                             .replica = node_on_replica,
                             .ship = node_on_ship,
                             .shipped = node_on_shipped,
                             .born = node_on_born,
                             .gone = node_on_gone,
                             .wake = node_on_wake,
                             .support_from = node_on_support_from,
                             .support_given = node_on_support_given,
                             .silence = node_on_silence,
                             .time_us = node_on_time,
                             .clock_is_wrong = node_on_clock,
                             .disk_is_slow = node_on_slow_disk,
                             .clock_error_us = node_on_clock_error,
                             .level = node_on_level,
                             .busy_after = node_on_busy_after,
                             .pauses_sweep = node_on_pauses_sweep,
                             .has_all_replicas = node_has_all_replicas,
                             .gathered = node_on_gathered,
                             .notices = node_on_notices,
                             .on_txns = node_on_txns,
                             .span = node_on_span,
                             .log = node_on_log};

    struct parts_ways ways = {.free = gateway_free,
                              .turn = gateway_turn,
                              .deadline = gateway_deadline,
                              .fail_all = gateway_fail_all,
                              .settled = node_on_settled,
                              .replica_leaves = node_keep_replica_counters,
                              .gateway_leaves = node_keep_gateway_counters};

    return host_open_store(&n->host, &host, &ways, problem, size);
}

static struct partition *open_way(struct node *n, u64 part)
{
    struct partition *h = parts_find(n->host.parts, part);

    if (!h) h = parts_add_remote(n->host.parts, part);
    if (!h->gateway) h->gateway = gateway_new(&n->self, n->peers, n->host.parts, node_map(n), h);
    return h;
}

static void make_alone(struct node_config *c)
{
    if (c->member_count) return;
    c->member_count = 1;
    c->members[0].id = c->self;
    snprintf(c->members[0].host, sizeof c->members[0].host, "%s", c->host);
    c->members[0].peer_port = c->peer_port;
}

static err open_doors(struct node *n, char *problem, size_t size)
{
    err e = OK;

    for (u32 i = 0; n->door_table[i] && !e; i++) {
        assert(i < DOORS_MAX);
        n->doors[i].ops = n->door_table[i];
        n->doors[i].door = n->doors[i].ops->make(n, NODE_DOORS + i);
        n->door_count++;
        if (n->doors[i].ops->open) e = n->doors[i].ops->open(n->doors[i].door, problem, size);
    }
    return e;
}

static u64 time_of(const void *n) { return node_time_us(n); }

#define SILENCE_MAX (500 * NANOS_MS) /* nodes speak to each other five times a second or more */
static bool is_silent(const void *context, node_id node)
{
    const struct node *n = context;
    return peers_silence(n->peers, node) > SILENCE_MAX;
}

err node_boot_member(struct node *n, char *problem, size_t size)
{
    struct peer_handlers handlers = {.context = n,
                                     .on_frame = node_on_frame,
                                     .on_lost = node_on_lost,
                                     .on_met = node_on_met,
                                     .on_join = node_on_join,
                                     .is_removed = node_is_removed,
                                     .may_renew = node_may_renew,
                                     .on_removed = node_on_removed,
                                     .may_learn = node_may_learn,
                                     .on_learned = node_on_learned,
                                     .is_latest = node_is_latest,
                                     .on_refused = node_on_refused,
                                     .on_admitted = node_on_admitted,
                                     .is_blank = node_on_blank};

    make_alone(&n->self.config);
    n->peers = peers_new(&n->self, &handlers);
    n->host = (struct replica_host){.self = &n->self,
                                    .machines = {[REPLICA_CORE] = core_machine},
                                    .loss_remedy = damaged_start_remedy,
                                    .accepts_loss = n->self.config.member_count == 1 &&
                                                    directory_has(n->self.env, ACCEPT_LOSS)};
    node_models_register(&n->host);
    engines_register(&n->self, &n->host);
    traces_init(&n->traces, &n->self);
    n->host.support = support_new(&n->self, &n->host, n->peers);
    n->host.walltime = walltime_new(&n->self, &n->host, n->peers);
    err e = open_state(n, problem, size);
    if (!e) e = host_open_log(&n->host, problem, size);
    if (e) return e;
    parts_open_annexes(n->host.parts, &n->host);
    if (!n->self.config.fixed_members) map_init(&n->map, &n->self, n->peers, n->host.parts);
    n->main = open_way(n, PART_DEFAULT);
    if (!n->self.config.fixed_members) open_way(n, PART_CORE);
    host_erase_rest(&n->host);
    e = peers_open(n->peers, problem, size);
    if (!e && !MUTANT(others_lives_forgotten))
        lives_decode(peers_lives(n->peers), wal_kept(n->host.wal));
    if (!e && !n->self.config.fixed_members) n->cluster = cluster_new(&n->host, n->peers, &n->map);
    n->event_spread = event_spread_new(&n->self, n->peers);
    series_recorder_init(&n->series, &n->self);
    n->gossip = gossip_new(&n->self, n->peers, NODE_GOSSIP);
    if (n->cluster) n->duties = duties_new(&n->self, n->peers, &n->map, n->gossip);
    n->latencies = (struct latencies){.self = &n->self, .map = node_map(n)};
    n->sample.self = &n->self;
    admission_init(&n->admission, &n->self, node_map(n), n->host.parts);
    n->self.users_may_be_old = n->cluster && n->self.had_users;
    n->access = access_new(&n->self, node_map(n));
    n->txns = txns_new(&n->self, node_map(n), n->host.parts,
                       &(struct txns_calls){.open = node_open_txns,
                                            .model = txn_model_of_keyspace,
                                            .time_us = time_of,
                                            .is_silent = is_silent,
.work = parts_work_budget(n->host.parts),
                                            .context = n});
    disks_init(&n->disks, &n->self);
    n->objects = objects_new(
        &(struct objects_node){&n->self, n->peers, n->host.parts, node_map(n), n->cluster, node_on_span, n, &n->disks});
    n->reaper = tasks_new(&n->self, n->host.parts, &reaper_task_type, n);
    n->audit = audit_new(&n->self);
    if (n->audit_rules) audit_follow_data(n->audit, str_of(n->audit_rules));
    access_tell(n->access, audit_on_access, n->audit);
    if (!e) e = disks_open(&n->disks, problem, size);
    if (!e) e = open_doors(n, problem, size);
    if (!e && n->host.accepts_loss) e = host_forget_accepted(&n->host);
    n->keeps_accept_loss = n->host.accepts_loss && directory_has(n->self.env, ACCEPT_LOSS);
    if (!e) space_begin(n);
    if (!e) scrub_begin(n);
    if (!e) purge_load(n);
    return e;
}

void node_audit_data(struct node *n, const char *rules)
{
    n->audit_rules = rules;
    if (n->audit) audit_follow_data(n->audit, str_of(rules));
}

void node_tell_start(struct node *n)
{
    struct part *p = n->main->part;

    self_event(&n->self, LOG_INFO,
               "node starts node=%u boot=%u members=%u applied=%" PRIu64 " last=%" PRIu64
               " disk=%s",
               n->self.config.self, n->self.identity.boot, n->self.config.member_count,
               p ? part_applied(p) : 0, p ? raft_last(part_raft(p)).index : 0,
               n->self.env->disk_how ? n->self.env->disk_how : "?");
}

static err boot(struct node *n, char *problem, size_t size)
{
    err e = identity_open(n->self.env, &n->self.config, problem, size, &n->self.identity);
    if (!e) e = guard_open(&n->self, problem, size);
    if (!e) e = self_open_secrets(&n->self, problem, size);
    if (e) return e;
    if (!n->self.identity.node) {
        n->joiner = joiner_new(&n->self);
        return OK;
    }
    e = node_boot_member(n, problem, size);
    if (!e) node_tell_start(n);
    return e;
}

err node_new(struct env *env, const struct node_config *config, const struct door_ops *const *doors,
             char *problem, size_t problem_size, struct node **out)
{
    struct node *n = mem_zalloc(sizeof *n);

    *out = NULL;
    problem[0] = 0;
    n->self.env = env;
    for (u32 i = 0; i < ARRAY_LEN(builtin_owners); i++) owner_hold(env, builtin_owners[i]);
    env->owners->windows.bytes_min = config->window_bytes_min;
    n->scripts.parts = &n->host.parts;
    n->door_table = doors;
    n->self.config = *config;
    n->self.config.named_count = config->member_count;
    memcpy(n->self.config.named, config->members, sizeof n->self.config.named);
    n->self.busy_after = 5 * NANOS_SEC;
    n->self.now = n->started_at = env_mono(env);
    err e = boot(n, problem, problem_size);
    if (e) {
        node_free(n);
        return e;
    }
    *out = n;
    return OK;
}

void node_free(struct node *n)
{
    if (!n) return;
    parts_cancel_turns(n->host.parts);
    joiner_free(n->joiner);
    for (u32 i = 0; i < n->door_count; i++) n->doors[i].ops->free(n->doors[i].door);
    if (n->reaper) tasks_free(n->reaper);
    objects_free(n->objects);
    admission_done(&n->admission);
    latencies_done(&n->latencies);
    series_recorder_done(&n->series);
    sample_done(&n->sample);
    txns_free(n->txns);
    access_free(n->access);
    audit_free(n->audit);
    purge_done(&n->purge);
    node_archive_done(n);
    sizes_done(&n->sizes);
    scrub_done(&n->scrub);
    usage_done(&n->space.usage);
    buf_done(&n->unproven_remedy);
    traces_done(&n->traces);
    parts_free(n->host.parts); /* its gateways hold requests of the cluster's */
    cluster_free(n->cluster);
    duties_free(n->duties);
    gossip_free(n->gossip);
    event_spread_free(n->event_spread);
    peers_free(n->peers);
    map_done(&n->map);
    support_free(n->host.support);
    walltime_free(n->host.walltime);
    host_close(&n->host);
    scripts_done(&n->scripts);
    disk_keys_done(&n->self.identity.disk_keys); /* the last: the log and the store used them */
    for (u32 i = 0; i < ARRAY_LEN(builtin_owners); i++)
        owner_release(owner_find(n->self.env, builtin_owners[i]));
    mem_free(n);
}
