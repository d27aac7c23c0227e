/* A simulated client: a program on the same env as a node. It keeps one connection to some node, lets
 * its workload put requests on it, matches replies to requests, and writes down what it asked and
 * learned. When the connection breaks or a reply does not come, the outcome stays unknown.
 * client_protocol.h has what depends on the protocol. */
#pragma once

#include "verify/check/history.h"
#include "verify/sim/client_protocol.h"
#include "verify/sim/host.h"
#include "verify/sim/swarm/features.h"

#define CLIENT_CALLS_MAX 64
#define NO_PLACE UINT32_MAX

/* Clients log in as this user once the cluster has it. The hash is the password's SHA-256. */
#define CLIENT_USER "app"
#define CLIENT_PASSWORD "the password of this world"
#define CLIENT_HASH "f465d26f2e262d2e6758f81848085baebb494de0d91b55aee8c65789baadea45"

struct reply;

struct workload { /* one row of workload/table.c */
    const char *name;
    const struct client_protocol *protocol; /* NULL: RESP */
    size_t state_bytes; /* of client.state, zeroed at the start */
    u8 db;              /* selected on each new connection */
    /* Instead: a database or keyspace for this connection. */
    u32 (*choose_db)(struct client *c);
    /* The client is connected and idle: put commands on the connection. NULL: the workload has
     * no clients, only programs (workload_programs.h). */
    void (*turn)(struct client *c);
    /* A RESP reply to the command with this tag. Other protocols have callbacks of their own. */
    void (*reply)(struct client *c, u32 tag, u32 place, const struct reply *r);
    /* What a client of RESP3 is told between its replies. NULL: it never says HELLO 3. */
    void (*push)(struct client *c, const struct reply *r);
    /* The connection is gone; commands without reply will get none. NULL: nothing to do. */
    void (*lost)(struct client *c);
    /* At the end: read this key of the workload's, an operation of the history. NULL: by GET. */
    bool (*has_key)(str key);
    void (*audit)(struct client *c, u32 tag, u32 key);
};

struct workload_needs { /* in a swarm */
    feature_set kinds; /* of the keyspaces that it can use; 0: it stays in the default keyspace */
    u32 level;         /* it begins when all nodes work at this level */
};

typedef const struct workload *(*workload_row_fn)(u32 row);

struct client {
    struct host *host;
    u32 number; /* from 1 */
    const struct workload *workload;
    struct workload_needs needs; /* zero outside a swarm */
    void *state; /* owned */
    const struct client_protocol *protocol;
    void *protocol_state; /* owned */
    struct prng chance;
    struct stream stream;
    enum { CLIENT_DOWN, CLIENT_DIALLING, CLIENT_UP, CLIENT_CLOSING } link;
    u32 node; /* connected to, unless is_proxied */
    bool is_proxied; /* this connection goes to the proxy of a swarm */
    u32 next_node; /* of the next dial; 0: any */
    u32 db;   /* selected on this connection */
    bool has_user; /* this connection has logged in */
    bool keeps_user; /* it owns a session, so its next connection is that of the same user */
    nanos retry_at, next_at, think_mean;
    struct client_request pending[CLIENT_CALLS_MAX]; /* the oldest first */
    u32 pending_count;
    struct client_request answered; /* by the latest reply */
    u64 values; /* unique values made so far */
    bool stopping; /* finish what is under way, begin nothing */
    bool auditing;
    u32 audit_next;
    workload_row_fn audit_workloads;
};

struct client *client_new(struct world *w, u32 number, const struct workload *workload, nanos think_mean);
void client_free(struct client *c);
void client_start(struct client *c);
bool client_is_idle(const struct client *c);
/* From now on: read every key of the history once, on a new connection, as one of these workloads wants its own
 * to be read. NULL: behind the last. */
void client_audit(struct client *c, workload_row_fn workloads);

/* The made keyspace that this key says it is in; 0: none. */
u32 client_db_of_key(str key);

/* For workloads. */
u32 client_choose_keyspace(struct client *c); /* one that the operator made; 0: there is none */
struct history *client_history(struct client *c);
nanos client_now(const struct client *c);
u32 client_key(struct client *c, const char *format, ...) PRINTF_LIKE(2, 3); /* an interned text */
u32 client_unique(struct client *c); /* a value nobody else ever writes */
u32 client_unique_padded(struct client *c, u64 pad);
str client_text(struct client *c, u32 id);

/* Open an operation in the history. */
u32 client_op(struct client *c, enum history_op op, u32 key, u32 value, u32 expect);
/* Close it. An operation that is never closed has an unknown outcome. */
void client_end_op(struct client *c, u32 place, enum history_outcome outcome, u32 result);
/* The request that was just appended to stream.out is pending from now on. */
void client_expect(struct client *c, u64 id, u32 tag, u32 place);

void client_hang_up(struct client *c); /* and dial again: what is under way has no outcome */

/* Values carry padding on the wire: "id" or "id:N:" and N times 'x'. */
str client_pad(struct client *c, u32 value, struct buf *scratch);
str client_unpad(struct client *c, str value); /* incomplete padding is a violation */
