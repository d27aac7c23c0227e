/* See rehearsal.h. */
#include "model/kv/redis/rehearsal.h"

#include "model/kv/redis/call.h"
#include "model/kv/redis/sort_pattern.h"

#include <string.h>

#define KEYS_BYTES_MAX MIB

/* Locks on its keys keep the reply as it is. That excludes ranges of keys, versions of entries,
 * access times and sizes in memory. */
static bool depends_on_keys_alone(const struct kv_call *c, const struct redis_command *cmd)
{
    return command_has_keys(cmd) && strcmp(cmd->group, "quorate") != 0 &&
           !str_is_word(c->argv[0], "object") && !str_is_word(c->argv[0], "memory") &&
           !sort_reads_others(cmd, c->argv, c->argc);
}

enum kv_script_need rehearsal_admit(struct rehearsal *r, const struct kv_call *c,
                                    const struct redis_command *cmd)
{
    bool writes = cmd->flags & CMD_WRITE;

    if (!depends_on_keys_alone(c, cmd)) return KV_NEEDS_OTHER_KEYS;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    for (u32 at; command_next_key(&k, &at);) {
        str key = c->argv[at];
        if (txn_holder_for(kv_txns(c->machine->kv), r->prepare, key, writes))
            return KV_NEEDS_LOCKED_KEY;
        if (r->keys.len + key.len > KEYS_BYTES_MAX) return KV_NEEDS_OTHER_KEYS;
        buf_append_u8(&r->keys, c->db);
        buf_append_u8(&r->keys, writes);
        buf_append_u32(&r->keys, (u32)key.len);
        buf_append_str(&r->keys, key);
    }
    return KV_NEEDS_NOTHING;
}

bool rehearsal_next_key(struct reader *keys, u8 *db, str *key, bool *writes)
{
    if (!reader_left(keys)) return false;
    *db = reader_u8(keys);
    *writes = reader_u8(keys);
    *key = reader_str(keys, reader_u32(keys));
    return true;
}

static bool calls_function(const struct kv_prepared *p)
{
    struct reader r = reader_of(p->body);
    struct entry_command c;
    bool calls = false;

    reader_u32(&r); /* it has no watches */
    for (u32 left = reader_u32(&r); left && !calls && !entry_decode_command(&r, &c); left--) {
        calls = str_is_word(c.argv[0], "fcall") || str_is_word(c.argv[0], "fcall_ro");
        entry_command_done(&c);
    }
    return calls;
}

bool rehearsal_needs_functions(const struct kv_txns *txns, const struct redis_command *cmd)
{
    if (!command_changes_functions(cmd)) return false;
    LIST_EACH(at, &txns->prepared)
    {
        if (calls_function(CONTAINER_OF(at, const struct kv_prepared, link))) return true;
    }
    return false;
}
