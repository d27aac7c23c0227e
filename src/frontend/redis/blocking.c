/* See blocking.h. */
#include "frontend/redis/blocking.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "model/kv/redis/blocking.h"
#include "server/node/node_calls.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"
#include "frontend/redis/version.h"

#include <stdio.h>

#define LOOK_AGAIN (10 * NANOS_MS)
#define WAKE_TIME  (250 * NANOS_MS) /* the least that a move waits for an element that is there */

#define STREAM_ID_TEXT 48

struct block_ask { /* a BLOCK to one partition */
    struct gateway_request req;
    struct block *block;
    struct partition *partition; /* found in this turn; NULL: not known here */
    struct gateway *gateway;     /* NULL: not under way */
    u64 part;
    u32 *keys; /* places among the keys, of those that it has */
    u32 count, cap;
    bool with_both; /* of a move */
};

enum block_end { GOES_ON, ENDS_WITH_NULL, ENDS_WITH_ERROR, ENDS_SILENTLY };

struct block {
    struct slot *slot;
    const struct redis_command *command;
    struct entry_command args; /* they lie in `bytes` */
    struct buf bytes;
    struct kv_blocking shape;
    char (*ids)[STREAM_ID_TEXT]; /* owned, one for each key, in place of "$" */
    u32 asked_id; /* of this key the last id is asked for; the keys' count: of none */
    nanos deadline;
    nanos wake_time;    /* how long a move waits for an element that it has seen; 0: it saw none */
    u64 ticket;         /* the hybrid time of the first try that found nothing; 0: none did yet */
    u32 next, tried;    /* keys from `next` on are to be tried; up to `tried` they are under way */
    enum block_end end; /* said while a try was under way */
    bool has_begun, asks_length, was_woken;
    bool saw_reserved;  /* the latest tries found elements, all reserved for other clients */
    bool has_timed_out; /* and tries again for that reason */
    struct buf streams; /* what earlier partitions have replied, without the number of streams */
    u32 stream_count;
    struct { /* a move over partitions: what it was woken for is its own until its try has ended */
        u64 number, part; /* 0: nothing */
    } claim;
    struct block_ask *asks; /* owned; one for each partition */
    u32 ask_count;
    struct list parted; /* in the door's list, in place of asks */
};

static const char unblocked_text[] = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";

/* ---- the end ---- */

static void cancel_asks(struct block *b)
{
    for (u32 i = 0; i < b->ask_count; i++) {
        struct block_ask *a = &b->asks[i];
        if (a->gateway) gateway_cancel(a->gateway, &a->req);
        mem_free(a->keys);
    }
    mem_free(b->asks);
    b->asks = NULL;
    b->ask_count = 0;
}

void redis_block_cancel(struct slot *s)
{
    struct block *b = s->block;

    s->block = NULL;
    cancel_asks(b);
    list_remove(&b->parted);
    entry_command_done(&b->args);
    buf_done(&b->bytes);
    buf_done(&b->streams);
    mem_free(b->ids);
    mem_free(b);
}

static void answer(struct block *b, str reply)
{
    struct slot *s = b->slot;

    redis_block_cancel(s);
    redis_slot_answer(s, reply);
}

static void answer_null(struct block *b)
{
    struct buf out = {0};
    struct resp_writer w = {&out, b->slot->client->settings.proto};

    resp_null_array(&w);
    answer(b, buf_str(&out));
    buf_done(&out);
}

static void answer_streams(struct block *b)
{
    struct buf out = {0};
    struct resp_writer w = {&out, b->slot->client->settings.proto};

    if (w.proto >= 3)
        resp_map(&w, b->stream_count);
    else
        resp_array(&w, b->stream_count);
    buf_append_str(&out, buf_str(&b->streams));
    answer(b, buf_str(&out));
    buf_done(&out);
}

static void answer_outcome(struct block *b, struct outcome o)
{
    struct slot *s = b->slot;

    redis_block_cancel(s);
    redis_slot_tell(s, o);
}

/* ---- tries: writes that take what is there, or reads ---- */

/* The command with some of its keys. */
static struct rcbuf *entry_with(const struct block *b, const u32 *keys, u32 count, bool is_write)
{
    const struct client *c = b->slot->client;
    const struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    const str *args = b->args.argv;
    u32 behind = b->shape.first + b->shape.count, at = 0;
    bool has_ids = b->shape.has_ids;
    str *argv = mem_zalloc_array(b->args.argc - (b->shape.count - count) * (1 + has_ids),
                                 sizeof *argv);
    char number[16];

