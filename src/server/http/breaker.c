#include "server/http/breaker.h"

enum breaker_state breaker_state(const struct breaker *b, nanos now)
{
    if (!b->open_to) return BREAKER_CLOSED;
    return now < b->open_to ? BREAKER_OPEN : BREAKER_HALF_OPEN;
}

bool breaker_lets(struct breaker *b, nanos now)
{
    enum breaker_state state = breaker_state(b, now);

    if (state == BREAKER_CLOSED) return true;
    if (state == BREAKER_OPEN || b->probes) return false;
    b->probes = true;
    return true;
}

void breaker_note(struct breaker *b, bool success, nanos now)
{
    if (success) {
        *b = (struct breaker){0};
        return;
    }
    if (breaker_state(b, now) == BREAKER_OPEN) return; /* of a call that was under way: known */
    b->failures++;
    b->probes = false;
    if (b->failures < BREAKER_FAILURES) return;
    b->rest = b->rest ? b->rest * 2 : BREAKER_REST;
    if (b->rest > BREAKER_REST_MAX) b->rest = BREAKER_REST_MAX;
    b->open_to = now + b->rest;
}
