/* Frontends, the connection limit, and the order of the steps in one iteration. */
#include "base/mutant.h"
#include "server/admission/admission_internal.h"

/* ---- the node ---- */

void admission_init(struct admission *a, const struct self *self, const struct map *map,
                    struct parts *parts)
{
    *a = (struct admission){.self = self,
                            .parts = parts,
                            .routes = routes_new(map, parts),
                            .count_max = self->config.clients_max,
                            .wake_at = NANOS_NEVER,
                            .input.base_bytes = INPUT_SMALL_BYTES};
    bulkhead_init(&a->bulkhead, self);
    list_init(&a->frontends);
    list_init(&a->scheduler.flows);
    a->scheduler.unauthenticated = owner_hold(self->env, OWNER_UNAUTHENTICATED);
    list_init(&a->input.established);
    list_init(&a->input.unknown);
}

void admission_done(struct admission *a)
{
    quotas_done(&a->quotas);
    hot_keys_done(&a->hot_keys);
    routes_free(a->routes);
    owner_release(a->scheduler.unauthenticated);
}

bool admission_turn(struct admission *a)
{
    bool has_waiters = false;

    routes_look(a->routes);
    LIST_EACH(at, &a->frontends)
    {
        struct admission_frontend *f = CONTAINER_OF(at, struct admission_frontend, link);
        if (f->ops->begin_turn) f->ops->begin_turn(f);
    }
    a->wake_at = NANOS_NEVER;
    scheduler_resume(a);
    LIST_EACH(at, &a->frontends)
    {
        struct admission_frontend *f = CONTAINER_OF(at, struct admission_frontend, link);
        if (f->ops->before_requests) has_waiters |= f->ops->before_requests(f);
    }
    has_waiters |= input_grant_waiting(a);
    memory_reclaim(a, has_waiters);
    scheduler_serve(a);
    return run_queue_has(a->self->env, RUN_CONNECTIONS);
}

nanos admission_deadline(const struct admission *a)
{
    return run_queue_has(a->self->env, RUN_CONNECTIONS) ? a->self->now : a->wake_at;
}

void admission_limits(const struct admission *a, struct limits_now *out)
{
    bulkhead_limits(&a->bulkhead, out);
    quotas_limits(&a->quotas, out);
    limit_see(&out->at[LIMIT_CLIENT_CONNECTIONS], a->count_max, a->count);
    for (u32 id = 0; id < LIMIT_COUNT; id++) out->at[id].reached += a->reached[id];
}

struct admission_conn *admission_next(struct admission *a, const struct admission_conn *c)
{
    if (c && c->link.next != &c->frontend->connections)
        return CONTAINER_OF(c->link.next, struct admission_conn, link);
    for (struct list *at = c ? c->frontend->link.next : a->frontends.next; at != &a->frontends;
         at = at->next) {
        struct list *first = list_first(
            &CONTAINER_OF(at, struct admission_frontend, link)->connections);
        if (first) return CONTAINER_OF(first, struct admission_conn, link);
    }
    return NULL;
}

/* ---- a frontend ---- */

void admission_frontend_init(struct admission_frontend *f, struct admission *a,
                             const struct admission_ops *ops)
{
    *f = (struct admission_frontend){.admission = a, .ops = ops};
    list_init(&f->connections);
    prng_init(&f->jitter, env_random(a->self->env), 1);
    list_push(&a->frontends, &f->link);
}

void admission_frontend_done(struct admission_frontend *f)
{
    assert(list_is_empty(&f->connections));
    list_remove(&f->link);
}

void admission_set_count_max(struct admission *a, u32 count) { a->count_max = count; }

void admission_wake_at(struct admission *a, nanos at) { a->wake_at = u64_min(a->wake_at, at); }

void admission_count_limit(struct admission *a, enum limit_id id)
{
    if (!MUTANT(limit_not_counted)) a->reached[id]++;
}

u64 admission_jitter(struct admission_frontend *f, u64 retry_ms)
{
    if (!retry_ms || MUTANT(refused_come_back_together)) return retry_ms;
    return retry_ms + prng_below(&f->jitter, retry_ms);
}

/* ---- the life of a connection ---- */

enum admission_verdict admission_on_connect(struct admission *a)
{
    if (a->count < a->count_max) return ADMISSION_ACCEPT;
    admission_count_limit(a, LIMIT_CLIENT_CONNECTIONS);
    return a->rejected_count < REJECTED_MAX ? ADMISSION_REJECT : ADMISSION_DROP;
}

static void add_to_count(struct admission_conn *c)
{
    if (c->is_rejected) {
        c->admission->rejected_count++;
        return;
    }
    c->admission->count++;
    c->frontend->count++;
}

static void remove_from_count(struct admission_conn *c)
{
    if (c->is_rejected) {
        c->admission->rejected_count--;
        return;
    }
    c->admission->count--;
    c->frontend->count--;
}

void admission_conn_init(struct admission_conn *c, struct admission_frontend *f,
                         struct stream *stream, u32 keyspace, bool is_rejected)
{
    c->admission = f->admission;
    c->frontend = f;
    c->stream = stream;
    c->is_rejected = is_rejected;
    buf_init(&stream->in, c->admission->input.base_bytes);
    list_init(&c->schedule.ready.link);
    list_init(&c->input.link);
    list_push(&f->connections, &c->link);
    scheduler_join(c, keyspace);
    add_to_count(c);
}

void admission_accept(struct admission_conn *c, void *pending)
{
    struct env *env = c->admission->self->env;

    env->ops->accept(env, pending, c->stream);
    input_rebalance(c->admission);
}

void admission_reject(struct admission_conn *c)
{
    assert(!c->is_closed);
    remove_from_count(c);
    c->is_rejected = true;
    add_to_count(c);
}

void admission_set_keyspace(struct admission_conn *c, u32 keyspace)
{
    if (admission_owner(c)->id == keyspace) return;
    scheduler_leave(c);
    scheduler_join(c, keyspace);
}

static void release(struct admission_conn *c)
{
    assert(!c->is_closed);
    c->is_closed = true;
    remove_from_count(c);
    quotas_leave(&c->admission->quotas, &c->seat);
    admission_release_input(c);
    admission_count_replies(c, 0);
}

void admission_on_closed(struct admission_conn *c)
{
    release(c);
    input_rebalance(c->admission);
}

void admission_conn_done(struct admission_conn *c)
{
    if (!c->is_closed) release(c);
    quotas_leave(&c->admission->quotas, &c->seat); /* its last input may have run after the close */
    scheduler_leave(c);
    list_remove(&c->link);
}
