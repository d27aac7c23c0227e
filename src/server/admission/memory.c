/* Unread replies, and the eviction of slow clients. While some connection waits for memory, a
 * connection that holds more than the base allowance has to keep transferring bytes. If it does
 * not, its incomplete request is refused, or it is dropped for not reading its replies. */
#include "base/mutant.h"
#include "server/admission/admission_internal.h"

#define CHECK_INTERVAL (200 * NANOS_MS)
#define SLOW_BYTES     (32 * KIB) /* fewer bytes between two checks are slow */
#define SLOW_CHECKS    3u
#define EVICT_RETRY_MS 1000u
/* Replies that cannot be refused may exceed the budget. Above this multiple the largest holders are
 * evicted, slow or not. */
#define OVERDRAFT_FACTOR 2u

void admission_count_replies(struct admission_conn *c, size_t held_bytes)
{
    size_t unread = c->is_closed ? 0 : c->stream->out.len + c->stream->unsent + held_bytes;

    room_change(&c->admission->bulkhead.room, ROOM_REPLIES, c->memory.unread, unread);
    c->memory.unread = unread;
}

bool admission_reply_fits(const struct admission_conn *c, size_t bytes)
{
    const struct room *r = &c->admission->bulkhead.room;
    size_t own = c->memory.unread + bytes;

    if (own <= c->admission->input.base_bytes || MUTANT(replies_without_room)) return true;
    if (!room_has(r, ROOM_REPLIES, bytes)) return false;
    return !c->memory.unread || (own <= PIPELINE_BYTES_MAX && own + bytes <= room_free(r));
}

bool admission_is_overdrawn(const struct admission *a)
{
    const struct room *r = &a->bulkhead.room;

    return r->bytes > OVERDRAFT_FACTOR * r->bytes_max && !MUTANT(replies_without_room);
}

void admission_await_memory(struct admission *a)
{
    admission_wake_at(a, a->self->now + CHECK_INTERVAL);
}

void admission_each_holder(struct admission *a,
                           void (*visit)(void *context, u32 keyspace, size_t bytes), void *context)
{
    LIST_EACH(at, &a->bulkhead.shares)
    {
        const struct share *s = CONTAINER_OF(at, struct share, link);
        visit(context, s->keyspace, s->bytes);
    }
    for (struct admission_conn *c = admission_next(a, NULL); c; c = admission_next(a, c))
        visit(context, scheduler_keyspace(c), c->input.granted + c->memory.unread);
}

/* ---- eviction ---- */

/* The memory that only the client can free, by sending or by reading. A connection with a full input
 * buffer waits for the node, so its input does not count. */
static size_t evictable_bytes(const struct admission_conn *c)
{
    const struct buf *in = &c->stream->in;
    bool is_uploading = c->input.granted && in->len < in->limit && progress_of(c).is_receiving;

    return size_max(is_uploading ? c->input.granted : 0,
                    admission_has_large_output(c) ? c->memory.unread : 0);
}

static void evict(struct admission_conn *c)
{
    if (admission_has_large_output(c)) {
        admission_count_limit(c->admission, LIMIT_MEMORY_REPLIES);
        c->frontend->ops->evict_reader(c);
        buf_done(&c->stream->out);
        c->stream->unsent = 0;
    } else {
        struct admission_refusal why = {LIMIT_MEMORY_LARGE_REQUESTS, EVICT_RETRY_MS};
        c->frontend->ops->evict_request(c, why);
    }
    admission_count_replies(c, progress_of(c).held_bytes);
}

/* Considers the connections that were slow in `slow_checks` checks in a row. Evicts those that hold
 * at least half as much as the largest: one, and more until `free_bytes` of the budget are free. */
static void evict_largest(struct admission *a, u32 slow_checks, size_t free_bytes)
{
    size_t largest = 0;

    for (struct admission_conn *c = admission_next(a, NULL); c; c = admission_next(a, c)) {
        if (c->slow_checks >= slow_checks) largest = size_max(largest, evictable_bytes(c));
    }
    if (!largest) return;
    for (struct admission_conn *c = admission_next(a, NULL); c; c = admission_next(a, c)) {
        if (c->slow_checks < slow_checks || evictable_bytes(c) < size_max(largest / 2, 1)) continue;
        evict(c);
        if (room_free(&a->bulkhead.room) >= free_bytes) return;
    }
}

static void check_speed(struct admission_conn *c)
{
    struct stream *s = c->stream;

    /* The flush updates s->unsent. An internal connection has no socket. */
    if (evictable_bytes(c) && s->impl) env_flush(c->admission->self->env, s);
    struct admission_progress p = progress_of(c);
    u64 transferred = c->consumed + s->in.len + p.written_bytes - s->out.len - s->unsent;
    admission_count_replies(c, p.held_bytes);
    bool is_slow = evictable_bytes(c) && (i32)((u32)transferred - c->transferred) < (i32)SLOW_BYTES;
    c->slow_checks = is_slow ? (u8)u64_min(c->slow_checks + 1u, SLOW_CHECKS) : 0;
    c->transferred = (u32)transferred;
}

void memory_reclaim(struct admission *a, bool has_waiters)
{
    const struct room *r = &a->bulkhead.room;

    if (admission_is_overdrawn(a)) {
        admission_count_limit(a, LIMIT_MEMORY_CONNECTIONS);
        evict_largest(a, 0, 1);
    }
    if (!has_waiters) return;
    admission_await_memory(a);
    if (a->self->now < a->slow_check_at) return;
    a->slow_check_at = a->self->now + CHECK_INTERVAL;
    for (struct admission_conn *c = admission_next(a, NULL); c; c = admission_next(a, c))
        check_speed(c);
    if (!MUTANT(idle_uploads_keep_their_room))
        evict_largest(a, SLOW_CHECKS, 2 * (r->bytes_max / RESERVE_DIVISOR));
}