    for (u32 i = 0; i < b->shape.first; i++) argv[at++] = args[i];
    for (u32 i = 0; i < count; i++) argv[at++] = args[b->shape.first + keys[i]];
    for (u32 i = 0; has_ids && i < count; i++) argv[at++] = args[behind + keys[i]];
    for (u32 i = behind; !has_ids && i < b->args.argc; i++) argv[at++] = args[i];
    if (b->shape.number) {
        snprintf(number, sizeof number, "%u", count);
        argv[b->shape.number] = str_of(number);
    }
    struct rcbuf *entry = redis_command_entry(c->door, is_write, &header, b->args.db, argv, at);
    mem_free(argv);
    return entry;
}

static struct partition *partition_of(const struct block *b, u32 key, u64 *part)
{
    const struct client *c = b->slot->client;
    str text = b->args.argv[b->shape.first + key];

    return routes_find(c->door->routes, c->keyspace, text, part);
}

static bool is_read(const struct block *b) { return !(b->command->flags & CMD_WRITE); }

/* While the client waited, the keyspace may have got a policy, or the user may have lost a right.
 * Redis checks the rights again from 7.2 on. True: the client is answered. */
static bool is_refused(struct block *b)
{
    struct client *c = b->slot->client;
    struct call call = {.door = c->door,
                        .client = c,
                        .command = b->command,
                        .argv = b->args.argv,
                        .argc = b->args.argc};
    struct buf out = {0};
    struct resp_writer w = {&out, 2};

    bool may = !b->was_woken || redis_version(c->door) < REDIS_7_2 ||
               redis_rights_allow(&call, b->command, call.argv, call.argc, &w);
    if (may && redis_policies_check(&call, CALL_WOKEN, &w) == POLICY_RUN) return false;
    answer(b, buf_str(&out));
    buf_done(&out);
    return true;
}

static void try_keys(struct block *b, struct partition *h, const u32 *keys, u32 count, u64 woken_by)
{
    struct slot *s = b->slot;
    struct client *c = s->client;
    bool is_write = !is_read(b);

    if (is_refused(b)) return;
    /* The first try may take as long as any request. */
    s->req.deadline = b->ticket ? c->door->self->now + redis_client_patience(c) : 0;
    s->req.index = is_write ? woken_by : 0;
    redis_slot_ask(s, h, is_write ? GATEWAY_WRITE : GATEWAY_READ,
                   entry_with(b, keys, count, is_write));
}

/* The two keys of a move lie in several partitions: each try is a transaction, and it waits where it takes from. */
static bool is_apart(const struct block *b)
{
    struct client *c = b->slot->client;

    return b->shape.moves &&
           redis_place(c, b->command, b->args.argv, b->args.argc).verdict == PLACE_APART;
}

static void read_key(struct block *b, u32 key, const str *argv, u32 argc)
{
    struct client *c = b->slot->client;
    const struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    u64 part;
    struct partition *h = partition_of(b, key, &part);

    if (h)
        redis_slot_ask(b->slot, h, GATEWAY_READ,
                       redis_command_entry(c->door, false, &header, b->args.db, argv, argc));
    else
        answer_outcome(b, (struct outcome){.kind = OUTCOME_NO_QUORUM});
}

/* A transaction would overtake the clients that wait, so such a move always gets in line. It asks
 * for the length first, which tells a wrong type, and whether there is an element to wait for. */
static void ask_for_length(struct block *b)
{
    const str argv[] = {STR("LLEN"), b->args.argv[b->shape.first]};

    b->asks_length = true;
    read_key(b, 0, argv, ARRAY_LEN(argv));
}

/* The next one in line may have what is left. */
static void end_claim(struct block *b)
{
    u64 part;
    const struct partition *h = b->claim.number ? partition_of(b, 0, &part) : NULL;

    if (h && part == b->claim.part) gateway_end_claim(h->gateway, b->claim.number);
    b->claim.number = 0;
}

