/* Login tokens (security/auth/token.h). Any node accepts a token that any node has issued, until
 * the token expires, the user changes or a rotation of the cluster secret completes. */
#pragma once

#include "server/access/access.h"

#define ACCESS_TOKEN_LIFETIME_US (3600 * (u64)1000000)

/* Appends a token for a user whose password was just verified. False: the user has no password. */
MUST_USE bool access_token_issue(struct access *a, str name, struct buf *out);

enum access_token_result {
    ACCESS_TOKEN_OK, /* the principal is the token's user */
    ACCESS_TOKEN_INVALID,
    ACCESS_TOKEN_FORBIDDEN, /* it is valid, but from=, hours= or cert= exclude this client */
};

/* `is_renewal`: this connection has logged in with the token before, so its expiry is ignored.
 * A refusal is counted and audited. */
enum access_token_result access_token_login(struct access *a, struct principal *p, str token,
                                            bool is_renewal);

/* Identifies a user and its passwords. 0: the user does not exist or is off. */
u64 access_credentials_id(struct access *a, str name);
