/* A trigger and a view over hashes, and a windowed processor over a stream for each client.
 *
 * A client alone writes its orders, so it knows the number of their changes and their totals. After
 * an unknown outcome it goes on with a new generation of orders. Older generations stay under test:
 * the trigger's function compares each `before` with the previous `after`, and VERIFY compares the
 * whole view. Events have explicit ids, so a client repeats each until the stream has it. */
#include "verify/sim/workload/table.h"

#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/workload/consumer_watch.h"

enum { ORDERS = 6, GROUPS = 2, AMOUNT_MAX = 1000, TEXT = CLIENT_TEXT_BYTES };
enum { EVENT_MS = 10, WINDOW_EVENTS = 5, GRACE_EVENTS = 2, RESULTS_READ_MAX = 500 };
#define CONTROL_MEAN (5 * NANOS_SEC)

enum consumer { TRIGGER, VIEW, PROCESSOR, CONSUMERS };
static const char *const consumer_names[CONSUMERS] = {"trigger", "view", "processor"};

enum request {
    LIST,
    LOAD,
    CREATE,
    CONTROL,
    WRITE,
    ROLL_BACK,
    ADD_EVENT,
    READ_EFFECTS,
    READ_VIEW,
    READ_WINDOWS,
    TAG_QUEUED,
};

struct orders {
    u32 amounts[ORDERS]; /* 0: the order is absent */
    u32 groups[ORDERS];
    u64 changes;
};

struct state {
    struct consumer_watch watches[CONSUMERS];
    nanos control_at;

    u32 generation;
    struct orders orders;
    struct orders written; /* the same, if the write in flight succeeds */
    bool is_writing, is_reading_view;
    u64 events; /* that were acknowledged */

    /* The request in flight. */
    enum consumer consumer;
    u32 subject; /* the group or the generation that it reads */
    nanos asked_at;
};

/* A poison record fails after its first effect, which must not stay. */
static const char library[] =
    "#!lua name=consumers\n"
    "redis.register_function('note', function(keys, args)\n"
    "  local r = cmsgpack.unpack(args[1])\n"
    "  redis.call('HINCRBY', keys[1], 'changes', 1)\n"
    "  if r.after and r.after.poison then error('poison') end\n"
    "  local old = redis.call('HGET', keys[1], r.key) or ''\n"
    "  if old ~= (r.before and r.before.serial or '') then\n"
    "    redis.call('HSET', keys[1], 'gap', r.key .. ' at ' .. r.place)\n"
    "  end\n"
    "  redis.call('HSET', keys[1], r.key, r.after and r.after.serial or '')\n"
    "end)";

static const char rolled_back_script[] =
    "for _, key in ipairs(KEYS) do redis.call('HSET', key, 'serial', 'undone', 'amount', 1) end "
    "return string.rep('x', 2^30)";

/* Its keys often lie in two partitions. It then runs on copies, and replaces the whole stream. */
static const char event_script[] =
    "redis.call('XADD', KEYS[2], unpack(ARGV)) return redis.call('INCR', KEYS[1])";

static void begin(struct client *c, enum request request, enum consumer consumer);

/* ---- Names ---- */

static str order_key(const struct client *c, u32 order, char out[TEXT])
{
    const struct state *s = c->state;

    return client_print(out, "order:%u:c%ug%u", order, c->number, s->generation);
}

static str consumer_name(const struct client *c, char out[TEXT])
{
    const struct state *s = c->state;

    return client_print(out, "%s%u", consumer_names[s->consumer],
                        s->consumer == PROCESSOR ? c->number : 0);
}

/* ---- Definitions ---- */

static void send_list(struct client *c)
{
    char name[TEXT];

    CLIENT_SEND(c, LIST, NO_PLACE, STR("Q.CONSUMER"), STR("LIST"), consumer_name(c, name));
}

static void on_list(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    if (!consumer_watch_list(c, &s->watches[s->consumer], r))
        begin(c, s->consumer == TRIGGER ? LOAD : CREATE, s->consumer);
}

static void send_load(struct client *c)
{
    CLIENT_SEND(c, LOAD, NO_PLACE, STR("FUNCTION"), STR("LOAD"), STR("REPLACE"), STR(library));
}

static void on_load(struct client *c, const struct reply *r)
{
    (void)r;
    begin(c, CREATE, TRIGGER);
}

