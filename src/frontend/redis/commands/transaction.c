/* MULTI, EXEC, DISCARD. A transaction is gathered here and travels as one EXEC entry, which every
 * node runs without a break. The frontend's own commands run when that entry is answered
 * (queued_locals.h). */
#include "frontend/redis/commands/transaction.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/redis/quotas.h"
#include "model/core/definitions.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/outcome.h"
#include "model/kv/redis/sort_pattern.h"
#include "replica/part/status.h"
#include "frontend/redis/commands/connection.h"
#include "frontend/redis/commands/fence.h"
#include "frontend/redis/commands/queued_locals.h"
#include "frontend/redis/commands/queued_queries.h"
#include "frontend/redis/commands/thinking.h"
#include "frontend/redis/commands/topic.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/pubsub/publish.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/script_pubsub.h"
#include "frontend/redis/script_retry.h"
#include "frontend/redis/together.h"
#include "server/txn/lock_owner.h"
#include "wire/kafka/compression.h"

struct transaction *redis_transaction_of(struct client *c)
{
    if (!c->tx) {
        c->tx = mem_zalloc(sizeof *c->tx);
        buf_init(&c->tx->watches, 0);
        buf_init(&c->tx->commands, 0);
        buf_init(&c->tx->steps, 0);
        buf_init(&c->tx->locals, 0);
        buf_init(&c->tx->numbers, 0);
        buf_init(&c->tx->keyspaces, 0);
    }
    return c->tx;
}

/* Gives back all it holds; what t points to, too. */
static void transaction_done(struct redis_door *d, struct transaction *t)
{
    room_change(&d->bulkhead->room, ROOM_TRANSACTIONS, t->bytes, 0);
    buf_done(&t->watches);
    buf_done(&t->commands);
    buf_done(&t->steps);
    buf_done(&t->locals);
    buf_done(&t->numbers);
    buf_done(&t->keyspaces);
    buf_done(&t->audited);
    buf_done(&t->admitted_topics);
    thinker_free(t->thinker);
    lock_owner_unref(t->lock_owner);
    mem_free(t);
}

/* What it queues is for other keyspaces no more. */
static void go_home(struct client *c, const struct transaction *t)
{
    if (t->home && c->keyspace->id != t->home) redis_client_enter(c, t->home);
}

bool redis_ends_transaction(const struct redis_command *cmd)
{
    return cmd->serve == door_exec || cmd->serve == door_q_txn_commit;
}

void redis_transaction_drop(struct client *c)
{
    struct transaction *t = c->tx;

    c->tx = NULL;
    if (!t) return;
    go_home(c, t);
    transaction_done(c->door, t);
}

bool redis_transaction_is_open(const struct client *c) { return c->tx && c->tx->open; }

u32 redis_transaction_length(const struct client *c)
{
    return redis_transaction_is_open(c) ? (u32)c->tx->steps.len : 0;
}
u8 redis_transaction_db(const struct client *c)
{
    return redis_transaction_is_open(c) ? c->tx->db : c->settings.db;
}

u32 redis_transaction_watches(const struct client *c) { return c->tx ? c->tx->watch_count : 0; }

void redis_transaction_flag(struct client *c)
{
    if (c->tx && (c->tx->open || c->tx->thinker)) c->tx->dirty = true;
}

void redis_transaction_recount(struct redis_door *d, struct transaction *t)
{
    size_t bytes = t->watches.len + t->commands.len + t->steps.len + t->locals.len +
                   t->numbers.len + t->keyspaces.len + t->audited.len;

    room_change(&d->bulkhead->room, ROOM_TRANSACTIONS, t->bytes, bytes);
    t->bytes = bytes;
}

bool redis_transaction_has_room(struct client *c, size_t more, struct resp_writer *w)
{
    struct redis_door *d = c->door;
    size_t limit = d->config->value_bytes_max + REQUEST_ROOM_BYTES;
    size_t bytes = c->tx ? c->tx->bytes : 0;

    if (bytes + more > limit) {
        resp_errorf(w,
                    "TOOBIG limit=client.transaction-bytes transaction is over the limit of %zu "
                    "bytes (--value-max and 1 MiB); nothing "
                    "was done",
                    limit);
        d->stats.too_big++;
        return false;
    }
    /* the first request of a transaction is always taken, so that a large one can be run at all */
    if (bytes && !room_has(&d->bulkhead->room, ROOM_TRANSACTIONS, more)) {
        resp_error(w, "OVERLOADED retry=100 limit=memory.transactions the transactions of all "
                      "connections hold too much memory; "
                      "nothing was done");
        d->stats.transactions_refused++;
        return false;
    }
    return true;
}

