#include "kv/redis/levels.h"

#include <string.h>

/* Writes of level 1. An older program does nothing for another one in its log, and differs from then on. */
static const char *const first_writes[] = {
    "append",  "copy",   "decr",    "decrby",   "del",       "expire", "expireat",    "flushall",
    "flushdb", "getdel", "getex",   "getset",   "incr",      "incrby", "incrbyfloat", "move",
    "mset",    "msetnx", "persist", "pexpire",  "pexpireat", "psetex", "rename",      "renamenx",
    "set",     "setex",  "setnx",   "setrange", "swapdb",    "unlink",
};

u32 command_level(const struct redis_command *cmd)
{
    if (!strcmp(cmd->name, "q.txn|saw") || !strcmp(cmd->name, "q.txn|script")) return 3;
    if (!strcmp(cmd->name, "client|tracking")) return 2; /* leaders of level 1 tell nobody what changed */
    if (!strcmp(cmd->name, "fence")) return 2; /* it decides whether writes of its EXEC are done */
    if (!(cmd->flags & CMD_WRITE) || !strncmp(cmd->name, "q.session|", 10)) return 1;
    for (u32 i = 0; i < ARRAY_LEN(first_writes); i++)
        if (!strcmp(cmd->name, first_writes[i])) return 1;
    return 2;
}
