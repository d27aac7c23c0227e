/* See requests.h. */
#include "verify/sim/drill/requests.h"

#include "verify/sim/s3/s3_internal.h"
#include "verify/sim/sides.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

#define TIMEOUT (2 * NANOS_SEC)
/* For an election, and for the timeouts of requests to a node without power. */
#define SERVICE_MAX (20 * NANOS_SEC)
#define BUCKET      "drill"

enum { ITEMS_PER_ROUND = 6, OBJECT_BYTES = 400 };
enum verb { WRITE, READ, DELETE };

/* ---- One item ---- */

static bool report_loss(struct drill *d, const struct drill_items *items, u32 number)
{
    world_violation(d->world, "drill: item %u of %s is lost or changed", number, items->name);
    return false;
}

static bool ask_redis(struct drill *d, const struct drill_items *items, enum verb verb, u32 number)
{
    static const char *const commands[] = {"SET", "GET", "DEL"};
    struct program *p = &d->program;
    char line[96];
    bool ok = true;

    if (!program_is_connected(p, 0)) {
        (void)snprintf(line, sizeof line, "SELECT %s\n", items->name);
        if (!program_dial(p, 0, operator_any_node(d))) return false;
        ok = program_exchange(p, 0, str_of(line), 1, TIMEOUT) && program_reply_is(p, "+");
    }
    (void)snprintf(line, sizeof line, "%s drill:%u%s\n", commands[verb], number,
                   verb == WRITE ? " kept" : "");
    if (ok && program_exchange(p, 0, str_of(line), 1, TIMEOUT) && !program_reply_is(p, "-"))
        return verb != READ || program_reply_has(p, "kept") || report_loss(d, items, number);
    program_hang_up(p, 0);
    return operator_not_yet(d, "%s in %s: %.*s", commands[verb], items->name, STR_ARG(p->reply));
}

static bool ask_s3(struct drill *d, const struct drill_items *items, enum verb verb, u32 number)
{
    static const char *const methods[] = {"PUT", "GET", "DELETE"};
    const struct node_config *node = operator_any_node(d);
    char target[64], host[NODE_HOST_MAX + 8], body[OBJECT_BYTES + 1];
    struct buf text = {0};
    struct http_field fields[8];
    u32 count = 0;

    (void)snprintf(target, sizeof target, "/%s/%u", items->name, number);
    (void)snprintf(body, sizeof body, "%*u", OBJECT_BYTES, number);
    (void)snprintf(host, sizeof host, "%s:%u", node->host, node->s3_port);
    s3_sign(&(struct s3_message){.method = methods[verb], .target = str_of(target)}, host,
            d->world->now, &text);
    struct http_fields lines = {buf_str(&text)};
    while (count < ARRAY_LEN(fields) && http_fields_next(&lines, &fields[count])) count++;
    const struct http_client_request request = {
        .method = str_of(methods[verb]),
        .target = str_of(target),
        .fields = {fields + 1, count - 1}, /* without Host */
        .body = str_of(verb == WRITE ? body : ""),
        .deadline = d->world->now + 4 * TIMEOUT};
    u32 status = program_ask_http(&d->program, node->host, node->s3_port, &request);
    buf_done(&text);
    if (status / 100 != 2) return operator_not_yet(d, "%s %s: %u", methods[verb], target, status);
    return verb != READ || str_equal(d->program.reply, str_of(body)) ||
           report_loss(d, items, number);
}

static bool ask_range(struct drill *d, const struct drill_items *items, enum verb verb, u32 first,
                      u32 end)
{
    static const char *const names[] = {"a promised write", "a promised read", "a delete"};

    for (u32 number = first; number < end; number++) {
        struct operator_wait wait = operator_wait_for(d, names[verb], SERVICE_MAX);
        while (!(items->is_bucket ? ask_s3 : ask_redis)(d, items, verb, number))
            if (!operator_retry(d, &wait)) return false;
    }
    program_hang_up(&d->program, 0);
    return true;
}

/* ---- Promises ---- */

/* Of all keyspaces whose names begin with `prefix`. */
static bool is_promised(const struct drill *d, const char *prefix)
{
    const struct json *j = &d->promise;
    u32 all = j->count ? json_get(j, 0, "keyspaces") : 0;

    for (u32 k = all ? json_each(j, all, 0) : 0; k; k = json_each(j, all, k))
        if (str_begins(json_get_str(j, k, "name"), str_of(prefix)) &&
            json_get_u64(j, k, "serving") < json_get_u64(j, k, "groups"))
            return false;
    return true;
}