/* Commands behind a queued SELECT may be for another keyspace. The connection is in that one as long as it queues, so that all is
 * asked of the right one. False: the error is written. */
static bool queue_elsewhere(struct call *call, u32 keyspace, struct resp_writer *w)
{
    struct client *c = call->client;
    struct transaction *t = c->tx;
    struct call asks = *call;
    bool is_fenced = routes_fence(c->door->routes,
                                  c->keyspace); /* a FENCE elsewhere is another lock's */
    bool may = redis_together_may(c);

    asks.w = *w;
    if (!redis_may_enter(&asks, keyspace)) return false;
    if (c->subscriber) {
        resp_error(w, "ERR this connection has subscriptions in its keyspace; UNSUBSCRIBE before "
                      "you leave it");
        return false;
    }
    const struct core *map = routes_map(c->door->routes);
    if (map && (core_view_of(map, c->keyspace->id) || core_view_of(map, keyspace))) {
        resp_error(w, "CROSSSLOT a transaction over several keyspaces cannot include a view, which "
                      "follows its source later; nothing was done");
        return false;
    }
    if (map && (core_owning_link_of(map, c->keyspace->id) || core_owning_link_of(map, keyspace))) {
        resp_error(w, "CROSSSLOT a transaction over several keyspaces cannot include a mirror or a "
                      "cache of another cluster; nothing was done");
        return false;
    }
    if (!t->home) {
        t->home = c->keyspace->id;
        for (u32 i = 0; i < t->command_count; i++) buf_append_u32(&t->keyspaces, t->home);
    }
    redis_client_enter(c, keyspace);
    t->db = 0;
    is_fenced |= routes_fence(c->door->routes, c->keyspace) != 0;
    if (may && redis_together_may(c) && !is_fenced) return true;
    if (!redis_has_level(c, 2)) {
        resp_error(w, "CROSSSLOT a transaction over several keyspaces needs level 2, and this node "
                      "sees a lower format level; nothing was done");
        return false;
    }
    resp_error(w, "CROSSSLOT a transaction over several keyspaces cannot include an eventual "
                  "keyspace, a ledger, or a keyspace with leader=none or require-fence, and needs "
                  "CLIENT TRACKING OFF; nothing was done");
    return false;
}

/* A queued SELECT moves the commands behind it. False: the error is written. */
static bool follow_select(struct call *call, struct resp_writer *w)
{
    struct transaction *t = call->client->tx;
    i64 db;

    if (strcmp(call->command->name, "select")) return true;
    u32 keyspace = redis_selected_keyspace(call);
    if (keyspace && keyspace != call->client->keyspace->id)
        return queue_elsewhere(call, keyspace, w);
    if (keyspace)
        t->db = 0;
    else if (str_to_i64(call->argv[1], &db) && db >= 0 && db < KV_DATABASES)
        t->db = (u8)db;
    return true;
}

/* As far as one knows here. The leader is asked when all of it is there. */
static bool lacks_memory(const struct place *p)
{
    return p->partition && partition_lacks_memory(p->partition);
}

static void add_step(struct client *c, const struct redis_command *cmd, u8 step)
{
    buf_append_u8(&c->tx->steps, step);
    buf_append_u16(&c->tx->numbers, (u16)redis_call_number(cmd));
    redis_transaction_recount(c->door, c->tx);
}

void redis_transaction_add(struct client *c, const struct redis_command *cmd, const str *argv,
                           u32 argc)
{
    struct transaction *t = c->tx;
    size_t at = t->commands.len;

    entry_encode_command(t->db, argv, argc, &t->commands);
    redis_rights_add(c, cmd, &t->commands, at);
    t->command_count++;
    if (t->home) buf_append_u32(&t->keyspaces, c->keyspace->id);
    t->writes |= (cmd->flags & CMD_WRITE) != 0;
    t->has_scripts |= (cmd->flags & CMD_AS_SCRIPT) != 0;
    t->has_evalsha |= cmd->run == cmd_evalsha || cmd->run == cmd_evalsha_ro;
    add_step(c, cmd, STEP_DATA);
}

/* The bytes from `from` on move to the front. */
static void move_to_front(struct buf *b, size_t from)
{
    struct buf moved = {0};

    buf_append(&moved, buf_bytes(b) + from, b->len - from);
    buf_append(&moved, buf_bytes(b), from);
    buf_done(b);
    *b = moved;
}

