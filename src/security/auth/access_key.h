/* Access keys for the S3 API, as a word of a user's rules:
 *
 *     $s3$ID$EXPIRY$SECRET        EXPIRY in seconds since 1970; 0: never
 *
 * A signature is verified with the secret itself, so the secret cannot be stored as a hash. */
#pragma once

#include "base/str.h"

#define ACCESS_KEY_PREFIX "$s3$"

struct access_key { /* borrows from the word */
    str id, secret;
    u64 expires_s;
};

#define ACCESS_KEY_FORM                                                                            \
    "an access key has an id of 3 to 128 letters, digits, '-', '_' and '.', and a secret of 8 to " \
    "128 printable characters"

bool access_key_parse(str word, struct access_key *out);
