/* The credentials of the process for S3, from the first source that is configured: variables, the
 * keys of a profile, a web identity token, or credential_process. No metadata service is asked.
 * Temporary credentials are renewed before they expire. Any thread may call these functions. */
#pragma once

#include "base/str.h"

struct aws_credentials {
    str id, secret, token; /* owned */
    bool is_renewable;
};

/* Replaces `out`, which is zero or has earlier credentials. False: see s3_http_problem. */
bool aws_credentials_get(struct aws_credentials *out);
/* Reads the source again, unless another thread has. True: the credentials now differ. */
bool aws_credentials_renew(const struct aws_credentials *refused);
void aws_credentials_done(struct aws_credentials *credentials);
