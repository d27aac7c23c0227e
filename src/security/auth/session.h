/* Temporary credentials of the S3 API. No node stores them: the session token has the claims, and
 * the key id and the secret key are MACs of that token. Format: docs/formats/auth.md. */
#pragma once

#include "security/auth/token.h"

struct auth_session {
    u8 secret_id[AUTH_TOKEN_KEY_ID_BYTES]; /* of the cluster secret */
    u64 expires_us;                        /* wall clock */
    u64 user_made;                         /* a map epoch; 0: the roles come from a claim */
    str user;
    str roles; /* with blanks between them */
};

struct auth_session_key {
    char id[4 + 32 + 1], secret[40 + 1];
};

void auth_session_print(const struct auth_session *s, struct buf *token);
/* Checks the form only. `out` borrows from `bytes`, which must be empty. */
MUST_USE bool auth_session_parse(str token, struct buf *bytes, struct auth_session *out);
struct auth_session_key auth_session_key(str token, const u8 secret[AUTH_TOKEN_KEY_BYTES]);
