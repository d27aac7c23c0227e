/* What is read from certificates, behind tls.h alone. */
#pragma once

#include "security/tls/tls.h"

#include <openssl/x509.h>

u64 certificate_time(const ASN1_TIME *t); /* seconds since 1970 */
char *certificate_names(const X509 *of);  /* as tls_names; the caller's: mem_free */
char *certificate_units(const X509 *of);  /* as tls_units; the caller's */
char *certificate_issuer(const X509 *of); /* "CN:NAME\n"; likewise */

struct tls_life certificate_life(const X509 *of);
/* A certificate does not count if the list has a renewal with the same subject and key. */
struct tls_life certificate_first_to_expire(const STACK_OF(X509) * list);
struct tls_life certificate_authority_life(X509_STORE *trusted);
