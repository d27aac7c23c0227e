/* See queued_locals.h. */
#include "frontend/redis/commands/queued_locals.h"

#include "frontend/redis/commands/queued_queries.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/pubsub/publish.h"
#include "replica/machine/work_memory.h"

/* The work of an EXEC is estimated in fast commands, such as PUBLISH. Up to INLINE_WORK_MAX, the
 * EXEC does not yield, so the messages of one EXEC stay together and in the order of the commits. */
enum { INLINE_WORK_MAX = 32 * 1024, SLOW_COMMAND_WORK = 1024, ITEM_WORK = 32 };

/* Commands that change nothing, and can have very long replies. */
static bool only_lists(const struct redis_command *cmd)
{
    return str_begins(str_of(cmd->name), STR("command")) || cmd->serve == door_info ||
           cmd->serve == door_config_get || cmd->serve == door_client_list;
}

static bool ends_all_subscriptions(const struct call *call)
{
    void (*serve)(struct call *) = call->command->serve;

    return call->argc == 1 &&
           (serve == door_unsubscribe || serve == door_punsubscribe || serve == door_sunsubscribe);
}

void redis_locals_add(struct transaction *t, const struct call *call)
{
    const struct redis_command *cmd = call->command;
    u64 items = ends_all_subscriptions(call) ? subscriptions_count(call->client) : call->argc - 1;

    t->publishes |= (cmd->flags & CMD_PUBSUB) != 0;
    t->administers |= (cmd->flags & CMD_ADMIN) && !only_lists(cmd);
    t->local_work += cmd->flags & CMD_FAST ? 1 : SLOW_COMMAND_WORK + items * ITEM_WORK;
    t->local_count++;
    entry_encode_command(0, call->argv, call->argc, &t->locals);
}

/* Runs the next queued command, and writes the reply to w. `counted` is NULL without Pub/Sub. */
static void run_local(struct client *c, struct reader *locals, struct counted *counted,
                      struct long_call *long_call, struct resp_writer *w)
{
    struct entry_command args;

    err e = entry_decode_command(locals, &args);
    assert(e == OK); /* we wrote it */
    const struct redis_command *row = command_of(&door_commands, args.argv, args.argc);
    assert(row);
    struct call call = {.door = c->door,
                        .client = c,
                        .command = row,
                        .argv = args.argv,
                        .argc = args.argc,
                        .w = *w,
                        .in_exec = true,
                        .counted = counted,
                        .long_call = long_call};
    size_t from = w->out->len;
    row->serve(&call);
    if (!redis_long_call_step(&call) && only_lists(row)) {
        buf_truncate(w->out, from);
        work_memory_reply_refusal(w->out);
    }
    assert(!call.later);
    w->proto = call.w.proto; /* HELLO may have changed it */
    entry_command_done(&args);
}

/* An EXEC with an administrative change never yields: other clients must not see half of the change. */
static bool has_long_locals(const struct transaction *t)
{
    return !t->administers && t->local_work + t->command_count > INLINE_WORK_MAX;
}

/* The slot keeps what finish_exec needs: flags:u8, steps:u32, the steps, and the frontend's
 * commands. */
enum plan_flag { PLAN_PUBLISHES = 1, PLAN_IS_LONG = 2, PLAN_IS_LOCAL = 4 /* no data commands */ };

static void keep_plan(struct slot *s, const struct transaction *t)
{
    buf_append_u8(&s->bytes, (t->publishes ? PLAN_PUBLISHES : 0) |
                                 (has_long_locals(t) ? PLAN_IS_LONG : 0) |
                                 (t->local_count == t->steps.len ? PLAN_IS_LOCAL : 0));
    buf_append_u32(&s->bytes, (u32)t->steps.len);
    buf_append_str(&s->bytes, buf_str(&t->steps));
    buf_append_str(&s->bytes, buf_str(&t->locals));
}

static bool plan_has(const struct slot *s, enum plan_flag flag)
{
    return buf_bytes(&s->bytes)[0] & flag;
}

static void skip_command(struct reader *locals)
{
    struct entry_command args;

    err e = entry_decode_command(locals, &args);
    assert(e == OK); /* we wrote it */
    entry_command_done(&args);
}

/* The first element; NULL unless `reply` is an array of `count` elements. */
static const u8 *array_of(str reply, size_t count)
{
    const u8 *line_end = reply.len ? memchr(reply.at, '\n', reply.len) : NULL;
    i64 number;

    if (!line_end || line_end < reply.at + 3 || reply.at[0] != '*') return NULL;
    if (!str_to_i64(str_from(reply.at + 1, (size_t)(line_end - reply.at) - 2), &number))
        return NULL;
    return number >= 0 && (u64)number == count ? line_end + 1 : NULL;
}

/* Merges the entry's replies, one for each data command, with those of the frontend's commands.
 * Returns false if `reply` is not an array of that length. */
static bool merge_replies(struct slot *s, str reply, struct counted *counted,
                          struct long_call *long_call, struct resp_writer *w)
{
    struct client *c = s->client;
    struct reader r = reader_of(buf_str(&s->bytes));
    u32 data = 0;
    reader_take(&r, 1);
    str steps = reader_str(&r, reader_u32(&r));
    size_t asked = 0;

