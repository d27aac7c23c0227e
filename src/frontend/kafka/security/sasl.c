/* SaslHandshake and SaslAuthenticate. An exchange builds a new identity, which replaces the
 * connection's only on success. A failure closes the connection after the response. */
#include "frontend/kafka/security/security.h"
#include "server/access/bearer.h"
#include "server/access/credentials.h"
#include "server/cluster/cluster.h"
#include "server/node/http_login.h"

static const char *const mechanism_names[KAFKA_MECHANISMS_END] = {
    [KAFKA_NO_SASL] = "certificate",         [KAFKA_SCRAM_SHA_256] = "SCRAM-SHA-256",
    [KAFKA_SCRAM_SHA_512] = "SCRAM-SHA-512", [KAFKA_PLAIN] = "PLAIN",
    [KAFKA_OAUTHBEARER] = "OAUTHBEARER",
};

const char *kafka_mechanism_name(enum kafka_mechanism m) { return mechanism_names[m]; }

static void respond_and_close(struct kafka_call *call)
{
    struct kafka_conn *c = call->conn;

    kafka_exchange_end(c);
    kafka_respond(call);
    kafka_conn_drain(c);
}

/* ---- SaslHandshake ---- */

void kafka_sasl_handshake(struct kafka_call *call)
{
    const struct kafka_sasl_handshake_request *request = call->request;
    struct kafka_sasl_handshake_response *response = call->response;
    struct kafka_login *login = call->conn->login;
    enum kafka_mechanism chosen = KAFKA_NO_SASL;

    response->mechanisms = kafka_new_str_array(&call->arena, KAFKA_MECHANISMS_END);
    response->mechanisms.count = 0;
    for (enum kafka_mechanism m = KAFKA_SCRAM_SHA_256; m < KAFKA_MECHANISMS_END; m++) {
        if (m == KAFKA_OAUTHBEARER && !call->frontend->self->config.jwt) continue;
        response->mechanisms.at[response->mechanisms.count++] = str_of(mechanism_names[m]);
        if (str_equal(request->mechanism, str_of(mechanism_names[m]))) chosen = m;
    }
    if (login->exchange || !chosen) {
        response->error_code = login->exchange ? KAFKA_ILLEGAL_SASL_STATE
                                               : KAFKA_UNSUPPORTED_SASL_MECHANISM;
        respond_and_close(call);
        return;
    }
    login->exchange = mem_zalloc(sizeof *login->exchange);
    kafka_identity_init(&login->exchange->identity, call->conn);
    login->exchange->identity.mechanism = chosen;
    if (call->version == 0) call->conn->bare_sasl = kafka_sasl_authenticate_handler;
    kafka_respond(call);
}

/* ---- the end of an exchange ---- */

static void fail(struct kafka_call *call, const char *why)
{
    struct kafka_sasl_authenticate_response *response = call->response;

    response->error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
    response->error_message = kafka_printf(&call->arena, "Authentication failed: %s", why);
    response->auth_bytes = STR("");
    respond_and_close(call);
}

/* For a failure that server/access has not seen. */
static void refuse(struct kafka_call *call, const char *why)
{
    access_refused(call->frontend->security->access,
                   &call->conn->login->exchange->identity.principal, NULL,
                   &(struct auth_verdict){.reason = AUTH_PASSWORD_WRONG});
    fail(call, why);
}

static void succeed(struct kafka_call *call)
{
    struct kafka_sasl_authenticate_response *response = call->response;
    struct kafka_login *login = call->conn->login;
    struct kafka_identity fresh = login->exchange->identity;
    u64 expires_us = bearer_expiry_us(&fresh.principal);

    if (expires_us) {
        u64 now_us = env_wall_us(call->frontend->self->env);
        /* 0 would mean "no limit". */
        response->session_lifetime_ms = (i64)u64_max(1, (expires_us - u64_min(now_us, expires_us)) /
                                                            1000);
    }
    login->exchange->identity = login->identity;
    login->identity = fresh;
    kafka_exchange_end(call->conn);
    call->conn->is_logged_in = true;
    call->frontend->security->logins[fresh.mechanism]++;
    kafka_respond(call);
}

/* The user has no password, or lost the credential while it was checked. */
static bool lacks_proof(struct access *access, const struct kafka_identity *id)
{
    return !access_is_open(access) && !id->principal.bearer &&
           !(id->principal.is_verified &&
             access_has_credentials(access, id->principal.name, buf_str(&id->credentials)));
}

/* After a restart, the node's saved map may lack the newest users and passwords. */
static bool is_map_unconfirmed(struct kafka_call *call)
{
    const struct cluster *cluster = node_cluster(call->frontend->node);

    return cluster && cluster_unready_reason(cluster);
}

/* `why` explains AUTH_PASSWORD_WRONG. */
static void conclude(struct kafka_call *call, enum auth_reason reason, const char *why)
{
    const struct principal *before = &call->conn->login->identity.principal;
    const struct kafka_identity *fresh = &call->conn->login->exchange->identity;
    const struct kafka_exchange *e = call->conn->login->exchange;

    if (e->password_check.why) why = e->password_check.why;
    if (reason == AUTH_TOO_MANY || reason == AUTH_NO_MAP || (reason && is_map_unconfirmed(call))) {
        /* Clients give up after a failed login, but connect again after a close. */
        kafka_exchange_end(call->conn);
        kafka_disconnect(call, "the login cannot be checked now");
    } else if (reason) {
        fail(call, reason == AUTH_PASSWORD_WRONG || reason == AUTH_NOT_LOCAL
                       ? why
                       : "the user's from=, hours=, cert= or ou= rules exclude this client");
    } else if (lacks_proof(call->frontend->security->access, fresh)) {
        refuse(call, why);
    } else if (e->acts_as.len &&
               !str_equal(buf_str(&e->acts_as), bearer_subject(&fresh->principal))) {
        refuse(call, "the authorization identity is not the token's user");
    } else if (before->is_verified && !str_equal(before->name, fresh->principal.name)) {
        refuse(call, "a connection cannot change its user");
    } else {
        succeed(call);
    }
}

