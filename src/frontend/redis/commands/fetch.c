/* See fetch.h. Q.FEED FETCH takes up to three steps:
 *
 *   1. A barrier finds the latest change of the subscription.
 *   2. If there is no new one and the client blocks, the leaders report the next change. Back to 1.
 *   3. The partitions return their changes. Those whose clock is behind the barrier log a tick first.
 *
 * So a reader of an idle keyspace causes no write. */
#include "frontend/redis/commands/fetch.h"

#include "base/mutant.h"
#include "frontend/redis/audit_data.h"
#include "frontend/redis/commands/feed.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "model/consumer/commands.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/subscription_commands.h"

#define WAIT_MAX         (2 * NANOS_SEC) /* then the client may have gone */
#define WAIT_MAX_OF_MANY (50 * NANOS_MS) /* a gather does not wait at all partitions at once */

/* ---- The greatest reply ---- */

static struct change_place place_in(str reply)
{
    struct change_place place = {0};
    str whole, text;

    if (resp_take_bulk(&reply, &whole, &text)) (void)change_place_parse(text, &place);
    return place;
}

static bool keep_if(struct gather_result *g, str reply, bool is_better)
{
    if (is_better) buf_clear(&g->items);
    if (!g->items.len) buf_append_str(&g->items, reply);
    return true;
}

bool redis_take_barrier(struct gather_result *g, u64 part, str reply)
{
    struct change_place known = place_in(buf_str(&g->items)), place = place_in(reply);

    (void)part;
    return keep_if(g, reply,
                   (change_place_compare(&place, &known) > 0) !=
                       MUTANT(barrier_takes_least_position));
}

bool redis_take_backfill(struct gather_result *g, u64 part, str reply)
{
    (void)part;
    return keep_if(g, reply, str_compare(reply, buf_str(&g->items)) > 0); /* one digit */
}

/* ---- Q.FEED SUBSCRIPTIONS: the union of two sorted lists ---- */

bool redis_take_subscriptions(struct gather_result *g, u64 part, str reply)
{
    struct listed_subscription a = {0}, b = {0};
    str known = buf_str(&g->items), added = {0};
    struct buf both = {0};
    i64 count;

    (void)part;
    (void)resp_take_number(reply, '*', &count, &added);
    bool has_a = kv_take_listed_subscription(&known, &a);
    bool has_b = kv_take_listed_subscription(&added, &b);
    for (g->count = 0; has_a || has_b; g->count++) {
        int order = !has_a ? 1 : !has_b ? -1 : str_compare(a.name, b.name);
        buf_append_str(&both, order < 0 || (!order && a.backlog >= b.backlog) ? a.row : b.row);
        if (order <= 0) has_a = kv_take_listed_subscription(&known, &a);
        if (order >= 0) has_b = kv_take_listed_subscription(&added, &b);
    }
    buf_done(&g->items);
    g->items = both;
    return true;
}

/* ---- Q.FEED FETCH ---- */

struct fetch { /* the slot's state; its `bytes` have the name */
    const struct redis_command *command;
    struct entry header;
    struct fetch_request request;
    struct gap_tally gaps;
    nanos deadline;
};

static struct rcbuf *entry_of(struct slot *s, const str *argv, u32 argc)
{
    const struct fetch *f = s->state;

    return redis_command_entry(s->client->door, false, &f->header, 0, argv, argc);
}

static struct rcbuf *fetch_entry(struct slot *s, struct change_place until)
{
    const struct fetch *f = s->state;
    char after_text[CHANGE_PLACE_TEXT], until_text[CHANGE_PLACE_TEXT];
    const str argv[] = {STR("q.feed"),      STR("fetch"),
                        buf_str(&s->bytes), change_place_print(&f->request.after, after_text),
                        STR("count"),       NUMBER_STR(f->request.count),
                        STR("until"),       change_place_print(&until, until_text)};

    return entry_of(s, argv, ARRAY_LEN(argv));
}

/* A gather over no partition would succeed at once. True: the slot is answered. */
static bool refuse_if_dropped(struct slot *s)
{
    struct client *c = s->client;
    struct buf error = {0};

    if (routes_count(c->door->routes, c->keyspace)) return false;
    struct place gone = {.verdict = routes_map(c->door->routes) ? PLACE_GONE : PLACE_ABSENT};
    redis_place_refuse(c, &gone, &(struct resp_writer){&error, 2});
    redis_slot_answer(s, buf_str(&error));
    buf_done(&error);
    return true;
}

