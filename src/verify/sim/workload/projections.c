/* Two copies of a keyspace whose keys expire and are flushed. A view has one copy. For the other, a
 * trigger publishes the changes to a topic, and a second trigger, the relay, reads that topic.
 *
 * A client alone writes its keys, with a new value each time. Expiry and flushes only remove keys.
 * So a read of the view must equal the read of the source before it, or the one after it. Only an
 * expired key may stay longer, until the source removes it. After an unknown outcome the client goes
 * on with a new generation of keys. */
#include "verify/sim/workload/table.h"

#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/workload/consumer_watch.h"

enum { KEYS = 4 };
#define FLUSH_MEAN (15 * NANOS_SEC) /* of one client */

enum consumer { VIEW, PUBLISHER, RELAY, CONSUMERS };
static const char *const consumer_names[CONSUMERS] = {"copy", "publisher", "relay"};

enum request { LIST, LOAD, CREATE, WRITE, FLUSH, READ_BEFORE, READ_VIEW, READ_AFTER, READ_RELAY };

struct state {
    struct consumer_watch watches[CONSUMERS];
    nanos flush_at;
    u32 generation;
    u64 serials[KEYS];  /* the latest acknowledged value of each key */
    u64 expiring[KEYS]; /* the same if it has a TTL and was not deleted, else 0 */

    /* The request in flight. */
    enum consumer consumer;
    u32 key;
    u64 serial; /* that it writes; 0: it deletes */
    bool has_ttl, is_writing, is_reading_view;

    /* The reads of one comparison. 0 is nil. */
    nanos compared_at;
    u64 before, in_view;
};

/* Each partition of the topic gets each flush, and then begins new chains. In the chain of a key, each
 * `before` is the previous `after`. */
static const char library[] =
    "#!lua name=projections\n"
    "local function value(image) return image ~= cjson.null and image.value or '' end\n"
    "redis.register_function('relay', function(keys, args)\n"
    "  local r = cmsgpack.unpack(args[1])\n"
    "  local flushes = 'flushes:' .. string.match(r.place, '%d+')\n"
    "  if not r.key or r.key == '' then return redis.call('HINCRBY', keys[1], flushes, 1) end\n"
    "  local change = cjson.decode(r.after)\n"
    "  local chain = (redis.call('HGET', keys[1], flushes) or '0') .. ':' .. r.key\n"
    "  if (redis.call('HGET', keys[1], chain) or '') ~= value(change.before) then\n"
    "    redis.call('HSET', keys[1], 'gap', r.key .. ' at ' .. r.place)\n"
    "  end\n"
    "  redis.call('HSET', keys[1], chain, value(change.after))\n"
    "  if change.after ~= cjson.null then\n"
    "    redis.call('HSET', keys[1], r.key, change.after.value)\n"
    "  end\n"
    "end)";

static void begin(struct client *c, enum request request, enum consumer consumer);

static str key_name(const struct client *c, u32 key, char out[CLIENT_TEXT_BYTES])
{
    const struct state *s = c->state;

    return client_print(out, "item:%u:c%ug%u", key, c->number, s->generation);
}

#define KEY_NAME(c, key) key_name(c, key, (char[CLIENT_TEXT_BYTES]){0})

static u64 serial_in(const struct reply *r)
{
    i64 number = 0;

    return r->kind == REPLY_NULL || str_to_i64(r->text, &number) ? (u64)number : UINT64_MAX;
}

/* ---- Definitions ---- */

static void send_list(struct client *c)
{
    const struct state *s = c->state;

    CLIENT_SEND(c, LIST, NO_PLACE, STR("Q.CONSUMER"), STR("LIST"),
                str_of(consumer_names[s->consumer]));
}

static void on_list(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    if (!consumer_watch_list(c, &s->watches[s->consumer], r))
        begin(c, s->consumer == RELAY ? LOAD : CREATE, s->consumer);
}

static void send_load(struct client *c)
{
    CLIENT_SEND(c, LOAD, NO_PLACE, STR("FUNCTION"), STR("LOAD"), STR("REPLACE"), STR(library));
}

static void on_load(struct client *c, const struct reply *r)
{
    (void)r;
    begin(c, CREATE, RELAY);
}