void redis_transaction_add_first(struct client *c, const struct redis_command *cmd, const str *argv,
                                 u32 argc)
{
    struct transaction *t = c->tx;
    size_t commands = t->commands.len, numbers = t->numbers.len;

    assert(!t->local_count && !t->home);
    redis_transaction_add(c, cmd, argv, argc);
    move_to_front(&t->commands, commands);
    move_to_front(&t->numbers, numbers);
    move_to_front(&t->steps, t->steps.len - 1);
}

/* The record is made here only to check it. EXEC makes it again, by the topic as it is then. */
void redis_transaction_queue_record(struct call *call)
{
    struct client *c = call->client;
    struct transaction *t = c->tx;
    struct resp_writer w = redis_reply_begin(c);
    struct buf record = {0};
    const struct core_part *p = redis_topic_make_record(
        c, call->argv, call->argc, &(struct record_use){.is_sent = false}, &record, &w);

    if (!p || !redis_quota_admits_topic(c, p, t, &w) ||
        !redis_transaction_has_room(c, call->request_bytes, &w)) {
        t->dirty = true;
    } else {
        if (t->open) redis_audit_queue(call);
        entry_encode_command(0, call->argv, call->argc, &t->locals);
        t->record_count++;
        t->writes = true;
        add_step(c, call->command, STEP_RECORD);
        resp_simple(&w, "QUEUED");
    }
    buf_done(&record);
    redis_reply_end(c, &w, call->request_bytes);
}

void redis_transaction_queue(struct call *call)
{
    struct client *c = call->client;
    struct transaction *t = c->tx;
    const struct redis_command *cmd = call->command;
    const char *refusal = redis_queries_refusal(t, cmd);

    if (cmd->serve == door_q_topic_add && !refusal) {
        redis_transaction_queue_record(call);
        return;
    }
    struct resp_writer w = redis_reply_begin(c);
    struct place p = {.verdict = PLACE_HERE};
    struct outcome busy;
    if (cmd->run && !redis_is_query(cmd) && !redis_together_never(c))
        p = redis_place(c, cmd, call->argv, call->argc);
    if (p.verdict == PLACE_APART && redis_together_may(c)) p.verdict = PLACE_HERE;
    if (refusal) {
        resp_error(&w, refusal);
        t->dirty = true;
    } else if (p.verdict != PLACE_HERE) {
        redis_place_refuse(c, &p, &w);
        t->dirty = true;
    } else if (cmd->flags & CMD_DENYOOM && lacks_memory(&p)) {
        redis_put_outcome(&(struct outcome){.kind = OUTCOME_NO_MEMORY}, w.out);
        t->dirty = true;
    } else if (cmd->run && redis_is_busy(p.partition, &busy)) {
        redis_put_outcome(&busy, w.out);
        t->dirty = true;
    } else if (!redis_transaction_has_room(c, call->request_bytes, &w) ||
               !follow_select(call, &w) ||
               (cmd->serve == door_q_session_once && !redis_session_cover(call, &w))) {
        t->dirty = true;
    } else {
        redis_audit_queue(call);
        if (redis_is_query(cmd)) {
            entry_encode_command(0, call->argv, call->argc, &t->locals);
            t->query_count++;
            add_step(c, cmd, STEP_QUERY);
        } else if (cmd->run) {
            redis_transaction_add(c, cmd, call->argv, call->argc);
        } else {
            redis_locals_add(t, call);
            add_step(c, cmd, STEP_LOCAL);
        }
        resp_simple(&w, "QUEUED");
    }
    redis_reply_end(c, &w, call->request_bytes);
    if (MUTANT(message_leaves_when_queued) && cmd->serve == door_publish)
        messages_publish(c->door, &(struct message){.keyspace = c->keyspace->id,
                                                    .channel = call->argv[1],
                                                    .text = call->argv[2]});
}

/* --- EXEC --- */

static struct rcbuf *exec_entry(const struct client *c, const struct transaction *t)
{
    struct entry e = {.op = ENTRY_EXEC, .flags = redis_client_entry_flags(c)};
    struct buf body = {0};

    buf_append_u32(&body, t->watch_count);
    buf_append_str(&body, buf_str(&t->watches));
    buf_append_u32(&body, t->command_count);
    buf_append_str(&body, buf_str(&t->commands));
    e.body = buf_str(&body);
    struct rcbuf *entry = entry_make(&e);
    buf_done(&body);
    return entry;
}

/* --- where it runs --- */

struct tx_place {
    struct client *client;
    struct place place;
    bool any; /* a key was seen */
};

/* false: this key lies elsewhere than those before. */
static bool take_key(struct tx_place *t, str key)
{
    struct client *c = t->client;
    u64 part;
    struct partition *h = routes_find(c->door->routes, c->keyspace, key, &part);

    if (!t->any) {
        t->place.partition = h;
        t->place.part = part;
        t->place.one = key;
        t->any = true;
        return true;
    }
    if (part == t->place.part) return true;
    t->place.verdict = PLACE_APART;
    t->place.other = key;
    return false;
}