static void send_create(struct client *c)
{
    const struct state *s = c->state;
    char text[TEXT];
    str name = consumer_name(c, text), orders = STR("from=" CONSUMERS_SOURCE_NAME "/order:");

    if (s->consumer == TRIGGER)
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("TRIGGER"),
                    orders, STR("keys=seen:$owner"), STR("function=note"), STR("on-error=skip"));
    else if (s->consumer == VIEW)
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("VIEW"),
                    orders, STR("keys=total:$owner:$group"), STR("sum=amount"));
    else
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("PROCESSOR"),
                    PRINT("from=" CONSUMERS_SOURCE_NAME "/events:%u:", c->number),
                    PRINT("keys=hits:%u", c->number), STR("sum=n"), STR("time=at"),
                    PRINT("window=%ums", WINDOW_EVENTS * EVENT_MS),
                    PRINT("grace=%ums", GRACE_EVENTS * EVENT_MS),
                    PRINT("emit=stream:results:%u", c->number));
}

/* RESUME restarts a runner, whose last transaction may still be in flight. */
static void send_control(struct client *c)
{
    const struct state *s = c->state;
    const char *verb = chance_one_in(&c->chance, 2) ? "REBUILD" : "VERIFY";
    char name[TEXT];

    CLIENT_SEND(c, CONTROL, NO_PLACE, STR("Q.CONSUMER"),
                str_of(s->consumer == VIEW ? verb : "RESUME"), consumer_name(c, name));
}

/* ---- Orders ---- */

static void begin_generation(struct state *s)
{
    s->generation++;
    s->orders = (struct orders){0};
    s->is_writing = false;
    s->watches[TRIGGER].due = 0;
}

static void send_order(struct client *c, u32 tag, u32 order)
{
    struct state *s = c->state;
    u32 amount = s->written.amounts[order] = (u32)prng_between(&c->chance, 1, AMOUNT_MAX);
    u32 group = s->written.groups[order] = (u32)prng_below(&c->chance, GROUPS);
    unsigned long long serial = ++c->values;
    char key[TEXT];

    s->written.changes++;
    CLIENT_SEND(c, tag, NO_PLACE, STR("HSET"), order_key(c, order, key), STR("owner"),
                PRINT("c%ug%u", c->number, s->generation), STR("group"), PRINT("%u", group),
                STR("amount"), PRINT("%u", amount), STR("serial"), PRINT("%llu", serial));
}

static void send_write(struct client *c)
{
    struct state *s = c->state;
    u32 order = (u32)prng_below(&c->chance, ORDERS);
    u64 dice = prng_below(&c->chance, 100);
    char key[TEXT];

    s->is_writing = true;
    s->written = s->orders;
    if (dice < 15) {
        s->written.changes += s->written.amounts[order] != 0;
        s->written.amounts[order] = 0;
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("DEL"), order_key(c, order, key));
    } else if (dice < 17) { /* rare, because the runner bisects a batch for each */
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("HSET"), order_key(c, ORDERS, key), STR("owner"),
                    PRINT("c%ug%u", c->number, s->generation), STR("poison"), STR("yes"));
    } else if (dice < 65) {
        send_order(c, WRITE, order);
    } else {
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
        send_order(c, TAG_QUEUED, order);
        send_order(c, TAG_QUEUED, (order + ORDERS / 2) % ORDERS);
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("EXEC"));
    }
}

static void on_write(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    for (u32 i = 0; r->kind == REPLY_ARRAY && i < r->count; i++)
        if (r->items[i].kind == REPLY_ERROR)
            world_violation(c->host->world,
                            "client %u: a write failed inside its transaction: %.*s", c->number,
                            STR_ARG(r->items[i].text));
    s->orders = s->written;
    s->is_writing = false;
    if (s->watches[VIEW].is_running && chance_one_in(&c->chance, 3)) begin(c, READ_VIEW, VIEW);
}

static void send_roll_back(struct client *c)
{
    u32 order = (u32)prng_below(&c->chance, ORDERS);
    char keys[2][TEXT];

    CLIENT_SEND(c, ROLL_BACK, NO_PLACE, STR("EVAL"), STR(rolled_back_script), STR("2"),
                order_key(c, order, keys[0]),
                order_key(c, (u32)prng_below(&c->chance, ORDERS), keys[1]));
}

static void on_roll_back(struct client *c, const struct reply *r)
{
    (void)r;
    world_violation(c->host->world, "client %u: a script passed its memory limit", c->number);
}

/* ---- The trigger and the view ---- */

static u64 number_of(const struct reply *r)
{
    i64 number = 0;

    return r->kind == REPLY_NULL || str_to_i64(r->text, &number) ? (u64)number : UINT64_MAX;
}

static void send_read_effects(struct client *c)
{
    struct state *s = c->state;

    s->subject = chance_one_in(&c->chance, 3) ? (u32)prng_below(&c->chance, s->generation + 1)
                                              : s->generation;
    CLIENT_SEND(c, READ_EFFECTS, NO_PLACE, STR("HMGET"),
                PRINT("seen:c%ug%u", c->number, s->subject), STR("changes"), STR("gap"));
}

