/* See thinking.h. */
#include "frontend/redis/commands/thinking.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "runtime/env/env.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/stopped.h"
#include "model/script/script.h"
#include "frontend/redis/commands/locking.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/commands/watch.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"
#include "server/txn/lock_owner.h"

#include <stdio.h>

#define THINKS_MS     5000 /* if its client says nothing else */
#define THINKS_MS_MAX 60000
#define CLAIMED_MAX   1024
#define NAME_SHOWN    32

void thinker_free(struct thinker *t)
{
    if (!t) return;
    buf_done(&t->parts);
    buf_done(&t->over);
    buf_done(&t->rereads);
    mem_free(t);
}

/* ---- begin ---- */

static bool get_options(struct call *call, i64 *ms, i64 *started, bool *locks)
{
    for (u32 i = 2; i < call->argc; i += 2) {
        if (str_is_word(call->argv[i], "locking")) {
            *locks = true;
            i--; /* it has no value */
            continue;
        }
        i64 *to = str_is_word(call->argv[i], "ms")    ? ms
                  : str_is_word(call->argv[i], "age") ? started
                                                      : NULL;
        if (!to || i + 1 == call->argc) {
            resp_error(&call->w, "ERR syntax error");
            return false;
        }
        if (!str_to_i64(call->argv[i + 1], to) || *to < 1) {
            resp_error(&call->w, "ERR value is not an integer or out of range");
            return false;
        }
    }
    if (*ms <= THINKS_MS_MAX) return true;
    resp_errorf(&call->w, "ERR the timeout of a transaction can be at most %d ms", THINKS_MS_MAX);
    return false;
}

void door_q_txn_begin(struct call *call)
{
    struct client *c = call->client;
    struct redis_door *d = call->door;
    i64 ms = THINKS_MS, started = 0;
    bool locks = false;

    if (!get_options(call, &ms, &started, &locks)) return;
    if (c->tx && c->tx->thinker && c->tx->thinker->over.len) redis_transaction_drop(c);
    if (c->tx) {
        resp_error(&call->w, "ERR this connection is already in a transaction, or watches keys");
        return;
    }
    if (!redis_together_may(c)) {
        resp_error(&call->w, "ERR Q.TXN needs a linearizable keyspace with leader=yes, format "
                             "level 2, and CLIENT TRACKING OFF");
        return;
    }
    const char *refusal = locks ? redis_locking_refusal(c) : NULL;
    if (refusal) {
        resp_error(&call->w, refusal);
        return;
    }
    struct thinker *t = mem_zalloc(sizeof *t);
    u64 now_us = node_time_us(d->node);
    t->started_us = started ? (u64)started : now_us;
    t->until_us = now_us + (u64)ms * 1000;
    t->until = d->self->now + (nanos)ms * NANOS_MS;
    snprintf(t->name, sizeof t->name, "%.*s@%u.%llu", NAME_SHOWN, c->name ? c->name : "client",
             d->self->identity.node, (unsigned long long)d->stats.commands);
    redis_transaction_of(c)->thinker = t;
    if (locks)
        c->tx->lock_owner = lock_owner_new(d->txns, str_of(t->name), t->started_us, t->until);
    c->tx->db = c->settings.db;
    c->tx->users_version = access_version(d->access);
    resp_integer(&call->w, (i64)t->started_us);
}

/* ---- claims ---- */

static void put_part(struct thinker *t, u64 part, str key)
{
    struct reader r = reader_of(buf_str(&t->parts));

    while (reader_left(&r)) {
        if (reader_u64(&r) == part) return;
        reader_str(&r, reader_u32(&r));
    }
    buf_append_u64(&t->parts, part);
    buf_append_u32(&t->parts, (u32)key.len);
    buf_append_str(&t->parts, key);
}

