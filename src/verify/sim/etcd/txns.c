/* Random requests with every option on a few keys, several at a time, nested Txns included. A write
 * is often followed at once by a serializable read, which must not be behind it. */
#include "verify/sim/etcd/workloads.h"

enum { KEY_COUNT = 8, DEPTH_MAX = 3, BRANCH_MAX = 4, CALLS_AT_ONCE = 3 };

struct generator {
    struct client *client;
    struct prng *chance;
    str last_value;
    /* One bit for each key. A request may not put a key twice, nor put and delete it. */
    u32 put, deleted;
    u32 endpoint; /* of the last request */
};

static str key_of(const struct generator *g, u32 key)
{
    return session_text(g->client, "t/%c", 'a' + key);
}

static struct etcd_span draw_span(const struct generator *g, u32 *keys)
{
    u32 first = (u32)prng_below(g->chance, KEY_COUNT);
    u32 end = (u32)prng_between(g->chance, first + 1, KEY_COUNT);

    if (chance_one_in(g->chance, 2)) {
        *keys = 1u << first;
        return (struct etcd_span){.key = key_of(g, first)};
    }
    *keys = (1u << end) - (1u << first);
    return (struct etcd_span){key_of(g, first), key_of(g, end)};
}

static i64 draw_bound(const struct generator *g)
{
    i64 revision = session_shared(g->client)->told - (i64)prng_below(g->chance, 60);
    return revision > 0 && chance_one_in(g->chance, 8) ? revision : 0;
}

/* The order of equal rows is unspecified, so a range is sorted only by a field that is unique:
 * values here, revisions where each request writes one key. */
static struct etcd_step draw_range(const struct generator *g)
{
    struct prng *p = g->chance;
    struct etcd_step s = {.kind = ETCD_STEP_RANGE};
    u32 keys;

    s.span = draw_span(g, &keys);
    if (chance_one_in(p, 4)) s.sort_by = ETCD_FIELD_VALUE;
    if (chance_one_in(p, 5)) {
        s.span = (struct etcd_span){STR("/pods/"), STR("/pods0")};
        s.sort_by = chance_one_in(p, 2) ? ETCD_FIELD_CREATE : ETCD_FIELD_MOD;
    } else if (!s.sort_by && chance_one_in(p, 5)) {
        s.span = SESSION_ALL_KEYS;
    }
    s.descending = chance_one_in(p, 4);
    s.keys_only = s.sort_by != ETCD_FIELD_VALUE && chance_one_in(p, 5);
    s.count_only = chance_one_in(p, 10);
    if (chance_one_in(p, 3)) s.limit = (i64)prng_between(p, 1, 5);
    if (chance_one_in(p, 4)) s.revision = session_recent_revision(g->client);
    s.mod_min = draw_bound(g);
    s.mod_max = draw_bound(g);
    s.create_min = draw_bound(g);
    s.create_max = draw_bound(g);
    return s;
}

static struct etcd_step draw_put(struct generator *g)
{
    u32 key = (u32)prng_below(g->chance, KEY_COUNT);
    struct etcd_step s = {.kind = ETCD_STEP_PUT, .span.key = key_of(g, key)};

    if ((g->put | g->deleted) & 1u << key) return draw_range(g);
    g->put |= 1u << key;
    s.prev_kv = chance_one_in(g->chance, 2);
    s.ignore_value = chance_one_in(g->chance, 15);
    s.ignore_lease = chance_one_in(g->chance, 15);
    if (!s.ignore_value) g->last_value = s.value = session_value(g->client);
    return s;
}

static struct etcd_step draw_delete(struct generator *g)
{
    struct etcd_step s = {.kind = ETCD_STEP_DELETE};
    u32 keys;

    s.span = draw_span(g, &keys);
    s.prev_kv = chance_one_in(g->chance, 2);
    if (g->put & keys) return draw_range(g);
    g->deleted |= keys;
    return s;
}

static struct etcd_condition draw_condition(const struct generator *g)
{
    struct prng *p = g->chance;
    struct etcd_condition c = {.value = g->last_value};
    u32 keys;

    c.span = draw_span(g, &keys);
    c.field = (enum etcd_field)prng_between(p, ETCD_FIELD_VERSION, ETCD_FIELD_LEASE);
    c.relation = (enum etcd_relation)prng_below(p, 4);
    if (c.field == ETCD_FIELD_VERSION) c.number = (i64)prng_below(p, 3);
    if ((c.field == ETCD_FIELD_CREATE || c.field == ETCD_FIELD_MOD) && !chance_one_in(p, 3))
        c.number = session_shared(g->client)->told - (i64)prng_below(p, 20);
    return c;
}

static struct etcd_step draw_step(struct generator *g, u32 depth);

static struct etcd_steps draw_branch(struct generator *g, u32 depth)
{
    struct etcd_step steps[BRANCH_MAX];
    u32 count = (u32)prng_below(g->chance, BRANCH_MAX + 1);

    for (u32 i = 0; i < count; i++) steps[i] = draw_step(g, depth);
    return session_steps(g->client, steps, count);
}

static struct etcd_step draw_step(struct generator *g, u32 depth)
{
    u64 kind = prng_below(g->chance, depth == DEPTH_MAX ? 7 : depth ? 10 : 16);
    struct etcd_step s = {.kind = ETCD_STEP_TXN};

    if (kind < 3) return draw_put(g);
    if (kind < 6) return draw_range(g);
    if (kind < 7) return draw_delete(g);
    s.condition_count = (u32)prng_below(g->chance, 3);
    s.conditions = etcd_history_alloc(&session_shared(g->client)->history, s.condition_count,
                                      sizeof *s.conditions);
    for (u32 i = 0; i < s.condition_count; i++) s.conditions[i] = draw_condition(g);
    s.success = draw_branch(g, depth + 1);
    s.failure = draw_branch(g, depth + 1);
    return s;
}

static void send_step(struct client *c, const struct etcd_step *s)
{
    bool is_streamed = s->kind == ETCD_STEP_RANGE && chance_one_in(&c->chance, 3);

    session_call(
        c, &(struct etcd_record){.method = ETCD_METHOD_KV, .step = *s, .is_streamed = is_streamed});
}

static void turn(struct client *c)
{
    struct generator *g = c->state;

    if (session_of(c)->call_count >= CALLS_AT_ONCE) return;
    bool is_new_endpoint = g->endpoint != session_of(c)->endpoint; /* may have just restarted */
    *g = (struct generator){.client = c,
                            .chance = &c->chance,
                            .last_value = g->last_value,
                            .endpoint = session_of(c)->endpoint};
    struct etcd_step s = is_new_endpoint ? draw_range(g) : draw_step(g, 0);
    s.serializable = is_new_endpoint || (s.kind == ETCD_STEP_RANGE && chance_one_in(&c->chance, 3));
    send_step(c, &s);
}

static void on_reply(struct client *c, const struct etcd_record *r, const void *message)
{
    (void)message;
    if (!r->wrote || c->stopping || chance_one_in(&c->chance, 2)) return;
    struct etcd_step s = draw_range(c->state);
    s.serializable = !chance_one_in(&c->chance, 3);
    send_step(c, &s);
}

const struct session_workload session_txns = {
    .base = SESSION_WORKLOAD("etcd-txns", struct generator), .turn = turn, .on_reply = on_reply};
