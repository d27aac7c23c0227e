/* Who a call's client is, and what it may do. Each check returns false after it has failed the
 * call. */
#pragma once

#include "frontend/etcd/calls.h"
#include "security/auth/auth.h"

/* Runs before a method's on_start. A client of a method that is not public must be allowed to
 * enter the keyspace. */
bool etcd_identify(struct etcd_call *call);
/* `body` is a request of model/mvcc. Both branches of a transaction are checked. */
bool etcd_may_request(struct etcd_call *call, str body);
/* `is_of_keyspace`: the right on the endpoint's keyspace is enough. */
bool etcd_may_administer(struct etcd_call *call, enum auth_verb verb, bool is_of_keyspace);

/* These two leave the call open, for a stream that refuses a single message. */
bool etcd_can_read(struct etcd_call *call, struct mvcc_span span);
bool etcd_can_write(struct etcd_call *call, struct mvcc_span span);

void etcd_free_client(struct grpc_conn *conn, void *data); /* of grpc_conn_set_data */
