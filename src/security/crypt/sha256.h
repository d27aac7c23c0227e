/* SHA-256 of bytes that come in pieces. */
#pragma once

#include "base/str.h"

#define SHA256_BYTES 32

struct sha256;
struct sha256 *sha256_new(void);
void sha256_free(struct sha256 *s); /* accepts NULL */
void sha256_add(struct sha256 *s, str bytes);
void sha256_end(struct sha256 *s, u8 out[SHA256_BYTES]); /* only sha256_free may follow */
