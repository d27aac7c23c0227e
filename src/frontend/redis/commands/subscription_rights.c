/* See subscription_rights.h. */
#include "frontend/redis/commands/subscription_rights.h"

#include "base/mutant.h"
#include "frontend/redis/commands/feed_sizes.h"
#include "frontend/redis/commands/fetch.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/extension.h"
#include "frontend/redis/object_rights.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "model/kv/redis/subscription_commands.h"

/* ---- Before the dispatch ---- */

static bool is_of_consumer(const struct call *call, str name)
{
    const struct core *map = routes_map(call->door->routes);

    return str_begins(name, STR(SUBSCRIPTION_CONSUMER_PREFIX)) ||
           (map && subscription_is_parked(name) && extension_awaits_subscription(map, name));
}

/* A link is a client like any other, and its user is known by the right to Q.LINK HELLO. Consumers
 * use internal connections, and dispatch.c leaves other clients only UNSUBSCRIBE. */
static bool may_act_as_reader(const struct call *call, str name)
{
    if (MUTANT(access_any_reader_moves_link)) return true;
    if (str_begins(name, STR(LINK_SUBSCRIPTION_PREFIX)))
        return redis_user_has(call, (struct data_need){.command = "q.link|hello"});
    return !is_of_consumer(call, name) ||
           redis_user_has(call, (struct data_need){.command = "q.consumer|drop"});
}

bool redis_may_subscribe(const struct call *call)
{
    for (u32 at = 4; at + 1 < call->argc; at += 2)
        if (str_is_word(call->argv[at], "from") && !may_act_as_reader(call, call->argv[at + 1]))
            return false;
    return may_act_as_reader(call, call->argv[2]) && redis_user_reads_feed(call, call->argv[3]);
}

/* The random name of a link's subscription is the link's proof of ownership. A user name would not
 * do, because a link's credentials may change. Links of earlier releases look for their whole name
 * in the list, and follow no source of level 4. */
static bool hides_link_names(const struct call *call)
{
    enum { SINCE_LEVEL = 4 };

    return call->command->run == cmd_q_feed_subscriptions &&
           redis_has_level(call->client, SINCE_LEVEL) &&
           redis_user_has(call, (struct data_need){.command = "q.link|hello"}) &&
           !redis_user_has(call, (struct data_need){.command = "q.link|drop"});
}

static bool is_unrestricted(const struct call *call)
{
    return redis_user_reads_whole_feed(call) && !hides_link_names(call);
}

/* A command inside another one or in Q.TXN may take a path without the look-up. */
bool redis_may_use_subscription(const struct call *call)
{
    const struct transaction *t = call->client->tx;
    bool is_plain = call->request_bytes && !(t && t->thinker);

    return is_plain || is_unrestricted(call);
}

bool redis_may_move_subscription(const struct call *call)
{
    return may_act_as_reader(call, call->argv[2]) && redis_may_use_subscription(call);
}

/* ---- The look-up ---- */

struct lookup { /* the slot's state; its `bytes` have the name, and then the entry of the verb */
    const struct redis_command *command;
    size_t name_bytes;
};

static void put_readable(const struct call *call, str rows, struct resp_writer *w)
{
    struct buf kept = {0};
    size_t count = 0;
    bool hides = hides_link_names(call);

    for (struct listed_subscription l; kv_take_listed_subscription(&rows, &l);) {
        if (!redis_user_reads_feed(call, l.prefix)) continue;
        size_t name_at = kept.len + (size_t)(l.name.at - l.row.at);
        buf_append_str(&kept, l.row);
        if (hides && str_begins(l.name, STR(LINK_SUBSCRIPTION_PREFIX)))
            for (size_t i = LINK_SUBSCRIPTION_SHOWN; i < l.name.len; i++)
                buf_bytes(&kept)[name_at + i] = '*';
        count++;
    }
    resp_array(w, count);
    buf_append_str(w->out, buf_str(&kept));
    buf_done(&kept);
}

/* Writes nothing if the verb may be sent. A verb on an absent subscription is not sent, because
 * another user could create that subscription meanwhile. */
static void check_named(const struct call *call, str name, str rows, struct resp_writer *w)
{
    for (struct listed_subscription l; kv_take_listed_subscription(&rows, &l);) {
        if (!str_equal(l.name, name)) continue;
        if (!redis_user_reads_feed(call, l.prefix)) redis_object_refuse(call, w);
        return;
    }
    if (call->command->run == cmd_q_feed_unsubscribe)
        resp_simple(w, "OK");
    else
        resp_error(w, KV_NO_SUBSCRIPTION);
}

static void on_listed(struct slot *s, const struct gateway_reply *reply)
{
    const struct lookup *l = s->state;
    const struct call call = {.door = s->client->door, .client = s->client, .command = l->command};
    struct reader saved = reader_of(buf_str(&s->bytes));
    struct buf answer = {0};
    struct resp_writer w = {&answer, s->client->settings.proto};

    if (l->command->run == cmd_q_feed_subscriptions)
        put_readable(&call, reply->bytes, &w);
    else
        check_named(&call, reader_str(&saved, l->name_bytes), reply->bytes, &w);
    s->finish = NULL;
    if (answer.len)
        redis_slot_answer(s, buf_str(&answer));
    else
        redis_gather(s, redis_whole_rule(l->command->name),
                     rcbuf_from(reader_str(&saved, reader_left(&saved))));
    buf_done(&answer);
}

static bool needs_lookup(const struct call *call)
{
    const struct client *c = call->client;

    if (access_is_open(call->door->access) || redis_together_never(c) ||
        (c->is_internal && job_is_exempt(c, call->command)))
        return false;
    const struct object_rule *rule = extension_object_rule(call->command->name);
    return rule &&
           (rule->allows == redis_may_use_subscription ||
            rule->allows == redis_may_move_subscription) &&
           !is_unrestricted(call);
}

bool redis_subscription_submit(const struct call *call, const struct entry *header)
{
    static const struct gather_rule list = {"q.feed|subscriptions", GATEWAY_READ,
                                            redis_take_subscriptions, NULL, NULL};
    const str words[] = {STR("q.feed"), STR("subscriptions")};

    if (!needs_lookup(call) || MUTANT(access_subscription_prefix_unchecked)) return false;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    struct lookup *l = redis_slot_state(s, sizeof *l);
    struct rcbuf *verb = redis_rights_carry(call->client, call->command,
                                            redis_keyless_entry(call, header));

    if (call->argc > 2) buf_append_str(&s->bytes, call->argv[2]);
    *l = (struct lookup){call->command, s->bytes.len};
    buf_append_str(&s->bytes, rcbuf_str(verb));
    rcbuf_unref(verb);
    if (!level_is_linearizable(s->req.level)) s->req.level = (struct level){LEVEL_LEASE, 0};
    s->finish = on_listed;
    if (call->command->flags & CMD_WRITE) redis_slot_decide(s);
    redis_gather(s, &list,
                 redis_command_entry(call->door, false, header, 0, words, ARRAY_LEN(words)));
    return true;
}
