/* A circuit breaker for each address that is called: where calls fail one after the other, the next ones fail at once, and now and then one
 * is let through to see whether that is over. Source: Nygard 2007, Release It!, chapter 5. */
#pragma once

#include "base/types.h"

#define BREAKER_FAILURES 5 /* in a row, until it opens */
#define BREAKER_REST     NANOS_SEC
#define BREAKER_REST_MAX (30 * NANOS_SEC)

enum breaker_state { BREAKER_CLOSED, BREAKER_OPEN, BREAKER_HALF_OPEN };

struct breaker {   /* zero: closed */
    u32 failures;  /* since the last success */
    nanos rest;    /* how long it stays open */
    nanos open_to; /* 0: it is closed */
    bool probes;   /* one is under way */
};

enum breaker_state breaker_state(const struct breaker *b, nanos now);
bool breaker_lets(struct breaker *b, nanos now); /* false: this call has failed */
void breaker_note(struct breaker *b, bool success, nanos now);