static bool take_watches(struct tx_place *p, const struct transaction *t)
{
    struct reader r = reader_of(buf_str(&t->watches));

    for (u32 i = 0; i < t->watch_count; i++) {
        reader_take(&r, 1 + 1 + 8);
        if (!take_key(p, reader_str(&r, reader_u32(&r)))) return false;
    }
    return true;
}

static bool take_command(struct tx_place *p, struct reader *r)
{
    struct entry_command args;
    bool same = true;

    err e = entry_decode_command(r, &args);
    assert(e == OK); /* we wrote it */
    const struct redis_command *cmd = command_of(&kv_commands, args.argv, args.argc);
    struct key_walk k = command_keys(cmd, args.argv, args.argc);
    for (u32 at; same && command_next_key(&k, &at);) same = take_key(p, args.argv[at]);
    str pattern = sort_pattern_elsewhere(cmd, args.argv, args.argc);
    if (same && pattern.at) {
        p->place.verdict = PLACE_APART;
        p->place.other = pattern;
        same = false;
    }
    entry_command_done(&args);
    return same;
}

/* The partition of a transaction; a verdict other than PLACE_HERE is why it cannot run. Keys are
 * borrowed from t. */
static struct place place_of(struct client *c, const struct transaction *t)
{
    struct tx_place p = {.client = c, .place = {.verdict = PLACE_HERE}};
    struct routes *r = c->door->routes;
    u32 count = routes_count(r, c->keyspace);
    struct reader commands = reader_of(buf_str(&t->commands));

    if (count == 0) return (struct place){.verdict = PLACE_GONE};
    if (count > 1 && !redis_together_never(c) && !MUTANT(keys_apart_sent_together)) {
        if (!take_watches(&p, t)) return p.place;
        for (u32 i = 0; i < t->command_count; i++)
            if (!take_command(&p, &commands)) return p.place;
    }
    if (!p.any) p.place.partition = routes_at(r, c->keyspace, 0, &p.place.part);
    if (!p.place.partition) p.place.verdict = PLACE_ABSENT;
    return p.place;
}

/* A PREPARE locks only named keys, so a transaction over several keyspaces, or with records, does
 * nothing to a whole one. False: the error is written. */
static bool leaves_keyspaces_whole(const struct transaction *t, struct resp_writer *w)
{
    struct reader r = reader_of(buf_str(&t->commands));
    const struct redis_command *whole = NULL;

    for (u32 i = 0; (t->home || t->record_count) && !whole && i < t->command_count; i++) {
        struct entry_command c;
        err bad = entry_decode_command(&r, &c);
        assert(!bad); /* we wrote it */
        const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
        if (redis_is_whole(cmd)) whole = cmd;
        entry_command_done(&c);
    }
    if (whole)
        resp_errorf(w,
                    "CROSSSLOT '%s' works on a whole database, which a transaction %s does "
                    "not allow; nothing was done",
                    whole->name, t->home ? "over several keyspaces" : "with records");
    return !whole;
}

/* Appends the transaction's records as redis_topic_make_record does. False: the error is written. */
static bool make_records(struct call *call, const struct transaction *t, struct buf *records)
{
    struct reader r = reader_of(buf_str(&t->locals));
    struct record_use use = {.is_sent = true, .shrink_budget = KAFKA_SHRINK_BUDGET};
    bool ok = true;

    if ((t->command_count || t->watch_count) && !redis_together_may(call->client)) {
        resp_error(&call->w, "CROSSSLOT a transaction with keys and records needs a linearizable "
                             "keyspace with leader=yes, and CLIENT TRACKING OFF; nothing was done");
        return false;
    }
    for (size_t i = 0; i < t->steps.len && ok; i++) {
        struct entry_command args;
        u8 step = buf_bytes(&t->steps)[i];
        if (step == STEP_DATA) continue;
        err e = entry_decode_command(&r, &args);
        assert(e == OK); /* we wrote it */
        if (step == STEP_RECORD)
            ok = redis_topic_make_record(call->client, args.argv, args.argc, &use, records,
                                         &call->w);
        entry_command_done(&args);
    }
    return ok;
}

