/* Who asks, and whether it may. While there are no users a client that is served may do everything; from then on each request has to bring
 * credentials, but for the probes of load balancers, which are told yes or no and nothing else. */
#include "frontend/admin/admin_internal.h"

#include "server/access/authorize.h"
#include "base/mem.h"
#include "frontend/admin/page_session.h"
#include "security/auth/basic.h"
#include "server/access/access.h"
#include "server/access/denial.h"
#include "server/node/http_login.h"

#define PEER_NAME_BYTES 128

static struct access *access_of(const struct admin_client *c) { return node_access(c->door->node); }

static void meet(struct admin_client *c)
{
    char from[PEER_NAME_BYTES];

    if (c->is_met) return;
    env_peer_name(c->door->env, &c->http.stream, from, sizeof from);
    principal_init(access_of(c), &c->principal, from,
                   env_peer_proof(c->door->env, &c->http.stream));
    c->is_met = true;
}

static void on_login(struct access_login *l)
{
    struct admin_client *c = CONTAINER_OF(l, struct admin_client, login.access);

    c->login.reason = l->reason;
    c->login.why = l->why;
    c->login.is_awaited = false;
    admin_http_known(c);
}

/* False: the answer comes later. */
static bool take_credentials(struct admin_client *c)
{
    str key = str_from(c->credentials, c->credentials_bytes);

    c->login.is_by_session = auth_scheme_is(&key, "session");
    if (c->login.is_by_session) {
        c->login.reason = page_session_login(c, key);
        if (c->login.reason == AUTH_PASSWORD_WRONG) c->login.why = "the session has ended";
        return true;
    }
    c->login.access.done = on_login;
    bool is_known = node_http_login(c->door->node, str_from(c->credentials, c->credentials_bytes),
                                    &c->login.access, &c->principal);
    c->login.why = c->login.access.why;
    c->login.is_awaited = !is_known;
    c->login.reason = is_known ? c->login.access.reason : AUTH_PASSWORD_WRONG;
    return is_known;
}

/* Who says no name is whom the certificate names, as at the Redis port. */
static void take_certificate(struct admin_client *c)
{
    const char *shown = c->principal.certificate;
    str name = shown ? access_user_of_certificate(access_of(c), str_of(shown)) : (str){0};

    c->login.is_by_certificate = name.len > 0;
    if (name.len && access_assume(access_of(c), &c->principal, name))
        principal_forget(&c->principal);
}

bool admin_login(struct admin_client *c)
{
    meet(c);
    c->login.reason = AUTH_OK;
    c->login.why = NULL;
    c->login.is_by_session = c->login.is_by_certificate = false;
    principal_forget(&c->principal); /* a connection may carry the requests of many */
    bool is_open = access_is_open(access_of(c)), is_known = true;
    if (!is_open && c->credentials_bytes)
        is_known = take_credentials(c);
    else if (!is_open)
        take_certificate(c);
    auth_wipe(c->credentials, c->credentials_bytes);
    c->credentials_bytes = 0;
    return is_known;
}

void admin_login_drop(struct admin_client *c)
{
    if (c->login.is_awaited) access_cancel(&c->login.access);
    c->login.is_awaited = false;
    if (c->is_met) principal_done(&c->principal);
    c->is_met = false;
}

/* ---- what may it ---- */

static void refuse(struct admin_request *r, enum auth_reason reason, str what)
{
    struct admin_reply *out = r->reply;

    switch (reason) {
    case AUTH_NO_MAP:
        if (r->client->login.why)
            admin_refuse(out, 503, "LOADING", "%s", r->client->login.why);
        else if (node_is_forming(r->door->node))
            admin_refuse(out, 503, "NOTFOUNDED",
                         "the cluster is not founded yet: all founding members must start once; "
                         "quorate status lists the missing nodes");
        else
            admin_refuse(out, 503, "LOADING",
                         "this node has just started and has not loaded the users yet; try again");
        return;
    case AUTH_TOO_MANY:
        admin_refuse(out, 429, "TOOMANY",
                     "too many failed logins from your address; wait a second");
        return;
    case AUTH_NOT_LOCAL:
        out->wants_login = true;
        admin_refuse(out, 401, "WRONGPASS", "%s", AUTH_NOT_LOCAL_TEXT);
        return;
    case AUTH_NO_USER:
    case AUTH_PASSWORD_WRONG:
        out->wants_login = true;
        if (r->client->login.why) {
            admin_refuse(out, 401, "WRONGPASS", "%s", r->client->login.why);
            return;
        }
        admin_refuse(
            out, 401, reason == AUTH_NO_USER ? "NOAUTH" : "WRONGPASS", "%s",
            reason == AUTH_NO_USER
                ? "authentication required: use --user NAME with --password-file FILE, or "
                  "QUORATE_USER and QUORATE_PASSWORD; other programs use HTTP Basic"
                : "login failed: the password is incorrect, or the user is unknown or disabled");
        return;
    default:
        admin_refuse(out, 403, "NOPERM", "user %.*s may not do this: it needs +%.*s (%s)",
                     STR_ARG(principal_name(&r->client->principal)), STR_ARG(what),
                     auth_reason_name(reason));
        return;
    }
}

