/* The records of a Fetch request count among the node's unread replies (server/admission/room.h)
 * from the moment a read starts. When that budget runs short, responses get smaller. A request
 * whose first batch does not fit waits in a queue, and meanwhile admission control evicts the
 * clients that do not read.
 *
 * While the queue has a request, every other one gets only its connection's base allowance. So small
 * responses never wait, and cannot keep a large batch waiting.
 *
 * The bytes are not counted for the connection, which would be evicted for a slow disk. */
#include "frontend/kafka/records/fetch.h"

/* After so long, a batch may take more than the replies' part of the budget. The rest may be held
 * by clients that cannot be evicted, or the batch may be larger than that part. */
#define OVERDRAFT_AFTER NANOS_SEC

static struct room *room_of(const struct kafka_frontend *f)
{
    return &f->admission.admission->bulkhead.room;
}

void fetch_count_memory(struct kafka_fetch *fetch)
{
    struct kafka_frontend *f = fetch->call->frontend;
    size_t bytes = size_max(fetch->bytes + fetch->reserved_bytes, fetch->memory.granted_bytes);

    room_change(room_of(f), ROOM_REPLIES, fetch->memory.counted_bytes, bytes);
    f->fetches->record_bytes += bytes - fetch->memory.counted_bytes;
    fetch->memory.counted_bytes = bytes;
}

size_t fetch_memory_left(const struct kafka_fetch *fetch, size_t wanted)
{
    const struct kafka_frontend *f = fetch->call->frontend;
    const struct admission_conn *c = &fetch->call->conn->admission;
    size_t base = c->admission->input.base_bytes;
    size_t own = size_max(base - size_min(base, c->memory.unread), fetch->memory.granted_bytes);
    size_t assured = own - size_min(own, fetch->bytes + fetch->reserved_bytes);

    if (!list_is_empty(&f->awaiting_memory)) return size_min(wanted, assured);
    for (size_t bytes = wanted; bytes > assured; bytes /= 2)
        if (room_has(room_of(f), ROOM_REPLIES, bytes)) return bytes;
    return size_min(wanted, assured);
}

/* Only a first batch can exceed what its read was allowed, and its size is unknown until then. */
bool fetch_may_keep(struct kafka_fetch *fetch, size_t bytes, size_t allowed)
{
    if (bytes <= allowed || fetch_memory_left(fetch, bytes) == bytes) return true;
    fetch->memory.needed_bytes = bytes;
    return false;
}

void fetch_return_grant(struct kafka_fetch *fetch)
{
    fetch->memory.granted_bytes = 0;
    fetch_count_memory(fetch);
}

void fetch_free_records(struct kafka_fetch *fetch)
{
    LIST_EACH(at, &fetch->session->order)
    {
        buf_done(&fetch_partition_at(at)->progress.records);
        buf_done(&fetch_partition_at(at)->progress.aborted);
    }
    list_remove(&fetch->memory.link);
    fetch->bytes = fetch->reserved_bytes = 0;
    fetch_return_grant(fetch);
}

/* ---- the queue ---- */

static struct kafka_fetch *oldest(const struct kafka_frontend *f)
{
    return CONTAINER_OF(f->awaiting_memory.next, struct kafka_fetch, memory.link);
}

void fetch_await_memory(struct kafka_fetch *fetch)
{
    struct kafka_frontend *f = fetch->call->frontend;

    assert(fetch->bytes == 0);
    fetch_return_grant(fetch);
    fetch->memory.since = f->self->now;
    list_push(&f->awaiting_memory, &fetch->memory.link);
    admission_count_limit(f->admission.admission, LIMIT_MEMORY_REPLIES);
    admission_await_memory(f->admission.admission);
}

bool fetch_can_grant_memory(const struct kafka_frontend *f)
{
    if (list_is_empty(&f->awaiting_memory)) return false;
    const struct kafka_fetch *fetch = oldest(f);
    const struct room *room = room_of(f);

    return room_has(room, ROOM_REPLIES, fetch->memory.needed_bytes) ||
           (f->self->now >= fetch->memory.since + OVERDRAFT_AFTER &&
            room->of[ROOM_REPLIES] < room->bytes_max);
}

struct kafka_fetch *fetch_grant_memory(struct kafka_frontend *f)
{
    if (!fetch_can_grant_memory(f)) return NULL;
    struct kafka_fetch *fetch = oldest(f);

    list_remove(&fetch->memory.link);
    fetch->memory.granted_bytes = fetch->memory.needed_bytes;
    fetch->memory.needed_bytes = 0;
    fetch_count_memory(fetch);
    return fetch;
}
