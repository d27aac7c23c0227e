/* A call's decoded request and its growing response count in the node's budget as input.
 *
 * A wide request needs many times its size, and no error can refuse it. So one call at a time may
 * exceed the budget, and the other large calls wait for that overdraft. The overdraft is not
 * counted while the call works, because admission would evict other clients' connections for it. */
#include "frontend/kafka/listener.h"

#define ALWAYS_FITS_BYTES MIB
/* A call takes about three times its decoded arrays, so the overdraft is a tenth of --memory. */
#define STRICT_MEMORY_SHARE 32

static struct admission *admission_of(const struct kafka_call *call)
{
    return call->frontend->admission.admission;
}

size_t kafka_decoded_bytes_max(const struct kafka_frontend *f)
{
    const struct node_config *c = &f->self->config;
    size_t share = size_max(c->memory_bytes / STRICT_MEMORY_SHARE, ALWAYS_FITS_BYTES);

    return size_min(c->is_memory_strict ? share : SIZE_MAX, KAFKA_DECODED_BYTES_MAX);
}

size_t kafka_inline_decoded_bytes_max(const struct kafka_frontend *f)
{
    bool has_room = room_free(&f->admission.admission->bulkhead.room) > 3 * ALWAYS_FITS_BYTES;

    return has_room ? ALWAYS_FITS_BYTES : KAFKA_LARGE_REQUEST_BYTES;
}

void kafka_call_count(struct kafka_call *call, size_t bytes)
{
    room_change(&admission_of(call)->bulkhead.room, ROOM_INPUT, call->internal.counted_bytes,
                bytes);
    call->internal.counted_bytes = bytes;
}

static size_t used_bytes(const struct kafka_call *call)
{
    return size_max(call->internal.counted_bytes, mem_arena_used(&call->arena));
}

void kafka_call_count_arena(struct kafka_call *call)
{
    if (call->internal.has_ended || call->internal.work || call == call->frontend->overdrawing)
        return;
    kafka_call_count(call, used_bytes(call));
}

bool kafka_call_reserve(struct kafka_call *call, size_t bytes)
{
    size_t total = call->internal.counted_bytes + bytes;

    if (total > ALWAYS_FITS_BYTES && admission_is_overdrawn(admission_of(call))) return false;
    kafka_call_count(call, total);
    return true;
}

bool kafka_call_reserve_arena(struct kafka_call *call)
{
    return kafka_call_reserve(call, used_bytes(call) - call->internal.counted_bytes);
}

bool kafka_call_reserve_input(struct kafka_call *call)
{
    kafka_call_count(call, size_max(used_bytes(call), call->conn->stream.in.len));
    return !admission_is_overdrawn(admission_of(call));
}

/* The size of a request that is still to be decoded is unknown. */
static bool fits(const struct kafka_call *call)
{
    size_t bytes = used_bytes(call);

    return !call->internal.is_decoding &&
           (bytes <= ALWAYS_FITS_BYTES ||
            bytes - call->internal.counted_bytes < room_free(&admission_of(call)->bulkhead.room));
}

bool kafka_call_may_grow(struct kafka_call *call, kafka_step_fn retry, void *context)
{
    struct kafka_frontend *f = call->frontend;

    call->internal.needs_overdraft = !fits(call);
    if (call->internal.needs_overdraft && !f->overdrawing) f->overdrawing = call;
    if (call->internal.needs_overdraft && f->overdrawing == call) return true;
    kafka_call_count(call, used_bytes(call));
    if (!call->internal.needs_overdraft) return true;
    kafka_await(call, &f->overdraft_is_free, NANOS_NEVER, retry, context);
    return false;
}

void kafka_call_has_grown(struct kafka_call *call) { call->internal.needs_overdraft = false; }

void kafka_call_keep_overdraft(struct kafka_call *call) { call->internal.needs_overdraft = true; }

void kafka_overdraft_pass_on(struct kafka_frontend *f)
{
    struct kafka_call *call = f->overdrawing;

    if (!call || (call->internal.needs_overdraft && !call->internal.has_ended)) return;
    f->overdrawing = kafka_raise_first(f, &f->overdraft_is_free);
    kafka_call_count_arena(call);
}
