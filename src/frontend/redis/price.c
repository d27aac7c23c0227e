/* See price.h. */
#include "frontend/redis/price.h"

#include "server/node/node_calls.h"
#include "frontend/redis/door_state.h"

#include <stdio.h>

static void put_level(struct resp_writer *w, const char *name, struct level l, bool is_write)
{
    struct buf text = {0};

    level_print(l, &text);
    resp_bulk_text(w, name);
    resp_bulk(w, is_write ? STR("linearizable") : buf_str(&text));
    buf_done(&text);
}

/* Of an eventual keyspace: so many replicas had to agree, or to have a write; and so many of all did. */
static void put_copies(const struct slot *s, const struct cost *cost, struct resp_writer *w)
{
    char text[32];
    u8 asked = s->req.copies;
    const char *which = s->is_write ? "w" : "r";

    resp_bulk_text(w, "asked");
    if (!asked && !s->is_write && level_bounds_age(s->req.level))
        snprintf(text, sizeof text, "r overlapping w");
    else if (!asked && !s->is_write && !level_is_leaders(s->req.level))
        snprintf(text, sizeof text, "r=1");
    else if (!asked)
        snprintf(text, sizeof text, "%s of the keyspace", which);
    else if (asked >= COPIES_LOCAL_QUORUM)
        snprintf(text, sizeof text, "%s=%s", which,
                 asked == COPIES_ALL      ? "all"
                 : asked == COPIES_QUORUM ? "quorum"
                                          : "local-quorum");
    else
        snprintf(text, sizeof text, "%s=%u", which, asked);
    resp_bulk_text(w, text);
    resp_bulk_text(w, "delivered");
    int used = snprintf(text, sizeof text, "%s=%u of %u", which, cost->copies, cost->copies_of);
    if (cost->standins)
        snprintf(text + used, sizeof text - (size_t)used, " standins=%u", cost->standins);
    resp_bulk_text(w, text);
}

static void put_number(struct resp_writer *w, const char *name, u64 value)
{
    resp_bulk_text(w, name);
    resp_integer(w, (i64)value);
}

static void put_nodes(struct resp_writer *w, const struct cost *cost)
{
    resp_bulk_text(w, "on-disk-at");
    resp_array(w, cost->in_memory ? 0 : cost->node_count);
    for (u32 i = 0; i < cost->node_count && !cost->in_memory; i++)
        resp_integer(w, (i64)cost->nodes[i]);
}

/* [level, p50, p99] of the last minute at this door: what the same read would have cost there, and
 * so what one pays for this level or saves. */
static void put_neighbour(struct slot *s, const char *name, enum level_kind kind,
                          struct resp_writer *w)
{
    struct redis_door *d = s->client->door;
    struct histogram h = {0};

    resp_bulk_text(w, name);
    if (s->is_write || kind == LEVEL_KINDS) {
        resp_null(w);
        return;
    }
    const struct latency *l = latencies_of(d->latencies, s->ask.keyspace,
                                           (enum latency_kind)(LATENCY_READ + kind));
    if (l) recent_read(&l->took, latencies_now(d->latencies), &h);
    resp_array(w, 3);
    resp_bulk_text(w, latency_kind_name((enum latency_kind)(LATENCY_READ + kind)));
    for (u32 per_mille = 500; per_mille <= 990; per_mille += 490) {
        if (h.count)
            resp_integer(w, (i64)histogram_quantile(&h, per_mille));
        else
            resp_null(w); /* nobody reads so */
    }
}

/* Whom this client believes is a question in ledgers alone. */
static u32 count_fields(const struct slot *s) { return 18 + s->client->keyspace->self_governed; }

static void put_fields(struct slot *s, const struct cost *cost, struct resp_writer *w)
{
    nanos now = env_mono(s->client->door->env);

    if (!gateway_has_leader(s->ask.gateway)) {
        put_copies(s, cost, w);
    } else {
        put_level(w, "asked", s->req.level, false);
        put_level(w, "delivered", cost->level, s->is_write);
    }
    put_number(w, "served-by", cost->served_by);
    if (s->client->keyspace->self_governed) {
        char text[32];
        snprintf(text, sizeof text, "node %u", cost->served_by);
        resp_bulk_text(w, "trusts");
        resp_bulk_text(w, text);
    }
    put_number(w, "group", s->ask.order->part);
    put_number(w, "term", cost->term);
    put_number(w, "index", cost->index);
    put_number(w, "hlc", cost->hlc);
    resp_bulk_text(w, "stale-us");
    if (cost->stale_us == COST_UNKNOWN)
        resp_bulk_text(w, "unknown");
    else
        resp_integer(w, (i64)cost->stale_us);
    put_number(w, "round-trips", cost->trips);
    put_number(w, "flushes", cost->flushes);
    put_nodes(w, cost);
    resp_bulk_text(w, "durability");
    resp_bulk_text(w, !s->is_write ? "none" : cost->in_memory ? "memory" : "disk");
    put_number(w, "queued-us", cost->queued_us);
    put_number(w, "replicated-us", cost->replicated_us);
    put_number(w, "waited-us", cost->waited_us);
    put_number(w, "total-us", (now - u64_min(now, s->price.asked_at)) / 1000);
    put_neighbour(s, "stronger", level_stronger((enum level_kind)s->req.level.kind), w);
    put_neighbour(s, "weaker", level_weaker((enum level_kind)s->req.level.kind), w);
}

void redis_price_finish(struct slot *s, const struct gateway_reply *reply)
{
    struct client *c = s->client;
    struct buf out = {0};
    struct resp_writer w = {&out, c->settings.proto};

    redis_calls_audit(s, reply->bytes);
    if (s->trace.span) redis_trace_end(s, reply->bytes);
    if (!reply->cost || reply->bytes.len == 0) { /* nobody served it */
        redis_slot_answer(s, reply->bytes);
        return;
    }
    if (s->price.form == PRICE_ATTRIBUTE) {
        buf_printf(&out, "|%u\r\n", count_fields(s));
        put_fields(s, reply->cost, &w);
        buf_append_str(&out, reply->bytes);
    } else {
        resp_map(&w, count_fields(s) + 1);
        resp_bulk_text(&w, "reply");
        buf_append_str(&out, reply->bytes);
        put_fields(s, reply->cost, &w);
    }
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

void redis_price_want(struct slot *s)
{
    struct client *c = s->client;
    u8 form = PRICE_NONE;

    if (c->settings.price && c->settings.proto >= 3) form = PRICE_ATTRIBUTE;
    if (c->asked_explains) form = PRICE_WRAPPED;
    s->price.form = form;
    if (form == PRICE_NONE) return;
    s->req.wants_cost = true;
    s->price.asked_at = env_mono(c->door->env);
    s->finish = redis_price_finish;
}
