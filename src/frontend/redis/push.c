/* See push.h. */
#include "frontend/redis/push.h"

#include "frontend/redis/door_state.h"

/* So much leaves before the end of the turn: thousands are sent the same messages in one. */
#define FLUSH_BYTES (16 * KIB)
#define LARGE_BYTES (64 * KIB)

void redis_push_limits_init(struct push_limits *l)
{
    *l = (struct push_limits){
        .drop = 32 * MIB, .slow = 8 * MIB, .slow_for = 60 * NANOS_SEC}; /* Redis's */
}

static bool is_too_slow(struct client *c)
{
    const struct push_limits *l = &c->door->push;
    size_t unread = c->stream.out.len + c->stream.unsent;
    nanos now = c->door->self->now;

    if (l->drop && unread > l->drop) return true;
    if (!l->slow || unread <= l->slow) {
        c->push.slow_since = 0;
        return false;
    }
    if (!c->push.slow_since) c->push.slow_since = now;
    return now - c->push.slow_since > l->slow_for;
}

static void drop(struct client *c, enum limit_id limit, const char *why)
{
    c->door->stats.pushes_dropped++;
    redis_door_count_limit(c->door, limit);
    redis_client_drop(c, why);
    buf_done(&c->stream.out);
}

void redis_push_drop(struct client *c, const char *why) { drop(c, LIMIT_CLIENT_PUSH, why); }

/* Each subscriber gets its own copy, so one large message could exhaust the node within an iteration. */
static void push(struct client *c, str bytes, bool may_be_too_slow)
{
    struct redis_door *d = c->door;

    if (c->gone || c->closed) return;
    assert(!d->reply.is_open);
    if (UNLIKELY(bytes.len > LARGE_BYTES) && admission_is_overdrawn(c->admission.admission)) {
        drop(c, LIMIT_MEMORY_REPLIES, "gets a message for which the node has no memory");
    } else {
        buf_append_str(&c->stream.out, bytes);
        c->queue.written += bytes.len;
        d->stats.bytes_out += bytes.len;
        if (c->stream.out.len > FLUSH_BYTES) env_flush(d->env, &c->stream);
        if (may_be_too_slow && UNLIKELY(is_too_slow(c)))
            redis_push_drop(c, "does not read its messages");
        if (bytes.len > LARGE_BYTES && !c->stream.out.len) buf_done(&c->stream.out);
    }
    redis_memory_recount(c);
    redis_client_touch(c);
}

void redis_push(struct client *c, str bytes) { push(c, bytes, true); }

void redis_push_behind_reply(struct client *c, str bytes) { push(c, bytes, false); }
