/* Whether key rules cover all keys with a prefix, including keys that do not exist yet. */
#pragma once

#include "security/auth/auth.h"

/* True if one set of rules allows the request's command in its keyspace, and has a readable pattern
 * that consists of a beginning of `prefix` and a '*'. A request without a command fits every set.
 * Other patterns do not count, even if several of them together would match every such key. */
bool auth_may_read_prefix(const struct auth_user *u, const struct auth_request *r, str prefix);
/* The same for reading and writing every key. */
bool auth_may_use_all_keys(const struct auth_user *u, const struct auth_request *r);
