/* Requests that must see what their connection has seen before, at whichever copy: all of a causal keyspace, and reads `AT session` of others. A copy
 * that lacks some of it says so and does nothing; then another one is asked, and when none has it, they are again a little later. */
#include "server/engine/ring/copies_calls.h"

#include "base/bytes.h"
#include "replica/machine/spread.h"
#include "model/ring/ring.h"

#define AGAIN_AFTER (10 * NANOS_MS)
#define SEEN_WAITS  (500 * NANOS_MS)
#define TRIES_MAX   5

bool copies_must_see(const struct copies *c, const struct gateway_request *r)
{
    bool reads = r->kind == GATEWAY_READ;

    if ((!reads && r->kind != GATEWAY_WRITE) || entry_op(rcbuf_str(r->entry)) != ENTRY_COMMAND)
        return false;
    return c->is_causal || (reads && level_has_memory(r->level));
}

static bool lacks_causes(struct part *part)
{
    struct ring_stats stats;
    struct dots causes = {0};

    bool lacks = ring_machine_stats(part_machine(part), &stats) &&
                 ring_machine_waits_for(part_machine(part), &causes);
    dots_done(&causes);
    return lacks;
}

/* May it go out beside others of its connection? They run in their order at one copy alone. */
bool copies_sees_here(const struct copies *c, const struct gateway_order *o)
{
    struct part *part = c->set.front->partition->part;
    const struct copy *at = copies_nearest((struct copies *)c);
    struct dots mine = {0};

    if (!part || !at || at->member.node != c->set.front->self->config.self) return false;
    if (c->is_causal && lacks_causes(part)) return false;
    if (!o || !o->saw.count) return true;
    ring_machine_clock(part_machine(part), &mine);
    bool has = dots_covers(&mine, &o->saw);
    dots_done(&mine);
    return has;
}

void copies_saw(struct gateway_order *o, const struct dots *clock)
{
    if (o) dots_join(&o->saw, clock);
}

static void on_seen(struct gateway_request *req, const struct gateway_reply *reply);

static void see(struct call *k)
{
    const struct gateway_request *r = k->client;
    struct buf need = {0};

    dots_encode(&k->need, &need);
    const str words[] = {STR("ring.see"), buf_str(&need),
                         k->copies->is_causal ? STR("closed") : STR("any")};
    k->own = (struct gateway_request){.kind = r->kind,
                                      .entry = call_entry_behind(words, 3, r->entry),
                                      .order = r->order,
                                      .wants_cost = r->wants_cost,
                                      .trace = r->trace,
                                      .deadline = k->own.deadline,
                                      .done = on_seen};
    k->is_own_under_way = true;
    gateway_submit(k->at->member.gateway, &k->own);
    buf_done(&need);
}

/* ---- a copy lacks something ---- */

/* A client's session is known where it was opened. */
bool call_is_of_session(const struct call *k)
{
    struct entry e;
    return k->client->kind == GATEWAY_WRITE && !entry_decode(rcbuf_str(k->client->entry), &e) &&
           e.seq;
}

static struct copy *find_untried(const struct call *k)
{
    struct copies *c = k->copies;

    for (u32 i = 0; i < c->set.count && !call_is_of_session(k); i++) {
        struct copy *at = &c->all[i];
        if (!(k->tried >> i & 1) && at->member.in_new && !at->member.lacks &&
            replica_set_is_in_reach(&c->set, &at->member))
            return at;
    }
    return NULL;
}

static void see_elsewhere(struct call *k)
{
    struct copies *c = k->copies;
    nanos now = c->set.front->self->now;

    k->tried |= 1u << (k->at - c->all);
    bool may_retry = call_may_change_replica(k);
    struct copy *at = may_retry ? find_untried(k) : NULL;
    if (at) {
        k->at = at;
        see(k);
    } else if (!may_retry || now >= k->gives_up_at) {
        copies_lack(c, &k->need);
        call_answer(k, &(struct gateway_reply){
                           .outcome = {.kind = OUTCOME_STALE, .number = OUTCOME_AGE_UNKNOWN},
                           .failed = true});
    } else {
        k->tried = 0;
        k->again_at = now + AGAIN_AFTER;
        c->seeing++;
    }
}

void call_stop_seeing(struct call *k)
{
    if (k->again_at) k->copies->seeing--;
    k->again_at = 0;
}

static struct call *next_due(struct copies *c, nanos now)
{
    LIST_EACH_SAFE(l, &c->calls)
    {
        struct call *k = CONTAINER_OF(l, struct call, link);
        if (k->again_at && now >= k->again_at) return k;
    }
    return NULL;
}

void copies_see_again(struct copies *c, nanos now)
{
    struct call *k;

    while (c->seeing && (k = next_due(c, now))) {
        call_stop_seeing(k);
        struct copy *at = call_nearest(k);
        if (at) k->at = at;
        if (at)
            see(k);
        else
            call_refuse(k, OUTCOME_NO_QUORUM);
        call_free_if_over(k);
    }
}

/* ---- it has all ---- */

