/* What the rest of the Redis frontend asks about a keyspace that is a mirror or a cache of another
 * cluster. */
#pragma once

#include "model/kv/redis/subscription_commands.h"
#include "model/kv/redis/view_guard.h"

struct call;
struct client;
struct core_definition;
struct job;
struct origin_call;
struct origin_definition;
struct redis_command;

/* True: the link has taken the request, or *waits says that it stays in the input. Else *refusal is
 * its error, or NULL. */
bool link_takes(struct call *call, bool *waits, const char **refusal);
bool link_uses_keys(const struct call *call);
/* The error for the command inside AT, Q.EXPLAIN or Q.SESSION CALL, or NULL. */
const char *link_refuses_inner(const struct client *c, const struct redis_command *cmd);

/* The guard that the partitions need for this definition. */
struct view_guard link_guard(const struct core_definition *d);

/* ---- A cache has an origin (feature/origins), which is the link's source ---- */

bool link_parse_as_origin(str text, struct origin_definition *out);
/* On a job's fiber: answers the GET of `call`. False: the job is cancelled. */
bool link_load_key(struct job *job, u32 keyspace, struct origin_call *call);
