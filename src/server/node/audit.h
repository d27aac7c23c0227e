/* The node's audit log: who was refused, and who changed what. One JSON object a line, chained (audit/chain.h), in the file that
 * --audit-file names. Passwords and the like are no part of an event. */
#pragma once

#include "server/access/access.h"

#define AUDIT_HIDDEN  "***"     /* in place of a secret */
#define AUDIT_UNKNOWN "UNKNOWN" /* the result of a change whose client left before the answer */

struct audit; /* NULL, or without a file: nothing is written */

struct audit_data;

struct audit_event {
    const char *event; /* such as "admin", "refused" or "data" */
    str user, from;    /* may be empty, as all texts here */
    str what;          /* a command, or a request */
    str keyspace;
    const struct audit_data *data; /* audit_data.h; or NULL */
    const char *reason;
    const char *result; /* "OK", or the name of an error; NULL: status tells */
    u32 status;         /* of an answer by HTTP; 0: there is none */
};

struct audit *audit_new(struct self *self);
void audit_free(struct audit *a);
void audit_tell(struct audit *a, const struct audit_event *e);
/* Appends a word of a user's rules, up to the operator of its first password or hash. A password
 * without an operator is not recognised, so the rules of a refused change must not be logged. */
void audit_put_rule(struct buf *out, str word);
/* The same for the name of a user or role, which also ends at a space: rules may follow it. */
void audit_put_name(struct buf *out, str name);
/* A listener of server/access. */
void audit_on_access(void *audit, const struct access_event *e);
void audit_metrics(const struct audit *a, struct buf *out);