/* Requests whose answers nobody waits for: what is not let go is over when its time is. */
static void release(struct client *c, str name, str parts)
{
    const struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    struct reader r = reader_of(parts);
    u64 part;

    while (reader_left(&r) && !c->gone) {
        reader_u64(&r);
        const str argv[] = {STR("q.txn"), STR("release"), name, reader_str(&r, reader_u32(&r))};
        struct partition *h = routes_find(c->door->routes, c->keyspace, argv[3], &part);
        if (!h) continue;
        struct slot *s = redis_slot_push(c, 0);
        s->silent = true;
        s->req.level = (struct level){0};
        redis_slot_expect_short(s);
        redis_slot_ask(
            s, h, GATEWAY_READ,
            redis_command_entry(c->door, false, &header, c->settings.db, argv, ARRAY_LEN(argv)));
    }
}

/* Nothing of it is done, and all that its client asks until it ends it is told so: what was sent behind a read must not happen alone. */
static void give_up(struct client *c, str why)
{
    struct thinker *t = c->tx->thinker;

    release(c, str_of(t->name), buf_str(&t->parts));
    buf_clear(&t->parts);
    lock_owner_unref(c->tx->lock_owner);
    c->tx->lock_owner = NULL;
    buf_append_str(&t->over, why);
}

/* "Q.TXN CLAIM name started until WRITE|READ key ...", and which keys they are. */
static void put_claim(struct thinker *t, const struct call *call, bool writes, struct buf *out,
                      struct buf *keys)
{
    struct key_walk k = command_keys(call->command, call->argv, call->argc);
    str *argv = mem_zalloc_array(6 + (size_t)call->argc, sizeof *argv);
    char started[24], until[24];
    u32 argc = 6, at;

    snprintf(started, sizeof started, "%llu", (unsigned long long)t->started_us);
    snprintf(until, sizeof until, "%llu", (unsigned long long)t->until_us);
    argv[0] = STR("q.txn");
    argv[1] = STR("claim");
    argv[2] = str_of(t->name);
    argv[3] = str_of(started);
    argv[4] = str_of(until);
    argv[5] = writes ? STR("write") : STR("read");
    while (argc < 6 + call->argc && command_next_key(&k, &at)) argv[argc++] = call->argv[at];
    t->keys += argc - 6;
    entry_encode_command(call->client->settings.db, argv, argc, out);
    entry_encode_command(call->client->settings.db, argv + 6, argc - 6, keys);
    mem_free(argv);
}

static bool is_lost(str reply) { return reply.len > 8 && mem_equal(reply.at, "-ABORTED", 8); }

/* ---- reads ---- */

struct thought {  /* of a request under way */
    u32 keys_len; /* of `bytes`: the keys, then the command */
};

/* The array of a claim's answer and a command's. */
static bool take_pair(str reply, str *claim, str *answer)
{
    static const char begin[] = "*2\r\n";
    size_t skip = sizeof begin - 1;

    if (reply.len <= skip || !mem_equal(reply.at, begin, skip)) return false;
    *claim = str_from(reply.at + skip, reply.len - skip);
    claim->len = resp_value_length(*claim);
    *answer = str_from(claim->at + claim->len, reply.len - skip - claim->len);
    return claim->len > 0 && answer->len > 0;
}

/* The bytes of "$9\r\n.........\r\n". */
static str text_of(str bulk)
{
    const u8 *end = bulk.len ? memchr(bulk.at, '\n', bulk.len) : NULL;
    size_t head = end ? (size_t)(end + 1 - bulk.at) : 0;
    return bulk.len >= head + 2 ? str_from(bulk.at + head, bulk.len - head - 2) : (str){0};
}

