/* TLS 1.2 and 1.3 without sockets, by OpenSSL. A session is fed with bytes of the wire and says what must go back there; who owns it
 * moves them.
 *
 *   struct tls_context *ctx;                          certificate, key and trusted authorities
 *   err e = tls_context_new(&options, &ctx, problem, sizeof problem);
 *   struct tls *t = tls_accept(ctx);                  or tls_dial(ctx, "db.example.org")
 *   ... buf_append(tls_in(t), ...), tls_shake(t), send what is in tls_out(t), until it is TLS_OPEN
 *   ... tls_read, tls_write
 *   tls_free(t);
 *
 * A session belongs to one thread at a time. A context is shared by threads. */
#pragma once

#include "base/buf.h"

struct tls;
struct tls_context;

enum tls_proof { /* of who dials: a certificate of a trusted authority */
                 TLS_PROOF_OPTIONAL,
                 TLS_PROOF_REQUIRED,
                 TLS_PROOF_IGNORED,
};

struct tls_options { /* names of PEM files */
    const char *cert,
        *key; /* the certificate, with those between it and the authority behind it; NULL: none */
    const char *ca; /* trusted authorities; NULL: those of the system */
    enum tls_proof proof;
};

/* After an error `problem` is a sentence that names the file and the remedy. */
MUST_USE err tls_context_new(const struct tls_options *o, struct tls_context **out, char *problem,
                             size_t size);
void tls_context_free(struct tls_context *c); /* its sessions go on; NULL is accepted */

struct tls_life { /* of its certificate; seconds since 1970, 0 and 0: it has none */
    u64 begins, ends;
    bool is_authority;
};
struct tls_life tls_context_life(const struct tls_context *c);
/* The first to expire: of the intermediate certificates, of the file of authorities, and of the
 * other side's verified chain. */
struct tls_life tls_context_chain_life(const struct tls_context *c);
struct tls_life tls_context_authority_life(const struct tls_context *c);
struct tls_life tls_peer_life(const struct tls *t);
/* Less than a tenth of its life is left; of an authority, also less than 90 days. */
bool tls_life_is_short(const struct tls_life *l, u64 now);
/* What its own certificate names, as tls_names. */
const char *tls_context_names(const struct tls_context *c);

struct tls *tls_accept(struct tls_context *c);
/* host: the name or address that the certificate must be made out to; NULL: whoever the authorities vouch for. */
struct tls *tls_dial(struct tls_context *c, const char *host);
/* Before the handshake: negotiates "h2" by ALPN. A server also accepts "http/1.1", or no ALPN. */
void tls_offer_http2(struct tls *t);
void tls_free(struct tls *t);

/* Does a connection begin with a handshake of TLS? As long as it may, more bytes are needed. */
enum tls_guess { TLS_IS_NOT, TLS_MAY_BE, TLS_IS };
enum tls_guess tls_guess(str first_bytes);

enum tls_state {
    TLS_SHAKES, /* the handshake goes on with more bytes of the other side */
    TLS_OPEN,
    TLS_ENDED,  /* the other side has said that it sends no more */
    TLS_BROKEN, /* tls_problem says why */
};

struct buf *tls_in(struct tls *t);  /* from the wire, not looked at yet */
struct buf *tls_out(struct tls *t); /* to the wire */

/* The next step of the handshake, which may take milliseconds of computing. What it leaves in tls_out is sent in any case. */
enum tls_state tls_shake(struct tls *t);
enum tls_state tls_state(const struct tls *t);
const char *tls_problem(const struct tls *t);

/* Up to `size` bytes that the other side has sent. 0: more of the wire is needed, or tls_state tells the end. */
size_t tls_read(struct tls *t, void *to, size_t size);
void tls_write(struct tls *t, const void *from, size_t size); /* all of it, into tls_out */
void tls_end(struct tls *t);                                  /* nothing more will be sent */
bool tls_is_idle(const struct tls *t);    /* no byte of either side waits in it */
bool tls_is_drained(const struct tls *t); /* tls_read has given all that came */

/* What the certificate of the other side names, of an authority that is trusted; "" if it showed none. A line each, with its kind:
 *
 *     CN:ann
 *     URI:quorate://orders/user/ann
 *     DNS:app1.example.org
 */
const char *tls_names(const struct tls *t);
/* The organisational units in the subject of that certificate, a line each. */
const char *tls_units(const struct tls *t);
const char *tls_version(const struct tls *t); /* "TLSv1.3" */
