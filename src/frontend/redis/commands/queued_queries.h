/* The FT commands that read, between MULTI and EXEC. A query cannot be part of an entry, so the
 * queries run one by one after the transaction's other commands, and no write may follow a query. */
#pragma once

#include "base/str.h"

struct redis_command;
struct slot;
struct transaction;

bool redis_is_query(const struct redis_command *cmd);
/* The error if the command cannot join the transaction because of a query, or NULL. */
const char *redis_queries_refusal(const struct transaction *t, const struct redis_command *cmd);

/* Sets the `finish` of an EXEC's slot, which then takes the array of the other commands' replies. */
void redis_queries_follow(struct slot *s, const struct transaction *t);
