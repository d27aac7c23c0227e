/* The audit log's record of access to data (--audit-data). A frontend reports an access once the user
 * is authorized, and before the reply leaves. The line has no value, and no result. See audit.c. */
#pragma once

#include "security/audit/data_rules.h"

/* Lines for the keys of one request. A request that reaches this limit is recorded as an access to
 * all keys, because the event loop serves nobody else while it writes the lines. */
#define AUDIT_KEY_LINES_MAX 1024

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
bool audit_follows_keyspace(const struct audit *a, str name); /* any of its keys */
u64 audit_line_count(const struct audit *a);                  /* written or lost since the start */
/* Writes a line for a key or a topic that a rule covers, and for each covered part of other data. */
void audit_data_access(struct audit *a, const struct audit_client *client, struct audit_data data);
