/* What the client of a call (client.h) may do. Each `may` check returns false after it has failed
 * the call. Refusals are counted and written to the audit log. */
#pragma once

#include "frontend/etcd/calls.h"
#include "security/auth/auth.h"

bool etcd_is_logged_in(struct etcd_call *call); /* and may enter the keyspace */
/* Runs before a method's on_start. A client of a method that is not public must be allowed to
 * enter the keyspace. */
bool etcd_identify(struct etcd_call *call);
/* `body` is a request of model/mvcc. Both branches of a transaction are checked. */
bool etcd_may_request(struct etcd_call *call, str body);
/* `is_of_keyspace`: the right on the endpoint's keyspace is enough. Unless the verb is
 * AUTH_ADMIN_READ, the call and its result go to the audit log. */
bool etcd_may_administer(struct etcd_call *call, enum auth_verb verb, bool is_of_keyspace);
/* The same for a call that changes nothing, and so is not logged when it is allowed. */
bool etcd_may_inspect(struct etcd_call *call, enum auth_verb verb);
void etcd_audit_argument(struct etcd_call *call, str word); /* after etcd_may_administer */

/* These leave the call open, for a stream that refuses a single message. */
bool etcd_can_read(struct etcd_call *call, struct mvcc_span span);
bool etcd_can_write(struct etcd_call *call, struct mvcc_span span);
/* Records no refusal: callers ask only to skip the checks of single keys. */
bool etcd_can_write_all(struct etcd_call *call);

/* For etcd_call_write. Attaching a key to a lease needs write permission on the lease's other
 * keys. True: the leases are being read, and `body` is submitted if they pass. */
bool etcd_defer_for_leases(struct etcd_call *call, str body, etcd_reply_fn on_reply);

void etcd_permissions_close(struct etcd_call *call);       /* in on_close */
void etcd_free_client(struct grpc_conn *conn, void *data); /* of grpc_conn_set_data */
