/* Redis Sentinel's discovery protocol. Every node is a sentinel, and the master is the node that
 * leads the first partition of the keyspace `default`. Any node takes any command, so a client with
 * an outdated answer loses nothing. */
#pragma once

#include "base/buf.h"
#include "base/types.h"

#define SENTINEL_SWITCH_CHANNEL "+switch-master"

struct redis_command;
struct redis_door;

struct sentinel {
    bool is_watching; /* some client has subscriptions, so `master` is kept current */
    u32 master;       /* the last node that was known to lead; 0: none yet */
};

/* Announces a new master to this node's subscribers. */
void sentinel_turn(struct redis_door *d);

/* Does a library send this to a sentinel? None of these commands shows a key, or a message on a
 * channel of an application. */
bool sentinel_is_discovery(const struct redis_command *cmd, const str *argv, u32 argc);
bool sentinel_announces_on(str channel); /* or a pattern that clients use for such channels */
