/* See named.h. */
#include "model/kv/redis/named.h"

#include "model/kv/redis/prepare.h"

static bool counts(const struct redis_command *cmd, enum kv_named which)
{
    if (which == KV_ALL_KEYS) return true;
    if (cmd->flags & CMD_AS_SCRIPT) return which == KV_KEYS_READ;
    return !(cmd->flags & CMD_WRITE);
}

static void each_of(const struct entry_command *c, enum kv_named which, machine_key_fn fn,
                    void *context)
{
    const struct redis_command *cmd = command_of(&kv_commands, c->argv, c->argc);

    if (!cmd || !counts(cmd, which)) return;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    for (u32 at; command_next_key(&k, &at);) fn(context, c->argv[at]);
}

void kv_each_key(const struct entry *e, enum kv_named which, machine_key_fn fn, void *context)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    u32 count = e->op == ENTRY_COMMAND;

    struct txn_prepare p;
    bool prepares = e->op == ENTRY_PREPARE && !txn_prepare_decode(e->body, &p);

    if (prepares) r = reader_of(p.exec);
    if (prepares || e->op == ENTRY_EXEC) {
        for (u32 watches = reader_u32(&r); watches && !r.bad; watches--) {
            reader_str(&r, 1 + 1 + 8); /* database, exists, version */
            str watched = reader_str(&r, reader_u32(&r));
            if (which == KV_ALL_KEYS && !r.bad) fn(context, watched);
        }
        count = reader_u32(&r);
    }
    for (; count && !r.bad && !entry_decode_command(&r, &c); count--) {
        each_of(&c, which, fn, context);
        entry_command_done(&c);
    }
}
