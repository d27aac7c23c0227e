/* See gather.h. */
#include "frontend/redis/gather.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "server/node/node_calls.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/place.h"

#define INLINE_BYTES (32 * KIB)

struct gather_ask {
    struct gateway_request req;
    struct gather *gather;
    struct gateway *gateway;
    struct share *share; /* whose room it takes */
    struct client_order *order;
    u64 part;
    bool under_way;
};

struct gather {
    struct slot *slot;
    const struct gather_rule *rule;
    struct keyspace_routes *keyspace; /* held */
    struct route_walk walk;
    const struct gather_target *targets; /* instead of the walk: these; owned */
    u32 target_count;
    u32 replicas;     /* of a WAIT */
    struct buf entry; /* each partition gets a copy; empty: there is none */
    nanos deadline;
    struct gather_result result;
    u32 asked, answered, failed;
    bool ended;  /* asks nobody any more */
    bool again;  /* a partition was split or merged: what others said may be half of it, or twice */
    bool enough; /* nor would more replies change its own */
    bool names_differ;
    bool is_step; /* redis_gather_step */
    u64 failed_part;
    struct buf error; /* the first one */
    struct buf reply;
    struct offload merge; /* without `run`, the loop makes the reply */
    struct gather_ask asks[GATHER_WIDTH];
};

static bool is_write(const struct gather *g) { return g->rule->kind == GATEWAY_WRITE; }

static void gather_free(struct gather *g)
{
    routes_release(g->keyspace);
    routes_walk_done(&g->walk);
    buf_done(&g->entry);
    buf_done(&g->error);
    buf_done(&g->result.items);
    buf_done(&g->result.request);
    buf_done(&g->reply);
    for (u32 i = 0; i < g->target_count; i++) rcbuf_unref(g->targets[i].entry);
    mem_free((void *)g->targets);
    mem_free(g);
}

static size_t name_length(str error)
{
    const u8 *space = error.len ? memchr(error.at, ' ', error.len) : NULL;
    return space ? (size_t)(space - error.at) : error.len;
}

static void note_failure(struct gather *g, u64 part, str error)
{
    str first = buf_str(&g->error);

    g->failed++;
    if (g->failed == 1) {
        g->failed_part = part;
        buf_append_str(&g->error, error);
    } else if (!str_equal(str_from(first.at, name_length(first)),
                          str_from(error.at, name_length(error)))) {
        g->names_differ = true;
    }
    if (!is_write(g)) g->enough = g->ended = true;
}

static bool is_fine(const struct gather_rule *rule, str error)
{
    size_t len = rule->fine ? strlen(rule->fine) : 0;
    return len && error.len >= len && mem_equal(error.at, rule->fine, len);
}

static void note_answer(struct gather *g, struct gather_ask *a, const struct gateway_reply *reply)
{
    bool is_error = reply->failed || reply->bytes.len == 0 ||
                    (reply->bytes.at[0] == '-' && !is_fine(g->rule, reply->bytes));

    g->answered++;
    if (MUTANT(gather_hides_failures) && is_error) return;
    if (is_error)
        note_failure(g, a->part, reply->bytes);
    else if (!g->rule->take(&g->result, a->part, reply->bytes))
        g->enough = g->ended = true;
}

/* Where is the line of an error without its "-" and its end? */
static str strip_error(str error)
{
    size_t from = error.len && error.at[0] == '-', end = error.len;

    while (end > from && (error.at[end - 1] == '\n' || error.at[end - 1] == '\r')) end--;
    return str_from(error.at + from, end - from);
}

static void reply_failure(const struct gather *g, struct resp_writer *w)
{
    bool nothing_done = g->failed == g->answered && !g->names_differ;
    str error = strip_error(buf_str(&g->error));

    if (!is_write(g) || nothing_done) {
        resp_errorf(w, "%.*s", STR_ARG(error));
        return;
    }
    resp_errorf(w,
                "UNKNOWN %s was done in %u of %u partitions of keyspace %.*s; partition %llu "
                "answered: %.*s",
                g->rule->name, g->answered - g->failed, g->answered,
                STR_ARG(core_str(&g->keyspace->name)), (unsigned long long)g->failed_part,
                STR_ARG(error));
}

static void make_reply(struct offload *o)
{
    struct gather *g = CONTAINER_OF(o, struct gather, merge);
    struct resp_writer w = {&g->reply, g->result.proto};

    if (g->failed)
        reply_failure(g, &w);
    else if (!g->rule->finish)
        buf_append_str(w.out, buf_str(&g->result.items));
    else
        g->rule->finish(&g->result, &w);
}