static void send_create(struct client *c)
{
    const struct state *s = c->state;
    str name = str_of(consumer_names[s->consumer]), source = STR("from=" PROJECTIONS_SOURCE_NAME);

    if (s->consumer == VIEW)
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("VIEW"),
                    source, STR("keys=$key"), STR("copy=yes"));
    else if (s->consumer == PUBLISHER)
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("TRIGGER"),
                    source, STR("publish=" PROJECTIONS_TOPIC_NAME));
    else
        CLIENT_SEND(c, CREATE, NO_PLACE, STR("Q.CONSUMER"), STR("CREATE"), name, STR("TRIGGER"),
                    STR("from=topic:" PROJECTIONS_TOPIC_NAME), STR("keys=relayed"),
                    STR("function=relay"));
}

/* ---- The source ---- */

static void begin_generation(struct state *s)
{
    s->generation++;
    memset(s->serials, 0, sizeof s->serials);
    s->watches[RELAY].due = 0;
}

static void send_write(struct client *c)
{
    struct state *s = c->state;
    u64 dice = prng_below(&c->chance, 100);

    s->is_writing = true;
    s->key = (u32)prng_below(&c->chance, KEYS);
    s->serial = dice < 15 ? 0 : ++c->values;
    s->has_ttl = dice < 40;
    str key = KEY_NAME(c, s->key), value = PRINT("%llu", (unsigned long long)s->serial);
    if (!s->serial)
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("DEL"), key);
    else if (s->has_ttl)
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("SET"), key, value, STR("PX"),
                    PRINT("%u", (u32)prng_between(&c->chance, 1, 300)));
    else
        CLIENT_SEND(c, WRITE, NO_PLACE, STR("SET"), key, value);
}

static void on_write(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    (void)r;
    if (s->serial) s->serials[s->key] = s->serial;
    s->expiring[s->key] = s->has_ttl ? s->serial : 0;
}

static void send_flush(struct client *c) { CLIENT_SEND(c, FLUSH, NO_PLACE, STR("FLUSHDB")); }

/* ---- The view ---- */

static void send_get(struct client *c, enum request request)
{
    CLIENT_SEND(c, request, NO_PLACE, STR("GET"), KEY_NAME(c, ((struct state *)c->state)->key));
}

static void send_read_before(struct client *c)
{
    struct state *s = c->state;

    s->compared_at = client_now(c);
    if (chance_one_in(&c->chance, 2)) s->key = (u32)prng_below(&c->chance, KEYS);
    send_get(c, READ_BEFORE);
}

static void on_read_before(struct client *c, const struct reply *r)
{
    ((struct state *)c->state)->before = serial_in(r);
    begin(c, READ_VIEW, VIEW);
}

static void send_read_view(struct client *c)
{
    ((struct state *)c->state)->is_reading_view = true;
    send_get(c, READ_VIEW);
}

static void on_read_view(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    consumer_watch_progress(c, &s->watches[VIEW], 0, 0);
    s->in_view = serial_in(r);
    if (s->in_view != s->before && !(s->before == 0 && s->in_view == s->expiring[s->key]))
        begin(c, READ_AFTER, VIEW);
}

static void send_read_after(struct client *c) { send_get(c, READ_AFTER); }

static void on_read_after(struct client *c, const struct reply *r)
{
    const struct state *s = c->state;

    if (s->in_view == serial_in(r) || client_may_read_old(c, s->compared_at)) return;
    world_violation(c->host->world, "the copy of %s is %lld, but its source went from %lld to %lld",
                    (const char *)KEY_NAME(c, s->key).at, (long long)s->in_view,
                    (long long)s->before, (long long)serial_in(r));
}

/* ---- The relay ---- */

static void send_read_relay(struct client *c)
{
    char names[KEYS][CLIENT_TEXT_BYTES];
    str words[3 + KEYS] = {STR("HMGET"), STR("relayed"), STR("gap")};

    for (u32 i = 0; i < KEYS; i++) words[3 + i] = key_name(c, i, names[i]);
    client_send(c, READ_RELAY, NO_PLACE, ARRAY_LEN(words), words);
}

