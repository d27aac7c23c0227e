/* A write-through, a write-behind and a read-only cache over one origin (origin_service.h). All
 * clients read and write the same few keys. They change some keys directly at the origin, and then
 * invalidate them. origin_model.h says what a read may return. */
#include "verify/sim/workload/table.h"

#include "verify/sim/origin_service.h"
#include "verify/sim/reserved_keyspaces.h"

#include <stdio.h>

enum { REQUEST_KEYS = 2, DELETE_ONE_IN = 4, REFUSE_ONE_IN = 12, TEXT = 24 };

enum request {
    DEFINE,
    GET,
    MGET,
    SET,
    SCRIPT,
    MSET,
    INVALIDATE,
    FLUSH,
    AUDIT_PENDING,
    AUDIT_KEY,
    TAG_QUEUED,
};

struct state {
    /* The request in flight. */
    enum request request;
    enum cache_mode mode;
    nanos asked_at;
    u32 key_count, write_count;
    u32 keys[REQUEST_KEYS], writes[REQUEST_KEYS];
    u64 floors[REQUEST_KEYS];
    char names[REQUEST_KEYS][TEXT];

    /* The audit goes through the keys in order, and asks for pending writes before each cache. */
    u32 audit_key;
    bool is_drained;
};

static struct sim_origin *origin_of(const struct client *c) { return c->host->world->origin; }
static struct origin_model *model_of(const struct client *c) { return &origin_of(c)->model; }

/* ---- Keys and values of a request ---- */

static str add_key(struct client *c, u32 key)
{
    struct state *s = c->state;
    u32 at = s->key_count++;

    s->keys[at] = key;
    s->floors[at] = model_of(c)->keys[key].floor;
    snprintf(s->names[at], TEXT, ORIGIN_KEY_PREFIX "%u", key);
    return str_of(s->names[at]);
}

static str add_random_key(struct client *c, bool is_external)
{
    const struct state *s = c->state;
    u32 key;

    do key = (u32)s->mode * KEYS_PER_CACHE + (u32)prng_below(&c->chance, KEYS_PER_CACHE);
    while (model_key_is_external(key) != (is_external || s->mode == CACHE_READ_ONLY) ||
           (s->key_count && key == s->keys[0]));
    return add_key(c, key);
}

static bool is_contended(const struct client *c, u32 key)
{
    return origin_of(c)->is_conditional && model_key_is_contended(key);
}

static bool draw_delete(struct client *c)
{
    const struct state *s = c->state;

    return model_key_may_be_deleted(s->keys[0]) && chance_one_in(&c->chance, DELETE_ONE_IN);
}

/* Begins the write of the request's next key. */
static str add_write(struct client *c, bool is_delete, struct buf *value)
{
    struct state *s = c->state;
    u32 at = s->write_count++;

    s->writes[at] = model_begin_write(model_of(c), s->keys[at], is_delete);
    world_say(c->host->world, c->host, "write %u %s key %u", s->writes[at],
              is_delete ? "deletes" : "sets", s->keys[at]);
    (model_of(c)->type == CACHE_JSON ? model_put_body : model_put_value)(model_of(c), s->writes[at],
                                                                         value);
    return buf_str(value);
}

/* ---- The commands of each type ---- */

static void put_read(struct client *c, u32 tag, str key)
{
    const struct cache_commands *commands = model_commands(model_of(c));
    const str words[] = {str_of(commands->read), key, STR("v")};

    client_send(c, tag, NO_PLACE, model_of(c)->type == CACHE_HASH ? 3 : 2, words);
}

static void put_write(struct client *c, u32 tag, str key, str value)
{
    const struct cache_commands *commands = model_commands(model_of(c));

    if (commands->member)
        CLIENT_SEND(c, tag, NO_PLACE, str_of(commands->write), key, str_of(commands->member),
                    value);
    else
        CLIENT_SEND(c, tag, NO_PLACE, str_of(commands->write), key, value);
}

/* Returns the old values of its keys, and writes those for which it has a value. */
static const char script[] = "local function call(command, key, member, ...)\n"
                             "  if member == '' then return redis.call(command, key, ...) end\n"
                             "  return redis.call(command, key, member, ...)\n"
                             "end\n"
                             "local old = {}\n"
                             "for i, key in ipairs(KEYS) do\n"
                             "  old[i] = call(ARGV[1], key, ARGV[1] == 'HGET' and ARGV[3] or '')\n"
                             "  if ARGV[3 + i] then call(ARGV[2], key, ARGV[3], ARGV[3 + i]) end\n"
                             "end\n"
                             "return old";