static void on_read_effects(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    u64 seen = number_of(&r->items[0]);

    if (r->items[1].kind != REPLY_NULL)
        world_violation(c->host->world, "the trigger has lost or repeated a change of %.*s",
                        STR_ARG(r->items[1].text));
    if (s->subject != s->generation) return;
    if (seen > s->orders.changes)
        world_violation(c->host->world, "client %u: the trigger counts %llu of %llu changes",
                        c->number, (unsigned long long)seen, (unsigned long long)s->orders.changes);
    consumer_watch_progress(c, &s->watches[TRIGGER], seen, s->orders.changes);
}

static void send_read_view(struct client *c)
{
    struct state *s = c->state;

    s->subject = (u32)prng_below(&c->chance, GROUPS);
    s->is_reading_view = true;
    CLIENT_SEND(c, READ_VIEW, NO_PLACE, STR("HMGET"),
                PRINT("total:c%ug%u:%u", c->number, s->generation, s->subject), STR("count"),
                STR("amount"));
}

static void on_read_view(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    u64 count = 0, sum = 0;

    for (u32 i = 0; i < ORDERS; i++) {
        if (!s->orders.amounts[i] || s->orders.groups[i] != s->subject) continue;
        count++;
        sum += s->orders.amounts[i];
    }
    consumer_watch_progress(c, &s->watches[VIEW], 0, 0);
    if ((number_of(&r->items[0]) == count && number_of(&r->items[1]) == sum) ||
        client_may_read_old(c, s->asked_at))
        return;
    world_violation(
        c->host->world, "client %u: the view has %lld orders with the sum %lld, not %llu with %llu",
        c->number, (long long)number_of(&r->items[0]), (long long)number_of(&r->items[1]),
        (unsigned long long)count, (unsigned long long)sum);
}

/* ---- Windows ---- */

/* Neighbours swap their times. So events are out of order, but none is late. */
static void send_event(struct client *c)
{
    const struct state *s = c->state;
    unsigned long long id = s->events + 1, n = s->events ^ 1;
    const str words[] = {STR("EVAL"),
                         STR(event_script),
                         STR("2"),
                         STR("tally"),
                         PRINT("events:%u:all", c->number),
                         PRINT("0-%llu", id),
                         STR("at"),
                         PRINT("%llu", n * EVENT_MS),
                         STR("n"),
                         PRINT("%llu", n)};

    if (chance_one_in(&c->chance, 8))
        client_send(c, ADD_EVENT, NO_PLACE, ARRAY_LEN(words), words);
    else
        CLIENT_SEND(c, ADD_EVENT, NO_PLACE, STR("XADD"), words[4], words[5], words[6], words[7],
                    words[8], words[9]);
}

static void on_event(struct client *c, const struct reply *r)
{
    (void)r;
    ((struct state *)c->state)->events++;
}

static u64 windows_closed_by(u64 events)
{
    u64 latest = (events - 1) | 1;

    return events && latest >= GRACE_EVENTS ? (latest - GRACE_EVENTS) / WINDOW_EVENTS : 0;
}

/* A client reads from the start, so it also notices a result that was emitted again much later. */
static void send_read_windows(struct client *c)
{
    CLIENT_SEND(c, READ_WINDOWS, NO_PLACE, STR("XRANGE"), PRINT("results:%u", c->number), STR("-"),
                STR("+"), STR("COUNT"), PRINT("%u", RESULTS_READ_MAX));
}

static void on_read_windows(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    char text[TEXT];

    for (u32 i = 0; i < r->count; i++) {
        u32 first = i * WINDOW_EVENTS;
        str result = r->items[i].items[1].items[1].text;
        str expected = client_print(
            text, "{\"key\":\"hits:%u\",\"start\":%u,\"end\":%u,\"count\":%u,\"n\":%u}", c->number,
            first * EVENT_MS, (first + WINDOW_EVENTS) * EVENT_MS, WINDOW_EVENTS,
            WINDOW_EVENTS * first + WINDOW_EVENTS * (WINDOW_EVENTS - 1) / 2);
        if (str_equal(result, expected)) continue;
        world_violation(c->host->world, "result %u of a processor is %.*s, not %s", i,
                        STR_ARG(result), text);
        return;
    }
    if (r->count > windows_closed_by(s->events + 1))
        world_violation(c->host->world, "client %u: a window was emitted before its watermark",
                        c->number);
    consumer_watch_progress(c, &s->watches[PROCESSOR], r->count,
                            u64_min(windows_closed_by(s->events), RESULTS_READ_MAX));
}