/* Values only grow, so their sum shows the progress. */
static void on_read_relay(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    u64 seen = 0, written = 0;

    if (r->items[0].kind != REPLY_NULL)
        world_violation(c->host->world, "the topic or its relay has lost or repeated %.*s",
                        STR_ARG(r->items[0].text));
    for (u32 i = 0; i < KEYS; i++) {
        u64 serial = serial_in(&r->items[1 + i]);
        if (serial > s->serials[i])
            world_violation(c->host->world, "client %u: the relay has a write that has failed",
                            c->number);
        seen += serial;
        written += s->serials[i];
    }
    consumer_watch_progress(c, &s->watches[RELAY], seen, written);
}

/* ---- Requests ---- */

static const struct {
    void (*send)(struct client *c);
    void (*on_success)(struct client *c, const struct reply *r);
    bool is_to_source;
} requests[] = {
    [LIST] = {send_list, on_list, false},
    [LOAD] = {send_load, on_load, false},
    [CREATE] = {send_create, NULL, false},
    [WRITE] = {send_write, on_write, true},
    [FLUSH] = {send_flush, NULL, true},
    [READ_BEFORE] = {send_read_before, on_read_before, true},
    [READ_VIEW] = {send_read_view, on_read_view, false},
    [READ_AFTER] = {send_read_after, on_read_after, true},
    [READ_RELAY] = {send_read_relay, on_read_relay, false},
};

static void begin(struct client *c, enum request request, enum consumer consumer)
{
    static const enum reserved_keyspace homes[CONSUMERS] = {PROJECTIONS_VIEW, PROJECTIONS_SOURCE,
                                                            PROJECTIONS_RELAY};
    enum reserved_keyspace keyspace = requests[request].is_to_source ? PROJECTIONS_SOURCE
                                                                     : homes[consumer];

    ((struct state *)c->state)->consumer = consumer;
    client_send_in(c, reserved_keyspace_id(c->host->world, keyspace), requests[request].send);
}

static void turn(struct client *c)
{
    static const struct {
        u32 percent;
        enum request request;
        enum consumer needs;
    } mix[] = {{55, WRITE, PUBLISHER}, {25, READ_BEFORE, VIEW}, {14, READ_RELAY, RELAY},
               {2, LIST, VIEW},        {2, LIST, PUBLISHER},    {2, LIST, RELAY}};
    struct state *s = c->state;
    u64 left = prng_below(&c->chance, 100);
    u32 row = 0;

    for (u32 i = 0; i < CONSUMERS; i++) s->watches[i].name = consumer_names[i];
    while (left >= mix[row].percent) left -= mix[row++].percent;
    if (!s->flush_at) s->flush_at = client_now(c) + chance_exponential(&c->chance, FLUSH_MEAN);
    if (chance_one_in(&c->chance, 200)) {
        client_hang_up(c); /* and choose another node */
    } else if (client_now(c) >= s->flush_at) {
        s->flush_at = 0;
        begin(c, FLUSH, VIEW);
    } else {
        begin(c, s->watches[mix[row].needs].is_running ? mix[row].request : LIST, mix[row].needs);
    }
}

/* A node treats a keyspace as a view only once its map has the definition. So each connection asks. */
static void lost(struct client *c)
{
    struct state *s = c->state;

    s->watches[VIEW].is_running = false;
    if (s->is_writing) begin_generation(s);
    if (s->is_reading_view) consumer_watch_stall(c, &s->watches[VIEW]);
    s->is_writing = s->is_reading_view = false;
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    struct state *s = c->state;

    (void)place;
    s->is_writing = s->is_reading_view = false;
    if (r->kind != REPLY_ERROR) {
        if (requests[tag].on_success) requests[tag].on_success(c, r);
    } else if (tag == CREATE) {
        client_hang_up(c); /* another client was first, or this node may not change definitions */
    } else if (client_outcome(c, r) == HISTORY_UNKNOWN && tag == WRITE) {
        begin_generation(s);
    } else if (tag == READ_VIEW) {
        consumer_watch_stall(c, &s->watches[VIEW]);
    }
}

const struct workload workload_projections = {.name = "projections",
                                              .state_bytes = sizeof(struct state),
                                              .turn = turn,
                                              .reply = reply,
                                              .lost = lost};
