/* The audit log's record of access to data (--audit-data). A frontend reports an access once the user
 * is authorized, and before the reply leaves. The line has no value, and no result. See audit.c. */
#pragma once

#include "security/audit/data_rules.h"

struct audit;
struct principal;
struct stream;

struct audit_client {
    const struct principal *principal; /* NULL: the client is no user */
    str operation;
    struct stream *stream; /* gives the address; NULL: `from` does */
    str from;
};

void audit_follow_data(struct audit *a, str rules); /* valid rules, before the first request */
bool audit_follows_data(const struct audit *a);
/* Writes a line for a key or a topic that a rule covers, and for each covered part of other data. */
void audit_data_access(struct audit *a, const struct audit_client *client, struct audit_data data);
