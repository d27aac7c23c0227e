/* Several watchers on one stream, from the past, the present and the future. The client stalls the
 * stream, cancels watchers, asks for progress, and resumes on other nodes. */
#include "verify/sim/etcd/workloads.h"

struct watchers {
    struct etcd_watch_record requests[SESSION_WATCHERS_MAX];
};

static void start(struct client *c, u32 slot, i64 revision)
{
    const struct etcd_span spans[] = {SESSION_ALL_KEYS,        {STR("t/"), STR("t0")},
                                      {STR("t/c"), STR("\0")}, {STR("/pods/d"), STR("t/d")},
                                      {.key = STR("t/b")},     {.key = STR("w")}};
    struct etcd_watch_record *r = &((struct watchers *)c->state)->requests[slot];

    session_cancel_watch(c, slot);
    *r = (struct etcd_watch_record){.start_revision = revision};
    r->span = spans[prng_below(&c->chance, ARRAY_LEN(spans))];
    r->prev_kv = !chance_one_in(&c->chance, 3);
    r->no_put = chance_one_in(&c->chance, 8);
    r->no_delete = chance_one_in(&c->chance, 8);
    session_watch(c, slot, r);
}

static void resume(struct client *c, u32 slot)
{
    struct etcd_watch_record *r = &((struct watchers *)c->state)->requests[slot];
    const struct session_watcher *w = &session_of(c)->watchers[slot];

    if (w->record || w->was_compacted || !w->next_revision) return;
    r->start_revision = w->next_revision;
    session_watch(c, slot, r);
}

static void turn(struct client *c)
{
    struct session *s = session_of(c);
    u32 slot = (u32)prng_below(&c->chance, SESSION_WATCHERS_MAX);
    u64 action = prng_below(&c->chance, 100);

    if (client_now(c) < s->stalled_until) {
        if (action < 10) session_request_progress(c);
        return;
    }
    resume(c, slot);
    if (action < 15)
        start(c, slot, session_recent_revision(c));
    else if (action < 18)
        start(c, slot, session_shared(c)->told + (i64)prng_between(&c->chance, 2, 10));
    else if (action < 20)
        session_cancel_watch(c, slot);
    else if (action < 23)
        session_stall(c, chance_between(&c->chance, 50 * NANOS_MS, 1500 * NANOS_MS));
    else if (action < 24 && !s->call_count)
        client_hang_up(c);
    else if (action < 45)
        session_request_progress(c);
    else if (action < 55 && !s->call_count)
        session_kv(c, &(struct etcd_step){
                          .kind = ETCD_STEP_PUT, .span.key = STR("w"), .value = session_value(c)});
}

/* A watch from now must start above the write that the same endpoint has just acknowledged. */
static void on_reply(struct client *c, const struct etcd_record *r, const void *message)
{
    (void)message;
    if (r->wrote) start(c, (u32)prng_below(&c->chance, SESSION_WATCHERS_MAX), 0);
}

const struct session_workload session_watchers = {
    .base = SESSION_WORKLOAD("etcd-watchers", struct watchers), .turn = turn, .on_reply = on_reply};
