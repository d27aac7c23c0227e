/* Holds several leases. Keys move between them. A lease is renewed in good time or within
 * milliseconds of its deadline, where the renewal races the expiry; or it is revoked or abandoned. */
#include "verify/sim/etcd/workloads.h"

/* A long lease outlasts the time for which a new leader expires nothing. */
enum { LEASE_COUNT = 8, KEY_COUNT = 12, SHORT_TTL_SEC = 2, LONG_TTL_SEC = 8 };

struct held_lease {
    i64 id; /* 0: none */
    bool is_busy, is_last_moment;
    nanos due; /* of the next request */
    nanos deadline;
};

struct holder {
    struct held_lease leases[LEASE_COUNT];
};

static void ask(struct client *c, enum etcd_method method, i64 lease)
{
    session_call(c, &(struct etcd_record){.method = method, .lease = lease});
}

static void attach_key(struct client *c, i64 lease)
{
    struct etcd_record put = {.method = ETCD_METHOD_KV, .lease = lease};

    put.step = (struct etcd_step){.kind = ETCD_STEP_PUT, .lease = lease, .value = session_value(c)};
    put.step.span.key = session_text(c, "e/%u", (u32)prng_below(&c->chance, KEY_COUNT));
    session_call(c, &put);
}

static void use(struct client *c, struct held_lease *l)
{
    u64 action = prng_below(&c->chance, 100);

    l->is_busy = true;
    if (!l->id)
        l->id = session_grant(c, chance_one_in(&c->chance, 4) ? LONG_TTL_SEC : SHORT_TTL_SEC);
    else if (l->is_last_moment || action < 45)
        ask(c, ETCD_METHOD_RENEW, l->id);
    else if (action < 85)
        attach_key(c, l->id);
    else
        ask(c, action < 96 ? ETCD_METHOD_TIME_TO_LIVE : ETCD_METHOD_REVOKE, l->id);
}

static void turn(struct client *c)
{
    struct holder *h = c->state;

    for (struct held_lease *l = h->leases; l < h->leases + LEASE_COUNT; l++) {
        if (!l->is_busy && client_now(c) >= l->due) use(c, l);
        if (!l->is_busy) c->next_at = u64_min(c->next_at, l->due);
    }
}

static void plan(struct client *c, struct held_lease *l)
{
    u64 action = prng_below(&c->chance, 100);

    l->is_last_moment = l->id && action < 15;
    l->due = client_now(c) + chance_exponential(&c->chance, 300 * NANOS_MS);
    if (l->is_last_moment) {
        nanos spread = NANOS_MS << prng_below(&c->chance, 7);
        l->due = l->deadline - spread + prng_below(&c->chance, 2 * spread);
    } else if (action < 18) {
        l->id = 0;
    }
}

static void on_reply(struct client *c, const struct etcd_record *r, const void *message)
{
    struct held_lease *l = ((struct holder *)c->state)->leases;

    while (l->id != r->lease) l++;
    l->is_busy = false;
    if (message && r->ttl_sec) l->deadline = r->invoked + (nanos)r->ttl_sec * NANOS_SEC;
    /* A lease that has ended is sometimes used again, which must fail. */
    bool has_ended = r->result == ETCD_RESULT_NO_LEASE || r->method == ETCD_METHOD_REVOKE;
    if (has_ended ? !chance_one_in(&c->chance, 4) : r->method == ETCD_METHOD_GRANT && !message)
        l->id = 0;
    plan(c, l);
}

const struct session_workload session_leases = {
    .base = SESSION_WORKLOAD("etcd-leases", struct holder), .turn = turn, .on_reply = on_reply};
