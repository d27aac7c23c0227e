/* A blocking connection of the workload to one node. It sends each request at most once. */
#pragma once

#include "cli/client/loader.h"
#include "verify/check/history.h"
#include "wire/resp/reply.h"

struct chaos_client { /* set the first two members; the others begin as zero */
    struct http_place node;
    const char *keyspace;

    struct loader loader;
    bool is_open;
    struct buf reply;  /* the latest */
    bool is_denied;    /* the node refused the login or a command, for lack of rights */
    char problem[512]; /* the latest error */
};

/* Logs in and selects the keyspace, unless the connection is open. */
bool chaos_client_connect(struct chaos_client *c);

/* One request on the open connection. OK: *reply is no error, and valid until the next call. Any
 * other outcome closes the connection, which ends its WATCH and its MULTI. */
enum history_outcome chaos_client_call(struct chaos_client *c, const str *words, u32 count,
                                       struct resp_reply *reply);

void chaos_client_close(struct chaos_client *c); /* it may connect again */
