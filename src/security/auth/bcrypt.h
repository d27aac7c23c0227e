/* bcrypt password hashes, which etcd clients send as `hashedPassword`. Quorate verifies them with
 * libcrypt and never creates one. */
#pragma once

#include "base/str.h"

#define AUTH_BCRYPT_COST_MAX 14 /* about a second; each further step would double a login's time */

/* "$2a$", "$2b$" or "$2y$", a cost from 04 to AUTH_BCRYPT_COST_MAX, "$" and 53 characters. */
bool auth_is_bcrypt(str hash);
bool auth_bcrypt_matches(str hash, str password); /* slow: call it in a job */
/* Decodes standard base64, the form of `hashedPassword`. False: it is not a bcrypt hash. */
#define AUTH_BCRYPT_BYTES 60
MUST_USE bool auth_bcrypt_from_base64(str text, u8 out[AUTH_BCRYPT_BYTES]);
