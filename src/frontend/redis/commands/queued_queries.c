/* See queued_queries.h. The slot's `bytes` have these parts, of which the last two change:
 *
 *   steps | queries | the other commands' replies | the reply so far | the running query's words */
#include "frontend/redis/commands/queued_queries.h"

#include "frontend/redis/commands/search.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "model/kv/redis/call.h"

struct queued_queries {
    struct search_slot search;
    size_t step, step_count;
    size_t query_at, other_at, reply_at; /* in the slot's bytes */
};

bool redis_is_query(const struct redis_command *cmd)
{
    return cmd->run && cmd->categories & ACL_SEARCH;
}

const char *redis_queries_refusal(const struct transaction *t, const struct redis_command *cmd)
{
    if (redis_is_query(cmd) ? t->local_count || t->record_count : t->query_count && !cmd->run)
        return "ERR a transaction with a query takes only commands on keys";
    if (t->query_count && cmd->flags & (CMD_WRITE | CMD_AS_SCRIPT))
        return "ERR in a transaction, writes and scripts must come before the first query";
    return NULL;
}

static str bytes_from(const struct slot *s, size_t at)
{
    return str_from(buf_bytes(&s->bytes) + at, s->bytes.len - at);
}

static void copy_other_reply(struct slot *s, struct queued_queries *q)
{
    str rest = bytes_from(s, q->other_at);
    struct buf copy = {0}; /* an append may move the slot's bytes */

    buf_append(&copy, rest.at, resp_value_length(rest));
    buf_append_str(&s->bytes, buf_str(&copy));
    q->other_at += copy.len;
    buf_done(&copy);
}

/* False: the query's error is in the reply. */
static bool begin_query(struct slot *s, struct queued_queries *q)
{
    struct reader r = reader_of(bytes_from(s, q->query_at));
    struct problem error = {0};
    struct entry_command args;

    err e = entry_decode_command(&r, &args);
    assert(e == OK); /* we wrote it */
    q->query_at = s->bytes.len - reader_left(&r);
    if (s->bytes.len - q->reply_at > redis_search_bytes_max(s->client))
        (void)problem_set(&error, "TOOBIG limit=command.reply-bytes the earlier replies of this "
                                  "transaction leave no room for this query");
    bool has_begun = !problem_is_set(&error) &&
                     redis_search_continue(s, args.argv, args.argc, &error);
    if (!has_begun) resp_error(&(struct resp_writer){&s->bytes, 2}, error.text);
    entry_command_done(&args);
    return has_begun;
}

static void on_query_reply(struct slot *s, const struct gateway_reply *reply);

static void run_steps(struct slot *s, const struct gateway_reply *none)
{
    struct queued_queries *q = s->state;

    (void)none;
    s->wake_at = 0;
    s->finish = on_query_reply;
    while (q->step < q->step_count && !s->client->gone) {
        if (buf_bytes(&s->bytes)[q->step++] != STEP_QUERY)
            copy_other_reply(s, q);
        else if (begin_query(s, q))
            return;
    }
    str reply = s->client->gone ? STR("*0\r\n") : bytes_from(s, q->reply_at);
    struct buf bytes = s->bytes;
    s->bytes = (struct buf){0};
    redis_slot_answer(s, reply);
    buf_done(&bytes);
}

/* A gather may fail inside the call that began it. After an error the next query therefore waits for
 * the event loop, which bounds the stack. */
static void on_query_reply(struct slot *s, const struct gateway_reply *reply)
{
    const struct queued_queries *q = s->state;

    buf_truncate(&s->bytes, q->search.words_at);
    buf_append_str(&s->bytes, reply->bytes);
    s->finish = run_steps;
    if (str_begins(reply->bytes, STR("-")) && !s->client->gone)
        redis_slot_sleep(s, s->client->door->self->now + 1);
    else
        run_steps(s, NULL);
}

static void on_other_replies(struct slot *s, const struct gateway_reply *reply)
{
    struct queued_queries *q = s->state;
    str replies;
    i64 count;

    if (reply->failed || !resp_take_number(reply->bytes, '*', &count, &replies) || count < 0) {
        redis_slot_answer(s, reply->bytes); /* an error, or a null for a watched key */
        return;
    }
    q->other_at = s->bytes.len;
    buf_append_str(&s->bytes, replies);
    q->reply_at = s->bytes.len;
    resp_array(&(struct resp_writer){&s->bytes, 2}, q->step_count);
    /* A weaker level could miss the transaction's writes. */
    if (!level_is_linearizable(s->req.level)) s->req.level = (struct level){0};
    run_steps(s, NULL);
}

void redis_queries_follow(struct slot *s, const struct transaction *t)
{
    struct queued_queries *q = redis_slot_state(s, sizeof *q);

    q->query_at = q->step_count = t->steps.len;
    buf_append_str(&s->bytes, buf_str(&t->steps));
    buf_append_str(&s->bytes, buf_str(&t->locals));
    s->finish = on_other_replies;
    redis_slot_decide(s);
}
