/* A retry budget: retries may add a fifth to the requests of the last ten seconds, plus ten a
 * second. So retries cannot multiply the load on backends that are already failing. */
#pragma once

#include "base/types.h"

#define RETRY_BUDGET_SECONDS 10

struct retry_budget { /* zero to start */
    struct retry_second {
        u64 second, requests, retries;
    } seconds[RETRY_BUDGET_SECONDS];
};

void retry_budget_note_request(struct retry_budget *b, nanos now);
bool retry_budget_take(struct retry_budget *b, nanos now); /* false: the budget is spent */