static feature_set promised_workloads(const struct drill *d)
{
    static const struct {
        enum feature feature;
        const char *prefix;
    } rows[] = {{FEATURE_ETCD, "etcd"}, {FEATURE_KAFKA, "topic"}, {FEATURE_S3, SIM_S3_COPIES}};
    feature_set promised = 0;

    for (u32 i = 0; i < ARRAY_LEN(rows); i++)
        if (is_promised(d, rows[i].prefix)) promised |= FEATURE_BIT(rows[i].feature);
    return promised & d->world->swarm->drawn;
}

static bool workloads_have_written(struct drill *d, u32 eventual_writes)
{
    const struct world *w = d->world;
    feature_set missing = promised_workloads(d) & ~w->swarm->reached;

    if (missing) return operator_not_yet(d, "%s", feature_name((u32)__builtin_ctzll((u64)missing)));
    if (!(w->swarm->drawn & KINDS_EVENTUAL) || !is_promised(d, "eventual") ||
        !is_promised(d, "causal"))
        return true;
    return sides_acknowledged(w) > eventual_writes || operator_not_yet(d, "carts");
}

bool requests_expect_service(struct drill *d)
{
    u32 eventual_writes = d->world->sides ? sides_acknowledged(d->world) : 0;

    d->world->swarm->reached &= ~promised_workloads(d);
    for (struct drill_items *items = d->items; items < d->items + d->keyspace_count; items++) {
        if (!is_promised(d, items->name)) continue;
        u32 earlier = (u32)u64_min(items->next, items->first + ITEMS_PER_ROUND);
        if (!ask_range(d, items, READ, items->first, earlier) ||
            !ask_range(d, items, WRITE, items->next, items->next + ITEMS_PER_ROUND))
            return false;
        items->next += ITEMS_PER_ROUND;
    }
    struct operator_wait wait = operator_wait_for(d, "a promised write of a workload", SERVICE_MAX);
    while (!workloads_have_written(d, eventual_writes))
        if (!operator_retry(d, &wait)) return false;
    json_done(&d->promise);
    return true;
}

/* A ledger's history grows with each delete. */
bool requests_delete_oldest(struct drill *d)
{
    for (struct drill_items *items = d->items; items < d->items + d->keyspace_count; items++) {
        if (items->first == items->next || str_begins(str_of(items->name), STR("ledger"))) continue;
        if (!ask_range(d, items, DELETE, items->first, items->first + 1)) return false;
        items->first++;
    }
    return true;
}

bool requests_read_back(struct drill *d)
{
    for (struct drill_items *items = d->items; items < d->items + d->keyspace_count; items++)
        if (!ask_range(d, items, READ, items->first, items->next) ||
            !ask_range(d, items, DELETE, items->first, items->next))
            return false;
    return true;
}

/* ---- The beginning ---- */

static void add_keyspace(struct drill *d, str name, bool is_bucket)
{
    assert(d->keyspace_count < DRILL_KEYSPACES_MAX);
    struct drill_items *items = &d->items[d->keyspace_count++];
    (void)snprintf(items->name, sizeof items->name, "%.*s", STR_ARG(name));
    items->is_bucket = is_bucket;
}

/* The swarm names a keyspace after its kind. */
static bool find_keyspace(struct drill *d, enum feature kind)
{
    const struct json *j = &d->answer;

    if (!operator_get(d, operator_any_node(d), "/v1/keyspaces")) return false;
    u32 all = json_get(j, 0, "keyspaces");
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        str name = json_get_str(j, k, "name");
        if (!str_begins(name, str_of(feature_name(kind)))) continue;
        if (FEATURE_BIT(kind) & KINDS_LINEARIZABLE) add_keyspace(d, name, false);
        return true;
    }
    return operator_not_yet(d, "%s", feature_name(kind));
}

/* After the workload's bucket, so that both share its small pool. */
static bool create_bucket(struct drill *d)
{
    const char *code = d->world->s3->code;
    char target[96];

    (void)snprintf(target, sizeof target,
                   "/v1/keyspaces?name=" BUCKET "&model=bucket&code=%c%%2B%c", code[0], code[2]);
    return operator_get(d, operator_any_node(d), "/v1/keyspaces/" SIM_S3_CODED) &&
           (operator_ask(d, operator_any_node(d), "POST", target) == 200 ||
            program_reply_has(&d->program, "EXISTS"));
}

bool requests_begin(struct drill *d)
{
    struct operator_wait wait = operator_wait_for(d, "the keyspaces", SERVICE_MAX);

    for (enum feature kind = 0; kind < FEATURE_KINDS; kind++)
        while (swarm_has(d->world, kind) && !find_keyspace(d, kind))
            if (!operator_retry(d, &wait)) return false;
    while (d->world->s3 && !create_bucket(d))
        if (!operator_retry(d, &wait)) return false;
    if (d->world->s3) add_keyspace(d, STR(BUCKET), true);
    return requests_expect_service(d);
}
