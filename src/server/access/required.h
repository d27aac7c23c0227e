/* The keyspace setting auth=required. Such a keyspace serves only clients with a password, a token
 * or a certificate, whatever the rules of `default` say.
 *
 * An anonymous client could get around the setting by creating a user, changing the keyspace or
 * taking a backup. So while any keyspace has the setting, anonymous clients may view the cluster
 * but may administer neither the cluster nor the keyspace. The restriction begins with the first
 * administrator with credentials, because only an anonymous client can create the first.
 *
 * access_may and the functions of authorize.h apply these rules. A frontend that skips those checks
 * while access_is_open must call access_requires_auth. */
#pragma once

#include "server/access/access.h"

bool access_requires_auth(struct access *a, str keyspace);
/* True: the user is on and has admin.users. `u` may be NULL. */
bool access_manages_users(const struct auth_user *u, bool needs_credentials);
/* An administrator manages users and needs credentials. */
bool access_is_administrator(const struct core *map, str name, str rules);
bool access_any_keyspace_requires_auth(const struct core *map);
