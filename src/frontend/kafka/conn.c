/* The life of a connection: its events, its pauses, its output and its end. */
#include "base/mem.h"
#include "frontend/kafka/listener.h"
#include "runtime/env/owners.h"
#include "server/access/access.h"

#include <stdarg.h>
#include <stdio.h>

#define IDLE_CHECK_INTERVAL NANOS_SEC
#define WARNINGS_PER_SECOND 10u

static struct env *env_of(const struct kafka_conn *c) { return c->frontend->self->env; }

/* Kafka's protocol has no way to refuse a connection in words. The client tries another broker. */
void kafka_conn_accept(struct kafka_frontend *f, struct kafka_listener *l, void *pending)
{
    struct env *env = f->self->env;

    if (!l->is_listening || !kafka_map(f) ||
        admission_on_connect(f->admission.admission) != ADMISSION_ACCEPT) {
        f->stats.rejected++;
        env->ops->refuse(env, pending, NULL);
        return;
    }
    struct kafka_conn *c = mem_zalloc(sizeof *c);
    c->frontend = f;
    c->listener = l;
    c->stream = (struct stream){.owner = c, .kind = l->socket.kind, .roams = true};
    c->active_at = f->self->now;
    list_init(&c->calls);
    list_init(&c->dirty);
    list_init(&c->paused);
    admission_conn_init(&c->admission, &f->admission, &c->stream, OWNER_CONNECTIONS, false);
    admission_accept(&c->admission, pending);
    env_peer_name(env, &c->stream, c->peer, sizeof c->peer);
    f->guard->on_connect(c);
    f->stats.accepted++;
}

void kafka_conn_free(struct kafka_conn *c)
{
    assert(c->refs == 0);
    assert(c->orders.count == 0);
    for (const struct kafka_service *const *s = kafka_services; *s; s++)
        if ((*s)->on_disconnect) (*s)->on_disconnect(c);
    c->frontend->guard->on_free(c);
    admission_conn_done(&c->admission);
    list_remove(&c->dirty);
    list_remove(&c->paused);
    hash_table_done(&c->orders);
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    mem_free(c);
}

void kafka_conn_touch(struct kafka_conn *c)
{
    if (list_is_empty(&c->dirty)) list_push(&c->frontend->dirty, &c->dirty);
}

void kafka_conn_warn(struct kafka_conn *c, const char *format, ...)
{
    struct kafka_frontend *f = c->frontend;
    char reason[256];
    va_list args;

    if (f->self->now >= f->warnings.until) {
        f->warnings.until = f->self->now + NANOS_SEC;
        f->warnings.count = 0;
    }
    if (f->warnings.count++ >= WARNINGS_PER_SECOND) return;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    env_log(env_of(c), LOG_WARN, "kafka: connection closed client=%s reason=\"%s\"", c->peer,
            reason);
}

/* ---- the end ---- */

void kafka_conn_drain(struct kafka_conn *c)
{
    if (c->is_draining) return;
    c->is_draining = true;
    list_remove(&c->paused);
    kafka_conn_touch(c);
}

void kafka_conn_close(struct kafka_conn *c)
{
    if (c->is_closing) return;
    c->is_closing = true;
    env_close(env_of(c), &c->stream, true);
}

void kafka_conn_abort(struct kafka_conn *c)
{
    kafka_conn_drain(c);
    c->is_closing = true;
    if (!c->admission.is_closed) env_close(env_of(c), &c->stream, false);
    kafka_conn_cancel_waits(c);
}

/* Only the latest call can be one that waits, because no request starts behind it. */
void kafka_conn_cancel_waits(struct kafka_conn *c)
{
    if (list_is_empty(&c->calls)) return;
    struct kafka_call *call = CONTAINER_OF(c->calls.prev, struct kafka_call, internal.link);
    bool is_dropped = call->internal.is_in_input && c->admission.is_closed &&
                      !kafka_call_reserve_input(call);
    if (is_dropped) kafka_conn_drain(c);
    if (is_dropped || (call->handler->flags & KAFKA_API_WAITS && !call->must_finish))
        kafka_call_cancel(call);
}

