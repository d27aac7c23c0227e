/* See call_receiver.h. */
#include "verify/sim/call_receiver.h"

#include "base/mem.h"

#define WAIT_MAX  (120 * NANOS_SEC) /* a backoff lasts up to 60 s, and an open breaker 30 s */
#define WAIT_STEP (100 * NANOS_MS)

static void check_idempotency_key(struct world *w, const struct call_receiver *r,
                                  struct received_call call)
{
    for (const struct received_call *old = r->calls; old < r->calls + r->count; old++) {
        bool is_repeat = old->key == call.key && old->value == call.value;
        if (is_repeat == (old->idempotency_key == call.idempotency_key)) continue;
        world_violation(w, "calls: change %llu of key %u has %s", (unsigned long long)call.value,
                        call.key,
                        is_repeat ? "two idempotency keys" : "the idempotency key of another");
        return;
    }
}

void call_receiver_accept(struct world *w, struct call_receiver *r, struct received_call call)
{
    assert(call.key < CALL_KEYS);
    if (r->count) check_idempotency_key(w, r, call);
    if (call.value <= r->accepted[call.key]) return;
    if (call.value > r->accepted[call.key] + 1)
        world_violation(w, "calls: change %llu of key %u arrives after change %llu",
                        (unsigned long long)call.value, call.key,
                        (unsigned long long)r->accepted[call.key]);
    r->accepted[call.key] = call.value;
    r->calls = mem_grow(r->calls, r->count, &r->cap, sizeof *r->calls);
    r->calls[r->count++] = call;
}

static bool has_all(const struct call_receiver *r)
{
    for (u32 key = 0; key < CALL_KEYS; key++)
        if (r->accepted[key] < r->acknowledged[key]) return false;
    return true;
}

void call_receiver_finish(struct world *w, const struct call_receiver *r)
{
    for (nanos end = w->now + WAIT_MAX; !w->stopped && !has_all(r) && w->now < end;)
        world_run(w, w->now + WAIT_STEP);
    if (!w->stopped && !has_all(r))
        world_violation(w, "calls: after healing, an acknowledged change never arrives");
    if (r->count) world_say(w, NULL, "the service has accepted %u changes", r->count);
}
