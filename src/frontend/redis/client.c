/* See client.h. */
#include "frontend/redis/client.h"

#include "base/mem.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/commands/pubsub.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/quotas.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/monitor.h"
#include "frontend/redis/rights.h"

void redis_clients_init(struct clients *all) { list_init(&all->dirty); }

void redis_clients_flush(struct redis_door *d)
{
    struct list now, *at;

    /* A flush may wake, a wake does not flush: one pass is enough. */
    list_init(&now);
    list_splice(&now, &d->clients.dirty);
    while ((at = list_first(&now))) {
        list_remove(at);
        redis_client_flush(CONTAINER_OF(at, struct client, dirty));
    }
}

/* Who waits for an answer, or for what others do, is not idle. */
static bool is_idle(const struct client *c)
{
    return !c->gone && !c->closed && !c->is_internal && c->queue.count == 0 &&
           c->stream.in.len == 0 && !c->subscriber &&
           list_is_empty((struct list *)(void *)&c->monitor) &&
           c->door->self->now >= c->seen_at + c->door->clients.idle_max;
}

void redis_clients_look(struct redis_door *d)
{
    if (LIKELY(!d->clients.idle_max)) return;
    if (d->self->now >= d->clients.look_at) {
        d->clients.look_at = d->self->now + NANOS_SEC;
        LIST_EACH(at, &d->frontend.connections)
        {
            struct client *c = CONTAINER_OF(at, struct client, admission.link);
            if (is_idle(c)) redis_client_close(c);
        }
    }
    admission_wake_at(d->admission, d->clients.look_at);
}

struct client *redis_client_find(struct redis_door *d, u64 id)
{
    struct hash_link *l = hash_table_find(&d->clients.by_id, id);
    struct client *c = l ? CONTAINER_OF(l, struct client, by_id) : NULL;

    return c && !c->gone && !c->closed && !c->admission.is_rejected ? c : NULL;
}

void redis_client_answer(struct redis_door *d, u64 id, str reply)
{
    struct hash_link *l = hash_table_find(&d->clients.by_id, id);
    struct client *c = l ? CONTAINER_OF(l, struct client, by_id) : NULL;

    if (c && c->queue.barrier) redis_slot_answer(c->queue.barrier, reply);
}

struct client *redis_client_new(struct redis_door *d, bool rejected)
{
    struct client *c = mem_zalloc(sizeof *c);

    c->door = d;
    c->keyspace = routes_hold(d->routes, CORE_KEYSPACE_DEFAULT);
    admission_conn_init(&c->admission, &d->frontend, &c->stream, CORE_KEYSPACE_DEFAULT, rejected);
    c->stream.owner = c;
    c->stream.kind = d->listener.kind;
    c->stream.roams = true;
    buf_init(&c->stream.out, 0);
    list_init(&c->dirty);
    list_init(&c->again.link);
    list_init(&c->monitor);
    list_init(&c->paused);
    redis_queue_init(&c->queue);
    c->id = ++d->clients.last_id;
    hash_table_add(&d->clients.by_id, &c->by_id, c->id);
    list_init(&c->tracking.among);
    list_init(&c->tracking.waits);
    c->settings.proto = 2;
    c->created_at = c->seen_at = d->self->now;
    return c;
}

void redis_client_free(struct client *c)
{
    if (!c) return;
    redis_login_drop(c);
    principal_done(&c->principal);
    redis_queue_done(c);
    c->gone = true;
    redis_transaction_drop(c);
    redis_subscriptions_drop(c);
    redis_tracking_end(c);
    redis_orders_done(c);
    routes_release(c->keyspace);
    redis_input_done(c);
    hash_table_remove(&c->door->clients.by_id, &c->by_id);
    admission_conn_done(&c->admission);
    list_remove(&c->dirty);
    list_remove(&c->monitor);
    list_remove(&c->paused);
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    policy_wait_forget(c);
    mem_free(c->name);
    mem_free(c->lib_name);
    mem_free(c->lib_version);
    mem_free(c->address);
    mem_free(c);
}

void redis_client_wake(struct client *c) { admission_wake(&c->admission); }

void redis_client_touch(struct client *c)
{
    if (list_is_empty(&c->dirty)) list_push(&c->door->clients.dirty, &c->dirty);
}

/* The system is asked once: on a machine that is too busy every request is slow, and is logged with this. */
const char *redis_client_address(struct client *c)
{
    char text[CLIENT_ADDRESS_MAX];

    if (c->address || c->gone) return c->address ? c->address : "";
    env_peer_name(c->door->env, &c->stream, text, sizeof text);
    return c->address = mem_strdup(text);
}

void redis_client_close(struct client *c)
{
    c->closing = true;
    redis_client_touch(c);
}

static void close_stream(struct client *c, bool is_graceful)
{
    if (!c->is_internal)
        env_close(c->door->env, &c->stream, is_graceful);
    else if (c->job)
        job_wake(c->job);
}

void redis_client_close_now(struct client *c)
{
    c->closing = c->closed = true;
    redis_client_leave_line(c);
    close_stream(c, false);
}