/* From b->next on, as many keys as lie together: the first one that has something counts. */
static void try_next(struct block *b)
{
    u64 part, other;
    struct partition *h = partition_of(b, b->next, &part);
    u32 *keys = NULL, count = 0, cap = 0;

    if (is_apart(b)) {
        ask_for_length(b);
        return;
    }
    for (b->tried = b->next; b->tried < b->shape.count; b->tried++) {
        partition_of(b, b->tried, &other);
        if (other != part) break;
        keys = mem_grow(keys, count, &cap, sizeof *keys);
        keys[count++] = b->tried;
    }
    if (h)
        try_keys(b, h, keys, count, GATEWAY_WOULD_BLOCK);
    else if (b->stream_count)
        answer_streams(b);
    else
        answer_outcome(b, (struct outcome){.kind = OUTCOME_NO_QUORUM});
    mem_free(keys);
}

/* ---- "$": the last id when the wait begins ---- */

static str *id_of(struct block *b, u32 key)
{
    return &b->args.argv[b->shape.first + b->shape.count + key];
}

/* The last entry's, which is as good: what comes will be above both. */
static void ask_for_id(struct block *b, u32 key)
{
    const str argv[] = {STR("XREVRANGE"), b->args.argv[b->shape.first + key],
                        STR("+"),         STR("-"),
                        STR("COUNT"),     STR("1")};

    b->asked_id = key;
    read_key(b, key, argv, ARRAY_LEN(argv));
}

/* Tries begin when all are known. */
static void find_ids(struct block *b)
{
    u32 key = b->asked_id;

    while (key < b->shape.count && !(b->shape.has_ids && str_equal(*id_of(b, key), STR("$"))))
        key++;
    b->asked_id = b->shape.count;
    if (key < b->shape.count)
        ask_for_id(b, key);
    else
        try_next(b);
}

/* An array of no entry, or of one that begins with its id. False: an error. */
static bool take_id(struct block *b, str reply)
{
    char *text = b->ids[b->asked_id];
    str rest = reply, whole, id = STR("0-0");
    i64 entries, parts;

    if (!resp_take_number(rest, '*', &entries, &rest)) return false;
    if (entries && (!resp_take_number(rest, '*', &parts, &rest) ||
                    !resp_take_bulk(&rest, &whole, &id) || id.len >= STREAM_ID_TEXT))
        return false;
    mem_copy(text, id.at, id.len);
    *id_of(b, b->asked_id) = str_from(text, id.len);
    return true;
}

static void on_id(struct block *b, const struct gateway_reply *reply)
{
    if (reply->moved || take_id(b, reply->bytes))
        find_ids(b);
    else
        answer(b, reply->bytes);
}

/* ---- waiting ---- */

static void on_woken(struct gateway_request *req, const struct gateway_reply *reply);

/* In a partition that has nothing of where it moves to, an element is waited for as BLPOP does. */
static struct rcbuf *entry_to_wait(const struct block *b, const struct block_ask *a)
{
    const struct client *c = b->slot->client;
    const struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    const str argv[] = {STR("blpop"), b->args.argv[b->shape.first], STR("0")};

    if (!is_apart(b)) return entry_with(b, a->keys, a->count, false);
    return redis_command_entry(c->door, false, &header, b->args.db, argv, ARRAY_LEN(argv));
}

/* The partition refuses it: is that so by our map, too? */
static bool is_moved(const struct gateway_request *req)
{
    const struct block_ask *a = CONTAINER_OF(req, struct block_ask, req);
    const struct block *b = a->block;
    const struct routes *r = b->slot->client->door->routes;
    const str *keys = &b->args.argv[b->shape.first];

    if (a->with_both && !routes_covers(r, a->part, keys[1])) return true;
    for (u32 i = 0; i < a->count; i++)
        if (!routes_covers(r, a->part, keys[a->keys[i]])) return true;
    return false;
}

/* A split has parted the two keys of a move, and the client may have no transactions over partitions. */
static bool is_parted(struct block *b)
{
    struct client *c = b->slot->client;
    struct buf out = {0};
    struct resp_writer w = {&out, c->settings.proto};

    if (!b->shape.moves || redis_together_may(c)) return false;
    struct place p = redis_place(c, b->command, b->args.argv, b->args.argc);
    if (p.verdict != PLACE_APART) return false;
    redis_place_refuse(c, &p, &w);
    answer(b, buf_str(&out));
    buf_done(&out);
    return true;
}

static void add_key(struct block *b, u32 key, u32 *cap)
{
    u64 part;
    struct partition *h = partition_of(b, key, &part);
    u32 i = 0;

    while (i < b->ask_count && b->asks[i].part != part) i++;
    if (i == b->ask_count) {
        b->asks = mem_grow(b->asks, b->ask_count++, cap, sizeof *b->asks);
        b->asks[i] = (struct block_ask){.block = b, .partition = h, .part = part};
    }
    struct block_ask *a = &b->asks[i];
    a->keys = mem_grow(a->keys, a->count, &a->cap, sizeof *a->keys);
    a->keys[a->count++] = key;
}