/* ---- The definition ---- */

static void send_define(struct client *c)
{
    static const char *const ttls[] = {"ttl=200ms", "ttl=1s", "ttl=1h"};
    static const char *const modes[CACHE_MODES] = {"write=through", "write=behind", "write=none"};
    const struct state *s = c->state;
    str ttl = str_of(ttls[prng_below(&c->chance, ARRAY_LEN(ttls))]);
    str timeout = str_of(chance_one_in(&c->chance, 2) ? "timeout=300ms" : "timeout=1s");
    str limit = str_of(chance_one_in(&c->chance, 4) ? "pending-max=3" : "pending-max=100");

    CLIENT_SEND(c, DEFINE, NO_PLACE, STR("Q.ORIGIN"), STR("SET"),
                STR("url=http://" SIM_ORIGIN_ADDRESS "/$suffix"), STR("prefix=" ORIGIN_KEY_PREFIX),
                str_of(modes[s->mode]), str_of(model_commands(model_of(c))->option),
                STR("refresh-ahead=50%"), STR("miss-ttl=1s"), ttl, timeout, limit,
                str_of(origin_of(c)->is_conditional ? "conditional=yes" : "conditional=no"));
}

static void on_define(struct client *c, const struct reply *r)
{
    (void)r;
    origin_of(c)->is_defined[((struct state *)c->state)->mode] = true;
}

/* ---- Reads ---- */

static void send_get(struct client *c)
{
    put_read(c, GET, add_random_key(c, chance_one_in(&c->chance, 2)));
}

static void send_mget(struct client *c)
{
    str first = add_random_key(c, false), second = add_random_key(c, chance_one_in(&c->chance, 2));

    if (model_of(c)->type == CACHE_STRING) {
        CLIENT_SEND(c, MGET, NO_PLACE, STR("MGET"), first, second);
        return;
    }
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
    put_read(c, TAG_QUEUED, first);
    put_read(c, TAG_QUEUED, second);
    CLIENT_SEND(c, MGET, NO_PLACE, STR("EXEC"));
}

static u32 write_in(const struct client *c, const struct reply *r)
{
    const struct origin_model *m = model_of(c);

    if (r->kind == REPLY_NULL) return WRITE_NIL;
    return (m->type == CACHE_JSON ? model_parse_body : model_parse_value)(m, r->text);
}

static void check_read(struct client *c, u32 at, const struct reply *r)
{
    const struct state *s = c->state;
    struct world *w = c->host->world;
    u32 key = s->keys[at], write = write_in(c, r);
    bool may_be_old = client_may_read_old(c, s->asked_at);

    world_say(w, c->host, "key %u has write %u", key, write);
    if (model_check(model_of(c), "a read", key, write, may_be_old ? 0 : s->floors[at]) &&
        write != WRITE_NIL)
        model_complete_write(model_of(c), write);
}

static void on_get(struct client *c, const struct reply *r) { check_read(c, 0, r); }

static void on_mget(struct client *c, const struct reply *r)
{
    for (u32 i = 0; i < REQUEST_KEYS; i++) check_read(c, i, &r->items[i]);
}

/* ---- Writes ---- */

/* An expiry time removes the key only from the cache, and only after its delivery. */
static void send_set(struct client *c)
{
    const struct state *s = c->state;
    struct buf bytes = {0};
    str key = add_random_key(c, false);
    if (is_contended(c, s->keys[0]) && chance_one_in(&c->chance, 2))
        (void)sim_origin_change(origin_of(c), s->keys[0], false); /* without an invalidation */
    bool is_delete = draw_delete(c);
    str value = add_write(c, is_delete, &bytes);

    if (!is_delete && s->mode == CACHE_THROUGH && chance_one_in(&c->chance, REFUSE_ONE_IN))
        model_write_at(model_of(c), s->writes[0])->is_refused = true;
    if (is_delete)
        CLIENT_SEND(c, SET, NO_PLACE, STR("DEL"), key);
    else if (model_of(c)->type == CACHE_STRING && chance_one_in(&c->chance, 3))
        CLIENT_SEND(c, SET, NO_PLACE, STR("SET"), key, value, STR("PX"), STR("20"));
    else
        put_write(c, SET, key, value);
    buf_done(&bytes);
}

