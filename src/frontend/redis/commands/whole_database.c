/* Commands about a whole database, in a keyspace of several partitions. DBSIZE, KEYS and the
 * FLUSHes ask all of them at once (gather.c). SCAN and RANDOMKEY walk: they ask one partition after
 * the other until one has an answer.
 *
 * A cursor of SCAN is a position in the keyspace's order (docs/formats/keys.md), and its slot says
 * which partition has it, today or after a split. Partitions of key ranges say themselves which
 * cursors are theirs (kv/pieces.c), so a walk over them begins at the one that gave this connection
 * its cursor. */
#include "frontend/redis/commands/whole_database.h"

#include "base/mutant.h"
#include "frontend/redis/commands/feed_sizes.h"
#include "frontend/redis/commands/subjects.h"
#include "frontend/redis/commands/subscription_rights.h"
#include "frontend/redis/extension.h"
#include "model/kv/redis/scan.h"
#include "frontend/redis/commands/feed.h"
#include "frontend/redis/commands/fetch.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/script_retry.h"

bool redis_is_whole(const struct redis_command *cmd)
{
    return !command_has_keys(cmd) && !(cmd->flags & CMD_ANYWHERE);
}

/* --- sums and lists --- */

static bool add_number(struct gather_result *g, u64 part, str reply)
{
    i64 number;
    str rest;

    (void)part;
    if (resp_take_number(reply, ':', &number, &rest)) g->sum += number;
    return true;
}

static void give_sum(struct gather_result *g, struct resp_writer *w) { resp_integer(w, g->sum); }

bool redis_add_items(struct gather_result *g, u64 part, str reply)
{
    i64 count;
    str items;

    (void)part;
    if (!resp_take_number(reply, '*', &count, &items)) return true;
    g->too_big = g->items.len + items.len > g->bytes_max;
    if (g->too_big) return false;
    g->count += (u64)count;
    buf_append_str(&g->items, items);
    return true;
}

void redis_give_items(struct gather_result *g, struct resp_writer *w)
{
    if (g->too_big) {
        resp_errorf(w,
                    "TOOBIG limit=command.reply-bytes the names of these keys have more than %zu "
                    "bytes; use SCAN",
                    g->bytes_max);
        return;
    }
    resp_array(w, g->count);
    buf_append_str(w->out, buf_str(&g->items));
}

bool redis_take_ok(struct gather_result *g, u64 part, str reply)
{
    (void)g, (void)part, (void)reply;
    return true;
}

void redis_give_ok(struct gather_result *g, struct resp_writer *w)
{
    (void)g;
    resp_simple(w, "OK");
}

/* --- scripts, which every partition keeps for itself --- */

static bool take_first(struct gather_result *g, u64 part, str reply)
{
    (void)part;
    if (g->items.len == 0) buf_append_str(&g->items, reply);
    return true;
}

static void give_first(struct gather_result *g, struct resp_writer *w)
{
    buf_append_str(w->out, buf_str(&g->items));
}

/* The partition that had a script to end or to show answers for all. */
static bool take_success(struct gather_result *g, u64 part, str reply)
{
    if (reply.at[0] != '-') buf_clear(&g->items);
    return take_first(g, part, reply);
}

/* Arrays of :0 and :1, of the same length. One partition is enough where EVALSHA fetches a text from
 * it; otherwise what one of them lacks would have to be sent again. */
static bool take_exists(struct gather_result *g, u64 part, str reply)
{
    u8 *all = buf_bytes(&g->items), decides = redis_scripts_may_spread(g->slot->client) ? '1' : '0';

    if (g->items.len != reply.len) return take_first(g, part, reply);
    for (size_t i = 0; i < reply.len; i++)
        if (reply.at[i] == decides) all[i] = decides;
    return true;
}

/* --- over key ranges --- */

bool redis_take_scan(str reply, u64 *cursor, str *keys)
{
    i64 number;
    str whole, value, rest;

    return resp_take_number(reply, '*', &number, &rest) && number == 2 &&
           resp_take_bulk(&rest, &whole, &value) && kv_scan_cursor(value, cursor) &&
           resp_take_number(rest, '*', &number, keys);
}

/* One of the partitions' keys, each with the same chance. */
static bool draw_key(struct gather_result *g, u64 part, str reply)
{
    (void)part;
    if (reply.at[0] != '$' || reply.at[1] == '-') return true;
    if (env_random(g->slot->client->door->env) % ++g->count) return true;
    buf_clear(&g->items);
    buf_append_str(&g->items, reply);
    return true;
}

static void give_drawn(struct gather_result *g, struct resp_writer *w)
{
    if (g->count)
        buf_append_str(w->out, buf_str(&g->items));
    else
        resp_null(w);
}

static const struct gather_rule range_rules[] = {
    {"randomkey", GATEWAY_READ, draw_key, give_drawn, NULL},
};