static void ask(struct block *b, struct block_ask *a)
{
    a->gateway = a->partition->gateway;
    a->with_both = b->shape.moves && !is_apart(b);
    a->req = (struct gateway_request){.kind = GATEWAY_BLOCK,
                                      .entry = entry_to_wait(b, a),
                                      .deadline = b->deadline,
                                      .index = b->ticket,
                                      .done = on_woken,
                                      .moved = is_moved};
    gateway_submit(a->gateway, &a->req);
}

/* Who has hung up, or may have, is given nothing. */
static bool is_over(const struct block *b)
{
    const struct client *c = b->slot->client;

    return b->end || c->gone || c->ended || c->door->stopping || c->door->self->now >= b->deadline;
}

/* Ask every partition that has some of the keys. */
static void wait_for_any(struct block *b)
{
    bool known = true;

    if (b->end == ENDS_WITH_ERROR) {
        answer(b, str_of(unblocked_text));
        return;
    }
    if (b->saw_reserved && b->slot->client->door->self->now >= b->deadline)
        b->deadline = b->slot->client->door->self->now + LOOK_AGAIN;
    if (is_over(b)) {
        b->slot->silent |= b->end == ENDS_SILENTLY;
        answer_null(b);
        return;
    }
    if (is_parted(b)) return;
    redis_calls_wait(b->slot, true);
    b->asks = mem_alloc(sizeof *b->asks);
    for (u32 i = 0, cap = 1; i < b->shape.count; i++) add_key(b, i, &cap);
    for (u32 i = 0; i < b->ask_count; i++) known &= b->asks[i].partition != NULL;
    if (!known) { /* a split that this node is about to hear of */
        struct redis_door *d = b->slot->client->door;
        cancel_asks(b);
        list_push(&d->parted, &b->parted);
        admission_wake_at(d->admission, d->self->now + LOOK_AGAIN);
        return;
    }
    for (u32 i = 0; i < b->ask_count; i++) ask(b, &b->asks[i]);
}

/* ---- answers ---- */

/* The leader may have seen that without running it. */
static bool is_nothing(const struct gateway_reply *reply)
{
    str bytes = reply->bytes;

    return reply->outcome.kind == OUTCOME_OK || str_equal(bytes, STR("*-1\r\n")) ||
           str_equal(bytes, STR("$-1\r\n")) || str_equal(bytes, STR("_\r\n"));
}

/* Nothing was done, and the client has waited before: it can wait on. */
static bool can_wait_on(const struct block *b, const struct gateway_reply *reply)
{
    enum outcome_kind kind = reply->outcome.kind;

    return b->was_woken && reply->failed &&
           (kind == OUTCOME_NO_QUORUM || kind == OUTCOME_OVERLOADED || kind == OUTCOME_MOVED);
}

/* Its group went while it waited. Before 7.2, Redis has words of its own for that. */
static bool has_lost_its_group(const struct block *b, str reply)
{
    static const char *const words[] = {"-NOGROUP ", "-WRONGTYPE "};
    bool lost = false;

    for (u32 i = 0; i < ARRAY_LEN(words); i++) {
        size_t len = strlen(words[i]);
        lost |= reply.len > len && !memcmp(reply.at, words[i], len);
    }
    return lost && b->was_woken && b->shape.group &&
           redis_version(b->slot->client->door) < REDIS_7_2;
}

static void on_length(struct block *b, const struct gateway_reply *reply)
{
    const struct redis_door *d = b->slot->client->door;
    i64 length;
    str rest;

    b->asks_length = false;
    if (reply->moved) {
        try_next(b);
    } else if (!resp_take_number(reply->bytes, ':', &length, &rest)) {
        answer(b, reply->bytes);
    } else {
        if (!b->wake_time) b->ticket = u64_max(reply->hlc + 1, hlc_from_us(node_time_us(d->node)));
        b->wake_time = length ? u64_max(WAKE_TIME, 2 * b->wake_time) : 0;
        b->deadline = u64_max(b->deadline, d->self->now + b->wake_time);
        wait_for_any(b);
    }
}

