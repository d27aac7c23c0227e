/* The client behind an etcd call: a user and the keys that it may use. The user comes from the
 * `token` or `authorization` metadata, else from the client certificate, else it is `default`.
 * A connection keeps its latest client, so a further call with the same token costs one comparison. */
#pragma once

#include "frontend/etcd/calls.h"
#include "security/auth/range.h"
#include "server/access/access.h"

struct etcd_client {
    u32 refs;
    struct access *access;
    str keyspace; /* the endpoint's */
    struct principal principal;
    str token;          /* owned; empty: the call has none */
    u64 login_version;  /* the access_version at which the token was verified */
    u64 credentials_id; /* of the token's user; 0: no token was accepted */

    /* What follows holds for `version` and `minute`. */
    u64 version;
    u64 minute;              /* of the wall clock, for rules with hours=; 0: there are none */
    enum etcd_error refusal; /* of every call that needs a login */
    enum auth_reason reason; /* of `refusal`, for the audit log; AUTH_OK: it is already there */
    bool is_auth_off;        /* this client may do everything without credentials */
    struct auth_keys *keys;  /* NULL: everything is allowed, unless there is a `refusal` */
};

/* Brought up to date with the newest users. The call holds it until etcd_client_release. */
struct etcd_client *etcd_client_of(struct etcd_call *call);
void etcd_client_release(struct etcd_client *c); /* accepts NULL */

/* True: the call's token may need a new key of the provider, and call->key_wait.done follows. */
bool etcd_awaits_keys(struct etcd_call *call);

u64 etcd_minute(const struct etcd_endpoint *e); /* of the wall clock; never 0 */

/* The address and certificate of the call's connection, without a login. */
void etcd_principal_init(struct etcd_call *call, struct principal *out);
