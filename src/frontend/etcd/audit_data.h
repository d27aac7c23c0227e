/* Which keys a call reaches, for server/node/audit_data.h. */
#pragma once

#include "frontend/etcd/calls.h"

bool etcd_audits_data(const struct etcd_call *call);
void etcd_audit_span(struct etcd_call *call, struct mvcc_span span);
/* `body` is a request of model/mvcc. Both branches of a transaction are recorded. */
void etcd_audit_request(struct etcd_call *call, str body);
void etcd_audit_lease(struct etcd_call *call,
                      const struct mvcc_reply *reply); /* the lease's keys */
