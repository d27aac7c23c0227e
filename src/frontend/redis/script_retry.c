/* See script_retry.h. */
#include "frontend/redis/script_retry.h"

#include "base/hash.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/stopped.h"
#include "replica/part/session.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/price.h"
#include "frontend/redis/together.h"
#include "frontend/redis/script_pubsub.h"
#include "storage/store/store.h"

#include <string.h>

bool redis_scripts_may_spread(struct client *c)
{
    return routes_count(c->door->routes, c->keyspace) > 1 && redis_has_level(c, 3) &&
           redis_together_may(c);
}

/* Whether this connection has sent the partition this SHA-1 before: it has the text by now. */
static bool note_sent(struct client *c, str sha, u64 part)
{
    struct redis_door *d = c->door;
    u64 hash = hash_mix(hash_mix(hash64(sha.at, sha.len), part), c->id);
    u32 *seen = &d->sent_scripts[hash % ARRAY_LEN(d->sent_scripts)], mark = (u32)(hash >> 32) | 1;

    bool was_sent = *seen == mark;
    *seen = mark;
    return was_sent;
}

bool redis_script_may_leave(const struct call *call)
{
    struct key_walk k = command_keys(call->command, call->argv, call->argc);
    u32 at;

    return call->command->flags & CMD_AS_SCRIPT && redis_scripts_may_spread(call->client) &&
           (!command_next_key(&k, &at) || !store_has_hash_tag(call->argv[at]));
}

void redis_script_hold(struct slot *s, const struct call *call, u64 part)
{
    const struct redis_command *cmd = call->command;
    struct key_walk k = command_keys(cmd, call->argv, call->argc);
    bool by_sha = cmd->run == cmd_evalsha || cmd->run == cmd_evalsha_ro;
    u32 at;

    if (!command_has_keys(cmd) || !redis_scripts_may_spread(s->client)) return;
    bool stays = command_next_key(&k, &at) && store_has_hash_tag(call->argv[at]);
    if (!stays || (by_sha && !note_sent(s->client, call->argv[1], part))) redis_slot_hold(s);
}

bool redis_script_retry(struct slot *s, str reply)
{
    struct client *c = s->client;
    enum kv_script_need need = kv_script_need_of(reply);
    struct entry e;

    if (redis_script_answer_entry(s, reply)) return true;
    if (LIKELY(need == KV_NEEDS_NOTHING)) return false;
    if (s->price.form == PRICE_WRAPPED) return false; /* a transaction has no cost to explain */
    routes_look(c->door->routes);
    if (need == KV_NEEDS_TEXT && !redis_scripts_may_spread(c)) return false;
    if (need == KV_NEEDS_TEXT && c->queue.barrier != s) /* it was flushed, or evicted */
        memset(c->door->sent_scripts, 0, sizeof c->door->sent_scripts);
    bool is_last = s->link.next == &c->queue.slots;
    bool is_claim = c->tx && c->tx->thinker && !c->tx->lock_owner; /* it stays in its partition */
    err bad = entry_decode(rcbuf_str(s->req.entry), &e);
    assert(!bad); /* this node wrote it */
    if (!is_last || is_claim || session_is_client(&e.session) || !redis_together_may(c))
        return false;
    redis_together_retry(s, &e, need == KV_NEEDS_OTHER_KEYS);
    return true;
}
