/* The door itself: who connects, whose turn it is, and when to stop. */
#include "frontend/redis/door.h"

#include "base/fiber.h"
#include "base/mem.h"
#include "frontend/redis/gather.h"
#include "model/core/hidden.h"
#include "runtime/env/run_queue.h"
#include "server/node/node_calls.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/commands/acl_change.h"
#include "frontend/redis/etcd_cursors.h"
#include "frontend/redis/commands/keyspace_settings.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/monitor.h"
#include "frontend/redis/rights.h"
#include "server/access/denial.h"
#include "frontend/redis/txn/workplace.h"

#include <stdio.h>

/* As Redis says it: clients try again. */
static const char too_many[] = "-ERR max number of clients reached\r\n";
static const char wants_tls[] =
    "-ERR this port requires TLS: use redis-cli --tls, or rediss://\r\n";

#define STOP_WAIT_MAX (3 * NANOS_SEC) /* for what is under way when the node stops */

static err listen_at(struct redis_door *d, u16 port, struct listener *l, char *problem, size_t size)
{
    err e = d->env->ops->listen(d->env, d->config->host, port, l);

    if (e)
        snprintf(problem, size, "redis: cannot listen on %s:%u: %s; choose another port or address",
                 d->config->host, port, err_text(e));
    return e;
}

static err listen_at_socket(struct redis_door *d, char *problem, size_t size)
{
    const struct node_config *config = d->config;
    err e = d->env->ops->listen_unix(d->env, config->unix_socket, config->unix_socket_mode,
                                     &d->socket_listener);

    if (e)
        snprintf(problem, size, "redis: cannot listen on --unix-socket %s: %s", config->unix_socket,
                 err_text(e));
    return e;
}

err redis_door_open(void *door, char *problem, size_t problem_size)
{
    struct redis_door *d = door;
    const struct node_config *config = d->config;

    err e = listen_at(d, config->redis_port, &d->listener, problem, problem_size);
    d->listening = e == OK;
    if (!e && config->sentinel_port)
        e = listen_at(d, config->sentinel_port, &d->sentinel_listener, problem, problem_size);
    if (!e && config->unix_socket[0]) e = listen_at_socket(d, problem, problem_size);
    d->pause.map_look = NANOS_NEVER;
    return e;
}

static void stop_listening(struct redis_door *d)
{
    if (d->listening) d->env->ops->unlisten(d->env, &d->listener);
    if (d->sentinel_listener.impl) d->env->ops->unlisten(d->env, &d->sentinel_listener);
    if (d->socket_listener.impl) d->env->ops->unlisten(d->env, &d->socket_listener);
    d->listening = false;
}

void *redis_door_new(struct node *n, u32 kind)
{
    struct redis_door *d = mem_zalloc(sizeof *d);

    d->node = n;
    d->self = node_self(n);
    d->env = d->self->env;
    d->config = &d->self->config;
    d->latencies = node_latencies(n);
    d->sample = node_sample(n);
    d->traces = node_traces(n);
    d->admission = node_admission(n);
    d->bulkhead = &d->admission->bulkhead;
    d->access = node_access(n);
    d->txns = node_txns(n);
    sliced_init(&d->long_calls, d->self->env, FIBER_STACK);
    sliced_init(&d->backlog, d->self->env, FIBER_STACK);
    list_init(&d->paused_producers);
    d->workplaces = workplaces_new(d->self->env, d->config->value_bytes_max);
    d->routes = routes_new(node_map(n), node_parts(n));
    d->routes->policies_of = redis_policies_of;
    d->keyspace = routes_hold(d->routes, CORE_KEYSPACE_DEFAULT);
    d->stop_at = NANOS_NEVER;
    redis_clients_init(&d->clients);
    redis_slots_init(&d->slots);
    redis_direct_reads_init(&d->direct);
    redis_push_limits_init(&d->push);
    redis_tracking_init(&d->tracking);
    remembered_init(&d->remembered);
    others_init(&d->others);
    list_init(&d->delayed);
    list_init(&d->parted);
    list_init(&d->pause.waiting);
    redis_jobs_init(&d->jobs);
    offloads_init(&d->merges, d->self->env, GATHER_THREADS);
    redis_calls_init(&d->calls);
    redis_audit_init(d);
    redis_slow_log_init(&d->slow_log);
    redis_monitor_init(d);
    wishes_init(&d->wishes, d->self);
    list_init(&d->keyspace_changes);
    list_init(&d->acl_changes);
    acl_log_init(&d->acl_log);
    admission_frontend_init(&d->frontend, d->admission, &redis_admission_ops);
    d->listener = (struct listener){
        .kind = kind, .owner = d, .refusal = too_many, .wants_tls = wants_tls};
    d->sentinel_listener = d->socket_listener = d->listener;
    return d;
}