static void send_script(struct client *c)
{
    const struct cache_commands *commands = model_commands(model_of(c));
    struct buf bytes = {0};
    str first = add_random_key(c, false), value = add_write(c, false, &bytes);
    str second = add_random_key(c, chance_one_in(&c->chance, 2));

    CLIENT_SEND(c, SCRIPT, NO_PLACE, STR("EVAL"), STR(script), STR("2"), first, second,
                str_of(commands->read), str_of(commands->write),
                str_of(commands->member ? commands->member : ""), value);
    buf_done(&bytes);
}

static void send_mset(struct client *c)
{
    struct state *s = c->state;
    struct buf bytes[REQUEST_KEYS] = {{0}};
    str words[1 + 2 * REQUEST_KEYS] = {STR("MSET")};

    for (u32 i = 0; i < REQUEST_KEYS; i++) {
        do { /* a conflict would refuse one key of the two */
            s->key_count = i;
            words[1 + 2 * i] = add_random_key(c, false);
        } while (is_contended(c, s->keys[i]));
        words[2 + 2 * i] = add_write(c, false, &bytes[i]);
    }
    if (model_of(c)->type == CACHE_STRING) {
        client_send(c, MSET, NO_PLACE, ARRAY_LEN(words), words);
    } else {
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
        for (u32 i = 0; i < REQUEST_KEYS; i++)
            put_write(c, TAG_QUEUED, words[1 + 2 * i], words[2 + 2 * i]);
        CLIENT_SEND(c, MSET, NO_PLACE, STR("EXEC"));
    }
    for (u32 i = 0; i < REQUEST_KEYS; i++) buf_done(&bytes[i]);
}

static void on_write(struct client *c, const struct reply *r)
{
    const struct state *s = c->state;
    struct origin_model *m = model_of(c);

    if (s->request == SCRIPT) on_mget(c, r);
    for (u32 i = 0; i < s->write_count; i++) {
        u32 key = s->keys[i];
        const struct model_write *write = model_write_at(m, s->writes[i]);
        model_complete_write(m, s->writes[i]);
        if (write->is_refused)
            world_violation(m->world,
                            "origins: write %u was acknowledged, but the origin refuses it",
                            s->writes[i]);
        else if (s->mode == CACHE_THROUGH)
            (void)model_check(m, "after a write-through, the origin", key,
                              origin_of(c)->rows[key].write, write->began_at);
    }
}

static void send_invalidate(struct client *c)
{
    struct state *s = c->state;
    str key = add_random_key(c, false);

    if (!is_contended(c, s->keys[0])) {
        s->key_count = 0;
        key = add_random_key(c, true);
    }
    s->writes[0] = sim_origin_change(origin_of(c), s->keys[0], draw_delete(c));
    world_say(c->host->world, c->host, "write %u changes key %u at the origin", s->writes[0],
              s->keys[0]);
    CLIENT_SEND(c, INVALIDATE, NO_PLACE, STR("Q.INVALIDATE"), key);
}

static void on_invalidate(struct client *c, const struct reply *r)
{
    (void)r;
    model_complete_write(model_of(c), ((struct state *)c->state)->writes[0]);
}

static void send_flush(struct client *c) { CLIENT_SEND(c, FLUSH, NO_PLACE, STR("FLUSHDB")); }

/* ---- The audit ---- */

static void send_audit_pending(struct client *c)
{
    CLIENT_SEND(c, AUDIT_PENDING, NO_PLACE, STR("Q.ORIGIN"), STR("SHOW"));
}

static void on_audit_pending(struct client *c, const struct reply *r)
{
    struct state *s = c->state;

    for (u32 i = 0; i + 1 < r->count; i += 2)
        if (str_equal(r->items[i].text, STR("pending"))) s->is_drained = !r->items[i + 1].integer;
}

static void send_audit_key(struct client *c)
{
    put_read(c, AUDIT_KEY, add_key(c, ((struct state *)c->state)->audit_key));
}

/* A write with an unknown outcome may still arrive, so a difference makes the audit wait again. A key
 * that another program changes may differ, because its invalidation may have failed. */
