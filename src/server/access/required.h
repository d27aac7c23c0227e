/* The keyspace setting auth=required. Such a keyspace serves only clients that have shown a
 * password, a token or a certificate, whatever the rules of `default` say.
 *
 * An anonymous client could undo that by creating a user, changing the setting or taking a backup.
 * So while any keyspace has the setting, anonymous clients also lose the administration of that
 * keyspace and of the whole cluster, except for viewing its state. They keep it while no
 * administrator with credentials exists, because nobody else could create one.
 *
 * access_may and the functions of authorize.h apply these rules. A frontend that skips them while
 * access_is_open must call access_requires_auth itself. */
#pragma once

#include "server/access/access.h"

bool access_requires_auth(struct access *a, str keyspace);
/* Is the user on, does it need credentials, and may it manage users? */
bool access_is_administrator(const struct core *map, str name, str rules);
bool access_any_keyspace_requires_auth(const struct core *map);
