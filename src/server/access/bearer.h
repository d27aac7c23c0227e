/* Logins by the token of an identity provider, for all frontends.
 *
 * Without --jwt-role-claim, a token names a stored user. With that setting, a token is the user
 * `jwt:SUBJECT`, which has the claim's roles, and the stored rules of that name if there are any.
 * When the token expires, access_version changes, and the principal is like that of a dropped user. */
#pragma once

#include "server/access/access.h"

#define BEARER_USER_PREFIX "jwt:"

/* Like access_login. The login waits if the provider may have a new key. AUTH_NO_MAP with l->why:
 * the provider's keys are not available, so a later attempt may succeed. */
bool access_login_by_token(struct access *a, struct access_login *l, struct principal *p,
                           str token);
/* The same, with the keys that the node has now. Sets l->reason and l->why for l->principal. */
void access_check_token(struct access *a, struct access_login *l, str token);

struct bearer_claims { /* of a verified token or session */
    str user;
    str roles; /* with blanks between them */
    bool has_role_claim;
    u64 expires_us;
    u64 signer; /* of jwt_check_signer; 0: the cluster has signed the claims */
};
enum auth_reason access_assume_claims(struct access *a, struct principal *p,
                                      const struct bearer_claims *claims);

/* These accept any principal. */
u64 bearer_expiry_us(const struct principal *p);   /* 0: never */
bool bearer_is_expired(const struct principal *p); /* as of the latest access_version */
bool bearer_is_renewal(const struct principal *p); /* the token replaced one of the same user */
str bearer_subject(const struct principal *p);     /* the user's name without the prefix */
