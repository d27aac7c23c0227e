#include "frontend/redis/script_pubsub.h"

#include "base/hash.h"
#include "base/hex.h"
#include "frontend/redis/commands/pubsub_queries.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/together.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/context.h"
#include "model/kv/redis/script_context.h"
#include "replica/part/session.h"
#include "server/node/node_calls.h"

#define ANSWERS_BYTES_MAX (256 * KIB) /* in one context */
#define ANSWERS_MAX       66 /* a script can return any number of questions as its own errors */

struct retry {
    struct buf question;
    struct rcbuf *entry; /* NULL: the request is a transaction over partitions */
    u64 part;
};

/* ---- The request with the answer ---- */

bool redis_script_copy_command(struct reader *commands, str answer, struct buf *out)
{
    struct reader r = reader_of(answer);
    struct buf answers = {0}, rights = {0};
    struct entry_command c;
    size_t at = out->len;
    u32 count;

    err bad = entry_decode_command(commands, &c);
    assert(!bad); /* this node wrote it */
    struct command_context context = command_context_of(c.rights);
    bool adds = context.version && context.answers.len + answer.len <= ANSWERS_BYTES_MAX &&
                !command_context_answer(&context, reader_str(&r, reader_u32(&r)), &count).len &&
                count < ANSWERS_MAX;
    if (adds) {
        buf_append_str(&answers, context.answers);
        buf_append_str(&answers, answer);
        context.answers = buf_str(&answers);
        command_context_put(&context, &rights);
        c.rights = buf_str(&rights);
    }
    entry_encode_command(c.db, c.argv, c.argc, out);
    if (c.rights.len) entry_add_rights(out, at, c.rights);
    entry_command_done(&c);
    buf_done(&answers);
    buf_done(&rights);
    return adds;
}

static struct reader commands_of(const struct entry *e)
{
    struct reader r = reader_of(e->body);

    if (e->op != ENTRY_EXEC) return r;
    for (u32 watches = reader_u32(&r); watches; watches--) {
        reader_str(&r, 1 + 1 + 8); /* database, exists, version */
        reader_str(&r, reader_u32(&r));
    }
    reader_u32(&r);
    return r;
}

static bool can_answer(const struct client *c, const struct entry *e)
{
    return !(c->tx && c->tx->thinker) && !session_is_client(&e->session);
}

/* NULL: the answer has no room. */
static struct rcbuf *entry_with_answer(const struct rcbuf *sent, str answer, size_t bytes_max)
{
    struct buf body = {0};
    struct entry e;
    bool has_changed = false;

    if (entry_decode(rcbuf_str(sent), &e)) return NULL;
    struct reader r = commands_of(&e);
    buf_append(&body, e.body.at, e.body.len - reader_left(&r));
    while (reader_left(&r) && body.len <= bytes_max)
        has_changed |= redis_script_copy_command(&r, answer, &body);
    struct entry again = {.op = e.op,
                          .flags = e.flags & (u8) ~(ENTRY_NO_MEMORY | ENTRY_NO_SPACE),
                          .hlc = e.flags & ENTRY_PAST ? e.hlc : 0,
                          .body = buf_str(&body)};
    struct rcbuf *made = has_changed && body.len <= bytes_max ? entry_make(&again) : NULL;
    buf_done(&body);
    return made;
}

static void fail(struct slot *s, const char *error)
{
    struct buf text = {0};

    if (s->together) redis_together_leave(s);
    resp_errorf(&(struct resp_writer){&text, 2}, "%s; nothing was done", error);
    if (s->finish)
        s->finish(s, &(struct gateway_reply){.bytes = buf_str(&text)});
    else
        redis_slot_answer(s, buf_str(&text));
    buf_done(&text);
}

/* Returns an error, or NULL. */
static const char *send_again(struct slot *s, const struct retry *retry, str answer)
{
    const char *too_big =
        "TOOBIG limit=client.request-bytes the replies to the script's PUBSUB calls are too large";
    struct redis_door *d = s->client->door;
    size_t bytes_max = d->config->value_bytes_max;

    routes_look(d->routes);
    if (!retry->entry) return redis_together_resume_with(s, answer, bytes_max) ? NULL : too_big;
    struct partition *h = parts_way(node_parts(d->node), retry->part);
    if (!h || !h->gateway) return "TRYAGAIN the partition has changed during the script's PUBSUB";
    struct rcbuf *entry = entry_with_answer(retry->entry, answer, bytes_max);
    if (!entry) return too_big;
    s->req.deadline = d->self->now + redis_client_patience(s->client);
    redis_slot_ask(s, h, s->req.kind, entry);
    return NULL;
}

static void on_reply(struct slot *s, void *context, str reply)
{
    struct retry *retry = context;
    struct buf answer = {0};

    command_context_put_answer(buf_str(&retry->question), reply, &answer);
    const char *error = s ? send_again(s, retry, buf_str(&answer)) : NULL;
    if (error) fail(s, error);
    buf_done(&answer);
    buf_done(&retry->question);
    rcbuf_unref(retry->entry);
    mem_free(retry);
}