static void answer_lost(struct slot *s, str reply)
{
    struct client *c = s->client;
    struct buf out = {0};

    buf_append_str(&out, reply);
    if (c->tx && c->tx->thinker) give_up(c, reply);
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

bool redis_reads_other_keys(const struct redis_command *cmd, const str *argv, u32 argc)
{
    if (cmd->flags & CMD_WRITE) return false;
    return cmd->flags & CMD_AS_SCRIPT || cmd->run == cmd_q_scan ||
           sort_reads_others(cmd, argv, argc);
}

/* A locking transaction's read follows the writes that it has seen. Any other read precedes all. */
void redis_thinking_repeat_read(struct slot *s, const struct entry_command *read, str answer)
{
    struct client *c = s->client;
    struct buf *rereads = &c->tx->thinker->rereads;
    struct script_sha sha;

    script_sha_of(answer, &sha);
    const str saw[] = {STR("q.txn"), STR("saw"), str_from(sha.text, SCRIPT_SHA_TEXT)};
    const struct redis_command *check = command_of(&kv_commands, saw, ARRAY_LEN(saw));
    if (c->tx->lock_owner) {
        buf_append_u32(rereads, (u32)c->tx->steps.len);
        redis_transaction_add(c, s->call.command, read->argv, read->argc);
        redis_transaction_add(c, check, saw, ARRAY_LEN(saw));
    } else {
        buf_append_u32(rereads, 2 * (u32)(rereads->len / sizeof(u32)));
        redis_transaction_add_first(c, check, saw, ARRAY_LEN(saw));
        redis_transaction_add_first(c, s->call.command, read->argv, read->argc);
    }
}

/* If the slot's read is such a one, COMMIT runs it again and compares the replies. */
static void plan_reread(struct slot *s, str answer)
{
    struct reader r = reader_of(buf_str(&s->bytes));
    struct entry_command read;

    err e = entry_decode_command(&r, &read); /* the keys */
    assert(e == OK);
    entry_command_done(&read);
    if (!reader_left(&r)) return;
    e = entry_decode_command(&r, &read);
    assert(e == OK);
    redis_thinking_repeat_read(s, &read, answer);
    entry_command_done(&read);
}

static void finish_read(struct slot *s, const struct gateway_reply *reply)
{
    str claim, answer;

    if (reply->failed || !take_pair(reply->bytes, &claim, &answer)) {
        redis_transaction_flag(s->client);
        redis_slot_answer(s, reply->bytes);
    } else if (claim.at[0] == '-') {
        answer_lost(s, claim);
    } else if (!redis_watch_take(s->client, buf_str(&s->bytes), text_of(claim))) {
        redis_slot_answer(s, STR("-NOQUORUM the reply to this read is malformed\r\n"));
    } else {
        plan_reread(s, answer);
        buf_clear(&s->bytes);
        redis_slot_answer(s, answer);
    }
}

/* ---- writes ---- */

static void finish_write(struct slot *s, const struct gateway_reply *reply)
{
    struct reader r = reader_of(buf_str(&s->bytes));
    struct entry_command command;

    if (reply->failed || !reply->bytes.len || reply->bytes.at[0] != '$') {
        redis_transaction_flag(s->client); /* without it the others are not meant */
        if (is_lost(reply->bytes))
            answer_lost(s, reply->bytes);
        else
            redis_slot_answer(s, reply->bytes);
        return;
    }
    err e = entry_decode_command(&r, &command);
    assert(e == OK); /* we wrote it */
    redis_transaction_add(s->client, command_of(&kv_commands, command.argv, command.argc),
                          command.argv, command.argc);
    entry_command_done(&command);
    buf_clear(&s->bytes);
    redis_slot_answer(s, STR("+QUEUED\r\n"));
}

/* ---- what its client asks ---- */

static struct rcbuf *claim_entry(struct thinker *t, const struct call *call, bool writes,
                                 struct buf *keys)
{
    struct client *c = call->client;
    struct entry e = {.op = writes ? ENTRY_COMMAND : ENTRY_EXEC,
                      .flags = redis_client_entry_flags(c)};
    struct buf body = {0};

    if (!writes) {
        buf_append_u32(&body, 0); /* nothing is watched */
        buf_append_u32(&body, 2);
    }
    put_claim(t, call, writes, &body, keys);
    if (!writes) {
        size_t at = body.len;
        entry_encode_command(c->settings.db, call->argv, call->argc, &body);
        redis_rights_add(c, call->command, &body, at);
    }
    e.body = buf_str(&body);
    struct rcbuf *entry = entry_make(&e);
    buf_done(&body);
    return entry;
}

static void ask(const struct call *call, const struct place *p)
{
    struct client *c = call->client;
    struct thinker *t = c->tx->thinker;
    bool writes = call->command->flags & CMD_WRITE;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    struct key_walk k = command_keys(call->command, call->argv, call->argc);
    struct buf keys = {0};
    u32 first = 0;

    (void)command_next_key(&k, &first);
    s->call.command = call->command;
    s->finish = writes ? finish_write : finish_read;
    s->req.level = (struct level){0}; /* only the leader knows claims */
    struct rcbuf *entry = claim_entry(t, call, writes, &keys);
    if (!writes) buf_append_str(&s->bytes, buf_str(&keys));
    if (writes ||
        (redis_reads_other_keys(call->command, call->argv, call->argc) && redis_has_level(c, 3)))
        entry_encode_command(c->settings.db, call->argv, call->argc, &s->bytes);
    buf_done(&keys);
    put_part(t, p->part, call->argv[first]);
    redis_slot_decide(s); /* what follows may be COMMIT */
    redis_slot_ask(s, p->partition, GATEWAY_READ, entry);
}

/* NULL: it may be asked. */
static const char *problem_of(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    struct key_walk k = command_keys(cmd, call->argv, call->argc);
    u32 at;

    if (cmd->flags & CMD_NO_MULTI) return "ERR Command not allowed inside a transaction";
    if (!command_next_key(&k, &at)) return "ERR Q.TXN allows only commands that name their keys";
    if (call->client->tx->thinker->keys + call->argc > CLAIMED_MAX)
        return "ERR an interactive transaction can name at most 1024 keys";
    return NULL;
}

static bool ends_it(const struct redis_command *cmd)
{
    static void (*const all[])(struct call *) = {door_multi, door_exec,    door_discard,
                                                 door_watch, door_unwatch, door_select};

    for (u32 i = 0; i < ARRAY_LEN(all); i++)
        if (cmd->serve == all[i]) return true;
    return cmd->flags & CMD_NO_MULTI && strncmp(cmd->name, "q.txn|", 6) != 0;
}

static const char late[] = "-ABORTED by=its-time the transaction exceeded the timeout of Q.TXN "
                           "BEGIN; nothing was done\r\n";

static bool is_over(struct client *c)
{
    struct thinker *t = c->tx->thinker;

    if (!t->over.len && c->door->self->now >= t->until) give_up(c, STR(late));
    return t->over.len;
}

void redis_thinking_fail(struct slot *s, str error)
{
    struct client *c = s->client;

    buf_clear(&s->bytes);
    redis_transaction_flag(c);
    if (c->tx && is_over(c))
        redis_slot_answer(s, buf_str(&c->tx->thinker->over));
    else if (is_lost(error))
        answer_lost(s, error);
    else
        redis_slot_answer(s, error);
}

bool redis_thinking_takes(struct call *call)
{
    struct client *c = call->client;
    struct place p = {.verdict = PLACE_HERE};
    bool is_record = call->command->serve == door_q_topic_add;

    if (!call->command->run && !is_record && !ends_it(call->command)) return false;
    bool over = is_over(c);
    if (is_record && !over) {
        redis_transaction_queue_record(call);
        return true;
    }
    const char *problem = call->command->run
                              ? problem_of(call)
                              : "ERR a transaction is open: send Q.TXN COMMIT or Q.TXN ABORT first";
    if (!over && !problem) p = redis_place(c, call->command, call->argv, call->argc);
    if (!problem && c->tx->lock_owner && (p.verdict == PLACE_HERE || p.verdict == PLACE_APART)) {
        redis_locking_run(call);
        return true;
    }
    if (!over && !problem && p.verdict == PLACE_HERE) {
        ask(call, &p);
        return true;
    }
    redis_transaction_flag(c);
    struct resp_writer w = redis_reply_begin(c);
    if (over)
        buf_append_str(w.out, buf_str(&c->tx->thinker->over));
    else if (problem)
        resp_error(&w, problem);
    else
        redis_place_refuse(c, &p, &w);
    redis_reply_end(c, &w, call->request_bytes);
    return true;
}

/* ---- the end ---- */

static bool is_thinking(struct call *call)
{
    if (call->client->tx && call->client->tx->thinker) return true;
    resp_error(&call->w, "ERR no transaction is open: send Q.TXN BEGIN first");
    return false;
}

/* Nothing of it is done. */
static void end_with(struct call *call, str reply)
{
    struct client *c = call->client;

    redis_reply_leave(call->door); /* slots are pushed behind the reply */
    call->later = true;
    struct resp_writer w = redis_reply_begin(c);
    buf_append_str(w.out, reply);
    redis_reply_end(c, &w, call->request_bytes);
    give_up(c, (str){0});
    redis_transaction_drop(c);
}

void door_q_txn_abort(struct call *call)
{
    if (is_thinking(call)) end_with(call, STR("+OK\r\n"));
}

/* Is this step a repeated read, or its check? Steps must be asked in order. */
static bool is_reread(struct reader *rereads, u32 step)
{
    struct reader next = *rereads;
    u32 at = reader_left(&next) ? reader_u32(&next) : UINT32_MAX - 1;

    if (step == at + 1) *rereads = next;
    return step == at || step == at + 1;
}

/* The array without the replies of the reads that were repeated, and of their checks. */
static str without_rereads(str reply, str rereads, struct buf *room)
{
    struct reader r = reader_of(rereads);
    i64 count;
    str rest;

    if (!rereads.len || !resp_take_number(reply, '*', &count, &rest)) return reply;
    resp_array(&(struct resp_writer){room, 2}, (size_t)count - 2 * (rereads.len / sizeof(u32)));
    for (u32 step = 0; step < count; step++) {
        size_t bytes = resp_value_length(rest);
        if (!is_reread(&r, step)) buf_append(room, rest.at, bytes);
        rest = str_from(rest.at + bytes, rest.len - bytes);
    }
    return buf_str(room);
}

/* The statistics of commands leave the same steps out. `numbers` has a u16 for each step. */
static void uncount_rereads(struct buf *numbers, str rereads)
{
    struct reader r = reader_of(rereads);
    size_t kept = 0;

    for (u32 step = 0; step < numbers->len / sizeof(u16); step++) {
        if (is_reread(&r, step)) continue;
        put_u16(buf_bytes(numbers) + kept, get_u16(buf_bytes(numbers) + step * sizeof(u16)));
        kept += sizeof(u16);
    }
    buf_truncate(numbers, kept);
}

static void finish_commit(struct slot *s, const struct gateway_reply *reply)
{
    struct buf kept = s->bytes, room = {0};
    struct reader r = reader_of(buf_str(&kept));
    str bytes = reply->bytes;
    bool changed = bytes.len > 1 &&
                   (bytes.at[0] == '_' || (bytes.at[0] == '*' && bytes.at[1] == '-'));

    s->bytes = (struct buf){0};
    str rereads = reader_str(&r, reader_u32(&r));
    str name = reader_str(&r, reader_u32(&r));
    release(s->client, name, str_from(r.at, reader_left(&r)));
    redis_slot_answer(s, changed ? STR("-" KV_READ_CHANGED "; nothing was done\r\n")
                                 : without_rereads(bytes, rereads, &room));
    buf_done(&room);
    buf_done(&kept);
}

void door_q_txn_commit(struct call *call)
{
    struct client *c = call->client;
    u32 before = c->queue.count;

    if (!is_thinking(call)) return;
    struct thinker *t = c->tx->thinker;
    if (t->over.len || call->door->self->now >= t->until) {
        end_with(call, t->over.len ? buf_str(&t->over) : STR(late));
        return;
    }
    if (c->tx->dirty) {
        end_with(call, STR("-EXECABORT Transaction discarded because of previous errors.\r\n"));
        return;
    }
    c->tx->thinker = NULL;
    c->tx->open = true;
    door_exec(call);
    if (call->later && c->queue.count > before) {
        struct slot *s = CONTAINER_OF(c->queue.slots.prev, struct slot, link);
        uncount_rereads(&redis_calls_more(s)->inner, buf_str(&t->rereads));
        buf_append_u32(&s->bytes, (u32)t->rereads.len);
        buf_append_str(&s->bytes, buf_str(&t->rereads));
        buf_append_u32(&s->bytes, (u32)strlen(t->name));
        buf_append_text(&s->bytes, t->name);
        buf_append_str(&s->bytes, buf_str(&t->parts));
        s->finish = finish_commit;
    } else if (!call->later && t->parts.len) { /* refused: the releases go behind the error */
        redis_reply_end(c, &call->w, call->request_bytes);
        call->later = true;
        release(c, str_of(t->name), buf_str(&t->parts));
    }
    thinker_free(t);
}
