/* See tls.h. OpenSSL reads and writes by a BIO over the session's two buffers, so that bytes are copied once each way. */
#include "security/tls/tls.h"

#include "base/assert.h"
#include "base/mem.h"
#include "security/tls/certificate.h"
#include "security/tls/tickets.h"

#include <arpa/inet.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>

/* With forward secrecy and authenticated encryption; those of TLS 1.3 are all such. */
static const char ciphers[] = "ECDHE+AESGCM:ECDHE+CHACHA20";

struct tls_context {
    _Atomic u32 refs; /* of its owner and its sessions */
    SSL_CTX *ssl;
    BIO_METHOD *bio;
    struct tls_life life, chain_life, authority_life;
    char *names;
};

struct tls {
    struct tls_context *context;
    SSL *ssl;
    struct buf in, out;
    enum tls_state state;
    bool offers_http2;
    char *names, *units;
    char problem[160];
};

/* ---- between OpenSSL and the buffers ---- */

static int take_from_wire(BIO *bio, char *to, int size)
{
    struct buf *in = &((struct tls *)BIO_get_data(bio))->in;
    size_t bytes = size_min(in->len, (size_t)size);

    BIO_clear_retry_flags(bio);
    if (bytes == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    mem_copy(to, buf_bytes(in), bytes);
    buf_consume(in, bytes);
    return (int)bytes;
}

static int give_to_wire(BIO *bio, const char *from, int size)
{
    struct tls *t = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    buf_append(&t->out, from, (size_t)size);
    return size;
}

static long control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

/* ---- contexts ---- */

static const char *openssl_reason(void)
{
    unsigned long e = ERR_peek_error(); /* the cause; those behind it say what failed by it */
    const char *reason = ERR_SYSTEM_ERROR(e) ? strerrordesc_np(ERR_GET_REASON(e))
                                             : ERR_reason_error_string(e);
    return reason ? reason : "unknown reason";
}

/* The library would ask the terminal, and wait. */
static int no_password(char *to, int size, int writing, void *context)
{
    (void)to, (void)size, (void)writing, (void)context;
    return 0;
}

static bool refuse_file(char *problem, size_t size, const char *what, const char *path)
{
    snprintf(problem, size, "%s %s cannot be used: %s", what, path, openssl_reason());
    return false;
}

static bool load_own(struct tls_context *c, const struct tls_options *o, char *problem, size_t size)
{
    if (!o->cert && !o->key) return true;
    if (!o->cert || !o->key) {
        snprintf(problem, size, "a certificate needs its key, and a key its certificate");
        return false;
    }
    if (SSL_CTX_use_certificate_chain_file(c->ssl, o->cert) != 1)
        return refuse_file(problem, size, "certificate", o->cert);
    const X509 *own = SSL_CTX_get0_certificate(c->ssl);
    if (SSL_CTX_use_PrivateKey_file(c->ssl, o->key, SSL_FILETYPE_PEM) != 1)
        return refuse_file(problem, size, "key", o->key);
    /* OpenSSL has a slot for each key type, and has compared the key only within its slot. */
    if (X509_check_private_key(own, SSL_CTX_get0_privatekey(c->ssl)) != 1) {
        snprintf(problem, size, "key %s cannot be used: it is of another type than certificate %s",
                 o->key, o->cert);
        return false;
    }
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(c->ssl, &chain);
    c->life = certificate_life(own);
    c->chain_life = certificate_first_to_expire(chain);
    c->names = certificate_names(own);
    return true;
}

static void trust_for(X509 *authority, int purpose, int usage)
{
    if (X509_check_purpose(authority, purpose, 1) == 1 &&
        !X509_add1_trust_object(authority, OBJ_nid2obj(usage)))
        panic("OpenSSL has no memory");
}

/* An intermediate authority whose issuer is absent becomes a trust anchor. X509_V_FLAG_PARTIAL_CHAIN
 * would also trust a leaf, and skip the constraints and the expiry of a root that is present. */
static void trust_intermediates(X509_STORE *store)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(store);

    for (int i = 0; i < sk_X509_num(all); i++) {
        X509 *each = sk_X509_value(all, i);
        bool has_issuer = false;
        for (int k = 0; !has_issuer && k < sk_X509_num(all); k++)
            has_issuer = X509_check_issued(sk_X509_value(all, k), each) == X509_V_OK;
        if (has_issuer) continue;
        trust_for(each, X509_PURPOSE_SSL_CLIENT, NID_client_auth);
        trust_for(each, X509_PURPOSE_SSL_SERVER, NID_server_auth);
    }
    sk_X509_pop_free(all, X509_free);
}

