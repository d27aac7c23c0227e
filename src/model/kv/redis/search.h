/* The secondary indexes of a Redis keyspace's replica (model/search). */
#pragma once

#include "model/kv/redis/command.h"
#include "model/search/request.h"

struct kv_machine;
struct machine;
struct search_budget;

/* Of a command in the category @search that runs in partitions. */
enum search_command kv_search_command_of(const struct redis_command *cmd);

/* Before any index is defined. The budget outlives the machine. */
void kv_machine_share_budget(struct machine *m, struct search_budget *budget);
/* All that the catalogue has for the machine's keyspace. */
void kv_machine_define_indexes(struct machine *m, const str *definitions, u32 count);
/* "ready", "building" or "over-limit". NULL: the replica has no such index. */
const char *kv_machine_index_state(const struct machine *m, str definition);

MUST_USE err kv_follow_indexes(struct kv_machine *m); /* after an entry, if there are indexes */
MUST_USE err kv_build_indexes(struct machine *m, bool *more);
void kv_free_indexes(struct kv_machine *m);
