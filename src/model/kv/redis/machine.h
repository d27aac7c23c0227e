/* A Redis keyspace as a partition's state machine: the commands of Redis 7.0 on the rows of kv/.
 * What is applied is a function of state and entry alone, replies included. */
#pragma once

#include "model/kv/kv.h"

struct machine *kv_machine_new(struct kv *kv); /* owns it */
#define KV_SCRIPT_BYTES_MAX  MIB               /* of a text: one takes 30 ms to compile */
#define KV_SCRIPTS_BYTES_MAX (16 * MIB)        /* that a partition keeps */

/* The interpreter of scripts, which machines of one thread may share. It is made with the first script,
 * and its owner frees it behind them. Without this each machine has its own. */
struct script_engine;
void kv_machine_share_engine(struct machine *m, struct script_engine **engine);
/* Who wants to know what scripts call, for INFO and MONITOR. It sees each call behind its reply, at every node that runs the
 * script, and changes nothing. Shared by machines of one thread; `called` NULL: nobody looks. */
struct redis_command;
struct kv_script_watch {
    void (*called)(void *context, const struct redis_command *cmd, u8 db, const str *argv, u32 argc,
                   str reply);
    void *context;
};
void kv_machine_share_watch(struct machine *m, const struct kv_script_watch *watch);
struct kv *kv_machine_kv(const struct machine *m); /* NULL: m is of another kind */
/* The cluster's time at the latest FLUSHDB or FLUSHALL that this replica has run; 0: none. */
u64 kv_machine_flushed_us(const struct machine *m);

struct kv_script_counts {
    u64 scripts, libraries, functions;
};
struct kv_script_counts kv_count_scripts(const struct machine *m); /* that this partition keeps */
