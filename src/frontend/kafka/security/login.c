/* Which requests a connection may send, and when its login ends.
 *
 * While the cluster has no users, every request of an admitted host passes. With users, a client
 * must prove who it is, by SASL or by its certificate. A user without a password is not enough,
 * unless that user is the anonymous user of the client's listener. */
#include "base/mutant.h"
#include "frontend/kafka/security/security.h"
#include "server/access/authorize.h"
#include "server/access/bearer.h"
#include "server/access/credentials.h"
#include "server/access/denial.h"

static struct access *access_of(const struct kafka_conn *c)
{
    return c->frontend->security->access;
}

static struct env_proof certificate_of(struct kafka_conn *c)
{
    return env_peer_proof(c->frontend->self->env, &c->stream);
}

void kafka_identity_init(struct kafka_identity *id, struct kafka_conn *c)
{
    *id = (struct kafka_identity){0};
    principal_init(access_of(c), &id->principal, c->peer, certificate_of(c));
}

void kafka_identity_done(struct kafka_identity *id)
{
    principal_done(&id->principal);
    buf_done(&id->credentials);
}

void kafka_login_on_connect(struct kafka_conn *c)
{
    c->login = mem_zalloc(sizeof *c->login);
    principal_init(access_of(c), &c->login->identity.principal, c->peer, (struct env_proof){0});
    c->login->identity.principal.anonymous_user = c->listener->anonymous_user;
}

void kafka_exchange_end(struct kafka_conn *c)
{
    struct kafka_exchange *e = c->login->exchange;

    if (!e) return;
    access_cancel(&e->password_check);
    buf_done(&e->acts_as);
    sasl_scram_done(&e->scram);
    kafka_identity_done(&e->identity);
    mem_free(e);
    c->login->exchange = NULL;
    c->bare_sasl = NULL;
}

void kafka_login_on_free(struct kafka_conn *c)
{
    kafka_exchange_end(c);
    kafka_identity_done(&c->login->identity);
    mem_free(c->login);
    c->login = NULL;
}

const struct auth_user *kafka_user_of(struct kafka_conn *c)
{
    struct principal *p = &c->login->identity.principal;

    return p->is_verified || access_is_mapped(access_of(c), p) ? access_user(access_of(c), p)
                                                               : NULL;
}

/* ---- revocation ---- */

/* kafka_login_may_stay has checked any cert= rule against the certificate. */
static bool is_named_by_certificate(const struct auth_user *u, const struct principal *p)
{
    const struct auth_set *own = auth_user_rules(u)->sets[0];

    for (u32 i = 0; i < own->count; i++)
        if (own->words[i].kind == AUTH_CERT) return true;
    return str_equal(auth_user_name(u), str_of(p->certificate));
}

bool kafka_login_may_stay(struct kafka_conn *c)
{
    struct kafka_identity *id = &c->login->identity;
    struct access *access = access_of(c);
    struct auth_verdict v;

    if (!access_admits(access, &id->principal)) return false;
    if (access_is_open(access) || access_is_awaited(access)) return true;
    /* A client that was served before the first user existed has to connect again. */
    if (!id->principal.is_verified) return !c->is_logged_in || kafka_user_of(c);
    /* An idle client renews its login only before its next request (KIP-368). */
    if (bearer_is_expired(&id->principal))
        return c->running <= (c->login->exchange && c->login->exchange->call);

    const struct auth_user *u = kafka_user_of(c);
    struct auth_place place = principal_place(access, &id->principal);
    if (id->principal.bearer) return u && auth_user_rules(u)->on && auth_may_come(u, &place, &v);
    return u && access_has_credentials(access, auth_user_name(u), buf_str(&id->credentials)) &&
           auth_may_come(u, &place, &v) &&
           (id->mechanism != KAFKA_NO_SASL || id->principal.delegation ||
            is_named_by_certificate(u, &id->principal));
}

/* ---- requests ---- */

static enum kafka_verdict refuse(struct kafka_conn *c, const struct kafka_handler *handler,
                                 enum auth_reason reason)
{
    struct auth_request r = {.command = str_of(handler ? kafka_schema_of(handler->key)->name : "")};

    if (reason == AUTH_NOT_LOCAL)
        kafka_conn_warn(c, "%s", access_denial(access_of(c)).text);
    else if (bearer_is_expired(&c->login->identity.principal) && !c->login->exchange)
        kafka_conn_warn(c, "it sent %.*s after its token expired", STR_ARG(r.command));
    else
        kafka_conn_warn(c, "it sent %.*s without a login by SASL or a user's certificate",
                        STR_ARG(r.command));
    access_refused(access_of(c), &c->login->identity.principal, &r,
                   &(struct auth_verdict){.reason = reason});
    return KAFKA_CLOSE;
}

static bool log_in_by_certificate(struct kafka_conn *c)
{
    struct kafka_identity *id = &c->login->identity;

    principal_show(&id->principal, certificate_of(c));
    if (!access_assume_certificate(access_of(c), &id->principal)) return false;
    id->mechanism = KAFKA_NO_SASL;
    c->frontend->security->logins[KAFKA_NO_SASL]++;
    return true;
}

static bool has_valid_login(struct kafka_conn *c)
{
    struct kafka_identity *id = &c->login->identity;

    if (!id->principal.is_verified && log_in_by_certificate(c)) return true;
    return kafka_user_of(c) != NULL;
}

enum kafka_verdict kafka_login_admit(struct kafka_conn *c, const struct kafka_handler *handler)
{
    struct access *access = access_of(c);

    if (!access_admits(access, &c->login->identity.principal))
        return refuse(c, handler, AUTH_NOT_LOCAL);
    if (UNLIKELY(access_is_awaited(access))) return KAFKA_WAIT;
    if (!handler || handler->flags & KAFKA_API_BEFORE_LOGIN) return KAFKA_PASS;
    if (MUTANT(access_kafka_request_without_login)) return KAFKA_PASS;
    if (c->login->exchange || !(access_is_open(access) || has_valid_login(c)))
        return refuse(c, handler, AUTH_NO_USER);
    c->is_logged_in = true;
    return kafka_has_seat(c) ? KAFKA_PASS : KAFKA_CLOSE;
}
