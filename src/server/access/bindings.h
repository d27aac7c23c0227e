/* Decisions about topics, groups and transactional ids, for every listener that serves them. */
#pragma once

#include "security/auth/acl.h"
#include "server/access/access.h"

/* The rules of the role `*`. NULL: there is no such role, or it is unreadable. */
const struct auth_rules *access_everyone(struct access *a);

/* By Kafka's bindings and the user's command rules. Only for a cluster with users. Records nothing. */
bool access_binding_allows(struct access *a, struct principal *p, const struct auth_acl_question *q,
                           struct auth_verdict *out);

/* Tells the listeners of a refusal. It names the operation as a rule would: "write:topic:orders". */
void access_binding_refused(struct access *a, const struct principal *p,
                            const struct auth_acl_question *q, const struct auth_verdict *v);
