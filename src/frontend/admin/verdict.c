/* See verdict.h. */
#include "frontend/admin/verdict.h"

#include "base/mem.h"
#include "frontend/admin/page.h"
#include "server/peers/peers.h"
#include "server/tolerance/inventory.h"
#include "server/tolerance/local.h"
#include "server/tolerance/output.h"
#include "server/tolerance/successor.h"

#define ROUND_INTERVAL (100 * NANOS_MS) /* at least, from the end of a round to the next */
#define PROBE_AGE_MAX  NANOS_SEC        /* of the verdict in /metrics and /readyz */
#define SILENCE_MAX    NANOS_SEC        /* a node that hangs is not asked, and delays no answer */

struct verdict {
    struct page_question questions[NODE_MEMBERS_MAX + 1];
    u32 count; /* 0: no round is under way */
    bool is_wanted, is_repeated;
    nanos began, next_at;

    struct tolerance *latest;
    nanos latest_began;
};

static const struct core *founded_map(const struct admin_door *d)
{
    const struct core *map = node_cluster(d->node) ? map_newest(node_map(d->node)) : NULL;

    return map && core_cluster(map) ? map : NULL;
}

/* ---- Rounds ---- */

bool verdict_tell(struct admin_door *d, struct buf *out)
{
    tolerance_put_inventory(d->node, out);
    return out->len > 0;
}

static void begin_round(struct admin_door *d, struct verdict *v)
{
    const struct peers *peers = node_peers(d->node);
    node_id ids[NODE_MEMBERS_MAX];
    u32 count = peers_connected(peers, QUORATE_LEVEL_MIN, ids);

    v->began = d->self->now;
    page_ask(d, &v->questions[v->count++], d->self->config.self, VERDICT_QUESTION);
    for (u32 i = 0; i < count; i++) {
        struct page_question *q = &v->questions[v->count++];
        *q = (struct page_question){.node = ids[i], .what = peers_level(peers, ids[i])};
        if (q->what >= INVENTORY_LEVEL && peers_silence(peers, ids[i]) <= SILENCE_MAX)
            page_ask(d, q, ids[i], VERDICT_QUESTION);
    }
}

static void drop_round(struct verdict *v)
{
    while (v->count) page_question_done(&v->questions[--v->count]);
}

/* A round that meets a change of the map is repeated once. */
static void end_round(struct admin_door *d, struct verdict *v, const struct core *map)
{
    struct tolerance_report reports[ARRAY_LEN(v->questions)];

    for (u32 i = 0; i < v->count; i++) {
        const struct page_question *q = &v->questions[i];
        if (q->is_open) return;
        reports[i] = (struct tolerance_report){buf_str(&q->body), q->node,
                                               .is_older = i && q->what < INVENTORY_LEVEL};
    }
    struct tolerance *t = tolerance_new(map, reports, v->count);
    drop_round(v);
    v->next_at = d->self->now + ROUND_INTERVAL;
    v->is_wanted = v->is_repeated = t->maps_differ && !v->is_repeated;
    tolerance_free(v->is_repeated ? t : v->latest);
    if (v->is_repeated) return;
    v->latest = t;
    v->latest_began = v->began;
}

void verdict_turn(struct admin_door *d)
{
    struct verdict *v = d->verdict;
    const struct core *map = v && v->is_wanted ? founded_map(d) : NULL;

    if (map && !v->count && d->self->now >= v->next_at) begin_round(d, v);
    if (map && v->count) end_round(d, v, map);
}

nanos verdict_deadline(const struct admin_door *d)
{
    const struct verdict *v = d->verdict;

    return v && v->is_wanted && !v->count && founded_map(d) ? u64_max(v->next_at, d->self->now)
                                                            : NANOS_NEVER;
}

void verdict_free(struct admin_door *d)
{
    if (!d->verdict) return;
    drop_round(d->verdict);
    tolerance_free(d->verdict->latest);
    mem_free(d->verdict);
}

static const struct tolerance *verdict_since(struct admin_door *d, nanos since)
{
    if (!d->verdict) d->verdict = mem_zalloc(sizeof *d->verdict);
    if (d->verdict->latest && d->verdict->latest_began >= since) return d->verdict->latest;
    d->verdict->is_wanted = true;
    return NULL;
}

bool verdict_put(struct admin_door *d, nanos since, struct buf *out)
{
    const struct tolerance *t = verdict_since(d, since);

    if (t) tolerance_put_json(t, (struct tolerance_question){0}, out);
    return t;
}

/* ---- Clients that wait ---- */

struct verdict_wait {
    struct admin_wait wait;
    void (*answer)(const struct verdict_wait *w, const struct tolerance *t, struct admin_reply *r);
    struct admin_door *frontend;
    nanos since;
    bool is_anonymous, is_successor, wipes;
    u32 node_count;
    u64 nodes[TOLERANCE_NODES_MAX];
};

