/* A trigger and a view over hashes, and a windowed processor over a stream for each client.
 *
 * A client alone writes its orders, so it knows the number of their changes and their totals. After
 * an unknown outcome it goes on with a new generation of orders. Older generations stay under test:
 * the trigger's function compares each `before` with the previous `after`, and VERIFY compares the
 * whole view. Events have explicit ids, so a client repeats each until the stream has it. */
#include "verify/sim/workload/table.h"

#include "verify/sim/consumer_keyspaces.h"
#include "verify/sim/faults.h"
#include "verify/sim/standstill.h"

#include <stdarg.h>
#include <stdio.h>

enum { ORDERS = 6, GROUPS = 2, AMOUNT_MAX = 1000, TEXT = 96 };
enum { EVENT_MS = 10, WINDOW_EVENTS = 5, GRACE_EVENTS = 2, RESULTS_READ_MAX = 500 };
#define CONTROL_MEAN (5 * NANOS_SEC)
#define RECOVERY     (10 * NANOS_SEC) /* after the faults, until STALL_MAX holds */
#define STALL_MAX    (5 * NANOS_SEC)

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
    TAG_SELECTED,
    TAG_QUEUED,
};

struct orders {
    u32 amounts[ORDERS]; /* 0: the order is absent */
    u32 groups[ORDERS];
    u64 changes;
};

struct progress {
    u64 due;          /* what the client had written when a read last showed all that was due */
    nanos stalled_at; /* of the first read since then that did not, after the faults; 0: none */
};

struct state {
    u32 keyspaces[CONSUMER_KEYSPACES];
    bool is_running[CONSUMERS];
    struct progress progress[CONSUMERS];
    nanos calm_at, control_at;

    u32 generation;
    struct orders orders;
    struct orders written; /* the same, if the write in flight succeeds */
    bool is_writing, is_reading_view;
    u64 events; /* that were acknowledged */

