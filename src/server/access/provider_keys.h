/* Logins that wait for the keys of the OpenID provider, which frontend/oidc fetches. A login waits
 * for one fetch that begins after the login, so the first token of a new key is not refused. */
#pragma once

#include "server/access/access.h"

/* False: a fetch would not help, or too many logins wait. True: l->done follows, unless the caller
 * uses access_cancel. If l->principal is set, access_check_token runs before l->done. */
bool provider_keys_await(struct access *a, struct access_login *l, str token);

bool provider_keys_are_awaited(const struct access *a);
void provider_keys_begin_fetch(struct access *a);
void provider_keys_end_fetch(struct access *a, bool has_succeeded);
