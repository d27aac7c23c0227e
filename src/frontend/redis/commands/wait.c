/* WAIT: how many other nodes have this connection's writes on disk. An acknowledged write is on a
 * majority already; WAIT can ask for more, and waits for it. WAITAOF is the same wait with another
 * reply. */
#include "server/node/node_calls.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"

/* The fewest of what the partitions say. */
static bool take_fewest(struct gather_result *g, u64 part, str reply)
{
    i64 number = 0;

    (void)part;
    if (reply.len > 3) str_to_i64(str_from(reply.at + 1, reply.len - 3), &number);
    if (g->count == 0 || number < g->sum) g->sum = number;
    g->count++;
    return true;
}

static void put_count(struct resp_writer *w, bool is_waitaof, i64 replicas)
{
    if (is_waitaof) {
        resp_array(w, 2);
        resp_integer(w, 1);
    }
    resp_integer(w, replicas);
}

static bool is_waitaof(const struct slot *s) { return *(const bool *)s->state; }

static void give_fewest(struct gather_result *g, struct resp_writer *w)
{
    put_count(w, is_waitaof(g->slot), g->sum);
}

static void answer_count(struct slot *s, i64 replicas)
{
    struct buf text = {0};

    put_count(&(struct resp_writer){&text, 2}, is_waitaof(s), replicas);
    redis_slot_answer(s, buf_str(&text));
    buf_done(&text);
}

static void finish_one(struct slot *s, const struct gateway_reply *reply)
{
    if (reply->outcome.kind == OUTCOME_COUNT)
        answer_count(s, (i64)reply->outcome.number);
    else
        redis_slot_answer(s, reply->bytes);
}

static const struct gather_rule wait_rule = {"wait", GATEWAY_WAIT, take_fewest, give_fewest, NULL};

/* Any acknowledged write is on a majority. */
static i64 others_of_majority(struct client *c)
{
    const struct core *map = routes_map(c->door->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, c->keyspace->id) : NULL;
    struct node_view view;

    if (k) return (i64)(k->settings[CORE_REPLICAS] / 2);
    node_view(c->door->node, &view);
    return view.member_count / 2;
}

/* Wait in one partition: that of the connection's writes, or any if it has none. */
static bool wait_in_one(struct slot *s, const struct client_order *order)
{
    struct client *c = s->client;
    struct routes *r = c->door->routes;
    struct partition *h = NULL;
    u64 part;

    if (order)
        h = parts_way(node_parts(c->door->node), order->part);
    else if (routes_count(r, c->keyspace))
        h = routes_at(r, c->keyspace, 0, &part);
    if (!h) return false;
    s->req.index = order ? order->last_index : 0;
    if (is_waitaof(s)) s->finish = finish_one;
    redis_slot_ask(s, h, GATEWAY_WAIT, NULL);
    return true;
}

static bool wait_in_many(struct slot *s, struct client_order *const *orders, u32 count)
{
    struct parts *parts = node_parts(s->client->door->node);
    struct gather_target targets[GATHER_WIDTH];

    for (u32 i = 0; i < count; i++) {
        if (!parts_way(parts, orders[i]->part)) return false;
        targets[i] = (struct gather_target){.part = orders[i]->part,
                                            .index = orders[i]->last_index};
    }
    redis_gather_wait(s, &wait_rule, targets, count, s->req.replicas, s->req.deadline);
    return true;
}

static void start_wait(struct slot *s)
{
    struct client *c = s->client;
    struct client_order *orders[GATHER_WIDTH];
    u32 count = redis_orders_written(c, orders, GATHER_WIDTH);

    redis_slot_hold(s); /* as in Redis the connection is blocked meanwhile */
    if (!c->forgets_writes) {
        if (count > 1 && wait_in_many(s, orders, count)) return;
        if (count <= 1 && wait_in_one(s, count ? orders[0] : NULL)) return;
    }
    answer_count(s, others_of_majority(c));
}

/* The last two arguments are the number of replicas and the timeout. */
static void wait_for_replicas(struct call *call, bool waitaof)
{
    struct client *c = call->client;
    i64 replicas, ms;

    if (!str_to_i64(call->argv[call->argc - 2], &replicas) || (waitaof && replicas < 0)) {
        resp_error(&call->w, waitaof ? "ERR value is out of range, must be positive"
                                     : "ERR value is not an integer or out of range");
        return;
    }
    if (!str_to_i64(call->argv[call->argc - 1], &ms)) {
        resp_error(&call->w, "ERR timeout is not an integer or out of range");
        return;
    }
    if (ms < 0) {
        resp_error(&call->w, "ERR timeout is negative");
        return;
    }
    if (call->in_exec || c->gone) { /* never waits, nor does what is behind it */
        put_count(&call->w, waitaof, others_of_majority(c));
        return;
    }
    nanos now = call->door->self->now;
    bool forever = ms == 0 || (u64)ms > (NANOS_NEVER - now) / NANOS_MS;
    if (forever && c->ended) { /* nobody may be there any more */
        forever = false;
        ms = (i64)(call->door->config->request_timeout / NANOS_MS);
    }
    call->later = true;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    s->req.replicas = replicas < 0 ? 0 : (u32)u64_min((u64)replicas, UINT32_MAX);
    s->req.deadline = forever ? NANOS_NEVER : now + (nanos)ms * NANOS_MS;
    *(bool *)redis_slot_state(s, sizeof waitaof) = waitaof;
    start_wait(s);
}

void door_wait(struct call *call) { wait_for_replicas(call, false); }

void door_waitaof(struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, call->client->keyspace->id) : NULL;
    i64 local;

    if (!str_to_i64(call->argv[1], &local))
        resp_error(&call->w, "ERR value is not an integer or out of range");
    else if (local < 0 || local > 1)
        resp_error(&call->w, "ERR value is out of range, value must between 0 and 1");
    else if (k && k->settings[CORE_DURABILITY])
        resp_error(&call->w, "ERR WAITAOF cannot be used with durability=memory, where replicas "
                             "acknowledge a write before it is on disk");
    else
        wait_for_replicas(call, true);
}
