/* The server's side of SASL messages: PLAIN (RFC 4616), OAUTHBEARER (RFC 7628) and SCRAM (RFC 5802).
 * Nothing here looks a user up. Channel binding is not offered, and a client cannot act as another
 * user: an authorization identity must be empty or the client's own name. */
#pragma once

#include "security/auth/scram.h"

#define SASL_MESSAGE_BYTES_MAX (28 * KIB)

/* The results borrow from the message. */
MUST_USE bool sasl_read_plain(str message, str *user, str *password);
/* `authorization` is "Bearer TOKEN", as in HTTP. `acts_as` gets the authorization identity, which
 * the caller compares with the token's user. Extensions are ignored. */
MUST_USE bool sasl_read_bearer(str message, struct buf *acts_as, str *authorization);

/* One SCRAM exchange. Zero is its start. Call the three steps in order. */
struct sasl_scram {
    struct buf user;
    struct buf binding;      /* the GS2 header in base64, which the client must repeat */
    struct buf nonce;        /* the client's part, then the server's */
    struct buf auth_message; /* what both sides sign, so far */
    size_t client_nonce_bytes;
    struct scram_credential credential;
};

MUST_USE bool sasl_scram_read_first(struct sasl_scram *s, str message); /* sets s->user */
/* `nonce` is printable and has no comma. */
void sasl_scram_challenge(struct sasl_scram *s, const struct scram_credential *credential,
                          str nonce, struct buf *out);
/* True: the client has shown the password, and `out` has the server's last message. */
MUST_USE bool sasl_scram_read_final(struct sasl_scram *s, str message, struct buf *out);
void sasl_scram_done(struct sasl_scram *s);