/* The leader has reserved an element of one of the keys that were tried. Streams are all read. */
static void take_reserved(struct block *b, u32 place)
{
    u32 first = b->shape.has_ids ? b->next : b->next + place;
    u32 count = b->shape.has_ids ? b->tried - b->next : 1;
    u32 *keys = mem_zalloc_array(count, sizeof *keys);
    u64 part;
    struct partition *h = partition_of(b, first, &part);

    for (u32 i = 0; i < count; i++) keys[i] = first + i;
    if (h)
        try_keys(b, h, keys, count, b->slot->req.number);
    else
        wait_for_any(b);
    mem_free(keys);
}

/* XREAD and XREADGROUP reply with the streams of all partitions. False: this is an error. */
static bool add_streams(struct block *b, str reply)
{
    i64 count;
    str rest;

    if (!resp_take_number(reply, '*', &count, &rest) &&
        !resp_take_number(reply, '%', &count, &rest))
        return false;
    buf_append_str(&b->streams, rest);
    b->stream_count += (u32)count;
    return true;
}

/* Entries that a group has delivered are not hidden behind a later partition's refusal. */
static void answer_last(struct block *b, const struct gateway_reply *reply)
{
    if (b->stream_count && b->shape.group && reply->outcome.kind != OUTCOME_UNKNOWN)
        answer_streams(b);
    else
        answer(b, reply->bytes);
}

static void try_rest(struct block *b)
{
    bool has_room = b->streams.len < b->slot->client->door->config->value_bytes_max;

    b->next = b->tried;
    if (b->next < b->shape.count && !b->end && has_room)
        try_next(b);
    else if (b->stream_count)
        answer_streams(b);
    else
        wait_for_any(b);
}

static void on_tried(struct slot *s, const struct gateway_reply *reply)
{
    struct block *b = s->block;

    end_claim(b);
    if (b->asked_id < b->shape.count) {
        on_id(b, reply);
        return;
    }
    if (b->asks_length) {
        on_length(b, reply);
        return;
    }
    if (reply->moved && !b->was_woken) { /* its keys have been parted, or are elsewhere */
        try_next(b);
        return;
    }
    if (has_lost_its_group(b, reply->bytes)) {
        answer(b,
               STR("-NOGROUP the consumer group this client was blocked on no longer exists\r\n"));
        return;
    }
    if (!is_nothing(reply) && !can_wait_on(b, reply) &&
        !(b->shape.has_ids && add_streams(b, reply->bytes))) {
        answer_last(b, reply);
        return;
    }
    if (!b->was_woken && !b->has_timed_out)
        b->ticket = u64_max(b->ticket, reply->outcome.kind ? reply->outcome.number : reply->hlc);
    u32 reserved = reply->outcome.kind == OUTCOME_OK ? reply->outcome.bound : 0;
    b->saw_reserved |= reserved > b->tried - b->next;
    if (reserved && reserved <= b->tried - b->next)
        take_reserved(b, reserved - 1);
    else
        try_rest(b);
}

static void take_from(struct block *b, u32 key, u64 woken_by)
{
    u64 part;
    struct partition *h = partition_of(b, key, &part);

    b->was_woken = true;
    redis_calls_wait(b->slot, false);
    if (is_read(b)) { /* it takes nothing from others, so it reads all of its streams */
        b->next = 0;
        try_next(b);
        return;
    }
    b->next = b->tried = b->shape.count;
    if (is_apart(b)) {
        if (is_refused(b)) return;
        b->claim.number = woken_by;
        b->claim.part = part;
        redis_together_move(b->slot, b->command, &b->args);
        return;
    }
    if (h)
        try_keys(b, h, &key, 1, woken_by);
    else
        wait_for_any(b);
}

/* The answer must not be nil while the list has an element: a move's leader may be slow, and a
 * client for which an element is reserved may never take it. */
static void time_out(struct block *b)
{
    const struct client *c = b->slot->client;

    if ((!b->wake_time && !b->saw_reserved) || c->gone || c->ended || c->door->stopping) {
        answer_null(b);
        return;
    }
    redis_calls_wait(b->slot, false);
    b->has_timed_out = true;
    b->saw_reserved = false;
    b->next = 0;
    try_next(b);
}

static void on_woken(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct block_ask *a = CONTAINER_OF(req, struct block_ask, req);
    struct block *b = a->block;
    u64 number = req->number;
    u32 place = reply->bytes.len == 4 ? get_u32(reply->bytes.at) : a->count;
    u32 key = place < a->count ? a->keys[place] : b->shape.count;

    a->gateway = NULL;
    routes_look(b->slot->client->door->routes);
    cancel_asks(b);
    if (reply->moved)
        wait_for_any(b);
    else if (reply->failed)
        answer_outcome(b, reply->outcome);
    else if (key < b->shape.count)
        take_from(b, key, number);
    else
        time_out(b);
}

