/* Writes to copies of a partition: one executes, the others are told, and as many as are wanted have it. */
#include "server/engine/ring/copies_calls.h"

#include "replica/machine/spread.h"
#include "model/ring/ring.h"

void call_judge_write(struct call *k)
{
    if (!k->client || k->is_own_under_way) return;
    if (call_has_enough(k) || MUTANT(ring_answered_by_one_disk)) {
        k->told.bytes = buf_str(&k->reply);
        copies_saw(k->client->order, &k->need);
        call_answer(k, &k->told);
    } else if (!k->under_way && !call_waits_for_map(k)) {
        call_refuse(k, MUTANT(ring_unknown_told_as_refused)
                           ? OUTCOME_NO_QUORUM
                           : OUTCOME_UNKNOWN); /* some have it, and it will spread */
    }
}

void call_told(struct other *o, bool has)
{
    struct call *k = o->call;

    k->under_way--;
    o->has = has;
    if (!has && o->at->exchange) exchange_soon(o->at->exchange);
    call_judge_write(k);
    call_free_if_over(k);
}

void call_merged(struct other *o, bool has)
{
    struct call *k = o->call;

    o->fence = o->at->fence;
    bool lacks_causes = has && k->copies->is_causal && !dots_covers(&o->at->said, &k->made);
    if (MUTANT(ring_effect_before_cause)) lacks_causes = false;
    if (!lacks_causes || !call_bring_causes(o)) call_told(o, has && !lacks_causes);
}

static void on_merged(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct other *o = CONTAINER_OF(req, struct other, req);

    call_merged(o, !reply->failed && !reply->outcome.kind &&
                       copy_said(o->at, reply->bytes, o->call->copies->set.front->self->now));
}

struct rcbuf *call_entry_of_news(const struct copies *c, str news)
{
    const str argv[] = {STR("ring.merge"), news, STR("closed")};
    return replica_set_entry(argv, c->is_causal ? 3 : 2);
}

void call_tell(struct other *o, str news)
{
    o->req = (struct gateway_request){.kind = GATEWAY_WRITE,
                                      .entry = call_entry_of_news(o->call->copies, news),
                                      .deadline = o->call->client ? o->call->client->deadline : 0,
                                      .done = on_merged};
    if (o->call->client) o->req.trace = o->call->client->trace;
    gateway_submit(o->at->member.gateway, &o->req);
}

struct other *call_ask(struct call *k, struct copy *at, enum gateway_kind kind, struct rcbuf *entry,
                       void (*done)(struct gateway_request *, const struct gateway_reply *))
{
    struct other *o = &k->others[k->other_count++];

    *o = (struct other){.call = k,
                        .at = at,
                        .req = {.kind = kind,
                                .entry = entry,
                                .deadline = k->client ? k->client->deadline : 0,
                                .done = done}};
    if (k->client) o->req.trace = k->client->trace;
    k->under_way++;
    gateway_submit(at->member.gateway, &o->req);
    return o;
}

/* Whoever sees this write sees what the same actor made before. So a connection carries one run of it, however much it writes beside others. */
static void see_actors_whole(struct dots *own, const struct dots *clock)
{
    struct dots whole = {0};

    for (u32 i = 0; i < own->count; i++) {
        struct dot_run run = own->runs[i];
        const struct dot_run *r = dots_run_of(clock, (struct dot){run.actor, run.first});
        dots_add_run(&whole, r && r->last >= run.last ? *r : run);
    }
    dots_done(own);
    *own = whole;
}

void call_spread(struct call *k, str news)
{
    struct copies *c = k->copies;
    /* Else no log takes it, and an exchange brings it in pieces. */
    bool fits = news.len <= node_frame_bytes_max(&c->set.front->self->config);

    buf_append_str(&k->reply, k->told.bytes);
    k->has_own = ring_news_head(news, &k->own_fence, &k->made) == OK &&
                 ring_news_own(news, &k->need) == OK;
    if (!k->sees) see_actors_whole(&k->need, &k->made);
    k->want = k->writes;
    k->other_count = 0; /* who said what he has does not have this */
    c->spread++;
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (at == k->at || (!at->member.is_member && !at->member.stands_in)) continue;
        if (fits && k->other_count < k->room && replica_set_is_in_reach(&c->set, &at->member)) {
            struct other *o = &k->others[k->other_count++];
            *o = (struct other){.call = k, .at = at};
            k->under_way++;
            batch_add(o, news);
        } else if (at->exchange) {
            exchange_soon(at->exchange);
        }
    }
    call_judge_write(k);
}

void call_note_reply(struct call *k, const struct gateway_reply *reply, str *news)
{
    k->told = *reply;
    k->told.moved = NULL;
    k->told.bytes = spread_open(reply->bytes, news);
    if (reply->cost) k->cost = *reply->cost;
    k->told.cost = reply->cost ? &k->cost : NULL;
}

/* It is written to the disk here. */
static void on_spread(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct call *k = CONTAINER_OF(req, struct call, own);
    str news;

    if (k->is_spread) return;
    k->is_spread = true;
    call_note_reply(k, reply, &news);
    call_spread(k, news);
}

static void on_executed(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct call *k = CONTAINER_OF(req, struct call, own);
    bool has = !reply->failed && !reply->outcome.kind;
    str news;

    k->is_own_under_way = false;
    if (!k->is_spread || has) call_note_reply(k, reply, &news);
    if (k->client && req->entry) k->client->entry = rcbuf_ref(req->entry);
    if (k->is_spread) {
        k->has_own = has;
        call_judge_write(k);
        call_free_if_over(k);
        return;
    }
    if (reply->failed || reply->outcome.kind || !news.len) {
        if (req->kind == GATEWAY_WAIT && !k->told.failed && k->client && k->client->order)
            k->told.outcome.number = u64_max(k->client->order->least_copies, 1) - 1;
        if (k->client) call_answer(k, &k->told);
    } else {
        call_spread(k, news);
    }
    call_free_if_over(k);
}

/* One executes it. */
void call_execute(struct call *k)
{
    const struct gateway_request *r = k->client;

    buf_clear(&k->reply);
    k->has_own = k->is_looking = k->agrees = false;
    k->other_count = 0;
    k->own = (struct gateway_request){.kind = r->kind,
                                      .entry = r->entry,
                                      .order = r->order,
                                      .deadline = k->own.deadline,
                                      .wants_cost = r->wants_cost,
                                      .trace = r->trace,
                                      .progress = on_spread,
                                      .done = on_executed};
    k->is_own_under_way = true;
    gateway_submit(k->at->member.gateway, &k->own);
}

bool call_has_entry(const struct call *k)
{
    return k->is_own_under_way && k->own.done == on_executed;
}