void redis_door_free(void *door)
{
    struct redis_door *d = door;
    struct list *at;

    if (!d) return;
    d->stopping = true;
    redis_jobs_cancel_all(d);
    sliced_done(&d->long_calls);
    redis_keyspace_changes_drop(d);
    acl_changes_drop(d);
    redis_etcd_cursors_free(d->etcd_cursors);
    acl_log_reset(&d->acl_log);
    while ((at = list_first(&d->frontend.connections)))
        redis_client_free(CONTAINER_OF(at, struct client, admission.link));
    admission_frontend_done(&d->frontend);
    stop_listening(d);
    sliced_done(&d->backlog);
    others_done(&d->others);
    subscriptions_done(&d->subscriptions);
    for (u32 i = 0; i < ARRAY_LEN(d->wording); i++) buf_done(&d->wording[i]);
    redis_tracking_done(d);
    hash_table_done(&d->clients.by_id);
    offloads_done(&d->merges);
    redis_slots_done(&d->slots);
    redis_parsers_done(&d->parsers);
    buf_done(&d->stale_read.key);
    buf_done(&d->stale_read.reply);
    redis_monitor_done(d);
    redis_calls_done(&d->calls);
    redis_audit_done(d);
    redis_slow_log_reset(&d->slow_log);
    redis_latency_done(&d->events);
    buf_done(&d->reply.scratch);
    redis_direct_reads_done(&d->direct);
    buf_done(&d->exec);
    rcblock_unref(d->entries);
    workplaces_free(d->workplaces);
    routes_release(d->keyspace);
    routes_free(d->routes);
    mem_free(d);
}

u16 redis_door_port(const struct redis_door *d) { return d->listener.port; }
/* --- events --- */

/* The address is taken now: a client's writes still run after its socket is gone. */
static bool is_served(struct redis_door *d, struct client *c)
{
    char from[128];

    env_peer_name(d->env, &c->stream, from, sizeof from);
    principal_init(d->access, &c->principal, from, (struct env_proof){0});
    c->principal.anonymous_user = d->config->anonymous_users.redis;
    return access_admits(d->access, &c->principal);
}

static void send_refusal(struct client *c)
{
    if (c->is_denied) {
        struct access_denial denial = access_denial(c->door->access);
        buf_printf(&c->stream.out, "-%s %s\r\n", denial.is_temporary ? "LOADING" : "DENIED",
                   denial.text);
    } else {
        buf_append_text(&c->stream.out, too_many);
    }
    redis_client_close(c);
}

/* A TLS client can read the refusal only after its handshake, so a node with a certificate waits
 * for the client's first request. REJECTED_MAX bounds the connections that wait. */
static void refuse(struct redis_door *d, struct client *c)
{
    struct env_tls tls = {0};

    if (d->env->ops->tls) d->env->ops->tls(d->env, &tls);
    if (tls.ends && (c->admission.is_rejected || d->admission->rejected_count < REJECTED_MAX))
        admission_reject(&c->admission);
    else
        send_refusal(c);
}

static void on_accepted(struct redis_door *d, const struct env_event *ev)
{
    enum admission_verdict verdict = admission_on_connect(d->admission);
    bool full = verdict != ADMISSION_ACCEPT;

    if (d->stopping || !node_knows_map(d->node) || verdict == ADMISSION_DROP) {
        d->stats.rejected++;
        d->env->ops->refuse(d->env, ev->pending, full ? too_many : NULL);
        return;
    }
    struct client *c = redis_client_new(d, full);
    admission_accept(&c->admission, ev->pending);
    if (full) {
        d->stats.rejected++;
    } else {
        d->stats.accepted++;
        c->is_denied = !is_served(d, c);
    }
    if (full || c->is_denied) refuse(d, c);
}

void redis_door_on_event(void *door, const struct env_event *ev)
{
    struct redis_door *d = door;

    if (ev->kind == ENV_ACCEPTED) {
        on_accepted(d, ev);
        return;
    }
    struct client *c = ev->stream->owner;
    assert(!c->gone);
    switch (ev->kind) {
    case ENV_RECEIVED:
        if (UNLIKELY(c->admission.is_rejected) && !c->closing) send_refusal(c);
        redis_direct_reads_on_input(c);
        redis_client_received(c);
        break;
    case ENV_ENDED: redis_client_ended(c); break;
    case ENV_DRAINED:
        redis_memory_recount(c);
        redis_client_wake(c);
        break;
    case ENV_CLOSED: redis_client_closed(c); break;
    default: assert(ev->kind == ENV_CONNECTED); break; /* the door never dials */
    }
}