/* The session's partition keeps the decision, so all effects must be on keys of its keyspace. */
static bool can_run_once(const struct transaction *t, struct resp_writer *w)
{
    struct reader r = reader_of(buf_str(&t->commands));
    struct entry_command c;

    if (!t->once.seq) return true;
    bool can = !t->home && !t->record_count && !t->query_count && !t->publishes && !t->administers;
    while (can && reader_left(&r) && !entry_decode_command(&r, &c)) {
        can = command_has_keys(command_of(&kv_commands, c.argv, c.argc));
        entry_command_done(&c);
    }
    if (!can)
        resp_error(w, "ERR Q.SESSION ONCE covers only commands on keys of one keyspace; nothing "
                      "was done");
    return can;
}

static void exec_submit(struct call *call, struct transaction *t, str records)
{
    struct client *c = call->client;
    bool is_read = !t->writes && t->watch_count == 0;
    struct place p = t->home || records.len ? (struct place){.verdict = PLACE_APART}
                                            : place_of(c, t);

    bool may_spread = t->has_scripts && redis_scripts_may_spread(c);
    /* NOSCRIPT would be one command's error, so a transaction fetches the texts before it runs. */
    bool needs_coordinator = (may_spread && t->has_evalsha) || t->lock_owner ||
                             (t->once.seq && t->writes);
    bool together = p.verdict == PLACE_APART ? records.len || redis_together_may(c)
                                             : p.verdict == PLACE_HERE && needs_coordinator;
    if (!leaves_keyspaces_whole(t, &call->w)) return;
    if (p.verdict != PLACE_HERE && !together) {
        redis_place_refuse(c, &p, &call->w);
        return;
    }

    if (MUTANT(exec_forgets_what_was_watched)) {
        t->watch_count = 0;
        buf_clear(&t->watches);
    }
    struct slot *s = redis_slot_push(c, t->commands.len + t->watches.len + records.len);
    buf_append_str(&redis_calls_more(s)->inner, buf_str(&t->numbers));
    if (!together && !t->query_count) redis_calls_entry_tells(s);
    /* What it watched was the leader's word, so is this. */
    if (!level_is_linearizable(s->req.level)) s->req.level = (struct level){0};
    if (t->local_count) redis_locals_follow(s, t);
    if (t->query_count) redis_queries_follow(s, t);
    s->must_end |= t->publishes;
    call->later = true;
    if (together) {
        redis_together_exec(s, t, records);
        return;
    }
    if (may_spread) redis_slot_hold(s);
    struct rcbuf *entry = exec_entry(c, t);
    if (t->has_scripts) entry = redis_script_prepare(s, entry);
    redis_slot_ask(s, p.partition, is_read ? GATEWAY_READ : GATEWAY_WRITE, entry);
}

/* What was wrong when a command was queued; a script that still works is told first. */
static void refuse_exec(struct call *call)
{
    struct outcome busy;

    if (!redis_keyspace_is_busy(call->client, &busy)) {
        resp_error(&call->w, "EXECABORT Transaction discarded because of previous errors.");
        return;
    }
    busy.number = 1;
    redis_put_outcome(&busy, call->w.out);
}

void door_exec(struct call *call)
{
    struct client *c = call->client;

    if (!redis_transaction_is_open(c)) {
        resp_error(&call->w, "ERR EXEC without MULTI");
        return;
    }
    struct transaction *t = c->tx;
    struct buf records = {0};
    c->tx = NULL; /* what was queued may begin a new one */
    go_home(c, t);
    if (t->dirty)
        refuse_exec(call);
    else if (!can_run_once(t, &call->w) ||
             !redis_fence_lets_all(call, buf_str(&t->commands), t->command_count, &call->w))
        redis_transaction_flag(c); /* nothing is done: the error is written */
    else if (t->users_version != access_version(call->door->access) &&
             !redis_rights_allow_queued(call, t, &call->w))
        redis_transaction_flag(c); /* nothing is done: the error is written */
    else if (t->command_count == 0 && t->watch_count == 0 && t->record_count == 0)
        redis_locals_exec(call, t);
    else if (!t->record_count || make_records(call, t, &records))
        exec_submit(call, t, buf_str(&records));
    buf_done(&records);
    transaction_done(call->door, t);
}

void door_multi(struct call *call)
{
    if (redis_transaction_is_open(call->client)) {
        resp_error(&call->w, "ERR MULTI calls can not be nested");
        return;
    }
    struct transaction *t = redis_transaction_of(call->client);
    t->open = true;
    t->users_version = access_version(call->door->access);
    t->db = call->client->settings.db;
    resp_simple(&call->w, "OK");
}

void door_discard(struct call *call)
{
    if (!redis_transaction_is_open(call->client)) {
        resp_error(&call->w, "ERR DISCARD without MULTI");
        return;
    }
    redis_transaction_drop(call->client);
    resp_simple(&call->w, "OK");
}
