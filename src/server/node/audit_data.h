/* Logs the reads and writes of the data that --audit-data names. A frontend calls audit_data_access
 * after authorizing the request, and before sending the reply. A line has the user, the operation
 * and the name of the data, but neither the value nor the result. audit.c implements this header. */
#pragma once

#include "security/audit/data_rules.h"

/* The most keys that one request logs by name. A larger request is logged as an access to all keys,
 * because writing the lines blocks the event loop. */
#define AUDIT_KEY_LINES_MAX 1024

struct audit;
struct node;
struct principal;
struct stream;

struct audit_client {
    const struct principal *principal; /* NULL: the client has not logged in as a user */
    str operation;
    struct stream *stream; /* the client's connection, or NULL */
    str from;              /* the client's address, if `stream` is NULL */
};

/* Sets the rules, which must be valid. Each start calls this function before the first request,
 * also without rules. A joining node borrows the rules, and applies them as a member. Blocks. */
void node_audit_data(struct node *n, const char *rules);
void audit_follow_data(struct audit *a, str rules);
bool audit_follows_data(const struct audit *a);
/* Has a rule of this or an earlier start covered a key of the keyspace? Empty: of any keyspace. */
bool audit_has_followed(const struct audit *a, str name);
/* The lines that the node has written, or has failed to write, since its start. */
u64 audit_line_count(const struct audit *a);
/* Writes one line for a key or topic that any rule covers. For a prefix or a range, writes one line
 * for each rule that overlaps the data. */
void audit_data_access(struct audit *a, const struct audit_client *client, struct audit_data data);
