/* Which data a Redis command reaches, for server/node/audit_data.h. */
#pragma once

#include "frontend/redis/dispatch.h"

/* The client may run the command: its request, or a command that the request carries or generates. */
void redis_audit_data(struct client *c, const struct redis_command *cmd, const str *argv, u32 argc);

/* Readers poll, so these two are recorded by what they return. */
void redis_audit_fetched(struct client *c, str reply); /* of Q.FEED FETCH */
void redis_audit_topic_read(struct client *c, u32 topic);

u64 redis_audit_line_count(const struct client *c); /* of the client's node */