/* ---- Requests ---- */

static const struct {
    void (*send)(struct client *c);
    void (*on_success)(struct client *c, const struct reply *r);
    const char *expected_error; /* its beginning */
    bool is_to_source;
} requests[] = {
    [LIST] = {send_list, on_list, NULL, false},
    [LOAD] = {send_load, on_load, NULL, false},
    [CREATE] = {send_create, NULL, "ERR ", false}, /* another client may have been first */
    [CONTROL] = {send_control, NULL, "ERR ", false},
    [WRITE] = {send_write, on_write, NULL, true},
    [ROLL_BACK] = {send_roll_back, on_roll_back, "TOOBIG limit=", true},
    [ADD_EVENT] = {send_event, on_event, "ERR The ID specified in XADD is equal or smaller", true},
    [READ_EFFECTS] = {send_read_effects, on_read_effects, NULL, false},
    [READ_VIEW] = {send_read_view, on_read_view, NULL, false},
    [READ_WINDOWS] = {send_read_windows, on_read_windows, NULL, false},
};

static void begin(struct client *c, enum request request, enum consumer consumer)
{
    struct state *s = c->state;
    enum reserved_keyspace keyspace = requests[request].is_to_source ? CONSUMERS_SOURCE
                                      : consumer == VIEW             ? CONSUMERS_VIEW
                                                                     : CONSUMERS_EFFECTS;

    s->consumer = consumer;
    s->asked_at = client_now(c);
    client_send_in(c, reserved_keyspace_id(c->host->world, keyspace), requests[request].send);
}

static void begin_any(struct client *c)
{
    static const struct {
        u32 percent;
        enum request request;
        enum consumer needs;
    } mix[] = {
        {45, WRITE, TRIGGER},       {4, ROLL_BACK, TRIGGER},      {10, READ_EFFECTS, TRIGGER},
        {2, LIST, TRIGGER},         {8, READ_VIEW, VIEW},         {4, LIST, VIEW},
        {20, ADD_EVENT, PROCESSOR}, {6, READ_WINDOWS, PROCESSOR}, {1, LIST, PROCESSOR}};
    const struct state *s = c->state;
    u64 left = prng_below(&c->chance, 100);
    u32 row = 0;

    while (left >= mix[row].percent) left -= mix[row++].percent;
    begin(c, s->watches[mix[row].needs].is_running ? mix[row].request : LIST, mix[row].needs);
}

static void turn(struct client *c)
{
    struct state *s = c->state;

    for (u32 i = 0; i < CONSUMERS; i++) s->watches[i].name = consumer_names[i];
    if (chance_one_in(&c->chance, 200)) {
        client_hang_up(c); /* and choose another node */
    } else if (s->watches[VIEW].is_running && client_now(c) >= s->control_at) {
        s->control_at = client_now(c) + chance_exponential(&c->chance, CONTROL_MEAN);
        begin(c, CONTROL, chance_one_in(&c->chance, 3) ? TRIGGER : VIEW);
    } else {
        begin_any(c);
    }
}

/* A node treats a keyspace as a view only once its map has the definition. So each connection asks. */
static void lost(struct client *c)
{
    struct state *s = c->state;

    s->watches[VIEW].is_running = false;
    if (s->is_writing) begin_generation(s);
    if (s->is_reading_view) consumer_watch_stall(c, &s->watches[VIEW]);
    s->is_reading_view = false;
}

static void on_error(struct client *c, u32 tag, const struct reply *r)
{
    struct state *s = c->state;
    const char *expected = requests[tag].expected_error;

    if (reply_is_error(r, "ELSEWHERE") && (tag == CREATE || tag == CONTROL)) {
        client_hang_up(c); /* this node may not change definitions */
    } else if (expected && str_begins(r->text, str_of(expected))) {
        if (tag == ADD_EVENT) on_event(c, r);
    } else if (client_outcome(c, r) == HISTORY_UNKNOWN && s->is_writing) {
        begin_generation(s);
    }
    s->is_writing = false;
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;

    (void)place;
    s->is_reading_view = false;
    if (tag == READ_VIEW && r->kind == REPLY_ERROR) consumer_watch_stall(c, &s->watches[VIEW]);
    if (tag == TAG_QUEUED) {
        (void)client_outcome(c, r);
    } else if (r->kind == REPLY_ERROR) {
        on_error(c, tag, r);
    } else if (requests[tag].on_success) {
        requests[tag].on_success(c, r);
    }
}

const struct workload workload_consumers = {.name = "consumers",
                                            .state_bytes = sizeof(struct state),
                                            .turn = turn,
                                            .reply = reply,
                                            .lost = lost};