static bool load_trusted(struct tls_context *c, const struct tls_options *o, char *problem,
                         size_t size)
{
    if (!o->ca) return SSL_CTX_set_default_verify_paths(c->ssl) == 1;
    STACK_OF(X509_NAME) *names = SSL_load_client_CA_file(o->ca);
    if (!names || SSL_CTX_load_verify_file(c->ssl, o->ca) != 1) {
        sk_X509_NAME_pop_free(names, X509_NAME_free);
        return refuse_file(problem, size, "authority", o->ca);
    }
    trust_intermediates(SSL_CTX_get_cert_store(c->ssl));
    SSL_CTX_set_client_CA_list(c->ssl, names); /* clients choose among their certificates by it */
    c->authority_life = certificate_authority_life(SSL_CTX_get_cert_store(c->ssl));
    return true;
}

/* ALPN (RFC 7301), in the order of preference. */
static const u8 http_protocols[] = "\x02h2\x08http/1.1";

static int select_protocol(SSL *ssl, const u8 **out, u8 *out_len, const u8 *offered,
                           unsigned offered_len, void *unused)
{
    const struct tls *t = BIO_get_data(SSL_get_rbio(ssl));

    (void)unused;
    if (!t->offers_http2 || !offered_len) return SSL_TLSEXT_ERR_NOACK;
    int found = SSL_select_next_proto((u8 **)out, out_len, http_protocols,
                                      sizeof http_protocols - 1, offered, offered_len);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

void tls_offer_http2(struct tls *t)
{
    t->offers_http2 = true;
    if (!SSL_is_server(t->ssl) && SSL_set_alpn_protos(t->ssl, http_protocols, 3))
        panic("OpenSSL has no memory");
}

static void set_rules(SSL_CTX *ssl, enum tls_proof proof)
{
    static const u8 session_id[] = "quorate";
    static const int modes[] = {[TLS_PROOF_OPTIONAL] = SSL_VERIFY_PEER,
                                [TLS_PROOF_REQUIRED] = SSL_VERIFY_PEER |
                                                       SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                                [TLS_PROOF_IGNORED] = SSL_VERIFY_NONE};

    SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION);
    SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_default_passwd_cb(ssl, no_password);
    SSL_CTX_set_verify(ssl, modes[proof], NULL);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF); /* tickets need none */
    SSL_CTX_set_session_id_context(ssl, session_id, sizeof session_id - 1);
    SSL_CTX_set_alpn_select_cb(ssl, select_protocol, NULL);
    SSL_CTX_set_num_tickets(ssl, 1);
    tickets_expire_with_certificates(ssl);
}

err tls_context_new(const struct tls_options *o, struct tls_context **out, char *problem,
                    size_t size)
{
    struct tls_context *c = mem_zalloc(sizeof *c);

    ERR_clear_error();
    c->refs = 1;
    c->ssl = SSL_CTX_new(TLS_method());
    c->bio = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "quorate");
    if (!c->ssl || !c->bio || SSL_CTX_set_cipher_list(c->ssl, ciphers) != 1)
        panic("cannot initialize OpenSSL");
    BIO_meth_set_read(c->bio, take_from_wire);
    BIO_meth_set_write(c->bio, give_to_wire);
    BIO_meth_set_ctrl(c->bio, control);
    set_rules(c->ssl, o->proof);
    if (load_own(c, o, problem, size) && load_trusted(c, o, problem, size)) {
        *out = c;
        return OK;
    }
    tls_context_free(c);
    return ERR_INVALID;
}

void tls_context_free(struct tls_context *c)
{
    if (!c || --c->refs) return;
    SSL_CTX_free(c->ssl);
    BIO_meth_free(c->bio);
    mem_free(c->names);
    mem_free(c);
}

struct tls_life tls_context_life(const struct tls_context *c) { return c->life; }

struct tls_life tls_context_chain_life(const struct tls_context *c) { return c->chain_life; }

struct tls_life tls_context_authority_life(const struct tls_context *c)
{
    return c->authority_life;
}

struct tls_life tls_peer_life(const struct tls *t)
{
    return certificate_first_to_expire(SSL_get0_verified_chain(t->ssl));
}

const char *tls_context_names(const struct tls_context *c) { return c->names ? c->names : ""; }

bool tls_life_is_short(const struct tls_life *l, u64 now)
{
    enum { AUTHORITY_NOTICE_S = 90 * 24 * 3600 };

    if (l->is_authority && now + AUTHORITY_NOTICE_S < l->ends) return false;
    return l->ends && now + (l->ends - l->begins) / 10 > l->ends;
}

/* ---- sessions ---- */

static struct tls *session_new(struct tls_context *c)
{
    struct tls *t = mem_zalloc(sizeof *t);
    BIO *bio = BIO_new(c->bio);

    c->refs++;
    t->context = c;
    t->ssl = SSL_new(c->ssl);
    if (!t->ssl || !bio) panic("OpenSSL has no memory");
    BIO_set_data(bio, t);
    BIO_set_init(bio, 1);
    SSL_set_bio(t->ssl, bio, bio);
    return t;
}