static void give_reply(struct offload *o)
{
    struct gather *g = CONTAINER_OF(o, struct gather, merge);
    struct slot *s = g->slot;
    struct buf out = g->reply;
    bool goes_on = g->is_step || (!g->failed && !g->rule->finish);

    if (o->is_cancelled) {
        gather_free(g);
        return;
    }
    g->reply = (struct buf){0};
    s->gather = NULL;
    gather_free(g);
    if (goes_on)
        s->finish(s, &(struct gateway_reply){.bytes = buf_str(&out)});
    else
        redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

static void finish_gather(struct gather *g)
{
    const struct gather_result *r = &g->result;

    if (!g->failed && r->request.len && r->request.len + r->items.len > INLINE_BYTES) {
        routes_release(g->keyspace);
        g->keyspace = NULL;
        g->merge = (struct offload){.run = make_reply, .done = give_reply};
        offload_start(&g->slot->client->door->merges, &g->merge);
        return;
    }
    make_reply(&g->merge);
    give_reply(&g->merge);
}

static void on_answer(struct gateway_request *req, const struct gateway_reply *reply);

static bool is_moved(const struct gateway_request *req)
{
    const struct gather_ask *a = CONTAINER_OF(req, struct gather_ask, req);
    struct entry e;

    err bad = entry_decode(rcbuf_str(req->entry), &e);
    assert(!bad); /* we wrote it */
    return redis_entry_moved(a->gather->slot->client->door, a->part, req->kind, &e);
}

static void ask_partition(struct gather *g, struct gather_ask *a, struct partition *h, u64 part,
                          u64 index)
{
    struct client *c = g->slot->client;

    *a = (struct gather_ask){.gather = g, .gateway = h->gateway, .part = part, .under_way = true};
    a->order = redis_order_of(c, part);
    a->order->under_way++;
    a->req.kind = g->rule->kind;
    a->req.level = g->slot->req.level;
    a->order->order.needs_sync |= a->req.level.kind == LEVEL_SEQUENTIAL && c->orders.others;
    a->req.copies = g->slot->req.copies;
    if (g->targets && g->targets[g->asked - 1].entry)
        a->req.entry = rcbuf_ref(g->targets[g->asked - 1].entry);
    else
        a->req.entry = g->entry.len ? redis_entry_for(c->door, buf_str(&g->entry), part) : NULL;
    a->req.moved = a->req.entry ? is_moved : NULL;
    a->req.index = index;
    a->req.replicas = g->replicas;
    if (g->rule->kind != GATEWAY_BLOCK) a->req.order = &a->order->order;
    a->req.deadline = g->deadline;
    a->req.done = on_answer;
    if (traces_are_on(c->door->traces)) redis_trace_begin(g->slot);
    a->req.trace = g->slot->req.trace;
    a->share = admission_charge(&c->admission, g->rule->kind, g->entry.len);
    gateway_submit(h->gateway, &a->req);
}

/* Each partition gets a copy of the entry, so a very long entry goes to fewer at a time. */
static struct gather_ask *free_ask(struct gather *g)
{
    size_t width = size_min(GATHER_WIDTH, 1 + 8 * MIB / (1 + g->entry.len));

    for (size_t i = 0; i < width; i++)
        if (!g->asks[i].under_way) return &g->asks[i];
    return NULL;
}

static bool is_under_way(const struct gather *g) { return g->asked != g->answered; }

/* Whom to ask next; false: nobody is left. */
static bool next_partition(struct gather *g, struct partition **h, u64 *part, u64 *index)
{
    struct routes *r = g->slot->client->door->routes;

    *index = 0;
    if (!g->targets) return routes_walk(r, g->keyspace, &g->walk, h, part);
    if (g->asked == g->target_count) return false;
    *part = g->targets[g->asked].part;
    *index = g->targets[g->asked].index;
    *h = parts_way(node_parts(g->slot->client->door->node), *part);
    if (*h && !(*h)->gateway) *h = NULL;
    return true;
}

/* All of them, as they are now: each of these commands may be done twice. */
static bool begin_again(struct gather *g)
{
    if (g->slot->client->door->self->now > g->deadline) return false;
    routes_walk_done(&g->walk);
    g->walk = (struct route_walk){0};
    buf_clear(&g->result.items);
    buf_clear(&g->error);
    g->result.sum = 0;
    g->result.count = 0;
    g->result.too_big = false;
    g->asked = g->answered = g->failed = 0;
    g->ended = g->enough = g->again = g->names_differ = false;
    return true;
}

/* The walk then ends early, so a read would return a part of its result. */
static bool is_dropped(const struct gather *g)
{
    return !g->targets && !is_write(g) && !routes_count(g->slot->client->door->routes, g->keyspace);
}

/* Ask as many as may be under way; the end when nobody is left. */
static void ask_more(struct gather *g)
{
    struct gather_ask *a;
    struct partition *h;
    u64 part, index;

    while (!g->ended && (a = free_ask(g))) {
        if (!next_partition(g, &h, &part, &index)) {
            g->ended = true;
            if (is_dropped(g))
                note_failure(g, 0, STR("-ERR the keyspace of this connection was dropped"));
            break;
        }
        g->asked++;
        if (h) {
            ask_partition(g, a, h, part, index);
            continue;
        }
        g->answered++;
        note_failure(g, part, STR("-NOQUORUM this node has not heard of the partition yet"));
    }
    if (is_under_way(g)) return;
    if (g->again && begin_again(g))
        ask_more(g);
    else
        finish_gather(g);
}

static void let_go(struct gather_ask *a)
{
    struct gather *g = a->gather;

    a->under_way = false;
    a->order->under_way--;
    share_give_back(g->slot->client->door->bulkhead, a->share, g->rule->kind, g->entry.len);
}

static void cancel_all(struct gather *g)
{
    for (u32 i = 0; i < GATHER_WIDTH; i++) {
        struct gather_ask *a = &g->asks[i];
        if (!a->under_way) continue;
        let_go(a);
        gateway_cancel(a->gateway, &a->req);
        g->answered++;
    }
}

static void on_answer(struct gateway_request *req, const struct gateway_reply *told)
{
    struct gather_ask *a = CONTAINER_OF(req, struct gather_ask, req);
    struct gather *g = a->gather;
    struct buf words = {0};
    const struct gateway_reply worded = redis_in_words(told, &words), *reply = &worded;

    routes_look(g->slot->client->door->routes);
    if (req->kind == GATEWAY_WRITE && !reply->failed)
        share_note_answer(g->slot->client->door->bulkhead, a->share, a->gateway, g->entry.len);
    let_go(a);
    if (reply->index) a->order->last_index = u64_max(a->order->last_index, reply->index);
    note_answer(g, a, reply);
    buf_done(&words);
    if (reply->moved) g->again = g->ended = true;
    if (g->enough) cancel_all(g);
    ask_more(g);
}

static nanos deadline_of(const struct client *c)
{
    nanos inherited = admission_inherited_deadline(&c->admission);

    return inherited ? inherited : c->door->self->now + redis_client_patience(c);
}

static struct gather *gather_new(struct slot *s, const struct gather_rule *rule)
{
    struct client *c = s->client;
    struct redis_door *d = c->door;
    struct gather *g = mem_zalloc(sizeof *g);

    g->slot = s;
    g->rule = rule;
    g->keyspace = routes_hold(d->routes, c->keyspace->id);
    g->result = (struct gather_result){
        .slot = s, .proto = c->settings.proto, .bytes_max = 2 * (d->config->value_bytes_max + MIB)};
    s->gather = g;
    s->is_write = is_write(g);
    redis_slot_hold(s);
    return g;
}

static void ask_all(struct gather *g, struct rcbuf *entry, nanos deadline)
{
    buf_append_str(&g->entry, rcbuf_str(entry));
    g->slot->req.kind = g->rule->kind;
    rcbuf_unref(entry);
    g->deadline = deadline;
    ask_more(g);
}

void redis_gather_until(struct slot *s, const struct gather_rule *rule, struct rcbuf *entry,
                        nanos deadline)
{
    ask_all(gather_new(s, rule), entry, deadline);
}

void redis_gather_step(struct slot *s, const struct gather_rule *rule, struct rcbuf *entry)
{
    struct gather *g = gather_new(s, rule);

    g->is_step = true;
    ask_all(g, entry, deadline_of(s->client));
}

void redis_gather(struct slot *s, const struct gather_rule *rule, struct rcbuf *entry)
{
    s->req.kind = rule->kind;
    s->is_write = rule->kind == GATEWAY_WRITE;
    if (UNLIKELY(redis_door_is_sampled(s->client->door))) redis_sample_begin(s, rcbuf_str(entry));
    redis_gather_until(s, rule, entry, deadline_of(s->client));
}

void redis_gather_wait(struct slot *s, const struct gather_rule *rule,
                       const struct gather_target *targets, u32 count, u32 replicas, nanos deadline)
{
    struct gather *g = gather_new(s, rule);

    assert(count <= GATHER_WIDTH); /* all at once: the time is for all of them */
    g->targets = mem_copy_of(targets, count * sizeof *targets);
    g->target_count = count;
    g->replicas = replicas;
    g->deadline = deadline;
    ask_more(g);
}

void redis_gather_parts(struct slot *s, const struct gather_rule *rule,
                        struct gather_target *targets, u32 count)
{
    struct client *c = s->client;
    struct gather *g = gather_new(s, rule);

    g->targets = targets;
    g->target_count = count;
    s->req.kind = rule->kind;
    g->deadline = deadline_of(c);
    ask_more(g);
}

void redis_gather_hasten(struct slot *s, nanos deadline)
{
    struct gather *g = s->gather;

    for (u32 i = 0; i < GATHER_WIDTH; i++)
        if (g->asks[i].under_way) gateway_hasten(g->asks[i].gateway, &g->asks[i].req, deadline);
}

void redis_gather_cancel(struct slot *s)
{
    struct gather *g = s->gather;

    s->gather = NULL;
    cancel_all(g);
    if (g->merge.run)
        offload_cancel(&g->merge);
    else
        gather_free(g);
}
