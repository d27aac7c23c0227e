/* Login tokens of the etcd API. A token names a user, the user's last change and an expiry, and
 * carries a MAC. No node stores tokens. Format: docs/formats/auth.md. */
#pragma once

#include "base/buf.h"

#define AUTH_TOKEN_KEY_BYTES      32
#define AUTH_TOKEN_KEY_ID_BYTES   8
#define AUTH_TOKEN_MAC_BYTES      24
#define AUTH_TOKEN_NAME_BYTES_MAX 255

struct auth_token {
    u8 key_id[AUTH_TOKEN_KEY_ID_BYTES]; /* of the cluster secret; zeros: the cluster has none */
    u64 user_changed;                   /* a map epoch */
    u64 expires_us;                     /* wall clock */
    u8 name[AUTH_TOKEN_NAME_BYTES_MAX];
    u8 name_bytes;
    u8 mac[AUTH_TOKEN_MAC_BYTES];
};

/* `hashes` are the user's password hashes. The MAC covers them, but the token does not hold them. */
void auth_token_sign(struct auth_token *t, const u8 secret[AUTH_TOKEN_KEY_BYTES], str hashes);
bool auth_token_verify(const struct auth_token *t, const u8 secret[AUTH_TOKEN_KEY_BYTES],
                       str hashes);
void auth_token_print(const struct auth_token *t, struct buf *out);
MUST_USE bool auth_token_parse(str text, struct auth_token *out); /* checks the form only */
/* Compares two secret texts in a time that depends only on their lengths. */
bool auth_token_equal(str a, str b);