    /* The request in flight. */
    enum request request;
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

static void begin(struct client *c, enum request request, enum consumer consumer);

/* ---- Names ---- */

static str print(char out[TEXT], const char *format, ...) PRINTF_LIKE(2, 3);
static str print(char out[TEXT], const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(out, TEXT, format, args);
    va_end(args);
    return str_of(out);
}

/* Valid until the end of the enclosing block. */
#define PRINT(...) print((char[TEXT]){0}, __VA_ARGS__)

static str order_key(const struct client *c, u32 order, char out[TEXT])
{
    const struct state *s = c->state;

    return print(out, "order:%u:c%ug%u", order, c->number, s->generation);
}

static str consumer_name(const struct client *c, char out[TEXT])
{
    const struct state *s = c->state;

    return print(out, "%s%u", consumer_names[s->consumer],
                 s->consumer == PROCESSOR ? c->number : 0);
}

/* ---- What may be excused, and liveness ---- */

static bool may_be_old(const struct client *c, nanos since)
{
    return faults_skew_clocks(c->host->world) ||
           standstill_may_be_old(c->host->world, since, client_now(c));
}

/* A request has found that the consumer is behind, or has failed. */
static void note_stall(struct client *c, enum consumer consumer)
{
    struct state *s = c->state;
    struct progress *p = &s->progress[consumer];
    struct world *w = c->host->world;
    nanos now = client_now(c);

    if (!s->calm_at || w->options->mode == SIM_SAFETY) return;
    if (!p->stalled_at) p->stalled_at = now;
    if (now > p->stalled_at + STALL_MAX && now > u64_max(s->calm_at, w->stop_ended_at) + RECOVERY)
        world_violation(w, "liveness: client %u sees that the %s does not catch up", c->number,
                        consumer_names[consumer]);
}

static void note_progress(struct client *c, enum consumer consumer, u64 seen, u64 written)
{
    struct progress *p = &((struct state *)c->state)->progress[consumer];

    if (seen >= p->due)
        *p = (struct progress){.due = written};
    else
        note_stall(c, consumer);
}

/* ---- Definitions ---- */

static void send_list(struct client *c)
{
    char name[TEXT];

    CLIENT_SEND(c, LIST, NO_PLACE, STR("Q.CONSUMER"), STR("LIST"), consumer_name(c, name));
}

static const struct reply *member_of(const struct reply *map, const char *name)
{
    static const struct reply none = {.kind = REPLY_NULL};

    for (u32 i = 0; i + 1 < map->count; i += 2)
        if (str_equal(map->items[i].text, str_of(name))) return &map->items[i + 1];
    return &none;
}

static void on_list(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    struct world *w = c->host->world;

    if (!r->count) {
        note_stall(c, s->consumer);
        begin(c, s->consumer == TRIGGER ? LOAD : CREATE, s->consumer);
        return;
    }
    const struct reply *row = &r->items[0], *differences = member_of(row, "differences");
    str state = member_of(row, "state")->text, error = member_of(row, "error")->text;
    world_say(w, c->host, "the %s is %.*s, has processed %lld, and %s verified %.*s",
              consumer_names[s->consumer], STR_ARG(state),
              (long long)member_of(row, "processed")->integer,
              differences->kind == REPLY_INTEGER ? "is" : "is not", STR_ARG(error));
    s->is_running[s->consumer] |= s->consumer == VIEW || str_equal(state, STR("running"));
    if (!s->is_running[s->consumer]) note_stall(c, s->consumer);
    if (str_equal(state, STR("stopped")))
        world_violation(w, "the %s has stopped: %.*s", consumer_names[s->consumer], STR_ARG(error));
    else if (differences->kind == REPLY_INTEGER && differences->integer && !may_be_old(c, 0))
        world_violation(w, "the view differs from its recomputation in '%.*s'",
                        STR_ARG(member_of(row, "different-key")->text));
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
    str name = consumer_name(c, text), orders = STR("from=" CONSUMER_SOURCE_NAME "/order:");

    if (s->consumer == TRIGGER)
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("TRIGGER"),
                    orders, STR("keys=seen:$owner"), STR("function=note"), STR("on-error=skip"));
    else if (s->consumer == VIEW)
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("VIEW"),
                    orders, STR("keys=total:$owner:$group"), STR("sum=amount"));
    else
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("PROCESSOR"),
                    PRINT("from=" CONSUMER_SOURCE_NAME "/events:%u:", c->number),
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
    s->progress[TRIGGER].due = 0;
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
    if (s->is_running[VIEW] && chance_one_in(&c->chance, 3)) begin(c, READ_VIEW, VIEW);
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
    const struct state *s = c->state;
    u64 seen = number_of(&r->items[0]);

    if (r->items[1].kind != REPLY_NULL)
        world_violation(c->host->world, "the trigger has lost or repeated a change of %.*s",
                        STR_ARG(r->items[1].text));
    if (s->subject != s->generation) return;
    if (seen > s->orders.changes)
        world_violation(c->host->world, "client %u: the trigger counts %llu of %llu changes",
                        c->number, (unsigned long long)seen, (unsigned long long)s->orders.changes);
    note_progress(c, TRIGGER, seen, s->orders.changes);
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
    const struct state *s = c->state;
    u64 count = 0, sum = 0;

    for (u32 i = 0; i < ORDERS; i++) {
        if (!s->orders.amounts[i] || s->orders.groups[i] != s->subject) continue;
        count++;
        sum += s->orders.amounts[i];
    }
    note_progress(c, VIEW, 0, 0);
    if ((number_of(&r->items[0]) == count && number_of(&r->items[1]) == sum) ||
        may_be_old(c, s->asked_at))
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

    CLIENT_SEND(c, ADD_EVENT, NO_PLACE, STR("XADD"), PRINT("events:%u:all", c->number),
                PRINT("0-%llu", id), STR("at"), PRINT("%llu", n * EVENT_MS), STR("n"),
                PRINT("%llu", n));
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
    const struct state *s = c->state;
    char text[TEXT];

    for (u32 i = 0; i < r->count; i++) {
        u32 first = i * WINDOW_EVENTS;
        str result = r->items[i].items[1].items[1].text;
        str expected = print(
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
    note_progress(c, PROCESSOR, r->count, u64_min(windows_closed_by(s->events), RESULTS_READ_MAX));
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

static u32 keyspace_of_request(const struct state *s)
{
    if (requests[s->request].is_to_source) return s->keyspaces[KEYSPACE_SOURCE];
    return s->keyspaces[s->consumer == VIEW ? KEYSPACE_VIEW : KEYSPACE_EFFECTS];
}

/* A node may refuse a SELECT, so the request waits for that reply. */
static void begin(struct client *c, enum request request, enum consumer consumer)
{
    struct state *s = c->state;

    s->request = request;
    s->consumer = consumer;
    s->asked_at = client_now(c);
    if (c->db == keyspace_of_request(s))
        requests[request].send(c);
    else
        CLIENT_SEND(c, TAG_SELECTED, NO_PLACE, STR("SELECT"), PRINT("%u", keyspace_of_request(s)));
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
    begin(c, s->is_running[mix[row].needs] ? mix[row].request : LIST, mix[row].needs);
}

static void turn(struct client *c)
{
    struct state *s = c->state;

    for (u32 i = 0; i < CONSUMER_KEYSPACES; i++) {
        if (!s->keyspaces[i])
            s->keyspaces[i] = consumer_keyspace_id(c->host->world, (enum consumer_keyspace)i);
        if (s->keyspaces[i]) continue;
        c->next_at = client_now(c) + 100 * NANOS_MS;
        return;
    }
    if (!s->calm_at && faults_are_over(c->host->world)) s->calm_at = client_now(c);
    if (chance_one_in(&c->chance, 200)) {
        client_hang_up(c); /* and choose another node */
    } else if (s->is_running[VIEW] && client_now(c) >= s->control_at) {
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

    s->is_running[VIEW] = false;
    if (s->is_writing) begin_generation(s);
    if (s->is_reading_view) note_stall(c, VIEW);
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
    if (tag == READ_VIEW && r->kind == REPLY_ERROR) note_stall(c, VIEW);
    if (tag == TAG_QUEUED) {
        (void)client_outcome(c, r);
    } else if (tag == TAG_SELECTED && r->kind == REPLY_ERROR) {
        client_hang_up(c); /* this node does not know the keyspace yet */
    } else if (tag == TAG_SELECTED) {
        c->db = keyspace_of_request(s);
        requests[s->request].send(c);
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
