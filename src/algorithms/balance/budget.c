#include "algorithms/balance/budget.h"

enum { REQUESTS_PER_RETRY = 5, FREE_RETRIES_PER_SECOND = 10 };

static struct retry_second *current(struct retry_budget *b, nanos now)
{
    u64 second = now / NANOS_SEC;
    struct retry_second *s = &b->seconds[second % RETRY_BUDGET_SECONDS];

    if (s->second != second) *s = (struct retry_second){.second = second};
    return s;
}

void retry_budget_note_request(struct retry_budget *b, nanos now) { current(b, now)->requests++; }

bool retry_budget_take(struct retry_budget *b, nanos now)
{
    struct retry_second *latest = current(b, now);
    u64 requests = 0, retries = 0;

    for (const struct retry_second *s = b->seconds; s < b->seconds + RETRY_BUDGET_SECONDS; s++) {
        if (s->second + RETRY_BUDGET_SECONDS <= latest->second) continue;
        requests += s->requests;
        retries += s->retries;
    }
    if (retries >= requests / REQUESTS_PER_RETRY + FREE_RETRIES_PER_SECOND * RETRY_BUDGET_SECONDS)
        return false;
    latest->retries++;
    return true;
}