void redis_client_drop(struct client *c, const char *why)
{
    if (c->gone) return;
    env_log(c->door->env, LOG_WARN, "redis: connection dropped client=%s id=%llu reason=\"%s\"",
            redis_client_address(c), (unsigned long long)c->id, why);
    redis_client_close_now(c);
}

void redis_client_protocol_error(struct client *c, const char *problem)
{
    struct resp_writer w = redis_reply_begin(c);

    resp_errorf(&w, "ERR Protocol error: %s", problem);
    redis_reply_end(c, &w, 0);
    c->door->stats.protocol_errors++;
    c->closing = true;
}

bool redis_client_set_name(char **name, str value)
{
    if (value.len > CLIENT_NAME_MAX) return false;
    for (size_t i = 0; i < value.len; i++)
        if (value.at[i] < '!' || value.at[i] > '~') return false;
    mem_free(*name);
    *name = NULL;
    if (value.len == 0) return true;
    *name = mem_zalloc(value.len + 1);
    mem_copy(*name, value.at, value.len);
    return true;
}

void redis_client_enter(struct client *c, u32 keyspace)
{
    struct keyspace_routes *k = routes_hold(c->door->routes, keyspace);

    routes_release(c->keyspace);
    c->keyspace = k;
    admission_set_keyspace(&c->admission, keyspace);
    redis_quota_enter(c);
    redis_tracking_move(c);
    policy_wait_forget(c);
}

void redis_client_reset(struct client *c)
{
    redis_transaction_drop(c);
    redis_subscriptions_drop(c);
    redis_monitor_end(c);
    redis_tracking_end(c);
    redis_client_set_name(&c->name, str_from("", 0));
    redis_client_enter(c, CORE_KEYSPACE_DEFAULT);
    principal_forget(&c->principal);
    redis_take_certificate(c);
    c->settings = (struct client_settings){.proto = 2};
}

static struct level wanted_level(const struct client *c)
{
    if (c->asked_has_level) return c->asked.level;
    if (c->settings.has_level) return c->settings.level;
    /* READONLY asks for a replica, which in an eventual keyspace needs no quorum. */
    if (c->settings.readonly)
        return (struct level){.kind = c->keyspace->merges_writes ? LEVEL_LOCAL : LEVEL_FOLLOWER};
    return c->keyspace->level;
}

struct level redis_client_level(const struct client *c)
{
    struct level level = wanted_level(c);

    return LIKELY(!c->keyspace->policies) ? level : redis_policies_read_level(c, level);
}

nanos redis_client_patience(const struct client *c)
{
    return c->settings.patience ? c->settings.patience : c->door->config->request_timeout;
}

/* --- output and the end --- */

void redis_client_received(struct client *c)
{
    c->seen_at = c->door->self->now;
    admission_on_received(&c->admission);
}

void redis_client_ended(struct client *c)
{
    struct slot *s = c->queue.barrier;
    nanos at = c->door->self->now + c->door->config->request_timeout;

    c->ended = true;
    /* A client that is gone for good looks the same: do not wait for ever on its behalf. */
    if (s && s->ask.is_under_way && s->req.kind == GATEWAY_WAIT && s->req.deadline == NANOS_NEVER)
        gateway_hasten(s->ask.gateway, &s->req, at);
    else if (s && s->gather)
        redis_gather_hasten(s, at);
    else
        redis_client_leave_line(c);
    redis_client_wake(c);
    redis_client_touch(c);
}

void redis_client_closed(struct client *c)
{
    c->gone = true;
    redis_client_leave_line(c);
    redis_queue_abandon(c);
    redis_subscriptions_drop_gone(c);
    redis_tracking_end(c);
    buf_clear(&c->stream.out);
    if (c->closed || c->closing) buf_clear(&c->stream.in); /* what follows a QUIT is not wanted */
    redis_client_wake(c); /* what arrived before the end is still executed */
    redis_client_touch(c);
    admission_on_closed(&c->admission);
}

/* The input has ended and all of it is dealt with, except perhaps half a request. */
static bool has_nothing_left(const struct client *c)
{
    bool parsed = c->stream.in.len == 0 || c->input.is_half;

    return c->ended && parsed && !admission_is_queued(&c->admission);
}

void redis_client_flush(struct client *c)
{
    struct redis_door *d = c->door;

    if (c->gone) {
        bool unfinished = c->queue.count || admission_is_queued(&c->admission);
        if (!unfinished) redis_client_free(c);
        return;
    }
    if (c->closed) return;
    if (UNLIKELY(c->is_internal))
        job_exchange(c);
    else
        env_flush(d->env, &c->stream);
    redis_memory_recount(c);
    if ((c->closing || has_nothing_left(c)) && c->queue.count == 0) {
        c->closed = true;
        close_stream(c, true);
        return;
    }
    if (c->stream.out.len > OUTPUT_DROP_BYTES + d->config->value_bytes_max) {
        d->stats.output_dropped++;
        redis_door_count_limit(d, LIMIT_CLIENT_UNREAD_DROP);
        redis_client_drop(c, "does not read its replies");
        return;
    }
    if (c->stream.out.len <= OUTPUT_PAUSE_BYTES) redis_client_wake(c);
}
