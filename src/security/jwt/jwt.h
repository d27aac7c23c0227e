/* JSON web tokens that somebody else has signed (RFC 7519): HS256, RS256 and ES256. Pure: the caller reads the key file.
 *
 *     struct jwt *j = jwt_new(key_file, &claims, problem, sizeof problem);
 *     if (jwt_check(j, token, now_us, &user) == JWT_GOOD) ...
 *
 * The key says which algorithm counts; a token that names another one is refused (RFC 8725, 3.1). */
#pragma once

#include "base/buf.h"

#include <stddef.h>

#define JWT_BYTES_MAX        (24 * KIB)
#define JWT_USER_BYTES       256
#define JWT_AUDIENCE_DEFAULT "quorate"

struct jwt_claims {       /* texts are copied */
    const char *audience; /* has to be in `aud`; NULL: there is no `aud`, or it has the default */
    const char *issuer;   /* has to be `iss`; NULL: whatever is there */
    const char *user;     /* the claim that names the user; NULL: `sub` */
    const char *roles;    /* the claim that names roles, or a path like `a.b`; NULL: none does */
};

struct jwt;
/* key: the content of a key file (key_set.h). NULL: problem says why not. */
struct jwt *jwt_new(str key, const struct jwt_claims *claims, char *problem, size_t size);
/* For an OpenID provider. It has no keys before jwt_take_published_keys. */
struct jwt *jwt_new_for_provider(const struct jwt_claims *claims);
str jwt_provider(const struct jwt *j); /* the issuer's URL; empty: the keys come from a file */
/* Replaces the keys. Returns NULL, or why the previous keys stay. */
const char *jwt_take_published_keys(struct jwt *j, str jwks);
void jwt_free(struct jwt *j);

/* Moves the keys of `from` into j. False, and nothing changes: `from` is a raw secret and j is not.
 * A download that failed can leave any text in a file of public keys. */
bool jwt_take_keys(struct jwt *j, struct jwt *from);

struct jwt_keys {
    u32 count, skipped; /* in use; of a type, size or use that is not supported */
    bool are_secrets;
    bool is_raw_secret; /* the whole file is the secret */
};
struct jwt_keys jwt_keys(const struct jwt *j);

enum jwt_fault {
    JWT_GOOD,
    JWT_MALFORMED,
    JWT_OTHER_ALGORITHM,
    JWT_UNKNOWN_KEY,
    JWT_FORGED,    /* the signature is another key's, or something was changed */
    JWT_EXPIRED,   /* or says no end: `exp` is needed */
    JWT_NOT_YET,   /* `nbf` */
    JWT_OTHER_AIM, /* `aud` or `iss` */
    JWT_NOBODY     /* names no user */
};
const char *jwt_fault_text(enum jwt_fault f); /* a sentence without its end */
enum jwt_fault jwt_check(const struct jwt *j, str token, u64 now_us, char user[JWT_USER_BYTES]);
/* The same. For a good token, `signer` identifies the key. That number must stay in the process,
 * because it can be the hash of a secret. */
enum jwt_fault jwt_check_signer(const struct jwt *j, str token, u64 now_us,
                                char user[JWT_USER_BYTES], u64 *signer);
bool jwt_trusts_signer(const struct jwt *j, u64 signer); /* that key is still in use */

bool jwt_has_token_form(str text);
/* The token names this provider, and no known key verifies the token: a newer key set may. */
bool jwt_needs_new_keys(const struct jwt *j, str token);

/* Of a token that jwt_check has accepted: */
u64 jwt_expiry_us(str token); /* since 1970 */
/* Appends each value of the role claim that is a single word, and a blank after each.
 * False: no claim names roles. An absent claim counts as empty, as providers omit empty lists. */
bool jwt_roles(const struct jwt *j, str token, struct buf *out);
