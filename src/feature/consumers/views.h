/* The clients of a view's keyspace. They cannot write. A read waits until the view has every write
 * that its source had completed when the read arrived.
 *
 * One job for each view does the waiting on this node. A round of it takes a barrier at the source,
 * waits for the view's cursor, and releases the clients that were waiting when the round began. */
#pragma once

#include "base/list.h"
#include "base/types.h"

struct call;
struct client;
struct redis_command;

struct client_view_reads {
    u64 admitted_until; /* the requests in so many bytes of its input need no further round */
    char *refusal;      /* owned: they get this error; NULL: they run */
};

/* The error if the client's keyspace is a view and the command would write it. Else NULL. */
const char *view_refuses(const struct client *c, const struct redis_command *cmd);
/* True: the request stays in the input. Else *refusal is its error, or NULL. */
bool view_holds(const struct call *call, const char **refusal);
void view_reads_forget(struct client *c);