/* ---- Which scripts ask ---- */

static bool filter_has(struct redis_door *d, str script, bool adds)
{
    u64 hash = hash64(script.at, script.len), bit = (u64)1 << (hash % 64);
    u64 *word = &d->pubsub_scripts[hash / 64 % ARRAY_LEN(d->pubsub_scripts)];

    if (adds) *word |= bit;
    return *word & bit;
}

enum visit { ON_SEND, ON_QUESTION, ON_ERROR };
enum { MAY_ASK = BIT(0), IS_NEW = BIT(1) };

/* A connection probes each script once, and again after an error, which may precede the probe. */
static u32 visit_script(struct client *c, str name, enum visit visit)
{
    struct redis_door *d = c->door;

    if (filter_has(d, name, visit == ON_QUESTION)) return MAY_ASK;
    u64 hash = hash_mix(hash_mix(hash64(name.at, name.len), ~(u64)c->keyspace->id), c->id);
    u32 *seen = &d->sent_scripts[hash % ARRAY_LEN(d->sent_scripts)], mark = (u32)(hash >> 32) | 1;
    bool is_new = *seen != mark;
    *seen = visit == ON_SEND ? mark : 0;
    return is_new ? IS_NEW : 0;
}

static u32 visit_scripts(struct client *c, const struct entry *e, enum visit visit)
{
    struct entry_command command;
    u32 found = 0;

    if (e->op != ENTRY_COMMAND && e->op != ENTRY_EXEC) return 0;
    for (struct reader r = commands_of(e);
         reader_left(&r) && !entry_decode_command(&r, &command);) {
        const struct redis_command *cmd = command_context_of(command.rights).version
                                              ? redis_command_find(command.argv[0])
                                              : NULL;
        if (cmd && (cmd->run == cmd_eval || cmd->run == cmd_eval_ro))
            found |= filter_has(c->door, command.argv[1], visit == ON_QUESTION) ||
                             script_names_pubsub(command.argv[1])
                         ? MAY_ASK
                         : 0;
        else if (cmd && cmd->flags & CMD_AS_SCRIPT)
            found |= visit_script(c, command.argv[1], visit);
        entry_command_done(&command);
    }
    return found;
}

struct rcbuf *redis_script_prepare(struct slot *s, struct rcbuf *entry)
{
    struct client *c = s->client;
    struct entry e;

    if (entry_decode(rcbuf_str(entry), &e) || !can_answer(c, &e)) return entry;
    u32 found = visit_scripts(c, &e, ON_SEND);
    if (found) redis_slot_hold(s);
    struct rcbuf *probe = found & IS_NEW ? entry_with_answer(entry, SCRIPT_PROBE,
                                                             c->door->config->value_bytes_max / 2)
                                         : NULL;
    if (probe) rcbuf_unref(entry);
    return probe ? probe : entry;
}

/* ---- The question ---- */

static void ask(struct slot *s, str reply, struct retry retry)
{
    struct entry_command c = {0};
    u8 byte;

    for (size_t at = strlen("-" KV_SCRIPT_ASKS);
         at + 2 <= reply.len && hex_read(str_from(reply.at + at, 2), &byte, 1); at += 2)
        buf_append_u8(&retry.question, byte);
    struct reader r = reader_of(buf_str(&retry.question));
    struct retry *kept = mem_copy_of(&retry, sizeof retry);
    redis_slot_decide(s);
    if (!entry_decode_command(&r, &c) && c.argc > 1) {
        redis_pubsub_query(s, c.argv, c.argc, kept, on_reply);
    } else {
        on_reply(NULL, kept, STR(""));
        fail(s, KV_SCRIPT_NOT_LOCAL);
    }
    entry_command_done(&c);
}

bool redis_script_answer_entry(struct slot *s, str reply)
{
    struct client *c = s->client;
    struct entry e;

    bool asks = kv_reply_is_error(reply, KV_SCRIPT_ASKS);
    if ((!asks && c->queue.barrier != s) || !s->req.entry || s->ask.is_of_topic ||
        redis_together_never(c) || !redis_has_level(c, 4) ||
        entry_decode(rcbuf_str(s->req.entry), &e))
        return false;
    (void)visit_scripts(c, &e, asks ? ON_QUESTION : ON_ERROR);
    if (!asks) return false;
    routes_look(c->door->routes);
    if (!can_answer(c, &e))
        fail(s, "ERR a script in Q.TXN or Q.SESSION CALL cannot call PUBSUB");
    else if (s->link.next != &c->queue.slots)
        fail(s,
             "TRYAGAIN the script calls PUBSUB, and later requests of the pipeline are in flight");
    else
        ask(s, reply,
            (struct retry){.entry = rcbuf_from(rcbuf_str(s->req.entry)),
                           .part = s->ask.order->part});
    return true;
}

void redis_script_answer_txn(struct slot *s, str reply) { ask(s, reply, (struct retry){0}); }