    for (size_t i = 0; i < steps.len; i++) asked += steps.at[i] != STEP_LOCAL;
    const u8 *at = array_of(reply, asked), *end = reply.at + reply.len;
    if (!at) return false;
    resp_array(w, steps.len);
    for (size_t i = 0; i < steps.len; i++) {
        size_t from = w->out->len;
        if (steps.at[i] == STEP_LOCAL) {
            run_local(c, &r, counted, long_call, w);
        } else {
            if (steps.at[i] == STEP_RECORD) skip_command(&r);
            if (UNLIKELY(s->messages.len)) redis_slot_send_messages(s, c->keyspace->id, data);
            data++;
            size_t bytes = resp_value_length(str_from(at, (size_t)(end - at)));
            if (bytes == 0) return false;
            buf_append(w->out, at, bytes);
            at += bytes;
            (void)redis_long_call_step(&(struct call){.long_call = long_call});
        }
        if (long_call)
            redis_calls_count_next(s, str_from(buf_bytes(w->out) + from, w->out->len - from));
    }
    return at == end;
}

static void put_merged(struct slot *s, str reply, struct counted *counted,
                       struct long_call *long_call, struct resp_writer *w)
{
    bool is_merged = merge_replies(s, reply, counted, long_call, w);

    s->client->tracking.caching = CACHING_UNSAID; /* a queued CLIENT CACHING ends with the EXEC */
    if (is_merged) return;
    buf_clear(w->out);
    resp_error(w, "UNKNOWN the transaction ran, but its replies can not be read");
}

/* The only argument is the entry's reply. */
static void merge_in_slices(struct call *call)
{
    struct slot *s = redis_long_call_slot(call);
    struct counted *counted = plan_has(s, PLAN_PUBLISHES) ? redis_long_call_count(call) : NULL;

    put_merged(s, call->argv[0], counted, call->long_call, &call->w);
    /* As in a short EXEC of such commands, a queued CLIENT REPLY applies to the EXEC's own reply. */
    if (!counted && plan_has(s, PLAN_IS_LOCAL))
        s->silent = s->client->settings.reply_off || s->client->settings.reply_skip;
    /* Without a subscription, a RESP2 client would take a held message for its next reply. */
    if (s->holds_messages && call->w.proto < 3 && !s->client->subscriber)
        buf_done(&s->tracking.behind);
}

static void finish_exec(struct slot *s, const struct gateway_reply *reply)
{
    struct client *c = s->client;
    struct buf *out = &c->door->exec;
    struct resp_writer w = {out, c->settings.proto};
    str bytes = reply->bytes;
    bool ran = !reply->failed && bytes.len > 1 && bytes.at[0] == '*' && bytes.at[1] != '-';

    if (!ran) { /* an error, or a null for a watched key that changed */
        redis_slot_answer(s, bytes);
        return;
    }
    if (plan_has(s, PLAN_IS_LONG)) {
        redis_long_call_start(s, merge_in_slices, &bytes, 1);
        return;
    }
    struct counted *counted = plan_has(s, PLAN_PUBLISHES) ? counted_new(s) : NULL;
    buf_clear(out);
    put_merged(s, bytes, counted, NULL, &w);
    if (counted)
        counted_seal(counted, out);
    else
        redis_slot_answer(s, buf_str(out));
    if (out->cap > MIB) buf_done(out);
}

void redis_locals_follow(struct slot *s, const struct transaction *t)
{
    keep_plan(s, t);
    s->finish = finish_exec;
    redis_slot_decide(s); /* a queued SELECT, for example, changes what later requests mean */
}

static void run_locals(struct client *c, const struct transaction *t, struct counted *counted,
                       struct resp_writer *w)
{
    struct reader r = reader_of(buf_str(&t->locals));

    resp_array(w, t->steps.len);
    for (size_t i = 0; i < t->steps.len; i++) run_local(c, &r, counted, NULL, w);
}

void redis_locals_exec(struct call *call, const struct transaction *t)
{
    struct client *c = call->client;

    if (!t->publishes && !t->query_count && !has_long_locals(t)) {
        run_locals(c, t, NULL, &call->w);
        size_t from = call->door->reply.from;
        redis_calls_count_inner(call->door, buf_str(&t->numbers),
                                str_from(buf_bytes(call->w.out) + from, call->w.out->len - from));
        return;
    }
    redis_reply_leave(call->door); /* the client may be sent what it publishes */
    call->later = true;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    buf_append_str(&redis_calls_more(s)->inner, buf_str(&t->numbers));
    if (t->query_count) {
        redis_queries_follow(s, t);
        s->finish(s, &(struct gateway_reply){.bytes = STR("*0\r\n")});
        return;
    }
    redis_slot_hold(s);
    if (has_long_locals(t)) {
        keep_plan(s, t);
        finish_exec(s, &(struct gateway_reply){.bytes = STR("*0\r\n")});
        return;
    }
    struct counted *counted = counted_new(s);
    struct buf out = {0};
    struct resp_writer w = {&out, c->settings.proto};
    run_locals(c, t, counted, &w);
    counted_seal(counted, &out);
}
