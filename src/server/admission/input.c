/* Input buffers. Each connection has the base allowance. The buffer of a larger request doubles each
 * time the client has filled it, so a slow upload holds little. A connection whose next step does
 * not fit into the budget waits in a queue, unread. One waiting connection is exempt from the
 * budget; otherwise connections that each hold part of a request could deadlock. */
#include "base/mutant.h"
#include "server/admission/admission_internal.h"

#define BASE_DIVISOR   4u /* all base allowances together are a quarter of the budget */
#define BASE_BYTES_MIN (4 * KIB)

/* The allowance changes only when the number of connections has doubled or halved. */
void input_rebalance(struct admission *a)
{
    u32 count = a->count + 1;

    if (count < 2 * a->input.base_count && 2 * count > a->input.base_count) return;
    if (MUTANT(thousands_have_large_parts)) return;
    size_t bytes = a->bulkhead.room.bytes_max / BASE_DIVISOR / count;
    a->input.base_count = count;
    a->input.base_bytes = size_min(size_max(bytes, BASE_BYTES_MIN), INPUT_SMALL_BYTES);
    for (struct admission_conn *c = admission_next(a, NULL); c; c = admission_next(a, c)) {
        if (admission_has_large_input(c)) continue;
        c->stream->in.limit = a->input.base_bytes;
        /* Reading has paused, so an incomplete request must ask for more. */
        if (c->stream->in.len >= c->stream->in.limit) admission_wake(c);
    }
}

/* Counts what the connection may come to hold above the base allowance. */
static void count_granted(struct admission_conn *c, size_t parser_bytes)
{
    size_t bytes = c->stream->in.limit + parser_bytes;

    bytes -= size_min(bytes, c->admission->input.base_bytes);
    room_change(&c->admission->bulkhead.room, ROOM_INPUT, c->input.granted, bytes);
    c->input.granted = bytes;
}

static size_t next_step(const struct admission_conn *c)
{
    size_t limit = c->stream->in.limit;

    return size_min(c->input.wanted, size_max(2 * limit, INPUT_SMALL_BYTES)) - limit;
}

static void grant_step(struct admission_conn *c)
{
    struct buf *in = &c->stream->in;

    list_remove(&c->input.link);
    in->limit += next_step(c);
    /* Assume that the parser's memory keeps growing in proportion to the input. */
    count_granted(c, progress_of(c).parser_bytes * in->limit / in->len);
    /* No more than was granted: in huge pages, or in a reused chunk, unwritten bytes are resident. */
    buf_reserve(in, in->limit - size_min(in->len, in->limit));
}

/* Incomplete requests are cheap to send, so an unknown client may not start one in the reserve. */
static bool step_fits(const struct admission_conn *c)
{
    const struct room *r = &c->admission->bulkhead.room;
    size_t reserve = c->is_established || c->input.granted ? 0 : r->bytes_max / RESERVE_DIVISOR;

    return c->admission->input.exempt == c || room_has(r, ROOM_INPUT, next_step(c) + reserve);
}

enum admission_input admission_request_input(struct admission_conn *c, size_t bytes)
{
    struct admission *a = c->admission;

    assert(!c->is_closed);
    assert(bytes > c->stream->in.limit);
    c->input.wanted = size_max(c->input.wanted, bytes);
    if (c->stream->in.len < c->stream->in.limit || !list_is_empty(&c->input.link))
        return ADMISSION_INPUT_UNCHANGED;
    if (step_fits(c)) {
        grant_step(c);
        return ADMISSION_INPUT_GRANTED;
    }
    list_push(c->is_established ? &a->input.established : &a->input.unknown, &c->input.link);
    admission_await_memory(a);
    admission_count_limit(a, LIMIT_MEMORY_LARGE_REQUESTS);
    return ADMISSION_INPUT_QUEUED;
}

void admission_release_input(struct admission_conn *c)
{
    struct admission *a = c->admission;
    size_t buffered = c->is_closed ? 0 : c->stream->in.len; /* stays counted */

    c->stream->in.limit = size_max(buffered, a->input.base_bytes);
    c->input.wanted = 0;
    count_granted(c, 0);
    list_remove(&c->input.link);
    if (a->input.exempt == c) a->input.exempt = NULL;
}

static struct admission_conn *first_waiting(struct admission *a)
{
    struct list *at = list_first(&a->input.established);

    if (!at) at = list_first(&a->input.unknown);
    return at ? CONTAINER_OF(at, struct admission_conn, input.link) : NULL;
}

bool admission_needs_input_memory(const struct admission *a)
{
    const struct room *r = &a->bulkhead.room;
    bool has_waiters = !list_is_empty(&a->input.established) || !list_is_empty(&a->input.unknown);

    return has_waiters && room_free(r) < 2 * (r->bytes_max / RESERVE_DIVISOR);
}

bool input_grant_waiting(struct admission *a)
{
    struct admission_conn *c;

    while ((c = first_waiting(a))) {
        if (!a->input.exempt) a->input.exempt = c;
        if (!step_fits(c)) return true;
        grant_step(c);
        c->frontend->ops->input_granted(c);
    }
    return false;
}