struct tls *tls_accept(struct tls_context *c)
{
    struct tls *t = session_new(c);

    SSL_set_accept_state(t->ssl);
    return t;
}

struct tls *tls_dial(struct tls_context *c, const char *host)
{
    struct tls *t = session_new(c);
    X509_VERIFY_PARAM *rules = SSL_get0_param(t->ssl);
    struct in6_addr address;

    SSL_set_connect_state(t->ssl);
    SSL_set_verify(t->ssl, SSL_VERIFY_PEER, NULL); /* a server always shows who it is */
    if (!host) return t;
    if (inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1) {
        X509_VERIFY_PARAM_set1_ip_asc(rules, host);
        return t;
    }
    X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    X509_VERIFY_PARAM_set1_host(rules, host, 0);

    /* Certificates and SNI (RFC 6066, section 3) omit the final dot of an absolute name. */
    char *name = mem_strdup(host), *dot = strrchr(name, '.');
    if (dot && dot > name && !dot[1]) {
        *dot = 0;
        X509_VERIFY_PARAM_add1_host(rules, name, 0);
    }
    SSL_set_tlsext_host_name(t->ssl, name);
    mem_free(name);
    return t;
}

void tls_free(struct tls *t)
{
    if (!t) return;
    SSL_free(t->ssl);
    tls_context_free(t->context);
    buf_done(&t->in);
    buf_done(&t->out);
    mem_free(t->names);
    mem_free(t->units);
    mem_free(t);
}

enum tls_guess tls_guess(str first)
{
    static const u8 record[] = {22 /* handshake */, 3};

    if (!mem_equal(first.at, record, size_min(first.len, sizeof record))) return TLS_IS_NOT;
    if (first.len <= sizeof record) return TLS_MAY_BE;
    return first.at[2] >= 1 && first.at[2] <= 4 ? TLS_IS : TLS_IS_NOT;
}

struct buf *tls_in(struct tls *t) { return &t->in; }
struct buf *tls_out(struct tls *t) { return &t->out; }
enum tls_state tls_state(const struct tls *t) { return t->state; }
const char *tls_problem(const struct tls *t) { return t->problem; }
const char *tls_names(const struct tls *t) { return t->names ? t->names : ""; }
const char *tls_units(const struct tls *t) { return t->units ? t->units : ""; }
const char *tls_version(const struct tls *t) { return SSL_get_version(t->ssl); }

/* Why a call gave nothing. */
static void look_at_failure(struct tls *t, int result)
{
    long verified = SSL_get_verify_result(t->ssl);

    switch (SSL_get_error(t->ssl, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE: return;
    case SSL_ERROR_ZERO_RETURN: t->state = TLS_ENDED; return;
    default: break;
    }
    t->state = TLS_BROKEN;
    snprintf(t->problem, sizeof t->problem, "%s",
             verified == X509_V_OK ? openssl_reason() : X509_verify_cert_error_string(verified));
}

enum tls_state tls_shake(struct tls *t)
{
    assert(t->state == TLS_SHAKES);
    ERR_clear_error();
    int result = SSL_do_handshake(t->ssl);
    if (result != 1) {
        look_at_failure(t, result);
        return t->state;
    }
    const X509 *other = SSL_get0_peer_certificate(t->ssl);
    if (other && SSL_get_verify_mode(t->ssl) != SSL_VERIFY_NONE) {
        t->names = certificate_names(other);
        t->units = certificate_units(other);
    }
    t->state = TLS_OPEN;
    return t->state;
}

size_t tls_read(struct tls *t, void *to, size_t size)
{
    size_t got = 0;

    if (t->state != TLS_OPEN || size == 0) return 0;
    ERR_clear_error();
    int result = SSL_read_ex(t->ssl, to, size, &got);
    if (result != 1) look_at_failure(t, result);
    return got;
}

void tls_write(struct tls *t, const void *from, size_t size)
{
    size_t sent = 0;

    if (size == 0 || (t->state != TLS_OPEN && t->state != TLS_ENDED)) return;
    ERR_clear_error();
    int result = SSL_write_ex(t->ssl, from, size, &sent);
    if (result != 1) look_at_failure(t, result);
}

void tls_end(struct tls *t)
{
    if (t->state != TLS_OPEN && t->state != TLS_ENDED) return;
    ERR_clear_error();
    SSL_shutdown(t->ssl);
}

bool tls_is_drained(const struct tls *t) { return !t->in.len && !SSL_pending(t->ssl); }

bool tls_is_idle(const struct tls *t)
{
    return t->state == TLS_OPEN && !t->in.len && !t->out.len && !SSL_has_pending(t->ssl);
}
