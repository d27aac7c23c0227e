/* See subjects.h. */
#include "frontend/redis/commands/subjects.h"

#include "base/hex.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/door_state.h"
#include "model/core/definitions.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/subjects.h"
#include "security/crypt/cipher.h"
#include "server/node/audit.h"

enum { SHOWN_HASH_BYTES = 16 };

u32 redis_subjects_count_holds(const struct core *map, u32 keyspace, str subject)
{
    struct subject_name name = subject_name_of(subject);
    u32 count = 0, holds = 0;
    const struct core_definition *const *all = map ? core_definitions(map, keyspace, &count) : NULL;

    for (u32 i = 0; i < count; i++)
        holds += all[i]->kind == CORE_HOLD && str_equal(all[i]->text, subject_name_str(&name));
    return holds;
}

static bool purges_view(const struct client *c, const struct redis_command *cmd)
{
    const struct core *map = routes_map(c->door->routes);

    return (cmd->run == cmd_q_subject_follow || cmd->run == cmd_q_subject_mark ||
            cmd->run == cmd_q_subject_purge) &&
           map && core_view_of(map, c->keyspace->id);
}

const char *redis_subjects_refusal(const struct client *c, const struct redis_command *cmd,
                                   const str *argv, u32 argc)
{
    if (!routes_fresh(c->door->routes, c->keyspace)->has_subjects)
        return subjects_is_command(cmd) && !purges_view(c, cmd)
                   ? "ERR Q.SUBJECT needs a keyspace with subjects=hashtag"
                   : NULL;
    if (!command_takes(cmd, argc)) return NULL;
    if ((cmd->run == cmd_q_subject_erase || cmd->run == cmd_q_subject_delete) &&
        redis_subjects_count_holds(routes_map(c->door->routes), c->keyspace->id, argv[2]))
        return SUBJECT_IS_HELD;
    return subjects_forbid(cmd, redis_transaction_db(c), argv, argc) ? KV_SUBJECT_DB_IS_RESERVED
                                                                     : NULL;
}

/* The candidate comes from the system's randomness, because an entry's seed is predictable. */
void door_q_subject_key(struct call *call)
{
    const char *refusal = redis_subjects_refusal(call->client, call->command, call->argv,
                                                 call->argc);
    struct secret candidate;

    if (!refusal && !subject_is_valid(call->argv[2])) refusal = SUBJECT_IS_INVALID;
    if (refusal) {
        resp_error(&call->w, refusal);
        return;
    }
    struct subject_name name = subject_name_of(call->argv[2]);
    secret_make(call->door->env, 1, &candidate);
    const str adopt[] = {STR("Q.SUBJECT"), STR("ADOPT"), subject_name_str(&name),
                         str_from(candidate.key, SUBJECT_KEY_BYTES), STR("9223372036854775807")};
    struct call inner = *call;
    inner.argv = adopt;
    inner.argc = ARRAY_LEN(adopt);
    call->later = true;
    redis_submit_inner(
        &inner, command_of(&kv_commands, adopt, inner.argc), 0,
        &(struct entry){.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(call->client)});
    cipher_forget(&candidate, sizeof candidate);
}

bool redis_take_highest(struct gather_result *g, u64 part, str reply)
{
    i64 number;
    str rest;

    (void)part;
    if (resp_take_number(reply, ':', &number, &rest) && number > g->sum) g->sum = number;
    return true;
}

void redis_subjects_put_hash(const struct redis_door *d, str subject, struct buf *out)
{
    const struct secret *secret = &d->self->secrets.newest;
    u8 hash[CIPHER_KEY_BYTES];

    if (!secret->generation) {
        buf_append_text(out, AUDIT_HIDDEN);
        return;
    }
    struct subject_name name = subject_name_of(subject);
    cipher_derive(secret->key, "audit subject", name.bytes, sizeof name.bytes, hash);
    buf_append_text(out, "hmac:");
    hex_append(out, hash, SHOWN_HASH_BYTES);
}
