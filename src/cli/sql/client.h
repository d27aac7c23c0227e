/* The connection of one statement to the cluster. It fixes a timestamp when it opens, and sends
 * every read `AT` that timestamp. So a read may be repeated at any node, and a statement continues
 * on the same snapshot after its node has died.
 *
 *     sql_batch_begin(&batch, "GET");
 *     sql_batch_add(&batch, key);
 *     if (sql_client_read(client, &batch)) reply = sql_batch_reply(&batch, 0);
 */
#pragma once

#include "base/problem.h"
#include "cli/client/admin.h"
#include "cli/client/tool_env.h"
#include "wire/resp/reply.h"

#include <stdatomic.h>

struct sql_client_options { /* all members are borrowed while the client is open */
    struct tool_env *env;   /* if set, it replaces the nodes, the keyspace and the login */
    const struct redis_nodes *nodes;
    const char *keyspace; /* NULL: the user's home keyspace */
    const char *at;       /* see sql_is_timestamp; NULL: now */
    bool has_no_snapshot;
    bool uses_process_login;         /* that of cli/client/who.h, in place of the next two */
    str user, password;              /* password.at NULL: no AUTH is sent */
    nanos deadline;                  /* by env_real_mono; 0: none */
    const atomic_bool *is_cancelled; /* optional; another thread sets it */
};

struct sql_client {
    struct sql_client_options options;
    struct problem *error;
    struct loader loader;
    char timestamp[32]; /* without `ts:`; empty without a snapshot */
    u64 request_count;

    struct sql_batch *batch; /* under way */
    nanos retries_end;       /* of transient errors in that batch; 0: there was none */
    bool has_read;           /* a read has succeeded */
};

/* What `AT ts:` accepts, with or without the `ts:`. */
bool sql_is_timestamp(const char *text);

/* Logs in and fixes the timestamp. False sets *error, as every later failure does. The caller
 * closes the client in both cases. */
bool sql_client_open(struct sql_client *c, const struct sql_client_options *options,
                     struct problem *error);
void sql_client_close(struct sql_client *c);

/* False: the statement has failed, timed out or been cancelled. */
bool sql_client_may_continue(struct sql_client *c);

/* ---- Pipelined requests ---- */

#define SQL_BATCH_BYTES_MAX (8 * MIB) /* of replies; see `kept` */
#define SQL_BATCH_KEPT_MIN  2         /* the requests for one key */

struct sql_batch { /* zero is empty */
    struct sql_batch_item {
        size_t request_at, reply_at, reply_bytes;
        u32 word_count;
    } * items;
    u32 count, cap;
    /* The first `kept` requests have a reply. The other replies were discarded because the batch
     * was full, and the caller must request them again. */
    u32 kept;
    struct buf requests, replies;
};

void sql_batch_begin(struct sql_batch *b, const char *command); /* the next request */
void sql_batch_add(struct sql_batch *b, str word);
void sql_batch_add_text(struct sql_batch *b, const char *word);
void sql_batch_add_number(struct sql_batch *b, u64 number);
struct resp_reply sql_batch_reply(const struct sql_batch *b, u32 index); /* until the next clear */
void sql_batch_clear(struct sql_batch *b);
void sql_batch_done(struct sql_batch *b);

/* Both repeat a request after a transient error. Any other error of a node is a reply. */
bool sql_client_read(struct sql_client *c, struct sql_batch *b); /* from the snapshot */
bool sql_client_call(struct sql_client *c, struct sql_batch *b); /* without `AT` */

/* Fails the statement with a reply that is an error, or else as malformed. Returns false. */
bool sql_client_reject(struct sql_client *c, struct resp_reply reply);

/* The number of items to request next, after `count` items took `bytes`. Pages start small for
 * statements with a LIMIT, and grow to a fixed size in bytes. */
u32 sql_next_page_size(u32 count, size_t bytes, u32 count_max);
