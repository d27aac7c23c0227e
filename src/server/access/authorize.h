/* The access check of a frontend, in terms that no protocol owns. A request is a `struct
 * auth_request`: an operation with its categories, a keyspace, and the keys that it reads or writes.
 *
 *     enum access_scope scope = access_scope(a, p);
 *     if (scope == ACCESS_ALL) return true;
 *     struct auth_request r = {.command = STR("put"), .categories = ACL_WRITE, .keyspace = name};
 *     if (scope == ACCESS_BY_KEY) ... set r.keys ...
 *     if (!access_may(a, p, &r, &v)) ... word v.reason and access_denied_name(&r, &v) ...
 *
 * access_may and access_may_enter count each refusal and write it to the audit log. The other
 * functions record no refused request. A client that has to log in first is allowed nothing. */
#pragma once

#include "server/access/access.h"

/* What the verdict on this client's requests depends on. It lets a frontend skip work. */
enum access_scope {
    ACCESS_ALL,          /* everything is allowed */
    ACCESS_BY_OPERATION, /* the operation and the keyspace decide; no key matters */
    ACCESS_BY_KEY,       /* the keys matter as well */
    ACCESS_NEEDS_LOGIN,
    ACCESS_NEEDS_MAP, /* the node does not know the users yet */
};
enum access_scope access_scope(struct access *a, struct principal *p);

/* The verdict of access_may, without a record. */
bool access_would_allow(struct access *a, struct principal *p, const struct auth_request *r);
/* May the client use r->keyspace at all? r->command only names the operation in the record. */
bool access_may_enter(struct access *a, struct principal *p, const struct auth_request *r,
                      struct auth_verdict *out);
/* May a client that has entered the keyspace learn that this key exists or has changed? */
bool access_may_see(struct access *a, struct principal *p, str keyspace, str key);
/* The key, channel, keyspace or operation that was refused. Borrowed from `r`. */
str access_denied_name(const struct auth_request *r, const struct auth_verdict *v);

/* Logs the client in as the user that its certificate names, or that the admin port has delegated to
 * the connection (delegation.h). False: there is no such user, or that user may not connect now;
 * the principal is unchanged. */
bool access_assume_certificate(struct access *a, struct principal *p);
/* Logs the client in as the user that a verified token of another issuer names. Neither this nor a
 * certificate's name selects an automatic user: `default` or a keyspace's, without a password. */
enum auth_reason access_assume_subject(struct access *a, struct principal *p, str name);
/* May the connection stay open? Ask again whenever access_version has changed. */
bool access_may_stay(struct access *a, struct principal *p);