/* ---- PLAIN ---- */

static const char wrong_password[] = "Invalid username or password";

static void on_password_checked(struct access_login *check)
{
    struct kafka_call *call = CONTAINER_OF(check, struct kafka_exchange, password_check)->call;

    kafka_unhold(call);
    conclude(call, check->reason, wrong_password);
}

/* No longer name exists, and a waiting login holds a copy. */
static str bounded_name(str name)
{
    return str_from(name.at, size_min(name.len, CORE_TEXT_BYTES_MAX + 1));
}

static void plain(struct kafka_call *call, struct kafka_exchange *e, str message)
{
    struct access *access = call->frontend->security->access;
    str user;
    str password;

    if (!sasl_read_plain(message, &user, &password)) {
        refuse(call, "the PLAIN message is malformed, or names two users");
        return;
    }
    user = bounded_name(user);
    access_password_hashes(access, user, &e->identity.credentials);
    e->password_check.done = on_password_checked;
    if (access_login(access, &e->password_check, &e->identity.principal, user, password)) {
        conclude(call, e->password_check.reason, wrong_password);
        return;
    }
    e->call = call;
    kafka_hold(call);
}

/* ---- SCRAM ---- */

static void scram_first(struct kafka_call *call, struct kafka_exchange *e, str message)
{
    struct kafka_sasl_authenticate_response *response = call->response;
    struct access *access = call->frontend->security->access;
    struct buf *text = kafka_body(call);
    struct scram_credential credential;
    u64 random[3];

    if (access_is_open(access)) {
        fail(call, "the cluster has no users: connect without SASL");
        return;
    }
    if (!sasl_scram_read_first(&e->scram, message)) {
        refuse(call, "the SCRAM message is malformed, names two users or needs channel binding");
        return;
    }
    access_scram_credential(access, bounded_name(buf_str(&e->scram.user)),
                            (enum scram_mechanism)e->identity.mechanism, &e->identity.credentials,
                            &credential);
    for (size_t i = 0; i < ARRAY_LEN(random); i++)
        random[i] = env_random(call->frontend->self->env);
    str nonce = kafka_printf(&call->arena, "%016llx%016llx%016llx", (unsigned long long)random[0],
                             (unsigned long long)random[1], (unsigned long long)random[2]);
    sasl_scram_challenge(&e->scram, &credential, nonce, text);
    e->has_challenged = true;
    response->auth_bytes = kafka_copy_str(&call->arena, buf_str(text));
    kafka_respond(call);
}

static void scram_final(struct kafka_call *call, struct kafka_exchange *e, str message)
{
    struct kafka_sasl_authenticate_response *response = call->response;
    struct buf *text = kafka_body(call);
    bool is_right = sasl_scram_read_final(&e->scram, message, text);
    enum auth_reason reason = access_login_by_proof(
        call->frontend->security->access, &e->identity.principal,
        bounded_name(buf_str(&e->scram.user)), is_right);

    if (!reason) response->auth_bytes = kafka_copy_str(&call->arena, buf_str(text));
    conclude(call, reason,
             "invalid username or password, or the user has no credential for this SCRAM mechanism "
             "(quorate user password NAME scram)");
}

/* ---- OAUTHBEARER ---- */

static const char unknown_subject[] = "the token's user does not exist, or is off";

static void on_token_checked(struct access_login *check)
{
    struct kafka_call *call = CONTAINER_OF(check, struct kafka_exchange, password_check)->call;

    kafka_unhold(call);
    conclude(call, check->reason, unknown_subject);
}

static void bearer(struct kafka_call *call, struct kafka_exchange *e, str message)
{
    str authorization;

    if (!sasl_read_bearer(message, &e->acts_as, &authorization)) {
        refuse(call, "the OAUTHBEARER message is malformed");
        return;
    }
    e->password_check.done = on_token_checked;
    if (node_http_login(call->frontend->node, authorization, &e->password_check,
                        &e->identity.principal)) {
        conclude(call, e->password_check.reason, unknown_subject);
        return;
    }
    e->call = call;
    kafka_hold(call);
}

void kafka_sasl_authenticate(struct kafka_call *call)
{
    const struct kafka_sasl_authenticate_request *request = call->request;
    struct kafka_sasl_authenticate_response *response = call->response;
    struct kafka_exchange *e = call->conn->login->exchange;

    if (!e) {
        response->error_code = KAFKA_ILLEGAL_SASL_STATE;
        response->error_message = STR("SaslAuthenticate must follow SaslHandshake");
        respond_and_close(call);
    } else if (e->identity.mechanism == KAFKA_PLAIN) {
        plain(call, e, request->auth_bytes);
    } else if (e->identity.mechanism == KAFKA_OAUTHBEARER) {
        bearer(call, e, request->auth_bytes);
    } else if (e->has_challenged) {
        scram_final(call, e, request->auth_bytes);
    } else {
        scram_first(call, e, request->auth_bytes);
    }
}
