/* The secondary indexes of a Redis keyspace's replica (model/search). */
#pragma once

#include "model/kv/redis/command.h"
#include "model/search/request.h"

struct machine;
struct search_budget;
struct search_definitions;

/* Of a command in the category @search that runs in partitions. */
enum search_command kv_search_command_of(const struct redis_command *cmd);

/* Once, before the state is decoded. The budget outlives the machine. */
void kv_machine_share_budget(struct machine *base, struct search_budget *budget);
u64 kv_machine_index_bytes(const struct machine *m);           /* 0 for another kind of machine */
void kv_machine_set_index_share(struct machine *m, u64 bytes); /* search_indexes_set_share */
/* All that the catalogue has for the machine's keyspace. */
void kv_machine_define_indexes(struct machine *m, const struct search_definitions *d);
/* "ready", "building" or "over-limit". NULL: the replica has no such index. */
const char *kv_machine_index_state(const struct machine *m, str definition);

MUST_USE err kv_build_indexes(struct machine *m, bool *more);
