/* Flags for the requests of commands on named objects. A replica sets these flags only for reads
 * and entries of level 4, because it must judge an entry as the release that logged the entry did. */
#pragma once

#include "security/auth/auth.h"

/* In auth_key.access: the name is a prefix, and stands for all keys with that prefix, including keys
 * that do not exist yet. Only a pattern that consists of a beginning of the prefix and a '*' allows
 * that, even if several other patterns together would match every such key. */
#define AUTH_PREFIX BIT(3)

/* Likewise, but for some key with the prefix. Only a pattern's text before the first wildcard counts. */
#define AUTH_PART_OF_PREFIX BIT(4)

/* In auth_request.categories: of the command's categories, only @admin and @dangerous allow the
 * command. Each category can still forbid the command. */
#define AUTH_ADMIN_ONLY BIT(30)

/* Whether any set of the user or of a role allows a key, a key range or a Kafka resource, in any
 * keyspace and under any condition. */
bool auth_has_data_rule(const struct auth_user *u);