static void on_seen(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct call *k = CONTAINER_OF(req, struct call, own);
    struct ring_sight sight = {0};
    str news;

    k->is_own_under_way = false;
    call_note_reply(k, reply, &news);
    bool has_bytes = !reply->failed && !reply->outcome.kind;
    bool is_answer = has_bytes && !ring_sight_decode(k->told.bytes, &sight);
    k->told.bytes = sight.reply;
    if (is_answer) {
        k->own_fence = u64_max(k->own_fence, sight.fence);
        copy_note_lacks(k->at, sight.fence == RING_LACKS);
    }
    k->has_own = is_answer;
    if (is_answer && sight.is_behind) {
        /* It is one of those that agree, so whoever answers in its place has that, too. */
        if (k->want > 1 && !k->was_behind && !MUTANT(ring_agrees_twice))
            dots_join(&k->need, &sight.clock);
        k->was_behind = true;
        if (k->client) see_elsewhere(k);
    } else if (is_answer && news.len) {
        dots_copy(&k->need, &sight.clock);
        call_spread(k, news);
    } else if (k->client && is_answer &&
               (k->want > 1 || copies_doubts_only_replica(k->copies, k->client)) &&
               !call_has_enough(k)) {
        call_refuse(k, OUTCOME_NO_QUORUM);
    } else if (k->client && has_bytes && !is_answer) {
        call_refuse(k, k->client->kind == GATEWAY_WRITE ? OUTCOME_UNKNOWN : OUTCOME_NO_QUORUM);
    } else if (k->client) {
        if (is_answer && k->want > 1) copies_agreed(k->copies, k->looked_at);
        copies_saw(k->client->order, &sight.clock);
        call_answer(k, &k->told);
    }
    dots_done(&sight.clock);
    call_free_if_over(k);
}

/* ---- where several have to agree: it sees what any of them has ---- */

static void on_clock(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct other *o = CONTAINER_OF(req, struct other, req);
    struct call *k = o->call;

    k->under_way--;
    o->has = !reply->failed && !reply->outcome.kind &&
             copy_said(o->at, reply->bytes, k->copies->set.front->self->now);
    o->fence = o->at->fence;
    if (o->has) dots_join(&k->need, &o->at->said);
    u32 having = call_count_having(k);
    bool writes = k->client &&
                  k->client->kind == GATEWAY_WRITE; /* it takes away what was acknowledged */
    bool is_short = k->hears_all ? having < k->other_count : writes && having + 1 < k->want;
    if (k->client && !k->under_way && is_short)
        call_refuse(k, OUTCOME_NO_QUORUM);
    else if (k->client && !k->under_way)
        see(k);
    call_free_if_over(k);
}

void call_see(struct call *k)
{
    const str word = STR("ring.clock");
    struct copies *c = k->copies;
    struct quorum asked = {0};
    nanos now = c->set.front->self->now;

    if (k->client->order) {
        copies_forget_lost(c, &k->client->order->saw);
        dots_copy(&k->need, &k->client->order->saw);
    }
    k->looked_at = env_mono(c->set.front->env);
    k->gives_up_at = now + SEEN_WAITS;
    if (k->client->deadline) k->gives_up_at = u64_min(k->gives_up_at, k->client->deadline);
    if (call_counts(k, k->at)) quorum_add(&asked, k->at);
    for (u32 cursor = 0; !quorum_is(asked, k->want) && k->want > 1;) {
        struct copy *at = call_next_voter(k, &cursor);
        if (!at) break;
        if (!call_counts(k, at) && k->client->kind != GATEWAY_WRITE) continue;
        quorum_add(&asked, at);
        call_ask(k, at, GATEWAY_READ, replica_set_entry(&word, 1), on_clock);
    }
    if (!k->under_way) see(k);
}

/* ---- a write, at a copy that lacks its causes: who executed it has them ---- */

/* Else it would not be taken, however often it is sent: an exchange brings it in pieces. */
static bool closes_gap(const struct copy *at, str news)
{
    struct dots with = {0}, clock = {0};
    u64 fence;

    bool closes = !ring_news_own(news, &with) && !ring_news_head(news, &fence, &clock);
    dots_join(&with, &at->said);
    closes &= dots_covers(&with, &clock);
    dots_done(&with);
    dots_done(&clock);
    return closes;
}

static void on_since(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct other *o = CONTAINER_OF(req, struct other, req);
    struct ring_page page;

    bool has_all = !reply->failed && !reply->outcome.kind &&
                   !ring_page_decode(reply->bytes, &page) && page.is_whole;
    if (has_all && closes_gap(o->at, page.news))
        call_tell(o, page.news);
    else
        call_told(o, false);
}

bool call_bring_causes(struct other *o)
{
    struct call *k = o->call;
    struct buf said = {0};

    if (++o->tries > TRIES_MAX) return false;
    dots_encode(&o->at->said, &said);
    const str argv[] = {STR("ring.since"), buf_str(&said)};
    o->req = (struct gateway_request){.kind = GATEWAY_READ,
                                      .entry = replica_set_entry(argv, 2),
                                      .deadline = k->client ? k->client->deadline : 0,
                                      .done = on_since};
    gateway_submit(k->at->member.gateway, &o->req);
    buf_done(&said);
    return true;
}
