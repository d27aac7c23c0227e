/* Which keys a request names. */
#pragma once

#include "model/kv/redis/command.h"
#include "replica/machine/machine.h"

enum kv_named {
    KV_ALL_KEYS, /* watched keys too */
    KV_KEYS_READ, /* those whose values its client may keep, as Redis counts them: of a script all it was given */
    KV_KEYS_READ_BY_COMMAND /* the same without those of scripts */
};

/* Of a COMMAND, EXEC or PREPARE entry, one after the other. */
void kv_each_key(const struct entry *e, enum kv_named which, machine_key_fn fn, void *context);