void kafka_conn_on_event(struct kafka_conn *c, enum env_event_kind kind)
{
    if (kind == ENV_RECEIVED) {
        admission_on_received(&c->admission);
        return;
    }
    if (kind == ENV_CLOSED) {
        c->is_closing = true;
        admission_on_closed(&c->admission);
        buf_done(&c->stream.out);
        /* No limit counts this connection any more, so it must not stay for long. Its certificate
         * is gone too, so it cannot log in. */
        if (!c->is_logged_in || !list_is_empty(&c->paused)) kafka_conn_drain(c);
    }
    if (kind != ENV_DRAINED) {
        c->has_input_ended = true;
        kafka_conn_cancel_waits(c);
    }
    kafka_conn_touch(c);
}

/* ---- time ---- */

void kafka_conn_pause(struct kafka_conn *c, nanos until)
{
    struct kafka_frontend *f = c->frontend;

    if (c->admission.is_closed) kafka_conn_drain(c);
    if (c->is_draining) return;
    c->resume_at = u64_max(c->resume_at, until);
    if (list_is_empty(&c->paused)) list_push(&f->paused, &c->paused);
    f->next_resume = u64_min(f->next_resume, c->resume_at);
}

static void resume_paused(struct kafka_frontend *f)
{
    f->next_resume = NANOS_NEVER;
    LIST_EACH_SAFE(at, &f->paused)
    {
        struct kafka_conn *c = CONTAINER_OF(at, struct kafka_conn, paused);
        if (c->resume_at > f->self->now) {
            f->next_resume = u64_min(f->next_resume, c->resume_at);
            continue;
        }
        list_remove(at);
        admission_wake(&c->admission);
        kafka_conn_touch(c);
    }
}

/* Also a client that sends part of a request, or reads no responses, is idle. One that waits for
 * the node or for its quota is not. */
static bool is_idle(const struct kafka_conn *c)
{
    const struct self *self = c->frontend->self;

    return !c->running && !admission_is_queued(&c->admission) &&
           self->now >= u64_max(c->active_at, c->resume_at) + self->config.kafka_idle_timeout;
}

static void check_connections(struct kafka_frontend *f, bool has_access_changed)
{
    LIST_EACH(at, &f->admission.connections)
    {
        struct kafka_conn *c = CONTAINER_OF(at, struct kafka_conn, admission.link);
        /* Its quota may be higher now, or gone. If not, the next response renews the pause. */
        if (has_access_changed && c->resume_at > f->self->now)
            c->resume_at = f->next_resume = f->self->now;
        if (has_access_changed && !c->is_draining && !f->guard->may_stay(c)) {
            kafka_conn_warn(c, "its login is no longer valid");
            kafka_conn_abort(c);
        } else if (!c->admission.is_closed && is_idle(c)) {
            f->stats.idle_closed++;
            c->active_at = f->self->now; /* counted once */
            kafka_conn_abort(c);
        }
    }
}

void kafka_conns_turn(struct kafka_frontend *f)
{
    u64 version = access_version(node_access(f->node));
    bool has_access_changed = version != f->access_version;

    if (f->self->now >= f->next_resume) resume_paused(f);
    if (!has_access_changed && f->self->now < f->next_idle_check) return;
    f->access_version = version;
    f->next_idle_check = f->self->now + IDLE_CHECK_INTERVAL;
    check_connections(f, has_access_changed);
}

/* ---- output ---- */

/* Requests that arrived before the client closed are still served. */
static bool expects_requests(const struct kafka_conn *c)
{
    if (c->is_draining) return false;
    return !c->has_input_ended || admission_is_queued(&c->admission) ||
           (c->stream.in.len && !c->is_receiving);
}

static void flush(struct kafka_conn *c)
{
    bool is_closed = c->admission.is_closed;

    if (!expects_requests(c) && list_is_empty(&c->calls)) {
        if (!is_closed)
            kafka_conn_close(c);
        else if (!c->refs)
            kafka_conn_free(c);
        return;
    }
    if (!c->is_closing) env_flush(env_of(c), &c->stream);
    admission_count_replies(&c->admission, c->backlog.reply_bytes);
    if (!c->is_receiving && (is_closed || c->stream.out.len <= OUTPUT_PAUSE_BYTES))
        admission_wake(&c->admission);
}

void kafka_conns_flush(struct kafka_frontend *f)
{
    for (struct list *at; (at = list_first(&f->dirty));) {
        list_remove(at);
        flush(CONTAINER_OF(at, struct kafka_conn, dirty));
    }
}
