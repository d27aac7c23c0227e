/* See sha256.h. */
#include "security/crypt/sha256.h"

#include "base/assert.h"

#include <openssl/evp.h>

struct sha256 {
    EVP_MD_CTX *context;
};

static void must(bool ok)
{
    if (!ok) panic("OpenSSL cannot compute SHA-256");
}

struct sha256 *sha256_new(void)
{
    struct sha256 *s = mem_alloc(sizeof *s);

    s->context = EVP_MD_CTX_new();
    must(s->context && EVP_DigestInit_ex(s->context, EVP_sha256(), NULL));
    return s;
}

void sha256_free(struct sha256 *s)
{
    if (s) EVP_MD_CTX_free(s->context);
    mem_free(s);
}

void sha256_add(struct sha256 *s, str bytes)
{
    must(EVP_DigestUpdate(s->context, bytes.at, bytes.len));
}

void sha256_end(struct sha256 *s, u8 out[SHA256_BYTES])
{
    must(EVP_DigestFinal_ex(s->context, out, NULL));
}