static void drop_wait(struct admin_client *c)
{
    mem_free(CONTAINER_OF(c->wait, struct verdict_wait, wait));
}

static void poll_wait(struct admin_client *c)
{
    struct verdict_wait *w = CONTAINER_OF(c->wait, struct verdict_wait, wait);
    const struct tolerance *t = verdict_since(c->door, w->since);
    struct admin_reply r = {.status = 200, .type = "text/plain; charset=utf-8"};

    if (!t) return;
    w->answer(w, t, &r);
    admin_wait_drop(c);
    admin_http_answered(c, &r);
    buf_done(&r.body);
}

static void await_verdict(struct admin_request *r, nanos age_max, const struct verdict_wait *wanted)
{
    struct verdict_wait *w = mem_alloc(sizeof *w);

    *w = *wanted;
    w->wait = (struct admin_wait){poll_wait, drop_wait};
    w->frontend = r->door;
    w->since = r->door->self->now - u64_min(age_max, r->door->self->now);
    admin_wait_begin(r->client, &w->wait);
}

/* ---- Routes ---- */

static void answer_tolerance(const struct verdict_wait *w, const struct tolerance *t,
                             struct admin_reply *r)
{
    struct tolerance_question q = {.wipes = w->wipes};

    for (u32 i = 0; i < w->node_count; i++) {
        q.nodes |= tolerance_node(t, w->nodes[i]);
        if (tolerance_node(t, w->nodes[i])) continue;
        admin_refuse(r, 404, "NOSUCH", "node %lu is not a member of the cluster", w->nodes[i]);
        return;
    }
    r->type = "application/json";
    tolerance_put_json(t, q, &r->body);
}

static bool take_nodes(str list, struct verdict_wait *w)
{
    i64 id;

    do {
        if (!str_to_i64(str_cut(&list, ','), &id) || id < 1) return false;
        if (w->node_count == ARRAY_LEN(w->nodes)) return false;
        w->nodes[w->node_count++] = (u64)id;
    } while (list.at);
    return true;
}

void verdict_get(struct admin_request *r)
{
    struct verdict_wait w = {.answer = answer_tolerance};
    str list = admin_param(r->params, "wipe");

    w.wipes = list.at;
    if (!w.wipes) list = admin_param(r->params, "stop");
    if (admin_param_unknown(r->params).len || (list.at && !take_nodes(list, &w)))
        admin_refuse(r->reply, 400, "INVALID",
                     "this route takes either stop= or wipe=, with node ids like 2,3");
    else if (admin_map(r))
        await_verdict(r, 0, &w);
}

static void answer_metrics(const struct verdict_wait *w, const struct tolerance *t,
                           struct admin_reply *r)
{
    r->type = "text/plain; version=0.0.4; charset=utf-8";
    node_metrics(w->frontend->node, &r->body);
    if (t) tolerance_put_metrics(t, &r->body);
}

void verdict_get_metrics(struct admin_request *r)
{
    struct verdict_wait w = {.answer = answer_metrics, .frontend = r->door};

    if (founded_map(r->door))
        await_verdict(r, PROBE_AGE_MAX, &w);
    else
        answer_metrics(&w, NULL, r->reply);
}

static void answer_ready(const struct verdict_wait *w, const struct tolerance *t,
                         struct admin_reply *r)
{
    node_id self = w->frontend->self->config.self;
    bool is_stopping = t->silent & tolerance_node(t, self); /* and so reports no lost copy */
    const struct owner_verdict *o = tolerance_awaits_node(t, self);
    const char *cause = o ? "this node has lost its copy" : "a removed node had a copy";

    if (!o && w->is_successor) o = successor_awaited_owner(t);
    r->status = o || is_stopping ? 503 : 200;
    if (!o || w->is_anonymous)
        buf_append_text(&r->body, r->status == 200 ? "ok\n" : "not ready\n");
    else
        buf_printf(&r->body,
                   "%s of %.*s, which tolerates no further failure; "
                   "quorate status shows what the repair waits for\n",
                   cause, STR_ARG(core_str(&o->label)));
}

void verdict_get_ready(struct admin_request *r)
{
    bool is_successor = successor_is_self(r->door->self, founded_map(r->door));

    if (is_successor || tolerance_has_lost_copy(r->door->node))
        await_verdict(r, is_successor ? 0 : PROBE_AGE_MAX,
                      &(struct verdict_wait){.answer = answer_ready,
                                             .is_successor = is_successor,
                                             .is_anonymous = admin_is_stranger(r)});
    else
        buf_append_text(&r->reply->body, "ok\n");
}
