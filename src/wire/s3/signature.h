/* Signatures of requests: version 4 in a header or a URL, and version 2 in a URL. Both also sign
 * the policy of a form.
 *
 *     s3_credential_parse(request, now, &credential);   then find the secret of credential.key_id
 *     s3_signature_verify(request, &credential, secret, &signer);
 *
 * The body is verified afterwards, by body.h. */
#pragma once

#include "base/buf.h"
#include "wire/s3/checksum.h"
#include "wire/s3/request.h"

#define S3_SIGNATURE_BYTES 32
#define S3_SCOPE_BYTES_MAX 96

enum s3_signing {
    S3_UNSIGNED,
    S3_V4_HEADER,
    S3_V4_URL,
    S3_V2_HEADER,
    S3_V2_URL,
    S3_V4_FORM,
    S3_V2_FORM
};

struct s3_credential { /* borrows from the request */
    enum s3_signing signing;
    str key_id, signature;
    str time;                  /* of signing; in a URL of version 2, of expiry */
    str scope, signed_headers; /* version 4 */
    str policy;                /* of a form: the text that is signed */
};

/* Checks all that needs no secret: the form, the time, and that every x-amz header is signed. Any
 * region is accepted. */
MUST_USE enum s3_error s3_credential_parse(const struct s3_request *request, i64 now_s,
                                           struct s3_credential *out);

/* The same for the fields of a form, whose names are in lower case. */
MUST_USE enum s3_error s3_credential_of_form(struct http_field_list fields,
                                             struct s3_credential *out);

/* Each chunk of a signed body signs the signature before it. This holds no pointers. */
struct s3_signer {
    u8 key[S3_SIGNATURE_BYTES], previous[S3_SIGNATURE_BYTES];
    char time_and_scope[S3_SCOPE_BYTES_MAX + 18];
};

/* The request must be signed. `out` is valid only for version 4. */
MUST_USE enum s3_error s3_signature_verify(const struct s3_request *request,
                                           const struct s3_credential *credential, str secret,
                                           struct s3_signer *out);

/* For clients: appends the Authorization header's value. All headers of the request are signed,
 * and must include x-amz-date and x-amz-content-sha256. */
struct s3_key {
    str id, secret, region;
};
void s3_authorization_append(const struct s3_request *request, const struct s3_key *key,
                             struct buf *out);

/* Appends the path and the query of a presigned URL. The request's query must have all parameters of
 * version 4 but the signature. */
void s3_presigned_target_append(const struct s3_request *request, str secret, struct buf *out);

/* For body.c. `signature` is in hex, and the digest is a SHA-256. */
bool s3_signer_verify_chunk(struct s3_signer *s, const struct s3_digest *chunk, str signature);
bool s3_signer_verify_trailer(struct s3_signer *s, const struct s3_digest *trailer, str signature);

/* signature_v2.c */
bool s3_signature_v2_matches(const struct s3_request *request,
                             const struct s3_credential *credential, str secret);