/* ---- from outside ---- */

bool redis_block_is_meant(const struct call *call, bool *moves)
{
    struct kv_blocking b;
    const char *problem;
    u64 ms;

    if (!kv_blocking_of(call->command, call->argv, call->argc, &b)) return false;
    *moves = b.moves;
    return kv_blocking_time(&b, call->argv, &ms, &problem);
}

static nanos deadline_of(const struct block *b)
{
    nanos now = b->slot->client->door->self->now;
    const char *problem;
    u64 ms;

    if (!kv_blocking_time(&b->shape, b->args.argv, &ms, &problem)) return now;
    return ms && ms < (NANOS_NEVER - now) / NANOS_MS ? now + ms * NANOS_MS : NANOS_NEVER;
}

void redis_block_submit(struct call *call)
{
    struct client *c = call->client;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    struct block *b = mem_zalloc(sizeof *b);

    b->slot = s;
    list_init(&b->parted);
    b->command = call->command;
    entry_encode_command(c->settings.db, call->argv, call->argc, &b->bytes);
    struct reader r = reader_of(buf_str(&b->bytes));
    err bad = entry_decode_command(&r, &b->args);
    assert(!bad); /* we wrote it */
    bool waits = kv_blocking_of(b->command, b->args.argv, b->args.argc, &b->shape);
    assert(waits); /* redis_block_is_meant has said so */
    b->deadline = deadline_of(b);
    if (b->shape.has_ids) b->ids = mem_zalloc_array(b->shape.count, sizeof *b->ids);
    /* Who is woken must find what woke it, whatever the connection's other reads may miss. */
    if (!level_is_linearizable(s->req.level)) s->req.level = (struct level){LEVEL_LEASE, 0};
    s->block = b;
    s->finish = on_tried;
    redis_slot_hold(s);
    if (is_read(b) || list_first(&c->queue.slots) == &s->link) redis_block_begin(s);
}

void redis_block_begin(struct slot *s)
{
    if (s->block->has_begun) return;
    s->block->has_begun = true;
    routes_look(s->client->door->routes);
    find_ids(s->block);
}

static struct block *block_of(const struct client *c)
{
    struct slot *s = c->queue.barrier;

    return s ? s->block : NULL;
}

/* In line, and not at a try. */
static bool is_waiting(const struct block *b) { return b->asks || !list_is_empty(&b->parted); }

bool redis_client_is_blocked(const struct client *c)
{
    const struct block *b = block_of(c);

    return b && (is_waiting(b) || b->was_woken);
}

/* What it was woken for may have been taken already: then that is its answer. */
static void end(struct block *b, enum block_end how)
{
    b->end = how;
    if (!is_waiting(b)) return;
    cancel_asks(b);
    list_remove(&b->parted);
    wait_for_any(b);
}

bool redis_client_unblock(struct client *c, bool with_error)
{
    if (!redis_client_is_blocked(c)) return false;
    end(block_of(c), with_error ? ENDS_WITH_ERROR : ENDS_WITH_NULL);
    return true;
}

void redis_client_leave_line(struct client *c)
{
    struct block *b = block_of(c);

    if (!b) return;
    if (redis_slot_withdraw(b->slot))
        answer_null(b);
    else
        end(b, ENDS_WITH_NULL);
}

void redis_blocks_look(struct redis_door *d)
{
    struct list batch, *l;

    if (LIKELY(list_is_empty(&d->parted))) return;
    list_init(&batch);
    list_splice(&batch, &d->parted);
    while ((l = list_first(&batch))) {
        list_remove(l);
        wait_for_any(CONTAINER_OF(l, struct block, parted));
    }
}

/* As Redis does, without an answer, unless there is something in it. */
void redis_client_end_block(struct client *c)
{
    end(block_of(c), ENDS_SILENTLY);
    redis_client_close(c);
}

u32 redis_client_blocking_keys(const struct client *c, const str **keys, bool *in_group)
{
    if (!redis_client_is_blocked(c)) return 0;
    const struct block *b = c->queue.barrier->block;
    *keys = b->args.argv + b->shape.first;
    *in_group = b->shape.group != NULL;
    return b->shape.count;
}