static void on_barrier(struct slot *s, const struct gateway_reply *reply);

static void ask_for_barrier(struct slot *s, const struct gateway_reply *woken)
{
    static const struct gather_rule rule = {"q.feed|fetch", GATEWAY_READ, redis_take_barrier, NULL,
                                            NULL};
    const str argv[] = {STR("q.feed"), STR("barrier"), buf_str(&s->bytes)};
    const struct fetch *f = s->state;

    (void)woken;
    if (refuse_if_dropped(s)) return;
    s->finish = on_barrier;
    redis_gather(s, &rule,
                 redis_rights_carry(s->client, f->command, entry_of(s, argv, ARRAY_LEN(argv))));
}

/* A partition that has a change answers with the number of the subject; the others time out. */
static bool take_wake(struct gather_result *g, u64 part, str reply)
{
    (void)g, (void)part;
    return reply.len != sizeof(u32);
}

static void wait_for_change(struct slot *s)
{
    static const struct gather_rule rule = {"q.feed|fetch", GATEWAY_BLOCK, take_wake, NULL, NULL};
    const struct fetch *f = s->state;
    struct client *c = s->client;
    bool is_wide = routes_count(c->door->routes, c->keyspace) > GATHER_WIDTH;
    nanos until = c->door->self->now + (is_wide ? WAIT_MAX_OF_MANY : WAIT_MAX);

    s->finish = ask_for_barrier;
    redis_gather_until(s, &rule, fetch_entry(s, (struct change_place){0}),
                       u64_min(until, f->deadline));
}

/* The reply ends at the least position of all partitions. So when their replies fill the buffer,
 * those so far are merged into one, which drops the records beyond that position. */
static bool take_records(struct gather_result *g, u64 part, str reply)
{
    struct fetch *f = g->slot->state;

    if (!g->count) f->gaps = f->request.expected; /* a gather may begin again */
    if (f->request.reports_gaps) gap_tally_add(&f->gaps, reply);
    if (g->count > 1 && g->items.len + reply.len > g->bytes_max) {
        struct buf merged = {0};
        redis_feed_give(g, &(struct resp_writer){&merged, g->proto});
        buf_clear(&g->items);
        g->count = 0;
        bool fits = redis_feed_take(g, part, buf_str(&merged));
        buf_done(&merged);
        if (!fits) return false;
    }
    return redis_feed_take(g, part, reply);
}

static void give_records(struct gather_result *g, struct resp_writer *w)
{
    const struct fetch *f = g->slot->state;

    if (g->too_big || !gap_tally_has_gap(&f->gaps))
        redis_feed_give(g, w);
    else
        resp_error(w, KV_FETCH_HAS_GAP);
    redis_audit_fetched(g->slot->client, buf_str(w->out));
}

static void on_barrier(struct slot *s, const struct gateway_reply *reply)
{
    static const struct gather_rule rule = {"q.feed|fetch", GATEWAY_READ, take_records,
                                            give_records, NULL};
    const struct fetch *f = s->state;
    struct client *c = s->client;
    struct change_place end = place_in(reply->bytes);
    bool has_news = change_place_compare(&end, &f->request.after) > 0;

    if (refuse_if_dropped(s)) return;
    if (!has_news && c->door->self->now < f->deadline && !c->gone && !c->ended &&
        !c->door->stopping) {
        wait_for_change(s);
        return;
    }
    if (change_place_compare(&end, &f->request.until) < 0) end = f->request.until;
    s->finish = NULL;
    redis_gather(s, &rule, redis_rights_carry(c, f->command, fetch_entry(s, end)));
}

void redis_fetch_submit(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    struct fetch *f = redis_slot_state(s, sizeof *f);
    struct buf error = {0};
    nanos now = c->door->self->now;

    s->call.command = f->command = call->command;
    f->header = *header;
    if (!kv_read_fetch(call->argv, call->argc, &f->request, &(struct resp_writer){&error, 2})) {
        redis_slot_answer(s, buf_str(&error));
        buf_done(&error);
        return;
    }
    u64 ms = f->request.block_ms;
    if (f->request.blocks)
        f->deadline = ms && ms < (NANOS_NEVER - now) / NANOS_MS ? now + ms * NANOS_MS : NANOS_NEVER;
    /* A client that is woken must find the change that woke it. */
    if (!level_is_linearizable(s->req.level)) s->req.level = (struct level){LEVEL_LEASE, 0};
    buf_append_str(&s->bytes, call->argv[2]);
    ask_for_barrier(s, NULL);
}