err redis_door_on_frame(void *door, node_id from, const struct frame *f, str body)
{
    return others_on_frame(door, from, f, body);
}

void redis_door_on_lost(void *door, node_id peer) { others_on_lost(door, peer); }

/* --- the turn --- */

void redis_door_begin_turn(struct redis_door *d)
{
    routes_look(d->routes);
    others_turn(d);
    redis_tracking_turn(d);
    if (UNLIKELY(d->slow_log.purges != d->self->purges)) { /* it may have erased values */
        d->slow_log.purges = d->self->purges;
        redis_slow_log_reset(&d->slow_log);
        acl_log_reset(&d->acl_log);
    }
    redis_slots_wake(d);
}

bool redis_door_before_requests(struct redis_door *d)
{
    redis_pause_turn(d);
    redis_clients_look(d);
    redis_blocks_look(d);
    wishes_look(&d->wishes);
    redis_rights_turn(d);
    bool replies_wait = redis_again_feed(d);
    if (!list_is_empty(&d->delayed)) admission_await_memory(d->admission);
    return replies_wait;
}

/* Blocked and subscribed clients would wait for ever, and a pool would never find the keyspace that
 * has replaced its own. After an erasing drop, idle clients stay and get errors. */
static void close_clients_of_hidden(struct redis_door *d, const struct core *map)
{
    LIST_EACH(at, &d->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        if (c->gone || c->closed || c->admission.is_rejected ||
            c->keyspace->id < CORE_KEYSPACE_FIRST)
            continue;
        const struct core_keyspace *k = core_keyspace(map, c->keyspace->id);
        if (k && k->hidden && (k->hidden == CORE_DROPPED || redis_client_is_blocked(c)))
            redis_client_close_now(c);
    }
}

static void note_map_epoch(struct redis_door *d)
{
    const struct core *map = routes_map(d->routes);

    if (map && UNLIKELY(core_cluster(map)->epoch != d->map_epoch)) close_clients_of_hidden(d, map);
    d->map_epoch = map ? core_cluster(map)->epoch : 0;
}

static bool has_sliced_work(const struct redis_door *d)
{
    return run_queue_has(d->env, RUN_SLICED) || !list_is_empty(&d->others.own_replies);
}

bool redis_door_turn(void *door)
{
    struct redis_door *d = door;

    if (LIKELY(!has_sliced_work(d))) return false;
    sliced_turn(d->env);
    others_take_own_replies(d);
    return true;
}

void redis_door_flush(void *door)
{
    sentinel_turn(door);
    redis_clients_flush(door);
    if (UNLIKELY(redis_jobs_turn(door))) redis_clients_flush(door);
    redis_stats_turn(door);
    redis_latency_turn(door);
    note_map_epoch(door);
}

nanos redis_door_deadline(const void *door)
{
    const struct redis_door *d = door;
    nanos at = u64_min(u64_min(d->slots.wake_at, d->stop_at), redis_tracking_deadline(d));

    if (UNLIKELY(has_sliced_work(d))) return 0;
    return u64_min(u64_min(at, d->jobs.wake_at), wishes_deadline(&d->wishes));
}

bool redis_door_stopping(void *door)
{
    struct redis_door *d = door;
    nanos now = d->self->now;

    if (!d->stopping) {
        d->stopping = true;
        d->stop_at = now + STOP_WAIT_MAX;
        stop_listening(d);
        redis_jobs_cancel_all(d);
    }
    LIST_EACH(at, &d->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        if (c->gone) continue;
        if (now >= d->stop_at && !c->closed)
            redis_client_close_now(c);
        else if (c->queue.count == 0)
            redis_client_close(c);
        else if (redis_client_is_blocked(c))
            redis_client_end_block(c);
    }
    if (now >= d->stop_at) d->stop_at = NANOS_NEVER; /* all are closed now */
    return list_is_empty(&d->frontend.connections);
}

const struct door_ops redis_door_ops = {
    .name = "redis",
    .make = redis_door_new,
    .open = redis_door_open,
    .free = redis_door_free,
    .on_event = redis_door_on_event,
    .on_frame = redis_door_on_frame,
    .on_lost = redis_door_on_lost,
    .on_notices = redis_door_on_notices,
    .turn = redis_door_turn,
    .flush = redis_door_flush,
    .deadline = redis_door_deadline,
    .stopping = redis_door_stopping,
    .counts = redis_door_counts,
    .limits = redis_door_limits,
    .metrics = redis_door_metrics,
};