static void on_audit_key(struct client *c, const struct reply *r)
{
    struct state *s = c->state;
    u32 key = s->audit_key, stored = origin_of(c)->rows[key].write;

    check_read(c, 0, r);
    if (!model_key_is_external(key) && !is_contended(c, key) && write_in(c, r) != stored) {
        s->is_drained = false;
        return;
    }
    (void)model_check(model_of(c), "in the end, the origin", key, stored,
                      model_of(c)->keys[key].floor);
    s->audit_key++;
    s->is_drained = s->audit_key % KEYS_PER_CACHE != 0;
}

/* ---- Requests ---- */

static const struct {
    void (*send)(struct client *c);
    void (*on_success)(struct client *c, const struct reply *r);
    u32 percent;
} requests[] = {
    [DEFINE] = {send_define, on_define, 0},
    [GET] = {send_get, on_get, 45},
    [MGET] = {send_mget, on_mget, 8},
    [SET] = {send_set, on_write, 22},
    [SCRIPT] = {send_script, on_write, 5},
    [MSET] = {send_mset, on_write, 5},
    [INVALIDATE] = {send_invalidate, on_invalidate, 14},
    [FLUSH] = {send_flush, NULL, 1},
    [AUDIT_PENDING] = {send_audit_pending, on_audit_pending, 0},
    [AUDIT_KEY] = {send_audit_key, on_audit_key, 0},
};

static void send_request(struct client *c)
{
    struct state *s = c->state;

    s->key_count = s->write_count = 0;
    s->asked_at = client_now(c);
    requests[s->request].send(c);
}

static void begin(struct client *c, enum request request, enum cache_mode mode)
{
    struct state *s = c->state;
    enum reserved_keyspace keyspace = (enum reserved_keyspace)(ORIGINS_THROUGH + (u32)mode);

    s->request = request;
    s->mode = mode;
    client_send_in(c, reserved_keyspace_id(c->host->world, keyspace), send_request);
}

static void continue_audit(struct client *c)
{
    struct state *s = c->state;
    struct sim_origin *o = origin_of(c);

    while (s->audit_key < SHARED_KEYS && !o->is_defined[s->audit_key / KEYS_PER_CACHE])
        s->audit_key += KEYS_PER_CACHE;
    if (s->audit_key < SHARED_KEYS)
        begin(c, s->is_drained ? AUDIT_KEY : AUDIT_PENDING,
              (enum cache_mode)(s->audit_key / KEYS_PER_CACHE));
    else
        o->is_audited = c->stopping = true;
}

static enum request draw_request(struct client *c, enum cache_mode mode)
{
    u64 left = prng_below(&c->chance, 100);
    u32 row = 0;

    while (left >= requests[row].percent) left -= requests[row++].percent;
    bool writes = requests[row].on_success == on_write;
    return writes && mode == CACHE_READ_ONLY ? GET : (enum request)row;
}

static void turn(struct client *c)
{
    enum cache_mode mode = (enum cache_mode)prng_below(&c->chance, CACHE_MODES);

    if (origin_of(c)->is_auditing)
        continue_audit(c);
    else if (chance_one_in(&c->chance, 200))
        client_hang_up(c); /* and choose another node */
    else
        begin(c, origin_of(c)->is_defined[mode] ? draw_request(c, mode) : DEFINE, mode);
}

static void on_error(struct client *c, const struct reply *r)
{
    const struct state *s = c->state;

    if (s->request == DEFINE || s->request == AUDIT_PENDING) {
        world_say(c->host->world, c->host, "n%u answers -%.*s", c->node, STR_ARG(r->text));
        client_hang_up(c); /* another client was first, or this node's map is old */
    } else if (reply_is_error(r, "ORIGIN") || client_outcome(c, r) == HISTORY_FAILED) {
        for (u32 i = 0; i < s->write_count; i++) model_fail_write(model_of(c), s->writes[i]);
    }
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    (void)place;
    if (tag == TAG_QUEUED) {
        (void)client_outcome(c, r);
    } else if (r->kind == REPLY_ERROR) {
        on_error(c, r);
    } else if (requests[tag].on_success) {
        requests[tag].on_success(c, r);
    }
}

const struct workload workload_origins = {
    .name = "origins", .state_bytes = sizeof(struct state), .turn = turn, .reply = reply};
