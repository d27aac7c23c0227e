/* The frontend's part of Q.SUBJECT (model/kv/redis/subjects.h). */
#pragma once

#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"

/* The error for a command that does not fit the keyspace's setting subjects=, or NULL. */
const char *redis_subjects_refusal(const struct client *c, const struct redis_command *cmd,
                                   const str *argv, u32 argc);
bool redis_take_highest(struct gather_result *g, u64 part, str reply);
/* What the audit log has in place of a subject: a hash that only the cluster's secret reproduces. */
void redis_subjects_put_hash(const struct redis_door *d, str subject, struct buf *out);

struct core;
u32 redis_subjects_count_holds(const struct core *map, u32 keyspace, str subject);
