/* Commands about a whole database, in a keyspace of several partitions. */
#pragma once

#include "model/kv/redis/command.h"
#include "replica/machine/entry.h"

struct call;
struct gather_result;

struct scan_place { /* over key ranges: the latest cursor, and who gave it */
    u64 cursor, part;
};

/* Is a command about a whole database? It names no key then. */
bool redis_is_whole(const struct redis_command *cmd);
/* false: this one cannot be asked of several partitions; nothing was done. */
bool redis_submit_whole(const struct call *call, const struct entry *header);
/* The cursor of a reply to SCAN, and its keys, one bulk after the other. */
bool redis_take_scan(str reply, u64 *cursor, str *keys);

/* For a struct gather_rule: every partition says OK; the partitions' arrays become one. */
bool redis_take_ok(struct gather_result *g, u64 part, str reply);
void redis_give_ok(struct gather_result *g, struct resp_writer *w);
bool redis_add_items(struct gather_result *g, u64 part, str reply);
void redis_give_items(struct gather_result *g, struct resp_writer *w);