static const struct gather_rule rules[] = {
    {"dbsize", GATEWAY_READ, add_number, give_sum, NULL},
    {"keys", GATEWAY_READ, redis_add_items, redis_give_items, NULL},
    {"flushdb", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"flushall", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.feed|begin", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.feed|end", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.feed|read", GATEWAY_READ, redis_feed_take, redis_feed_give, NULL},
    {"q.feed|subscribe", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.feed|unsubscribe", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.feed|ack", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"q.feed|backfill", GATEWAY_WRITE, redis_take_backfill, give_first, NULL},
    {"q.feed|barrier", GATEWAY_READ, redis_take_barrier, give_first, NULL},
    {"q.feed|subscriptions", GATEWAY_READ, redis_take_subscriptions, redis_give_items, NULL},
    {"q.subject|follow", GATEWAY_WRITE, redis_take_highest, give_sum, NULL},
    {"q.subject|mark", GATEWAY_READ, redis_take_highest, give_sum, NULL},
    {"q.subject|purge", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"function|delete", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"function|flush", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"function|load", GATEWAY_WRITE, take_first, give_first, NULL},
    {"function|restore", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
    {"function|kill", GATEWAY_READ, take_success, give_first, "-NOTBUSY"},
    {"script|kill", GATEWAY_READ, take_success, give_first, "-NOTBUSY"},
    {"script|load", GATEWAY_WRITE, take_first, give_first, NULL},
    {"script|exists", GATEWAY_READ, take_exists, give_first, NULL},
    {"script|show", GATEWAY_READ, take_success, give_first, "-NOSCRIPT"},
    {"script|flush", GATEWAY_WRITE, redis_take_ok, redis_give_ok, NULL},
};

/* --- one partition after the other --- */

struct walk {         /* the entry is in the slot's `bytes`: each partition gets a copy */
    u16 slot;         /* over slots: of the partition asked, */
    u32 left;         /* and how many may follow it */
    u64 part, cursor; /* over key ranges: the partition asked, and for which cursor */
};

static void ask_partition(struct slot *s, struct partition *h)
{
    struct buf text = {0};

    if (h) {
        redis_slot_ask(s, h, GATEWAY_READ,
                       redis_entry_for(s->client->door, buf_str(&s->bytes), h->id));
        return;
    }
    buf_printf(&text, "-%s\r\n", redis_absent_text);
    redis_slot_answer(s, buf_str(&text));
    buf_done(&text);
}

static void ask_at_slot(struct slot *s, u16 slot)
{
    struct client *c = s->client;
    struct routes *r = c->door->routes;
    struct partition *h = NULL;
    u64 part;

    if (routes_count(r, c->keyspace))
        h = routes_at(r, c->keyspace, routes_place_of_slot(r, c->keyspace, slot), &part);
    ask_partition(s, h);
}

/* This partition has nothing, perhaps the next one has. */
static void finish_random_key(struct slot *s, const struct gateway_reply *reply)
{
    struct client *c = s->client;
    struct walk *walk = s->state;
    struct routes *r = c->door->routes;

    if (reply->moved && !c->gone) { /* split or merged meanwhile */
        ask_at_slot(s, walk->slot);
        return;
    }
    bool is_nil = reply->bytes.len == 5 || (reply->bytes.len == 3 && reply->bytes.at[0] == '_');

    if (reply->failed || !is_nil || !walk->left || c->gone || routes_count(r, c->keyspace) == 0) {
        redis_slot_answer(s, reply->bytes);
        return;
    }
    u32 next = routes_slot_after(r, c->keyspace, walk->slot);
    walk->left--;
    walk->slot = (u16)(next % SLOTS);
    ask_at_slot(s, walk->slot);
}

/* A partition that is at its end hands over to the next one. */
static void finish_scan(struct slot *s, const struct gateway_reply *reply)
{
    static const char ended[] = "*2\r\n$1\r\n0\r\n";
    struct client *c = s->client;
    const struct walk *walk = s->state;
    struct routes *r = c->door->routes;
    size_t head = sizeof ended - 1;
    bool at_end = !reply->failed && reply->bytes.len > head &&
                  mem_equal(reply->bytes.at, ended, head);
    u32 next = SLOTS;

    if (reply->moved && !c->gone) {
        ask_at_slot(s, walk->slot);
        return;
    }
    if (at_end && routes_count(r, c->keyspace) && !MUTANT(scan_ends_with_its_partition))
        next = routes_slot_after(r, c->keyspace, walk->slot);
    if (next == SLOTS) {
        redis_slot_answer(s, reply->bytes);
        return;
    }
    struct buf out = {0};
    struct resp_writer w = {&out, c->settings.proto};
    resp_array(&w, 2);
    resp_bulk_integer(&w, (i64)kv_scan_cursor_for((u64)next << 48));
    buf_append(&out, reply->bytes.at + head, reply->bytes.len - head);
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

/* A partition of key ranges that answers with a cursor not behind the one it was asked for has none
 * of these keys, those to its right may. The next one is looked up by the number of this, so that
 * none is passed by when they split or merge: a partition keeps its number and where it begins as
 * long as it is there. */
static u32 place_of_part(struct routes *r, struct keyspace_routes *k, u64 part)
{
    u64 id = 0;

    for (u32 at = 0; at < routes_count(r, k); at++) {
        routes_at(r, k, at, &id);
        if (id == part) return at;
    }
    return 0;
}

static void ask_at_place(struct slot *s, u32 at)
{
    struct client *c = s->client;
    struct walk *walk = s->state;
    struct partition *h = NULL;

    if (at < routes_count(c->door->routes, c->keyspace))
        h = routes_at(c->door->routes, c->keyspace, at, &walk->part);
    ask_partition(s, h);
}

static void finish_range_scan(struct slot *s, const struct gateway_reply *reply)
{
    struct client *c = s->client;
    const struct walk *walk = s->state;
    u64 next;
    str keys;

    if (reply->moved && !c->gone) {
        ask_at_place(s, place_of_part(c->door->routes, c->keyspace, walk->part));
        return;
    }
    if (!reply->failed && !c->gone && redis_take_scan(reply->bytes, &next, &keys)) {
        u32 at = place_of_part(c->door->routes, c->keyspace, walk->part);
        bool is_behind = next && next <= walk->cursor;
        if (is_behind && at + 1 < routes_count(c->door->routes, c->keyspace)) {
            ask_at_place(s, at + 1);
            return;
        }
        c->scan.cursor = next;
        c->scan.part = walk->part;
    }
    redis_slot_answer(s, reply->bytes);
}

static bool is_cursor(str text, u64 *out)
{
    return kv_scan_cursor(text, out) && *out >> 48 < SLOTS;
}

/* --- which of these ways --- */

/* Nothing behind it is parsed before it is answered: what is asked later must not see what comes
 * behind. */
static struct slot *walk_begin(const struct call *call, slot_finish_fn finish, struct rcbuf *entry)
{
    struct slot *s = redis_slot_push(call->client, call->request_bytes);

    s->finish = finish;
    redis_slot_state(s, sizeof(struct walk));
    buf_append_str(&s->bytes, rcbuf_str(entry));
    rcbuf_unref(entry);
    redis_slot_hold(s);
    return s;
}

static void walk_from_slot(const struct call *call, slot_finish_fn finish, u16 slot,
                           struct rcbuf *entry)
{
    struct slot *s = walk_begin(call, finish, entry);
    struct walk *walk = s->state;

    walk->slot = slot;
    walk->left = routes_count(call->door->routes, call->client->keyspace) - 1;
    ask_at_slot(s, slot);
}

static void walk_from_cursor(const struct call *call, u64 cursor, struct rcbuf *entry)
{
    struct client *c = call->client;
    struct slot *s = walk_begin(call, finish_range_scan, entry);
    struct walk *walk = s->state;
    bool is_known = cursor && c->scan.cursor == cursor;

    walk->cursor = cursor;
    ask_at_place(s, is_known ? place_of_part(c->door->routes, c->keyspace, c->scan.part) : 0);
}

static const struct gather_rule *rule_of(const struct gather_rule *of, size_t count,
                                         const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(of[i].name, name) == 0) return &of[i];
    return NULL;
}

const struct gather_rule *redis_whole_rule(const char *command)
{
    const struct gather_rule *rule = rule_of(rules, ARRAY_LEN(rules), command);

    return rule ? rule : extension_gather_rule(command);
}

bool redis_submit_whole(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    const char *name = call->command->name;
    bool is_range = c->keyspace->is_range, is_scan = strcmp(name, "scan") == 0;
    const struct gather_rule *rule = redis_whole_rule(name);
    u64 cursor = 0;

    if (!rule && is_range) rule = rule_of(range_rules, ARRAY_LEN(range_rules), name);
    if (!rule && !is_scan && (is_range || strcmp(name, "randomkey"))) return false;
    struct rcbuf *entry = redis_keyless_entry(call, header);
    entry = redis_rights_carry(c, call->command, entry);
    if (rule) {
        redis_gather(redis_slot_push(c, call->request_bytes), rule, entry);
    } else if (!is_scan) {
        walk_from_slot(call, finish_random_key, (u16)(env_random(c->door->env) % SLOTS), entry);
    } else if (is_range) { /* of a bad cursor any partition says what is wrong with it */
        if (!kv_scan_cursor(call->argv[1], &cursor)) cursor = 0;
        walk_from_cursor(call, cursor, entry);
    } else {
        if (!is_cursor(call->argv[1], &cursor)) cursor = 0;
        walk_from_slot(call, finish_scan, kv_scan_slot(cursor), entry);
    }
    return true;
}