static struct auth_request request_of(enum admin_right right, str keyspace)
{
    static const enum auth_verb verbs[] = {
        [ADMIN_RIGHT_WRITE] = AUTH_ADMIN_WRITE,   [ADMIN_RIGHT_USERS] = AUTH_ADMIN_USERS,
        [ADMIN_RIGHT_BACKUP] = AUTH_ADMIN_BACKUP, [ADMIN_RIGHT_CHAOS] = AUTH_ADMIN_CHAOS,
        [ADMIN_RIGHT_LOGS] = AUTH_ADMIN_LOGS,     [ADMIN_RIGHT_READ] = AUTH_ADMIN_READ,
        [ADMIN_RIGHT_METRICS] = AUTH_ADMIN_READ};
    struct auth_request q = auth_verb_request(verbs[right], keyspace);

    if (right == ADMIN_RIGHT_METRICS) q.command = STR("admin.metrics");
    return q;
}

/* Unlike access_may, this records no refusal. */
static bool has_any_right(struct admin_request *r, u32 rights)
{
    struct admin_client *c = r->client;
    const struct auth_user *u = access_user(access_of(c), &c->principal);

    for (u32 right = ADMIN_RIGHT_READ; u && right <= ADMIN_RIGHT_BACKUP; right++) {
        struct auth_request q = request_of((enum admin_right)right, r->keyspace);
        if (rights & BIT(right) && access_would_allow(access_of(c), &c->principal, &q)) return true;
    }
    return false;
}

/* Is it a user that may connect from this address, at this time? */
static bool is_logged_in(struct admin_request *r)
{
    struct admin_client *c = r->client;
    const struct auth_user *u = access_user(access_of(c), &c->principal);
    struct auth_place place = principal_place(access_of(c), &c->principal);
    struct auth_verdict v;

    return u && auth_may_come(u, &place, &v);
}

static bool has_right(struct admin_request *r, enum admin_right right, u32 also)
{
    struct admin_client *c = r->client;
    struct access *a = access_of(c);
    struct auth_verdict v;

    if (right == ADMIN_RIGHT_NONE || access_is_open(a)) return true;
    bool is_look = right <= ADMIN_RIGHT_METRICS;
    if (access_is_awaited(a) && is_look && !r->door->self->had_users)
        return true; /* as far as it knows there are none */
    if (c->login.reason) {
        refuse(r, c->login.reason, (str){0});
        return false;
    }
    if (right == ADMIN_RIGHT_LOGIN && is_logged_in(r)) return true;
    if (has_any_right(r, also | (right == ADMIN_RIGHT_METRICS ? BIT(right) : 0))) return true;
    struct auth_request q = request_of(is_look ? ADMIN_RIGHT_READ : right, r->keyspace);
    if (access_may(a, &c->principal, &q, &v)) return true;
    refuse(r, v.reason, q.command);
    return false;
}

bool admin_may(struct admin_request *r, enum admin_right right, u32 also)
{
    if (!has_right(r, right, also)) return false;
    if (!r->client->login.is_required || r->client->principal.is_verified) return true;
    admin_refuse(r->reply, 403, "NOPERM",
                 "a page under this host name needs a user with a password or token");
    return false;
}

bool admin_is_served(struct admin_request *r)
{
    if (access_admits(access_of(r->client), &r->client->principal)) return true;
    struct access_denial denial = access_denial(access_of(r->client));
    if (denial.is_temporary)
        admin_refuse(r->reply, 503, "LOADING", "%s", denial.text);
    else
        admin_refuse(r->reply, 403, "DENIED", "%s", denial.text);
    return false;
}

bool admin_is_stranger(struct admin_request *r)
{
    struct access *a = access_of(r->client);

    if (!access_admits(a, &r->client->principal)) return true;
    return !access_is_open(a) && (r->door->self->had_users || !access_is_awaited(a)) &&
           access_wants_login(a, &r->client->principal);
}
