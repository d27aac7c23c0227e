/* Clients take turns at one lock and write behind its fence. A holder sometimes pauses beyond its
 * lease and then writes again. A waiter sometimes loses its lease. Every second client uses
 * the Election service, on the same keys. */
#include "verify/sim/etcd/workloads.h"

#define LOCK_NAME   STR("lock")
#define RENEW_EVERY (600 * NANOS_MS)

enum { TTL_SEC = 2 };

struct locker {
    enum { NEEDS_LEASE, HAS_LEASE, WAITS, NEEDS_TOKEN, HOLDS, GIVES_UP } stage;
    i64 lease, token;
    nanos renew_at, paused_until;
};

static bool uses_election(const struct client *c) { return c->number % 2; }

static void ask(struct client *c, enum etcd_method method)
{
    const struct locker *l = c->state;
    struct etcd_record r = {.method = method, .lease = l->lease};

    if (method == ETCD_METHOD_LOCK) r.lock = LOCK_NAME;
    r.is_election = method == ETCD_METHOD_LOCK && uses_election(c);
    session_call(c, &r);
}

static struct etcd_span own_key(struct client *c, const struct locker *l)
{
    return (struct etcd_span){.key = session_text(c, "lock/%llx", (unsigned long long)l->lease)};
}

static void hold(struct client *c, struct locker *l)
{
    struct etcd_record r = {.method = ETCD_METHOD_KV, .lock = LOCK_NAME, .token = l->token};

    if (chance_one_in(&c->chance, 4)) {
        r = (struct etcd_record){.method = ETCD_METHOD_UNLOCK,
                                 .is_election = uses_election(c),
                                 .leader_revision = l->token,
                                 .step = {.kind = ETCD_STEP_DELETE, .span = own_key(c, l)}};
    } else if (chance_one_in(&c->chance, 25)) {
        l->paused_until = client_now(c) + chance_between(&c->chance, NANOS_SEC, 4 * NANOS_SEC);
        return;
    } else {
        r.step = (struct etcd_step){
            .kind = ETCD_STEP_PUT, .span.key = STR("guarded"), .value = session_value(c)};
    }
    session_call(c, &r);
}

static void turn(struct client *c)
{
    struct locker *l = c->state;

    if (client_now(c) < l->paused_until || session_of(c)->call_count > (l->stage == WAITS)) return;
    if (l->stage != NEEDS_LEASE && l->stage != GIVES_UP && client_now(c) >= l->renew_at) {
        l->renew_at = client_now(c) + RENEW_EVERY;
        ask(c, ETCD_METHOD_RENEW);
        return;
    }
    switch (l->stage) {
    case NEEDS_LEASE: l->lease = session_grant(c, TTL_SEC); break;
    case HAS_LEASE:
        l->stage = WAITS;
        ask(c, ETCD_METHOD_LOCK);
        break;
    case WAITS:
        if (chance_one_in(&c->chance, 40)) ask(c, ETCD_METHOD_REVOKE);
        break;
    case NEEDS_TOKEN:
        session_kv(c, &(struct etcd_step){.kind = ETCD_STEP_RANGE, .span = own_key(c, l)});
        break;
    case HOLDS: hold(c, l); break;
    case GIVES_UP:
        l->stage = NEEDS_LEASE;
        ask(c, ETCD_METHOD_REVOKE);
        break;
    }
}

/* After any doubt the client takes a new lease, because a late request may still delete its key. */
static void on_reply(struct client *c, const struct etcd_record *r, const void *message)
{
    struct locker *l = c->state;

    if (r->method == ETCD_METHOD_GRANT && message) l->stage = HAS_LEASE;
    if (r->method == ETCD_METHOD_LOCK) l->stage = message ? NEEDS_TOKEN : GIVES_UP;
    if (r->method == ETCD_METHOD_UNLOCK) l->stage = message ? HAS_LEASE : GIVES_UP;
    if (r->result == ETCD_RESULT_FENCED) l->stage = GIVES_UP;
    if (r->method == ETCD_METHOD_KV && r->step.kind == ETCD_STEP_RANGE && message) {
        const Etcdserverpb__RangeResponse *m = message;
        l->token = m->n_kvs ? m->kvs[0]->create_revision : 0;
        l->stage = l->token ? HOLDS : GIVES_UP;
    }
}

const struct session_workload session_locks = {
    .base = SESSION_WORKLOAD("etcd-locks", struct locker), .turn = turn, .on_reply = on_reply};
